package plan

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"quinto/api/auth"
	"quinto/api/kinds"
	"quinto/api/protocol"
	"quinto/fsm"
	"quinto/plugins"
)

// access decides what the sender may do with an object or a list, by the permissions on the objects
// in its path.
type access struct {
	*Plan
	kinds.Route
	who    *auth.Identity
	path   []kinds.Link // the objects in the path; for POST also the object that the body names
	loaded []fsm.Object // by path
	known  []bool       // by path: loaded has it
}

func newAccess(p *Plan, rt kinds.Route, who *auth.Identity) *access {
	a := &access{Plan: p, Route: rt, who: who}
	a.setPath(rt.Links)
	return a
}

func (a *access) setPath(path []kinds.Link) {
	a.path = path
	a.loaded = append(a.loaded, make([]fsm.Object, len(path)-len(a.loaded))...)
	a.known = append(a.known, make([]bool, len(path)-len(a.known))...)
}

// last is the last object in the path.
func (a *access) last() *kinds.Link { return &a.path[len(a.path)-1] }

// load returns the object path[i]. It reads it once.
func (a *access) load(i int) (*fsm.Object, error) {
	if !a.known[i] {
		o, err := a.state.Get(a.path[i].Path)
		if err != nil {
			return nil, err
		}
		a.loaded[i], a.known[i] = o, true
	}
	return &a.loaded[i], nil
}

// pathGrant is one way in which an action can be allowed: a permission on the object path[at].
type pathGrant struct {
	at         int
	permission string
}

// pathGrants returns the ways to be allowed what grants allow, on the objects in path.
func pathGrants(path []kinds.Link, grants []plugins.Grant) (all []pathGrant) {
	for i := range path {
		for _, g := range grants {
			if g.Kind == path[i].Kind.Name {
				all = append(all, pathGrant{i, g.Permission})
			}
		}
	}
	return all
}

// grantSource is a place that can allow an action: the permissions of an object in the path, or a
// setting.
type grantSource struct {
	object     *fsm.Object // nil: a setting
	permission string      // which is given
	setting    string      // its name
	principals []string    // to whom the setting gives the permission
}

// setting returns the setting <kind>_<permission>_principals (conformance row 5.3,
// RouteFactory.check_permission). A permission that begins with the name of the kind, such as
// record:create, is the name of the setting itself.
func (a *access) setting(permission string) grantSource {
	name := a.Kind.Name + "_" + permission
	if strings.HasPrefix(permission, a.Kind.Name) {
		name = strings.ReplaceAll(permission, ":", "_")
	}
	return grantSource{permission: permission, setting: name + "_principals", principals: a.cfg.Principals[name]}
}

// grantSources calls f for each place that can allow an action in one of ways, until f returns
// false: for the settings first. Without any ways, as for a root list, only the setting for the
// permission required counts. Every decision about permissions is made by what grantSources finds,
// and so is every explanation of one.
func (a *access) grantSources(ways []pathGrant, required string, f func(g grantSource) (more bool)) error {
	if !f(grantSource{permission: "write", setting: plugins.AdminsSetting, principals: a.cfg.Admins}) {
		return nil
	}
	if len(ways) == 0 {
		f(a.setting(required))
		return nil
	}
	for i, w := range ways {
		asked := slices.ContainsFunc(ways[:i], func(o pathGrant) bool { return o.permission == w.permission })
		if !asked && w.permission != fsm.RecordWrite && !f(a.setting(w.permission)) {
			return nil
		}
	}
	for _, w := range ways {
		o, err := a.load(w.at)
		if err != nil {
			return err
		}
		if o.Exists() && !f(grantSource{object: o, permission: w.permission}) {
			return nil
		}
	}
	return nil
}

// allowed reports whether one of ways, or a setting, allows the sender an action. It looks at
// groups last, because each has to be read.
func (a *access) allowed(ways []pathGrant, required string) (ok bool, err error) {
	err = a.grantSources(ways, required, func(g grantSource) bool {
		if g.object == nil {
			if ok = !a.noSettings && a.who.ForSettings().IsAny(g.principals); ok && !slices.ContainsFunc(g.principals, isCommon) {
				a.noteRight(ways, required)
			}
		} else {
			ok = a.who.MayDirectly(g.object.ACL, g.permission)
		}
		return !ok
	})
	if ok || err != nil || len(ways) == 0 {
		return ok, err
	}
	err = a.grantSources(ways, required, func(g grantSource) bool {
		ok = g.object != nil && a.who.MayByGroup(g.object.ACL, g.permission)
		return !ok
	})
	if ok || err != nil {
		return ok, err
	}
	return false, a.who.Err()
}

