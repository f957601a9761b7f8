package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
)

// Store owns one directory. Any goroutine may call its methods.
type Store struct {
	opts  Options
	fs    vfs.FS
	dir   string
	lock  io.Closer
	cache *pebble.Cache

	applied  atomic.Uint64
	serial   atomic.Uint64            // numbers sinks and checkpoints
	flushing atomic.Pointer[flushRun] // the flush that is running; there is never a second one
	closing  chan struct{}            // closed by Close
	stop     sync.Once                // closes closing
	broken   atomic.Bool              // see ErrBroken
	used     atomic.Bool              // see pacedFS
	received atomic.Uint64            // bytes of snapshots from other nodes

	stopping atomic.Bool // see BeginStop
	refused  chan error  // after BeginStop, each failed attempt to flush ends one wait

	// Order of the locks: installMu, commitMu, mu.
	installMu sync.Mutex // one Install at a time
	lastDB    uint64     // highest database number used by Install; under installMu
	commitMu  sync.Mutex // held while CURRENT, and then the fields under mu, are changed

	mu      sync.RWMutex
	live    *Handle            // nil once closed
	snap    *raft.SnapshotMeta // as in CURRENT
	handles map[*Handle]struct{}
	pending map[string]raft.SnapshotMeta // received snapshots by file name
}

// Open locks the directory, deletes what a crash left behind, and opens the database that
// CURRENT names. It returns ErrLocked, ErrCorrupt, ErrOlder, or ErrStateBehind if the database
// lacks what the newest snapshot covers.
func Open(o Options) (*Store, error) {
	o = o.withDefaults()
	lock, err := lockDir(o.FS, o.Dir)
	if err != nil {
		return nil, err
	}
	s := &Store{
		opts: o, fs: o.FS, dir: o.Dir, lock: lock,
		cache:   pebble.NewCache(o.CacheBytes),
		closing: make(chan struct{}),
		refused: make(chan error),
		handles: map[*Handle]struct{}{},
		pending: map[string]raft.SnapshotMeta{},
	}
	if err := s.open(); err != nil {
		s.cache.Unref()
		return nil, errors.Join(err, lock.Close())
	}
	return s, nil
}

func (s *Store) open() error {
	cur, err := readCurrent(s.fs, s.dir)
	if err != nil {
		return fmt.Errorf("store: %q: %w", s.dir, err)
	}
	if err := sweep(s.fs, s.dir, cur.DB); err != nil {
		return err
	}
	n, _ := parseDBName(cur.DB)
	if cur.Snap != nil {
		if err := s.checkReadOnly(cur); err != nil {
			return err
		}
	}
	// Without a snapshot the log is complete, so the database may be missing.
	h, err := s.openDB(n, cur.Snap != nil)
	if err != nil {
		return err
	}
	var snapIndex uint64
	if cur.Snap != nil {
		snapIndex = cur.Snap.Index
	}
	applied, err := checkState(h.db, snapIndex)
	if err != nil {
		h.Release()
		return err
	}
	s.applied.Store(applied)
	s.live, s.snap = h, cur.Snap
	return nil
}

// checkReadOnly makes the checks of a start before anything is changed. Pebble takes a wrong checksum
// for the end of its manifest (its issue 4560), and would delete the tables that follow.
func (s *Store) checkReadOnly(cur current) error {
	err := s.readOnly(s.path(cur.DB), func(db *pebble.DB) error {
		if err := checkSequence(db); err != nil {
			return err
		}
		_, err := checkState(db, cur.Snap.Index)
		return err
	})
	if err != nil && !errors.Is(err, ErrStateBehind) {
		return fmt.Errorf("store: open database: %w", err)
	}
	return err
}

