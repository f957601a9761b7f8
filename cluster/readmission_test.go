package cluster

import (
	"errors"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/membership"
	"quinto/cluster/transport"
)

// With TLS, a node refuses the name of a removed one. It can have missed that the name is in use again.

// removeAndLose removes a follower and empties its folder.
func removeAndLose(t *testing.T, l *testNode, nodes []*testNode) Config {
	x := others(l, nodes)[0]
	change(t, l, membership.ActionRemove, x.cfg.Name)
	lose(t, x)
	return x.cfg
}

// readmitAsLeader frees the name in c, starts a new node under it, and lets that lead. The
// nodes need keepLeader.
func readmitAsLeader(t *testing.T, l *testNode, c Config) *testNode {
	change(t, l, membership.ActionForget, c.Name)
	c.Expect = 0
	x := startNode(t, c)
	ready(t, x)
	waitFor(t, "three voters", func() bool { return l.members.Voters() == 3 })
	change(t, l, membership.ActionTransfer, c.Name)
	waitFor(t, "the new leader", x.IsLeader)
	return x
}

func TestARebuildGoesOnUnderALeaderWhoseNameWasOnceRemoved(t *testing.T) {
	t.Parallel()
	nodes := steadyTrio(t, newSecret(t))
	l := leaderOf(t, nodes...)
	old, c := others(l, nodes)[1], removeAndLose(t, l, nodes)
	fillAMessage(t, l)
	x := readmitAsLeader(t, l, c)
	n := startNode(t, halfRebuilt(t, []*testNode{old, l, x}, func(n *testNode) {
		waitFor(t, "the removal", func() bool { return !n.members.NeverRemoved() && !n.members.IsMember(c.Name) })
		waitFor(t, "that it would follow", func() bool { return n.members.MayLead(c.Name) })
	}))
	ready(t, n)
}

func TestAMemberFollowsALeaderWhoseNameWasFreedWhileItWasAway(t *testing.T) {
	t.Parallel()
	s := newSecret(t)
	nodes := steadyTrio(t, s)
	l := leaderOf(t, nodes...)
	rc := joining(t, s, "replica", l)
	r := startNode(t, rc)
	ready(t, r)
	c := removeAndLose(t, l, nodes)
	sameState(t, l, r)
	if err := r.raft.Snapshot().Error(); err != nil { // so that its state is on the disk
		t.Fatal(err)
	}
	r.stop(t)
	x := readmitAsLeader(t, l, c)
	l.net.block(rc.ClusterAddr, true) // a former leader makes a last attempt to send the log
	r = startNode(t, rc)
	if !within(30*time.Second, func() bool { return r.Ready() == nil }) {
		t.Fatalf("%v; %s leads: %v", r.Ready(), c.Name, x.IsLeader())
	}
}

// rebuildUnderANewerLeader returns a stopped node whose rebuild began before x joined. x leads, and old
// has the two other voters.
func rebuildUnderANewerLeader(t *testing.T, log io.Writer) (c Config, x *testNode, old []*testNode) {
	s := newSecret(t)
	nodes := trio(t, func(c *Config) {
		s.protect(t, c, log)
		keepLeader(c) // x needs both of the others
	})
	l := leaderOf(t, nodes...)
	fillAMessage(t, l)
	rest := others(l, nodes)
	c = halfRebuilt(t, []*testNode{rest[0], l, rest[1]}, func(*testNode) {})
	nc := joining(t, s, "new", l)
	nc.Replica = false
	keepLeader(&nc)
	x = startNode(t, nc)
	ready(t, x)
	waitFor(t, "four voters", func() bool { return l.members.Voters() == 4 })
	change(t, l, membership.ActionTransfer, "new")
	waitFor(t, "the new leader", x.IsLeader)
	return c, x, []*testNode{l, rest[1]}
}

// This is the way out that docs/how-to/repair.md names. Only one of two members can confirm the leader.
func TestARebuildGoesOnWhenANewerLeaderHandsOver(t *testing.T) {
	t.Parallel()
	log := &lines{}
	c, x, old := rebuildUnderANewerLeader(t, log)
	n := openOnly(t, c)
	n.net.block(old[1].ClusterAddr(), true)
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.stop(t) })
	waitFor(t, "a line about the refusal", func() bool { return log.has("after this node's rebuild began") })
	if within(7*time.Second, func() bool { return n.members.Trusts(x.cfg.Name) }) {
		t.Error("it believes one member")
	}
	change(t, x, membership.ActionTransfer, old[0].cfg.Name)
	ready(t, n)
}

// The leader's name is newer than the list of members that the rebuild began with.
func TestARebuildGoesOnUnderANewerLeader(t *testing.T) {
	t.Parallel()
	c, _, _ := rebuildUnderANewerLeader(t, io.Discard)
	if n := startNode(t, c); !within(30*time.Second, func() bool { return n.Ready() == nil }) {
		t.Error(n.Ready())
	}
}

// It would refuse the next node of that name, and with two voters of three nobody could be elected.
func TestANameIsNotFreedWhileAVoterIsAway(t *testing.T) {
	t.Parallel()
	for _, action := range []membership.Action{membership.ActionForget, membership.ActionReplace} {
		t.Run(string(action), func(t *testing.T) {
			_, nodes, _ := besideAnAttacker(t)
			l := leaderOf(t, nodes...)
			n := others(l, nodes)[0]
			waitFor(t, "the removal on the disk", func() bool { return n.store.Stats().Flushes > 0 })
			n.stop(t)
			_, err := l.ChangeMember(t.Context(), membership.Change{Action: action, Name: "old"}, nil)
			if !errors.Is(err, transport.ErrRefused) || !strings.Contains(err.Error(), n.cfg.Name) {
				t.Fatal(err)
			}
			n = startNode(t, n.cfg)
			ready(t, n)
			change(t, l, action, "old")
			n.crash(t) // at once
			n = openOnly(t, n.cfg)
			defer n.stop(t)
			if r, err := n.members.Removals(); err != nil || len(r.Barred) > 0 {
				t.Error(r, err)
			}
		})
	}
}

// The first command has freed the name, but has ended before a voter knew that.
func TestARepeatedCommandAlsoWaitsUntilTheVotersHaveFreedAName(t *testing.T) {
	t.Parallel()
	for _, action := range []membership.Action{membership.ActionForget, membership.ActionReplace} {
		t.Run(string(action), func(t *testing.T) {
			t.Parallel()
			s, logs := newSecret(t), map[string]*hangingLog{}
			nodes := trio(t, func(c *Config) {
				s.protect(t, c, io.Discard)
				log := new(hangingLog)
				logs[c.Name] = log
				c.StallTimeout, c.WrapLog = time.Minute, func(s raft.LogStore) raft.LogStore { log.LogStore = s; return log }
			})
			ready(t, startNode(t, joining(t, s, "old", nodes[0])))
			change(t, nodes[0], membership.ActionRemove, "old")
			l := leaderOf(t, nodes...)
			late, stuck := others(l, nodes)[0].cfg.Name, make(chan struct{})
			logs[late].hang.Store(&stuck)
			resume := sync.OnceFunc(func() { close(stuck) })
			defer resume()
			for attempt := range 2 {
				if done := change(t, l, action, "old"); !strings.Contains(done, late) {
					t.Errorf("attempt %d does not name %s: %s", attempt+1, late, done)
				}
			}
			resume()
			waitFor(t, "a plain success", func() bool { return !strings.Contains(change(t, l, action, "old"), "wait") })
		})
	}
}
