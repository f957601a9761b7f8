package plan

import (
	"bytes"
	"errors"
	"maps"
	"net/http"
	"slices"

	"quinto/api/auth"
	"quinto/api/cells"
	"quinto/api/kinds"
	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// alias returns the plugin that gives a path another meaning; nil: there is none.
func (p *Planner) alias(path string) plugins.Alias {
	for _, a := range p.aliases {
		if a.Covers(path) {
			return a
		}
	}
	return nil
}

// IsAlias reports whether a plugin gives a path another meaning.
func (p *Planner) IsAlias(path string) bool { return p.alias(path) != nil }

// resolve returns what the path of r means for its sender. Anonymous requests get a 401 before
// anything else is checked.
func (p *Plan) resolve(r *protocol.Request, a plugins.Alias) (*auth.Identity, *plugins.AliasTarget, error) {
	who, err := p.Identify(r)
	if err != nil {
		return nil, nil, err
	}
	if who.User == "" {
		return nil, nil, p.Deny(who)
	}
	target, err := a.Resolve(&plugins.AliasRequest{Method: r.Method, Path: r.Path, UserID: who.User})
	return who, target, err
}

// Resolve returns the path that r means.
func (p *Plan) Resolve(r *protocol.Request) (path string, err error) {
	a := p.alias(r.Path)
	if a == nil {
		return r.Path, nil
	}
	_, target, err := p.resolve(r, a)
	if err != nil {
		return "", err
	}
	return target.Path, nil
}

// ListOf returns the list that r is about, for its sender; ok is false if it is about none, or
// refused.
func (p *Plan) ListOf(r *protocol.Request) (list fsm.Path, ok bool, err error) {
	path, err := p.Resolve(r)
	var refused *protocol.Error
	switch {
	case errors.As(err, &refused):
		return "", false, nil // Decide returns the refusal
	case err != nil:
		return "", false, err
	}
	rt, ok := p.table.Route(path)
	return rt.List, ok, nil
}

// aliased decides the request that r means, after it has created what has to exist for that. As in
// Kinto, these objects stay even if the request is refused.
func (p *Plan) aliased(r *protocol.Request, a plugins.Alias) (*reply.Reply, error) {
	who, target, err := p.resolve(r, a)
	if err != nil {
		return nil, err
	}
	if p.cfg.ReadOnly {
		return nil, protocol.ReadOnly()
	}
	meant := p.meant(r, target)
	if f := p.Refuse(meant); f != nil { // nothing is created for a path or method that does not exist
		return nil, f
	}
	switch f, frozen, err := cells.Of(p.view, cells.BucketOf(fsm.Path(target.Path))); {
	case err != nil:
		return nil, err
	case f.Deleted:
		return nil, &fsm.Frozen{Bucket: f.Bucket}
	case frozen && r.Safe() && p.overlay != nil:
		p = p.imagine()
	}
	if err = p.ensure(r, who, target.Ensure); r.Safe() && isOverQuota(err) {
		p = p.imagine() // a full quota must not end a user's reading
		err = p.ensure(r, who, target.Ensure)
	}
	if err != nil {
		return nil, err
	}
	created := len(p.ops)
	out, err := p.decide(meant)
	if err == nil || errors.Is(err, ErrWrites) || len(p.ops) != created {
		return out, err
	}
	f := p.Error(err)
	if serverFailed(f) {
		return nil, err
	}
	f.Returned = true // Kinto catches the error of the view here
	return reply.OfError(f), nil
}

// imagine returns a Plan for one read, on top of p. What it stages passes no quota and no hook, and is
// never proposed.
func (p *Plan) imagine() *Plan {
	overlay := fsm.NewOverlay(p.state, p.now)
	return &Plan{Planner: p.Planner, ctx: p.ctx, view: p.view, state: overlay, overlay: overlay, now: p.now,
		made: map[fsm.Path]int{}, parts: p.parts, dry: true, imagined: true, sender: p.sender, ops: slices.Clip(p.ops)}
}

// meant returns the request that r means.
func (p *Plan) meant(r *protocol.Request, target *plugins.AliasTarget) *protocol.Request {
	meant := *r
	meant.Path, meant.Body = target.Path, p.renameInBody(r.Body, target)
	if len(r.Body) == 0 && !r.Safe() && r.Method != http.MethodDelete && target.EmptyBody != nil {
		meant.Body = target.EmptyBody
		meant.Header = maps.Clone(r.Header)
		meant.Header["content-type"] = protocol.JSON
	}
	return &meant
}

// renameInBody replaces the id in the body by the one that is meant. A body that is not a JSON
// object does not change, and is refused later.
func (p *Planner) renameInBody(text []byte, target *plugins.AliasTarget) []byte {
	if target.OldID == "" || !bytes.Contains(text, []byte(target.OldID)) {
		return text
	}
	var b body
	b.parse(text, p.jsonLimits())
	data, _ := b.value.Get("data")
	id, _ := data.Get("id")
	if name, ok := id.String(); !ok || name != target.OldID {
		return text
	}
	return canon.Set(b.value, "data", canon.Set(data, "id", canon.AppendString(nil, target.NewID)))
}

// ensure creates the objects that do not exist. The error is ErrWrites if this plan cannot write.
func (p *Plan) ensure(r *protocol.Request, who *auth.Identity, paths []fsm.Path) error {
	all := make([]kinds.Route, 0, len(paths))
	for _, path := range paths {
		rt, ok := p.table.Route(string(path))
		if !ok || !rt.Object {
			return protocol.NoRoute()
		}
		if id := rt.Links[len(rt.Links)-1].ID; !rt.Kind.ValidID(id) {
			return protocol.Invalid(protocol.FieldError{Location: "path", NoName: true, Description: "Invalid " + rt.Kind.Name + " id"})
		}
		all = append(all, rt)
	}
	for i, rt := range all {
		c := &call{access: newAccess(p, rt, who), scope: plugins.Scope{Principal: who.User}, r: &protocol.Request{ID: r.ID, Method: http.MethodPut, Path: string(paths[i]), Header: r.Header,
			Scheme: r.Scheme, Host: r.Host, Prefix: r.Prefix, Client: r.Client}}
		if err := c.loadCurrent(); err != nil {
			return err
		}
		if c.current.Exists() {
			if err := p.checkCreator(rt, who); err != nil {
				return err
			}
			continue
		}
		if p.checkKey(who, http.MethodPut, r.Path) != nil { // a key that only reads creates nothing
			return c.missing()
		}
		if p.overlay == nil {
			return ErrWrites
		}
		if _, err := (&write{call: c}).store(canon.Value("{}")); err != nil {
			return err
		}
		if err := c.stageRest(); err != nil {
			return err
		}
	}
	return nil
}
