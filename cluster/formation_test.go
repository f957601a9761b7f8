package cluster

import (
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"quinto/cluster/membership"
	"quinto/fsm"
)

func TestLateInitialMemberJoinsTheOthers(t *testing.T) {
	var nodes []*testNode
	var seeds []string
	for i := range 3 {
		c := testConfig(t, fmt.Sprintf("n%d", i))
		c.GossipAddr = freeAddr(t)
		seeds = append(seeds, c.GossipAddr)
		c.Join, c.Expect = []string{seeds[0]}, 4 // never reached, so no node starts a cluster by itself
		nodes = append(nodes, startNode(t, c))
	}
	var set []membership.InitialMember
	for _, n := range nodes {
		set = append(set, n.members.InitialMember())
	}
	if err := nodes[0].members.Bootstrap(set); err != nil {
		t.Fatal(err)
	}
	ready(t, nodes...)
	mustPut(t, leaderOf(t, nodes...), "a")
	sameState(t, nodes...)
}

func TestClusterRestartsWithAllAddressesChanged(t *testing.T) {
	t.Parallel()
	if raceDetector {
		t.Skip("a data race in the raft library, see raceDetector")
	}
	t.Run("plaintext", func(t *testing.T) { restartElsewhere(t, trio(t, nil)) })
	t.Run("TLS", func(t *testing.T) { restartElsewhere(t, secureTrio(t, newSecret(t), io.Discard)) })
}

func restartElsewhere(t *testing.T, nodes []*testNode) {
	mustPut(t, leaderOf(t, nodes...), "a")
	configs := make([]Config, 3)
	var seeds []string
	for i, n := range nodes {
		configs[i] = n.cfg
		n.stop(t)
		configs[i].ClusterAddr, configs[i].GossipAddr = freeAddr(t), freeAddr(t)
		seeds = append(seeds, configs[i].GossipAddr)
	}
	for i, c := range configs {
		c.Join = seeds
		nodes[i] = startNode(t, c)
	}
	know(nodes)
	ready(t, nodes...)
	l := leaderOf(t, nodes...)
	mustPut(t, l, "b")
	for _, n := range nodes {
		if !has(t, n, "a") || !has(t, n, "b") {
			t.Errorf("%s lacks a write", n.cfg.Name)
		}
	}
	waitFor(t, "the configuration to follow", func() bool {
		for _, s := range l.members.Servers() {
			if !slices.ContainsFunc(configs, func(c Config) bool { return c.ClusterAddr == string(s.Address) }) {
				return false
			}
		}
		return true
	})
}

func TestHaltedLeaderHandsOver(t *testing.T) {
	nodes := trio(t, nil)
	l := leaderOf(t, nodes...)
	mustPut(t, l, "a")
	l.health.Halt(fmt.Errorf("%w: for a test", fsm.ErrHalted))
	begin := time.Now()
	next := leaderOf(t, others(l, nodes)...)
	mustPut(t, next, "b")
	t.Logf("handed over after %s", time.Since(begin))
	if l.IsLeader() || l.Ready() == nil {
		t.Error("the halted node is still in service")
	}
	select {
	case <-l.Failed():
	default:
		t.Error("the halted node does not report why")
	}
}

// Addresses get reused, and Raft refuses a configuration that has one twice.
func TestNodesTakeEachOthersAddresses(t *testing.T) {
	t.Parallel()
	if raceDetector {
		t.Skip("a data race in the raft library, see raceDetector")
	}
	for name, running := range map[string]int{"all": 3, "one stays away": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			old := trio(t, nil)
			sameState(t, old...)
			for _, n := range old {
				n.stop(t)
			}
			var nodes []*testNode
			for i := range running {
				c := old[i].cfg
				c.ClusterAddr = old[(i+1)%3].cfg.ClusterAddr
				nodes = append(nodes, startNode(t, c))
			}
			c := testConfig(t, "x")
			c.GossipAddr, c.Join = freeAddr(t), old[0].cfg.Join
			if x := startNode(t, c); !within(30*time.Second, func() bool { return x.Ready() == nil }) {
				t.Error("a new node:", x.Ready())
			}
			for i, n := range nodes {
				var known []membership.KnownNode
				if !within(10*time.Second, func() bool { known, _, _ = n.KnownNodes(); return known[i].Cluster == n.cfg.ClusterAddr }) {
					t.Errorf("it is at %s, not at %v", n.cfg.ClusterAddr, known[i])
				}
			}
		})
	}
}