// bySettings reports whether settings allow an action.
func (a *access) bySettings(permission string) bool {
	ok, err := a.allowed(nil, permission)
	return ok && err == nil
}

// isAdmin reports whether somebody may do everything.
func (p *Plan) isAdmin(who *auth.Identity) bool {
	return !p.noSettings && who.ForSettings().IsAny(p.cfg.Admins)
}

// onList returns the ways to be allowed an action on the list: "read", "write" or "<kind>:create".
// They are permissions on the parent.
func (a *access) onList(action string) []pathGrant {
	parents := a.Parents()
	if len(parents) == 0 {
		return nil
	}
	return pathGrants(parents, parents[len(parents)-1].Kind.Grants[action])
}

// toRead, toWrite and toCreate return the ways to be allowed to read or write the last object in the
// path, or to create one in the list, and the permission that this needs.
func (a *access) toRead() ([]pathGrant, string) {
	return pathGrants(a.path, a.Kind.ReadGrants()), "read"
}

func (a *access) toWrite() ([]pathGrant, string) {
	return pathGrants(a.path, a.Kind.Grants["write"]), "write"
}

func (a *access) toCreate() ([]pathGrant, string) { return a.onList(a.Kind.Name + ":create"), "create" }

// mayRead reports whether the sender may read the last object in the path.
func (a *access) mayRead() (bool, error) { return a.allowed(a.toRead()) }

// May reports whether who has a permission on the object at a path, by itself or by what it is in.
// The object need not exist.
func (p *Plan) May(who *auth.Identity, permission string, at fsm.Path) (bool, error) {
	rt, ok := p.table.Route(string(at))
	if !ok || !rt.Object {
		return false, nil
	}
	if permission == "read" {
		return newAccess(p, rt, who).mayRead()
	}
	a := newAccess(p, rt, who)
	return a.allowed(pathGrants(a.path, rt.Kind.Grants[permission]), permission)
}

// MayRead reports whether who may read the object at a route, if it has the permissions of o. These
// may not be the ones in the state.
func (p *Plan) MayRead(who *auth.Identity, rt kinds.Route, o *fsm.Object) (bool, error) {
	a := newAccess(p, rt, who)
	last := len(a.path) - 1
	a.loaded[last], a.known[last] = *o, true
	return a.mayRead()
}

// ReadsList returns what of a list who sees with a GET; nil: everything. It does not look whether
// anything is shared with him.
func (p *Plan) ReadsList(who *auth.Identity, list kinds.Route) (*Sharing, error) {
	a := newAccess(p, list, who)
	ok, err := a.allowed(a.onList("read"), "read")
	if ok || err != nil {
		return nil, err
	}
	return &Sharing{Permissions: a.Kind.OwnPermissions(a.Kind.ReadGrants()), who: who}, nil
}

// InPast returns a Plan on the state with the permissions and members of an earlier revision, and
// who the sender was then.
func (p *Plan) InPast(who *auth.Identity, r fsm.Revision) (*Plan, *auth.Identity, error) {
	past := auth.Past{View: p.view, At: r}
	was, err := who.In(past)
	return p.On(past), was, err
}

// On returns a Plan for questions about permissions, which takes them from another state.
func (p *Plan) On(state fsm.Reader) *Plan {
	return &Plan{Planner: p.Planner, ctx: p.ctx, view: p.view, state: state, now: p.now}
}

// CouldRead implements the method of plugins.Host.
func (p *Planner) CouldRead(ctx context.Context, v *fsm.View, user string, at fsm.Path, r fsm.Revision) (bool, error) {
	who := auth.NewIdentity(user, v)
	if r < v.Revision() {
		return p.Within(ctx, v).couldHave(who, "read", at, r)
	}
	may, err := p.Within(ctx, v).May(who, "read", at)
	return may, errors.Join(err, who.Err())
}

// couldHave is May as of an earlier revision, or the oldest one that is known. An object that was
// created again since then did not exist.
func (p *Plan) couldHave(who *auth.Identity, permission string, at fsm.Path, r fsm.Revision) (bool, error) {
	then, was, err := p.InPast(who, max(r, p.view.EventFloor()))
	if err != nil {
		return false, err
	}
	could, err := then.May(was, permission, at)
	return could, errors.Join(err, was.Err())
}

