package store

import (
	"bytes"
	"runtime/debug"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// exitIfSwallowed ends the process at the one error that Pebble 2.1 does not notice. If a compaction
// cannot read its first range key, which only Scrub writes, it takes its input for empty and deletes
// all of it (https://github.com/cockroachdb/pebble/issues/6283). Nothing else can stop it, and only
// the stack tells that read from others, which may fail without harm.
func exitIfSwallowed(log pebble.Logger, err error) {
	if err == nil {
		return
	}
	stack := debug.Stack()
	if bytes.Contains(stack, []byte("compact.(*Iter).First")) && bytes.Contains(stack, []byte("keyspanimpl.")) {
		log.Fatalf("a compaction cannot read a table: %v", err)
	}
}

// guardedFS passes the errors of reading to exitIfSwallowed.
type guardedFS struct {
	vfs.FS
	log pebble.Logger
}

// guardReads lets exitIfSwallowed see the errors of a database's files, and its wrong checksums.
func guardReads(o *pebble.Options) {
	report := o.EventListener.DataCorruption
	o.EventListener.DataCorruption = func(i pebble.DataCorruptionInfo) {
		report(i)
		exitIfSwallowed(o.Logger, i.Details)
	}
	o.FS = guardedFS{o.FS, o.Logger}
}

// Unwrap implements vfs.FS.
func (fs guardedFS) Unwrap() vfs.FS { return fs.FS }

// Open implements vfs.FS.
func (fs guardedFS) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	file, err := fs.FS.Open(name, options...)
	if exitIfSwallowed(fs.log, err); err != nil {
		return nil, err
	}
	return guardedFile{file, fs.log}, nil
}

type guardedFile struct {
	vfs.File
	log pebble.Logger
}

// ReadAt implements io.ReaderAt.
func (f guardedFile) ReadAt(p []byte, start int64) (int, error) {
	n, err := f.File.ReadAt(p, start)
	exitIfSwallowed(f.log, err)
	return n, err
}

// Stat implements vfs.File.
func (f guardedFile) Stat() (vfs.FileInfo, error) {
	info, err := f.File.Stat()
	exitIfSwallowed(f.log, err)
	return info, err
}
