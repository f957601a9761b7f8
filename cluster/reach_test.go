package cluster

import (
	"strings"
	"testing"
)

// A firewall, or a DNS cache, hides the leader from both followers. They hear it, and each other.
func TestFollowersThatCannotCallTheLeaderAreOutOfRotation(t *testing.T) {
	t.Parallel()
	nodes := trio(t, keepLeader)
	l := leaderOf(t, nodes...)
	rest := others(l, nodes)
	for _, n := range rest {
		n.net.block(l.ClusterAddr(), true)
	}
	n := rest[0]
	waitFor(t, "both to know that neither is ready", func() bool {
		st := n.monitor.Status(rest[1].cfg.Name)
		return n.Ready() != nil && n.leaderStatus() == nil && st != nil && !st.Ready
	})
	if err := n.OutOfRotation(); err == nil || !strings.Contains(err.Error(), "cannot call the leader") {
		t.Errorf("out of rotation: %v; not ready: %v", err, n.Ready())
	}
}
