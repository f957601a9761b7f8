package cluster

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/membership"
	"quinto/cluster/transport"
	"quinto/fsm"
)

// rebuild empties n. It treats the nodes in leaving as members that are only removed after that.
func rebuild(t *testing.T, n *testNode, leaving ...string) Config {
	t.Helper()
	var members []fsm.Member
	for _, name := range leaving {
		members = append(members, fsm.Member{Name: name})
	}
	for _, s := range n.members.Servers() {
		members = append(members, fsm.Member{Name: string(s.ID), Suffrage: membership.Suffrage(s)})
	}
	n.stop(t)
	if err := Rebuild(n.cfg, filepath.Join(n.cfg.DataDir, "state"), members); err != nil {
		t.Fatal(err)
	}
	return n.cfg
}

func within(d time.Duration, ok func() bool) bool {
	for end := time.Now().Add(d); !ok(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

// slowLog takes its time for each message, as a node does that has much to fetch.
type slowLog struct {
	raft.LogStore
	until <-chan struct{}
}

func (l *slowLog) StoreLogs(logs []*raft.Log) error {
	<-l.until
	return l.LogStore.StoreLogs(logs)
}

// Or the leader would need the vote of a node that needs a leader before it votes.
func TestAnAbstainingVoterIsNoPartOfTheMajorityThatIsLeft(t *testing.T) {
	t.Parallel()
	for _, action := range []membership.Action{membership.ActionDemote, membership.ActionRemove} {
		t.Run(string(action), func(t *testing.T) {
			nodes := trio(t, keepLeader)
			l := leaderOf(t, nodes...)
			fillAMessage(t, l)
			rest := others(l, nodes)
			c, slow := rebuild(t, rest[0]), make(chan struct{})
			release := sync.OnceFunc(func() { close(slow) })
			defer release()
			held := c
			held.WrapLog = func(s raft.LogStore) raft.LogStore { return &slowLog{s, slow} }
			n := startNode(t, held)
			waitFor(t, "its status", func() bool { _, err := l.monitor.Ask(t.Context(), c.Name, c.ClusterAddr); return err == nil })
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			_, err := l.ChangeMember(ctx, membership.Change{Action: action, Name: rest[1].cfg.Name}, nil)
			// The rebuilding node restarts before it is done.
			n.mux.Sever(true)
			release()
			n.stop(t)
			time.Sleep(2 * c.HeartbeatTimeout)
			n = startNode(t, c)
			// Raft pauses for up to 10 s after each message that fails, also for one that only took too long.
			if !within(time.Minute, func() bool { return n.Ready() == nil }) {
				t.Fatalf("all nodes run, as %v, %v and %v, but: %v", l.raft.State(), rest[1].raft.State(), n.raft.State(), n.Ready())
			}
			if !errors.Is(err, membership.ErrQuorum) {
				t.Errorf("not refused: %v", err)
			}
		})
	}
}

// halfRebuilt rebuilds nodes[0], and stops it when it has had the first message. It calls then just before.
func halfRebuilt(t *testing.T, nodes []*testNode, then func(n *testNode)) Config {
	c, rest := rebuild(t, nodes[0]), nodes[1:]
	know(rest)
	mustPut(t, leaderOf(t, rest...), "later")
	reach := func(can bool) {
		for _, n := range rest {
			n.net.block(c.ClusterAddr, !can)
		}
	}
	first, cut := c, sync.OnceFunc(func() { reach(false) })
	first.WrapLog = func(s raft.LogStore) raft.LogStore { return &afterFirstEntries{s, cut} }
	n := startNode(t, first)
	waitFor(t, "an old configuration", func() bool { return len(n.members.Servers()) > 0 })
	then(n)
	n.stop(t)
	reach(true)
	return c
}

func TestAHalfRebuiltFirstNodeIsOutOfRotation(t *testing.T) {
	t.Parallel()
	halfRebuilt(t, grown(t, func(*Config) {}), func(n *testNode) {
		if n.OutOfRotation() == nil {
			t.Errorf("it is in rotation, but: %v", n.Ready())
		}
	})
}

// With TLS, a node cuts the connections of strangers every five seconds.
func TestASlowSnapshotReachesANodeThatDoesNotKnowTheLeader(t *testing.T) {
	t.Parallel()
	s, log := newSecret(t), &lines{}
	nodes := grown(t, func(c *Config) {
		s.protect(t, c, log)
	})
	c, rest := halfRebuilt(t, nodes, func(*testNode) {}), nodes[1:]
	l := leaderOf(t, rest...)
	for i := range 8 {
		txn, noise := put(fmt.Sprint("noise", i)), make([]byte, 384<<10)
		_, _ = rand.Read(noise)
		txn.Ops[0].Data = fmt.Appendf(nil, `{"a":"%s"}`, base64.StdEncoding.EncodeToString(noise))
		mustCommit(t, l, txn)
	}
	sameState(t, rest...)
	for _, n := range rest {
		n.setTrailing(1)
		if err := n.raft.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
		n.net.lines.Store(c.ClusterAddr, 2*time.Millisecond) // about 9 s for the snapshot
	}
	ready(t, rest...)
	n := startNode(t, c)
	if !within(45*time.Second, func() bool { return n.Ready() == nil }) {
		t.Fatalf("%v; connections were cut: %v\n%s", n.Ready(), log.has("connection cut"), log)
	}
}

// as connects with the certificate of name.
func (s *secret) as(t *testing.T, name string, to *testNode, ch transport.Channel) (net.Conn, error) {
	pair, err := tls.LoadX509KeyPair(s.path(name+".pem"), s.path(name+".key"))
	if err != nil {
		t.Fatal(err)
	}
	conn, err := tls.Dial("tcp", to.ClusterAddr(), &tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true, NextProtos: []string{transport.ALPNProtocol}})
	if err != nil {
		return nil, err
	}
	t.Cleanup(func() { _ = conn.Close() })
	answer := make([]byte, 1)
	if _, err = conn.Write(transport.EncodePreamble(ch, &transport.Hello{Cluster: to.members.ClusterID(), From: name, ID: "x", To: to.cfg.Name})); err == nil {
		_, err = io.ReadFull(conn, answer)
	}
	if err == nil && answer[0] != transport.Welcome {
		err = fmt.Errorf("refused: %d", answer[0])
	} else if err == nil {
		_, err = transport.ReadPeerID(conn)
	}
	return conn, err
}

// rebuildingBesideRemoved returns a rebuilt node that no leader has reached yet. "old" has joined and was removed.
func rebuildingBesideRemoved(t *testing.T) (s *secret, n *testNode) {
	s = newSecret(t)
	nodes := secureTrio(t, s, io.Discard)
	c := joining(t, s, "old", nodes[0])
	old := startNode(t, c)
	ready(t, old)
	l := leaderOf(t, nodes...)
	change(t, l, membership.ActionRemove, "old")
	old.stop(t)
	sameState(t, nodes...)
	n = others(l, nodes)[0]
	rest := others(n, nodes)
	know(rest)
	c = rebuild(t, n, "old")
	for _, o := range rest {
		o.net.block(c.ClusterAddr, true)
	}
	n, err := openNode(&c)
	if err != nil {
		t.Fatal(err)
	}
	n.HandleRPC(func(context.Context, []byte) ([]byte, error) { return []byte("the audit log"), nil })
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.stop(t) })
	return s, n
}

