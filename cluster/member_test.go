package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/raft"

	"quinto/cluster/membership"
	"quinto/cluster/transport"
	"quinto/fsm"
)

func change(t testing.TB, n *testNode, action membership.Action, name string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	done, err := n.ChangeMember(ctx, membership.Change{Action: action, Name: name}, nil)
	if err != nil {
		t.Fatalf("%s %s through %s: %v", action, name, n.cfg.Name, err)
	}
	return done
}

func memberList(n *testNode) string { return membership.Names(n.members.Servers()) }

// expectFailed waits until n is out of service for good with the error want.
func expectFailed(t testing.TB, n *testNode, want error) {
	t.Helper()
	select {
	case <-n.Failed():
	case <-time.After(time.Minute):
		t.Fatalf("%s is still in service", n.cfg.Name)
	}
	if !errors.Is(n.Err(), want) || n.Ready() == nil {
		t.Errorf("%s: %v, ready %v", n.cfg.Name, n.Err(), n.Ready())
	}
}

// A running member can be removed through any node. It stops, its directory can never come back,
// and its name only after it was forgotten.
func TestRemovedMemberStopsAndStaysOut(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	l := leaderOf(t, nodes...)
	mustPut(t, l, "a")
	rest := others(l, nodes)
	gone, other := rest[0], rest[1]
	if done := change(t, other, membership.ActionRemove, gone.cfg.Name); !strings.Contains(done, "2 voters are left") {
		t.Error(done)
	}
	expectFailed(t, gone, transport.ErrRemoved)
	waitFor(t, "two members", func() bool { return len(l.members.Servers()) == 2 })
	waitFor(t, "the node to record it", func() bool { return gone.ident.Get().Removed })
	change(t, other, membership.ActionRemove, gone.cfg.Name) // again: nothing is left to do
	mustPut(t, leaderOf(t, l, other), "b")
	gone.stop(t)
	if _, err := tryNode(t, gone.cfg); !errors.Is(err, transport.ErrRemoved) {
		t.Fatalf("the removed directory opens: %v", err)
	}
	// An empty folder under its name is refused until the name is forgotten.
	if err := os.RemoveAll(gone.cfg.DataDir); err != nil {
		t.Fatal(err)
	}
	wiped, err := tryNode(t, gone.cfg)
	if err != nil {
		t.Fatal(err)
	}
	expectFailed(t, wiped, membership.ErrNameTaken)
	wiped.stop(t)
	if _, former, err := other.KnownNodes(); err != nil || len(former) != 1 || former[0].Name != gone.cfg.Name {
		t.Errorf("former members: %v %v", former, err)
	}
	change(t, other, membership.ActionForget, gone.cfg.Name)
	c := gone.cfg
	c.Expect = 0
	if err := os.RemoveAll(c.DataDir); err != nil {
		t.Fatal(err)
	}
	back := startNode(t, c)
	ready(t, back)
	if !has(t, back, "b") {
		t.Error("the new node lacks a write")
	}
}

