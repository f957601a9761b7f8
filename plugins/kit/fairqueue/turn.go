package fairqueue

import (
	"context"
	"runtime"
	"time"
)

// Turn is the right to a slot. One goroutine uses it.
type Turn struct {
	who   Who
	at    *Queue // where it has a slot; nil: nowhere
	since time.Time
}

// Enter waits for a slot. The error is that of ctx. After an error there is no slot to leave.
func (s *Queue) Enter(ctx context.Context, who Who) (*Turn, error) {
	t := new(Turn)
	if err := t.Begin(ctx, s, who); err != nil {
		return nil, err
	}
	return t, nil
}

// Begin is Enter for a Turn that is part of another value and has no slot yet.
func (t *Turn) Begin(ctx context.Context, s *Queue, who Who) error {
	t.who = who
	return t.enter(ctx, s)
}

// Try takes a slot if one is free. Otherwise it returns nil.
func (s *Queue) Try(who Who) *Turn {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.free == 0 {
		return nil
	}
	s.free--
	return &Turn{who: who, at: s, since: s.now()}
}

func (t *Turn) enter(ctx context.Context, s *Queue) error {
	s.mu.Lock()
	if s.free > 0 {
		s.free--
		s.mu.Unlock()
		t.at, t.since = s, s.now()
		return nil
	}
	w := s.wait(t.who)
	s.mu.Unlock()
	select {
	case <-w.ready:
	case <-ctx.Done():
		s.mu.Lock()
		gone := s.take(w)
		s.mu.Unlock()
		if gone {
			return ctx.Err()
		}
		// The slot came at the same moment, so the turn keeps it, and will leave it soon.
	}
	t.at, t.since = s, s.now()
	return nil
}

// Leave gives the slot to the next one. The time only counts as used if somebody is waiting,
// because otherwise nobody missed it. A second Leave does nothing.
func (t *Turn) Leave() {
	s := t.at
	if s == nil {
		return
	}
	t.at = nil
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all.Len() > 0 {
		s.charge(s.user(t.who), s.now().Sub(t.since))
	}
	s.pass()
}

// Rest leaves the slot while f waits for something, and then waits for a slot again. The
// error is that of ctx. After an error there is no slot to leave.
func (t *Turn) Rest(ctx context.Context, f func()) error {
	s := t.at
	t.Leave()
	f()
	if s == nil {
		return nil
	}
	return t.enter(ctx, s)
}

// Yield lets others go first. Long computations must call it now and then. After a Slice, the
// turn waits for a slot among the long ones. The error is that of ctx. After an error there is
// no slot to leave.
func (t *Turn) Yield(ctx context.Context) error {
	runtime.Gosched() // so that the log and short answers go first
	s := t.at
	if s == nil || s.now().Sub(t.since) < Slice {
		return nil
	}
	next := s.long
	if next == nil {
		if s.Waiting() == 0 {
			return nil
		}
		next = s
	}
	t.Leave()
	return t.enter(ctx, next)
}
