package store

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Handle is a counted reference to one database. If an installation replaces the database, it
// stays open until its last user has released it, because reading from a closed database
// panics. Its files are deleted after that.
type Handle struct {
	s          *Store
	db         *pebble.DB
	paced      *pacedFS
	folder     vfs.File // of orderedFS
	retired    retired
	n          uint64 // number of the database
	refs       atomic.Int64
	superseded atomic.Bool   // delete the files after the last Release
	done       chan struct{} // closed once the database is closed
	err        error         // of closing the database; read it after done
}

// DB returns the database, which is valid until Release. Its log is off, so writes must use
// pebble.NoSync. Other options fail with "pebble: WAL disabled".
func (h *Handle) DB() *pebble.DB { return h.db }

// Retain adds a reference to a handle that the caller already has.
func (h *Handle) Retain() *Handle {
	if h.refs.Add(1) <= 1 {
		panic("store: Retain of a released handle")
	}
	return h
}

// tryRetain adds a reference, unless the last one is gone.
func (h *Handle) tryRetain() bool {
	for n := h.refs.Load(); n > 0; n = h.refs.Load() {
		if h.refs.CompareAndSwap(n, n+1) {
			return true
		}
	}
	return false
}

// Release gives back one reference. Every Acquire and every Retain needs exactly one Release.
// Close iterators, snapshots and batches of the database before. The last Release closes the
// database, and deletes it if it was replaced.
func (h *Handle) Release() {
	switch n := h.refs.Add(-1); {
	case n > 0:
		return
	case n < 0:
		panic("store: handle released twice")
	}
	h.paced.db.Store(nil)
	h.retired.close()
	h.err = errors.Join(h.db.Close(), h.folder.Close())
	if h.superseded.Load() {
		h.err = errors.Join(h.err, h.s.fs.RemoveAll(h.s.path(dbName(h.n))))
	}
	if h.err != nil {
		h.s.opts.OnEvent(Event{EventBackgroundError, fmt.Errorf("store: close database: %w", h.err)})
	}
	h.s.mu.Lock()
	delete(h.s.handles, h)
	h.s.mu.Unlock()
	close(h.done)
}

// discard releases a database that never became live and deletes its files.
func (h *Handle) discard() {
	h.superseded.Store(true)
	h.Release()
}

// openDB opens the n-th database of the directory, with one reference.
func (s *Store) openDB(n uint64, mustExist bool) (*Handle, error) {
	options, paced := s.pebbleOptions(mustExist), &pacedFS{FS: readaheadFS{s.fs}, used: &s.used}
	if options.FS = paced; s.opts.Exit != nil {
		options.FS = exitingFS{paced, s.path(dbName(n)), options.Logger}
	}
	ordered, err := newOrderedFS(options.FS, s.path(dbName(n)))
	if err != nil {
		return nil, fmt.Errorf("store: open database: %w", err)
	}
	options.FS = ordered
	guardReads(options)
	db, err := openWithManifest(s.path(dbName(n)), options)
	if err != nil {
		return nil, fmt.Errorf("store: open database: %w", errors.Join(err, ordered.folder.Close()))
	}
	paced.db.Store(db)
	h := &Handle{s: s, db: db, paced: paced, folder: ordered.folder, n: n, done: make(chan struct{})}
	h.refs.Store(1)
	s.mu.Lock()
	s.handles[h] = struct{}{}
	s.mu.Unlock()
	return h, nil
}

// openWithManifest opens a database whose manifest is whole, and was begun by this process. Pebble 2.1
// begins none if the start before this one ended halfway, and its checkpoints then have an empty
// manifest until the next flush (its issue 6254).
func openWithManifest(dir string, options *pebble.Options) (*pebble.DB, error) {
	var begun atomic.Bool
	options.EventListener.ManifestCreated = func(pebble.ManifestCreateInfo) { begun.Store(true) }
	db, err := pebble.Open(dir, options)
	if err != nil {
		return nil, err
	}
	if err = checkSequence(db); err == nil && !begun.Load() {
		err = db.Flush() // it writes no table, so it does not wait for room
	}
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// checkSequence refuses a database whose tables have sequence numbers that it would use again.
// Pebble accepts a manifest that is cut short, but its first record lists the tables, and only the
// second has the last sequence number. Without it, rows are hidden, and come back one by one.
func checkSequence(db *pebble.DB) error {
	snap := db.NewSnapshot() // the only way to learn the next sequence number
	next := db.Metrics().Snapshots.EarliestSeqNum
	levels, err := db.SSTables()
	if err := errors.Join(err, snap.Close()); err != nil {
		return err
	}
	for _, table := range slices.Concat(levels...) {
		if table.LargestSeqNum >= next {
			return fmt.Errorf("the manifest is cut short: table %s is newer than its end", table.FileNum)
		}
	}
	return nil
}

// Acquire returns the live database, or nil once the store is closed. The caller must Release
// it.
func (s *Store) Acquire() *Handle { return s.AcquireWith(func() {}) }

// AcquireWith is Acquire, but calls read under the lock under which Install swaps the database
// and calls adopt. So what read copies from memory belongs to the returned database. read must
// be short and must not call the store. If adopt takes a lock of the caller's, take it inside
// read, never around AcquireWith or Acquire.
func (s *Store) AcquireWith(read func()) *Handle {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.live == nil {
		return nil
	}
	read()
	s.used.Store(true)
	return s.live.Retain()
}
