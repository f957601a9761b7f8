package store

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Names inside the directory of a store.
const (
	lockName       = "LOCK"
	dbPrefix       = "db-"
	incomingPrefix = "incoming-" // a received snapshot that is not installed yet
	ckptPrefix     = "ckpt-"     // a checkpoint that is being streamed
	dirMode        = 0o700
)

// dbName names the n-th database of a directory.
func dbName(n uint64) string { return dbPrefix + strconv.FormatUint(n, 10) }

// parseDBName is the inverse of dbName. It only accepts names that dbName makes.
func parseDBName(name string) (uint64, bool) {
	digits, ok := strings.CutPrefix(name, dbPrefix)
	if !ok {
		return 0, false
	}
	n, err := strconv.ParseUint(digits, 10, 64)
	return n, err == nil && n > 0 && dbName(n) == name
}

// syncDir makes the names in a directory durable.
func syncDir(fsys vfs.FS, dir string) error {
	d, err := fsys.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// makeDir creates dir and its parents, and makes their names durable.
func makeDir(fsys vfs.FS, dir string) error {
	var parents []string
	for p := dir; ; {
		if _, err := fsys.Stat(p); err == nil {
			break
		} else if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		up := fsys.PathDir(p)
		if up == p {
			break
		}
		parents = append(parents, up)
		p = up
	}
	if err := fsys.MkdirAll(dir, dirMode); err != nil {
		return err
	}
	for _, p := range parents {
		if err := syncDir(fsys, p); err != nil {
			return err
		}
	}
	return nil
}

// writeFile writes and syncs one new file.
func writeFile(fsys vfs.FS, name string, data []byte) error {
	f, err := fsys.Create(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	if _, err = f.Write(data); err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// lockDir creates dir if it does not exist, and locks it. Its errors, each of one line, tell a
// directory that cannot be written from one that is in use.
func lockDir(fsys vfs.FS, dir string) (io.Closer, error) {
	if err := makeDir(fsys, dir); err != nil {
		return nil, fmt.Errorf("store: cannot create data directory %q: %w", dir, err)
	}
	// A start that was killed may have made any of the folders. Others may not be ours to sync.
	for p := dir; fsys.PathDir(p) != p; p = fsys.PathDir(p) {
		_ = syncDir(fsys, fsys.PathDir(p))
	}
	lock, err := fsys.Lock(fsys.PathJoin(realPath(fsys, dir), lockName))
	if err == nil {
		return lock, nil
	}
	if _, ok := errors.AsType[*os.PathError](err); ok {
		return nil, fmt.Errorf("store: cannot write to data directory %q: %w", dir, err)
	}
	// For a lock of another process, fcntl returns EAGAIN or EACCES. For one of this process,
	// the file system returns an error without a number.
	var errno syscall.Errno
	if errors.As(err, &errno) && errno != syscall.EAGAIN && errno != syscall.EACCES {
		return nil, fmt.Errorf("store: cannot lock data directory %q: %w", dir, err)
	}
	return nil, fmt.Errorf("store: %q: %w", dir, ErrLocked)
}

// realPath returns the same name for all paths to a directory. The system lets a process lock a
// file twice, and Pebble only refuses that for the same name.
func realPath(fsys vfs.FS, dir string) string {
	if fsys != vfs.Default {
		return dir
	}
	path, err := filepath.Abs(dir)
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	if err != nil {
		return dir
	}
	return path
}

// sweep deletes what a crash left behind: every database except the live one, snapshots that
// are not installed, checkpoints, and a half-written CURRENT. It keeps names that it does not
// know.
func sweep(fsys vfs.FS, dir, live string) error {
	// A process may have ended between the rename of CURRENT and its sync. Until then, a power cut
	// brings the old database back.
	if err := syncDir(fsys, dir); err != nil {
		return err
	}
	names, err := fsys.List(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		_, isDB := parseDBName(name)
		leftover := isDB && name != live || name == currentTemp ||
			strings.HasPrefix(name, incomingPrefix) || strings.HasPrefix(name, ckptPrefix)
		if !leftover {
			continue
		}
		if err := fsys.RemoveAll(fsys.PathJoin(dir, name)); err != nil {
			return fmt.Errorf("store: cannot remove leftover %q: %w", name, err)
		}
	}
	return syncDir(fsys, dir)
}
