package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/raft"

	"quinto/cluster/membership"
	"quinto/cluster/transport"
	"quinto/cluster/wire"
	"quinto/fsm"
	"quinto/internal/wait"
)

// ChangeMember makes the change c through the leader, whichever node that is, and returns a
// description of what was done. It waits for up to 30 s: a leader that is to be removed first hands
// over, and its successor does the rest. If say is not nil, it is called with the progress. A
// change that has already been made is not an error, so it is safe to repeat a call.
//
// After membership.ErrQuorum, membership.ErrNoMember, transport.ErrRefused and fsm.ErrNoLeader
// nothing was done. After fsm.ErrUnknownOutcome something may have been done.
func (n *Node) ChangeMember(ctx context.Context, c membership.Change, say func(string)) (string, error) {
	if say == nil {
		say = func(string) {}
	}
	ctx, cancel := context.WithTimeout(ctx, membership.ChangeTimeout)
	defer cancel()
	go func() { // a failed node is about to close, which would cut the answer off
		select {
		case <-n.Failed():
			cancel()
		case <-ctx.Done():
		}
	}()
	var done string
	told, outcome := false, fsm.ErrNoLeader
	for asked := ""; ; {
		err := n.askLeader(ctx, func(ctx context.Context, l membership.Leader) error {
			if l.Name != asked {
				asked = l.Name
				say("asking the leader, " + l.Name)
			}
			var err error
			if l.Self {
				done, err = n.members.Change(ctx, &c)
				return err
			}
			done, err = n.callChange(ctx, l, &c)
			return err
		})
		if err != nil && c.Action == membership.ActionRemove && c.Name == n.cfg.Name && errors.Is(n.health.Err(), transport.ErrRemoved) {
			// No member answers a removed node, but this one was told that it is removed.
			return fmt.Sprintf("removed %s, the node that you asked", c.Name), nil
		}
		if err != nil && ctx.Err() != nil && n.Err() != nil {
			return "", fmt.Errorf("%w: %w", fsm.ErrUnknownOutcome, n.Err())
		}
		if l, ok := n.members.CurrentLeader(); ok && errors.Is(err, fsm.ErrUnknownOutcome) &&
			c.Action == membership.ActionTransfer && l.Name != asked && cmp.Or(c.Name, l.Name) == l.Name {
			// A slow former leader has only oldLeaderGrace to answer, but this node sees the result.
			return l.Name + " leads", nil
		}
		again := errors.Is(err, fsm.ErrNoLeader) || // these can be repeated, because a change that was made already is not an error
			errors.Is(err, fsm.ErrUnknownOutcome) && c.Action != membership.ActionTransfer && ctx.Err() == nil
		if !again {
			if err != nil && errors.Is(outcome, fsm.ErrUnknownOutcome) { // only the repeat was refused
				return "", fmt.Errorf("%w: a second attempt failed: %s", outcome, err.Error())
			}
			return done, err
		}
		if errors.Is(err, fsm.ErrUnknownOutcome) { // it may be in a log, and a later leader commits it
			outcome = fsm.ErrUnknownOutcome
		}
		if ctx.Err() != nil {
			return "", fmt.Errorf("%w: less than a majority of the members answer", outcome)
		}
		if !told {
			told = true
			say("waiting for a leader")
		}
		wait.Sleep(ctx, retryMax)
	}
}

func (n *Node) callChange(ctx context.Context, l membership.Leader, c *membership.Change) (string, error) {
	f, err := n.client.Call(ctx, l.Name, l.Addr, transport.CallMember, wire.Encode(c))
	switch {
	case errors.Is(err, transport.ErrUnsent):
		return "", fmt.Errorf("%w: %w", fsm.ErrNotLeader, err)
	case err != nil:
		return "", fmt.Errorf("%w: %w", fsm.ErrUnknownOutcome, err)
	}
	text := string(f.Payload)
	switch f.Status {
	case transport.StatusOK:
		return text, nil
	case transport.StatusQuorum:
		return "", fmt.Errorf("%w: %s", membership.ErrQuorum, text)
	case transport.StatusNoMember:
		return "", fmt.Errorf("%w: %s", membership.ErrNoMember, text)
	case transport.StatusRefused:
		return "", fmt.Errorf("%w: %s", transport.ErrRefused, text)
	case transport.StatusUnknown:
		return "", fmt.Errorf("%w: the leader, %s, runs an older version", transport.ErrRefused, l.Name)
	default:
		return "", forwardStatus(f)
	}
}

// serveChange answers callChange.
func (n *Node) serveChange(ctx context.Context, payload []byte) (transport.Status, []byte) {
	c := new(membership.Change)
	if err := wire.Decode(payload, c); err != nil {
		return transport.StatusRefused, []byte(err.Error())
	}
	done, err := n.members.Change(ctx, c)
	text := func(kind error) []byte { return []byte(strings.TrimPrefix(err.Error(), kind.Error()+": ")) }
	switch {
	case err == nil:
		return transport.StatusOK, []byte(done)
	case errors.Is(err, fsm.ErrNotLeader):
		return transport.StatusNotLeader, nil
	case errors.Is(err, membership.ErrQuorum):
		return transport.StatusQuorum, text(membership.ErrQuorum)
	case errors.Is(err, membership.ErrNoMember):
		return transport.StatusNoMember, text(membership.ErrNoMember)
	case errors.Is(err, fsm.ErrUnknownOutcome):
		return transport.StatusFailed, []byte(err.Error())
	default:
		return transport.StatusRefused, text(transport.ErrRefused)
	}
}

// await waits for a change of Raft's configuration, but only until ctx ends.
func await(ctx context.Context, f raft.Future) error {
	done := make(chan error, 1)
	go func() { done <- f.Error() }()
	select {
	case err := <-done:
		if err != nil {
			return outcomeError(err)
		}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", fsm.ErrUnknownOutcome, ctx.Err())
	}
}

// KnownNodes returns the members as Raft knows them, and the former members whose names are still
// taken. It does not ask other nodes. Errors are those of the state.
func (n *Node) KnownNodes() (members, former []membership.KnownNode, err error) {
	return n.members.KnownNodes()
}
