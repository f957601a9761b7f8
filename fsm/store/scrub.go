package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

const (
	// scrubBytes is about how much one compaction of Scrub rewrites, and so the room that it needs.
	scrubBytes = 128 << 20
	// scrubPoll is the time between two looks at the snapshots that Scrub waits for.
	scrubPoll = 50 * time.Millisecond
	// spanRounds bounds how often dropSpans looks for what is left.
	spanRounds = 8
	// noKey ends no key of the store's user: names are UTF-8, and numbers are shorter.
	noKey = "\x00\xff\xfe is the end of no key"
	// afterAll is above all keys.
	afterAll = "\xff\xff\xff\xff\xff\xff\xff\xff"
)

// Scrubbed returns the mark of the last Scrub of these files, on this node or on the one that they
// came from; 0: there was none. Errors are ErrClosed and those of the database.
func (s *Store) Scrubbed() (uint64, error) {
	h := s.Acquire()
	if h == nil {
		return 0, ErrClosed
	}
	defer h.Release()
	return readIndex(h.db, scrubbedKey)
}

// Scrub calls prepare, and then rewrites all files of the database, so that none has a key or a
// value that was deleted or replaced by then. It waits for readers that could still see these. At
// the end it stores mark. Reads and writes go on meanwhile. Errors: ErrClosed, ErrFlushTimeout,
// those of prepare, of ctx and of the disk.
func (s *Store) Scrub(ctx context.Context, mark uint64, prepare func() error) error {
	h := s.Acquire() // first: a state that is installed meanwhile must not get the mark
	if h == nil {
		return ErrClosed
	}
	defer h.Release()
	for _, step := range []func() error{
		prepare,
		func() error { return s.outlastReaders(ctx, h) },
		func() error { return touchTables(h.db) },
		func() error { return s.outlastReaders(ctx, h) },
		func() error { return s.compactAll(ctx, h.db) },
		func() error { return s.dropSpans(ctx, h) },
		func() error { return s.renewManifest(ctx, h) },
		func() error { return errors.Join(setIndex(h.db, scrubbedKey, mark), s.flushBeside(ctx, h)) },
	} {
		if err := step(); err != nil {
			return fmt.Errorf("store: scrub: %w", err)
		}
	}
	return nil
}

// flushBeside flushes without taking the turn of Persist or of a backup, which would fail.
func (s *Store) flushBeside(ctx context.Context, h *Handle) error {
	flushed, err := h.db.AsyncFlush()
	if err != nil {
		return err
	}
	select {
	case <-flushed:
		return nil
	case <-time.After(s.opts.FlushTimeout):
		return ErrFlushTimeout
	case <-ctx.Done():
		return ctx.Err()
	}
}

func tablesOf(db *pebble.DB) ([]pebble.SSTableInfo, error) {
	levels, err := db.SSTables()
	return slices.Concat(levels...), err
}

// outlastReaders flushes, and waits until every snapshot sees all that is in the tables. A
// compaction keeps whatever a snapshot can see.
func (s *Store) outlastReaders(ctx context.Context, h *Handle) error {
	if err := s.flushBeside(ctx, h); err != nil {
		return err
	}
	tables, err := tablesOf(h.db)
	var newest pebble.SeqNum
	for i := range tables {
		newest = max(newest, tables[i].LargestSeqNum)
	}
	for err == nil {
		if open := h.db.Metrics().Snapshots; open.Count == 0 || open.EarliestSeqNum > newest {
			break
		}
		select {
		case <-time.After(scrubPoll):
		case <-ctx.Done():
			err = fmt.Errorf("a reader, such as an export, still has an old state: %w", ctx.Err())
		}
	}
	return err
}

// touchTables puts something above each table, because Pebble only rewrites a table that is
// overlapped. It deletes range keys, which the store does not have, so no row changes. The span is
// made of live keys, because the bounds of the table may be what has to go.
func touchTables(db *pebble.DB) error {
	tables, err := tablesOf(db)
	if err != nil {
		return err
	}
	it, err := db.NewIter(nil)
	if err != nil {
		return err
	}
	for i := 0; i < len(tables) && err == nil; i++ {
		start, end := []byte{0}, []byte(afterAll)
		if it.SeekLT(tables[i].Smallest.UserKey) {
			start = bytes.Clone(it.Key())
		}
		if it.SeekGE(tables[i].Smallest.UserKey) {
			end = slices.Concat(it.Key(), []byte(noKey))
		}
		err = db.RangeKeyDelete(start, end, pebble.NoSync)
	}
	return errors.Join(err, it.Close())
}

