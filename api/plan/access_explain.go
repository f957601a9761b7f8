package plan

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"quinto/api/admission"
	"quinto/api/auth"
	"quinto/api/kinds"
	"quinto/api/protocol"
	"quinto/fsm"
	"quinto/plugins"
)

// GET /__access__ says who may do what with an object, and which permissions and settings allow it.
// Users only learn what they can find out anyway: what they may do themselves, and the permissions
// of objects that they may write. Administrators see everything.

const (
	// maxReasons bounds the reasons for one permission in an answer.
	maxReasons = 1000
	// maxChecked bounds the objects and lists of groups about which is decided whether the user may
	// see them. The others are hidden.
	maxChecked = 20
)

// explained says who has a permission on an object.
type explained struct {
	Permission string   `json:"permission"`
	Because    []reason `json:"because"`
	Hidden     []string `json:"hidden,omitempty"` // what also counts, but the user may not see
	More       bool     `json:"more,omitempty"`   // there are more than maxReasons
}

// reason is one principal to whom a place gives a permission.
type reason struct {
	URI        string `json:"uri,omitempty"` // of the object that has the permission
	Permission string `json:"permission"`
	As         string `json:"as"`
	Setting    string `json:"setting,omitempty"`
}

// hiddenSettings stands for the settings among what is hidden.
const hiddenSettings = "settings"

func (p *Planner) explainRoute() plugins.Route {
	return plugins.Route{Method: http.MethodGet, Path: "/__access__", Name: "access", Query: []string{"uri", "principal"}, Handle: p.explain, OpenAPI: openAPI}
}

func (p *Planner) explain(ctx context.Context, r *plugins.RouteRequest) *plugins.RouteResponse {
	all, err := p.explainAccess(ctx, r)
	if err != nil {
		return &plugins.RouteResponse{Err: err}
	}
	body, err := json.Marshal(all)
	return &plugins.RouteResponse{Status: http.StatusOK, Header: map[string]string{"Cache-Control": "no-cache, no-store"}, Body: body, Err: err}
}

func (p *Planner) explainAccess(ctx context.Context, r *plugins.RouteRequest) ([]explained, error) {
	values, _ := url.ParseQuery(r.Query) // see checkParams
	rt, err := p.explicable(r, values.Get("uri"))
	if err != nil {
		return nil, err
	}
	e := &explainer{Plan: &Plan{Planner: p, ctx: ctx, state: r.View}, work: admission.Work(ctx), seen: map[fsm.Path]bool{}}
	e.asker = e.holder(r.UserID)
	e.all = slices.ContainsFunc(p.cfg.Admins, r.Is)
	if principal := values.Get("principal"); principal != "" {
		e.about = e.holder(principal)
		e.all = e.all || e.asker.Is(principal)
	}
	at := rt.Links[len(rt.Links)-1].Path
	if !e.all && !e.sees(at) {
		if err := errors.Join(e.err, e.asker.Err()); err != nil {
			return nil, err
		}
		return nil, plugins.ErrDenied
	}
	all := e.permissions(rt, at)
	// As for a GET, only those who may read the object learn that it does not exist.
	o, err := r.View.Get(at)
	if err == nil && !o.Exists() {
		var may bool
		if may, err = newAccess(e.Plan, rt, e.asker).mayRead(); may {
			err = protocol.NoObject(rt.Kind.Name, at.ID())
		}
	}
	if e.about != nil {
		err = errors.Join(err, e.about.Err())
	}
	return all, errors.Join(err, e.err, e.asker.Err())
}

// explicable returns the route to the object with a URI, if only permissions and settings decide
// who may do what with it.
func (p *Planner) explicable(r *plugins.RouteRequest, uri string) (rt kinds.Route, err error) {
	if a := p.alias(uri); a != nil {
		if r.UserID == "" {
			return rt, plugins.ErrDenied
		}
		target, err := a.Resolve(&plugins.AliasRequest{Method: http.MethodGet, Path: uri, UserID: r.UserID})
		if err != nil {
			return rt, err
		}
		uri = target.Path
	}
	rt, ok := p.table.Route(uri)
	if !ok || !rt.Object || rt.Kind.Permissions == nil || rt.Kind.Scope != nil {
		return rt, protocol.Invalid(protocol.FieldError{Location: "querystring", Name: "uri", Description: "The URI of a bucket, group, collection or record is needed, such as /buckets/blog"})
	}
	return rt, nil
}

