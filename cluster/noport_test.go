package cluster

import (
	"errors"
	"strings"
	"testing"

	"quinto/cluster/transport"
)

// A single node opens a port only when it is told to. In this way it can grow into a cluster of
// two.
func TestSingleNodeOpensNoPort(t *testing.T) {
	t.Parallel()
	c := testConfig(t, "n0")
	addr := c.ClusterAddr
	c.ClusterAddr = ""
	for _, id := range []string{"a", "b"} { // start it twice
		n := startNodeOnce(t, c)
		if n.mux.Addr() != transport.NoPort || n.ClusterAddr() != "" {
			t.Errorf("it listens on %v", n.mux.Addr())
		}
		mustPut(t, n, id)
		members, err := n.Members(t.Context())
		if err != nil || len(members) != 1 || members[0].Cluster != "" || !members[0].Ready {
			t.Errorf("%+v %v", members, err)
		}
		n.stop(t)
	}
	c.GossipAddr = freeAddr(t)
	if _, err := openNode(&c); !errors.Is(err, ErrConfig) {
		t.Errorf("gossip without a cluster port: %v", err)
	}
	c.ClusterAddr = addr
	n := startNodeOnce(t, c)
	second := testConfig(t, "n1")
	second.GossipAddr, second.Join = freeAddr(t), []string{c.GossipAddr}
	joined := startNode(t, second)
	ready(t, joined)
	if !has(t, joined, "a") || !has(t, joined, "b") {
		t.Error("the second node lacks what the first one had")
	}
	n.stop(t)
	c.ClusterAddr, c.GossipAddr = "", ""
	if _, err := tryNode(t, c); !errors.Is(err, ErrConfig) || !strings.Contains(err.Error(), "a cluster of several nodes (n0, n1)") {
		t.Errorf("a member of a cluster of two, without a port: %v", err)
	}
}

// startNodeOnce is startNode for a node that the test stops itself.
func startNodeOnce(t *testing.T, c Config) *testNode {
	t.Helper()
	n, err := tryNode(t, c)
	if err != nil {
		t.Fatal(err)
	}
	ready(t, n)
	return n
}
