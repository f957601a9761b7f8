package cluster

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/membership"
)

// afterFirstEntries is a log that calls a function once it has stored something.
type afterFirstEntries struct {
	raft.LogStore
	do func()
}

func (l *afterFirstEntries) StoreLogs(logs []*raft.Log) error {
	defer l.do()
	return l.LogStore.StoreLogs(logs)
}

// fillAMessage writes more than a leader sends at once. Several voters need keepLeader for that.
func fillAMessage(t *testing.T, l *testNode) {
	for i := range 8 {
		txn := put(fmt.Sprint(i))
		txn.Ops[0].Data = fmt.Appendf(nil, `{"a":"%0*d"}`, MaxMessageBytes/4, i)
		if _, err := l.Propose(t.Context(), txn); err != nil {
			t.Fatal(err)
		}
	}
}

// grown returns a cluster of three voters, whose first one was alone for more than a message holds.
func grown(t *testing.T, change func(*Config)) (nodes []*testNode) {
	for i := range 3 {
		c := testConfig(t, fmt.Sprint("n", i))
		change(&c)
		if c.GossipAddr = freeAddr(t); i > 0 {
			c.Join = []string{nodes[0].cfg.GossipAddr}
		}
		nodes = append(nodes, startNode(t, c))
		know(nodes)
		ready(t, nodes...)
		if i == 0 {
			fillAMessage(t, nodes[0])
		}
	}
	waitFor(t, "three voters", func() bool { return nodes[1].members.Voters() == 3 && nodes[2].members.Voters() == 3 })
	return nodes
}

func recoveryStatus(t *testing.T, c Config) RecoveryStatus {
	t.Helper()
	n := openOnly(t, c)
	defer n.stop(t)
	s, err := n.RecoveryStatus()
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// At the beginning of the log, such a node reads that it is the only voter.
func TestAnEmptiedFirstNodeDoesNotElectItself(t *testing.T) {
	t.Parallel()
	for name, empty := range map[string]func(*testing.T, *testNode){
		"lost":    func(t *testing.T, n *testNode) { lose(t, n) },
		"rebuilt": func(t *testing.T, n *testNode) { rebuild(t, n) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := grown(t, quickToReplace)
			c, rest := nodes[0].cfg, nodes[1:]
			empty(t, nodes[0])
			know(rest)
			mustPut(t, leaderOf(t, rest...), "later")
			reach := func(can bool) {
				for _, n := range rest {
					n.net.block(c.ClusterAddr, !can)
				}
			}
			cut := sync.OnceFunc(func() { reach(false) })
			c.Join = []string{rest[0].cfg.GossipAddr}
			c.WrapLog = func(s raft.LogStore) raft.LogStore { return &afterFirstEntries{s, cut} }
			var n *testNode
			for _, when := range []string{"at once", "after a restart"} {
				if n != nil {
					n.stop(t)
				}
				n = startNode(t, c)
				waitFor(t, "the first configuration", func() bool { return len(n.members.Servers()) == 1 })
				// As a leader does that still takes it for the node that it was.
				_ = n.trans.NetworkTransport.TimeoutNow(raft.ServerID(c.Name), raft.ServerAddress(n.addr), &raft.TimeoutNowRequest{
					RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}, new(raft.TimeoutNowResponse))
				if time.Sleep(5 * c.HeartbeatTimeout); n.raft.State() != raft.Follower {
					t.Fatalf("%s, it is the %v of a cluster of its own", when, n.raft.State())
				}
			}
			n.stop(t)
			if s := recoveryStatus(t, c); !s.Incomplete {
				t.Errorf("a recovery would not warn of %+v", s)
			}
			n = startNode(t, c)
			reach(true)
			ready(t, n)
			waitFor(t, "its vote", func() bool { return n.members.Voters() == 3 && !n.ident.Get().Rebuilding })
			sameState(t, append(rest, n)...)
			// It takes part in elections again.
			nodes = append(rest, n)
			gone := others(n, nodes)[0]
			if l := leaderOf(t, nodes...); l != n {
				gone = l
			}
			gone.crash(t)
			know(others(gone, nodes))
			mustPut(t, leaderOf(t, others(gone, nodes)...), "with two")
			if s := recoveryStatus(t, gone.cfg); s.Incomplete {
				t.Errorf("a recovery would warn of %+v", s)
			}
		})
	}
}

