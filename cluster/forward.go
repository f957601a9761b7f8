package cluster

import (
	"context"
	"errors"
	"fmt"

	"quinto/cluster/membership"
	"quinto/cluster/transport"
	"quinto/fsm"
)

// Handler handles a forwarded request on the leader and returns the answer. It must not keep
// request. A nil answer means that this node does not lead and that nothing was done, so the caller
// can try another node.
type Handler func(ctx context.Context, request []byte) []byte

// Handle sets the function that Forward calls on the leader. Call it before Start.
func (n *Node) Handle(h func(ctx context.Context, request []byte) []byte) { n.handler = h }

// Forward sends a whole request to the leader and returns the answer of its handler. The request
// takes one hop and keeps the deadline of ctx, but at most ForwardTimeout. Forward waits for a
// leader for up to 2 s. On the leader itself it calls the handler directly.
//
// After fsm.ErrNoLeader, ErrOverloaded and ErrTooLarge nothing was done. After
// fsm.ErrUnknownOutcome something may have been done: send the request again only with the same
// request id.
func (n *Node) Forward(ctx context.Context, request []byte) ([]byte, error) {
	if len(request) > transport.MaxCallBytes {
		return nil, fmt.Errorf("%w: request of %d bytes", fsm.ErrTooLarge, len(request))
	}
	ctx, cancel := context.WithTimeout(ctx, n.cfg.ForwardTimeout)
	defer cancel()
	var answer []byte
	err := n.askLeader(ctx, func(ctx context.Context, l membership.Leader) error {
		if l.Self {
			if n.handler == nil {
				return fsm.ErrNotLeader
			}
			if answer = n.handler(ctx, request); answer == nil {
				return fsm.ErrNotLeader
			}
			return nil
		}
		f, err := n.client.Call(ctx, l.Name, l.Addr, transport.CallForward, request)
		switch {
		case errors.Is(err, fsm.ErrOverloaded): // a limit of this node
			return err
		case errors.Is(err, transport.ErrUnsent):
			return fmt.Errorf("%w: %w", fsm.ErrNotLeader, err)
		case err != nil:
			return fmt.Errorf("%w: %w", fsm.ErrUnknownOutcome, err)
		}
		answer = f.Payload
		return forwardStatus(f)
	})
	if err != nil {
		return nil, err
	}
	return answer, nil
}

func forwardStatus(f *transport.Frame) error {
	switch f.Status {
	case transport.StatusOK:
		return nil
	case transport.StatusOverloaded:
		return &fsm.Overload{Limit: string(f.Payload)}
	case transport.StatusNotLeader, transport.StatusUnknown: // the second: this node is not known as a member
		return fsm.ErrNotLeader
	default:
		return fmt.Errorf("%w: the leader says %q", fsm.ErrUnknownOutcome, f.Payload)
	}
}

// serveForward answers Forward. A node that does not lead never passes a request on. Otherwise two
// nodes that each take the other for the leader would send it back and forth.
func (n *Node) serveForward(ctx context.Context, request []byte) (transport.Status, []byte) {
	if !n.IsLeader() || n.handler == nil {
		return transport.StatusNotLeader, nil
	}
	answer := n.handler(ctx, request)
	if answer == nil {
		return transport.StatusNotLeader, nil
	}
	return transport.StatusOK, answer
}
