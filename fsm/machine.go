package fsm

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"

	"quinto/fsm/store"
)

// FSM is the replicated state machine. Raft passes it the committed entries, it applies them to
// the store, and readers take Views. Only Raft's goroutine calls Apply, ApplyBatch and Restore.
// Any goroutine may call the others.
type FSM struct {
	store *store.Store
	cache objectCaches

	deriver Deriver // nil: none
	// writing is the lock of Apply, Restore and Derive, for the fields below. It is a channel,
	// because that serves in order: a builder that calls Derive in a loop never overtakes Apply.
	writing chan struct{}
	writes  *writes

	// stateMu keeps a commit from being published while a View is taken, so that the database, meta
	// and hot of a View belong together.
	stateMu sync.RWMutex
	db      *pebble.DB
	hot     *hot

	mu          sync.Mutex
	meta        meta
	shared      *sharedSnapshot // the snapshot that new Views share; nil: no View of the current state is open
	checkpoints []Checkpoint    // since the start
	waiters     []waiter
	haltErr     error
	halted      chan struct{}
}

// waiter waits until the state has reached a revision and the index of an entry. done is then
// closed.
type waiter struct {
	revision Revision
	index    uint64
	done     chan struct{}
}

var _ raft.BatchingFSM = (*FSM)(nil)

// Open returns the state machine of an open store. ErrCorrupt or ErrUnknownType: the state is
// damaged, or a newer binary wrote it. ErrClosed: the store is closed.
func Open(s *store.Store) (*FSM, error) {
	f := &FSM{store: s, cache: newObjectCaches(), writing: make(chan struct{}, 1), writes: newWrites(), halted: make(chan struct{})}
	h := s.Acquire()
	if h == nil {
		return nil, ErrClosed
	}
	defer h.Release()
	m, err := readMeta(h.DB())
	if err != nil {
		return nil, err
	}
	f.meta = m.atLeast(s.Applied())
	f.db, f.hot = h.DB(), newHot(&f.meta)
	return f, nil
}

// atLeast raises the position to the index that a snapshot covers, which may be beyond the last
// entry that reached the machine. The term of that index is not known here.
func (m meta) atLeast(index uint64) meta {
	if index > m.Index {
		m.Index, m.Term = index, 0
	}
	return m
}

// CheckReceived refuses a received state that this binary cannot read, before anything is
// committed. It is meant for store.Options.Prepare. Raft installs only replicas of the same
// cluster; a backup is restored in another way.
func CheckReceived(db *pebble.DB, kind store.Kind, index, _ uint64) error {
	m, err := readMeta(db)
	if err != nil {
		return err
	}
	if kind != store.KindReplica || m.ClusterID == "" {
		return fmt.Errorf("%w: received state at entry %d is no replica", ErrCorrupt, index)
	}
	return nil
}

func readMeta(r pebble.Reader) (meta, error) {
	var m meta
	v, found, err := readCopy(r, metaKey())
	if err != nil || !found {
		return m, err
	}
	if err := decodeMeta(v, &m); err != nil {
		return m, err
	}
	if m.FeatureLevel > FeatureCurrent {
		return m, fmt.Errorf("%w: the state needs feature level %d, this binary knows %d", ErrUnknownType, m.FeatureLevel, FeatureCurrent)
	}
	v, found, err = readCopy(r, entryKey())
	if err == nil && found && len(v) == 16 {
		m.Index, _ = decodeNumber(v[:8])
		m.Term, _ = decodeNumber(v[8:])
	}
	return m, err
}

// Apply applies one entry. Raft calls ApplyBatch instead.
func (f *FSM) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch applies committed entries in one batch of the store. For each command it returns
// []Result, one for each Txn of its group, or an error if the node has halted. It never skips
// an entry that cannot be decoded, that belongs to another cluster, or that the store cannot
// apply, because the node would then differ from the others.
func (f *FSM) ApplyBatch(logs []*raft.Log) []any {
	f.writing <- struct{}{}
	defer func() { <-f.writing }()
	out := make([]any, len(logs))
	h := f.store.Acquire()
	if h == nil {
		return fill(out, ErrClosed)
	}
	defer h.Release()
	f.mu.Lock()
	m, halt := f.meta, f.haltErr
	f.mu.Unlock()
	if halt != nil {
		return fill(out, halt)
	}
	a := newApplier(f.writes.begin(h.DB()), m, f.hot)
	defer a.writes.close()
	a.deriver = f.deriver
	for i, l := range logs {
		if err := f.entry(a, l, &out[i]); err != nil {
			halt = fmt.Errorf("%w: entry %d: %w", ErrHalted, l.Index, err)
			break
		}
	}
	if halt == nil {
		if err := f.commit(a, h); err != nil {
			halt = fmt.Errorf("%w: %w", ErrHalted, err)
		}
	}
	if halt != nil { // nothing of this batch is stored: an entry is stored whole or not at all
		f.halt(halt)
		fill(out, halt)
	}
	return out
}

func fill(out []any, err error) []any {
	for i := range out {
		out[i] = err
	}
	return out
}

func (f *FSM) entry(a *applier, l *raft.Log, out *any) error {
	if l.Index <= a.meta.Index {
		if l.Term > a.meta.Term && a.meta.Term != 0 {
			return fmt.Errorf("%w: skipped entry has term %d, the state term %d", ErrCorrupt, l.Term, a.meta.Term)
		}
		*out = []Result(nil)
		return nil
	}
	a.checkpoint(l.Index)
	a.meta.Term = l.Term
	if l.Type == raft.LogCommand {
		results, err := a.group(l.Data)
		if err != nil {
			return err
		}
		*out = results
	}
	a.meta.Index = l.Index
	return nil
}

