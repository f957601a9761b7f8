package files

import (
	"io"
	"os"
	"runtime"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Package vfs is made for few large files: to open one takes it eight system calls. So on Linux,
// the steps that each copy of each file takes go around it.

// noPoll means nothing to a file on a disk, but spares package os four calls to set and clear it.
const noPoll = syscall.O_NONBLOCK

// handle is an open file or folder.
type handle interface {
	io.WriteCloser
	Sync() error
}

func (d *Folder) direct() bool { return runtime.GOOS == "linux" && d.fs == vfs.Default }

func (d *Folder) create(path string) (handle, error) {
	if d.direct() {
		return os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL|noPoll, 0o666)
	}
	return d.fs.Create(path, vfs.WriteCategoryUnspecified)
}

func (d *Folder) openDir(path string) (handle, error) {
	if d.direct() {
		return os.OpenFile(path, os.O_RDONLY|noPoll, 0)
	}
	return d.fs.OpenDir(path)
}

// openToRead opens a file for one pass.
func (d *Folder) openToRead(path string) (io.ReadCloser, error) {
	if d.direct() {
		return os.OpenFile(path, os.O_RDONLY|noPoll, 0)
	}
	return d.fs.Open(path)
}

// stat is for files that are often absent: vfs records the stack for each error.
func (d *Folder) stat(path string) (os.FileInfo, error) {
	if d.direct() {
		return os.Stat(path)
	}
	return d.fs.Stat(path)
}

// renamed tries to rename a file without a look at the target or its folder.
func (d *Folder) renamed(from, to string) bool { return d.direct() && syscall.Rename(from, to) == nil }