// explainer answers one request.
type explainer struct {
	*Plan
	work  *fsm.Work
	asker *auth.Identity    // who wants to know
	about *auth.Identity    // about whom; nil: everybody
	all   bool              // the asker may know everything about him
	seen  map[fsm.Path]bool // see sees
	err   error
}

func (e *explainer) holder(principal string) *auth.Identity {
	who := auth.Holder(principal, e.state)
	who.SetWork(e.work)
	return who
}

// permissions explains all permissions on the object at a route.
func (e *explainer) permissions(rt kinds.Route, at fsm.Path) []explained {
	a := newAccess(e.Plan, rt, e.about)
	ways, required := a.toRead()
	all := []explained{e.permission("read", a, ways, required)}
	ways, required = a.toWrite()
	all = append(all, e.permission("write", a, ways, required))
	for _, plural := range rt.Kind.Children {
		if list, ok := e.table.Route(string(at.Child(plural))); ok && list.Kind.Permissions != nil {
			below := newAccess(e.Plan, list, e.about)
			ways, required = below.toCreate()
			all = append(all, e.permission(list.Kind.Name+":create", below, ways, required))
		}
	}
	if _, collection := fsm.Scopes(at); collection != "" {
		editors := e.permission(fsm.RecordWrite, a, []pathGrant{{collectionAt, fsm.RecordWrite}}, fsm.RecordWrite)
		if slices.ContainsFunc(editors.Because, func(r reason) bool { return r.Permission == fsm.RecordWrite }) {
			all = append(all, editors)
		}
	}
	return all
}

// permission explains one permission, which one of ways gives.
func (e *explainer) permission(name string, a *access, ways []pathGrant, required string) explained {
	out := explained{Permission: name, Because: []reason{}}
	err := a.grantSources(ways, required, func(g grantSource) bool {
		if g.object == nil {
			for _, principal := range g.principals {
				e.consider(&out, &g, principal)
			}
			return e.err == nil
		}
		e.err = errors.Join(e.err, e.work.Spend(len(g.object.ACL)))
		g.object.ACL.Each(func(permission, principal []byte) bool {
			if string(permission) == g.permission {
				e.consider(&out, &g, string(principal))
			}
			return e.err == nil && !out.More
		})
		return e.err == nil && !out.More
	})
	e.err = errors.Join(e.err, err)
	return out
}

// consider adds a principal whom a source of grants names to an explanation, if it is about him.
func (e *explainer) consider(out *explained, g *grantSource, principal string) {
	if hidden := e.hides(g, principal); hidden != "" {
		if !slices.Contains(out.Hidden, hidden) && len(out.Hidden) < maxChecked {
			out.Hidden = append(out.Hidden, hidden)
		}
		return
	}
	if e.about != nil && !e.about.Is(principal) {
		return
	}
	if out.More = len(out.Because) == maxReasons; out.More {
		return
	}
	because := reason{Permission: g.permission, As: principal, Setting: g.setting}
	if g.object != nil {
		because.URI = string(g.object.Path)
	}
	out.Because = append(out.Because, because)
}

// hides returns what the asker would have to see to know whether a source of grants allows anything
// by this principal; "": nothing is hidden. The result must not depend on whether it does.
func (e *explainer) hides(g *grantSource, principal string) string {
	switch {
	case e.all, strings.HasPrefix(principal, "system.") && e.asker.Is(principal): // then it also holds for the asker
		return ""
	case g.object == nil:
		return hiddenSettings
	case !e.sees(g.object.Path):
		return string(g.object.Path)
	}
	// Otherwise somebody could name any group in an object of his own, and ask who is in it.
	if groups := fsm.Path(principal).List(); strings.HasPrefix(principal, "/") && e.about != nil && e.about.User != principal && !e.sees(groups) {
		return string(groups)
	}
	return ""
}

// sees reports whether the asker may see the permissions of an object, which he may if he can write
// it, or the members of the groups in a list.
func (e *explainer) sees(at fsm.Path) bool {
	if known, ok := e.seen[at]; ok || len(e.seen) >= maxChecked {
		return known
	}
	may := false
	if rt, ok := e.table.Route(string(at)); ok {
		a := newAccess(e.Plan, rt, e.asker)
		ways, required := a.toWrite()
		if !rt.Object {
			ways, required = a.onList("read"), "read"
		}
		var err error
		may, err = a.allowed(ways, required)
		e.err = errors.Join(e.err, err)
	}
	e.seen[at] = may
	return may
}
