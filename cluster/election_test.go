package cluster

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"quinto/cluster/membership"
)

// elects fails unless one of the nodes comes to lead.
func elects(t *testing.T, nodes ...*testNode) {
	t.Helper()
	if !within(30*time.Second, func() bool { return slices.ContainsFunc(nodes, (*testNode).IsLeader) }) {
		t.Error("no leader, although a majority of the voters runs")
	}
}

// A voter is down while another one moves to a new machine. Then the leader dies.
func TestAVoterVotesForOneWhosePromotionItHasMissed(t *testing.T) {
	t.Parallel()
	for name, knowsIt := range map[string]bool{"known as a replica": true, "unknown": false} {
		t.Run(name, func(t *testing.T) {
			nodes := trio(t, nil)
			l := leaderOf(t, nodes...)
			away, third := others(l, nodes)[0], others(l, nodes)[1]
			c := testConfig(t, "x")
			c.GossipAddr, c.Join, c.Replica = freeAddr(t), []string{l.cfg.GossipAddr}, true
			if !knowsIt {
				away.stop(t)
			}
			x := startNode(t, c)
			ready(t, x)
			if knowsIt {
				sameState(t, l, away, x)
				away.stop(t)
			}
			change(t, l, membership.ActionPromote, "x")
			change(t, l, membership.ActionRemove, third.cfg.Name)
			third.stop(t)
			know([]*testNode{l, x})
			mustPut(t, l, "a")
			l.crash(t)
			x.crash(t) // in case it leads
			away, x = startNode(t, away.cfg), startNode(t, x.cfg)
			if elects(t, away, x); !t.Failed() && !has(t, away, "a") {
				t.Error("an acknowledged write is lost")
			}
		})
	}
}

// Raft pauses for up to 10 s before it tries again to send entries to a node that was down. Nothing was
// written meanwhile, so the node lacks nothing yet. But the next node of a rolling restart must not stop.
func TestARestartedNodeIsOnlyReadyOnceItGetsEntries(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	l := leaderOf(t, nodes...)
	sameState(t, nodes...)
	n := others(l, nodes)[0]
	n.stop(t)
	time.Sleep(13 * time.Second)
	n = startNode(t, n.cfg)
	ready(t, n)
	mustPut(t, l, "a")
	if !within(3*time.Second, func() bool { return holds(n, "a") }) {
		t.Error("it is ready, and gets no entries")
	}
}

// One of four voters first loses its vote, and is then removed. In between it looks like a new node that
// keeps up. If it got its vote back just after the removal, two running voters were no majority any more.
func TestAVoterThatIsBeingRemovedIsNotPromoted(t *testing.T) {
	t.Parallel()
	var between, promoted atomic.Bool // between the two steps of a removal
	slowRemoval := func(c *Config) {
		c.OnChange = func(how, _ string, _ error) {
			if how == string(membership.ActionDemote) {
				between.Store(true)
				within(2*time.Second, promoted.Load)
				between.Store(false)
			} else if how == string(membership.ActionPromote) && between.Load() {
				promoted.Store(true)
			}
		}
		keepLeader(c) // a next leader may promote
	}
	nodes := trio(t, slowRemoval)
	l := leaderOf(t, nodes...)
	c := testConfig(t, "x")
	c.GossipAddr, c.Join = freeAddr(t), []string{l.cfg.GossipAddr}
	ready(t, startNode(t, c))
	waitFor(t, "four voters", func() bool { return l.members.Voters() == 4 })
	change(t, l, membership.ActionRemove, "x")
	if promoted.Load() {
		t.Error("it got its vote back during its removal")
	}
	if within(time.Second, func() bool { return l.IsLeader() && l.members.IsMember("x") }) {
		t.Error("it is a member again")
	}
}
