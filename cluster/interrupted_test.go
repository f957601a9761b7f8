package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/membership"
	"quinto/cluster/transport"
	"quinto/cluster/wire"
	"quinto/fsm"
)

// A change of members can end before its entries are committed, or wait long for another one.

// slowNode is a node whose disk can hang. Neither that nor a busy machine ends a leadership.
type slowNode struct {
	*testNode
	disk *hangingLog
}

// startSlow starts a node that joins first, or a cluster. files can be nil.
func startSlow(t *testing.T, name string, first *slowNode, files FileStore, change ...func(*Config)) *slowNode {
	c, disk := testConfig(t, name), new(hangingLog)
	if c.GossipAddr = freeAddr(t); first != nil {
		c.Join = []string{first.GossipAddr()}
	}
	c.StallTimeout, c.StallExit, c.StuckAfter = time.Hour, 2*time.Hour, time.Hour
	keepLeader(&c)
	c.WrapLog = func(s raft.LogStore) raft.LogStore { disk.LogStore = s; return disk }
	for _, f := range change {
		f(&c)
	}
	n, err := openNode(&c)
	if err == nil {
		n.SetFileStore(files)
		err = n.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.stop(t) })
	return &slowNode{n, disk}
}

// slowTrio returns a leader and two other voters.
func slowTrio(t *testing.T, files FileStore) (l, a, b *slowNode) {
	l = startSlow(t, "l", nil, files)
	a, b = startSlow(t, "a", l, files), startSlow(t, "b", l, files)
	ready(t, l.testNode, a.testNode, b.testNode)
	sameState(t, l.testNode, a.testNode, b.testNode)
	return l, a, b
}

// hang stops the disk until resume is called, or the test ends.
func (n *slowNode) hang(t *testing.T) (resume func()) {
	stuck := make(chan struct{})
	n.disk.hang.Store(&stuck)
	resume = sync.OnceFunc(func() { close(stuck) })
	t.Cleanup(resume)
	return resume
}

// giveUp asks the leader l for a change that cannot be committed now, and waits for a second.
func giveUp(t *testing.T, l *slowNode, action membership.Action, name string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if _, err := l.ChangeMember(ctx, membership.Change{Action: action, Name: name}, nil); !errors.Is(err, fsm.ErrUnknownOutcome) {
		t.Fatalf("%s %s: %v", action, name, err)
	}
}

// With attachments, the leader then writes one more entry. Reads wait until the state has it.
func TestReadsGoOnAfterAChangeHasTimedOut(t *testing.T) {
	t.Parallel()
	l, a, b := slowTrio(t, new(testFileStore))
	resumeA, resumeB := a.hang(t), b.hang(t)
	giveUp(t, l, membership.ActionDemote, "a")
	resumeA()
	resumeB()
	waitFor(t, "the open gate", func() bool { return l.gate.TryAcquire(1) })
	l.gate.Release(1)
	for _, n := range []*slowNode{l, b} {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		v, err := n.View(ctx, fsm.Freshness{})
		if cancel(); err != nil {
			t.Fatalf("a read on %s: %v", n.Name(), err)
		}
		v.Close()
	}
}

// keepsWriting fails unless one of the nodes can still commit.
func keepsWriting(t *testing.T, nodes ...*slowNode) {
	t.Helper()
	if !within(20*time.Second, func() bool {
		return slices.ContainsFunc(nodes, func(n *slowNode) bool { _, err := n.Propose(t.Context(), put("a")); return err == nil })
	}) {
		t.Errorf("no write succeeds; the members are %v", nodes[0].members.Servers())
	}
}