// A node that was removed while it was away learns this when it comes back.
func TestNodeRemovedWhileAwayIsToldSo(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	l := leaderOf(t, nodes...)
	mustPut(t, l, "a")
	away := others(l, nodes)[0]
	away.stop(t)
	change(t, l, membership.ActionRemove, away.cfg.Name)
	n, err := tryNode(t, away.cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer n.stop(t)
	expectFailed(t, n, transport.ErrRemoved)
	mustPut(t, leaderOf(t, others(away, nodes)...), "b")
}

func TestRemovingTheLeaderHandsOverFirst(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	l := leaderOf(t, nodes...)
	mustPut(t, l, "a")
	rest := others(l, nodes)
	change(t, l, membership.ActionRemove, l.cfg.Name)
	expectFailed(t, l, transport.ErrRemoved)
	next := leaderOf(t, rest...)
	mustPut(t, next, "b")
	if got := memberList(next); strings.Contains(got, l.cfg.Name) {
		t.Errorf("members %s", got)
	}
}

func TestRemovalNeedsARemainingMajority(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	l := leaderOf(t, nodes...)
	mustPut(t, l, "a")
	rest := others(l, nodes)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	rest[0].crash(t)
	// Of the two voters that would be left, only one answers.
	_, err := l.ChangeMember(ctx, membership.Change{Action: membership.ActionRemove, Name: rest[1].cfg.Name}, nil)
	if !errors.Is(err, membership.ErrQuorum) {
		t.Errorf("removal of a running node while another is dead: %v", err)
	}
	if _, err = rest[1].ChangeMember(ctx, membership.Change{Action: membership.ActionDemote, Name: rest[1].cfg.Name}, nil); !errors.Is(err, membership.ErrQuorum) {
		t.Errorf("through a follower: %v", err)
	}
	if _, err = l.ChangeMember(ctx, membership.Change{Action: membership.ActionRemove, Name: "nobody"}, nil); !errors.Is(err, membership.ErrNoMember) || !strings.Contains(err.Error(), "n0, n1, n2") {
		t.Errorf("removal of an unknown node: %v", err)
	}
	if _, err = rest[1].ChangeMember(ctx, membership.Change{Action: "dance", Name: "n1"}, nil); !errors.Is(err, transport.ErrRefused) {
		t.Errorf("an unknown action: %v", err)
	}
	mustPut(t, l, "b")
	// The dead one can be removed.
	change(t, rest[1], membership.ActionRemove, rest[0].cfg.Name)
	// After that, so can all but one.
	change(t, leaderOf(t, l, rest[1]), membership.ActionRemove, rest[1].cfg.Name)
	waitFor(t, "a single member", func() bool { return memberList(l) == l.cfg.Name })
	if _, err = l.ChangeMember(ctx, membership.Change{Action: membership.ActionRemove, Name: l.cfg.Name, Force: true}, nil); !errors.Is(err, membership.ErrQuorum) {
		t.Errorf("removal of the last voter: %v", err)
	}
	mustPut(t, l, "c")
}

// A dead node is replaced by one with another name. Then the cluster survives another failure.
func TestDeadNodeIsReplaced(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	l := leaderOf(t, nodes...)
	mustPut(t, l, "a")
	dead := others(l, nodes)[0]
	dead.crash(t)
	c := testConfig(t, "n3")
	c.GossipAddr, c.Join = freeAddr(t), []string{l.cfg.GossipAddr}
	n := startNode(t, c)
	ready(t, n)
	waitFor(t, "promotion", func() bool { return l.members.Voters() == 4 })
	change(t, n, membership.ActionRemove, dead.cfg.Name)
	waitFor(t, "three members", func() bool { return l.members.Voters() == 3 && !strings.Contains(memberList(l), dead.cfg.Name) })
	last := others(l, nodes)[1]
	last.crash(t) // now a second one can fail
	mustPut(t, leaderOf(t, l, n), "b")
	if !has(t, n, "b") {
		t.Error("the new node lacks a write")
	}
}

func TestDemotedNodeHasNoVoteUntilItIsPromoted(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	l := leaderOf(t, nodes...)
	mustPut(t, l, "a")
	f := others(l, nodes)[0]
	change(t, f, membership.ActionDemote, f.cfg.Name)
	waitFor(t, "its own configuration to follow", func() bool { role, _ := f.Role(); return role == membership.Nonvoter })
	time.Sleep(3 * l.cfg.PromoteAfter) // the leader does not promote it by itself
	if l.members.Voters() != 2 {
		t.Errorf("%d voters", l.members.Voters())
	}
	members, _, err := l.KnownNodes()
	if err != nil || !slices.ContainsFunc(members, func(m membership.KnownNode) bool {
		return m.Name == f.cfg.Name && m.Held && m.Suffrage == membership.Nonvoter
	}) {
		t.Errorf("%+v %v", members, err)
	}
	change(t, l, membership.ActionPromote, f.cfg.Name)
	waitFor(t, "three voters", func() bool { return l.members.Voters() == 3 })
	ready(t, f)
	mustPut(t, l, "b")
	if !has(t, f, "b") {
		t.Error("a write is missing")
	}
}

func TestTransferToAGivenNode(t *testing.T) {
	t.Parallel()
	nodes := trio(t, keepLeader)
	l := leaderOf(t, nodes...)
	mustPut(t, l, "a")
	for _, to := range others(l, nodes) {
		begin := time.Now()
		if done := change(t, l, membership.ActionTransfer, to.cfg.Name); !strings.HasPrefix(done, to.cfg.Name+" leads") {
			t.Error(done)
		}
		waitFor(t, "the new leader", to.IsLeader)
		t.Logf("transfer took %s", time.Since(begin))
		mustPut(t, to, "b-"+to.cfg.Name)
	}
	change(t, l, membership.ActionTransfer, "")
}

// A single voter cannot hand over. The error says so, and the call does not wait for a leader.
func TestTransferOfTheOnlyVoteIsRefused(t *testing.T) {
	t.Parallel()
	n := startNode(t, testConfig(t, "solo"))
	ready(t, n)
	var steps []string
	_, err := n.ChangeMember(t.Context(), membership.Change{Action: membership.ActionTransfer}, func(s string) { steps = append(steps, s) })
	if !errors.Is(err, transport.ErrRefused) || !strings.Contains(fmt.Sprint(err), "only vote") || len(steps) != 1 {
		t.Errorf("%v, steps %q", err, steps)
	}
	mustPut(t, n, "a")
}

// If a leader only recorded a removal, the next leader completes it.
func TestInterruptedRemovalIsCompleted(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	l := leaderOf(t, nodes...)
	mustPut(t, l, "a")
	dead := others(l, nodes)[0]
	waitFor(t, "its id", func() bool { id, _ := l.members.KnownID(dead.cfg.Name); return id != "" })
	dead.crash(t)
	setSettings(t, l, "removed/"+dead.ident.Get().ID, dead.cfg.Name)
	waitFor(t, "the removal", func() bool { return !strings.Contains(memberList(l), dead.cfg.Name) })
}

func TestAutopilotRemovesDeadNodesOnlyIfAllowed(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name    string
		remove  bool
		members int // in addition to the first three
		want    string
	}{
		{"not allowed", false, 1, "n0, n1, n2, n3"},
		{"at least three voters must stay", true, 0, "n0, n1, n2"},
		{"allowed", true, 1, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			checkAutopilot(t, tc.remove, tc.members, tc.want)
		})
	}
}