// compactAll compacts one range after the other, so that other compactions get their turn, and the
// disk need not have room for a second database.
func (s *Store) compactAll(ctx context.Context, db *pebble.DB) error {
	tables, err := tablesOf(db)
	if err != nil {
		return err
	}
	slices.SortFunc(tables, func(a, b pebble.SSTableInfo) int { return bytes.Compare(a.Smallest.UserKey, b.Smallest.UserKey) })
	var start []byte
	var size uint64
	for i := range tables {
		end := []byte(afterAll)
		if size += tables[i].Size; i+1 < len(tables) {
			if end = tables[i+1].Smallest.UserKey; size < scrubBytes || bytes.Equal(start, end) {
				continue
			}
		}
		if err := s.compactWithRoom(ctx, db, start, end, size); err != nil {
			return err
		}
		start, size = end, 0
	}
	return nil
}

// compactWithRoom compacts a range whose tables have size bytes, unless that could fill the disk.
func (s *Store) compactWithRoom(ctx context.Context, db *pebble.DB, start, end []byte, size uint64) error {
	if use, err := s.DiskUsage(); err == nil && use.AvailBytes < 2*(size+spareBytes) {
		return syscall.ENOSPC
	}
	return db.Compact(ctx, start, end, false)
}

// dropSpans rewrites the tables that still have a piece of a span of touchTables. Pebble cuts spans at
// the bounds of other tables, which can be erased keys, and may move a piece down as it is.
func (s *Store) dropSpans(ctx context.Context, h *Handle) error {
	for range spanRounds {
		levels, err := h.db.SSTables(pebble.WithProperties())
		left := slices.DeleteFunc(slices.Concat(levels...), func(t pebble.SSTableInfo) bool { return t.Properties.NumRangeKeyDels == 0 })
		if err != nil || len(left) == 0 {
			return err
		}
		for i := range left {
			start, end := left[i].Smallest.UserKey, left[i].Largest.UserKey
			if err := errors.Join(h.db.RangeKeyDelete(start, end, pebble.NoSync), s.outlastReaders(ctx, h)); err != nil {
				return err
			}
			if err := s.compactWithRoom(ctx, h.db, start, end, left[i].Size); err != nil {
				return err
			}
		}
	}
	return errors.New("some tables were not rewritten")
}

// renewManifest gets rid of the manifests that have the first and the last key of deleted tables.
// Pebble begins a new one once it has logged more changes than there are tables, and keeps the one
// before.
func (s *Store) renewManifest(ctx context.Context, h *Handle) error {
	old, err := s.manifests(h)
	for now := old; err == nil && slices.Max(now) == slices.Max(old); {
		// Deleting a key that does not exist gives the flush something to write.
		if err = errors.Join(h.db.Delete([]byte(scrubbedKey+noKey), pebble.NoSync), s.flushBeside(ctx, h)); err == nil {
			now, err = s.manifests(h)
		}
	}
	if err != nil {
		return err
	}
	// This flush ends after the one that made the new manifest the current one.
	if err := errors.Join(h.db.Delete([]byte(scrubbedKey+noKey), pebble.NoSync), s.flushBeside(ctx, h)); err != nil {
		return err
	}
	for _, number := range old {
		if err := s.fs.Remove(s.fs.PathJoin(s.path(dbName(h.n)), fmt.Sprintf("%s%06d", manifestPrefix, number))); !errors.Is(err, fs.ErrNotExist) && err != nil {
			return err
		}
	}
	return nil
}

const manifestPrefix = "MANIFEST-"

// manifests returns the numbers of the manifests in the folder of a database: at least one.
func (s *Store) manifests(h *Handle) (numbers []uint64, err error) {
	names, err := s.fs.List(s.path(dbName(h.n)))
	for _, name := range names {
		if digits, ok := strings.CutPrefix(name, manifestPrefix); ok {
			if number, err := strconv.ParseUint(digits, 10, 64); err == nil {
				numbers = append(numbers, number)
			}
		}
	}
	if err == nil && len(numbers) == 0 {
		err = fmt.Errorf("%w: no manifest", ErrCorrupt)
	}
	return numbers, err
}
