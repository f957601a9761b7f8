package fairqueue

import (
	"context"
	"runtime"
	"time"
)

// Permit is the right to a slot. One goroutine uses it.
type Permit struct {
	who   Client
	at    *Queue // where it has a slot; nil: nowhere
	since time.Time
}

// Enter waits for a slot. The error is that of ctx. After an error there is no slot to leave.
func (s *Queue) Enter(ctx context.Context, who Client) (*Permit, error) {
	p := new(Permit)
	if err := p.Begin(ctx, s, who); err != nil {
		return nil, err
	}
	return p, nil
}

// Begin is Enter for a Permit that is part of another value and has no slot yet.
func (p *Permit) Begin(ctx context.Context, s *Queue, who Client) error {
	p.who = who
	return p.enter(ctx, s)
}

// Try takes a slot if one is free. Otherwise it returns nil.
func (s *Queue) Try(who Client) *Permit {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.free == 0 {
		return nil
	}
	s.free--
	return &Permit{who: who, at: s, since: s.now()}
}

func (p *Permit) enter(ctx context.Context, s *Queue) error {
	s.mu.Lock()
	if s.free > 0 {
		s.free--
		s.mu.Unlock()
		p.at, p.since = s, s.now()
		return nil
	}
	w := s.wait(p.who)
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
		// The slot came at the same moment, so the permit keeps it, and will leave it soon.
	}
	p.at, p.since = s, s.now()
	return nil
}

// Leave gives the slot to the next one. The time only counts as used if somebody is waiting,
// because otherwise nobody missed it. A second Leave does nothing.
func (p *Permit) Leave() {
	s := p.at
	if s == nil {
		return
	}
	p.at = nil
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all.Len() > 0 {
		s.charge(s.user(p.who), s.now().Sub(p.since))
	}
	s.pass()
}

// Rest leaves the slot while f waits for something, and then waits for a slot again. The
// error is that of ctx. After an error there is no slot to leave.
func (p *Permit) Rest(ctx context.Context, f func()) error {
	s := p.at
	p.Leave()
	f()
	if s == nil {
		return nil
	}
	return p.enter(ctx, s)
}

// Yield lets others go first. Long computations must call it now and then. After a Slice, the
// permit waits for a slot among the long ones. The error is that of ctx. After an error there is
// no slot to leave.
func (p *Permit) Yield(ctx context.Context) error {
	runtime.Gosched() // so that the log and short answers go first
	s := p.at
	if s == nil || s.now().Sub(p.since) < Slice {
		return nil
	}
	next := s.long
	if next == nil {
		if s.Waiting() == 0 {
			return nil
		}
		next = s
	}
	p.Leave()
	return p.enter(ctx, next)
}
