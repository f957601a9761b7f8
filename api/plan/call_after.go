package plan

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"quinto/api/auth"
	"quinto/api/protocol"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// What plugins write on their own behalf: plugins.Change.After, and Tx.Write.

// The room that Tx.Try leaves for the request's own changes, its conditions and its answer.
const spareOps, spareBytes = 500, 512 << 10

// runAfter calls the functions of Change.After, and stages what they write. They get a nested plan, so
// that reading what the request has written makes it depend on no list.
func (c *call) runAfter() error {
	if len(c.after) == 0 {
		return nil
	}
	after := c.nested()
	after.follows = c
	for _, f := range c.after {
		if err := after.run(f); err != nil {
			return err
		}
	}
	for _, op := range after.ops {
		// A plugin's note in the collection of a record, such as a status, must not keep that from shrinking.
		stage := c.stage
		if c.Kind.Name == "record" && op.Type == fsm.OpPut && op.Path == c.List.List() {
			stage = c.stageUncounted
		}
		if _, err := stage(op); err != nil {
			return err
		}
	}
	return nil
}

// run gives a nested plan to a plugin.
func (p *Plan) run(f func(plugins.Tx) error) error {
	if err := f(tx{p.overlay, p}); err != nil {
		return err
	}
	return p.releaseFiles()
}

// Write implements plugins.Tx.
func (t tx) Write(user string, op fsm.Op) error {
	p := t.p
	rt, ok := p.table.Route(string(op.Path))
	switch {
	case !ok || !rt.Object || !op.Path.Under("/buckets") || rt.Kind.Guarded || op.Type != fsm.OpPut && op.Type != fsm.OpDelete:
		return fmt.Errorf("%w: operation %d on %s", fsm.ErrBadPath, op.Type, op.Path)
	case !op.Path.IsObject() || !rt.Kind.ValidID(op.Path.ID()):
		return protocol.InvalidID()
	case p.depth > 2*plugins.MaxTriggerDepth:
		return fmt.Errorf("plan: plugins keep answering each other's writes, at %s", op.Path)
	}
	old, err := p.state.Get(op.Path)
	if err != nil || op.Type == fsm.OpDelete && !old.Exists() {
		return err
	}
	plugin := &actor{p, &protocol.Request{Method: http.MethodPut, Path: string(op.Path)}, auth.NewIdentity(user, p.state)}
	w := &write{call: plugin.call(rt, &old)}
	w.byPlugin = true
	if op.UserID, op.HasUser = user, true; op.Type == fsm.OpDelete {
		op.Type = w.removal(op.Path).Type
	}
	if !old.Exists() {
		if err = w.checkCreation(); w.List == "/buckets" && p.follows != nil {
			op.Name = p.follows.who.Principal() // for quotas
		}
	}
	if err := cmp.Or(err, w.followFile(&op)); err != nil {
		return err
	}
	if err := w.stageChange(op); err != nil || old.Exists() {
		return err
	}
	for _, plural := range rt.Kind.Children {
		err = cmp.Or(err, t.Stage(fsm.Op{Type: fsm.OpSetListTimestamp, Path: op.Path.Child(plural), LastModified: op.LastModified, HasTime: op.HasTime, IfAbsent: true}))
	}
	return err
}

// checkCreation refuses an object of a plugin that has no parent. Nor can a request get a name with
// rights through a plugin, if its sender could not take that name himself.
func (w *write) checkCreation() error {
	if parents := w.Parents(); len(parents) > 0 {
		if o, err := w.load(len(parents) - 1); err != nil || !o.Exists() {
			return cmp.Or(err, fmt.Errorf("%w: %s has no parent", fsm.ErrBadPath, w.last().Path))
		}
	}
	if w.follows == nil || w.Kind.Name == "record" {
		return nil
	}
	sender := &actor{w.Plan, w.r, w.follows.who}
	return (&write{call: sender.call(w.Route, &w.current)}).checkName()
}

// Try implements plugins.Tx.
func (t tx) Try(f func(plugins.Tx) error) error {
	trial := t.p.nested()
	trial.follows, trial.memo, trial.spent = t.p.follows, maps.Clone(t.p.memo), new(int)
	if err := trial.run(f); err != nil {
		return err
	}
	txn := &fsm.Txn{Ops: trial.ops}
	if len(txn.Ops) > fsm.MaxOps-spareOps || max(txn.Bytes(), len(fsm.EncodeTxn(txn))) > fsm.MaxTxnBytes-spareBytes {
		return fsm.ErrTooLarge
	}
	if c := t.p.follows; c != nil && c.hasQuotas() {
		return c.tryQuotas(t.p.ops, trial.ops)
	}
	return nil
}

// CheckQuotas implements plugins.Tx.
func (t tx) CheckQuotas(op fsm.Op) error {
	if c := t.p.follows; c != nil && c.hasQuotas() {
		return c.tryQuotas(append(slices.Clip(t.p.ops), op))
	}
	return nil
}

// tryQuotas refuses steps of which one would pass a quota by its result. The first completes what p
// has begun. It counts nothing for p.
func (p *Plan) tryQuotas(steps ...[]fsm.Op) error {
	trial := p.nested()
	if err := trial.ownTally().Follow(p.ownTally()); err != nil {
		return err
	}
	for _, ops := range steps {
		trial.tally.Net()
		for _, op := range ops {
			if err := trial.checkQuotas(&op); err != nil {
				return noRoom(op.Path, err)
			}
			if _, err := trial.overlay.Stage(op); err != nil {
				return err
			}
		}
		if excess := trial.tally.Settle(); excess != nil {
			return noRoom(excess.Path, refuseExcess(excess))
		}
	}
	return nil
}

// noRoom names the place in the refusal of a quota, because the request does not write there.
func noRoom(at fsm.Path, err error) error {
	if full, ok := errors.AsType[*protocol.Error](err); ok {
		bucket, collection := fsm.Scopes(at)
		full.Message = fmt.Sprintf("%s has no room for what this request prepares. %s", cmp.Or(collection, bucket), full.Message)
	}
	return err
}

// Annotate implements plugins.Tx.
func (t tx) Annotate(at fsm.Path, name string, details []byte) error {
	details, err := canon.Canonical(details, canon.Limits{})
	if err != nil {
		return err
	}
	annotation := canon.Set(details, "event", canon.AppendString(nil, name))
	if len(annotation) > plugins.MaxAnnotationBytes {
		return fsm.ErrTooLarge
	}
	if c := t.p.follows; c != nil {
		for i, op := range slices.Backward(c.ops) {
			if op.Path == at && op.Type != fsm.OpAppendHistory {
				c.ops[i].Annotation = string(annotation)
				return nil
			}
		}
	}
	return fmt.Errorf("%w: the request has not changed %s", fsm.ErrBadPath, at)
}