// checkState returns the applied index from which to go on. It is at least the snapshot's:
// otherwise a wait for a configuration entry below that would never end. It returns
// ErrStateBehind if the database does not contain everything up to index.
func checkState(db *pebble.DB, index uint64) (uint64, error) {
	applied, err := readIndex(db, appliedKey)
	if err != nil {
		return 0, err
	}
	floor, err := readIndex(db, floorKey)
	if err != nil {
		return 0, err
	}
	if held := max(applied, floor); held < index {
		return 0, fmt.Errorf("store: %w: state %d, snapshot %d", ErrStateBehind, held, index)
	}
	return max(applied, index), nil
}

// readIndex reads a reserved key. A missing one is 0.
func readIndex(db *pebble.DB, key string) (uint64, error) {
	v, closer, err := db.Get([]byte(key))
	if errors.Is(err, pebble.ErrNotFound) {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("store: read %q: %w", key, err)
	}
	defer func() { _ = closer.Close() }() // frees memory, and has no error to report
	if len(v) != 8 {
		return 0, fmt.Errorf("store: %w: key %q has %d bytes", ErrCorrupt, key, len(v))
	}
	return binary.BigEndian.Uint64(v), nil
}

// setIndex writes a reserved key, without a sync.
func setIndex(db *pebble.DB, key string, index uint64) error {
	return db.Set([]byte(key), binary.BigEndian.AppendUint64(nil, index), pebble.NoSync)
}

// AppliedKey returns the key for the index of the applied entry, as 8 big-endian bytes. The
// state machine must write it in the same batch as the effects of the entry.
func (s *Store) AppliedKey() []byte { return []byte(appliedKey) }

// Applied returns the index of the last entry in the database, at least that of the newest
// snapshot. Entries up to it must be skipped.
func (s *Store) Applied() uint64 { return s.applied.Load() }

// ReceivedUpTo returns the index up to which the state came from another node, with the newest
// installed snapshot, or 0 if there was none. Up to that index, the state may be ahead of this
// node's own log. Errors are ErrClosed and those of the database.
func (s *Store) ReceivedUpTo() (uint64, error) {
	h := s.Acquire()
	if h == nil {
		return 0, ErrClosed
	}
	defer h.Release()
	return readIndex(h.db, receivedKey)
}

// NoteApplied tells the store that a batch with this applied index was committed. Only the
// goroutine that applies entries may call it.
func (s *Store) NoteApplied(index uint64) {
	s.used.Store(true)
	if index > s.applied.Load() {
		s.applied.Store(index)
	}
}

// SnapshotMeta returns the newest snapshot, or false if there is none.
func (s *Store) SnapshotMeta() (raft.SnapshotMeta, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.snap == nil {
		return raft.SnapshotMeta{}, false
	}
	return cloneMeta(*s.snap), true
}

// Persist makes the database of h durable up to the index of the snapshot that sink stands for,
// and marks the sink as a local snapshot. No data are copied: Close of the sink only records
// the position. h must have been acquired when the snapshot began. Errors are ErrSuperseded,
// ErrOldSnapshot and ErrFlushTimeout, among others. Raft then truncates nothing, and tries
// again at its next interval. Persist is meant for raft.FSMSnapshot.Persist.
func (s *Store) Persist(h *Handle, sink raft.SnapshotSink) error {
	k, ok := sink.(*snapshotSink)
	if !ok || k.s != s || h.s != s {
		return fmt.Errorf("store: persist: %w", ErrForeign)
	}
	snapIndex, err := s.liveSnapIndex(h.n)
	if err != nil {
		return fmt.Errorf("store: persist: %w", err)
	}
	switch {
	case k.meta.Index < snapIndex:
		return fmt.Errorf("store: persist: %w", ErrOldSnapshot)
	case k.meta.Index > snapIndex: // at the same index there is nothing to do
		if err := s.flush(h, k.meta.Index); err != nil {
			return fmt.Errorf("store: persist: %w", err)
		}
		s.opts.Crash("after_flush")
	}
	return k.markLocal(h.n)
}

// liveSnapIndex returns the index of the newest snapshot, or an error if
// database n is not the live one or the store can no longer commit.
func (s *Store) liveSnapIndex(n uint64) (uint64, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	switch {
	case s.live == nil:
		return 0, ErrClosed
	case s.broken.Load():
		return 0, ErrBroken
	case s.live.n != n:
		return 0, ErrSuperseded
	case s.snap == nil:
		return 0, nil
	}
	return s.snap.Index, nil
}

