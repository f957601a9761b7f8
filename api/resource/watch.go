package resource

import (
	"context"
	"errors"
	"net/http"

	"quinto/api/auth"
	"quinto/api/auth/ticket"
	"quinto/api/live/watch"
	"quinto/api/plan"
	"quinto/api/protocol"
	"quinto/api/protocol/cors"
	"quinto/api/query"
	"quinto/fsm"
	"quinto/plugins"
)

// Watches reports whether the changes of what a path shows can be followed. For an alias, that is
// only known once a client follows it.
func (s *Service) Watches(path string) bool { return watch.Exists(s.Table(), path) }

// ReadersFingerprints is plan.Planner.ReadersFingerprints for what can be followed.
func (s *Service) ReadersFingerprints() map[string]string {
	return watch.ReadersFingerprints(s.Planner)
}

// Change prepares an event for watches. It can be used until v is closed.
func (s *Service) Change(v *fsm.View, e *fsm.Event) *watch.Change {
	return watch.NewChange(s.Planner, v, e)
}

// Watch decides who may follow what a GET shows, on a view as fresh as the request asks for, which
// the caller closes. owner is that of a ticket, or "". A client that continues after the
// revision since is also served while there is no leader. refusal is the answer of the GET if it is
// refused; otherwise nil.
func (s *Service) Watch(ctx context.Context, r *protocol.Request, owner string, since fsm.Revision) (w *watch.Watch, v *fsm.View, refusal *protocol.Response) {
	w, v, err := s.watch(ctx, r, owner, since)
	if err != nil {
		refusal = s.refuse(ctx, err)
		s.AppendCORS(r, refusal)
		return nil, nil, refusal
	}
	return w, v, nil
}

func (s *Service) watch(ctx context.Context, r *protocol.Request, owner string, since fsm.Revision) (*watch.Watch, *fsm.View, error) {
	user, session := ticket.Split(owner)
	if err := s.CheckOrigin(r); err != nil {
		return nil, nil, err
	}
	if !query.ValidUTF8(r.Query) {
		return nil, nil, protocol.QueryEncoding(r.Query)
	}
	path, err := s.resolve(ctx, r, user)
	if err != nil {
		return nil, nil, err
	}
	fresh, err := demandOf(r)
	if err != nil {
		return nil, nil, err
	}
	if fresh.bounded { // such a stream must end on a node that lags
		fresh.Level = fsm.Linearizable
	}
	v, err := s.node.View(ctx, fresh.Freshness)
	behind := since != 0 && !fresh.bounded && errors.Is(err, fsm.ErrNoLeader)
	if behind {
		v, err = s.node.View(ctx, fsm.Freshness{Level: fsm.Session, Revision: since})
	}
	if err != nil {
		return nil, nil, err
	}
	var w *watch.Watch
	who, proof, err := s.identify(ctx, r, v, user)
	if err == nil && user != "" {
		err = ticket.Check(owner, v)
	}
	if err == nil && session != "" {
		err = s.CheckSession(session, path, v)
	}
	if err == nil {
		err = s.inTurn(ctx, r, func(ctx context.Context) (err error) {
			w, err = watch.New(ctx, v, r, path, who, watch.Options{Planner: s.Planner, Now: s.node.Now, User: user, Session: session, Proof: proof,
				Identify: s.userOf, Behind: behind, MayLag: fresh.Level != fsm.Linearizable})
			return err
		})
	}
	if s.recordUnplanned(ctx, r, who, err); err != nil {
		v.Close()
		return nil, nil, err
	}
	return w, v, nil
}

// inTurn is Compute for a function that can fail.
func (s *Service) inTurn(ctx context.Context, r *protocol.Request, f func(context.Context) error) (err error) {
	if late := s.Compute(ctx, r, func(ctx context.Context) { err = f(ctx) }); late != nil {
		return late
	}
	return err
}

// Confirm returns nil once this node has all writes that were acknowledged before the call.
// Otherwise it returns fsm.ErrNoLeader, fsm.ErrClosed or the error of ctx.
func (s *Service) Confirm(ctx context.Context) error {
	v, err := s.node.View(ctx, fsm.Freshness{})
	if err == nil {
		v.Close()
	}
	return err
}