// authorize checks the permissions for the request (conformance row 5.2). If a list is allowed only
// for the objects that are shared with the sender, it sets c.shared.
func (c *call) authorize() error {
	var ok bool
	var err error
	switch {
	case !c.Object && c.r.Method != http.MethodPost:
		return c.authorizeList()
	case c.r.Method == http.MethodPost && c.current.Exists(), c.Object && c.r.Safe():
		ok, err = c.mayRead()
	case c.r.Method == http.MethodPost, c.r.Method == http.MethodPut && (!c.current.Exists() || c.r.Header["if-none-match"] == "*"):
		ok, err = c.allowed(c.toCreate())
	case !c.current.Exists():
		// A PATCH or DELETE by somebody who may read the list gets a 404 later.
		ok, err = c.allowed(c.onList("read"), "write")
	default:
		ways, required := c.toWrite()
		ok, err = c.allowed(append(ways, c.asEditor()...), required)
	}
	return c.denied(ok, err)
}

func (c *call) denied(ok bool, err error) error {
	if err == nil {
		err = c.who.Err()
	}
	if err != nil || ok {
		return err
	}
	return c.Deny(c.who)
}

// Deny returns the answer for somebody without permission: 401 or 403.
func (p *Planner) Deny(who *auth.Identity) error {
	return protocol.Denied(who.User == "", p.challenges)
}

func (c *call) authorizeList() error {
	required, grants := "read", c.Kind.ReadGrants()
	if c.r.Method == http.MethodDelete {
		required, grants = "write", c.Kind.Grants["write"]
	}
	ways := c.onList(required)
	if required == "write" {
		ways = append(ways, c.asEditor()...)
	}
	if c.Kind.Guarded {
		ways = pathGrants(c.Parents(), grants)
	}
	ok, err := c.allowed(ways, required)
	if err != nil || ok || c.Kind.Guarded && c.bySettings(required) {
		return err
	}
	c.shared = &Sharing{Permissions: c.Kind.OwnPermissions(grants), who: c.who}
	if c.Kind.Guarded {
		c.shared.past = c.view
	}
	any, err := c.anyShared()
	if err != nil || any {
		return err
	}
	if err := c.checkWildcard(grants); err != nil {
		return err
	}
	// Those who may create objects here get an empty list. So do those who may read the parent of a
	// guarded list.
	c.shared.Nothing = true
	if len(ways) == 0 {
		return c.denied(c.bySettings("create"), nil)
	}
	create := c.Kind.Name + ":create"
	ways = []pathGrant{{len(c.Parents()) - 1, create}}
	if c.Kind.Guarded {
		ways = append(ways, c.onList(required)...)
	}
	ok, err = c.allowed(ways, create)
	return c.denied(ok, err)
}

// A wildcard is a path that is split at its stars. As in Kinto, each stands for one character or more
// of an id.
type wildcard struct {
	pieces []string
	depth  int
}

func newWildcard(p fsm.Path) wildcard { return wildcard{strings.Split(string(p), "*"), p.Depth()} }

// matches takes the first match of each piece, which is always right, so there is no backtracking.
func (w wildcard) matches(p fsm.Path) bool {
	rest, ok := strings.CutPrefix(string(p), w.pieces[0])
	if !ok || p.Depth() != w.depth {
		return false
	}
	last := len(w.pieces) - 1
	if last == 0 {
		return rest == ""
	}
	for _, piece := range w.pieces[1:last] {
		if rest == "" {
			return false
		}
		if _, rest, ok = strings.Cut(rest[1:], piece); !ok {
			return false
		}
	}
	return rest != "" && strings.HasSuffix(rest[1:], w.pieces[last])
}

// checkWildcard answers for a list below an id with a star, which no object has. Kinto reads it as a
// pattern while it looks for shared objects. So a sender who has one of grants on an object that
// matches gets a 404, and all others are refused like strangers.
func (c *call) checkWildcard(grants []plugins.Grant) error {
	parents := c.Parents()
	at := slices.IndexFunc(parents, func(l kinds.Link) bool { return strings.Contains(l.ID, "*") })
	if at < 0 {
		return nil
	}
	patterns := map[string][]wildcard{} // by permission
	for _, w := range pathGrants(parents, grants) {
		patterns[w.permission] = append(patterns[w.permission], newWildcard(parents[w.at].Path))
	}
	for _, permission := range c.shared.Permissions {
		patterns[permission] = append(patterns[permission], newWildcard(c.List+"/*"))
	}
	var found bool
	var spent error
	err := c.state.Granted(c.who.All(), func(p fsm.Path, permissions []string) bool {
		for _, permission := range permissions {
			found = found || slices.ContainsFunc(patterns[permission], func(w wildcard) bool { return w.matches(p) })
		}
		spent = c.view.Work().Spend(len(p))
		return !found && spent == nil
	})
	if err = errors.Join(err, spent); err == nil && found {
		return protocol.NoParent(parents[at].Kind.Name, parents[at].ID)
	}
	return err
}
