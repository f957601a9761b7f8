package plan

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"quinto/api/auth/session"
	"quinto/api/kinds"
	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/kit/reserved"
)

// DELETE /__user_data__/{principal} (conformance row 1.18) deletes the objects that only this
// principal can write, with everything below them, and removes him from the permissions of all
// others and from groups. It is an erasure: the past of these objects goes too, and nobody can refuse
// it (docs/adr/0037-erasure.md).

const userDataName = "user-data"

// MaxUserData bounds the objects that one such request changes. If there are more, the answer is a
// 202, and the client has to repeat the request until it gets a 200.
const MaxUserData = 5000

// maxUserDataBytes bounds the size of these objects in the same way.
const maxUserDataBytes = 2 << 20

// userDataKind is the row for the endpoint in the table of kinds.
func userDataKind() *kinds.Kind {
	return &kinds.Kind{Kind: plugins.Kind{Name: userDataName, Plural: "__user_data__",
		NewID: kinds.NewName, ValidID: func(string) bool { return true },
		ListMethods: []string{}, ObjectMethods: []string{http.MethodDelete}}}
}

func (p *Plan) deleteUserData(r *protocol.Request, rt kinds.Route) (*reply.Reply, error) {
	c := &call{access: newAccess(p, rt, nil), r: r}
	if err := c.checkMedia(); err != nil {
		return nil, err
	}
	var err error
	if c.who, err = p.Identify(r); err != nil {
		return nil, err
	}
	if !c.bySettings("delete") {
		return nil, p.Deny(c.who)
	}
	if err := cmp.Or(checkParams(r.Query), c.checkNoPayload(c.readConditions())); err != nil {
		return nil, err
	}
	principal := rt.Links[0].ID
	if err := p.checkSpelling(principal); err != nil {
		return nil, err
	}
	done, err := (&actor{p, r, c.who}).eraseWithAccount(principal)
	return erased(principal, done), err
}

// checkSpelling refuses another spelling of an address that is the name of an account. It may sign in,
// but it would erase nothing, and the operator would believe that it has.
func (p *Plan) checkSpelling(user string) error {
	folded, err := p.spelled(strings.ToLower(user))
	if err != nil || folded == user || !strings.Contains(user, "@") {
		return err
	}
	named, err := p.accountOf(user)
	meant, failed := p.accountOf(folded)
	if err = errors.Join(err, failed); err != nil || named.Exists() || named.Deleted || !meant.Exists() {
		return err
	}
	return protocol.Invalid(protocol.FieldError{Location: "path", Name: "principal", Description: "This user is spelled " + folded})
}

// spelled returns a user's id in the spelling that the kind of his account gives it.
func (p *Plan) spelled(user string) (string, error) {
	_, id, _ := strings.Cut(user, ":")
	for _, k := range p.table.Kinds {
		if k.User != nil && k.Scope != nil && k.User(id) == user {
			scope, err := k.Scope(&plugins.ScopeRequest{Method: http.MethodDelete, Is: func(string) bool { return true },
				Named: true, ID: id, View: p.state, Now: p.now})
			return k.User(cmp.Or(scope.Means, id)), err
		}
	}
	return user, nil
}

// erased returns the answer to a deletion of a user's data.
func erased(principal string, done bool) *reply.Reply {
	out := &reply.Reply{Status: http.StatusOK, Header: []protocol.HeaderField{protocol.ContentTypeJSON}}
	if !done {
		out.Status = http.StatusAccepted
	}
	out.Literal(append(canon.AppendString([]byte(`{"data":{"principal":`), principal), `}}`...))
	return out
}

// wantsErasure reports whether a DELETE is that of an object that stands for a user, with
// ?data=true.
func (c *call) wantsErasure() (bool, error) {
	if c.Kind.User == nil {
		return false, nil
	}
	values, _ := url.ParseQuery(c.r.Query) // see checkParams
	switch values.Get(erasureParam) {
	case "", "false":
		return false, nil
	case "true":
	default: // after a deletion without the data, the user could not try again
		return false, protocol.Invalid(protocol.FieldError{Location: "querystring", Name: erasureParam, Description: "true or false is needed"})
	}
	if c.Kind.User(c.last().ID) != c.who.User && !newAccess(c.Plan, kinds.Route{Kind: userDataKind()}, c.who).bySettings("delete") {
		return false, c.Deny(c.who)
	}
	return true, nil
}

// deleteUser does what comes before the deletion of an object that stands for a user. In an erasure
// it deletes the user's data. While some are left it returns an answer, and the object has to stay,
// so that the user can ask again.
func (c *call) deleteUser() (*reply.Reply, error) {
	if c.Kind.User == nil {
		return nil, nil
	}
	user := c.Kind.User(c.last().ID)
	if !c.erasing {
		return nil, c.forget(user)
	}
	done, err := (&actor{c.Plan, c.r, c.who}).erase(user, c.current.Path)
	if done || err != nil {
		c.also = append(c.also, reserved.NoteErased(user))
		return nil, err
	}
	c.also, c.gone = nil, nil // they belong to the deletion of the object
	return erased(user, false), nil
}

