package transport

import (
	"bufio"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"quinto/internal/wait"
)

// Handler serves one call. Its context ends at the caller's deadline or when the node stops.
type Handler func(ctx context.Context, payload []byte) (Status, []byte)

// Shortcut answers a call with StatusOK in the goroutine that reads the connection, so it must not
// wait for anything. If it returns false, the call goes to its Handler.
type Shortcut func(ctx context.Context, payload []byte) (answer []byte, ok bool)

// maxCallTime limits every call except CallHash, whatever deadline the caller gives.
const maxCallTime = time.Minute

// callsLimit is the name under which clients see the limits MaxCalls and MaxCallsBytes.
const callsLimit = "requests from other nodes"

// maxWaiting limits the idle goroutines that wait for a call. Each has a stack of a few KiB.
const maxWaiting = 128

// Server answers calls on the rpc channel. It serves a limited number at the same time.
type Server struct {
	ctx       context.Context
	handlers  map[Call]Handler
	shortcuts map[Call]Shortcut
	host      Host

	calls atomic.Int64
	bytes atomic.Int64
	wg    sync.WaitGroup

	// Goroutines that have served a call wait on next for another one. Their stacks have already
	// grown; for a write, growing a stack costs as much as hashing the data. If next is nil, no
	// goroutine waits.
	next    chan func()
	waiting atomic.Int64
}

// NewServer returns a Server that answers with handlers, as far as host allows, until ctx ends. A
// call that has a handler can also have a shortcut.
func NewServer(ctx context.Context, host Host, handlers map[Call]Handler, shortcuts map[Call]Shortcut) *Server {
	return &Server{ctx: ctx, host: host, handlers: handlers, shortcuts: shortcuts, next: make(chan func())}
}

// Calls returns how many calls are being served.
func (s *Server) Calls() int64 { return s.calls.Load() }

// Wait waits for the Server's goroutines, after its context has ended and its Mux is closed.
func (s *Server) Wait() { s.wg.Wait() }

// serve reads calls from conn until the connection ends.
func (s *Server) serve(conn net.Conn, h *Hello) {
	ctx := WithCaller(s.ctx, h)
	out, done := newWriter(conn), make(chan struct{})
	var writing sync.WaitGroup
	writing.Go(func() { out.run(done) })
	r := bufio.NewReaderSize(conn, 64<<10)
	for {
		f, err := readFrame(r, conn)
		if err != nil {
			break
		}
		handler := s.handlers[f.Kind]
		if f.Kind != CallJoin && !s.host.Allows(h, f.Kind) {
			handler = nil
		}
		s.accept(ctx, handler, f, out, done)
	}
	_ = conn.Close() // also ends the writer
	close(done)
	writing.Wait()
}

// accept starts the handler h for a call, or refuses the call at once. If h is nil, this node does
// not know the call, or does not allow it for this peer.
func (s *Server) accept(ctx context.Context, h Handler, f *Frame, out *writer, done <-chan struct{}) {
	answer := func(status Status, payload []byte) {
		b := EncodeFrame(&Frame{Kind: f.Kind, Status: status, ID: f.ID, Payload: payload})
		if out.writeDirect(b, &s.calls) {
			return
		}
		select {
		case out.queue <- b:
		case <-done: // the caller has gone
		}
	}
	size := int64(len(f.Payload))
	if h == nil {
		answer(StatusUnknown, nil)
		return
	}
	if shortcut := s.shortcuts[f.Kind]; shortcut != nil {
		if payload, ok := shortcut(ctx, f.Payload); ok {
			answer(StatusOK, payload)
			return
		}
	}
	calls, bytes := s.calls.Add(1), s.bytes.Add(size)
	if calls > MaxCalls || bytes > MaxCallsBytes {
		s.calls.Add(-1)
		s.bytes.Add(-size)
		answer(StatusOverloaded, []byte(callsLimit))
		return
	}
	s.run(func() {
		defer s.calls.Add(-1)
		defer s.bytes.Add(-size)
		longest := maxCallTime
		if f.Kind == CallHash {
			longest = HashTimeout
		}
		ctx, cancel := context.WithTimeout(ctx, min(time.Duration(f.Deadline)*time.Millisecond, longest))
		defer cancel()
		status, payload := h(ctx, f.Payload)
		if len(payload) > MaxCallBytes {
			status, payload = StatusFailed, []byte("the answer is too large for a call")
		}
		answer(status, payload)
	})
}

// run calls f in an idle goroutine or in a new one.
func (s *Server) run(f func()) {
	select {
	case s.next <- f:
	default:
		s.wg.Go(func() { s.work(f) })
	}
}

// work calls f, and then other functions, until the node stops or enough other goroutines are idle.
func (s *Server) work(f func()) {
	for {
		f()
		if s.next == nil {
			return
		}
		if s.waiting.Add(1) > maxWaiting {
			s.waiting.Add(-1)
			return
		}
		select {
		case f = <-s.next:
			s.waiting.Add(-1)
		case <-s.ctx.Done():
			return
		}
	}
}

// Drain waits until no calls are being served, or until ctx ends.
func (s *Server) Drain(ctx context.Context) {
	for s.calls.Load() > 0 && ctx.Err() == nil {
		wait.Sleep(ctx, 5*time.Millisecond)
	}
}

// peerKey is the context key for the node that makes a call.
type peerKey struct{}

// WithCaller returns the context for the calls of the node that has said h.
func WithCaller(ctx context.Context, h *Hello) context.Context {
	return context.WithValue(ctx, peerKey{}, h)
}

// Caller returns the node that made the call. It is zero if there is none.
func Caller(ctx context.Context) Hello {
	if h, ok := ctx.Value(peerKey{}).(*Hello); ok {
		return *h
	}
	return Hello{}
}
