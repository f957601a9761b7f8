package plan

import (
	"bytes"
	"errors"
	"net/http"
	"slices"

	"quinto/api/protocol"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// enforcers are what declarations bring into the writes of one list.
type enforcers struct {
	validators []plugins.Enforcer // with Mutate or Validate
	triggers   []plugins.Enforcer // with AfterWrite
}

// enforcersOf returns all enforcers of some plugins.
func enforcersOf(readers []plugins.DeclarationReader) (all enforcers) {
	for _, p := range readers {
		for _, e := range p.Enforcers() {
			if e.Mutate != nil || e.Validate != nil {
				all.validators = append(all.validators, e)
			}
			if e.AfterWrite != nil {
				all.triggers = append(all.triggers, e)
			}
		}
	}
	return all
}

// declaredIn returns the enforcers that have a key in a collection.
func declaredIn(collection *fsm.Object, all []plugins.Enforcer) (found []plugins.Enforcer) {
	for _, e := range all {
		if slices.ContainsFunc(e.Keys, func(key string) bool { return plugins.Declaration(collection, key) != nil }) {
			found = append(found, e)
		}
	}
	return found
}

var noEnforcers enforcers

// findEnforcers sets c.enforced.
func (c *call) findEnforcers() error {
	if c.enforced != nil {
		return nil
	}
	c.enforced = &noEnforcers
	switch c.Kind.Name {
	case "group":
		c.enforced = &enforcers{validators: c.validators}
	case "collection":
		c.enforced = &c.enforcers
	case "record":
		collection, err := c.load(collectionAt)
		if err != nil || !bytes.Contains(collection.Data, []byte(declarationsField+`":`)) { // much faster than parsing a schema
			return err
		}
		c.enforced = &enforcers{declaredIn(collection, c.validators), declaredIn(collection, c.triggers)}
		return c.view.Work().Spend(len(collection.Data))
	}
	return nil
}

// change describes an operation for hooks.
func (c *call) change(old *fsm.Object, op *fsm.Op) *plugins.Change {
	change := &plugins.Change{Kind: c.Kind.Name, UserID: c.who.User,
		Is: c.who.Is, Principals: c.who.All, View: c.state, Now: c.now, Header: c.r.Header, Body: c.body.value,
		BySession: c.bySession(c.r), Scope: c.scope, Erasure: c.erasing, Meter: c.meter,
		Cause: c.cause, Trial: c.trial, DryRun: c.sender.assumed && !c.trial, Shares: c.shares, Work: c.view.Work(),
		IsAdmin: func() bool { return c.isAdmin(c.who) }, May: c.senderMay, Batch: c.whole, ByPlugin: c.byPlugin,
		Memo: c.memo, Also: func(op fsm.Op) { c.also = append(c.also, op) }}
	return withObjects(change, old, op)
}

// withObjects completes a change with what an operation does.
func withObjects(change *plugins.Change, old *fsm.Object, op *fsm.Op) *plugins.Change {
	change.Path, change.Action, change.HasTime = op.Path, fsm.ActionCreate, op.HasTime
	if change.Revives = old.Deleted; old.Exists() {
		change.Old, change.Action = old, fsm.ActionUpdate
	}
	if op.Type == fsm.OpPut {
		change.New = &fsm.Object{Path: op.Path, LastModified: op.LastModified, Data: op.Data, ACL: op.ACL, Members: op.Members}
	} else {
		change.Action = fsm.ActionDelete
	}
	return change
}

// senderMay is plugins.Change.May.
func (c *call) senderMay(permission string, at fsm.Path) (bool, error) {
	if c.byPlugin && c.follows != nil {
		return c.follows.senderMay(permission, at)
	}
	method := http.MethodPut
	if permission == "read" {
		method = http.MethodGet
	}
	may, err := c.May(c.who, permission, at)
	return may && c.cause == plugins.ByRequest && c.checkKey(c.who, method, string(at)) == nil, err
}

// mutate returns the data of a record as validators want it.
func (w *write) mutate(data canon.Value) (canon.Value, error) {
	if err := w.findEnforcers(); err != nil || len(w.enforced.validators) == 0 || w.Kind.Name != "record" {
		return data, err
	}
	change := w.change(&w.current, &fsm.Op{Type: fsm.OpPut, Path: w.last().Path, Data: data})
	for _, v := range w.enforced.validators {
		if v.Mutate == nil {
			continue
		}
		if err := v.Mutate(w.ctx, change); err != nil {
			return nil, err
		}
	}
	return w.edited(data, change)
}

// edited returns the data that hooks have left in a change.
func (c *call) edited(before []byte, change *plugins.Change) (canon.Value, error) {
	if bytes.Equal(before, change.New.Data) {
		return before, nil
	}
	data, err := canon.Canonical(change.New.Data, c.jsonLimits())
	if limit, beyond := errors.AsType[*canon.LimitError](err); beyond {
		return nil, protocol.Invalid(protocol.FieldError{Location: "body", Description: limit.Error()})
	}
	if err != nil {
		return nil, err
	}
	return canon.Delete(canon.Delete(data, "id"), "last_modified"), nil
}

// askHooks asks all plugins about a write, and takes over what they change. Every change of an object
// passes it, or askBefore and fire, before it is staged.
func (c *call) askHooks(old *fsm.Object, op *fsm.Op) error {
	if err := c.askBefore(old, op); err != nil {
		return err
	}
	return c.fire([]*fsm.Object{old}, []fsm.Op{*op})
}

// askBefore is askHooks without triggers.
func (c *call) askBefore(old *fsm.Object, op *fsm.Op) (err error) {
	if op.Type != fsm.OpPut && c.Kind.User != nil {
		c.gone = append(c.gone, c.Kind.User(op.Path.ID()))
	}
	if err := c.findEnforcers(); err != nil || c.dry {
		return err
	}
	validators := c.enforced.validators
	if !c.erasing && c.cause == plugins.ByRequest && op.HasTime && c.Kind.Name == "record" && len(validators)+len(c.enforced.triggers) > 0 && !c.isAdmin(c.who) {
		op.LastModified, op.HasTime = 0, false // it could hide a change from others, or let a record expire
	}
	if len(c.hooks)+len(validators) == 0 {
		return nil
	}
	change := c.change(old, op)
	if !c.erasing {
		if err := c.validate(change); err != nil {
			return err
		}
	}
	if !c.trial {
		if err := plugins.RunBefore(c.ctx, c.hooks, change); err != nil {
			return err
		}
	}
	if c.after = append(c.after, change.After...); change.NetQuotas {
		c.netQuotas()
	}
	if c.discard = change.Discard; change.New == nil || c.erasing {
		return nil
	}
	op.ACL = change.New.ACL
	op.Data, err = c.edited(op.Data, change)
	return err
}

func (c *call) validate(change *plugins.Change) (err error) {
	for _, v := range c.enforced.validators {
		if err == nil && v.Validate != nil {
			err = v.Validate(c.ctx, change)
		}
	}
	return err
}
