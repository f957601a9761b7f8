package raftlog

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft-wal/types"
)

// The WAL syncs its folder, which Windows refuses. NTFS has the names of files in its journal, and a
// sync of a file writes that too. Pebble relies on the same.

func segmentFiles(plain types.VFS) types.VFS { return windowsFiles{plain} }

type windowsFiles struct{ types.VFS }

// Create is part of types.VFS.
func (windowsFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := f.Truncate(int64(size)); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Delete is part of types.VFS.
func (windowsFiles) Delete(dir, name string) error { return os.Remove(filepath.Join(dir, name)) }

// Load is part of types.MetaStore. Syncing the folder is the last step of creating the file, so a
// second attempt finds it complete.
func (d *disk) Load(dir string) (types.PersistentState, error) {
	state, err := d.BoltMetaDB.Load(dir)
	if refused, ok := errors.AsType[*fs.PathError](err); ok && refused.Op == "sync" && refused.Path == dir {
		return d.BoltMetaDB.Load(dir)
	}
	return state, err
}