// Until its removal is committed, a node answers like any other. If a majority needed it afterwards,
// only a recovery would help, because its folder is refused forever.
func TestNoChangeReliesOnANodeWhoseRemovalHasTimedOut(t *testing.T) {
	t.Parallel()
	// next makes a change while the disk of gone still hangs, and lets the other disk go on meanwhile.
	next := func(t *testing.T, l, gone *slowNode, resume func(), c membership.Change) {
		resumeGone := gone.hang(t)
		giveUp(t, l, membership.ActionRemove, gone.Name())
		time.AfterFunc(500*time.Millisecond, resume)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		t.Log(l.ChangeMember(ctx, c, nil))
		gone.mux.Sever(true)
		resumeGone()
	}
	for _, action := range []membership.Action{membership.ActionRemove, membership.ActionDemote} {
		t.Run(fmt.Sprint(action, " another"), func(t *testing.T) {
			t.Parallel()
			l, a, b := slowTrio(t, nil)
			next(t, l, a, b.hang(t), membership.Change{Action: action, Name: "b"})
			keepsWriting(t, l, b)
		})
	}
	for name, replica := range map[string]bool{"promote it": true, "the leader promotes it": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := startSlow(t, "l", nil, nil, func(c *Config) {
				c.PromoteAfter = 2 * time.Second
				c.OnChange = func(how, _ string, _ error) {
					if how == string(membership.ActionPromote) {
						t.Error("a removed folder has got a vote")
					}
				}
			})
			x := startSlow(t, "x", l, nil, func(c *Config) { c.Replica = replica })
			waitFor(t, "its admission", func() bool { return x.caughtUp.Load() && !x.abstains() })
			time.Sleep(500 * time.Millisecond) // for the leader to see it keep up
			resume := l.hang(t)
			giveUp(t, l, membership.ActionRemove, "x")
			if time.AfterFunc(2*time.Second, resume); replica {
				t.Log(l.members.Change(t.Context(), &membership.Change{Action: membership.ActionPromote, Name: "x"}))
			}
			waitFor(t, "the removal", func() bool { return !l.members.IsMember("x") })
		})
	}
}

// An earlier leader has recorded the removal, and a command that has waited for the election comes at once.
func TestNoChangeReliesOnANodeWhoseRemovalIsOnlyRecorded(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"a", "l"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l, a, _ := slowTrio(t, nil)
			gone := map[string]*slowNode{"a": a, "l": l}[name]
			resume := a.hang(t)
			setSettings(t, l.testNode, "removed/"+gone.ident.Get().ID, name)
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			defer cancel()
			t.Log(l.members.Change(ctx, &membership.Change{Action: membership.ActionDemote, Name: "b"}))
			if s, _ := l.members.Find("b"); s.Suffrage != raft.Voter && l.members.IsMember(name) {
				t.Errorf("the majority needs %s: %v", name, l.members.Servers())
			}
			resume()
		})
	}
}

// The leader has seen it keep up, but then waits for another change.
func TestANodeThatDiesWhileItsPromotionWaitsGetsNoVote(t *testing.T) {
	t.Parallel()
	slow := make(chan struct{})
	l := startSlow(t, "l", nil, nil, func(c *Config) {
		c.PromoteAfter = 2 * time.Second
		c.OnChange = func(how, _ string, _ error) {
			if how == string(membership.ActionDemote) {
				<-slow
			}
		}
	})
	ready(t, startSlow(t, "r", l, nil, func(c *Config) { c.Replica = true }).testNode)
	x := startSlow(t, "x", l, nil)
	waitFor(t, "its admission", func() bool { return x.caughtUp.Load() && !x.abstains() })
	time.AfterFunc(3*time.Second, func() { x.mux.Sever(true); close(slow) })
	change(t, l.testNode, membership.ActionDemote, "r")
	if within(2*time.Second, func() bool { return l.members.Voters() > 1 }) {
		t.Error("a majority needs the dead node")
	}
}

// The mark of a read replica would stay, and keep the vote from a node that replaces this one.
func TestAPromotionUndoesADemotionThatHasTimedOut(t *testing.T) {
	t.Parallel()
	l, a, b := slowTrio(t, nil)
	resumeA, resumeB := a.hang(t), b.hang(t)
	giveUp(t, l, membership.ActionDemote, "a")
	resumeA()
	resumeB()
	waitFor(t, "the mark", func() bool { return l.members.Demoted("a") })
	if change(t, l.testNode, membership.ActionPromote, "a"); l.members.Demoted("a") {
		t.Error("it is still marked as a read replica")
	}
}

// A node reports its new address, and waits for the leader, which is just removing it.
func TestAJoinThatWaitsForTheRemovalOfItsNodeIsRefused(t *testing.T) {
	t.Parallel()
	var during func()
	l := startSlow(t, "l", nil, nil, func(c *Config) {
		c.OnChange = func(how, _ string, _ error) {
			if how == string(membership.ActionDemote) {
				during()
			}
		}
	})
	x := startSlow(t, "x", l, nil)
	ready(t, x.testNode)
	request := wire.Encode(&membership.JoinRequest{Name: "x", ID: x.ident.Get().ID, Addr: freeAddr(t), Level: uint64(fsm.FeatureCurrent)})
	answer := make(chan transport.Status, 1)
	during = func() {
		go func() { status, _ := l.members.ServeJoin(t.Context(), request); answer <- status }()
		time.Sleep(300 * time.Millisecond)
	}
	change(t, l.testNode, membership.ActionRemove, "x")
	if status := <-answer; status != transport.StatusRemoved {
		t.Errorf("status %d, members %s", status, memberList(l.testNode))
	}
}

