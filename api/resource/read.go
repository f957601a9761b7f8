package resource

import (
	"context"
	"errors"

	"quinto/api/plan"
	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/api/query"
	"quinto/fsm"
	"quinto/plugins"
)

// read answers a request, or a batch, that does not write.
func (s *Service) read(ctx context.Context, r *protocol.Request, b *protocol.Batch) *protocol.Response {
	fresh, err := s.freshnessFor(r)
	if err != nil {
		return s.refuse(ctx, err)
	}
	if b == nil && !r.Safe() { // an order: whether the sender may still give it is not a question for an old state
		fresh = freshness{}
	}
	if b != nil && fresh.Level != fsm.Linearizable && partWantsMore(r, b, fresh.Level) {
		fresh = freshness{}
	}
	if s.Local(r.Path) && fresh.header == nil {
		fresh.Level = fsm.Stale
	}
	resp, err := s.withSlowWork(ctx, r.Client, func(ctx context.Context) (*protocol.Response, *plugins.Deferred) {
		return s.readOnce(ctx, r, b, fresh)
	})
	switch {
	case err != nil:
		s.recordUnplanned(ctx, r, nil, err)
		return s.refuse(ctx, err)
	case resp == nil: // the view of the read is closed by now, so its memory is free during the write
		return s.submit(ctx, r)
	}
	return resp
}

// readOnce answers from one view. It returns no answer if slow work has to be done first, and
// neither answer nor work if the request has to write.
func (s *Service) readOnce(ctx context.Context, r *protocol.Request, b *protocol.Batch, fresh freshness) (*protocol.Response, *plugins.Deferred) {
	begun := s.meter.Now()
	span := s.tracer.Of(ctx).Child("view")
	v, err := s.view(ctx, r, b, fresh.Freshness)
	span.End(err != nil)
	if err != nil && r.Path == "/" && r.Header["quinto-max-staleness"] == "" { // the hello view needs no leader
		fresh.Level, fresh.header = fsm.Stale, stalenessHeader(s.node.Staleness())
		v, err = s.node.View(ctx, fresh.Freshness)
	}
	if err != nil {
		return s.refuse(ctx, err), nil
	}
	defer v.Close()
	if fresh.Revision > 0 { // a session that shows a revision
		if err := plan.CheckHistory(v, fresh.Revision); err != nil {
			return s.answer(nil, err, v.Revision()), nil
		}
	}
	history, err := historyFor(r, v)
	if err != nil {
		return s.refuse(ctx, err), nil
	}
	var p *plan.Plan
	var out *reply.Reply
	now := s.node.Now() // the time of the view: the turn can come much later
	if late := s.Compute(ctx, r, func(ctx context.Context) {
		defer s.tracer.Of(ctx).Child("read").End(false)
		p = s.Reader(ctx, v, now)
		out, err = p.Decide(r, b)
	}); late != nil {
		return s.answer(nil, late, v.Revision()), nil
	}
	if work := plan.SlowWork(err); work != nil {
		return nil, work
	}
	if errors.Is(err, plan.ErrWrites) {
		return nil, nil
	}
	s.MeasureStorage(begun, r)
	resp := s.answer(out, err, v.Revision())
	resp.Header = append(resp.Header, history...)
	resp.UserID, resp.PartUsers = p.Sender(), p.PartUsers()
	s.record(p.Events(r, resp.Status), "")
	resp.Header = append(resp.Header, fresh.header...)
	return resp, nil
}

// view returns the state for a read. In a session the client shows how much it has seen: a
// revision, or the times of lists. If this node is behind that, view waits a little. After that the
// state of the leader counts, even if it is older than what the client shows: then a list was
// deleted and created again.
func (s *Service) view(ctx context.Context, r *protocol.Request, b *protocol.Batch, f fsm.Freshness) (*fsm.View, error) {
	if f.Level != fsm.Session {
		return s.node.View(ctx, f)
	}
	wait, cancel := context.WithTimeout(ctx, s.cfg.Timeouts.SessionWait)
	defer cancel()
	seen := allSeen(r, b, s.node.Now(), &f)
	v, err := s.node.View(wait, f)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return s.node.View(ctx, fsm.Freshness{Level: fsm.Linearizable})
	}
	for err == nil {
		var has bool
		if has, err = s.hasSeen(ctx, v, seen); has {
			return v, nil
		}
		next := fsm.Freshness{Level: fsm.Session, Revision: v.Revision() + 1}
		v.Close()
		if err != nil {
			break
		}
		if v, err = s.node.View(wait, next); err != nil {
			return s.node.View(ctx, fsm.Freshness{Level: fsm.Linearizable})
		}
	}
	return nil, err
}

// seenTime is the time of a list that the client has seen, as a request or a part of a batch shows.
type seenTime struct {
	request *protocol.Request
	time    fsm.Timestamp
}

// allSeen returns the times that a request, or the parts of a batch, show. A batch is answered from
// one view, which has to be as fresh as each of its parts needs. It raises f to the revisions that
// page tokens show.
func allSeen(r *protocol.Request, b *protocol.Batch, now fsm.Timestamp, f *fsm.Freshness) (all []seenTime) {
	parts := []*protocol.Request{r}
	if b != nil {
		parts = nil
		for i := range b.Parts {
			if part, _, ok := b.Parts[i].Request(r); ok {
				parts = append(parts, part)
			}
		}
	}
	for _, part := range parts {
		if t, ok := seen(part, now, f); ok {
			all = append(all, seenTime{part, t})
		}
	}
	return all
}

// seen returns the latest time that a request shows. A page token also shows a revision, to which f
// is raised: a client that keeps the ETag of the first page would never learn of the changes in
// between if a later page came from an older state.
func seen(r *protocol.Request, now fsm.Timestamp, f *fsm.Freshness) (latest fsm.Timestamp, ok bool) {
	for _, name := range []string{"if-match", "if-none-match"} {
		if c, valid := protocol.ParseCondition(r.Header[name]); valid && c.Newest != 0 {
			latest, ok = max(latest, c.Newest), true
		}
	}
	if q, err := query.Parse(r.Query, query.Options{Now: int64(now), Groups: true}); err == nil {
		if t, shown := q.SeenTimestamp(); shown {
			latest, ok = max(latest, fsm.Timestamp(t)), true
		}
		if q.Token != nil {
			f.Revision = max(f.Revision, fsm.Revision(q.Token.Revision))
		}
	}
	return latest, ok
}

// hasSeen reports whether the lists in a view are as new as the client has seen them.
func (s *Service) hasSeen(ctx context.Context, v *fsm.View, seen []seenTime) (bool, error) {
	for _, t := range seen {
		list, ok, err := s.Reader(ctx, v, s.node.Now()).ListOf(t.request)
		if err != nil {
			return false, err
		}
		if !ok {
			continue
		}
		if l, err := v.List(list); err != nil || l.Timestamp < t.time {
			return false, err
		}
	}
	return true, nil
}
