package plan

import (
	"context"
	"net/http"

	"quinto/api/auth"
	"quinto/api/auth/session"
	"quinto/api/auth/ticket"
	"quinto/api/protocol"
	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/stamp"
)

var errNotGranted = &protocol.Error{Status: http.StatusForbidden, Errno: protocol.ErrnoForbidden, Message: "This API key has no grant for that."}

// checkKey refuses what an API key has no grant for. It is part of identifying a sender. So no
// endpoint, not even one of a plugin, learns the user of a key that may not reach it.
func (p *Planner) checkKey(who *auth.Identity, method, path string) error {
	// The parts of a batch, and the stream of a ticket, are checked by themselves.
	if who.Key == nil || path == "/" || path == batchPath || path == ticket.Path {
		return nil
	}
	at, err := p.meaning(who.User, path)
	if err != nil {
		return err
	}
	reads := method == http.MethodGet || method == http.MethodHead
	for _, g := range who.Key {
		granted, err := p.meaning(who.User, string(g.URI))
		if err != nil || (at == granted || at.Under(granted)) && (reads || g.Right == "write") {
			return err
		}
	}
	return errNotGranted
}

// meaning returns what a path means for a user.
func (p *Planner) meaning(user, path string) (fsm.Path, error) {
	a := p.alias(path)
	if a == nil {
		return fsm.Path(path), nil
	}
	target, err := a.Resolve(&plugins.AliasRequest{Method: http.MethodGet, Path: path, UserID: user})
	if err != nil {
		return "", err
	}
	return fsm.Path(target.Path), nil
}

// CheckSession refuses the GET of a path for a ticket whose session has ended, or whose API key has
// no grant for it.
func (p *Planner) CheckSession(name, path string, state fsm.Reader) error {
	who, err := p.sessions.Owner(name, state)
	if err != nil {
		return err
	}
	if who.User == "" {
		return p.Deny(who)
	}
	return p.checkKey(who, http.MethodGet, path)
}

// Stamp returns the stamp of a user, see session.Sessions.Stamp.
func (p *Planner) Stamp(w stamp.Kind, user string, state fsm.Reader) (string, error) {
	if p.sessions == nil {
		return stamp.Of(w, user, state)
	}
	return p.sessions.Stamp(w, user, state)
}

// HasAccount reports whether the stamp of a user tells when the user's credentials end.
func (p *Planner) HasAccount(user string) bool {
	return p.sessions != nil && p.sessions.HasAccount(user)
}

// CountRequest refuses a request beyond quinto.rate_user.
func (p *Planner) CountRequest(ctx context.Context, r *protocol.Request, user string) error {
	// These were counted before. And a 429 would tell the client that a retried write was not done.
	if r.Retries > 0 || r.Upload != nil {
		return nil
	}
	return p.requests.Take(ctx, user, "")
}

// CheckFactor refuses a user whose own credentials are not enough without a second factor.
func (p *Planner) CheckFactor(user string, state fsm.Reader) error {
	if p.sessions == nil {
		return nil
	}
	return p.sessions.CheckFactor(user, state)
}

// GuardsAdmins reports whether a user who joins a group can need a second factor from then on.
func (p *Planner) GuardsAdmins() bool { return len(p.cfg.Sessions.Guarded) > 0 }

// bySession reports whether r has a session that does not stand for the user's own credentials.
func (p *Plan) bySession(r *protocol.Request) bool {
	return session.IsToken(r.Header["authorization"]) && (p.sender.Identity == nil || !p.sender.Sudo)
}