// flush makes the database of h durable within FlushTimeout. Unless floor is 0, it writes that
// first. On a full disk, a flush never returns, and the write may not return either. So both
// run in a goroutine, and there is only one at a time.
func (s *Store) flush(h *Handle, floor uint64) error {
	run, err := s.beginFlush()
	if err != nil {
		return err
	}
	h.Retain()
	result := make(chan error, 1)
	go func() {
		err := s.flushNow(h.db, floor)
		h.Release()
		s.flushing.Store(nil) // before the result, because the caller may flush again at once
		close(run.done)
		result <- err
	}()
	timer := time.NewTimer(s.opts.FlushTimeout)
	defer timer.Stop()
	select {
	case err := <-result:
		return err
	case <-timer.C:
		return ErrFlushTimeout
	case err := <-s.refused:
		return err
	case <-s.closing:
		return ErrClosed
	}
}

// BeginStop says that Close will follow. From then on nobody waits for room: while the disk refuses a
// flush, Flush, Persist and OpenBackup return its error.
func (s *Store) BeginStop() { s.stopping.Store(true) }

// flushEnded is called by the database after each attempt. A flush without output also has an error,
// but not one of the system.
func (s *Store) flushEnded(i pebble.FlushInfo) {
	if s.stopping.Load() && errors.As(i.Err, new(syscall.Errno)) {
		select {
		case s.refused <- fmt.Errorf("the disk of the data folder refuses a flush: %w", i.Err):
		default: // who waits later gets a later attempt, which may succeed
		}
	}
}

// lastAttemptWait is how long a stop waits for the next attempt of an overdue flush. That attempt
// either finds room, or has the error of the disk.
const lastAttemptWait = 2 * time.Second

// flushRun is a flush that is running.
type flushRun struct {
	deadline time.Time
	done     chan struct{}
}

// beginFlush waits for the flush that is running, such as that of a snapshot during a backup. If
// that one is overdue, it returns ErrFlushTimeout: at once, or during a stop after lastAttemptWait.
func (s *Store) beginFlush() (*flushRun, error) {
	for {
		run := &flushRun{time.Now().Add(s.opts.FlushTimeout), make(chan struct{})}
		if s.flushing.CompareAndSwap(nil, run) {
			return run, nil
		}
		earlier := s.flushing.Load()
		if earlier == nil {
			continue
		}
		left := time.Until(earlier.deadline)
		if s.stopping.Load() {
			left = max(left, lastAttemptWait)
		}
		select {
		case <-earlier.done:
		case <-time.After(left):
			return nil, fmt.Errorf("%w: an earlier one still runs", ErrFlushTimeout)
		case err := <-s.refused:
			return nil, err
		case <-s.closing:
			return nil, ErrClosed
		}
	}
}

func (s *Store) flushNow(db *pebble.DB, floor uint64) error {
	if floor > 0 {
		if err := setIndex(db, floorKey, floor); err != nil {
			return err
		}
	}
	flushed, err := db.AsyncFlush()
	if err != nil {
		return err
	}
	// The database repeats a failed flush without end. This wait goes on after the time-out, so
	// that later calls of Persist do not queue up behind it.
	select {
	case <-flushed:
		return nil
	case <-s.closing:
		return ErrClosed
	}
}

// breakWith marks the store as unusable, and tells the watchdog why.
func (s *Store) breakWith(err error) error {
	err = fmt.Errorf("store: %w: %w", ErrBroken, err)
	s.broken.Store(true)
	s.opts.OnEvent(Event{EventFatal, err})
	return err
}

func (s *Store) path(name string) string { return s.fs.PathJoin(s.dir, name) }

// Receiving returns how many bytes of snapshots have come from other nodes since Open, and
// whether one is being unpacked. A node whose log does not advance may be busy with one.
func (s *Store) Receiving() (received uint64, unpacking bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.received.Load(), len(s.pending) > 0
}