// erase deletes as much of a principal's data as fits into a transaction, and hides its past. It
// leaves the account keep, which the caller deletes if erase is done. "": there is none.
func (a *actor) erase(principal string, keep fsm.Path) (done bool, err error) {
	p := a.plan
	p.note(plugins.Audit{Action: "user.erase", Object: principal})
	p.erasing = true // until the end of the request
	deleted, done, err := a.removeEverywhere(principal, keep)
	if err != nil || len(principal) > fsm.MaxNameBytes || strings.Contains(principal, "\x00") { // no user has such a name
		return done, err
	}
	if done && keep != "" {
		deleted = append(deleted, string(keep))
	}
	if _, err = p.stage(fsm.Op{Type: fsm.OpErase, Name: principal, Members: deleted}); err == nil && done {
		err = p.forget(principal)
	}
	return done, err
}

// eraseWithAccount is erase for a request that does not name the user's account. The account is
// deleted whoever else may write it. It goes last, so that the user can ask again after a 202.
func (a *actor) eraseWithAccount(principal string) (done bool, err error) {
	p := a.plan
	account, err := p.accountOf(principal)
	if err != nil {
		return false, err
	}
	if done, err = a.erase(principal, account.Path); !done || err != nil {
		return done, err
	}
	if rt, ok := p.table.Route(string(account.Path)); ok && account.Exists() {
		c := a.call(rt, &account)
		err = c.stageChange(c.removal(account.Path))
	}
	if err == nil {
		_, err = p.stage(reserved.NoteErased(principal))
	}
	return true, err
}

// removeEverywhere calls removePrincipal for as many objects as fit into a transaction. It returns
// the paths of those that it has deleted.
func (a *actor) removeEverywhere(principal string, keep fsm.Path) (deleted []string, done bool, err error) {
	paths, groups, err := a.plan.objectsNaming(principal)
	if err != nil {
		return nil, false, err
	}
	most, before, bytes := a.plan.erasureSize(principal), len(a.plan.ops), 0
	for i := 0; i < len(paths); i++ {
		o, err := a.plan.outermostOf(principal, paths[i])
		if err != nil {
			return nil, false, err
		}
		// Without a route, it belongs to a plugin that is not loaded. It may be deleted with its parent.
		rt, ok := a.plan.table.Route(string(o.Path))
		if !ok || !rt.Object || o.Path == keep || !o.Exists() {
			continue
		}
		// Others can name the principal in large objects. That must not make the request too large.
		bytes += 2*len(o.Path) + len(o.Data) + len(o.ACL)
		names := a.plan.overlay.Names() + len(o.Members)
		o.ACL.Each(func(_, _ []byte) bool { names += 2; return true }) // as an old and as a new name
		ops, triggered := len(a.plan.ops)-before, *a.plan.triggered()  // also by earlier parts of a batch
		if ops >= most || ops+triggered > 0 && (bytes+triggered > maxUserDataBytes || names > fsm.MaxNames) {
			return deleted, false, nil
		}
		gone, err := a.removePrincipal(rt, &o, principal, groups[o.Path])
		if err != nil {
			return nil, false, err
		}
		if gone {
			deleted = append(deleted, string(o.Path))
		} else if o.Path != paths[i] {
			i-- // its parent stays, and is no longer his
		}
	}
	return deleted, len(groups) < fsm.MaxGroups, nil
}

// erasureOf is the key of the size of a request's next plan for a principal.
type erasureOf string

// erasureSize returns how many operations this plan of an erasure may have. Each plan that has lost
// to other writes leads to a smaller one. Otherwise somebody who keeps changing objects that name the
// principal could let all of them lose.
func (p *Plan) erasureSize(principal string) int {
	const shrinkBy = 4
	size := MaxUserData
	if next, ok := plugins.Recall(p.ctx, erasureOf(principal)); ok {
		size = next.(int)
	}
	plugins.Remember(p.ctx, erasureOf(principal), max(1, size/shrinkBy))
	return size
}

// outermostOf returns the outermost parent of an object that only the principal can write, because
// one operation deletes all that is in it. If there is none, it returns the object.
func (p *Plan) outermostOf(principal string, at fsm.Path) (fsm.Object, error) {
	if parent := at.Parent(); parent != "" {
		if o, err := p.outermostOf(principal, parent); err != nil || writesAlone(principal, o.ACL) {
			return o, err
		}
	}
	return p.state.Get(at)
}

