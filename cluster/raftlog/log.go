// Package raftlog stores on a node's disk what Raft has to remember: its log, its term and its
// vote. Every record has a checksum. If something is damaged, opening the log returns an error;
// entries and votes never disappear silently. Its API is not stable.
package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/hashicorp/raft"

	"quinto/fsm"
)

const checksumSize = 8

// truncateStep is how many entries one transaction removes from the beginning of the log. bolt has
// one writer at a time, so an append waits for a whole step.
const truncateStep = 512

// Log is Raft's log, with a checksum for each record and a limited cache of its newest entries. bolt
// has no checksums for its values, so a flipped bit would be read, applied and replicated.
//
// The checksum is stored at the end of the entry's Extensions and removed when the entry is read.
// Entries share their Data with the cache, so it must not be changed.
type Log struct {
	inner    raft.LogStore
	end      func() error // closes inner and the stable store
	file     *file        // is below inner; nil: the log is not in a file
	cache    cache
	sizes    sizes
	needed   func() uint64
	postpone func() bool
	snapshot func() (raft.SnapshotMeta, bool)
	// headless means that the end of the log was deleted and that nothing was appended since. The
	// two never happen at the same time.
	headless bool
	closing  chan struct{} // closed by Stop

	early    func() bool              // see Options
	unsynced atomic.Pointer[unsynced] // nil: all entries are on the disk

	foundEntries, foundBytes int64          // see Found
	configurations           configurations // see Committed

	bytes   atomic.Int64 // stored since the log was opened
	entries atomic.Int64
	mark    atomic.Pointer[mark] // see Reaches
	storing atomic.Int64         // unix nanoseconds when the current append began; 0: none
}

func newLog(inner raft.LogStore, o *Options) *Log {
	if o.Wrap != nil {
		inner = o.Wrap(inner)
	}
	return &Log{
		inner: inner, early: o.Early, needed: o.Needed, postpone: o.Postpone, snapshot: o.Snapshot,
		sizes: sizes{limit: o.HeldBytes}, closing: make(chan struct{}),
	}
}

// Appended returns how many entries and how many bytes of data were stored since the log was
// opened.
func (s *Log) Appended() (entries, bytes int64) { return s.entries.Load(), s.bytes.Load() }

// Found returns how many entries and how many bytes of data Verify has found after the snapshot.
func (s *Log) Found() (entries, bytes int64) { return s.foundEntries, s.foundBytes }

// mark is a size of the log that somebody waits for.
type mark struct {
	entries, bytes int64
	reached        chan struct{}
}

// Reaches returns a channel that is closed once Appended has reached one of the two numbers. Only the
// channel of the last call is.
func (s *Log) Reaches(entries, bytes int64) <-chan struct{} {
	m := &mark{entries, bytes, make(chan struct{})}
	s.mark.Store(m)
	s.checkMark()
	return m.reached
}

func (s *Log) checkMark() {
	if m := s.mark.Load(); m != nil && (s.entries.Load() >= m.entries || s.bytes.Load() >= m.bytes) && s.mark.CompareAndSwap(m, nil) {
		close(m.reached)
	}
}

// Hanging returns how long the current append has been waiting for the disk, or 0 if there is none.
func (s *Log) Hanging() time.Duration {
	if since := s.storing.Load(); since != 0 {
		return time.Since(time.Unix(0, since))
	}
	return 0
}

// HeldFrom returns the index of the first entry within the newest Options.HeldBytes, or 0 if the
// whole log is smaller than that.
func (s *Log) HeldFrom() uint64 { return s.sizes.first() }

// Stop ends the retries of failed writes. Call it once, before Close, when Raft no longer acts on
// the log.
func (s *Log) Stop() { close(s.closing) }

// Close closes the log and the stable store.
func (s *Log) Close() error {
	_ = s.Sync(All) // an entry that is not written is lost as in a crash
	return s.end()
}

// FirstIndex is part of raft.LogStore.
func (s *Log) FirstIndex() (uint64, error) { return s.inner.FirstIndex() }

// LastIndex is part of raft.LogStore.
func (s *Log) LastIndex() (uint64, error) {
	if u := s.unsynced.Load(); u != nil {
		return u.last(), nil
	}
	return s.inner.LastIndex()
}

// IsMonotonic is part of raft.MonotonicLogStore. It returns true, so that Raft deletes the whole
// log when it installs a snapshot. Entries before a gap may never have been acknowledged by a
// majority; Raft would still send them to other nodes.
func (s *Log) IsMonotonic() bool { return true }

// GetLog is part of raft.LogStore. It returns fsm.ErrCorrupt when the checksum of the entry is
// wrong.
func (s *Log) GetLog(index uint64, l *raft.Log) error {
	if u := s.unsynced.Load(); u != nil && u.first() <= index && index <= u.last() {
		*l = *u.logs[index-u.first()]
		return nil
	}
	if s.cache.get(index, l) {
		return nil
	}
	return s.read(index, l)
}

