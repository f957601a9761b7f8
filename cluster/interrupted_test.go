package cluster

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/membership"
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
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLease = 2*time.Second, 2*time.Second, 2*time.Second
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
