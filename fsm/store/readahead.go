package store

import (
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Pebble and the kernel only read ahead of a reader that goes forwards. But lists begin with the newest
// object, so most scans go backwards, and would wait for the disk at each block.
const (
	readaheadStep  = 128 << 10 // bytes that are read backwards between two requests to the kernel
	readaheadBytes = 4 * readaheadStep
	recentReads    = 8 // that a file remembers, so that several scans can share it
)

// readaheadFS opens files that notice when they are read backwards.
type readaheadFS struct{ vfs.FS }

// Unwrap implements vfs.FS.
func (fs readaheadFS) Unwrap() vfs.FS { return fs.FS }

// Open implements vfs.FS.
func (fs readaheadFS) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	file, err := fs.FS.Open(name, options...)
	if err != nil {
		return nil, err
	}
	return &readaheadFile{File: file}, nil
}

type readaheadFile struct {
	vfs.File
	reads  atomic.Uint32
	starts [recentReads]atomic.Int64
}

// ReadAt implements io.ReaderAt.
func (f *readaheadFile) ReadAt(p []byte, start int64) (int, error) {
	if end := start + int64(len(p)); start/readaheadStep != end/readaheadStep && f.startedAt(end) {
		from := max(0, start-readaheadBytes)
		_ = f.Prefetch(from, end-from) // only a hint
	}
	f.starts[f.reads.Add(1)%recentReads].Store(start)
	return f.File.ReadAt(p, start)
}

func (f *readaheadFile) startedAt(offset int64) bool {
	for i := range f.starts {
		if f.starts[i].Load() == offset {
			return true
		}
	}
	return false
}
