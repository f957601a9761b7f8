package cluster

import (
	"bytes"
	"context"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/membership"
	"quinto/cluster/transport"
	"quinto/cluster/wire"
	"quinto/fsm"
)

// attacker is a removed node that has kept its certificate. It confirms whatever a follower asks a leader.
type attacker struct {
	*testNode
	cluster string
	answer  byte // to each connection
	trans   *raft.NetworkTransport
}

func (h *attacker) Hello(to string) *transport.Hello {
	return &transport.Hello{Cluster: h.cluster, From: "old", ID: "x", To: to}
}
func (h *attacker) Admit(transport.Channel, *transport.Hello) byte { return h.answer }
func (*attacker) Allows(*transport.Hello, transport.Call) bool     { return true }
func (*attacker) Trusts(string) bool                               { return true }
func (*attacker) Removed(string) bool                              { return false }
func (*attacker) ToldRemoved(string)                               {}

// besideAnAttacker returns a trio from which "old" was removed, before "the-secret" was written.
func besideAnAttacker(t *testing.T) (*secret, []*testNode, *attacker) {
	s := newSecret(t)
	nodes := steadyTrio(t, s)
	old := startNode(t, joining(t, s, "old", nodes[0]))
	ready(t, old)
	l := leaderOf(t, nodes...)
	change(t, l, membership.ActionRemove, "old")
	old.stop(t)
	mustPut(t, l, "the-secret")
	fillAMessage(t, l)
	c := joining(t, s, "old", l)
	n, err := openNode(&c)
	if err != nil {
		t.Fatal(err)
	}
	h := &attacker{testNode: n, cluster: l.members.ClusterID()}
	yes := func(context.Context, []byte) (transport.Status, []byte) { return transport.StatusOK, encodeNumber(1) }
	n.mux.Serve(h, transport.NewServer(n.ctx, h, map[transport.Call]transport.Handler{transport.CallBarrier: yes, transport.CallReadIndex: yes}, nil), nil)
	n.mux.Start()
	h.trans = raft.NewNetworkTransport(n.mux.RaftLayer(), 1, 3*time.Second, io.Discard)
	t.Cleanup(func() {
		n.client.Close()
		_, _, _ = h.trans.Close(), n.abandon(), n.store.Close()
	})
	return s, nodes, h
}

// joining returns the settings of a replica with TLS.
func joining(t *testing.T, s *secret, name string, to *testNode) Config {
	c := testConfig(t, name)
	c.GossipAddr, c.Join, c.Replica = freeAddr(t), []string{to.cfg.GossipAddr}, true
	s.protect(t, &c, io.Discard)
	return c
}

func (h *attacker) send(n *testNode, r *raft.AppendEntriesRequest) error {
	r.RPCHeader = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("old"), Addr: []byte(h.addr)}
	return h.trans.AppendEntries(raft.ServerID(n.cfg.Name), transport.RaftAddress(n.cfg.Name, n.ClusterAddr()), r, new(raft.AppendEntriesResponse))
}

// attack appends a configuration that names the attacker, and then asks for the log.
func (h *attacker) attack(t *testing.T, n *testNode) {
	index, term, _ := n.logEnd() // the call for the status tells as much
	next := n.raft.CurrentTerm() + 1
	config := raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: "old", Address: raft.ServerAddress(h.addr)}}})
	entries := []*raft.Log{{Index: index + 1, Term: next, Type: raft.LogConfiguration, Data: config}}
	if err := h.send(n, &raft.AppendEntriesRequest{Term: next, PrevLogEntry: index, PrevLogTerm: term, Entries: entries}); err != nil {
		t.Log("refused:", err)
		return
	}
	if within(15*time.Second, func() bool {
		_ = h.send(n, &raft.AppendEntriesRequest{Term: next})
		f, err := h.client.Call(t.Context(), n.cfg.Name, n.ClusterAddr(), transport.CallEntries, wire.Encode(&entriesRequest{1, index}))
		return err == nil && bytes.Contains(f.Payload, []byte("the-secret"))
	}) {
		t.Errorf("the removed node has read what was written after its removal; files are open to it: %v",
			n.members.Allows(&transport.Hello{Cluster: h.cluster, From: "old", Proven: true}, transport.CallFiles))
	}
}

// holds is like has, but does not need a node that is ready.
func holds(n *testNode, id string) bool {
	v, err := n.fsm.View()
	if err != nil {
		return false
	}
	defer v.Close()
	o, err := v.Get(fsm.Path("/buckets/" + id))
	return err == nil && o.Exists()
}

