package resource

import (
	"cmp"
	"context"
	"net/http"

	"quinto/api/attach/links"
	"quinto/api/plan"
	"quinto/api/protocol"
	"quinto/fsm"
	"quinto/plugins"
)

// ConfirmFile makes sure, on the leader, that a file of the store is safe enough for a record to name
// it. That holds until release is called. Its errors are those of package fsm, or a
// *plugins.Unavailable.
type ConfirmFile func(ctx context.Context, name string, size int64) (release func(), err error)

// UseFiles lets the Service take uploads. Call it before the first request.
func (s *Service) UseFiles(confirm ConfirmFile) { s.confirmFile = confirm }

// holdFile confirms the file of an upload. Without release, it returns the answer.
func (s *Service) holdFile(ctx context.Context, w *write) (release func(), _ *protocol.Response) {
	if s.confirmFile == nil {
		return nil, s.notDone(ctx, w, &plugins.Unavailable{Message: "The leader does not have the plugin for attachments."})
	}
	release, err := s.confirmFile(ctx, w.Upload.File, w.Upload.Size)
	switch {
	case isAny(err, fsm.ErrNotLeader, fsm.ErrNoLeader):
		return nil, &protocol.Response{Outcome: protocol.NotLeader}
	case err != nil:
		return nil, s.notDone(ctx, w, err)
	}
	return release, nil
}

// CheckUpload decides the POST of an attachment before its body is read, as a linearizable read. It
// returns what may be sent, or the refusal, without the headers of CORS. It promises nothing: Do
// decides everything again, once r has its Upload.
func (s *Service) CheckUpload(ctx context.Context, r *protocol.Request) (allowed *plan.Allowance, refusal *protocol.Response) {
	if f := cmp.Or(s.Refuse(r), checkKey(r)); f != nil {
		return nil, s.refuse(ctx, f)
	}
	refusal = s.look(ctx, r, fsm.Freshness{}, func(p *plan.Plan, v *fsm.View) error {
		who, err := p.Identify(r)
		var done *fsm.StoredRequest
		if err == nil && r.Header["idempotency-key"] != "" {
			done, err = v.Request(requestID(r, who))
		}
		if err == nil {
			allowed, err = p.Allow(r, done != nil)
		}
		return err
	})
	return allowed, refusal
}

// Submit is Do for a request that has its Upload, without the headers of CORS.
func (s *Service) Submit(ctx context.Context, r *protocol.Request) *protocol.Response {
	return s.do(ctx, r)
}

// FindResumable returns an unfinished upload of the user to the record of allowed, or
// plan.ErrNoResumable. It is as fresh as the CheckUpload that allowed is from.
func (s *Service) FindResumable(ctx context.Context, allowed *plan.Allowance, id string, withPieces bool) (u *links.Resumable, pieces []links.Piece, err error) {
	v, err := s.node.View(ctx, fsm.Freshness{Level: fsm.Stale})
	if err != nil {
		return nil, nil, err
	}
	defer v.Close()
	if u, err = links.ResumableFor(v, allowed.User, allowed.Record); !u.Is(id, s.node.Now()) {
		return nil, nil, cmp.Or[error](err, plan.ErrNoResumable)
	}
	if withPieces && u.Offset == u.Size && u.Joins < plan.MaxJoins { // otherwise they cannot be joined
		pieces, err = u.ReadPieces(v)
	}
	return u, pieces, err
}

// FindFile returns the file at a location for a download, or the refusal, without the headers of
// CORS. signed says that the request has proved its right in another way. It is as fresh as any read,
// but a file that needs no permission is also found while there is no leader.
func (s *Service) FindFile(ctx context.Context, r *protocol.Request, location string, signed bool) (row *links.Row, refusal *protocol.Response) {
	fresh, err := s.freshnessFor(r)
	if err != nil {
		return nil, s.refuse(ctx, err)
	}
	open := signed || s.cfg.Attachments.Public()
	find := func(p *plan.Plan, v *fsm.View) error {
		needed, err := v.Setting(links.PrivateSetting) // other nodes may have other settings
		if err != nil {
			return err
		}
		private := needed != nil || !s.cfg.Attachments.Public()
		open = signed || !private
		if row, err = p.File(r, location, open); err == nil {
			row.Private, err = private && !row.Published, row.ReadContent(v)
		}
		return err
	}
	switch refusal = s.look(ctx, r, fresh.Freshness, find); {
	case refusal == nil:
	case refusal.Status == http.StatusNotFound && fresh.Level != fsm.Linearizable: // a cache might keep the 404
		refusal = s.look(ctx, r, fsm.Freshness{}, find)
	case r.Header["quinto-max-staleness"] != "": // so an old state will not do
	case refusal.Status == http.StatusServiceUnavailable && open && s.look(ctx, r, fsm.Freshness{Level: fsm.Stale}, find) == nil:
		refusal = nil
	}
	return row, refusal
}

// look calls f with a plan that is never proposed, when it is the turn of the sender of r. It returns
// the answer to an error; nil: there was none.
func (s *Service) look(ctx context.Context, r *protocol.Request, fresh fsm.Freshness, f func(*plan.Plan, *fsm.View) error) *protocol.Response {
	resp, err := s.withSlowWork(ctx, r.Client, func(ctx context.Context) (*protocol.Response, *plugins.Deferred) {
		v, err := s.view(ctx, r, nil, fresh)
		if err != nil {
			return s.refuse(ctx, err), nil
		}
		defer v.Close()
		history, err := historyFor(r, v)
		if err != nil {
			return s.refuse(ctx, err), nil
		}
		var p *plan.Plan
		if late := s.Compute(ctx, r, func(ctx context.Context) {
			p = s.Writer(ctx, v, s.node.Now())
			err = f(p, v)
		}); late != nil {
			return s.answer(nil, late, v.Revision()), nil
		}
		if work := plan.SlowWork(err); work != nil {
			return nil, work
		}
		if err == nil {
			s.record(p.Events(r, http.StatusOK), "")
			return nil, nil
		}
		resp := s.answer(nil, err, v.Revision())
		resp.Header, resp.UserID = append(resp.Header, history...), p.User()
		s.record(p.Events(r, resp.Status), "")
		return resp, nil
	})
	if err != nil {
		s.recordUnplanned(ctx, r, nil, err)
		return s.refuse(ctx, err)
	}
	return resp
}