func (s *Log) read(index uint64, l *raft.Log) error {
	*l = raft.Log{} // the decoder does not reset fields that it does not find
	if err := s.inner.GetLog(index, l); err != nil {
		return err
	}
	n := len(l.Extensions) - checksumSize
	if n < 0 {
		return fmt.Errorf("%w: log entry %d has no checksum", fsm.ErrCorrupt, index)
	}
	sum := binary.BigEndian.Uint64(l.Extensions[n:])
	l.Extensions = l.Extensions[:n:n]
	if n == 0 {
		l.Extensions = nil
	}
	if l.Index != index || Checksum(l) != sum {
		return fmt.Errorf("%w: checksum of log entry %d", fsm.ErrCorrupt, index)
	}
	return nil
}

// Checksum covers everything that decides what an entry does. It does not cover AppendedAt.
func Checksum(l *raft.Log) uint64 {
	var head [8 + 8 + 1 + 8]byte
	binary.BigEndian.PutUint64(head[0:], l.Index)
	binary.BigEndian.PutUint64(head[8:], l.Term)
	head[16] = byte(l.Type)
	binary.BigEndian.PutUint64(head[17:], uint64(len(l.Data)))
	var d xxhash.Digest
	d.Reset()
	_, _ = d.Write(head[:]) // a hash never returns an error
	_, _ = d.Write(l.Data)
	_, _ = d.Write(l.Extensions)
	return d.Sum64()
}

// StoreLog is part of raft.LogStore.
func (s *Log) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs is part of raft.LogStore. When it returns, the entries are on the disk, unless
// Options.Early allows them to follow.
func (s *Log) StoreLogs(logs []*raft.Log) error {
	if err := s.Sync(All); err != nil {
		return err
	}
	if s.storesEarly(logs) {
		s.storeEarly(logs)
		return nil
	}
	return s.store(logs, false)
}

// store returns once logs are on the disk. early means that Raft takes them for stored already.
func (s *Log) store(logs []*raft.Log, early bool) error {
	stored := make([]*raft.Log, len(logs))
	var size int64
	for i, l := range logs {
		c := *l
		c.Extensions = binary.BigEndian.AppendUint64(append([]byte(nil), l.Extensions...), Checksum(l))
		stored[i] = &c
		size += int64(len(l.Data))
	}
	s.storing.Store(time.Now().UnixNano())
	defer s.storing.Store(0)
	if err := s.append(stored, early); err != nil {
		return fmt.Errorf("append to the Raft log: %w", err)
	}
	s.headless = false
	s.bytes.Add(size)
	s.entries.Add(int64(len(logs)))
	s.checkMark()
	for _, l := range logs {
		s.sizes.add(l)
		s.configurations.add(l)
	}
	s.cache.add(logs)
	return nil
}

// retryPause is the time between two attempts of an append that must not fail.
const retryPause = 20 * time.Millisecond

// append stores entries. If an error would leave Raft with a wrong picture of the log, the append
// is repeated until it succeeds or the node closes, and the watchdog sees a disk that hangs. There
// are four such cases:
//
//   - Raft was told that the entries are stored, and cannot be made to forget them.
//   - The end was deleted just before. Raft would accept no more entries, and would tell a leader
//     with the same old end that it has entries which are gone.
//   - bolt's last sync failed, and the entries are in the file all the same. They would stay behind
//     those of a later term.
//   - The entry is a list of members, which a leader appends alone. Raft goes by that list even
//     after an error, and takes it for committed once another entry is committed at its index.
func (s *Log) append(logs []*raft.Log, early bool) error {
	mustSucceed := early || s.headless || len(logs) == 1 && logs[0].Type == raft.LogConfiguration
	for {
		err := s.inner.StoreLogs(logs)
		if err == nil {
			return nil
		}
		if last, unknown := s.inner.LastIndex(); !mustSucceed && unknown == nil && last < logs[0].Index {
			return err
		}
		select {
		case <-time.After(retryPause):
		case <-s.closing:
			return err
		}
	}
}

// DeleteRange is part of raft.LogStore. The beginning of the log is left to Truncate. Any other
// range is deleted in one transaction, so that a crash cannot leave a part of it.
func (s *Log) DeleteRange(from, to uint64) error {
	first, err := s.inner.FirstIndex()
	if err != nil {
		return err
	}
	last, err := s.LastIndex()
	if err != nil {
		return err
	}
	if from <= first && to < last {
		if s.postpone != nil && s.postpone() {
			return nil
		}
		return s.Truncate(to)
	}
	if err := s.Sync(All); err != nil {
		return err
	}
	if s.snapshot != nil {
		if snap, ok := s.snapshot(); ok && from <= snap.Index {
			return s.DropStale(snap) // a snapshot was installed
		}
	}
	if err := s.remove(from, to); err != nil {
		return err
	}
	s.headless = true
	return nil
}

