package cluster

import (
	"context"
	"errors"
	"fmt"

	"quinto/fsm"
)

// Expert answers the questions of other members about what only this node knows. Its context ends
// when the member stops waiting. The answer may have up to MaxCallBytes.
type Expert func(ctx context.Context, question []byte) ([]byte, error)

// HandleQuestions sets what answers Ask on this node. Call it before Start.
func (n *Node) HandleQuestions(e Expert) { n.expert = e }

// Ask asks the member called name, which can be this node, and returns the answer of its Expert.
// Errors: ErrNoMember, ErrRefused if the member runs an older program or its Expert returned an
// error, fsm.ErrNoLeader if the member does not answer, and fsm.ErrUnknownOutcome if it was asked
// but the answer was lost.
func (n *Node) Ask(ctx context.Context, name string, question []byte) ([]byte, error) {
	if name == n.cfg.Name {
		return n.expert(ctx, question)
	}
	return n.askMember(ctx, name, callQuestion, question)
}

// askMember makes a call that another member answers with answerOf.
func (n *Node) askMember(ctx context.Context, name string, kind callType, question []byte) ([]byte, error) {
	s, err := n.find(name)
	if err != nil {
		return nil, err
	}
	f, err := n.client.call(ctx, name, n.peerAddr(name, string(s.Address)), kind, question)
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

// serveQuestion answers Ask.
func (n *Node) serveQuestion(ctx context.Context, question []byte) (callStatusCode, []byte) {
	if n.expert == nil {
		return statusUnknown, nil
	}
	return answerOf(n.expert(ctx, question))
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
