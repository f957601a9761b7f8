package cluster

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"quinto/cluster/membership"
	"quinto/cluster/transport"
	"quinto/fsm"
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

// A leader that loses its majority keeps the change in its log, and commits it when the majority is
// back. So the lack of a leader must not be reported as if nothing had been done.
func TestChangeThatLosesItsLeaderHasAnUnknownOutcome(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	l := leaderOf(t, nodes...)
	mustPut(t, l, "a")
	rest := others(l, nodes)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var before uint64
	demote := membership.Change{Action: membership.ActionDemote, Name: rest[0].cfg.Name, Force: true}
	_, err := l.ChangeMember(ctx, demote, func(step string) {
		if strings.HasPrefix(step, "asking") {
			rest[0].crash(t)
			rest[1].crash(t)
			before = l.raft.LastIndex()
		} else {
			time.AfterFunc(time.Second, cancel)
		}
	})
	logged := l.raft.LastIndex() > before // on a slow machine, l may step down first
	if unknown := errors.Is(err, fsm.ErrUnknownOutcome); err == nil || logged && !unknown {
		t.Errorf("the change is in the log: %v, error: %v", logged, err)
	}
}

// The first attempt is committed when the majority is back, but its repeat finds too few voters.
func TestRefusedRepeatOfAChangeHasAnUnknownOutcome(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	l := leaderOf(t, nodes...)
	mustPut(t, l, "a")
	gone, other := others(l, nodes)[0], others(l, nodes)[1]
	waitFor(t, "its id", func() bool { id, _ := l.members.KnownID(gone.cfg.Name); return id != "" })
	gone.crash(t)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	_, err := l.ChangeMember(ctx, membership.Change{Action: membership.ActionRemove, Name: gone.cfg.Name}, func(step string) {
		if strings.HasPrefix(step, "asking") {
			_ = other.raft.Shutdown().Error() // it still answers the check of the quorum
		} else {
			other.crash(t)
			startNode(t, gone.cfg)
		}
	})
	refused := errors.Is(err, membership.ErrQuorum) || errors.Is(err, fsm.ErrNoLeader)
	if refused && l.members.Removed(gone.ident.Get().ID) {
		t.Errorf("it is removed, but the error is: %v", err)
	}
}
