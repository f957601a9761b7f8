package resource

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"time"

	"quinto/api/admission"
	"quinto/api/plan"
	"quinto/api/protocol"
	"quinto/fsm"
	"quinto/plugins"
)

const (
	// MaxIdempotencyKeyBytes bounds the Idempotency-Key of a client.
	MaxIdempotencyKeyBytes = 256
	// outcomeWaits multiplies Timeouts.LeaderWait after the answer to a write was lost: a new
	// leader has to be elected and ready before it can say what became of the write.
	outcomeWaits = 3
	// retryPause is the shortest pause before a node is asked again. The longest is twice as long.
	retryPause = 25 * time.Millisecond
	// traceHeader takes a trace to the leader. The public port drops it, so no client can send it.
	traceHeader = "quinto-trace"
)

// write is a request that may write.
type write struct {
	*protocol.Request
	batch *protocol.Batch // nil: it is not a batch, or was not read yet
	size  admission.Size  // as far as earlier plans have shown it

	events  atomic.Pointer[[]plan.Event] // of the last plan, which may run in another goroutine
	applied bool                         // its transaction was applied
}

// checkKey refuses an Idempotency-Key that is too long.
func checkKey(r *protocol.Request) *protocol.Error {
	if len(r.Header["idempotency-key"]) <= MaxIdempotencyKeyBytes {
		return nil
	}
	return protocol.Invalid(protocol.FieldError{Location: "header", Name: "Idempotency-Key",
		Description: fmt.Sprintf("Longer than %d bytes", MaxIdempotencyKeyBytes)})
}

// submit answers a request that may write. The leader decides it: this node or another one. If it
// fails, it is sent again with the same id while there is time, so it has an effect at most once.
func (s *Service) submit(ctx context.Context, r *protocol.Request) *protocol.Response {
	if f := checkKey(r); f != nil {
		return s.refuse(ctx, f)
	}
	attempt := *r
	if len(r.ID) == fsm.RandomIDBytes {
		attempt.ID = fsm.NewRequestID([fsm.RandomIDBytes]byte(r.ID), s.node.Revision())
	}
	w := &write{Request: &attempt}
	noLeader, noLeaderBy := fsm.ErrNoLeader, time.Now().Add(s.cfg.Timeouts.LeaderWait)
	for {
		resp := s.writeOnce(ctx, w)
		switch resp.Outcome {
		case protocol.Done:
			// A sender who is turned away does not find his earlier attempt, which may have been done.
			if attempt.Retries > 0 && (resp.Status == http.StatusUnauthorized || resp.Status == http.StatusTooManyRequests) {
				return s.refuse(ctx, fsm.ErrUnknownOutcome)
			}
			return resp
		case protocol.Unknown:
			attempt.Retries, noLeader = attempt.Retries+1, fsm.ErrUnknownOutcome
			noLeaderBy = time.Now().Add(outcomeWaits * s.cfg.Timeouts.LeaderWait)
		case protocol.NotLeader:
			if time.Now().After(noLeaderBy) {
				return s.refuse(ctx, noLeader)
			}
		}
		select {
		case <-time.After(retryPause + rand.N(retryPause)):
		case <-ctx.Done():
			return s.refuse(ctx, noLeader)
		}
	}
}

