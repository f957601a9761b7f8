package store

import (
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// failingSync makes one sync of a folder fail: the first after a file was created in it.
type failingSync struct {
	folder, file string // parts of their names
	on, created  atomic.Bool
	failed       atomic.Bool
}

func (f *failingSync) inject(op errorfs.Op) error {
	if !f.on.Load() || !strings.Contains(op.Path, f.folder) {
		return nil
	}
	isFolder := strings.Count(op.Path, "/") == 1
	if op.Kind == errorfs.OpCreate && strings.Contains(op.Path, f.file) {
		f.created.Store(true)
	} else if op.Kind == errorfs.OpFileSync && isFolder && f.created.Load() && !f.failed.Swap(true) {
		return syscall.ENOSPC
	}
	return nil
}

func TestAFailedSyncOfAFolderThatCanWaitEndsNothing(t *testing.T) {
	for name, fault := range map[string]*failingSync{
		"after a flush, which Pebble repeats": {folder: dbName(1), file: ".sst"},
		"after the marker of a checkpoint":    {folder: ckptPrefix, file: "marker."},
	} {
		t.Run(name, func(t *testing.T) {
			o := testOptions(errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(fault.inject)), testDir)
			o.Exit = func(why error) { t.Error("exit:", why) }
			s := mustOpen(t, o)
			apply(t, s, 1, 10, "a")
			fault.on.Store(true)
			_, backup, err := s.OpenBackup()
			check(t, err)
			check(t, backup.Close())
			if !fault.failed.Load() {
				t.Error("no sync has failed")
			}
		})
	}
}

// A flush or a compaction syncs the folder between the creation of a marker and the sync for that.
func TestTheFailedSyncOfAMarkerEndsTheProcessBesideAnotherSync(t *testing.T) {
	var other vfs.File
	var full bool
	var exit error
	mem := vfs.NewMem()
	check(t, mem.MkdirAll("db", 0o700))
	fs := exitingFS{dir: "db", log: quietLogger{func(Event) {}, func(why error) { exit = why }}}
	fs.FS = errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpCreate {
			check(t, other.Sync())
			full = true
		} else if op.Kind == errorfs.OpFileSync && full {
			return syscall.ENOSPC
		}
		return nil
	}))
	other, err := fs.OpenDir("db")
	check(t, err)
	marker, _, err := atomicfs.LocateMarker(fs, "db", "manifest")
	check(t, err)
	defer func() {
		if why := recover(); !strings.Contains(fmt.Sprint(exit), "its folder cannot be synced") {
			t.Errorf("exit: %v, panic: %v", exit, why)
		}
	}()
	t.Error("the move has returned:", marker.Move("next"))
}
