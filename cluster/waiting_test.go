package cluster

import (
	"bytes"
	"strings"
	"sync/atomic"
	"testing"

	"quinto/cluster/health"
	"quinto/internal/logging"
)

// tellsOf waits until n has an alarm about itself that contains all of parts.
func tellsOf(t *testing.T, n *testNode, parts ...string) {
	t.Helper()
	var got []health.Alarm
	waitFor(t, "an alarm with "+strings.Join(parts, " … "), func() bool {
		got = n.alarms()
		for _, a := range got {
			all := a.Node == n.cfg.Name
			for _, p := range parts {
				all = all && strings.Contains(a.Text, p)
			}
			if all {
				return true
			}
		}
		return false
	})
}

// A node that finds no cluster says why.
func TestNodeThatFindsNoClusterSaysWhy(t *testing.T) {
	t.Parallel()
	t.Run("no other node", func(t *testing.T) {
		c := testConfig(t, "alone")
		nowhere := freeAddr(t)
		c.GossipAddr, c.Join = freeAddr(t), []string{nowhere}
		n := startNode(t, c)
		tellsOf(t, n, "not a member of a cluster yet", "no node answers", nowhere, "refused")
	})
	t.Run("too few", func(t *testing.T) {
		c := testConfig(t, "first")
		c.GossipAddr, c.Expect = freeAddr(t), 3
		c.Join = []string{c.GossipAddr}
		tellsOf(t, startNode(t, c), "1 of 3 expected nodes seen")
	})
	t.Run("no node has --expect", func(t *testing.T) {
		c, d := testConfig(t, "a"), testConfig(t, "b")
		c.GossipAddr, d.GossipAddr = freeAddr(t), freeAddr(t)
		c.Join, d.Join = []string{d.GossipAddr}, []string{c.GossipAddr}
		n := startNode(t, c)
		startNode(t, d)
		tellsOf(t, n, "(b) do not belong to a cluster")
	})
	t.Run("a cluster is found", func(t *testing.T) {
		for _, n := range trio(t, nil) {
			waitFor(t, "the end of the alarm", func() bool { return n.members.Waiting() == "" })
		}
	})
}

// signalOn is a log that sets seen at the first line with text.
type signalOn struct {
	text string
	seen atomic.Bool
}

func (s *signalOn) Write(line []byte) (int, error) {
	s.seen.CompareAndSwap(false, bytes.Contains(line, []byte(s.text)))
	return len(line), nil
}

func TestMemberWithoutJoinWarnsOfASecondCluster(t *testing.T) {
	t.Parallel()
	log := &signalOn{text: "would found a second cluster"}
	first, second := testConfig(t, "a"), testConfig(t, "b")
	first.GossipAddr, first.Logger = freeAddr(t), logging.New(log, logging.Options{})
	second.GossipAddr, second.Join = freeAddr(t), []string{first.GossipAddr}
	ready(t, startNode(t, first))
	if log.seen.Load() {
		t.Error("a single node warns")
	}
	ready(t, startNode(t, second))
	waitFor(t, "the warning", log.seen.Load)
}
