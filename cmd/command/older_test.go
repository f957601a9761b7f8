package command

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"quinto/node/backup"
)

// olderPlace has an archive and a segment of the log that a program of the older format has made.
const olderPlace = "testdata/older-backups"

// An archive of the older format is refused with one sentence, and nothing is created or changed.
func TestOlderArchiveIsRefused(t *testing.T) {
	archives, err := filepath.Glob(olderPlace + "/*.backup")
	if err != nil || len(archives) != 1 {
		t.Fatal(archives, err)
	}
	parent, long := t.TempDir(), time.Unix(1e9, 0)
	if err := os.Chtimes(parent, long, long); err != nil {
		t.Fatal(err)
	}
	data := filepath.Join(parent, "new", "data")
	for _, args := range [][]string{
		{"restore", "--data", data, "--from", archives[0]},
		{"restore", "--data", parent, "--from", olderPlace},
		{"restore", "--data", data, "--from", olderPlace, "--to", "latest"},
		{"restore", "--data", data, "--from", olderPlace, "--to", "latest", "--dry-run"},
		{"backup", "verify", archives[0]},
		{"backup", "verify", olderPlace},
	} {
		code, out, errs := run(t, args...)
		if code == ExitOK || out != "" || strings.Count(errs, "\n") != 1 || !strings.Contains(errs, backup.ErrOlder.Error()) {
			t.Errorf("%v: %d, %q, %q", args, code, out, errs)
		}
	}
	bad(t, ExitFailure, archives[0], "import", "--data", data, "--from", archives[0]) // not an export
	if info, err := os.Stat(parent); err != nil || !info.ModTime().Equal(long) {
		t.Errorf("the folder was touched: %v", err)
	}
	if _, out, errs := run(t, "backup", "list", olderPlace); !strings.Contains(out+errs, backup.ErrOlder.Error()) {
		t.Errorf("the list: %q, %q", out, errs)
	}
}

func TestOlderSegmentIsRefused(t *testing.T) {
	place, err := backup.OpenStorage(olderPlace, backup.S3Options{})
	if err != nil {
		t.Fatal(err)
	}
	if count, _, err := backup.VerifySegments(t.Context(), place); count != 1 || !errors.Is(err, backup.ErrOlder) {
		t.Errorf("%d segments: %v", count, err)
	}
}
