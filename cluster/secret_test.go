package cluster

import (
	"encoding/hex"
	"errors"
	"io"
	"net"
	"testing"

	"quinto/fsm"
	"quinto/internal/logging"
)

// Without certificates, a stranger who can reach the cluster port gets nothing without the secret.
// Nor does a node talk to a stranger that listens on a member's address.
func TestStrangersNeedTheSecret(t *testing.T) {
	log := &lines{}
	nodes := trio(t, func(c *Config) {
		c.Secret, c.Logger = []byte("ours"), logging.New(log, logging.Options{})
	})
	ready(t, nodes...)
	n, peer := nodes[0], nodes[1]
	from := hello{Cluster: n.clusterID(), From: peer.cfg.Name, ID: peer.hello("").ID, To: n.cfg.Name}
	for _, ch := range []channel{channelRaft, channelRPC} {
		if got, err := stranger(t, n.ClusterAddr(), nil, encodePreamble(ch, &from)); err == nil {
			t.Errorf("channel %d answers %v without a proof", ch, got)
		}
	}
	waitFor(t, "a line about strangers", func() bool { return log.has("did not prove this cluster's secret") })

	guess := &mux{cfg: &Config{Secret: []byte("a guess")}, self: func(string) *hello { h := from; return &h }}
	c, err := net.Dial("tcp", n.ClusterAddr())
	if err != nil {
		t.Fatal(err)
	}
	if answer, err := guess.introduceSelf(c, channelRPC, n.cfg.Name); !errors.Is(err, errNoProof) {
		t.Errorf("a guessed secret: %v %v", answer, err)
	}
	_ = c.Close()

	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ln.Close() }()
	go func() { // on a member's address it accepts everyone
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			_, _, _ = readPreamble(c)
			_, _ = c.Write([]byte{welcome})
			_, _ = io.Copy(io.Discard, c)
			_ = c.Close()
		}
	}()
	if _, err := n.mux.dial(t.Context(), channelRPC, peer.cfg.Name, ln.Addr().String()); !errors.Is(err, errNoProof) {
		t.Errorf("a stranger on a member's address: %v", err)
	}

	foreign := testConfig(t, "n9")
	foreign.GossipAddr, foreign.Join, foreign.Secret = freeAddr(t), []string{n.GossipAddr()}, []byte("theirs")
	outsider := startNode(t, foreign)
	if _, err := outsider.gossip.list.Join([]string{n.GossipAddr()}); err == nil || len(outsider.gossip.peers()) > 0 {
		t.Errorf("a node with another secret is heard by gossip: %v", err)
	}
	waitFor(t, "why a stranger was refused", func() bool { return log.has("did not prove") })
	if members, err := n.Members(t.Context()); err != nil || len(members) != 3 {
		t.Errorf("%v %v", members, err)
	}
}

// A node of the older format is refused, and the log says why. The bytes are those that it sends.
func TestNodeOfAnOlderFormatIsRefused(t *testing.T) {
	log := &lines{}
	c := testConfig(t, "n2")
	c.Logger = logging.New(log, logging.Options{})
	n := startNode(t, c)
	ready(t, n)
	preamble, _ := hex.DecodeString("514e544f0102000d02633109026e31027531026e3247f7c5c6")
	if got, err := stranger(t, n.ClusterAddr(), nil, preamble); err == nil {
		t.Errorf("it gets the answer %v", got)
	}
	waitFor(t, "a line about it", func() bool { return log.has("peer speaks another version") })
	meta, _ := hex.DecodeString("0102753103613a3103683a31026331030109")
	if _, ok := decodeMeta("n1", meta); ok {
		t.Error("gossip takes it for a peer")
	}
}

// The hashes of a member come through the cluster port.
func TestHashOfMembers(t *testing.T) {
	nodes := trio(t, nil)
	revision := mustPut(t, leaderOf(t, nodes...), "a")
	members, err := nodes[0].Members(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var all []fsm.NodeHash
	waitFor(t, "all nodes to be at the same entry, because a new leader still writes its own", func() bool {
		all = nil
		for i := range members {
			h, err := nodes[0].Hash(t.Context(), &members[i], revision)
			if err != nil || h.Name != members[i].Name || h.Revision < revision || len(h.State) != 64 {
				t.Fatalf("%+v %v", h, err)
			}
			all = append(all, h)
		}
		return len(all) == 3 && all[0].Applied == all[1].Applied && all[0].Applied == all[2].Applied
	})
	if all[0].Full != all[1].Full || all[0].Full != all[2].Full {
		t.Errorf("the nodes differ: %+v", all)
	}
}
