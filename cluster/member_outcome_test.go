package cluster

import (
	"context"
	"errors"
	"strings"
	"testing"

	"quinto/cluster/membership"
	"quinto/cluster/transport"
)

// A removed node gets no answers, and its process ends two seconds later. If it waited for a leader
// that long, its command would be cut off without a result.
func TestRemovedNodeDoesNotWaitForALeader(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	l := leaderOf(t, nodes...)
	mustPut(t, l, "a")
	gone := others(l, nodes)[0]
	change(t, l, membership.ActionRemove, gone.cfg.Name)
	expectFailed(t, gone, transport.ErrRemoved)
	for _, n := range others(gone, nodes) { // no connection from before the removal is left
		n.crash(t)
	}
	ask := func(action membership.Action) (string, error) {
		ctx, cancel := context.WithTimeout(t.Context(), membership.LeaderWait)
		defer cancel()
		done, err := gone.ChangeMember(ctx, membership.Change{Action: action, Name: gone.cfg.Name}, nil)
		if ctx.Err() != nil {
			t.Errorf("%s waited for a leader", action)
		}
		return done, err
	}
	if _, err := ask(membership.ActionPromote); !errors.Is(err, transport.ErrRemoved) {
		t.Errorf("another change: %v", err)
	}
	if done, err := ask(membership.ActionRemove); err != nil || !strings.Contains(done, "the node that you asked") {
		t.Errorf("its own removal: %q, %v", done, err)
	}
}
