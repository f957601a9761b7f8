package cluster

import (
	"errors"
	"strings"
	"testing"
	"time"

	"quinto/cluster/membership"
	"quinto/cluster/transport"
	"quinto/cluster/wire"
	"quinto/fsm"
)

// Operations that some members may not know are refused before they reach the log, where an old
// node would halt at them. This also holds for transactions from plans and from followers.
func TestNewerOperationsDoNotReachTheLog(t *testing.T) {
	nodes := trio(t, nil)
	l := leaderOf(t, nodes...)
	mustPut(t, l, "a")
	waitFor(t, "the new leader's own writes", func() bool {
		id, err := l.members.KnownID(others(l, nodes)[1].cfg.Name)
		return err == nil && id != "" && l.fsm.FeatureLevel() == fsm.FeatureCurrent
	})
	last := l.raft.LastIndex()
	unknown := fsm.Txn{Now: l.Now(), Ops: []fsm.Op{{Type: 200, Path: "/buckets/b"}}}
	raise := fsm.Txn{Now: l.Now(), Ops: []fsm.Op{{Type: fsm.OpSetFeatureLevel, Level: fsm.FeatureCurrent + 1}}}
	for name, txn := range map[string]fsm.Txn{"an operation": unknown, "a level": raise} {
		if _, err := l.Propose(t.Context(), txn); !errors.Is(err, fsm.ErrFeatureLevel) {
			t.Errorf("%s that no node knows: %v", name, err)
		}
		if _, err := l.ProposeExclusive(t.Context(), func(*fsm.View) (fsm.Txn, error) { return txn, nil }); !errors.Is(err, fsm.ErrFeatureLevel) {
			t.Errorf("%s that no node knows, in a plan: %v", name, err)
		}
		if _, err := others(l, nodes)[0].ProposeAnywhere(t.Context(), txn); !errors.Is(err, fsm.ErrFeatureLevel) {
			t.Errorf("%s that no node knows, from a follower: %v", name, err)
		}
	}
	if now := l.raft.LastIndex(); now != last {
		t.Errorf("the log grew from %d to %d", last, now)
	}
	mustPut(t, l, "b")
	sameState(t, nodes...)
}

// A single node has the current feature level from its first entry on.
func TestSingleNodeStartsAtTheCurrentLevel(t *testing.T) {
	n := startNode(t, testConfig(t, "alone"))
	waitFor(t, "leadership", n.IsLeader)
	if got := n.fsm.FeatureLevel(); got != fsm.FeatureCurrent {
		t.Errorf("level %d", got)
	}
}

// The feature level stays low while one member supports less or does not answer, whichever node
// leads. When that member comes back with the current program, the level rises.
func TestFeatureLevelWaitsForEveryMember(t *testing.T) {
	t.Cleanup(fsm.AddTestLevel())
	newer := fsm.Txn{Ops: []fsm.Op{{Type: fsm.OpTest}}}
	nodes := trio(t, func(c *Config) {
		c.ExchangeInterval = 50 * time.Millisecond
		if c.Name == "n2" {
			c.FeatureLevel = fsm.FeatureLevel1
		}
	})
	old, rest := nodes[2], nodes[:2]
	stays := func(when string) {
		t.Helper()
		waitFor(t, "an attempt to raise the level "+when, func() bool {
			l := leaderOf(t, nodes...)
			heard := l == old || l.monitor.Status(others(l, rest)[0].cfg.Name) != nil
			return heard && l.members.RaiseLevel() == nil && l.IsLeader()
		})
		mustPut(t, leaderOf(t, rest...), "x")
		if _, err := leaderOf(t, rest...).Propose(t.Context(), newer); !errors.Is(err, fsm.ErrFeatureLevel) {
			t.Errorf("%s: an operation of the next level: %v", when, err)
		}
		for _, n := range nodes {
			if got := n.fsm.FeatureLevel(); got != fsm.FeatureLevel1 {
				t.Errorf("%s: level %d on %s", when, got, n.cfg.Name)
			}
		}
	}
	lead := func(n *testNode) {
		t.Helper()
		waitFor(t, n.cfg.Name+" leads", func() bool {
			if !n.IsLeader() {
				_, _ = leaderOf(t, nodes...).members.Change(t.Context(), &membership.Change{Action: membership.ActionTransfer, Name: n.cfg.Name}) // tried again
			}
			return n.IsLeader()
		})
	}
	apart := func(on bool) {
		for _, n := range rest {
			n.net.block(old.addr, on)
			old.net.block(n.addr, on)
		}
	}
	lead(rest[0])
	stays("with an old member")
	lead(rest[1])
	stays("with another leader")
	apart(true)
	waitFor(t, "the old member to be silent", func() bool { return rest[1].monitor.Status("n2") == nil })
	stays("while the old member is cut off")
	lead(rest[0])
	stays("after another change of the leader")
	apart(false)
	old.stop(t)
	again := old.cfg
	again.FeatureLevel = 0
	nodes[2] = startNode(t, again)
	know(nodes)
	for _, n := range nodes {
		waitFor(t, "the current level on "+n.cfg.Name, func() bool { return n.fsm.FeatureLevel() == fsm.FeatureLevelTest })
	}
	if _, err := leaderOf(t, nodes...).Propose(t.Context(), newer); err != nil {
		t.Errorf("an operation of that level: %v", err)
	}
	older := &membership.JoinRequest{Name: "n3", ID: "x", Addr: freeAddr(t), Level: uint64(fsm.FeatureLevel1), Empty: true}
	if status, text := leaderOf(t, nodes...).members.ServeJoin(t.Context(), wire.Encode(older)); status != transport.StatusRefused || !strings.Contains(string(text), "feature level") {
		t.Errorf("a new node with an older program: %d %s", status, text)
	}
	sameState(t, nodes...)
}
