package cluster

import (
	"os"
	"testing"

	"quinto/cluster/membership"
	"quinto/cluster/transport"
)

// recovered recovers the stopped node of c, and starts it as usual.
func recovered(t *testing.T, c Config) *testNode {
	t.Helper()
	alone := c
	alone.Join, alone.Expect, alone.GossipAddr, alone.Recover = nil, 0, "", true
	n, _ := recoverNode(t, alone)
	n.stop(t)
	n = startNode(t, c)
	ready(t, n)
	return n
}

// The recovered node could only refuse the folders that it knew. Later ones had the higher term
// and a majority, so they cut off its log, with the writes that it had acknowledged.
func TestFoldersThatAreNewerThanARecoveredCopyStop(t *testing.T) {
	t.Parallel()
	nodes, disk := trio(t, nil), t.TempDir()
	first := nodes[0].cfg
	mustPut(t, leaderOf(t, nodes...), "shared")
	sameState(t, nodes...)
	nodes[0].stop(t)
	if err := os.CopyFS(disk, os.DirFS(first.DataDir)); err != nil {
		t.Fatal(err)
	}
	nodes[0] = startNode(t, first)
	ready(t, nodes...)
	late := testConfig(t, "late")
	late.GossipAddr, late.Join = freeAddr(t), []string{first.GossipAddr}
	nodes = append(nodes, startNode(t, late))
	ready(t, nodes[3])
	waitFor(t, "the late node knows that it votes", func() bool { return nodes[3].members.Voters() == 4 })
	late = nodes[3].cfg
	for _, n := range nodes {
		n.stop(t)
	}
	first.DataDir = disk
	n := recovered(t, first)
	mustPut(t, n, "new")
	expectFailed(t, startNode(t, late), transport.ErrRemoved)
	if mustPut(t, n, "newer"); !has(t, n, "new") {
		t.Error("the recovered node has lost a write")
	}
}

// Each of two recovered survivors has removed the other. Only the earlier attempt may be told so.
func TestAnEarlierRecoveryCannotStopALaterOne(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	mustPut(t, leaderOf(t, nodes...), "shared")
	sameState(t, nodes...)
	var attempts []*membership.Manager
	for _, n := range nodes {
		n.stop(t)
	}
	for _, n := range nodes[:2] {
		c := n.cfg
		c.Join, c.Expect, c.GossipAddr = nil, 0, ""
		attempts = append(attempts, recovered(t, c).members)
	}
	for _, ch := range []transport.Channel{transport.ChannelRaft, transport.ChannelRPC} {
		if got := attempts[0].Admit(ch, attempts[1].Hello("")); got != transport.RefuseCluster {
			t.Errorf("channel %d: the later attempt gets answer %d", ch, got)
		}
		if got := attempts[1].Admit(ch, attempts[0].Hello("")); got != transport.RefuseRemoved {
			t.Errorf("channel %d: the earlier attempt gets answer %d", ch, got)
		}
	}
}
