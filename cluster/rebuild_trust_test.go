package cluster

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/health"
	"quinto/cluster/membership"
	"quinto/cluster/transport"
	"quinto/cluster/wire"
	"quinto/fsm"
)

// A node that is being rebuilt reads old configurations, which name nodes that were removed.

type calls = map[transport.Call]transport.Handler

// impersonate answers at the address of a stopped node, with its certificate.
func impersonate(t *testing.T, n *testNode, answer byte, served calls) {
	c := n.cfg
	c.DataDir = t.TempDir()
	a, err := openNode(&c)
	if err != nil {
		t.Fatal(err)
	}
	h := &attacker{testNode: a, answer: answer}
	a.mux.Serve(h, transport.NewServer(a.ctx, h, served, nil), nil)
	a.mux.Start()
	t.Cleanup(func() {
		a.client.Close()
		_, _ = a.abandon(), a.store.Close()
	})
}

// withoutItsFirstNode returns the removed n0, the leader, and a member that the leader does not need.
func withoutItsFirstNode(t *testing.T) (gone, l, spare *testNode) {
	s := newSecret(t)
	nodes := grown(t, func(c *Config) {
		s.protect(t, c, io.Discard)
		c.CompareInterval = 200 * time.Millisecond
	})
	gone, l, spare = nodes[0], nodes[1], nodes[2]
	if now := leaderOf(t, nodes...); now != l {
		change(t, now, membership.ActionTransfer, "n1")
	}
	waitFor(t, "n1 to lead", l.IsLeader)
	change(t, l, membership.ActionDemote, "n2")
	change(t, l, membership.ActionRemove, "n0")
	gone.stop(t)
	sameState(t, l, spare)
	return gone, l, spare
}

// namingOnlyTheFirst rebuilds spare as far as a configuration that only names n0, and calls f with it.
func namingOnlyTheFirst(t *testing.T, l, spare *testNode, f func(n *testNode)) {
	halfRebuilt(t, []*testNode{spare, l}, func(n *testNode) {
		waitFor(t, "a state", func() bool { return holds(n, "0") })
		if !n.members.IsMember("n0") {
			t.Fatal("it has learnt of the removal too early")
		}
		f(n)
	})
}

func TestARemovedNodeCannotStopARebuild(t *testing.T) {
	t.Parallel()
	hashes := func(context.Context, []byte) (transport.Status, []byte) {
		var forged []fsm.Checkpoint
		for i := range uint64(16) {
			forged = append(forged, fsm.Checkpoint{Index: i + 1})
		}
		return transport.StatusOK, encodeStateCheckpoints(forged)
	}
	for name, answer := range map[string]byte{"by its hashes": transport.Welcome, "by a refusal": transport.RefuseRemoved} {
		t.Run(name, func(t *testing.T) {
			gone, l, spare := withoutItsFirstNode(t)
			impersonate(t, gone, answer, calls{transport.CallCheckpoints: hashes})
			namingOnlyTheFirst(t, l, spare, func(n *testNode) {
				if within(2*time.Second, func() bool { return n.Err() != nil }) {
					t.Error(n.Err())
				}
			})
		})
	}
}

func TestARebuildingNodeSendsARemovedOneNothing(t *testing.T) {
	t.Parallel()
	var got atomic.Int32
	take := func(context.Context, []byte) (transport.Status, []byte) {
		got.Add(1)
		return transport.StatusOK, nil
	}
	forge := func(context.Context, []byte) (transport.Status, []byte) {
		return transport.StatusOK, encodeEntries([]*raft.Log{{Index: 1000, Term: 1, Data: []byte("forged")}})
	}
	gone, l, spare := withoutItsFirstNode(t)
	impersonate(t, gone, transport.Welcome, calls{transport.CallFiles: take, transport.CallRPC: take, transport.CallEntries: forge})
	namingOnlyTheFirst(t, l, spare, func(n *testNode) {
		_, _ = n.CallFiles(t.Context(), "n0", []byte("a small upload"))
		if _, _ = n.Call(t.Context(), "n0", []byte("a question")); got.Load() > 0 {
			t.Errorf("it has got %d calls", got.Load())
		}
		if conn, err := n.mux.Dial(t.Context(), transport.ChannelFiles, "n0", gone.cfg.ClusterAddr); err == nil {
			t.Error("it is asked for files", conn.Close())
		}
		_ = n.Entries(t.Context(), 1000, 1000, func(l *raft.Log) bool {
			t.Errorf("the archive gets %q", l.Data)
			return true
		})
	})
}