func writesAlone(principal string, acl fsm.ACL) (alone bool) {
	acl.Each(func(permission, writer []byte) bool {
		if string(permission) != "write" {
			return true
		}
		alone = string(writer) == principal
		return alone
	})
	return alone
}

// accountOf returns the object that stands for a user, or its tombstone. It is zero if there is neither.
func (p *Plan) accountOf(user string) (fsm.Object, error) {
	_, id, _ := strings.Cut(user, ":")
	for _, k := range p.table.Kinds {
		if k.User != nil && k.User(id) == user && k.ValidID(id) {
			return p.state.Get(fsm.Path("/" + k.Plural).Child(id))
		}
	}
	return fsm.Object{}, nil
}

// forget deletes the rows that the server and its plugins keep about a user.
func (p *Plan) forget(user string) error {
	rows, err := plugins.EraseUser(p.state, user)
	sessions, failed := session.Forget(user, p.state)
	if err = errors.Join(err, failed); err != nil {
		return err
	}
	return p.stageAll(append(rows, sessions...))
}

// forgetGone deletes the rows of the users whose accounts are deleted, one or a whole list. It comes
// after the operations of hooks, which can write such rows.
func (c *call) forgetGone() error {
	for _, user := range c.gone {
		if err := c.forget(user); err != nil {
			return err
		}
	}
	return nil
}

// objectsNaming returns the objects that name a principal in their permissions, and the groups that
// he is a member of. groups has the groups. The oldest permissions come first, so whoever names him
// again and again cannot keep his own objects from being deleted.
func (p *Plan) objectsNaming(principal string) (paths []fsm.Path, groups map[fsm.Path]bool, err error) {
	groups = map[fsm.Path]bool{}
	memberOf, err := p.state.Groups(principal)
	if err != nil {
		return nil, nil, err
	}
	for _, g := range memberOf {
		groups[g] = true
		paths = append(paths, g)
	}
	err = p.state.Granted([]string{principal}, func(at fsm.Path, _ []string) bool {
		if !groups[at] {
			paths = append(paths, at)
		}
		return true
	})
	since, failed := p.view.GrantedSince(principal)
	// Less 1, the 0 of a mere membership, and of what this batch has granted, is the latest.
	slices.SortFunc(paths, func(a, b fsm.Path) int { return cmp.Or(cmp.Compare(since[a]-1, since[b]-1), cmp.Compare(a, b)) })
	return paths, groups, errors.Join(err, failed)
}

// removePrincipal removes a principal from one object, or deletes the object if only he can write
// it. A user who erases himself cannot delete more than he could before.
func (a *actor) removePrincipal(rt kinds.Route, o *fsm.Object, principal string, member bool) (deleted bool, err error) {
	c := a.call(rt, o)
	stays := !writesAlone(principal, o.ACL)
	if !stays && principal == a.who.User && c.Kind.Name == "record" {
		if stays, err = c.refusesDeletion(); err != nil {
			return false, err
		}
	}
	if !stays {
		if err := c.dropFile(o.Path); err != nil {
			return false, err
		}
		if err := c.stageChange(c.removal(o.Path)); err != nil || !c.discard {
			return true, err
		}
	}
	return false, a.call(rt, o).stageChange(withoutPrincipal(o, o.ACL.Map(), principal, member))
}

// validatedBytes is what a record counts in an erasure if validators are asked, which can be slow.
const validatedBytes = 16 << 10

// refusesDeletion reports whether a validator forbids the sender to delete the current record.
func (c *call) refusesDeletion() (bool, error) {
	if err := c.findEnforcers(); err != nil || len(c.enforced.validators) == 0 {
		return false, err
	}
	*c.triggered() += validatedBytes
	err := c.validate(c.change(&c.current, &fsm.Op{Type: fsm.OpDelete, Path: c.current.Path}))
	if errors.As(err, new(*plugins.Error)) {
		return true, nil
	}
	return false, err
}

// withoutPrincipal returns the operation that stores the object without a principal. Its time only
// changes if its data do: clients do not synchronize permissions.
func withoutPrincipal(o *fsm.Object, acl map[string][]string, principal string, member bool) fsm.Op {
	for name := range acl {
		acl[name] = slices.DeleteFunc(acl[name], func(p string) bool { return p == principal })
	}
	op := fsm.Op{Type: fsm.OpPut, Path: o.Path, Data: o.Data, ACL: fsm.NewACL(acl)}
	if !member {
		op.LastModified, op.HasTime, op.Exact = o.LastModified, true, true
		return op
	}
	members, _ := canon.Value(o.Data).Get("members")
	op.Data = canon.Set(canon.Value(o.Data), "members", canon.Filter(members, func(e canon.Value) bool {
		name, ok := e.String()
		return !ok || name != principal
	}))
	return op
}
