package apitest

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"quinto/fsm"
	"quinto/fsm/store"
)

// Node is a node that always leads, with a real state machine in memory. A test can do
// something between a plan and its proposal.
type Node struct {
	Machine *fsm.FSM
	store   *store.Store
	mu      sync.Mutex
	Clock   func() fsm.Timestamp

	BeforePropose func()            // called before each Propose, outside the lock
	OnConfirm     func()            // called by each Confirm
	Answer        func(error) error // replaces the error of Propose after it has had its effect
	Leads         func() bool       // nil: always
	OnForward     func([]byte) ([]byte, error)
	Elections     uint64 // since the first term
	NoTerm        bool   // it has not heard of a leader yet
	Proposed      int
	Exclusive     int
}

// View implements resource.Node.
func (n *Node) View(ctx context.Context, f fsm.Freshness) (*fsm.View, error) {
	if f.Level == fsm.Session {
		if err := n.Machine.Wait(ctx, f.Revision); err != nil {
			return nil, err
		}
	}
	return n.Machine.View()
}

// Staleness implements resource.Node.
func (n *Node) Staleness() time.Duration { return 0 }

// IsLeader implements resource.Node.
func (n *Node) IsLeader() bool { return n.Leads == nil || n.Leads() }

// Term implements resource.Node.
func (n *Node) Term() uint64 {
	if n.NoTerm {
		return 0
	}
	return 1 + n.Elections
}

// Now implements resource.Node.
func (n *Node) Now() fsm.Timestamp { return n.Clock() }

// LeaderView implements resource.Node.
func (n *Node) LeaderView() (*fsm.View, uint64, error) {
	if !n.IsLeader() {
		return nil, 0, fsm.ErrNotLeader
	}
	v, err := n.Machine.View()
	return v, n.Term(), err
}

// Confirm implements resource.Node.
func (n *Node) Confirm(context.Context, uint64) error {
	if n.OnConfirm != nil {
		n.OnConfirm()
	}
	return nil
}

// Propose implements resource.Node.
func (n *Node) Propose(_ context.Context, t fsm.Txn) (fsm.Result, error) {
	if n.BeforePropose != nil {
		n.BeforePropose()
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.apply(t)
}

func (n *Node) apply(t fsm.Txn) (fsm.Result, error) {
	n.Proposed++
	enc := fsm.EncodeTxn(&t)
	if _, err := fsm.DecodeTxn(enc); err != nil {
		panic("a plan made a transaction that does not decode: " + err.Error())
	}
	out := n.Machine.ApplyBatch([]*raft.Log{{Index: n.Machine.Applied() + 1, Term: n.Term(), Type: raft.LogCommand,
		Data: fsm.EncodeGroup(cmp.Or(n.Machine.ClusterID(), "test"), [][]byte{enc})}})
	if err, ok := out[0].(error); ok {
		return fsm.Result{}, err
	}
	r := out[0].([]fsm.Result)[0]
	if r.OtherTerm {
		return fsm.Result{}, fsm.ErrNotLeader
	}
	var err error
	if n.Answer != nil {
		err = n.Answer(nil)
	}
	return r, err
}

// ApplyAll applies transactions that no request has made, many in each entry.
func (n *Node) ApplyAll(t testing.TB, txns []fsm.Txn) {
	t.Helper()
	for group := range slices.Chunk(txns, fsm.MaxGroupTxns) {
		var encoded [][]byte
		for i := range group {
			encoded = append(encoded, fsm.EncodeTxn(&group[i]))
		}
		entry := &raft.Log{Index: n.Machine.Applied() + 1, Term: n.Term(), Type: raft.LogCommand, Data: fsm.EncodeGroup(n.Machine.ClusterID(), encoded)}
		if err, failed := n.Machine.Apply(entry).(error); failed {
			t.Fatal(err)
		}
	}
}

// Rewrite changes the store behind the state machine, as a restore does, and opens a new one.
func (n *Node) Rewrite(t testing.TB, change func(*pebble.DB) error) {
	t.Helper()
	h := n.store.Acquire()
	defer h.Release()
	err := change(h.DB())
	if err == nil {
		n.Machine, err = fsm.Open(n.store)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// ProposeExclusive implements resource.Node.
func (n *Node) ProposeExclusive(_ context.Context, plan func(*fsm.View) (fsm.Txn, error)) (fsm.Result, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.Exclusive++
	v, err := n.Machine.View()
	if err != nil {
		return fsm.Result{}, err
	}
	t, err := plan(v)
	v.Close()
	if err != nil || !t.Changes() {
		return fsm.Result{}, err
	}
	return n.apply(t)
}

// Forward implements resource.Node.
func (n *Node) Forward(_ context.Context, request []byte) ([]byte, error) {
	if n.OnForward == nil {
		return nil, fsm.ErrNoLeader
	}
	return n.OnForward(request)
}

// NewNode returns a Node with an empty state.
func NewNode(t testing.TB) *Node {
	t.Helper()
	st, err := store.Open(store.Options{FS: vfs.NewMem(), Dir: "state", MemTableBytes: 4 << 20})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	m, err := fsm.Open(st)
	if err != nil {
		t.Fatal(err)
	}
	return &Node{Machine: m, store: st, Clock: func() fsm.Timestamp { return fsm.Timestamp(time.Now().UnixMilli()) }}
}

// Advance moves the clock forward.
func (n *Node) Advance(by time.Duration) {
	before := n.Clock
	n.Clock = func() fsm.Timestamp { return before() + fsm.Timestamp(by.Milliseconds()) }
}

// Revision implements resource.Node.
func (n *Node) Revision() fsm.Revision { return n.Machine.Revision() }
