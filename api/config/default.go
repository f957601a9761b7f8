package config

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"quinto/plugins"
)

// secretBytes is the length of a new secret, the same as in `kinto init`.
const secretBytes = 32

// WriteDefault writes the commented INI file for a first start to path. Only the owner can read it. It
// has random secrets, and the data is in the folder of the file, which is created if necessary. A trial
// lets everybody on the machine sign up and create buckets; otherwise only the administrator can.
// WriteDefault never replaces a file: the error then wraps fs.ErrExist. After a crash, there is the
// whole file or none.
func WriteDefault(path string, trial bool) error {
	return writeINI(path, "%(here)s", trial, InitOptions{Host: "127.0.0.1"})
}

// WriteFirst writes the file for the first start of a node with the flags of c. It is WriteDefault,
// unless the program is Bare.
func (c *Config) WriteFirst(path string) error {
	return writeINI(path, "%(here)s", c.Reachable() == "", InitOptions{Host: "127.0.0.1", Bare: Bare(c.from.opts.Modules)})
}

// Bare reports whether a program with these modules lacks accounts, on which the usual first settings
// rely.
func Bare(modules []plugins.Module) bool {
	return (&Options{Modules: modules}).plugin("kinto.plugins.accounts") == nil
}

const bareINI = `# Settings of a quinto server without accounts. docs/reference/settings.md lists all of them.
# Keep a copy of this file: the ids of users depend on its secret.

[server:main]
host = {host}
port = %(http_port)s

[app:main]
quinto.data_dir = {data}
{storage}
# Plugins, separated by spaces.
kinto.includes =
# Every name and password is a user.
multiauth.policies = basicauth
kinto.userid_hmac_secret = {userid_secret}
# Who can create buckets.
kinto.bucket_create_principals = {creators}
`

// writeNew writes text to a file that must not exist yet, completely or not at all.
func writeNew(path, text string) error {
	if _, err := os.Lstat(path); err == nil {
		return fmt.Errorf("write %s: %w", path, fs.ErrExist)
	}
	folder := filepath.Dir(path)
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return err
	}
	temp, err := os.CreateTemp(folder, ".ini-*") // CreateTemp's mode is 0600
	if err != nil {
		return err
	}
	defer os.Remove(temp.Name())
	_, err = temp.WriteString(text)
	if err = errors.Join(err, temp.Sync(), temp.Close()); err != nil {
		return err
	}
	// Unlike a rename, a link fails if the file exists by now.
	return os.Link(temp.Name(), path)
}

func newSecret() string {
	secret := make([]byte, secretBytes)
	rand.Read(secret) // never fails: crypto/rand would end the program
	return hex.EncodeToString(secret)
}