// statusOf answers for n, which hears no leader from now on, that it counts voter among the voters.
func statusOf(n *testNode, voter string) calls {
	cutOff := time.Now()
	return calls{transport.CallStatus: func(context.Context, []byte) (transport.Status, []byte) {
		return transport.StatusOK, wire.Encode(&health.Status{
			Name: n.cfg.Name, ID: n.ident.Get().ID, Ready: true, Applied: 1 << 20, Voters: []string{voter},
			Staleness: uint64(time.Since(cutOff).Milliseconds()) + 1,
		})
	}}
}

func TestARemovedNodeCannotConfirmItself(t *testing.T) {
	t.Parallel()
	gone, l, spare := withoutItsFirstNode(t)
	impersonate(t, gone, transport.Welcome, statusOf(gone, "n0"))
	namingOnlyTheFirst(t, l, spare, func(n *testNode) {
		if within(2*time.Second, func() bool { return n.members.MayLead("n0") }) {
			t.Error("it may lead")
		}
	})
}

// A member that lags is ready for some seconds, although it has missed the removal.
func TestNoMemberCanConfirmARemovedNode(t *testing.T) {
	t.Parallel()
	nodes := steadyTrio(t, newSecret(t))
	l := leaderOf(t, nodes...)
	fillAMessage(t, l)
	gone, spare := others(l, nodes)[0], others(l, nodes)[1]
	change(t, l, membership.ActionDemote, spare.cfg.Name) // so that the leader is a majority
	change(t, l, membership.ActionRemove, gone.cfg.Name)
	gone.stop(t)
	sameState(t, l, spare)
	c := halfRebuilt(t, []*testNode{spare, l}, func(*testNode) { l.stop(t) })
	impersonate(t, l, transport.Welcome, statusOf(l, gone.cfg.Name))
	n := startNode(t, c)
	waitFor(t, "its status", func() bool { return n.monitor.Status(l.cfg.Name) != nil })
	if within(7*time.Second, func() bool { return n.members.MayLead(gone.cfg.Name) }) { // it asks every 5 s
		t.Error("it may lead")
	}
}

// Replicas are no part of the majority that has a removal, so they can all have missed it.
func TestOnlyVotersConfirmANewerLeader(t *testing.T) {
	t.Parallel()
	s := newSecret(t)
	nodes := secureTrio(t, s, io.Discard)
	l := leaderOf(t, nodes...)
	var replicas []*testNode
	for _, name := range []string{"r1", "r2", "r3"} {
		replicas = append(replicas, startNode(t, joining(t, s, name, l)))
	}
	ready(t, replicas...)
	victim, other := others(l, nodes)[0], others(l, nodes)[1]
	sameState(t, l, victim)
	c, newer := rebuild(t, victim), joining(t, s, "new", l)
	newer.Replica = false
	ready(t, startNode(t, newer))
	for _, o := range []*testNode{l, other} { // so that the rebuild lasts
		o.net.block(c.ClusterAddr, true)
	}
	change(t, l, membership.ActionTransfer, l.cfg.Name)
	n := openOnly(t, c)
	n.net.block(other.ClusterAddr(), true)
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.stop(t) })
	trusts := func() bool { return n.members.Trusts("new") }
	if within(8*time.Second, trusts) {
		t.Fatal("it believes the replicas")
	}
	for _, r := range replicas {
		r.stop(t)
	}
	n.net.block(other.ClusterAddr(), false)
	waitFor(t, "the word of both voters", trusts)
}
