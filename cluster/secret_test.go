package cluster

import (
	"encoding/hex"
	"testing"

	"quinto/cluster/transport"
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
	from := transport.Hello{Cluster: n.members.ClusterID(), From: peer.cfg.Name, ID: peer.members.Hello("").ID, To: n.cfg.Name}
	for _, ch := range []transport.Channel{transport.ChannelRaft, transport.ChannelRPC} {
		if got, err := stranger(t, n.ClusterAddr(), nil, transport.EncodePreamble(ch, &from)); err == nil {
			t.Errorf("channel %d answers %v without a proof", ch, got)
		}
	}
	waitFor(t, "a line about strangers", func() bool { return log.has("did not prove this cluster's secret") })

	foreign := testConfig(t, "n9")
	foreign.GossipAddr, foreign.Join, foreign.Secret = freeAddr(t), []string{n.GossipAddr()}, []byte("theirs")
	outsider := startNode(t, foreign)
	if outsider.gossip.Join([]string{n.GossipAddr()}); outsider.gossip.JoinFailure() == "" || len(outsider.gossip.Peers()) > 0 {
		t.Error("a node with another secret is heard by gossip")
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
