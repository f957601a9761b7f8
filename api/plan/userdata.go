package plan

import (
	"net/http"
	"slices"

	"quinto/api/identity"
	"quinto/api/kinds"
	"quinto/api/protocol"
	"quinto/api/reply"
	"quinto/fsm"
	"quinto/internal/canon"
	"quinto/plugins"
)

// DELETE /__user_data__/{principal} (conformance row 1.18) deletes the objects that only this
// principal can write, with everything below them, and removes him from the permissions of all
// others and from groups.

const userDataName = "user-data"

// MaxUserData bounds the objects that one such request changes. If there are more, the answer is a
// 202, and the client has to repeat the request until it gets a 200.
const MaxUserData = 5000

// userDataKind is the row for the endpoint in the table of kinds.
func userDataKind() *kinds.Kind {
	return &kinds.Kind{Kind: plugins.Kind{Name: userDataName, Plural: "__user_data__", Doc: plugins.KindDoc{Label: "user-datas", Param: "principal"},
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
		return nil, p.deny(c.who)
	}
	if err := c.checkNoPayload(c.readConditions()); err != nil {
		return nil, err
	}
	principal := rt.Links[0].ID
	paths, groups, err := p.objectsNaming(principal)
	if err != nil {
		return nil, err
	}
	before := len(p.ops)
	for _, at := range paths {
		if len(p.ops)-before >= MaxUserData {
			break
		}
		if err := p.removePrincipal(r, c.who, at, principal, groups[at]); err != nil {
			return nil, err
		}
	}
	out := &reply.Reply{Status: http.StatusOK, Header: []protocol.HeaderField{protocol.ContentTypeJSON}}
	if len(p.ops)-before >= MaxUserData || len(groups) >= fsm.MaxGroups {
		out.Status = http.StatusAccepted
	}
	out.Literal(append(canon.AppendString([]byte(`{"data":{"principal":`), principal), `}}`...))
	return out, nil
}

// objectsNaming returns the objects that name a principal in their permissions, and the groups that
// he is a member of. Parents come before their children. groups has the groups.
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
	slices.Sort(paths)
	return paths, groups, err
}

// removePrincipal removes a principal from one object, or deletes the object if only he can write
// it.
func (p *Plan) removePrincipal(r *protocol.Request, who *identity.Identity, at fsm.Path, principal string, member bool) error {
	rt, ok := p.table.Route(string(at))
	if !ok || !rt.Object {
		return nil // it belongs to a plugin that is not loaded
	}
	o, err := p.state.Get(at)
	if err != nil || !o.Exists() {
		return err // it was deleted with its parent
	}
	c := &call{access: newAccess(p, rt, who), r: r, current: o}
	acl := o.ACL.Map()
	op, action := c.removal(at), fsm.ActionDelete
	if writers := acl["write"]; len(writers) != 1 || writers[0] != principal {
		op, action = withoutPrincipal(&o, acl, principal, member), fsm.ActionUpdate
		if rt.Kind.Members != nil {
			op.Members = rt.Kind.Members(op.Data)
		}
	} else if err := c.dropFile(at); err != nil {
		return err
	}
	if err := c.askHooks(action, &o, &op); err != nil {
		return err
	}
	if _, err := c.stage(op); err != nil {
		return err
	}
	return c.stageRest()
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
