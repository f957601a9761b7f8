package store

import (
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// orderedFS syncs the folder of a database before a marker in it is created or removed. A marker is
// an empty file whose name says which manifest is current. Pebble 2.1 creates a manifest and its
// marker, removes the old marker, and only then syncs the folder. If the file system keeps a later of
// these changes without an earlier one, the database no longer opens after a power cut. See
// https://github.com/cockroachdb/pebble/issues/5825.
type orderedFS struct {
	vfs.FS
	markers string   // how their paths begin; checkpoints are elsewhere, and need not outlive a crash
	folder  vfs.File // stays open, because Pebble gives up at any error while it moves a marker
}

// newOrderedFS creates dir if it is missing. The caller closes the folder after the database.
func newOrderedFS(fs vfs.FS, dir string) (orderedFS, error) {
	if err := makeDir(fs, dir); err != nil {
		return orderedFS{}, err
	}
	folder, err := fs.OpenDir(dir)
	return orderedFS{fs, fs.PathJoin(dir, "marker."), folder}, err
}

// Unwrap implements vfs.FS.
func (fs orderedFS) Unwrap() vfs.FS { return fs.FS }

// Create implements vfs.FS.
func (fs orderedFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if err := fs.syncBefore(name); err != nil {
		return nil, err
	}
	return fs.FS.Create(name, category)
}

// Remove implements vfs.FS.
func (fs orderedFS) Remove(name string) error {
	if err := fs.syncBefore(name); err != nil {
		return err
	}
	return fs.FS.Remove(name)
}

func (fs orderedFS) syncBefore(name string) error {
	if !strings.HasPrefix(name, fs.markers) {
		return nil
	}
	return fs.folder.Sync()
}
