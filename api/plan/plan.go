package plan

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"quinto/api/admission"
	"quinto/api/auth"
	"quinto/api/auth/session"
	"quinto/api/cells"
	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/api/query"
	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/stamp"
)

// Plan is the decision on one request, or on all of a batch. It is for one goroutine.
type Plan struct {
	*Planner
	ctx     context.Context
	view    *fsm.View
	state   fsm.Reader   // what decisions read: view, or overlay
	overlay *fsm.Overlay // the view with the operations so far; nil: the plan cannot write
	now     fsm.Timestamp
	sync    protocol.Sync // of the request, or of the batch as a whole

	ops    []fsm.Op
	made   map[fsm.Path]int // which of ops made an object as it is now
	lists  []fsm.Path       // lists whose content or time the plan depends on
	tally  *fsm.Tally       // what ops add to quotas; nil: there are none
	batch  bool             // the requests of a batch that may write share ops
	parts  bool             // the requests are those of any batch
	dry    bool             // nothing will be proposed, so hooks are not asked
	memo   map[string]any   // for hooks
	drawn  int              // how many ids were made for POSTs
	listed int              // bytes of the lists in the answer
	trail  trail            // for the audit log

	part *protocol.BatchPart // that is being decided; nil: the request is no batch
	// whole is the batch, for hooks.
	whole *plugins.Batch

	cause    plugins.Cause // of its changes
	depth    int           // of nested plans; above 0, an outer plan stages ops again, or drops them
	spent    *int          // bytes that triggers have written, in all nested plans
	follows  *call         // whose Change.After the plan is for; nil: it is for something else
	released []string      // locations of files that records have stopped naming: see releaseFiles

	imagined     bool     // see imagine
	trial        bool     // see try
	noSettings   bool     // settings give no rights in that trial
	reservations []fsm.Op // see noteDeletion
	erasing      bool     // what is staged belongs to an erasure, which neither hooks nor quotas can refuse

	// The sender of the last request. The parts of a batch mostly have the same one.
	sender struct {
		*auth.Identity
		authorization string // the header that he was identified by
		ops           int    // how many ops are known not to have changed him
		assumed       bool   // he is that of a DryRun, and has no credentials to be identified by again
	}
}

// ErrWrites ends a plan that cannot write: though the request is a GET, objects have to be created
// for it.
var ErrWrites = errors.New("plan: the request has to write")

// Reader returns a Plan that cannot write. It spends the Work of v, or one that ends with ctx.
func (p *Planner) Reader(ctx context.Context, v *fsm.View, now fsm.Timestamp) *Plan {
	if v.Work() == nil {
		v = v.For(admission.Work(ctx))
	}
	return &Plan{Planner: p, ctx: ctx, view: v, state: v, now: now}
}

// Within returns a Plan only for questions about permissions, such as MayRead. It reads v as it is,
// whose work the caller counts.
func (p *Planner) Within(ctx context.Context, v *fsm.View) *Plan {
	return &Plan{Planner: p, ctx: ctx, view: v, state: v}
}

// Writer returns a Plan that can write. v has to record what is read (fsm.View.Record). It ends
// with ctx.
func (p *Planner) Writer(ctx context.Context, v *fsm.View, now fsm.Timestamp) *Plan {
	v = v.For(admission.Work(ctx))
	overlay := fsm.NewOverlay(v, now)
	return &Plan{Planner: p, ctx: ctx, view: v, state: overlay, overlay: overlay, now: now, made: map[fsm.Path]int{}, memo: map[string]any{}}
}

// Decide decides a request. b is the batch in its body; nil: it is none. The error may be an answer
// (see Planner.Error), ErrWrites, or a *plugins.Deferred: then slow work has to be done before
// another Plan.
func (p *Plan) Decide(r *protocol.Request, b *protocol.Batch) (*reply.Reply, error) {
	if err := p.readSync(r); err != nil {
		return nil, err
	}
	if b != nil {
		return p.decideBatch(r, b)
	}
	return p.decide(r)
}

// Transaction returns what has to be written, without an id and an answer. Without Ops, nothing
// has.
func (p *Plan) Transaction() (fsm.Txn, error) {
	if len(p.ops) == 0 {
		return fsm.Txn{}, nil
	}
	if err := cmp.Or(p.view.CheckFrozen(p.ops), p.settleQuotas()); err != nil {
		return fsm.Txn{}, err
	}
	if err := p.stageReservations(); err != nil {
		return fsm.Txn{}, err
	}
	for _, pin := range p.overlay.Pins() {
		p.dependOn(pin)
	}
	// Credentials, accounts and locks must not be written after the sender was locked out. Data that
	// are on their way may still arrive: comparing would slow down each write.
	if slices.ContainsFunc(p.ops, func(o fsm.Op) bool { return !o.Path.Under("/buckets") }) {
		p.dependOn(stamp.Locks.List())
	}
	for _, list := range p.lists {
		if err := p.view.RequireList(list); err != nil {
			return fsm.Txn{}, err
		}
	}
	t := fsm.Txn{Now: p.now, Names: p.overlay.Names(), Compares: p.view.Reads(), Ops: p.ops}
	if p.tally != nil {
		p.tally.Finish(&t)
	}
	return t, nil
}

