package cluster

import (
	"context"
	"errors"
	"fmt"

	"quinto/cluster/transport"
	"quinto/fsm"
)

// RPCHandler answers the RPCs of other members about what only this node knows. Its context ends
// when the member stops waiting. The answer may have up to transport.MaxCallBytes.
type RPCHandler func(ctx context.Context, request []byte) ([]byte, error)

// HandleRPC sets what answers Call on this node. Call it before Start.
func (n *Node) HandleRPC(h RPCHandler) { n.rpcHandler = h }

// Call sends an RPC to the member called name, which can be this node, and returns the answer of
// its RPCHandler. Errors: membership.ErrNoMember, transport.ErrRefused if the member does not take
// the call or its RPCHandler returned an error, fsm.ErrNoLeader if the member does not answer, and
// fsm.ErrUnknownOutcome if it was asked but the answer was lost.
func (n *Node) Call(ctx context.Context, name string, request []byte) ([]byte, error) {
	if name == n.cfg.Name {
		return n.rpcHandler(ctx, request)
	}
	return n.askMember(ctx, name, transport.CallRPC, request)
}

// askMember makes a call that another member answers with answerOf.
func (n *Node) askMember(ctx context.Context, name string, kind transport.Call, request []byte) ([]byte, error) {
	s, err := n.members.Find(name)
	if err != nil {
		return nil, err
	}
	f, err := n.client.Call(ctx, name, n.members.PeerAddr(name, string(s.Address)), kind, request)
	switch {
	case errors.Is(err, transport.ErrUnsent):
		return nil, fmt.Errorf("%w: %q does not answer: %w", fsm.ErrNoLeader, name, err)
	case err != nil:
		return nil, fmt.Errorf("%w: %q: %w", fsm.ErrUnknownOutcome, name, err)
	case f.Status == transport.StatusUnknown:
		return nil, refusedBy(name)
	case f.Status == transport.StatusOverloaded:
		return nil, fmt.Errorf("%w: %q", fsm.ErrOverloaded, name)
	case f.Status != transport.StatusOK:
		return nil, fmt.Errorf("%w: %s: %s", transport.ErrRefused, name, f.Payload)
	}
	return f.Payload, nil
}

// refusedBy returns the error for transport.StatusUnknown from the member called name.
func refusedBy(name string) error {
	return fmt.Errorf("%w: %s is being rebuilt, does not know this node, or runs an older version", transport.ErrRefused, name)
}

// serveRPC answers Call.
func (n *Node) serveRPC(ctx context.Context, request []byte) (transport.Status, []byte) {
	if n.rpcHandler == nil {
		return transport.StatusUnknown, nil
	}
	return answerOf(n.rpcHandler(ctx, request))
}

func answerOf(answer []byte, err error) (transport.Status, []byte) {
	if err == nil && len(answer) > transport.MaxCallBytes {
		err = fmt.Errorf("%w: an answer of %d bytes", fsm.ErrTooLarge, len(answer))
	}
	if err != nil {
		return transport.StatusRefused, []byte(err.Error())
	}
	return transport.StatusOK, answer
}
