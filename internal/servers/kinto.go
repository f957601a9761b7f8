package servers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"quinto/internal/freeport"
)

// Secret is the userid_hmac_secret of all servers in tests, so that a user has the same id on
// all of them.
const Secret = "a secret of the tests, of no worth"

// INI returns settings that Kinto and quinto both understand. policies is the value of
// multiauth.policies. Each of settings is one line.
func INI(policies string, settings ...string) string {
	return strings.Join(append([]string{
		"[app:main]", "use = egg:kinto", "kinto.userid_hmac_secret = " + Secret,
		"multiauth.policies = " + policies,
		"multiauth.policy.basicauth.use = kinto.core.authentication.BasicAuthAuthenticationPolicy",
	}, settings...), "\n") + "\n"
}

// OnPostgres returns the settings of a Kinto that stores everything in the database at url.
func OnPostgres(url string) (settings []string) {
	for _, part := range []string{"storage", "permission", "cache"} {
		settings = append(settings, fmt.Sprintf("kinto.%s_backend = kinto.core.%[1]s.postgresql", part), fmt.Sprintf("kinto.%s_url = %s", part, url))
	}
	return settings
}

// Kinto is a process with the original Kinto. Without a database, it keeps everything in memory.
type Kinto struct {
	*Process
	Addr string // host:port
}

// KintoOptions are the options of StartKinto.
type KintoOptions struct {
	Venv string // the Python environment where it is installed
	Dir  string // working folder, with its settings and its log
	Name string // name of these two files
	INI  string // result of the function INI
	// Granian are flags of granian, the server that runs it. nil: the server of `kinto start`.
	Granian []string
}

// wsgi is the module that each worker of granian loads. It is like Kinto's own app.wsgi, but
// without a log, which would only take time. The kernel ends the worker when its parent is gone.
const wsgi = `import configparser
import ctypes
import logging
import os
import signal

from kinto import main

ctypes.CDLL(None).prctl(1, signal.SIGKILL)  # PR_SET_PDEATHSIG
logging.disable(logging.CRITICAL)
config = configparser.ConfigParser()
config.read(os.environ["KINTO_INI"])
application = main(config.items("DEFAULT"), **dict(config.items("app:main")))
`

// StartKinto starts Kinto on a free port and waits until it is healthy.
func StartKinto(ctx context.Context, o KintoOptions) (*Kinto, error) {
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	port, err := freeport.Get()
	if err != nil {
		return nil, err
	}
	ini := filepath.Join(o.Dir, o.Name+".ini")
	text := fmt.Sprintf("[server:main]\nuse = egg:waitress#main\nhost = 127.0.0.1\nport = %d\n%s", port, o.INI)
	if err := os.WriteFile(ini, []byte(text), 0o600); err != nil {
		return nil, err
	}
	program, args := "kinto", []string{"start", "--ini", ini}
	if o.Granian != nil {
		program, args = "granian", append([]string{"--interface", "wsgi", "--host", "127.0.0.1", "--port", strconv.Itoa(port)}, o.Granian...)
		args = append(args, "kinto_wsgi:application")
		if err := os.WriteFile(filepath.Join(o.Dir, "kinto_wsgi.py"), []byte(wsgi), 0o600); err != nil {
			return nil, err
		}
	}
	cmd := Python(exec.Command(filepath.Join(o.Venv, "bin", program), args...))
	cmd.Dir = o.Dir
	cmd.Env = append(cmd.Env, "KINTO_INI="+ini, "PYTHONPATH="+o.Dir+string(os.PathListSeparator)+os.Getenv("PYTHONPATH"))
	k := &Kinto{Addr: fmt.Sprintf("127.0.0.1:%d", port)}
	if k.Process, err = Start(filepath.Join(o.Dir, o.Name+".log"), cmd); err != nil {
		return nil, err
	}
	if err := k.Wait(ctx, Healthy(k.Addr)); err != nil {
		return nil, errors.Join(err, k.Kill())
	}
	return k, nil
}

// MigrateKinto creates Kinto's tables in the database at url. It writes a settings file to dir.
func MigrateKinto(ctx context.Context, venv, dir, url string) error {
	ini := filepath.Join(dir, "migrate.ini")
	if err := os.WriteFile(ini, []byte(INI("basicauth", OnPostgres(url)...)), 0o600); err != nil {
		return err
	}
	_, err := Run(Python(exec.CommandContext(ctx, filepath.Join(venv, "bin", "kinto"), "migrate", "--ini", ini)))
	return err
}

// Python keeps Python's warnings out of the output of cmd, and its caches off the disk.
func Python(cmd *exec.Cmd) *exec.Cmd {
	cmd.Env = append(os.Environ(), "PYTHONWARNINGS=ignore", "PYTHONDONTWRITEBYTECODE=1")
	return cmd
}
