package cluster

import (
	"strings"
	"testing"

	"quinto/cluster/membership"
	"quinto/cluster/transport"
	"quinto/cluster/wire"
)

// A leader that is cut off can have a new node in its own configuration, but not in a committed
// one. It must not tell the node that it was admitted. The node would stop asking and wait forever.
func TestJoinNeedsACommittedConfiguration(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	l := leaderOf(t, nodes...)
	rest := others(l, nodes)
	setSettings(t, l, "node/n3", "x")
	isolate(l, rest, true)
	r := membership.JoinRequest{Name: "n3", ID: "x", Addr: freeAddr(t), Level: 1, Empty: true}
	answers := make(chan transport.Status, 2)
	for range cap(answers) { // the second attempt finds the configuration that the first one left behind
		go func() {
			status, _ := l.members.ServeJoin(t.Context(), wire.Encode(&r))
			answers <- status
		}()
	}
	for range cap(answers) {
		if status := <-answers; status == transport.StatusOK {
			t.Error("admitted by a leader that is cut off")
		}
	}
	next := leaderOf(t, rest...)
	mustPut(t, next, "a")
	isolate(l, rest, false)
	sameState(t, nodes...)
	waitFor(t, "a configuration without the node", func() bool {
		for _, n := range nodes {
			if strings.Contains(memberList(n), "n3") {
				return false
			}
		}
		return true
	})
}
