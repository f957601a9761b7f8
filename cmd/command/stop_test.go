package command

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"quinto/fsm"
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

// beginCall makes a call that runs until the returned function is called, which returns its error.
func beginCall(t *testing.T, c *nodetest.Cluster, i int) (end func() error) {
	t.Helper()
	conn, err := node.Dial(t.Context(), c.Flags(i)[3])
	if err != nil {
		t.Fatal(err)
	}
	r, w := io.Pipe()
	t.Cleanup(func() { _, _ = w.Close(), conn.Close() })
	done := make(chan error, 1)
	go func() { done <- conn.Do(t.Context(), node.CallProfile, r, func(io.Reader) error { return nil }) }()
	// This is more than the socket holds, so the call has begun afterwards.
	if _, err := io.WriteString(w, strings.Repeat(" ", 512<<10)); err != nil {
		t.Fatal(err)
	}
	return func() error {
		_, _ = io.WriteString(w, `{"kind":"heap"}`) // done has the error
		_ = w.Close()
		return <-done
	}
}

// A long command used up the time that running requests have, and only then did another node lead.
func TestStopHandsOverWhileACommandRuns(t *testing.T) {
	t.Parallel()
	c := nodetest.Start(t, nodetest.Nodes(3), nodetest.Setting("quinto.shutdown_timeout_seconds", "3600"))
	leader := -1
	until(t, "a leader", func() bool {
		leader = slices.IndexFunc(c.Nodes, func(n *node.Node) bool { return n.Cluster().IsLeader() })
		return leader >= 0
	})
	end, closed := beginCall(t, c, leader), make(chan error, 1)
	go func() { closed <- c.Nodes[leader].Close() }()
	until(t, "the handover", func() bool { return !c.Nodes[leader].Cluster().IsLeader() })
	if err := errors.Join(end(), <-closed); err != nil {
		t.Error(err)
	}
}

// While it waited for a command, a node said that it was ready, and could get the leadership back.
func TestAStoppingNodeIsNotReadyForTheOthers(t *testing.T) {
	t.Parallel()
	c := nodetest.Start(t, nodetest.Nodes(3), nodetest.Setting("quinto.shutdown_timeout_seconds", "3600"))
	end, closed := beginCall(t, c, 0), make(chan error, 1)
	go func() { closed <- c.Nodes[0].Close() }()
	defer func() {
		if err := errors.Join(end(), <-closed); err != nil {
			t.Error(err)
		}
	}()
	until(t, "two ready nodes beside one that answers and is not", func() bool {
		members, _ := c.Nodes[1].Cluster().Members(t.Context())
		return len(members) == 3 && !slices.ContainsFunc(members, func(m fsm.Member) bool {
			return m.Started == 0 || m.Ready == (m.Name == c.Nodes[0].Cluster().Name())
		})
	})
}

func TestACommandThatIsCutOffDoesNotFailTheStop(t *testing.T) {
	t.Parallel()
	c := nodetest.Start(t, nodetest.Setting("quinto.shutdown_timeout_seconds", "1"))
	end := beginCall(t, c, 0)
	if c.Stop(0); end() == nil {
		t.Error("the command has an answer")
	}
}
