package command

import (
	"strings"
	"testing"

	"quinto/node"
	"quinto/node/nodetest"
)

// The change used up all the time that running requests have, and the command got no answer.
func TestStopEndsAChangeThatWaitsForALeader(t *testing.T) {
	t.Parallel()
	c := nodetest.Start(t, nodetest.Nodes(3))
	c.Stop(1)
	c.Stop(2)
	until(t, "the loss of the leader", func() bool { _, known := c.Nodes[0].Cluster().Leader(); return !known })
	var out, errs output
	code := make(chan int, 1)
	go func() {
		code <- Main(t.Context(), append([]string{"cluster", "transfer"}, c.Flags(0)...), &out, &errs)
	}()
	until(t, "the change to wait", func() bool { return strings.Contains(errs.String(), "waiting for a leader") })
	c.Stop(0)
	if got := <-code; got != node.ChangeUnknown || !strings.Contains(errs.String(), "the node is stopping") {
		t.Errorf("exit %d: %s", got, errs.String())
	}
}