func TestARebuildingNodeGivesARemovedOneNothing(t *testing.T) {
	t.Parallel()
	s, n := rebuildingBesideRemoved(t)
	g := transport.NewClient(func(context.Context, string, string) (net.Conn, error) {
		return s.as(t, "old", n, transport.ChannelRPC)
	})
	defer g.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	for _, kind := range []transport.Call{transport.CallRPC, transport.CallFiles} {
		if f, err := g.Call(ctx, n.cfg.Name, n.ClusterAddr(), kind, []byte("x")); err != nil || f.Status != transport.StatusUnknown {
			t.Errorf("call %d is served: %v, %q", kind, err, f.Payload)
		}
	}
}

// The node has kept its files and its audit log, but its first configuration names a node that has left.
func TestAHalfRebuiltNodeGivesARemovedOneNothing(t *testing.T) {
	t.Parallel()
	nodes := steadyTrio(t, newSecret(t))
	l := leaderOf(t, nodes...)
	fillAMessage(t, l)
	gone, old := others(l, nodes)[0], others(l, nodes)[1]
	change(t, l, membership.ActionDemote, old.cfg.Name) // so that the leader is a majority
	change(t, l, membership.ActionRemove, gone.cfg.Name)
	gone.stop(t)
	halfRebuilt(t, []*testNode{old, l}, func(n *testNode) {
		if !n.members.IsMember(gone.cfg.Name) {
			t.Fatal("it has learnt of the removal too early")
		}
		h := &transport.Hello{Cluster: l.members.ClusterID(), From: gone.cfg.Name, ID: "x", Proven: true}
		for _, call := range []transport.Call{transport.CallRPC, transport.CallFiles} {
			if n.members.Allows(h, call) {
				t.Errorf("call %d is served", call)
			}
		}
	})
}

