package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quinto/node"
)

func TestProfile(t *testing.T) {
	dir := t.TempDir()
	startProgram(t, "--data", dir, "--port", "0")
	for _, kind := range node.Profiles {
		out := filepath.Join(dir, kind)
		code, stdout, stderr := run(t, "profile", kind, "--data", dir, "--time", "50ms", "--out", out)
		file, err := os.ReadFile(out)
		if code != ExitOK || !strings.Contains(stdout, out) || err != nil || !strings.HasPrefix(string(file), "\x1f\x8b") { // gzip
			t.Errorf("%s: exit %d, %q %q, %d bytes %v", kind, code, stdout, stderr, len(file), err)
		}
	}
	for _, args := range [][]string{{"profile", "disk"}, {"profile", "--time", "0s"}, {"profile", "--time", "1h"}} {
		if code, _, stderr := run(t, args...); code != ExitUsage || stderr == "" {
			t.Errorf("%v: exit %d, %q", args, code, stderr)
		}
	}
}