// Stats has numbers for metrics and health checks.
type Stats struct {
	Applied       uint64 // index
	SnapshotIndex uint64 // index; a restart replays at most the entries from here to Applied
	Handles       int    // open databases: 1, or more while an old one is in use
	FlushPending  bool   // a flush for Persist or Install is running
	DiskBytes     uint64 // size of the live database
	MemTableBytes uint64
	PinnedBytes   uint64 // of flushed memtables: iterators hold them, and one is kept for reuse
	CacheBytes    uint64

	// Since the live database was opened.
	CacheHits, CacheMisses int64 // of blocks
	Flushes, Compactions   int64
	FlushedBytes           uint64        // written by flushes
	CompactedBytes         uint64        // written by compactions
	CompactionDebt         uint64        // bytes that compactions still have to process
	CompactionTime         time.Duration // spent in compactions
}

// Stats returns the current metrics. They are zero once the store is closed.
func (s *Store) Stats() Stats {
	h := s.Acquire()
	if h == nil {
		return Stats{}
	}
	defer h.Release()
	m := h.db.Metrics()
	st := Stats{
		Applied:       s.Applied(),
		FlushPending:  s.flushing.Load() != nil,
		DiskBytes:     m.DiskSpaceUsage(),
		MemTableBytes: m.MemTable.Size,
		PinnedBytes:   m.MemTable.ZombieSize,
		CacheBytes:    uint64(max(m.BlockCache.Size, 0)),
		CacheHits:     m.BlockCache.Hits, CacheMisses: m.BlockCache.Misses,
		Flushes: m.Flush.Count, Compactions: m.Compact.Count,
		FlushedBytes:   m.Levels[0].TableBytesFlushed,
		CompactedBytes: m.Total().TableBytesCompacted,
		CompactionDebt: m.Compact.EstimatedDebt, CompactionTime: m.Compact.Duration,
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	st.Handles = len(s.handles)
	if s.snap != nil {
		st.SnapshotIndex = s.snap.Index
	}
	return st
}

// DiskUsage returns the total and the free space of the directory's file system, so that writes
// can be refused before the database meets a full disk. A file system in memory returns
// vfs.ErrUnsupported.
func (s *Store) DiskUsage() (vfs.DiskUsage, error) { return s.fs.GetDiskUsage(s.dir) }

// Flush makes everything that was applied durable, within FlushTimeout. Nothing is lost without
// it, because the log has everything. But with it, a node that is stopped properly starts with
// the state that it had, even if no leader tells it what is committed.
func (s *Store) Flush() error {
	h := s.Acquire()
	if h == nil {
		return ErrClosed
	}
	defer h.Release()
	return s.flush(h, 0)
}

// Close waits up to CloseTimeout until all handles are released, closes the database, and
// unlocks the directory. It does not flush, because the Raft log has what the memtable loses.
// Stop Raft first. It returns ErrHandlesHeld if handles are still in use. The directory then
// stays locked until the process ends. A second Close does nothing.
func (s *Store) Close() error {
	s.stop.Do(func() { close(s.closing) }) // ends waits for a flush
	s.installMu.Lock()
	s.commitMu.Lock()
	s.mu.Lock()
	live := s.live
	s.live = nil
	open := make([]*Handle, 0, len(s.handles))
	for h := range s.handles {
		open = append(open, h)
	}
	s.mu.Unlock()
	s.commitMu.Unlock()
	s.installMu.Unlock()
	if live == nil {
		return nil
	}
	live.Release()
	timer := time.NewTimer(CloseTimeout)
	defer timer.Stop()
	var err error
	for _, h := range open {
		select {
		case <-h.done:
			err = errors.Join(err, h.err)
		case <-timer.C:
			return errors.Join(err, fmt.Errorf("store: %w", ErrHandlesHeld))
		}
	}
	s.cache.Unref()
	return errors.Join(err, s.lock.Close())
}