// The leader still knows for how long the name has been silent.
func TestAutopilotKeepsTheSuccessorOfADeadNode(t *testing.T) {
	t.Parallel()
	l := startSlow(t, "l", nil, nil, func(c *Config) { c.RemoveDead, c.DeadAfter, c.ExchangeInterval = true, time.Second, 3*time.Second })
	a, b := startSlow(t, "a", l, nil), startSlow(t, "b", l, nil)
	ready(t, a.testNode, b.testNode)
	lose(t, a.testNode)
	waitFor(t, "its death", func() bool { return l.monitor.Dead("a", time.Second) })
	change(t, l.testNode, membership.ActionReplace, "a")
	next := startNode(t, a.cfg)
	waitFor(t, "its vote", func() bool { return l.members.Voters() == 3 || next.Err() != nil })
	if next.Err() != nil {
		t.Error(next.Err())
	}
}

// The autopilot counts five voters, and then waits for a command that removes one.
func TestAutopilotCountsTheVotersAfterAnotherChange(t *testing.T) {
	t.Parallel()
	l := startSlow(t, "l", nil, new(testFileStore), func(c *Config) {
		c.RemoveDead, c.DeadAfter, c.MinVoters, c.ExchangeInterval = true, 2*time.Second, 4, 100*time.Millisecond
	})
	var rest []*testNode
	for _, name := range []string{"a", "b", "c", "d"} {
		rest = append(rest, startSlow(t, name, l, nil).testNode)
	}
	ready(t, rest...)
	_, _, release, err := l.LockVoters(t.Context()) // an upload
	if err != nil {
		t.Fatal(err)
	}
	rest[0].crash(t)
	time.AfterFunc(4*time.Second, release)
	change(t, l.testNode, membership.ActionRemove, "b")
	if within(2*time.Second, func() bool { return l.members.Voters() < 4 }) {
		t.Error("too few voters are left:", memberList(l.testNode))
	}
}

// The removal has timed out, so its node still counts as a voter until the autopilot has finished it.
func TestAutopilotCountsTheVotersAfterARemovalThatHasTimedOut(t *testing.T) {
	t.Parallel()
	l := startSlow(t, "l", nil, nil, func(c *Config) {
		c.RemoveDead, c.DeadAfter, c.MinVoters, c.ExchangeInterval = true, 2*time.Second, 4, 100*time.Millisecond
	})
	var rest []*slowNode
	for _, name := range []string{"a", "b", "c", "d"} {
		rest = append(rest, startSlow(t, name, l, nil))
	}
	waitFor(t, "five voters", func() bool { return l.members.Voters() == 5 })
	mustPut(t, l.testNode, "a")
	resumeB, resumeC := rest[1].hang(t), rest[2].hang(t)
	rest[0].mux.Sever(true)
	giveUp(t, l, membership.ActionRemove, "d")
	time.Sleep(3 * time.Second) // for the autopilot to find the dead node
	resumeB()
	resumeC()
	if within(3*time.Second, func() bool { return l.members.Voters() < 4 }) {
		t.Error("too few voters are left:", memberList(l.testNode))
	}
}

// The removal waited for writes of clients, which could only be committed after it.
func TestAVoterWhoseDiskHangsIsRemovedWhileWritesWait(t *testing.T) {
	t.Parallel()
	l := startSlow(t, "l", nil, nil)
	a := startSlow(t, "a", l, nil)
	waitFor(t, "a votes", func() bool { return l.members.Voters() == 2 })
	mustPut(t, l.testNode, "before")
	sameState(t, l.testNode, a.testNode)
	a.hang(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if _, err := l.Propose(ctx, put("waits")); !errors.Is(err, fsm.ErrUnknownOutcome) {
		t.Fatal(err)
	}
	if _, err := l.ChangeMember(t.Context(), membership.Change{Action: membership.ActionRemove, Name: "a", Force: true}, nil); err != nil {
		t.Fatal(err)
	}
	mustPut(t, l.testNode, "after")
}