// Truncate removes the entries up to the index to, which a snapshot must cover. It keeps the last
// entry, and those that are still needed (Options.Needed). Raft copes with that, because it always
// asks the log where it begins. The number of entries that Raft is told to keep cannot be used for
// this, because Raft counts from the end that the log has when it is truncated.
func (s *Log) Truncate(to uint64) error {
	first, err := s.inner.FirstIndex()
	if err != nil {
		return err
	}
	last, err := s.inner.LastIndex()
	if err != nil || first == 0 || last == 0 {
		return err
	}
	if to = min(to, last-1); s.needed != nil {
		to = min(to, s.needed()-1)
	}
	for ; first <= to; first += truncateStep {
		select {
		case <-s.closing: // a long truncation must not delay the stop; the next one does the rest
			return nil
		default:
		}
		if err := s.remove(first, min(to, first+truncateStep-1)); err != nil {
			return err
		}
	}
	return nil
}

// Shrink gives the space of removed entries back to the file system, which bolt never does. room is
// the free space of the disk, in bytes. Shrink does nothing if there is little to gain, or too much
// to copy. Appends wait for it. After an error the log works as before, unless Options.Failed was
// called.
func (s *Log) Shrink(room int64) error {
	if s.file == nil {
		return nil
	}
	return s.file.shrink(room)
}

// Rewrite is Shrink for the sake of what the free pages still contain, so it always copies the file.
func (s *Log) Rewrite() error {
	if s.file == nil {
		return nil
	}
	return s.file.rewrite()
}

func (s *Log) remove(from, to uint64) error {
	s.cache.drop(to)
	s.configurations.drop(from, to)
	return s.inner.DeleteRange(from, to)
}

// Verify reads the whole log before Raft does, so that a damaged record leads to a clear error and
// not to a panic. floor is the index of the newest snapshot. Entries up to floor may be missing.
// After it the log must have no gaps.
func (s *Log) Verify(floor uint64) error {
	first, err := s.FirstIndex()
	if err != nil {
		return err
	}
	last, err := s.LastIndex()
	if err != nil {
		return err
	}
	if first > floor+1 {
		return fmt.Errorf("%w: the log begins at %d, the state ends at %d", ErrDamaged, first, floor)
	}
	var l raft.Log
	for i := first; i <= last && last > 0; i++ {
		err := s.read(i, &l)
		if errors.Is(err, raft.ErrLogNotFound) && i <= floor {
			continue // an installed snapshot can leave a gap
		}
		if err != nil {
			return fmt.Errorf("%w: log entry %d: %w", ErrDamaged, i, err)
		}
		s.configurations.add(&l)
		if s.sizes.add(&l); i > floor {
			s.foundEntries, s.foundBytes = s.foundEntries+1, s.foundBytes+int64(len(l.Data))
		}
	}
	return nil
}

// DropStale removes the rest of a log that a snapshot from another node has replaced: entries that
// end before the snapshot, that end in a gap, or that have a different entry where the snapshot
// ends. A log that continues where the snapshot ends is kept, as in figure 13 of the Raft paper,
// because Raft remembers its end.
func (s *Log) DropStale(snap raft.SnapshotMeta) error {
	first, err := s.FirstIndex()
	if err != nil {
		return err
	}
	last, err := s.LastIndex()
	if err != nil || last == 0 || first > snap.Index {
		return err
	}
	to := last
	if last >= snap.Index {
		var l raft.Log
		err := s.read(snap.Index, &l)
		if err == nil && l.Term == snap.Term {
			return nil
		}
		if errors.Is(err, raft.ErrLogNotFound) {
			to, err = snap.Index, nil
		}
		if err != nil {
			return err
		}
	}
	return s.remove(first, to)
}

// Covers reports whether the entry with this index is in the node's snapshot, and no longer in the
// log.
func (s *Log) Covers(index uint64) bool {
	first, err := s.FirstIndex()
	if err != nil || index >= first && first > 0 {
		return false
	}
	snap, ok := s.snapshot()
	return ok && index <= snap.Index
}

// Continues reports whether the node has the last entry that a leader's snapshot covers, and
// therefore all entries before it. Everything in snapshots is committed, so a later snapshot
// includes all earlier ones.
func (s *Log) Continues(index, term uint64) bool {
	if snap, ok := s.snapshot(); ok && index <= snap.Index {
		return index < snap.Index || snap.Term == term
	}
	var l raft.Log
	return s.GetLog(index, &l) == nil && l.Term == term
}

// Clear removes all entries.
func (s *Log) Clear() error {
	first, err := s.FirstIndex()
	if err != nil {
		return err
	}
	last, err := s.LastIndex()
	if err != nil || last == 0 {
		return err
	}
	return s.remove(first, last)
}
