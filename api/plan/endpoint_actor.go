package plan

import (
	"bytes"

	"quinto/api/auth"
	"quinto/api/kinds"
	"quinto/api/protocol"
	"quinto/fsm"
)

// actor changes objects that a request does not name itself. It implements plugins.Actor.
type actor struct {
	plan *Plan
	r    *protocol.Request
	who  *auth.Identity
}

// May implements plugins.Actor.
func (a *actor) May(permission string, at fsm.Path) (bool, error) {
	a.who.SetWork(a.plan.view.Work())
	return a.plan.May(a.who, permission, at)
}

// Update implements plugins.Actor.
func (a *actor) Update(old *fsm.Object, data []byte, acl fsm.ACL) error {
	rt, ok := a.plan.table.Route(string(old.Path))
	if !ok || !rt.Object {
		return protocol.NoRoute()
	}
	c := a.call(rt, old)
	c.shares = !bytes.Equal(acl, old.ACL)
	return c.stageChange(fsm.Op{Type: fsm.OpPut, Path: old.Path, Data: data, ACL: acl})
}

// Erase implements plugins.Actor.
func (a *actor) Erase() (done bool, err error) { return a.eraseWithAccount(a.who.User) }

func (a *actor) call(rt kinds.Route, o *fsm.Object) *call {
	return &call{access: newAccess(a.plan, rt, a.who), r: a.r, current: *o}
}

// stageChange asks the hooks about a change of the current object, and stages it with all that
// follows from it. See plugins.Change.Discard for the exception.
func (c *call) stageChange(op fsm.Op) error {
	if err := c.askHooks(&c.current, &op); err != nil {
		return err
	}
	if c.erasing && c.discard && (op.Type != fsm.OpPut || c.depth > 0) {
		return nil
	}
	if op.Type == fsm.OpPut && c.Kind.Members != nil {
		op.Members = c.Kind.Members(op.Data)
	}
	if _, err := c.stage(op); err != nil {
		return err
	}
	return c.stageRest()
}