func checkAutopilot(t *testing.T, remove bool, more int, want string) {
	set := func(c *Config) {
		c.RemoveDead, c.DeadAfter, c.ExchangeInterval = remove, 1500*time.Millisecond, 100*time.Millisecond
	}
	nodes := trio(t, set)
	l := leaderOf(t, nodes...)
	for i := range more {
		c := testConfig(t, fmt.Sprint("n", 3+i))
		c.GossipAddr, c.Join = freeAddr(t), []string{l.cfg.GossipAddr}
		set(&c)
		nodes = append(nodes, startNode(t, c))
	}
	know(nodes)
	ready(t, nodes...)
	waitFor(t, "all votes", func() bool { return leaderOf(t, nodes...).members.Voters() == 3+more })
	l = leaderOf(t, nodes...)
	mustPut(t, l, "a")
	dead := others(l, nodes)[0]
	dead.crash(t)
	left := others(dead, nodes)
	if want != "" {
		time.Sleep(3 * time.Second) // twice as long as a removal takes
		if got := memberList(leaderOf(t, left...)); got != want {
			t.Errorf("members %s", got)
		}
		return
	}
	waitFor(t, "the removal", func() bool { return !strings.Contains(memberList(leaderOf(t, left...)), dead.cfg.Name) })
	mustPut(t, leaderOf(t, left...), "b")
}

// The autopilot does not remove a node that only fails to answer gossip.
func TestAutopilotIgnoresGossip(t *testing.T) {
	t.Parallel()
	nodes := trio(t, func(c *Config) {
		c.RemoveDead, c.DeadAfter, c.ExchangeInterval = true, time.Second, 100*time.Millisecond
	})
	l := leaderOf(t, nodes...)
	c := testConfig(t, "n3")
	c.GossipAddr, c.Join = freeAddr(t), []string{l.cfg.GossipAddr}
	n := startNode(t, c)
	ready(t, n)
	waitFor(t, "promotion", func() bool { return l.members.Voters() == 4 })
	for _, o := range nodes { // as if its gossip did not work
		o.gossip.NotifyLeave(&memberlist.Node{Name: "n3"})
	}
	time.Sleep(2500 * time.Millisecond)
	if got := memberList(l); got != "n0, n1, n2, n3" {
		t.Errorf("members %s", got)
	}
}

