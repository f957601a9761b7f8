package signer

import (
	"context"
	"time"

	"quinto/fsm"
	"quinto/plugins"
)

// Each edit writes its source, so a step that takes longer than the pause between two edits would lose
// to them for ever. A request that is decided again therefore holds the sources of its steps until it is
// answered, and other changes of these wait. That only saves conflicts: no decision depends on it.

const (
	// maxWait is how long a change waits for a step if its request has no deadline. With one, it keeps
	// 1/ownShare of its time for its own write, in case the step hangs.
	maxWait, ownShare = 10 * time.Second, 5
	// watchEvery is how often a step that waits for Autograph looks for an edit that has overtaken it.
	watchEvery = 50 * time.Millisecond
	// maxRestarts bounds how often one request gives up its calls of Autograph for that reason.
	maxRestarts = 3
)

// holder is what the plans of one request know of each other.
type holder struct {
	planned bool            // one of them has had a step
	waited  bool            // it waits only once
	until   context.Context // ends with the request and its holds; nil: it has none. With them it never waits
}

type holderKey struct{}

// holderOf returns nil outside a request.
func holderOf(ctx context.Context) *holder {
	known, ok := plugins.Recall(ctx, holderKey{})
	if !ok {
		plugins.Remember(ctx, holderKey{}, new(holder))
		known, _ = plugins.Recall(ctx, holderKey{})
	}
	h, _ := known.(*holder)
	return h
}

// beforeStep holds the source unless this is the request's first plan. It can return a *plugins.Deferred.
func (s *Signer) beforeStep(ctx context.Context, c *plugins.Change) error {
	const inThisPlan = Name + ".step"
	switch h := holderOf(ctx); {
	case h == nil:
	case h.until != nil:
		s.hold(ctx, c.Path)
	case h.planned && c.Memo[inThisPlan] == nil:
		return &plugins.Deferred{Work: func(ctx context.Context) error {
			s.hold(ctx, c.Path)
			return nil
		}}
	default:
		h.planned, c.Memo[inThisPlan] = true, true
	}
	return nil
}

// hold holds a source. A request's first call has to be in the Work of a Deferred, because only that
// context ends with the request.
func (s *Signer) hold(ctx context.Context, source fsm.Path) {
	h := holderOf(ctx)
	if h.until == nil {
		h.until = ctx
	}
	if until := h.until; until.Err() == nil {
		s.held.Store(source, until)
		context.AfterFunc(until, func() { s.held.CompareAndDelete(source, until) })
	}
}

// awaitEdit reports whether the records of a source change after a revision, before ctx ends. A hold does not
// stop an edit that is already decided.
func (s *Signer) awaitEdit(ctx context.Context, source fsm.Path, since fsm.Revision) (edited bool) {
	for !edited {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(watchEvery):
		}
		err := s.host.Read(func(v *fsm.View) error {
			l, err := v.List(source.Child("records"))
			edited = l.Revision > since
			return err
		})
		if err != nil { // the next plan meets it too
			return false
		}
	}
	return true
}

// awaitStep returns a *plugins.Deferred that waits, if another request holds the source.
func (s *Signer) awaitStep(ctx context.Context, source fsm.Path) error {
	until, held := s.held.Load(source)
	if !held {
		return nil
	}
	h := holderOf(ctx)
	if h == nil || h.waited || h.until != nil {
		return nil
	}
	return &plugins.Deferred{Work: func(ctx context.Context) error {
		h.waited = true
		patience := maxWait
		if end, ok := ctx.Deadline(); ok {
			patience = time.Until(end) / ownShare * (ownShare - 1)
		}
		wait, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		select {
		case <-until.(context.Context).Done():
		case <-wait.Done():
		}
		return nil
	}}
}
