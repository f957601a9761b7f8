package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"quinto/fsm"
)

func TestGroupCommitReturnsTheRightResults(t *testing.T) {
	n := startNode(t, testConfig(t, "solo"))
	ready(t, n)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	const writers, each = 256, 8
	before, _ := n.logs.Appended()
	var mu sync.Mutex
	seen := map[fsm.Revision]string{}
	var conflicts atomic.Int64
	var wg sync.WaitGroup
	for w := range writers {
		wg.Go(func() {
			for i := range each {
				id := fmt.Sprintf("w%d-%d", w, i)
				txn := put(id)
				if i == 0 { // all create the same object, and only one succeeds
					txn = put("contended")
					txn.Compares = []fsm.Compare{{Kind: fsm.CompareObject, Key: "/buckets/contended"}}
				}
				r, err := n.Propose(ctx, txn)
				if err != nil {
					t.Errorf("%s: %v", id, err)
					return
				}
				if r.Conflict != nil {
					conflicts.Add(1)
					continue
				}
				if len(r.Objects) != 1 || r.Objects[0].Path != txn.Ops[0].Path {
					t.Errorf("%s got the result of %v", id, r.Objects)
				}
				mu.Lock()
				if other, ok := seen[r.Revision]; ok {
					t.Errorf("%s and %s have revision %d", id, other, r.Revision)
				}
				seen[r.Revision] = id
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	entries, _ := n.logs.Appended()
	entries -= before
	t.Logf("%d transactions in %d entries", writers*each, entries)
	if conflicts.Load() != writers-1 {
		t.Errorf("%d conflicts on one name, want %d", conflicts.Load(), writers-1)
	}
	if entries > writers*each/4 {
		t.Errorf("%d entries: the transactions were not grouped", entries)
	}
}

func TestExclusivePlansNeverConflict(t *testing.T) {
	c := testConfig(t, "solo")
	c.InFlight = 3
	n := startNode(t, c)
	ready(t, n)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	mustPut(t, n, "one")
	var wg sync.WaitGroup
	var inPlan atomic.Int32
	for range 64 {
		wg.Go(func() {
			r, err := n.ProposeExclusive(ctx, func(v *fsm.View) (fsm.Txn, error) {
				if inPlan.Add(1) != 1 {
					t.Error("two plans ran at the same time")
				}
				defer inPlan.Add(-1)
				v.Record()
				if _, err := v.Get("/buckets/one"); err != nil {
					return fsm.Txn{}, err
				}
				txn := put("one")
				txn.Compares = v.Reads()
				return txn, nil
			})
			if err != nil || r.Conflict != nil {
				t.Errorf("exclusive: %v %v", r.Conflict, err)
			}
		})
		wg.Go(func() {
			if _, err := n.Propose(ctx, put("one")); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	want := errors.New("plan")
	if _, err := n.ProposeExclusive(ctx, func(*fsm.View) (fsm.Txn, error) { return fsm.Txn{}, want }); !errors.Is(err, want) {
		t.Errorf("the error of the plan was returned as %v", err)
	}
	rev := n.fsm.Revision()
	r, err := n.ProposeExclusive(ctx, func(*fsm.View) (fsm.Txn, error) { return fsm.Txn{}, nil })
	if err != nil || r.Revision != rev || n.fsm.Revision() != rev {
		t.Errorf("a plan without ops: %+v %v", r, err)
	}
}

func TestInvalidTransactionsDoNotReachTheLog(t *testing.T) {
	n := startNode(t, testConfig(t, "solo"))
	ready(t, n)
	ctx := context.Background()
	waitFor(t, "the leader's own entries", func() bool {
		v, err := n.fsm.View()
		if err != nil {
			return false
		}
		defer v.Close()
		id, _ := v.Setting("node/solo")
		return id != nil
	})
	last, _ := n.logs.LastIndex()
	big := put("big")
	big.Ops[0].Data = make([]byte, fsm.MaxTxnBytes)
	if _, err := n.Propose(ctx, big); !errors.Is(err, fsm.ErrTooLarge) {
		t.Errorf("too large: %v", err)
	}
	repeats, same := put("repeats"), fsm.Op{Type: fsm.OpPut, Path: "/buckets/same", Data: make([]byte, 500)}
	repeats.Ops[0].Data = make([]byte, fsm.MaxTxnBytes-100_000)
	repeats.Ops = append(repeats.Ops, slices.Repeat([]fsm.Op{same}, 1000)...)
	if _, err := n.Propose(ctx, repeats); !errors.Is(err, fsm.ErrTooLarge) || len(fsm.EncodeTxn(&repeats)) > fsm.MaxTxnBytes {
		t.Errorf("too large only with what the log leaves out: %v", err)
	}
	heavy := put("heavy")
	heavy.Names = fsm.MaxNames + 1
	if _, err := n.Propose(ctx, heavy); !errors.Is(err, fsm.ErrTooManyNames) {
		t.Errorf("too many names: %v", err)
	}
	for name, op := range map[string]fsm.Op{
		"a list as an object": {Type: fsm.OpPut, Path: "/buckets"},
		"no path":             {Type: fsm.OpPut},
		"an unknown op":       {Type: 99, Path: "/buckets/b"},
		"a NUL":               {Type: fsm.OpPut, Path: "/buckets/a\x00b"},
	} {
		if _, err := n.Propose(ctx, fsm.Txn{Ops: []fsm.Op{op}}); err == nil {
			t.Errorf("%s was proposed", name)
		}
	}
	if now, _ := n.logs.LastIndex(); now != last {
		t.Errorf("the log grew from %d to %d", last, now)
	}
	alone := put("alone") // larger than a group, but within the limit
	alone.Ops[0].Data = append(append([]byte(`{"x":"`), make([]byte, fsm.MaxGroupBytes)...), `"}`...)
	if _, err := n.Propose(ctx, alone); err != nil {
		t.Errorf("a transaction larger than a group: %v", err)
	}
}

// Transactions share an entry only as long as applying it does not take too much work.
func TestGroupsAreLimitedByWeight(t *testing.T) {
	q := &proposer{queue: make(chan *proposal, 9)}
	for _, weight := range []int{1, fsm.MaxGroupWeight - 2, 1, 1} {
		q.queue <- &proposal{weight: weight}
	}
	group, held := q.gather(nil, 0, 1)
	if len(group) != 2 || held == nil || len(q.queue) != 1 {
		t.Errorf("%d in the entry, held back %v, %d waiting", len(group), held, len(q.queue))
	}
}

func TestErrorsSayWhetherSomethingWasDone(t *testing.T) {
	for err, want := range map[error]error{
		raft.ErrNotLeader:                    fsm.ErrNotLeader,
		raft.ErrLeadershipTransferInProgress: fsm.ErrNotLeader,
		raft.ErrAbortedByRestore:             fsm.ErrNotLeader,
		raft.ErrEnqueueTimeout:               fsm.ErrOverloaded,
		raft.ErrLeadershipLost:               fsm.ErrUnknownOutcome,
		raft.ErrRaftShutdown:                 fsm.ErrUnknownOutcome,
		errors.New("disk"):                   fsm.ErrUnknownOutcome,
	} {
		if got := outcomeError(err); !errors.Is(got, want) {
			t.Errorf("%v is reported as %v", err, got)
		}
	}
}

// hangingLog is a log whose disk can hang.
type hangingLog struct {
	raft.LogStore
	hang atomic.Pointer[chan struct{}]
}

func (h *hangingLog) StoreLogs(logs []*raft.Log) error {
	if c := h.hang.Load(); c != nil {
		<-*c
	}
	return h.LogStore.StoreLogs(logs)
}

// hangWrite makes the leader's disk hang until stuck is closed, and returns what a write gets that
// waits half a second. The disk begins to hang when that write has its turn. Any earlier, an entry of
// the leader itself could hang instead, and the write would never leave the queue.
func hangWrite(t *testing.T, l *testNode, log *faultyLog, stuck chan struct{}) error {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_, err := l.ProposeExclusive(ctx, func(*fsm.View) (fsm.Txn, error) {
		log.hang.Store(&stuck)
		time.AfterFunc(500*time.Millisecond, cancel)
		return put("stuck"), nil
	})
	return err
}

func TestLeaderWithAHangingDiskIsReplaced(t *testing.T) {
	t.Parallel()
	l, log, rest := faultyLeader(t, func(c *Config) { c.StallTimeout = 2 * time.Second })
	nodes, begin, stuck := append(rest, l), time.Now(), make(chan struct{})
	if err := hangWrite(t, l, log, stuck); !errors.Is(err, fsm.ErrUnknownOutcome) {
		t.Errorf("a write on a disk that hangs: %v", err)
	}
	next := leaderOf(t, rest...)
	mustPut(t, next, "b")
	t.Logf("another node took over after %s", time.Since(begin))
	waitFor(t, "the old leader to report it", func() bool { return l.Err() != nil })
	log.hang.Store(nil)
	close(stuck)
	ready(t, l)
	if !has(t, l, "b") {
		t.Error("the old leader lacks a write")
	}
	sameState(t, nodes...)
}

func TestWritesAreRefusedWithoutFreeSpace(t *testing.T) {
	t.Parallel()
	var free atomic.Uint64
	free.Store(1 << 40)
	c := testConfig(t, "solo")
	c.FreeBytes = func() (uint64, error) { return free.Load(), nil }
	n := startNode(t, c)
	ready(t, n)
	ctx := context.Background()
	mustPut(t, n, "a")
	free.Store(1 << 20)
	waitFor(t, "the watchdog", func() bool { return n.WriteError() != nil })
	if _, err := n.Propose(ctx, put("b")); !errors.Is(err, fsm.ErrNoSpace) {
		t.Errorf("write without space: %v", err)
	}
	trim := fsm.Txn{Now: n.Now(), Ops: []fsm.Op{{Type: fsm.OpTrimEvents, Revision: 1}}}
	if _, err := n.Propose(ctx, trim); err != nil {
		t.Errorf("a deletion is refused: %v", err)
	}
	if !has(t, n, "a") {
		t.Error("reads are refused too")
	}
	entry := fsm.Op{Type: fsm.OpPutSystemRow, Path: "/buckets/b/history/e", Data: []byte("{}")}
	if _, err := n.Propose(ctx, fsm.Txn{Now: n.Now(), Ops: []fsm.Op{entry}}); !errors.Is(err, fsm.ErrNoSpace) {
		t.Errorf("a history entry without a deletion: %v", err)
	}
	deleted := fsm.Txn{Now: n.Now(), Ops: []fsm.Op{{Type: fsm.OpDelete, Path: put("a").Ops[0].Path}, entry}}
	if _, err := n.Propose(ctx, deleted); err != nil || has(t, n, "a") {
		t.Errorf("a deletion with its history entry: %v", err)
	}
	free.Store(1 << 40)
	waitFor(t, "the watchdog", func() bool { return n.WriteError() == nil })
	mustPut(t, n, "c")
}

func TestOnlyTransactionsOfTheCurrentTermAreProposed(t *testing.T) {
	n := startNode(t, testConfig(t, "solo"))
	ready(t, n)
	const writers = 64 // so that both kinds share groups
	before := n.Revision()
	var wg sync.WaitGroup
	for w := range writers {
		wg.Go(func() {
			txn := put(fmt.Sprint("w", w))
			var want, err error
			if txn.Term = n.Term(); w%2 == 0 {
				txn.Term, want = txn.Term-1, fsm.ErrNotLeader
			}
			var r fsm.Result
			if w%8 < 2 {
				r, err = n.ProposeExclusive(t.Context(), func(*fsm.View) (fsm.Txn, error) { return txn, nil })
			} else {
				r, err = n.Propose(t.Context(), txn)
			}
			if !errors.Is(err, want) || err == nil && r.Objects[0].Path != txn.Ops[0].Path {
				t.Errorf("in term %d of %d: %v, %v", txn.Term, n.Term(), r.Objects, err)
			}
		})
	}
	wg.Wait()
	if done := n.Revision() - before; done != writers/2 {
		t.Errorf("%d transactions were done, want %d", done, writers/2)
	}
}

func TestAProposalIsRefusedIfItsLeaderIsElectedAgainWhileItWaits(t *testing.T) {
	nodes := trio(t, func(c *Config) { keepLeader(c); c.ApplyTimeout = time.Minute })
	l := leaderOf(t, nodes...)
	waitFor(t, "three voters", func() bool { return l.members.Voters() == 3 })
	old, planning, elected := l.Term(), make(chan struct{}), make(chan struct{})
	release := sync.OnceFunc(func() { close(elected) })
	defer release()
	errs := make(chan error, 2)
	txn := put("late")
	txn.Term = old
	go func() {
		_, err := l.ProposeExclusive(t.Context(), func(*fsm.View) (fsm.Txn, error) { close(planning); <-elected; return txn, nil })
		errs <- err
	}()
	<-planning
	go func() {
		_, err := l.Propose(t.Context(), txn)
		errs <- err
	}()
	waitFor(t, "it to be queued", func() bool { return len(l.prop.queue) > 0 })
	waitFor(t, "a later term of the same leader", func() bool {
		if term, _, ok := l.Leading(); ok && term > old {
			return true
		}
		if now := leaderOf(t, nodes...); now != l {
			_ = now.transferTo(raft.Server{ID: raft.ServerID(l.cfg.Name), Address: l.trans.LocalAddr()})
		} else if l.Term() == old {
			_ = l.TransferLeadership("test")
		}
		return false
	})
	release()
	for range cap(errs) {
		if err := <-errs; !errors.Is(err, fsm.ErrNotLeader) || has(t, l, "late") {
			t.Errorf("the error is %v, and it was done: %t", err, has(t, l, "late"))
		}
	}
	mustPut(t, l, "after")
}