func TestLostQuorumIsRecoveredOnOneSurvivor(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	l := leaderOf(t, nodes...)
	for i := range 20 {
		mustPut(t, l, fmt.Sprint("w", i))
	}
	sameState(t, nodes...)
	survivor := others(l, nodes)[0]
	second := others(l, nodes)[1]
	for _, n := range nodes {
		n.stop(t)
	}
	c := survivor.cfg
	c.Join, c.Expect, c.GossipAddr, c.Recover = nil, 0, "", true
	n := openOnly(t, c)
	about, err := n.RecoveryStatus()
	if err != nil || about.Index == 0 || about.Term == 0 || strings.Join(about.Members, " ") != "n0 n1 n2" {
		t.Fatalf("%+v %v", about, err)
	}
	if err := n.Recover(); err != nil {
		t.Fatal(err)
	}
	n.stop(t) // a crash here: only another recovery can open the directory
	plain := c
	plain.Recover = false
	if _, err := tryNode(t, plain); !errors.Is(err, ErrRecovering) {
		t.Fatalf("a half-recovered directory can be opened: %v", err)
	}
	n, last := recoverNode(t, c)
	// Revisions that the lost nodes gave out, beyond this node's state, belong to a lost epoch.
	v, err := n.fsm.View()
	if err != nil {
		t.Fatal(err)
	}
	epochs, err := v.Epochs()
	v.Close()
	if err != nil || len(epochs) != 1 || epochs.Lost(last) || !epochs.Lost(last+1) || epochs.Lost(fsm.EpochStep) || n.fsm.Revision() != fsm.EpochStep {
		t.Fatalf("%+v %v, revision %d behind %d", epochs, err, n.fsm.Revision(), last)
	}
	n.stop(t)
	// It serves alone, with all the data that it had.
	c = survivor.cfg
	n = startNode(t, c)
	ready(t, n)
	for i := range 20 {
		if !has(t, n, fmt.Sprint("w", i)) {
			t.Errorf("write %d is missing", i)
		}
	}
	mustPut(t, n, "after")
	// An old node that comes back with its data is refused. Another one is set up again under a new
	// name.
	old, err := tryNode(t, second.cfg)
	if err != nil {
		t.Fatal(err)
	}
	expectFailed(t, old, transport.ErrRemoved)
	old.stop(t)
	fresh := testConfig(t, "n9")
	fresh.GossipAddr, fresh.Join = freeAddr(t), []string{c.GossipAddr}
	m := startNode(t, fresh)
	ready(t, m)
	if !has(t, m, "after") || !has(t, m, "w7") {
		t.Error("the new node lacks a write")
	}
	sameState(t, n, m)
}

// A survivor that lacks acknowledged writes does not use their revisions again. A token from such a
// write is recognised as belonging to a lost epoch, also by a node that joins later.
func TestRecoveryNeverReusesARevision(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	l := leaderOf(t, nodes...)
	survivor := others(l, nodes)[0]
	shared := mustPut(t, l, "shared")
	sameState(t, nodes...)
	survivor.stop(t)
	lost := mustPut(t, l, "lost")
	for _, n := range others(survivor, nodes) {
		n.stop(t)
	}
	c := survivor.cfg
	c.Join, c.Expect, c.GossipAddr, c.Recover = nil, 0, "", true
	n, _ := recoverNode(t, c)
	n.stop(t)
	n = startNode(t, survivor.cfg)
	ready(t, n)
	if r := mustPut(t, n, "new"); r <= fsm.EpochStep || has(t, n, "lost") {
		t.Errorf("the first write of the new epoch has revision %d", r)
	}
	fresh := testConfig(t, "n9")
	fresh.GossipAddr, fresh.Join = freeAddr(t), []string{survivor.cfg.GossipAddr}
	m := startNode(t, fresh)
	ready(t, m)
	sameState(t, n, m)
	for _, o := range []*testNode{n, m} {
		v, err := o.fsm.View()
		if err != nil {
			t.Fatal(err)
		}
		epochs, err := v.Epochs()
		v.Close()
		if err != nil || epochs.Lost(shared) || !epochs.Lost(lost) {
			t.Errorf("%s: %+v %v: shared %d, lost %d", o.cfg.Name, epochs, err, shared, lost)
		}
	}
}