// dependOn notes that the plan depends on the content or the time of a list.
func (p *Plan) dependOn(list fsm.Path) {
	if p.overlay != nil && !slices.Contains(p.lists, list) {
		p.lists = append(p.lists, list)
	}
}

// User returns the sender of the last request, once he is identified; "": anonymous.
func (p *Plan) User() string {
	if p.sender.Identity == nil {
		return ""
	}
	return p.sender.User
}

// Identify identifies the sender of r. The error can be a refusal: see checkKey, CheckFactor and
// CountRequest.
func (p *Plan) Identify(r *protocol.Request) (*auth.Identity, error) {
	header := r.Header["authorization"]
	if p.sender.Identity != nil && header == p.sender.authorization && !p.identityChanged() {
		p.trail.who, p.sender.ops = p.sender.Identity, len(p.ops)
		return p.sender.Identity, p.checkKey(p.sender.Identity, r.Method, r.Path)
	}
	who, err := p.IdentifyOn(p.ctx, r, p.state)
	p.trail.alone = err != nil && errors.As(err, new(*session.PasswordAlone))
	if err != nil && !p.parts && session.IsSignIn(r.Method, r.Path) {
		// It checks the code itself. A batch could undo the count of a wrong one.
		if alone := new(*session.PasswordAlone); errors.As(err, alone) {
			who, err = auth.NewIdentity((*alone).User, p.state), nil
		}
	}
	if p.trail.who = who; err == nil {
		who.SetWork(p.view.Work())
		err = p.CountRequest(p.ctx, r, who.User)
	}
	if err == nil {
		p.SetIdentity(who, header)
	}
	return who, err
}

// IdentifyOn identifies the sender of r by a state.
func (p *Planner) IdentifyOn(ctx context.Context, r *protocol.Request, state fsm.Reader) (*auth.Identity, error) {
	authorization := r.Header["authorization"]
	if p.sessions == nil || !session.IsToken(authorization) {
		who, err := auth.Identify(ctx, p.policies, authorization, state, p.meter)
		if err == nil {
			err = p.CheckFactor(who.User, state)
		}
		if err != nil {
			return nil, err
		}
		return who, nil
	}
	// No policy sees the token: some send unknown ones to other servers.
	who, err := p.sessions.User(authorization, state)
	if err != nil {
		return nil, err
	}
	return who, p.checkKey(who, r.Method, r.Path)
}

// SessionLasts reports whether the session of a ticket has not ended.
func (p *Planner) SessionLasts(name string, state fsm.Reader) (bool, error) {
	if p.sessions == nil {
		return false, nil
	}
	return p.sessions.Lasts(name, state)
}

// SetIdentity sets who sends requests with this Authorization header.
func (p *Plan) SetIdentity(who *auth.Identity, authorization string) {
	p.sender.Identity, p.sender.authorization, p.sender.ops = who, authorization, len(p.ops)
}

// recordDepth is the depth of records. Objects that say who somebody is, such as accounts and
// groups, are above them.
const recordDepth = 6

// identityChanged reports whether the batch has written, since the sender was identified, what can
// change who he is or which groups he has.
func (p *Plan) identityChanged() bool {
	return !p.sender.assumed && slices.ContainsFunc(p.ops[p.sender.ops:], func(o fsm.Op) bool { return o.Path.Depth() < recordDepth })
}

// spend counts bytes that are about to be read. It returns false if there is no time left. A caller
// that goes on has to ask for the error later.
func (p *Plan) spend(bytes int) bool { return p.view.Work().Spend(bytes) == nil }

// stage adds an operation and returns its index.
func (p *Plan) stage(op fsm.Op) (int, error) {
	if p.depth == 0 && !p.erasing {
		if err := p.checkQuotas(&op); err != nil {
			return 0, err
		}
	}
	return p.stageUncounted(op)
}