// writeOnce decides on this node if it leads, and otherwise forwards the request to the leader.
func (s *Service) writeOnce(ctx context.Context, w *write) *protocol.Response {
	if s.node.IsLeader() {
		if resp := s.onLeader(ctx, w); resp.Outcome != protocol.NotLeader {
			return resp
		}
	}
	if w.Hop >= protocol.MaxHops {
		return &protocol.Response{Outcome: protocol.NotLeader}
	}
	forwarded := *w.Request
	forwarded.Hop, forwarded.Term = w.Hop+1, max(s.node.Term(), 1) // 0, as on a new node, would fit any
	span := s.tracer.Of(ctx).Call("forward")
	if span != nil {
		forwarded.Header = maps.Clone(w.Header)
		forwarded.Header[traceHeader] = span.Header()
	}
	answer, err := s.node.Forward(ctx, protocol.EncodeRequest(&forwarded))
	span.End(err != nil)
	if err != nil {
		return s.failed(ctx, w, err, fsm.ErrOverloaded, fsm.ErrTooLarge)
	}
	resp, err := protocol.DecodeResponse(answer)
	if err != nil {
		s.log.Error("answer of the leader", "error", err)
		return &protocol.Response{Outcome: protocol.Unknown}
	}
	if resp.Outcome == protocol.NotLeader && s.node.Term() > forwarded.Term && ctx.Err() == nil {
		return s.writeOnce(ctx, w) // it has waited for an election, and need not pause as well
	}
	return resp
}

// failed answers an error of the node. After the errors in harmless, nothing was done.
func (s *Service) failed(ctx context.Context, w *write, err error, harmless ...error) *protocol.Response {
	switch {
	case isAny(err, fsm.ErrNotLeader, fsm.ErrNoLeader):
		return &protocol.Response{Outcome: protocol.NotLeader}
	case isAny(err, harmless...):
		return s.notDone(ctx, w, err)
	}
	return &protocol.Response{Outcome: protocol.Unknown}
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// notDone answers an error after which this attempt has done nothing. An earlier attempt may have.
func (s *Service) notDone(ctx context.Context, w *write, err error) *protocol.Response {
	if w.Retries > 0 {
		return &protocol.Response{Outcome: protocol.Unknown}
	}
	return s.refuse(ctx, err)
}

// Serve answers a request that another node forwarded, on the leader. Request and answer are
// encoded.
func (s *Service) Serve(ctx context.Context, request []byte) (answer []byte) {
	defer s.survive(func(resp *protocol.Response) { answer = protocol.EncodeResponse(resp) })
	r, err := protocol.DecodeRequest(request)
	if err != nil {
		s.log.Error("forwarded request", "error", err)
		return protocol.EncodeResponse(s.answer(nil, err, 0))
	}
	r.Hop = max(r.Hop, protocol.MaxHops)
	w := &write{Request: r}
	if s.retries.note(r); s.checkFence(w) != nil { // before any slow work, which may use up a code
		return protocol.EncodeResponse(&protocol.Response{Outcome: protocol.NotLeader})
	}
	span := s.tracer.Continue(r.Header[traceHeader], "forwarded write")
	resp := s.onLeader(span.In(ctx), w)
	span.End(resp.Outcome != protocol.Done)
	return protocol.EncodeResponse(resp)
}

// survive turns a panic into a 500, which it gives to answer. Defer it wherever a request is handled
// outside the goroutines of the HTTP port: there, one request could end leader after leader.
func (s *Service) survive(answer func(*protocol.Response)) {
	if cause := recover(); cause != nil {
		answer(s.Error(fmt.Errorf("panic: %v\n%s", cause, debug.Stack())).Response())
	}
}

// onLeader decides a request on the leader, and proposes what it writes.
func (s *Service) onLeader(ctx context.Context, w *write) *protocol.Response {
	if plan.IsBatch(w.Request) && w.batch == nil {
		var err error
		if w.batch, err = s.readBatch(ctx, w.Request); errors.Is(err, fsm.ErrOverloaded) {
			return s.notDone(ctx, w, err)
		} else if err != nil {
			return s.refuse(ctx, err)
		}
	}
	resp, err := s.withSlowWork(ctx, w.Client, func(ctx context.Context) (*protocol.Response, *plugins.Deferred) {
		return s.decideLocked(ctx, w)
	})
	if err != nil {
		s.recordUnplanned(ctx, w.Request, nil, err)
		return s.notDone(ctx, w, err)
	}
	s.recordWrite(w, resp)
	return resp
}
