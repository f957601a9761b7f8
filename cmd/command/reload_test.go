//go:build unix

package command

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"quinto/node"
)

func TestHangupReloadsAndAllLinesAreJSON(t *testing.T) {
	ini := filepath.Join(t.TempDir(), node.SettingsFile)
	write := func(more string) {
		os.WriteFile(ini, []byte("[server:main]\nport = 0\n[app:main]\nquinto.data_dir = %(here)s\nquinto.log_format = json\ntypo = 1\n"+more), 0o600)
	}
	write("")
	ctx, stop := context.WithCancel(context.Background())
	p := &program{code: make(chan int, 1), stop: stop}
	go func() { p.code <- Main(ctx, []string{"start", "--ini", ini}, &p.out, &p.errs) }()
	defer p.end(t)
	await := func(text string) {
		for end := time.Now().Add(time.Minute); !strings.Contains(p.errs.String(), text); time.Sleep(10 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("%q is not in %s", text, p.errs.String())
			}
		}
	}
	await(" is ready: ")
	write("quinto.log_level = loud\n")
	syscall.Kill(os.Getpid(), syscall.SIGHUP)
	await("nothing has changed")
	write("quinto.log_level = info\nreadonly = true\n")
	syscall.Kill(os.Getpid(), syscall.SIGHUP)
	await(`"@level":"info","@message":"settings reloaded"`)
	await(`"@level":"warn","@message":"these need a restart: readonly"`)
	write("")
	if code, out, errs := run(t, "reload", "--ini", ini); code != ExitOK || out != "reloaded: quinto.log_level\n" {
		t.Errorf("%d %q %s", code, out, errs)
	}
	p.end(t)
	for line := range strings.Lines(p.errs.String() + p.out.String()) {
		if !json.Valid([]byte(line)) {
			t.Errorf("not JSON: %s", line)
		}
	}
}