// stageUncounted is like stage, but no quota can refuse the operation.
func (p *Plan) stageUncounted(op fsm.Op) (int, error) {
	if p.depth > 0 {
		if p.ops = append(p.ops, op); len(p.ops) > fsm.MaxOps {
			return 0, fsm.ErrTooLarge
		}
		_, err := p.overlay.Stage(op)
		return len(p.ops) - 1, err
	}
	if err := p.noteOp(&op); err != nil {
		return 0, err
	}
	if err := p.noteDeletion(&op); err != nil {
		return 0, err
	}
	if _, err := p.overlay.Stage(op); err != nil {
		return 0, err
	}
	p.ops = append(p.ops, op)
	i := len(p.ops) - 1
	switch op.Type {
	case fsm.OpDeleteTree:
		for at := range p.made {
			if at.Under(op.Path) {
				delete(p.made, at)
			}
		}
		p.made[op.Path] = i
	case fsm.OpFlush:
		clear(p.made)
	case fsm.OpPut, fsm.OpDelete:
		p.made[op.Path] = i
	}
	return i, nil
}

func (p *Plan) stageAll(ops []fsm.Op) error {
	for _, op := range ops {
		if _, err := p.stage(op); err != nil {
			return err
		}
	}
	return nil
}

// decide decides one request that is not a batch. Its error is like that of Decide.
func (p *Plan) decide(r *protocol.Request) (*reply.Reply, error) {
	if err := InTime(p.ctx); err != nil { // also between the parts of a batch
		return nil, err
	}
	out, err := p.dispatch(r)
	p.erasing = false
	if full := p.settleQuotas(); err == nil && full != nil {
		out, err = nil, full
	}
	if p.sender.Identity != nil && p.sender.Err() != nil {
		return nil, p.sender.Err() // some group could not be read, so every other result may be wrong
	}
	return out, err
}

// dispatch finds out what r is about.
func (p *Plan) dispatch(r *protocol.Request) (*reply.Reply, error) {
	if !query.ValidUTF8(r.Query) {
		return nil, protocol.QueryEncoding(r.Query)
	}
	if err := protocol.CheckSite(r); err != nil {
		return nil, err
	}
	if session.IsToken(r.Header["authorization"]) { // the grants of an API key come before all else
		if _, err := p.Identify(r); err != nil {
			return nil, err
		}
	}
	if r.Path == "/" {
		return p.hello(r)
	}
	if err := cells.CheckRead(p.view, fsm.Path(r.Path)); err != nil {
		return nil, err
	}
	if a := p.alias(r.Path); a != nil {
		return p.aliased(r, a)
	}
	if at := p.endpoints.At(r.Path); at != nil {
		return p.endpoint(r, at)
	}
	rt, ok := p.table.Route(r.Path)
	if !ok {
		return p.utility(r)
	}
	if !rt.Allows(r.Method) {
		return nil, protocol.MethodNotAllowed(p.cors.Allow(rt.Methods.Names))
	}
	if rt.Kind.Name == userDataName {
		return p.deleteUserData(r, rt)
	}
	c := &call{access: newAccess(p, rt, nil), r: r}
	if p.part != nil && p.part.Parsed(r.Body) {
		c.body = body{done: true, value: slices.Clone(r.Body)} // a hook must not reach what the next plan reads
	}
	if bad := p.cors.Refuse(r); bad != nil {
		c.foreign = append(c.foreign, *bad)
	}
	if err := c.prepare(); err != nil {
		return nil, err
	}
	if r.Query != "" {
		if err := checkParams(r.Query, c.params()...); err != nil {
			return nil, err
		}
	}
	out, err := c.answer()
	if err != nil {
		return nil, err
	}
	if rt.Kind.Guarded && len(p.ops) > p.trail.ops && r.Method == http.MethodDelete { // such as a history
		p.note(plugins.Audit{Action: rt.Kind.Name + ".delete"})
	}
	return out, c.stageRest()
}

// utility answers a part of a batch that none of the planner's tables has, such as a heartbeat.
func (p *Plan) utility(r *protocol.Request) (*reply.Reply, error) {
	if p.other == nil {
		return nil, protocol.NoRoute()
	}
	var resp *protocol.Response
	if err := admission.Rest(p.ctx, func() { resp = p.other(p.ctx, r) }); err != nil {
		return nil, err
	}
	if resp == nil {
		return nil, protocol.NoRoute()
	}
	out := &reply.Reply{Status: resp.Status, Header: resp.Header, HasCORS: true, Raised: resp.Status == http.StatusMethodNotAllowed}
	out.Literal(resp.Body)
	return out, nil
}

// InTime returns an error if the time of a request is over: what was planned too late is not
// proposed.
func InTime(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("%w: %w", fsm.ErrTimeOver, err)
	}
	return nil
}

// SlowWork returns the request for slow work in an error of Decide; nil: there is none.
func SlowWork(err error) *plugins.Deferred {
	later, _ := errors.AsType[*plugins.Deferred](err)
	return later
}
