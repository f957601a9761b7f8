package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
)

// archiveFile is one file of a checkpoint.
type archiveFile struct {
	name string
	size int64
}

// archiveReader streams a checkpoint. Its size is known before the first byte, because Raft
// needs it then.
type archiveReader struct {
	s     *Store
	h     *Handle // keeps the database open
	dir   string  // of the checkpoint
	meta  raft.SnapshotMeta
	head  archiveHeader
	files []archiveFile

	next    int        // 0: header; 1..len: that file; len+1: trailer; then the end
	part    io.Reader  // what is being read; nil between parts
	cur     vfs.File   // open file of part, or nil
	checked chan error // gets the result of checkTable for cur, or is nil
	failed  error      // of closeFile; nothing may follow it
	sum     *xxhash.Digest
	closed  bool
}

// openCheckpoint makes a checkpoint of the live database, and returns its stream. It calls pick
// under the lock that guards the snapshot's metadata, to get the metadata that belong to this
// database, or an error. A checkpoint consists of hard links, and contains only what is
// flushed.
func (s *Store) openCheckpoint(kind Kind, prepare func(*Handle) error,
	pick func() (raft.SnapshotMeta, error),
) (*archiveReader, error) {
	var meta raft.SnapshotMeta
	var err error
	h := s.AcquireWith(func() { meta, err = pick() })
	if h == nil {
		return nil, ErrClosed
	}
	a := &archiveReader{
		s: s, h: h, meta: meta, sum: xxhash.New(),
		dir: s.path(ckptPrefix + strconv.FormatUint(s.serial.Add(1), 10)),
	}
	if err == nil {
		err = prepare(h)
	}
	if err == nil {
		err = h.db.Checkpoint(a.dir)
	}
	if err == nil {
		err = a.list()
	}
	if err != nil {
		return nil, errors.Join(err, a.Close())
	}
	a.head = archiveHeader{Kind: kind, Files: uint32(len(a.files)), Index: meta.Index, Term: meta.Term}
	a.meta.Size = headerBytes + trailerBytes
	for _, f := range a.files {
		a.meta.Size += fileHeaderBytes + int64(len(f.name)) + f.size
	}
	return a, nil
}

// OpenBackup flushes the database, and returns a stream of kind KindBackup with its exact size
// in bytes. The stream contains everything that was applied before the call. To restore it, use
// raft.Restore with that size in the metadata, or Install into a new directory. The caller must
// close the reader.
func (s *Store) OpenBackup() (int64, io.ReadCloser, error) {
	return s.OpenBackupOf(func(*pebble.DB) error { return nil })
}

// OpenBackupOf is OpenBackup, but first calls read with exactly the state that the stream
// contains. That state may be newer than the one at the time of the call.
func (s *Store) OpenBackupOf(read func(*pebble.DB) error) (int64, io.ReadCloser, error) {
	a, err := s.openCheckpoint(KindBackup,
		func(h *Handle) error { return s.flush(h, 0) },
		func() (raft.SnapshotMeta, error) { return raft.SnapshotMeta{Index: s.Applied()}, nil })
	if err == nil {
		if err = s.readOnly(a.dir, read); err != nil {
			err = errors.Join(err, a.Close())
		}
	}
	if err != nil {
		return 0, nil, fmt.Errorf("store: backup: %w", err)
	}
	return a.meta.Size, a, nil
}

// readOnly calls read with the database in dir, and changes none of its files.
func (s *Store) readOnly(dir string, read func(*pebble.DB) error) error {
	o := s.pebbleOptions(true)
	o.ReadOnly = true
	db, err := pebble.Open(dir, o)
	if err != nil {
		return err
	}
	return errors.Join(read(db), db.Close())
}

func (a *archiveReader) list() error {
	names, err := a.s.fs.List(a.dir)
	if err != nil {
		return err
	}
	if len(names) > maxArchiveFiles {
		return fmt.Errorf("store: a checkpoint of %d files is too large", len(names))
	}
	slices.Sort(names)
	for _, name := range names {
		info, err := a.s.fs.Stat(a.s.fs.PathJoin(a.dir, name))
		if err != nil {
			return err
		}
		if !validFileName(name) || info.IsDir() {
			return fmt.Errorf("store: checkpoint has an unexpected file %q", name)
		}
		a.files = append(a.files, archiveFile{name, info.Size()})
	}
	return nil
}

