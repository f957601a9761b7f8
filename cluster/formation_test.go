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
