package store

import (
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// The power fails when a marker is created or removed. That change has reached the disk, and nothing
// else that was not synced.
func TestAMarkerDoesNotOvertakeWhatItDependsOn(t *testing.T) {
	for name, kind := range map[string]errorfs.OpKind{"created": errorfs.OpCreate, "removed": errorfs.OpRemove} {
		t.Run(name, func(t *testing.T) {
			var mu sync.Mutex
			var images []*vfs.MemFS
			disk := vfs.NewCrashableMem()
			cut := func(op errorfs.Op) error {
				if op.Kind != kind || !strings.Contains(op.Path, "/marker.") {
					return nil
				}
				mu.Lock()
				defer mu.Unlock()
				left := disk.CrashClone(vfs.CrashCloneCfg{})
				images = append(images, left)
				if kind == errorfs.OpRemove {
					return left.RemoveAll(op.Path)
				}
				made := left.MkdirAll(left.PathDir(op.Path), 0o700)
				marker, err := left.Create(op.Path, vfs.WriteCategoryUnspecified)
				if err != nil {
					return err
				}
				return errors.Join(made, marker.Close())
			}
			for index := uint64(1); index <= 3; index++ { // each start begins a manifest
				s := mustOpen(t, testOptions(errorfs.Wrap(disk, errorfs.InjectorFunc(cut)), testDir))
				apply(t, s, index, index, "a")
				snapshot(t, s, index, 1)
				mustClose(t, s)
			}
			if len(images) < 3 {
				t.Errorf("only %d markers", len(images))
			}
			for i, left := range images {
				s, err := Open(testOptions(left, testDir))
				if err != nil {
					t.Errorf("marker %d: %v", i, err)
					continue
				}
				if got := entries(t, s); got != want(1, s.Applied(), "a") {
					t.Errorf("marker %d: applied %d, but it has %s", i, s.Applied(), got)
				}
				mustClose(t, s)
			}
		})
	}
}
