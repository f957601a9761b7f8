package cluster

import (
	"slices"
	"testing"
	"time"

	"quinto/cluster/membership"
)

// withReplica starts a single voter and a read replica, whose settings change can alter.
func withReplica(t *testing.T, change func(*Config)) (leader, replica *testNode) {
	a, b := testConfig(t, "voter"), testConfig(t, "replica")
	for _, c := range []*Config{&a, &b} {
		c.GossipAddr, c.ExchangeInterval, c.Zone = freeAddr(t), 100*time.Millisecond, "eu"
	}
	if b.Replica, b.Join = true, []string{a.GossipAddr}; change != nil {
		change(&b)
	}
	leader, replica = startNode(t, a), startNode(t, b)
	ready(t, leader, replica)
	return leader, replica
}

func TestReplicaGetsNoVoteUntilItIsPromoted(t *testing.T) {
	t.Parallel()
	l, replica := withReplica(t, nil)
	time.Sleep(10 * l.cfg.PromoteAfter)
	if l.members.Voters() != 1 || !l.HasReplicas() || !replica.Metrics().Replica {
		t.Fatalf("%+v", l.members.Servers())
	}
	waitFor(t, "its zone", func() bool { return slices.Equal(replica.Neighbours(), []string{"voter", "replica"}) })
	waitFor(t, "the vote", func() bool {
		_, err := l.ChangeMember(t.Context(), membership.Change{Action: membership.ActionPromote, Name: "replica"}, nil)
		return err == nil
	})
	waitFor(t, "an alarm", func() bool { return hasAlarm(t, l, "replica", "although quinto.replica") })
}

func TestLeadershipMovesToTheBestZoneThatIsLeft(t *testing.T) {
	t.Parallel()
	nodes := trio(t, func(c *Config) {
		c.Zone, c.LeaderZones = c.Name, []string{"n2", "n1"}
		c.PreferAfter, c.ExchangeInterval = 300*time.Millisecond, 100*time.Millisecond
	})
	waitFor(t, "the best zone to lead", nodes[2].IsLeader)
	nodes[2].crash(t)
	waitFor(t, "the second zone to lead", nodes[1].IsLeader)
}

func TestReplicaBesideAMinorityLeavesTheRotation(t *testing.T) {
	t.Parallel()
	nodes, c := trio(t, nil), testConfig(t, "replica")
	c.GossipAddr, c.Join, c.Replica = freeAddr(t), nodes[0].cfg.Join, true
	replica := startNode(t, c)
	ready(t, replica)
	isolate(replica, nodes[1:], true)
	isolate(nodes[0], nodes[1:], true)
	waitFor(t, "it to hear only one", func() bool { return replica.tooStale() && !replica.monitor.HeardMajority() })
	if replica.OutOfRotation() == nil {
		t.Error("it stays in use")
	}
}