// The leader still counts what the node had confirmed before it was emptied.
func TestARebuildWaitsForEntriesThatAreNotCommittedYet(t *testing.T) {
	t.Parallel()
	var seeds []string
	var nodes []*testNode
	for range 5 {
		seeds = append(seeds, freeAddr(t))
	}
	for i, addr := range seeds {
		c := testConfig(t, fmt.Sprint("n", i))
		c.GossipAddr, c.Join, c.Expect = addr, seeds, 5
		nodes = append(nodes, startNode(t, c))
	}
	know(nodes)
	ready(t, nodes...)
	l := leaderOf(t, nodes...)
	time.Sleep(time.Second) // for the leader's own entries
	rest := others(l, nodes)
	slow := func(n *testNode) { l.net.lines.Store(n.cfg.ClusterAddr, 20*time.Millisecond) } // only for large messages
	for _, n := range rest[1:] {
		slow(n)
	}
	before, acked := l.raft.LastIndex(), make(chan error, 1)
	go func() {
		txn := put("large")
		txn.Ops[0].Data = fmt.Appendf(nil, `{"a":"%0*d%0*d%0*d"}`, 900<<10, 0, 900<<10, 0, 900<<10, 0)
		_, err := l.Propose(t.Context(), txn)
		acked <- err
	}()
	waitFor(t, "one copy", func() bool { return rest[0].raft.LastIndex() > before })
	time.Sleep(200 * time.Millisecond)
	slow(rest[0])
	n := startNode(t, rebuild(t, rest[0]))
	if !within(5*time.Second, func() bool { return n.Ready() == nil }) {
		l.net.lines.Clear() // it waits for the entry
		ready(t, n)
		return
	}
	l.net.lines.Delete(rest[1].cfg.ClusterAddr)
	if err := <-acked; err != nil {
		t.Skip("nothing was acknowledged:", err)
	}
	l.mux.Sever(true)
	rest[1].mux.Sever(true)
	left := []*testNode{n, rest[2], rest[3]}
	if !has(t, leaderOf(t, left...), "large") {
		t.Error("an acknowledged write is lost with two nodes of five, after the rebuilt one was ready")
	}
}

func TestARebuildEndsOnAnIdleReplicaAndAfterARestart(t *testing.T) {
	t.Parallel()
	s := newSecret(t)
	nodes := grown(t, func(c *Config) {
		s.protect(t, c, io.Discard)
		keepLeader(c)
	})
	c := joining(t, s, "replica", nodes[1])
	r := startNode(t, c)
	ready(t, r)
	waitFor(t, "its membership", func() bool { return r.ident.Get().Stage == membership.StageMember })
	r = startNode(t, rebuild(t, r)) // a replica, in an idle cluster
	ready(t, r)
	c = halfRebuilt(t, nodes, func(*testNode) {}) // a restart in the middle, and another leader
	l := leaderOf(t, nodes[1:]...)
	change(t, l, membership.ActionTransfer, others(l, nodes[1:])[0].cfg.Name)
	nodes[0] = startNode(t, c)
	ready(t, nodes...)
	sameState(t, append(nodes, r)...)
}

// withRebuilding calls f with a leader, and a member that knows it but is still being rebuilt.
func withRebuilding(t *testing.T, f func(l, n *testNode)) {
	nodes := secureTrio(t, newSecret(t), io.Discard)
	l := leaderOf(t, nodes...)
	mustPut(t, l, "a")
	c := rebuild(t, others(l, nodes)[0])
	n, err := openNode(&c)
	if err != nil {
		t.Fatal(err)
	}
	n.HandleRPC(func(context.Context, []byte) ([]byte, error) { return nil, nil })
	n.net.block(l.ClusterAddr(), true) // it gets the log, but its rebuild does not end
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.stop(t) })
	waitFor(t, "the log", func() bool { return holds(n, "a") })
	waitFor(t, "its status", func() bool { _, err := l.monitor.Ask(t.Context(), c.Name, c.ClusterAddr); return err == nil })
	f(l, n)
}

func TestARefusalSaysThatTheNodeIsBeingRebuilt(t *testing.T) {
	t.Parallel()
	withRebuilding(t, func(l, n *testNode) {
		_, call := l.Call(t.Context(), n.cfg.Name, nil)
		_, hash := l.Hash(t.Context(), &fsm.Member{Name: n.cfg.Name, Cluster: n.ClusterAddr()}, 0)
		for _, err := range []error{call, hash} {
			if err == nil || !strings.Contains(err.Error(), "rebuilt") {
				t.Error(err)
			}
		}
	})
}

func TestTheArchiveWaitsForARebuildingNodeThatHasTheEntries(t *testing.T) {
	t.Parallel()
	withRebuilding(t, func(l, n *testNode) {
		if _, err := n.ownEntries(2, 3); err != nil {
			t.Fatal(err)
		}
		logs, answered, err := l.askEntries(t.Context(), n.cfg.Name, n.ClusterAddr(), 2, 3)
		if len(logs) == 0 && answered {
			t.Errorf("counts as proof that it lacks the entries: %v", err)
		}
	})
}