func (f *FSM) commit(a *applier, h *store.Handle) error {
	if err := errors.Join(a.finish(f.store.AppliedKey()), a.finishDerived()); err != nil {
		return err
	}
	// While this View is open, new ones share its snapshot, so readers need not wait for the store.
	if before := f.viewOf(h); before != nil {
		h.Retain()
		defer before.Close()
	}
	if err := a.writes.commit(); err != nil {
		return err
	}
	f.stateMu.Lock()
	defer f.stateMu.Unlock()
	f.hot.commit(a)
	f.store.NoteApplied(a.meta.Index)
	f.mu.Lock()
	f.keepCheckpoints(a.checkpoints)
	f.mu.Unlock()
	f.publish(a.meta)
	if f.hot.beginPaths() {
		go f.fillPaths(f.hot)
	}
	return nil
}

// publish makes m the current state, and wakes the waiters that have waited for it.
func (f *FSM) publish(m meta) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.meta = m
	kept := f.waiters[:0]
	for _, w := range f.waiters {
		if m.Revision >= w.revision && m.Index >= w.index {
			close(w.done)
		} else {
			kept = append(kept, w)
		}
	}
	clear(f.waiters[len(kept):])
	f.waiters = kept
}

func (f *FSM) halt(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.haltErr == nil {
		f.haltErr = err
		close(f.halted)
	}
}

// Halted returns a channel that is closed when the node has met something that it must not
// skip. The node must then stop serving requests. HaltError says why.
func (f *FSM) Halted() <-chan struct{} { return f.halted }

// HaltError returns why the machine halted, wrapping ErrHalted, or nil.
func (f *FSM) HaltError() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.haltErr
}

// Revision returns the revision of the state.
func (f *FSM) Revision() Revision {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.meta.Revision
}

// FeatureLevel returns the level that the cluster has agreed on, 0 for a new state.
func (f *FSM) FeatureLevel() uint32 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.meta.FeatureLevel
}

// Applied returns the Raft index of the last applied command or configuration.
func (f *FSM) Applied() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.meta.Index
}

// ClusterID returns the id of the cluster whose log made the state, or "" for a new state.
func (f *FSM) ClusterID() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.meta.ClusterID
}

// Wait returns when the state has reached revision r. Otherwise it returns the error of ctx, or
// ErrHalted.
func (f *FSM) Wait(ctx context.Context, r Revision) error { return f.wait(ctx, waiter{revision: r}) }

// WaitApplied returns when the entry with this Raft index is applied. The entry must be a
// command or a configuration, because others never reach the machine. Errors are those of Wait.
func (f *FSM) WaitApplied(ctx context.Context, index uint64) error {
	return f.wait(ctx, waiter{index: index})
}

func (f *FSM) wait(ctx context.Context, w waiter) error {
	done := f.register(w)
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		f.forget(done)
		return ctx.Err()
	case <-f.halted:
		return f.HaltError()
	}
}

func (f *FSM) register(w waiter) chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	w.done = make(chan struct{})
	if f.meta.Revision >= w.revision && f.meta.Index >= w.index {
		close(w.done)
	} else {
		f.waiters = append(f.waiters, w)
	}
	return w.done
}

func (f *FSM) forget(done chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, w := range f.waiters {
		if w.done == done {
			last := len(f.waiters) - 1
			f.waiters[i] = f.waiters[last]
			f.waiters[last] = waiter{}
			f.waiters = f.waiters[:last]
			return
		}
	}
}

// Changed returns a channel that is closed as soon as the revision is above after. The caller
// may forget the channel at any time.
func (f *FSM) Changed(after Revision) <-chan struct{} {
	return f.register(waiter{revision: after + 1})
}

// Snapshot only takes a reference to the live database. Raft calls it between two applies.
func (f *FSM) Snapshot() (raft.FSMSnapshot, error) {
	if err := f.HaltError(); err != nil {
		return nil, err
	}
	h := f.store.Acquire()
	if h == nil {
		return nil, ErrClosed
	}
	return &snapshot{store: f.store, handle: h}, nil
}

type snapshot struct {
	store  *store.Store
	handle *store.Handle
}

func (s *snapshot) Persist(sink raft.SnapshotSink) error {
	if err := s.store.Persist(s.handle, sink); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

func (s *snapshot) Release() { s.handle.Release() }

// Restore replaces the state by a received snapshot. The new state is built and checked beside
// the old one, and then replaces it together with everything that is cached in memory.
func (f *FSM) Restore(rc io.ReadCloser) error {
	f.writing <- struct{}{}
	defer func() { <-f.writing }()
	err := f.store.Install(rc, func(h *store.Handle) error {
		m, err := readMeta(h.DB())
		if err != nil {
			return err
		}
		f.mu.Lock()
		if id := f.meta.ClusterID; id != "" && m.ClusterID != id {
			f.mu.Unlock()
			return fmt.Errorf("%w: snapshot of cluster %q into the state of %q", ErrCorrupt, m.ClusterID, id)
		}
		f.mu.Unlock()
		if err := f.adopt(h.DB(), &m); err != nil {
			return err
		}
		f.stateMu.Lock()
		defer f.stateMu.Unlock()
		f.db, f.hot = h.DB(), newHot(&m)
		f.cache.clear()
		f.mu.Lock()
		f.checkpoints = nil // they belong to the old state, which may have been wrong
		f.mu.Unlock()
		f.publish(m)
		return nil
	})
	if err != nil {
		return err
	}
	f.mu.Lock()
	m := f.meta
	f.mu.Unlock()
	f.publish(m.atLeast(f.store.Applied()))
	return nil
}