// The leader that admits them has the same term as when they were two voters of three.
func TestTwoEmptiedNodesAreNoMajorityOfAnOldConfiguration(t *testing.T) {
	t.Parallel()
	nodes := trio(t, keepLeader)
	l := leaderOf(t, nodes...)
	fillAMessage(t, l)
	var back []*testNode
	for _, n := range others(l, nodes) {
		change(t, l, membership.ActionRemove, n.cfg.Name)
		change(t, l, membership.ActionForget, n.cfg.Name)
		lose(t, n)
	}
	for _, n := range others(l, nodes) {
		c := n.cfg
		cut := sync.OnceFunc(func() { l.net.block(c.ClusterAddr, true) })
		c.Expect, c.WrapLog = 0, func(s raft.LogStore) raft.LogStore { return &afterFirstEntries{s, cut} }
		n = startNode(t, c)
		waitFor(t, "the first configuration", func() bool { return n.members.Voters() == 3 })
		back = append(back, n)
	}
	time.Sleep(5 * l.cfg.HeartbeatTimeout)
	for i, n := range back {
		other, vote := back[1-i], raft.RequestVoteResponse{}
		err := other.trans.NetworkTransport.RequestVote(raft.ServerID(n.cfg.Name), raft.ServerAddress(n.addr), &raft.RequestVoteRequest{
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(other.cfg.Name), Addr: []byte(other.addr)},
			Term:      1000, LastLogTerm: 999, LastLogIndex: 1000, LeadershipTransfer: true}, &vote)
		if n.raft.State() != raft.Follower || n.raft.CurrentTerm() > l.raft.CurrentTerm() || vote.Granted {
			t.Fatalf("%s is a %v in term %d; its vote: %v, %v", n.cfg.Name, n.raft.State(), n.raft.CurrentTerm(), vote.Granted, err)
		}
	}
	for _, n := range back {
		l.net.block(n.addr, false)
	}
	waitFor(t, "three voters", func() bool { return l.members.Voters() == 3 })
	sameState(t, append(back, l)...)
	l.crash(t)
	know(back)
	mustPut(t, leaderOf(t, back...), "with two")
}

// refusingLog stores nothing.
type refusingLog struct{ raft.LogStore }

func (refusingLog) StoreLogs([]*raft.Log) error { return errors.New("not now") }

// Its vote would raise the majority, and help no election.
func TestAnAbstainingNodeIsNotPromoted(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	l, c := leaderOf(t, nodes...), testConfig(t, "new")
	c.GossipAddr, c.Join, c.Replica = freeAddr(t), []string{l.cfg.GossipAddr}, true
	c.WrapLog = func(s raft.LogStore) raft.LogStore { return refusingLog{s} }
	n := startNode(t, c)
	waitFor(t, "its admission", func() bool { return n.ident.Get().Admitted > 0 })
	_, err := l.ChangeMember(t.Context(), membership.Change{Action: membership.ActionPromote, Name: c.Name, Force: true}, nil)
	if err == nil || !strings.Contains(err.Error(), "would not use its vote") || l.members.Voters() != 3 {
		t.Errorf("%v, and %d voters", err, l.members.Voters())
	}
}

func TestARebuildEndsAfterAWriteOfTheIdentityHasFailed(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	old := others(leaderOf(t, nodes...), nodes)[0]
	old.stop(t)
	obstacle := filepath.Join(old.cfg.DataDir, membership.IdentityFile+".tmp", "x")
	if err := errors.Join(Rebuild(old.cfg, filepath.Join(old.cfg.DataDir, "state"), nil), os.MkdirAll(obstacle, 0o700)); err != nil {
		t.Fatal(err)
	}
	n := startNode(t, old.cfg)
	waitFor(t, "its data", n.caughtUp.Load)
	if time.Sleep(200 * time.Millisecond); !n.abstains() || n.Ready() == nil {
		t.Fatalf("it abstains: %v, and is not ready: %v", n.abstains(), n.Ready())
	}
	if err := os.RemoveAll(filepath.Dir(obstacle)); err != nil {
		t.Fatal(err)
	}
	ready(t, n)
}

// It only remembers the cluster's first members, and none of them leads.
func TestTheFirstNodeIsRebuiltUnderTLS(t *testing.T) {
	t.Parallel()
	s := newSecret(t)
	nodes := grown(t, func(c *Config) { s.protect(t, c, io.Discard) })
	nodes[0] = startNode(t, rebuild(t, nodes[0]))
	know(nodes)
	ready(t, nodes...)
	sameState(t, nodes...)
}

// The leader cannot know whether it still abstains.
func TestASilentNodeIsNotPromotedByForce(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	l, c := leaderOf(t, nodes...), testConfig(t, "new")
	c.GossipAddr, c.Join, c.Replica = freeAddr(t), []string{l.cfg.GossipAddr}, true
	c.WrapLog = func(s raft.LogStore) raft.LogStore { return refusingLog{s} }
	n := startNode(t, c)
	waitFor(t, "its admission", func() bool { return n.ident.Get().Admitted > 0 })
	n.stop(t)
	_, err := l.ChangeMember(t.Context(), membership.Change{Action: membership.ActionPromote, Name: c.Name, Force: true}, nil)
	if err == nil || !strings.Contains(err.Error(), "does not answer") || l.members.Voters() != 3 {
		t.Errorf("%v, and %d voters", err, l.members.Voters())
	}
}
