package cluster

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"quinto/cluster/membership"
	"quinto/cluster/transport"
)

// quickToReplace lets a cluster replace a member after a second of silence.
func quickToReplace(c *Config) {
	c.LostAfter, c.ExchangeInterval = time.Second, 100*time.Millisecond
}

// lose stops n and moves its folder away, as if its disk were lost.
func lose(t *testing.T, n *testNode) (old Config) {
	t.Helper()
	n.crash(t)
	old = n.cfg
	old.DataDir += ".old"
	if err := errors.Join(os.RemoveAll(old.DataDir), os.Rename(n.cfg.DataDir, old.DataDir)); err != nil {
		t.Fatal(err)
	}
	return old
}

// A machine that lost its disk is started with the same command as before, and becomes a member
// again by itself, with its old address or a new one. With a new name at the old address, an
// operator has to allow it: addresses get reused, and the old member may only be away.
func TestMachineThatLostItsDiskComesBack(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		leads  bool
		change func(*Config)
	}{
		"follower":    {false, func(*Config) {}},
		"leader":      {true, func(*Config) {}},
		"new address": {false, func(c *Config) { c.ClusterAddr, c.GossipAddr = freeAddr(t), freeAddr(t) }},
		"new name":    {false, func(c *Config) { c.Name = "n7" }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := trio(t, quickToReplace)
			l := leaderOf(t, nodes...)
			mustPut(t, l, "a")
			victim := l
			if !c.leads {
				victim = others(l, nodes)[0]
			}
			waitFor(t, "the leader to record the ids", func() bool { id, _ := l.members.KnownID(victim.cfg.Name); return id != "" })
			old := lose(t, victim)
			left := others(victim, nodes)
			know(left)
			fresh := victim.cfg
			c.change(&fresh)
			n := startNode(t, fresh)
			if fresh.Name != victim.cfg.Name {
				waitFor(t, "a reason to wait", func() bool {
					return strings.Contains(n.members.Waiting(), "used this address before")
				})
				change(t, leaderOf(t, left...), membership.ActionReplace, victim.cfg.Name)
			}
			ready(t, n)
			mustPut(t, leaderOf(t, left...), "b")
			waitFor(t, "three voters", func() bool { return leaderOf(t, append(left, n)...).members.Voters() == 3 })
			if !has(t, n, "a") || !has(t, n, "b") {
				t.Error("the new node lacks a write")
			}
			if n.ident.Get().NoVote == 0 {
				t.Error("it can vote in terms in which the lost folder may have voted")
			}
			sameState(t, append(left, n)...)
			n.stop(t)
			if c.change(&old); old.Name == victim.cfg.Name { // the disk comes back
				back, err := tryNode(t, old)
				if err != nil {
					t.Fatal(err)
				}
				expectFailed(t, back, transport.ErrRemoved)
				back.stop(t)
			}
			mustPut(t, leaderOf(t, left...), "c")
		})
	}
}

// A member that answers keeps its name and its address, whatever other node asks for them.
func TestLivingMemberIsNotReplaced(t *testing.T) {
	t.Parallel()
	nodes := trio(t, quickToReplace)
	l := leaderOf(t, nodes...)
	mustPut(t, l, "a")
	twin := others(l, nodes)[0].cfg
	twin.DataDir = filepath.Join(t.TempDir(), "twin")
	twin.ClusterAddr, twin.GossipAddr = freeAddr(t), freeAddr(t)
	n, err := tryNode(t, twin)
	if err != nil {
		t.Fatal(err)
	}
	defer n.stop(t)
	expectFailed(t, n, membership.ErrNameTaken)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if _, err := l.ChangeMember(ctx, membership.Change{Action: membership.ActionReplace, Name: twin.Name}, nil); !errors.Is(err, transport.ErrRefused) {
		t.Errorf("replaced by a command: %v", err)
	}
	ready(t, nodes...)
	if l := leaderOf(t, nodes...); l.members.Voters() != 3 {
		t.Errorf("%d voters", l.members.Voters())
	}
}

// If the setting is 0, an operator has to say that a folder is lost.
func TestLostMemberIsReplacedByCommand(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	l := leaderOf(t, nodes...)
	mustPut(t, l, "a")
	victim := others(l, nodes)[0]
	waitFor(t, "the leader to record the ids", func() bool { id, _ := l.members.KnownID(victim.cfg.Name); return id != "" })
	lose(t, victim)
	n, err := tryNode(t, victim.cfg)
	if err != nil {
		t.Fatal(err)
	}
	expectFailed(t, n, membership.ErrNameTaken)
	n.stop(t)
	change(t, l, membership.ActionReplace, victim.cfg.Name)
	change(t, l, membership.ActionReplace, victim.cfg.Name) // again: nothing is left to do
	n = startNode(t, victim.cfg)
	ready(t, n)
	waitFor(t, "three voters", func() bool { return l.members.Voters() == 3 })
	if !has(t, n, "a") {
		t.Error("the new node lacks a write")
	}
}

// A member that an operator has demoted gets no vote when its machine comes back empty, and is
// ready without one. A member that will get a vote is not ready before it has it.
func TestReplacedReplicaGetsNoVote(t *testing.T) {
	t.Parallel()
	nodes := trio(t, func(c *Config) { quickToReplace(c); c.PromoteAfter = 2 * time.Second })
	l := leaderOf(t, nodes...)
	mustPut(t, l, "a")
	rest := others(l, nodes)
	waitFor(t, "the leader to record the ids", func() bool { id, _ := l.members.KnownID(rest[0].cfg.Name); return id != "" })
	change(t, l, membership.ActionDemote, rest[0].cfg.Name)
	lose(t, rest[0])
	n := startNode(t, rest[0].cfg)
	ready(t, n)
	if l.members.Voters() != 2 {
		t.Errorf("%d voters", l.members.Voters())
	}
	change(t, l, membership.ActionPromote, n.cfg.Name)
	lose(t, n)
	n = startNode(t, n.cfg)
	waitFor(t, "the node to catch up", func() bool { return n.caughtUp.Load() })
	if l.members.Voters() == 2 && n.Ready() == nil {
		t.Error("ready before it has its vote")
	}
	ready(t, n)
	if l.members.Voters() != 3 {
		t.Errorf("ready with %d voters", l.members.Voters())
	}
}

// While a node that had lost its disk waited for its place, a load balancer sent it a third of the
// requests, and they hung.
func TestEmptyNodeGetsNoRequestsBeforeItJoins(t *testing.T) {
	t.Parallel()
	c := testConfig(t, "empty")
	c.GossipAddr, c.Join = freeAddr(t), []string{freeAddr(t)}
	if startNode(t, c).OutOfRotation() == nil {
		t.Error("it asks for requests")
	}
}
