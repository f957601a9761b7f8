package cluster

import (
	"context"
	"errors"
	"fmt"

	"quinto/fsm"
)

// RPCHandler answers the RPCs of other members about what only this node knows. Its context ends
// when the member stops waiting. The answer may have up to MaxCallBytes.
type RPCHandler func(ctx context.Context, request []byte) ([]byte, error)

// HandleRPC sets what answers Call on this node. Call it before Start.
func (n *Node) HandleRPC(h RPCHandler) { n.rpcHandler = h }

// Call sends an RPC to the member called name, which can be this node, and returns the answer of
// its RPCHandler. Errors: ErrNoMember, ErrRefused if the member runs an older program or its
// RPCHandler returned an error, fsm.ErrNoLeader if the member does not answer, and
// fsm.ErrUnknownOutcome if it was asked but the answer was lost.
func (n *Node) Call(ctx context.Context, name string, request []byte) ([]byte, error) {
	if name == n.cfg.Name {
		return n.rpcHandler(ctx, request)
	}
	return n.askMember(ctx, name, callRPC, request)
}

// askMember makes a call that another member answers with answerOf.
func (n *Node) askMember(ctx context.Context, name string, kind callType, request []byte) ([]byte, error) {
	s, err := n.find(name)
	if err != nil {
		return nil, err
	}
	f, err := n.client.call(ctx, name, n.peerAddr(name, string(s.Address)), kind, request)
	switch {
	case errors.Is(err, errUnsent):
		return nil, fmt.Errorf("%w: %q does not answer: %w", fsm.ErrNoLeader, name, err)
	case err != nil:
		return nil, fmt.Errorf("%w: %q: %w", fsm.ErrUnknownOutcome, name, err)
	case f.status == statusUnknown:
		return nil, fmt.Errorf("%w: %s runs an older version", ErrRefused, name)
	case f.status == statusOverloaded:
		return nil, fmt.Errorf("%w: %q", fsm.ErrOverloaded, name)
	case f.status != statusOK:
		return nil, fmt.Errorf("%w: %s: %s", ErrRefused, name, f.payload)
	}
	return f.payload, nil
}

// serveRPC answers Call.
func (n *Node) serveRPC(ctx context.Context, request []byte) (callStatusCode, []byte) {
	if n.rpcHandler == nil {
		return statusUnknown, nil
	}
	return answerOf(n.rpcHandler(ctx, request))
}

func answerOf(answer []byte, err error) (callStatusCode, []byte) {
	if err == nil && len(answer) > MaxCallBytes {
		err = fmt.Errorf("%w: an answer of %d bytes", fsm.ErrTooLarge, len(answer))
	}
	if err != nil {
		return statusRefused, []byte(err.Error())
	}
	return statusOK, answer
}