// Read implements io.Reader.
func (a *archiveReader) Read(p []byte) (int, error) {
	if a.closed {
		return 0, fmt.Errorf("store: read of a closed stream: %w", io.ErrClosedPipe)
	}
	if len(p) == 0 {
		return 0, nil
	}
	for a.failed == nil {
		if a.part == nil {
			if err := a.advance(); err != nil {
				return 0, err
			}
		}
		n, err := a.part.Read(p)
		if n > 0 {
			_, _ = a.sum.Write(p[:n]) // a digest never fails
			return n, nil
		}
		if err == nil {
			continue
		}
		if !errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return 0, err
		}
		a.part, a.failed = nil, a.closeFile()
	}
	return 0, a.failed
}

// advance opens the next part. After the last one it returns io.EOF.
func (a *archiveReader) advance() error {
	i := a.next
	a.next++
	switch {
	case i == 0:
		a.part = bytes.NewReader(a.head.encode())
	case i <= len(a.files):
		f := a.files[i-1]
		path := a.s.fs.PathJoin(a.dir, f.name)
		if strings.HasSuffix(f.name, ".sst") { // beside the stream, because a follower does not wait long
			checked := make(chan error, 1)
			a.checked = checked
			go func() { checked <- a.s.checkTable(path) }()
		}
		file, err := a.s.fs.Open(path, vfs.SequentialReadsOption)
		if err != nil {
			return err
		}
		a.cur = file
		a.part = io.MultiReader(bytes.NewReader(encodeFileHeader(f.name, f.size)), &exactReader{file, f.size})
	case i == len(a.files)+1:
		a.part = bytes.NewReader(encodeTrailer(a.head.Files, a.sum))
	default:
		return io.EOF
	}
	return nil
}

// checkTable compares each block of a table with its checksum, which keeps damage out of backups and
// other nodes: the checksum of a stream only covers what was read. Damage is reported as if a reader
// of the database had met it.
func (s *Store) checkTable(path string) error {
	err := s.validate(path)
	if err == nil {
		return nil
	}
	err = fmt.Errorf("store: table %s: %w", s.fs.PathBase(path), err)
	if pebble.IsCorruptionError(err) || errors.Is(err, syscall.EIO) {
		s.opts.OnEvent(Event{EventCorruption, err})
	}
	return err
}

func (s *Store) validate(path string) error {
	file, err := s.fs.Open(path, vfs.SequentialReadsOption)
	if err != nil {
		return err
	}
	readable, err := sstable.NewSimpleReadable(file)
	if err != nil {
		return errors.Join(err, file.Close())
	}
	o := s.pebbleOptions(true)
	o.EnsureDefaults()
	table, err := sstable.NewReader(context.Background(), readable, o.MakeReaderOptions())
	if err != nil {
		return errors.Join(err, readable.Close())
	}
	return errors.Join(table.ValidateBlockChecksums(), table.Close())
}

// exactReader reads n bytes and fails if its reader has fewer.
type exactReader struct {
	r io.Reader
	n int64
}

// Read implements io.Reader.
func (e *exactReader) Read(p []byte) (int, error) {
	if e.n == 0 {
		return 0, io.EOF
	}
	n, err := e.r.Read(p[:min(int64(len(p)), e.n)])
	e.n -= int64(n)
	if errors.Is(err, io.EOF) && e.n > 0 {
		return n, fmt.Errorf("store: a file of the checkpoint is shorter than it was: %w", io.ErrUnexpectedEOF)
	}
	return n, err
}

// closeFile also waits for the check of the file, so no trailer follows a damaged table.
func (a *archiveReader) closeFile() (err error) {
	if a.checked != nil {
		err, a.checked = <-a.checked, nil
	}
	if a.cur != nil {
		err, a.cur = errors.Join(err, a.cur.Close()), nil
	}
	return err
}

// Close deletes the checkpoint. It may be called again, but not at the same time as Read.
func (a *archiveReader) Close() error {
	if a.closed {
		return nil
	}
	a.closed = true
	err := errors.Join(a.closeFile(), a.s.fs.RemoveAll(a.dir))
	a.h.Release()
	return err
}

func (a *archiveReader) snapshotSource() (*Store, raft.SnapshotMeta, string) {
	return a.s, a.meta, ""
}