// resolve returns the path that an alias means for r. What has to exist for it is created, as by a
// GET.
func (s *Service) resolve(ctx context.Context, r *protocol.Request, user string) (string, error) {
	if !s.IsAlias(r.Path) {
		return r.Path, nil
	}
	head := *r
	head.Method, head.Query, head.Body = http.MethodHead, "", nil
	head.Header = protocol.Header{"authorization": r.Header["authorization"]}
	if user == "" { // the owner of a ticket has created it with an earlier request, or gets a 404
		switch resp := s.do(ctx, &head); resp.Status {
		case http.StatusOK, http.StatusNotFound:
		case http.StatusServiceUnavailable:
			return "", protocol.Unavailable("The bucket cannot be read now.", int(s.cfg.Timeouts.RetryAfter.Seconds()))
		default:
			return "", &protocol.Error{Status: resp.Status, Errno: protocol.ErrnoForbidden, Message: "This user cannot watch that."}
		}
	}
	v, err := s.node.View(ctx, fsm.Freshness{Level: fsm.Stale})
	if err != nil {
		return "", err
	}
	defer v.Close()
	p := s.Reader(ctx, v, s.node.Now())
	if user != "" {
		p.SetIdentity(auth.NewIdentity(user, v), r.Header["authorization"])
	}
	return p.Resolve(r)
}

// identify returns the sender of r, or the owner of a ticket, with the groups that he has now: the
// result is used for longer than v.
func (s *Service) identify(ctx context.Context, r *protocol.Request, v *fsm.View, user string) (who *auth.Identity, proof watch.Proof, err error) {
	keep := func(user string, v *fsm.View) (err error) {
		if who, err = auth.WithGroups(user, v); err == nil {
			proof, err = watch.NewProof(s.Planner, user, v)
		}
		return err
	}
	if user != "" {
		err = s.inTurn(ctx, r, func(context.Context) error { return keep(user, v) })
		return who, proof, err
	}
	again := false
	_, late := s.withSlowWork(ctx, r.Client, func(ctx context.Context) (*protocol.Response, *plugins.Deferred) {
		v := v
		if again { // the slow work may have created the user's account
			if v, err = s.node.View(ctx, fsm.Freshness{}); err != nil {
				return nil, nil
			}
			defer v.Close()
		}
		again = true
		err = s.inTurn(ctx, r, func(ctx context.Context) (err error) {
			if who, err = s.IdentifyOn(ctx, r, v); err != nil {
				return err
			}
			if err := s.CountRequest(ctx, r, who.User); err != nil || who.User == "" {
				return err
			}
			return keep(who.User, v)
		})
		return nil, plan.SlowWork(err)
	})
	if late != nil {
		err = late
	}
	return who, proof, err
}

// userOf returns the user who sends r.
func (s *Service) userOf(ctx context.Context, r *protocol.Request, v *fsm.View) (user string, err error) {
	_, late := s.withSlowWork(ctx, r.Client, func(ctx context.Context) (*protocol.Response, *plugins.Deferred) {
		var who *auth.Identity
		if who, err = s.IdentifyOn(ctx, r, v); err == nil {
			user = who.User
		}
		return nil, plan.SlowWork(err)
	})
	if late != nil {
		err = late
	}
	return user, err
}

// ClaimTicket uses a ticket for r and returns its owner. refusal is the answer if that fails;
// otherwise nil.
func (s *Service) ClaimTicket(ctx context.Context, r *protocol.Request, t string) (owner string, refusal *protocol.Response) {
	var resp *protocol.Response
	if err := ticket.CheckURI(r, t); err != nil {
		resp = s.refuse(ctx, err)
	} else {
		resp = s.do(ctx, ticket.Claim(r, t))
	}
	if owner, ok := ticket.Owner(resp); ok {
		return owner, nil
	}
	resp.Header = append(resp.Header, s.CORSHeader(r, cors.Base)...)
	return "", resp
}
