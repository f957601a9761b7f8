package command

import (
	"os"
	"path/filepath"
	"strings"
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
