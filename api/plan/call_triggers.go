package plan

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"quinto/api/auth"
	"quinto/api/protocol"
	"quinto/fsm"
	"quinto/plugins"
)

const (
	// MaxTriggered bounds the page of a DELETE of records in a collection that has a key of a trigger.
	MaxTriggered = 500
	// maxTriggeredBytes bounds the records that triggers write for one request. Each counts at least
	// leastTriggeredBytes, so there are at most 2,048.
	maxTriggeredBytes, leastTriggeredBytes = 4 << 20, 2 << 10
)

// nested returns a plan on top of p. Nothing of it reaches p but its conditions, so a trigger can
// refuse one part of a batch after it has written.
func (p *Plan) nested() *Plan {
	overlay := p.overlay.Nested()
	return &Plan{Planner: p.Planner, ctx: p.ctx, view: p.view, state: overlay, overlay: overlay, now: p.now, memo: p.memo,
		erasing: p.erasing, trial: p.trial, cause: max(p.cause, plugins.ByTrigger), depth: p.depth + 1, spent: p.triggered()}
}

// triggered returns the count for maxTriggeredBytes.
func (p *Plan) triggered() *int {
	if p.spent == nil {
		p.spent = new(int)
	}
	return p.spent
}

// fire tells triggers of operations that are about to be staged. old has what each of them replaces.
func (c *call) fire(old []*fsm.Object, ops []fsm.Op) error {
	if len(ops) == 0 || c.dry {
		return nil
	}
	triggers := c.enforced.triggers
	if c.Kind.Name == "record" && (ops[0].Type != fsm.OpPut || old[0].Deleted) {
		triggers = c.triggers
	}
	if len(triggers) == 0 {
		return nil
	}
	after, changes := c.nested(), make([]*plugins.Change, len(ops))
	for i := range ops {
		if _, err := after.overlay.Stage(ops[i]); err != nil {
			return err
		}
		changes[i] = c.change(old[i], &ops[i])
	}
	for _, t := range triggers {
		if err := after.run(func(tx plugins.Tx) error { return t.AfterWrite(c.ctx, tx, changes) }); err != nil {
			return err
		}
	}
	c.also = append(c.also, after.ops...)
	return nil
}

// tx implements plugins.Tx on a nested plan.
type tx struct {
	fsm.Reader
	p *Plan
}

// Stage implements plugins.Tx.
func (t tx) Stage(op fsm.Op) error {
	_, err := t.p.stage(op)
	return err
}

// Update implements plugins.Tx.
func (t tx) Update(old *fsm.Object, data []byte) error {
	return t.change(old, fsm.Op{Type: fsm.OpPut, Data: data, ACL: old.ACL})
}

// Delete implements plugins.Tx.
func (t tx) Delete(old *fsm.Object) error { return t.change(old, fsm.Op{Type: fsm.OpDelete}) }

func (t tx) change(old *fsm.Object, op fsm.Op) error {
	op.Path, op.UserID, op.HasUser = old.Path, plugins.ServerUser, true
	err := t.p.changeAsServer(old, op)
	if errors.As(err, new(*protocol.Error)) || errors.As(err, new(*plugins.Error)) {
		return errors.Join(plugins.ErrRefused, &plugins.Error{Status: t.p.Error(err).Status, Message: t.p.Error(err).Message})
	}
	return err
}

func (p *Plan) changeAsServer(old *fsm.Object, op fsm.Op) (err error) {
	rt, ok := p.table.Route(string(old.Path))
	earlier, depth := *p.spent, p.depth
	if p.cause == plugins.ByTask {
		depth-- // its own changes are like those of a request
	}
	switch *p.spent += max(len(op.Data)+len(op.ACL), leastTriggeredBytes); {
	case !ok || !rt.Object || rt.Kind.Name != "record":
		return fmt.Errorf("%w: %s is no record", fsm.ErrBadPath, old.Path)
	case depth > plugins.MaxTriggerDepth:
		return &protocol.Error{Status: http.StatusBadRequest, Errno: protocol.ErrnoInvalidParameters,
			Message: fmt.Sprintf("The write begins a chain of more than %d changes of other records.", plugins.MaxTriggerDepth)}
	case earlier > 0 && *p.spent > maxTriggeredBytes, depth == 0 && earlier > maxTriggeredBytes/4: // leaves room for what follows
		return fsm.ErrTooLarge
	}
	server := &actor{p, &protocol.Request{Method: http.MethodPatch, Path: string(old.Path)}, auth.NewIdentity(plugins.ServerUser, p.state)}
	w := &write{call: server.call(rt, old)}
	switch {
	case op.Type == fsm.OpDelete:
		err = w.dropFile(op.Path)
	case p.cause == plugins.ByTrigger && !p.erasing:
		if op.Data, err = w.checkTriggered(op.Data); err == nil {
			err = w.checkSize(&op)
		}
	}
	if err != nil {
		return err
	}
	return w.stageChange(op)
}

// Full implements plugins.Tx.
func (t tx) Full(bucket fsm.Path) (bool, error) {
	for scope := string(bucket); scope != "" && t.p.hasQuotas(); {
		used, creator, err := t.p.view.Usage(scope)
		limits, failed := t.p.quotaOf(scope)
		if err = errors.Join(err, failed); err != nil || limits[fsm.Stored] != fsm.NoLimit && used[fsm.Stored] >= limits[fsm.Stored] {
			return true, err
		}
		scope = creator // a user has none
	}
	return false, nil
}

// Task returns the transaction of plugins.Host.Transact. Errors are those of f.
func (p *Planner) Task(ctx context.Context, v *fsm.View, now fsm.Timestamp, f func(plugins.Tx) error) (fsm.Txn, error) {
	v.Record()
	task := p.Writer(ctx, v, now).nested()
	task.cause = plugins.ByTask
	err := task.run(f)
	if err == nil {
		err = v.CheckFrozen(task.ops)
	}
	return fsm.Txn{UserID: plugins.ServerUser, Now: now, Compares: v.Reads(), Ops: task.ops}, err
}

// WithTriggers returns the operations of an import, each followed by what the triggers among some
// plugins add to it. Errors are those of r and of the triggers.
func WithTriggers(ctx context.Context, among []plugins.DeclarationReader, r fsm.Reader, ops []fsm.Op) ([]fsm.Op, error) {
	triggers, p := enforcersOf(among).triggers, &Plan{overlay: fsm.NewOverlay(r, 0), depth: 1}
	for _, op := range ops {
		p.ops = append(p.ops, op)
		bucket, collection := fsm.Scopes(op.Path)
		if collection == "" && op.Path != bucket || !op.Path.IsObject() || op.Type == fsm.OpDropTombstone {
			continue
		}
		op.ACL = nil // an import can have more principals than a request
		old, err := p.overlay.Get(op.Path)
		if err == nil {
			_, err = p.overlay.Stage(op)
		}
		change := withObjects(&plugins.Change{Kind: plugins.KindName(op.Path), Cause: plugins.ByImport, UserID: plugins.ServerUser, View: r}, &old, &op)
		for i := 0; err == nil && i < len(triggers) && collection != "" && (change.Old != nil || change.New != nil); i++ {
			err = triggers[i].AfterWrite(ctx, tx{p.overlay, p}, []*plugins.Change{change})
		}
		if err != nil {
			return nil, err
		}
	}
	return p.ops, nil
}