// recoverNode makes the survivor of three nodes the only member, as the command does. last is the
// revision that it had.
func recoverNode(t testing.TB, c Config) (n *testNode, last fsm.Revision) {
	t.Helper()
	n = openOnly(t, c)
	if err := n.Recover(); err != nil {
		t.Fatal(err)
	}
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	ready(t, n)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	last = n.fsm.Revision()
	if gone, err := n.EndRecovery(ctx, 0); err != nil || len(gone) != 2 {
		t.Fatalf("%v %v", gone, err)
	}
	if epoch := n.ident.Get().Epoch; epoch != uint64(last.Epoch()+fsm.EpochStep) {
		t.Errorf("it has noted epoch %d after revision %d", epoch, last)
	}
	return n, last
}

// openOnly opens a node without starting it.
func openOnly(t testing.TB, c Config) *testNode {
	t.Helper()
	n, err := openNode(&c)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func TestNothingToRecover(t *testing.T) {
	t.Parallel()
	c := testConfig(t, "solo")
	n := openOnly(t, c)
	defer n.stop(t)
	if err := n.Recover(); !errors.Is(err, transport.ErrRefused) {
		t.Errorf("an empty folder was recovered: %v", err)
	}
}

// A node whose gossip seeds are all down finds its cluster's gossip through the cluster port.
func TestGossipHealsThroughTheClusterPort(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	l := leaderOf(t, nodes...)
	mustPut(t, l, "a")
	f := others(l, nodes)[0]
	f.stop(t)
	for _, o := range others(f, nodes) { // the others have forgotten it
		o.gossip.NotifyLeave(&memberlist.Node{Name: f.cfg.Name})
	}
	c := f.cfg // with a new address, so the seeds of the others do not lead to it
	c.Join, c.GossipAddr, c.Expect = []string{freeAddr(t)}, freeAddr(t), 0
	n := startNode(t, c)
	ready(t, n)
	waitFor(t, "gossip", func() bool { _, ok := l.gossip.Peer(c.Name); return ok && len(n.gossip.Peers()) == 2 })
}

// clock is a clock that a test can change.
type clock struct{ offset atomic.Int64 }

func (c *clock) now() time.Time { return time.Now().Add(time.Duration(c.offset.Load())) }

func TestLeaderWithAWrongClockHandsOver(t *testing.T) {
	t.Parallel()
	clocks := map[string]*clock{}
	nodes := trio(t, func(c *Config) {
		keepLeader(c)
		clocks[c.Name] = new(clock)
		c.Now, c.ExchangeInterval = clocks[c.Name].now, 100*time.Millisecond
	})
	l := leaderOf(t, nodes...)
	mustPut(t, l, "a")
	rest := others(l, nodes)
	// A wrong clock on a follower only leads to an alarm.
	clocks[rest[0].cfg.Name].offset.Store(int64(10 * time.Second))
	waitFor(t, "an alarm", func() bool { return hasAlarm(t, l, rest[0].cfg.Name, "clock differs") })
	if !l.IsLeader() && l.monitor.ClockError() != nil {
		t.Error("the leader's clock counts as wrong because of a follower's")
	}
	clocks[rest[0].cfg.Name].offset.Store(0)
	clocks[l.cfg.Name].offset.Store(int64(time.Hour))
	next := leaderOf(t, rest...)
	mustPut(t, next, "b")
	if l.IsLeader() {
		t.Error("it still leads")
	}
	waitFor(t, "an alarm about the old leader", func() bool { return hasAlarm(t, next, l.cfg.Name, "this node's clock differs") })
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if _, err := l.Propose(ctx, put("late")); !errors.Is(err, fsm.ErrNotLeader) {
		t.Errorf("a write with the wrong clock: %v", err)
	}
	clocks[l.cfg.Name].offset.Store(0)
	waitFor(t, "the clock to count as right", func() bool { return l.monitor.ClockError() == nil })
	change(t, next, membership.ActionTransfer, l.cfg.Name)
	waitFor(t, "it to lead again", l.IsLeader)
}

func hasAlarm(t testing.TB, n *testNode, name, text string) bool {
	t.Helper()
	members, err := n.Members(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(members, func(m fsm.Member) bool {
		return m.Name == name && strings.Contains(strings.Join(m.Alarms, "\n"), text)
	})
}

// A follower that answers and receives Raft's heartbeats, but stores nothing.
func TestStuckReplicationIsNoticed(t *testing.T) {
	t.Parallel()
	logs := map[string]*hangingLog{}
	nodes := trio(t, func(c *Config) {
		c.StuckAfter, c.ExchangeInterval, c.StallTimeout = 700*time.Millisecond, 100*time.Millisecond, time.Minute
		c.RaftTimeout = 20 * time.Second
		c.WrapLog = func(s raft.LogStore) raft.LogStore {
			logs[c.Name] = &hangingLog{LogStore: s}
			return logs[c.Name]
		}
	})
	l := leaderOf(t, nodes...)
	mustPut(t, l, "a")
	f := others(l, nodes)[0]
	stuck := make(chan struct{})
	logs[f.cfg.Name].hang.Store(&stuck)
	mustPut(t, l, "b")
	waitFor(t, "an alarm", func() bool { return hasAlarm(t, others(l, nodes)[1], f.cfg.Name, "replication is stuck") })
	if got := leaderOf(t, nodes...).Metrics(); got.StuckFollowers != 1 {
		t.Errorf("%d stuck followers in the metrics", got.StuckFollowers)
	}
	logs[f.cfg.Name].hang.Store(nil)
	close(stuck)
	waitFor(t, "the end of the alarm", func() bool { return !hasAlarm(t, l, f.cfg.Name, "replication is stuck") })
	ready(t, f)
	if !has(t, f, "b") {
		t.Error("a write is missing")
	}
}

// withDisks starts three nodes. The test sets the free bytes of their disks, by node name.
func withDisks(t *testing.T) (nodes []*testNode, free map[string]*atomic.Uint64) {
	t.Helper()
	free = map[string]*atomic.Uint64{}
	return trio(t, func(c *Config) {
		room := new(atomic.Uint64)
		room.Store(1 << 40)
		free[c.Name] = room
		c.FreeBytes = func() (uint64, error) { return room.Load(), nil }
		c.ExchangeInterval = 100 * time.Millisecond
	}), free
}

// A leader with a full disk hands over to a node with free space. If no majority has free space,
// writes are refused before they hang.
func TestLeaderWithAFullDiskHandsOver(t *testing.T) {
	t.Parallel()
	nodes, free := withDisks(t)
	l := leaderOf(t, nodes...)
	mustPut(t, l, "a")
	rest := others(l, nodes)
	full := func(n *testNode, on bool) {
		if on {
			free[n.cfg.Name].Store(1 << 20)
		} else {
			free[n.cfg.Name].Store(1 << 40)
		}
	}
	full(rest[0], true)
	waitFor(t, "the leader to know", func() bool { st := l.monitor.LastStatus(rest[0].cfg.Name); return st != nil && !st.Writable })
	full(l, true)
	waitFor(t, "the node with free space to lead", rest[1].IsLeader)
	waitFor(t, "writes to be refused, as only one voter of three has free space", func() bool { return errors.Is(rest[1].WriteError(), fsm.ErrNoSpace) })
	full(rest[0], false)
	waitFor(t, "writes to be accepted again", func() bool { return rest[1].WriteError() == nil })
	mustPut(t, rest[1], "b")
	if !rest[1].IsLeader() {
		t.Error("leadership moved again")
	}
}

// A node with a full disk could become the leader, by a transfer or an election, and then refused
// all writes for half a minute.
func TestNodeWithAFullDiskDoesNotBecomeLeader(t *testing.T) {
	t.Parallel()
	nodes, free := withDisks(t)
	l := leaderOf(t, nodes...)
	mustPut(t, l, "a")
	rest := others(l, nodes)
	full := rest[0]
	won := full.lead.won.Load()
	free[full.cfg.Name].Store(1 << 20)
	waitFor(t, "the leader to know", func() bool { st := l.monitor.LastStatus(full.cfg.Name); return st != nil && !st.Writable })
	if _, err := l.members.Change(t.Context(), &membership.Change{Action: membership.ActionTransfer, Name: full.cfg.Name}); !errors.Is(err, transport.ErrRefused) || !strings.Contains(err.Error(), "is full") {
		t.Errorf("a transfer to a full node: %v", err)
	}
	l.crash(t)
	waitFor(t, "the node with free space to lead", rest[1].IsLeader)
	mustPut(t, rest[1], "b")
	if full.lead.won.Load() != won {
		t.Error("the node with the full disk led in the meantime")
	}
}

// A load balancer kept sending a third of the requests to a node that had lost contact to the
// others.
func TestNodeThatIsCutOffGetsNoRequests(t *testing.T) {
	t.Parallel()
	nodes := trio(t, func(c *Config) { c.ExchangeInterval = 100 * time.Millisecond })
	l := leaderOf(t, nodes...)
	cut := others(l, nodes)[0]
	for _, n := range nodes {
		if err := n.OutOfRotation(); err != nil {
			t.Errorf("%s: %v", n.cfg.Name, err)
		}
	}
	cut.mux.Sever(true)
	waitFor(t, "the node to be out of rotation", func() bool { return cut.OutOfRotation() != nil })
	for _, n := range others(cut, nodes) {
		if err := n.OutOfRotation(); err != nil {
			t.Errorf("%s: %v", n.cfg.Name, err)
		}
	}
	cut.mux.Sever(false)
	waitFor(t, "the node to be back in rotation", func() bool { return cut.OutOfRotation() == nil })
}

// If a disk hangs for good, the node stops. In the meantime it never claims to be the leader.
func TestNodeStopsWhenItsDiskHangsForGood(t *testing.T) {
	t.Parallel()
	l, log, rest := faultyLeader(t, func(c *Config) { c.StallTimeout, c.StallExit = 2*time.Second, 5*time.Second })
	stuck := make(chan struct{})
	defer close(stuck)
	_ = hangWrite(t, l, log, stuck) // the outcome is unknown; another test checks that
	waitFor(t, "the watchdog", func() bool { return l.Err() != nil })
	waitFor(t, "its leadership to end", func() bool { return !l.IsLeader() })
	if m, ok := l.Leader(); ok && m.Name == l.cfg.Name {
		t.Errorf("it claims to be the leader: %+v", m)
	}
	mustPut(t, leaderOf(t, rest...), "b")
	select {
	case <-l.Failed():
	case <-time.After(time.Minute):
		t.Error("the node is still in service")
	}
}

func TestQueuesAreLimited(t *testing.T) {
	t.Parallel()
	r := rounds[int]{run: func(context.Context) (int, error) { return 0, nil }, waiting: MaxWaitingReads}
	if _, err := r.do(t.Context()); !errors.Is(err, fsm.ErrOverloaded) {
		t.Errorf("one more read: %v", err)
	}
	r.waiting--
	if _, err := r.do(t.Context()); err != nil || r.waiting != MaxWaitingReads-1 {
		t.Errorf("the last read: %v, %d wait", err, r.waiting)
	}
	r.close()
}

// The configuration keeps a host name as it is, so that the name is resolved again for each
// connection.
func TestHostNamesAreKept(t *testing.T) {
	t.Parallel()
	nodes := trio(t, func(c *Config) { c.ClusterAddr = strings.Replace(c.ClusterAddr, "127.0.0.1", "localhost", 1) })
	l := leaderOf(t, nodes...)
	mustPut(t, l, "a")
	for _, s := range l.members.Servers() {
		if !strings.HasPrefix(string(s.Address), "localhost:") {
			t.Errorf("address %s", s.Address)
		}
	}
	sameState(t, nodes...)
}
