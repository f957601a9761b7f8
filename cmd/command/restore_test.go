package command

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"quinto/node/backup"
)

// Such a restore may use the revisions of an earlier one again, and said nothing.
func TestRestoreWarnsIfThePlaceCannotBeListed(t *testing.T) {
	place := t.TempDir()
	archive := filepath.Join(place, "x.backup")
	diskCopy(t).do("", "backup", "--to", archive)
	warns := func() bool {
		code, _, stderr := run(t, "restore", "--quiet", "--data", t.TempDir(), "--from", archive)
		if code != ExitOK {
			t.Fatalf("exit %d: %s", code, stderr)
		}
		return strings.Contains(stderr, "cannot be listed") && strings.Contains(stderr, "--revisions-above")
	}
	if warns() {
		t.Error("a warning about a place that can be listed")
	}
	// A link to itself, because permissions do not stop root.
	if err := os.Symlink(backup.SegmentFolder, filepath.Join(place, backup.SegmentFolder)); err != nil {
		t.Fatal(err)
	}
	if !warns() {
		t.Error("no warning")
	}
}

// The folder of a pipe is not the place of its archive, so it shows no later recovery either.
func TestRestoreFromAPipeWarnsUnlessItKnowsTheRevisions(t *testing.T) {
	archive := good(t, "backup", "--to", "-", "--data", diskCopy(t).data)
	for flag, warns := range map[string]bool{"--quiet": true, "--revisions-above=1000": false} {
		pipe := filepath.Join(t.TempDir(), "pipe")
		if err := syscall.Mkfifo(pipe, 0o600); err != nil {
			t.Fatal(err)
		}
		go func() { _ = os.WriteFile(pipe, []byte(archive), 0o600) }() // the restore checks what arrives
		code, _, stderr := run(t, "restore", flag, "--data", t.TempDir(), "--from", pipe)
		if code != ExitOK || strings.Contains(stderr, "--revisions-above") != warns {
			t.Errorf("with %s, exit %d: %s", flag, code, stderr)
		}
	}
}

func TestRestoreFromAnOpenFileWarns(t *testing.T) {
	archive := filepath.Join(t.TempDir(), "x.backup")
	diskCopy(t).do("", "backup", "--to", archive)
	file, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	code, _, stderr := run(t, "restore", "--data", t.TempDir(), "--from", fmt.Sprint("/dev/fd/", file.Fd()))
	if code != ExitOK || !strings.Contains(stderr, "--revisions-above") {
		t.Errorf("exit %d: %s", code, stderr)
	}
}