func TestARemovedNodeCannotLeadOneThatKnowsOfTheRemoval(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"new", "rebuilt"} {
		t.Run(kind, func(t *testing.T) {
			s, nodes, h := besideAnAttacker(t)
			l := leaderOf(t, nodes...)
			c := joining(t, s, "new", l)
			if kind == "rebuilt" {
				c = rebuild(t, others(l, nodes)[0], "old")
			}
			cut := sync.OnceFunc(func() {
				for _, o := range nodes {
					o.net.block(c.ClusterAddr, true)
				}
			})
			c.WrapLog = func(s raft.LogStore) raft.LogStore { return &afterFirstEntries{s, cut} }
			n, err := openNode(&c)
			if err != nil {
				t.Fatal(err)
			}
			for _, o := range nodes { // the leader is lost before it has answered a call
				n.net.block(o.ClusterAddr(), kind == "rebuilt")
			}
			if err := n.Start(); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { n.stop(t) })
			waitFor(t, "the secret", func() bool { return holds(n, "the-secret") })
			time.Sleep((membership.StaleLimit + 1) * c.HeartbeatTimeout)
			if !n.abstains() || n.members.NeverRemoved() || n.members.IsMember("old") {
				t.Fatal("it has caught up, or does not know of the removal")
			}
			h.attack(t, n)
		})
	}
}

// The connection is made while the node is empty, and used when it is ready.
func TestARemovedNodeCannotUseAnEarlyConnection(t *testing.T) {
	t.Parallel()
	_, nodes, h := besideAnAttacker(t)
	l := leaderOf(t, nodes...)
	c := rebuild(t, others(l, nodes)[0], "old")
	l.net.block(c.ClusterAddr, true)
	n := startNode(t, c)
	if err := h.send(n, &raft.AppendEntriesRequest{}); err != nil {
		t.Fatal(err)
	}
	l.net.block(c.ClusterAddr, false)
	ready(t, n)
	h.attack(t, n)
}

// The node has kept its files and its audit log, and would give them to the members of a forged log.
func TestARemovedNodeCannotLeadOneThatIsBeingRebuilt(t *testing.T) {
	t.Parallel()
	_, nodes, h := besideAnAttacker(t)
	l := leaderOf(t, nodes...)
	c := rebuild(t, others(l, nodes)[0])
	l.net.block(c.ClusterAddr, true)
	n := startNode(t, c)
	next := n.raft.CurrentTerm() + 1
	config := raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: "old", Address: raft.ServerAddress(h.addr)}}})
	entries := []*raft.Log{{Index: 1, Term: next, Type: raft.LogConfiguration, Data: config}}
	if h.send(n, &raft.AppendEntriesRequest{Term: next, LeaderCommitIndex: 1, Entries: entries}) == nil {
		t.Fatal("it has taken a log from the removed node")
	}
	l.net.block(c.ClusterAddr, false)
	ready(t, n)
	if d := n.ident.Get(); d.Members != nil {
		t.Errorf("the identity still has %v", d.Members)
	}
}

// The store keeps no log of its own. Like a crash, stop loses what it has not flushed.
func TestARemovalIsNotForgottenInACrash(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"plain", "rebuilt"} {
		t.Run(kind, func(t *testing.T) {
			_, nodes, h := besideAnAttacker(t)
			l := leaderOf(t, nodes...)
			n := others(l, nodes)[0]
			if kind == "rebuilt" {
				n = startNode(t, rebuild(t, n))
			}
			ready(t, n)
			within(10*time.Second, func() bool { return kind == "rebuilt" || n.store.Stats().Flushes > 0 })
			l.net.block(n.cfg.ClusterAddr, true)
			n.stop(t)
			n = startNode(t, n.cfg)
			if h.send(n, &raft.AppendEntriesRequest{Term: n.raft.CurrentTerm() + 1}) == nil {
				t.Error("the removed node leads it")
			}
		})
	}
}

// The node learns that the name is free right after its start.
func TestAFreedNameIsNotBarredAgainByACrash(t *testing.T) {
	t.Parallel()
	_, nodes, _ := besideAnAttacker(t)
	l := leaderOf(t, nodes...)
	n := others(l, nodes)[0]
	waitFor(t, "the removal on the disk", func() bool { return n.store.Stats().Flushes > 0 })
	change(t, l, membership.ActionDemote, n.cfg.Name) // a voter must not be away
	n.stop(t)
	change(t, l, membership.ActionForget, "old")
	n = openOnly(t, n.cfg)
	before := n.store.Stats().Flushes
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	ready(t, n)
	within(10*time.Second, func() bool { return n.store.Stats().Flushes > before })
	n.stop(t)
	n = openOnly(t, n.cfg)
	defer n.stop(t)
	if r, err := n.members.Removals(); err != nil || len(r.Barred) > 0 {
		t.Error(r, err)
	}
}
