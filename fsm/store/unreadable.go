package store

import (
	"errors"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// A compaction waits for a free file descriptor up to descriptorTries times descriptorPause.
const (
	descriptorTries = 100
	descriptorPause = 100 * time.Millisecond
)

// guardedFS ends the process if anybody fails to read a table while it is compacted. If a compaction
// of Pebble 2.1 cannot get its first range key, it takes its input for empty and deletes all of it
// (https://github.com/cockroachdb/pebble/issues/6283), and nothing else can stop it. The error need
// not be its own: all who wait for a table to be opened get the error of the one who opens it.
type guardedFS struct {
	vfs.FS
	log    pebble.Logger
	inputs sync.Map // the keys are the file names of the tables that are being compacted
}

// guardReads puts a guardedFS into the options. It also learns of wrong checksums.
func guardReads(o *pebble.Options) {
	fs := &guardedFS{FS: o.FS, log: o.Logger}
	o.FS = fs
	o.AddEventListener(pebble.EventListener{
		CompactionBegin: func(i pebble.CompactionInfo) { eachInput(i, func(name string) { fs.inputs.Store(name, nil) }) },
		CompactionEnd:   func(i pebble.CompactionInfo) { eachInput(i, func(name string) { fs.inputs.Delete(name) }) },
		DataCorruption:  func(i pebble.DataCorruptionInfo) { fs.check(i.Path, i.Details) },
	})
}

func eachInput(i pebble.CompactionInfo, do func(name string)) {
	for _, level := range i.Input {
		for _, table := range level.Tables {
			do(table.FileNum.String() + ".sst")
		}
	}
}

func (fs *guardedFS) compacted(path string) bool {
	_, found := fs.inputs.Load(fs.PathBase(path))
	return found
}

func (fs *guardedFS) check(path string, err error) {
	if err != nil && fs.compacted(path) {
		fs.log.Fatalf("a compaction cannot read a table: %v", err)
	}
}

// Unwrap implements vfs.FS.
func (fs *guardedFS) Unwrap() vfs.FS { return fs.FS }

// Open implements vfs.FS.
func (fs *guardedFS) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	file, err := fs.FS.Open(name, options...)
	if err != nil && slices.Contains(options, vfs.SequentialReadsOption) {
		return nil, err // only for reading ahead: Pebble goes on with the file that it has
	}
	for n := 0; n < descriptorTries && (errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)) && fs.compacted(name); n++ {
		time.Sleep(descriptorPause)
		file, err = fs.FS.Open(name, options...)
	}
	if fs.check(name, err); err != nil {
		return nil, err
	}
	return guardedFile{file, fs, name}, nil
}

type guardedFile struct {
	vfs.File
	fs   *guardedFS
	name string
}

// ReadAt implements io.ReaderAt.
func (f guardedFile) ReadAt(p []byte, start int64) (int, error) {
	n, err := f.File.ReadAt(p, start)
	f.fs.check(f.name, err)
	return n, err
}

// Stat implements vfs.File.
func (f guardedFile) Stat() (vfs.FileInfo, error) {
	info, err := f.File.Stat()
	f.fs.check(f.name, err)
	return info, err
}
