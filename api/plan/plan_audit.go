package plan

import (
	"bytes"
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"quinto/api/audit"
	"quinto/api/auth"
	"quinto/api/auth/session"
	"quinto/api/config"
	"quinto/api/kinds"
	"quinto/api/protocol"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// A plan notes the events for the audit log while it decides. It records none of them: only the
// caller knows whether this plan is the one that counts, and what became of its transaction.

// Event is an event for the audit log.
type Event struct {
	audit.Event
	// Writes says that it only happens if the transaction of the plan is applied.
	Writes bool
}

// trail is what a plan has noted.
type trail struct {
	events []Event           // of the requests that are decided
	part   *protocol.Request // of a batch, while it is decided
	users  []string          // of the parts of a batch
	sender string            // of the batch itself
	wrong  string            // the last credentials that were not accepted

	// About the request that is being decided.
	ops     int             // how many there were before it
	notes   []plugins.Audit // what it does
	who     *auth.Identity
	byRight bool   // only a setting allows it
	object  string // what it is about, if its path does not say that
	alone   bool   // its password is right, but not enough
}

// auditing has the principals to which settings give rights, without those that everybody has.
type auditing struct {
	log        *audit.Log // nil: off
	privileged []string   // by any setting; sorted
	admins     []string   // of data, accounts, the cluster or listeners
}

func newAuditing(log *audit.Log, c *config.Config) auditing {
	named := func(lists ...[]string) []string {
		all := slices.DeleteFunc(append(slices.Concat(lists...), plugins.LocalAdministrator), isCommon)
		slices.Sort(all)
		return slices.Compact(all)
	}
	return auditing{log, named(c.Privileged), named(c.Admins, c.ClusterPrincipals, c.HooksPrincipals, c.Granted(plugins.AccountKind, "write"))}
}

func isCommon(principal string) bool {
	return principal == plugins.Everyone || principal == plugins.Authenticated
}

func (a *auditing) isPrivileged(principal string) bool {
	_, found := slices.BinarySearch(a.privileged, principal)
	return found
}

// note notes something that the request does if it succeeds.
func (p *Plan) note(a plugins.Audit) {
	if p.auditing.log != nil {
		p.trail.notes = append(p.trail.notes, a)
	}
}

// NoteRetry notes that r got the stored answer of a user. The caller has proof that its credentials
// were his at the time, so they do not count as wrong ones.
func (p *Plan) NoteRetry(r *protocol.Request, user string, status int) {
	if p.auditing.log == nil || user == "" {
		return
	}
	who := auth.NewIdentity(user, p.state)
	p.trail.wrong = r.Header["authorization"]
	p.emit(p.event(r, who, status), who, audit.Event{Action: "request.retry", Class: audit.Access}, false)
}

// noteRight notes whether only a setting that names the sender allows an action.
func (a *access) noteRight(ways []pathGrant, required string) {
	if a.auditing.log == nil || a.trail.byRight || a.who.User == "" {
		return
	}
	own := false
	err := a.grantSources(ways, required, func(g grantSource) bool {
		own = slices.ContainsFunc(g.principals, isCommon) || g.object != nil && a.who.May(g.object.ACL, g.permission)
		return !own
	})
	a.trail.byRight = !own || err != nil
}

// noting returns is for the route of a plugin. A plugin asks for the principals in its settings with
// it, so no plugin has to tell when it lets an administrator in.
func (p *Plan) noting(is plugins.Is) plugins.Is {
	return func(principal string) bool {
		yes := is(principal)
		p.trail.byRight = p.trail.byRight || yes && p.auditing.isPrivileged(principal)
		return yes
	}
}

// noteRoute notes a request to the route of a plugin.
func (p *Plan) noteRoute(r *protocol.Request, at *kinds.Endpoint, a plugins.Audit) {
	if at.Routes[0].Here { // a command to nodes counts even if a setting allows it to all users
		p.trail.byRight = true
	}
	if a.Skip || r.Safe() && a.Action == "" || len(p.ops) == p.trail.ops && !p.trail.byRight && a.Action == "" {
		return
	}
	if a.Action == "" {
		a.Action = at.Name() + map[string]string{http.MethodPut: ".update", http.MethodPatch: ".update", http.MethodDelete: ".delete"}[r.Method]
	}
	p.note(a)
}

// noteOp notes an operation that changes a user or a group in the settings, or deletes a bucket.
// Every write passes here, whichever request or plugin has caused it.
func (p *Plan) noteOp(op *fsm.Op) error {
	deletes := op.Type == fsm.OpDelete || op.Type == fsm.OpDeleteTree
	if p.auditing.log == nil || op.Type != fsm.OpPut && !deletes || op.Path.Depth() >= recordDepth {
		return nil
	}
	rt, ok := p.table.Route(string(op.Path))
	if !ok || !(rt.Kind.User != nil || deletes && rt.Kind.Parent == "" || p.auditing.isPrivileged(string(op.Path))) {
		return nil
	}
	old, err := p.state.Get(op.Path)
	a := plugins.Audit{Action: rt.Kind.Name + ".create", Object: string(op.Path)}
	switch {
	case deletes:
		a.Action = rt.Kind.Name + ".delete"
	case old.Exists():
		a.Action, a.Detail = rt.Kind.Name+".update", changed(&old, op, rt.Kind.Credentials)
		if a.Detail == "" {
			return err
		}
	}
	p.note(a)
	return err
}

// changed returns the names of what an operation changes about access.
func changed(old *fsm.Object, op *fsm.Op, fields []string) string {
	var names []string
	for _, name := range fields {
		was, _ := canon.Value(old.Data).Get(name)
		if is, _ := canon.Value(op.Data).Get(name); !bytes.Equal(was, is) {
			names = append(names, name)
		}
	}
	if !slices.Equal(old.Members, op.Members) {
		names = append(names, "members")
	}
	if !bytes.Equal(old.ACL, op.ACL) {
		names = append(names, "permissions")
	}
	return strings.Join(names, " ")
}

// Events returns the events of a request, or of all parts of a batch. status is that of its answer.
// Call it once, while the view is open. Most requests have none.
func (p *Plan) Events(r *protocol.Request, status int) []Event {
	if !p.parts {
		p.conclude(r, status)
	} else if p.trail.part != nil { // it has ended the batch
		p.conclude(p.trail.part, status)
	}
	return p.trail.events
}

// EventsOf is Events for a request that is decided without a plan, such as a stream. who is its
// sender; nil: not known. What it will show is not known yet, so it counts as a use of any right that
// settings give him.
func (p *Plan) EventsOf(r *protocol.Request, who *auth.Identity, status int) []Event {
	p.trail.who, p.trail.byRight = who, who != nil && who.IsAny(p.auditing.privileged)
	return p.Events(r, status)
}

// conclude turns the notes about one request into events.
func (p *Plan) conclude(r *protocol.Request, status int) {
	t := &p.trail
	who, notes, byRight, writes := t.who, t.notes, t.byRight, len(p.ops) > t.ops
	alone, object := t.alone, t.object
	t.object = ""
	t.part, t.who, t.notes, t.byRight, t.alone, t.ops = nil, nil, nil, false, false, len(p.ops)
	if p.auditing.log == nil {
		return
	}
	authorization, result := r.Header["authorization"], audit.ResultOf(status)
	// A right password without the right code is a refused sign-in.
	lacksCode := alone && (status == http.StatusUnauthorized || status == http.StatusTooManyRequests)
	known := who != nil && who.User != "" && !lacksCode
	var signIn uint64 // not 0: the node has not seen these credentials from this address for a while
	if known && authorization != "" {
		if signIn = audit.Key(authorization, r.Client); p.auditing.log.Seen(signIn) {
			signIn = 0
		}
	}
	wrong := !known && authorization != "" && authorization != t.wrong && (who != nil || result == audit.Refused)
	if signIn == 0 && !wrong && !byRight && len(notes) == 0 && result != audit.Refused {
		return
	}
	e := p.event(r, who, status)
	e.Object = cmp.Or(object, e.Object)
	if signIn != 0 {
		p.emit(e, who, audit.Event{Action: signInAction(authorization), Result: audit.OK, Once: signIn}, false)
	}
	if result != audit.OK {
		notes = nil
	}
	if e.Admin = byRight && result != audit.Refused; p.emitNotes(e, who, notes, writes) {
		wrong = false // they were no password, but a key that the route has accepted
	}
	switch {
	case lacksCode: // an action of its own, so that it is not lost among wrong passwords
		e.User = cmp.Or(e.User, p.claimed(authorization))
		p.emit(e, nil, audit.Event{Action: "sign-in.second-factor"}, false)
	case wrong:
		e.User, t.wrong = p.claimed(authorization), authorization
		p.emit(e, nil, audit.Event{Action: signInAction(authorization), Result: audit.Refused}, false)
	case result == audit.Refused:
		p.emit(e, nil, audit.Event{Action: "request"}, false)
	case !byRight || len(notes) > 0 || p.dry:
	case r.Safe(): // pages ask again and again
		once := audit.Key(e.User, e.Session, e.Address, e.Object, result)
		p.emit(e, who, audit.Event{Action: "admin.read", Class: audit.Users, Once: once}, false)
	default:
		p.emit(e, who, audit.Event{Action: "admin.write", Class: audit.Users}, writes)
	}
}

// event returns what the events of a request have in common.
func (p *Plan) event(r *protocol.Request, who *auth.Identity, status int) audit.Event {
	e := audit.Event{Session: session.ID(r.Header["authorization"]), Address: r.Client, Object: p.loggedPath(r.Path),
		Result: audit.ResultOf(status), Detail: r.Method + " " + strconv.Itoa(status)}
	if who != nil {
		e.User = who.User
	}
	// Anybody can put any id into a token. Only a refusal may name it, for a session that has ended.
	if e.Session != "" && e.User == "" && e.Result != audit.Refused && session.UserOf(r.Header["authorization"], p.view) == "" {
		e.Session = ""
	}
	return e
}

// emit adds an event with the action and class of own, and its result if it has one.
func (p *Plan) emit(e audit.Event, who *auth.Identity, own audit.Event, writes bool) {
	e.Action, e.Class, e.Once, e.Result = own.Action, own.Class, own.Once, cmp.Or(own.Result, e.Result)
	if who != nil && who.IsAny(p.auditing.admins) {
		e.Class = audit.Admins
	}
	p.trail.events = append(p.trail.events, Event{e, writes})
}

// emitNotes adds the events of notes. It reports whether one of them names the user.
func (p *Plan) emitNotes(common audit.Event, who *auth.Identity, notes []plugins.Audit, writes bool) (named bool) {
	for _, a := range notes {
		e, by, own := common, who, audit.Event{Action: a.Action, Class: audit.Users}
		e.Object, e.Detail = cmp.Or(a.Object, e.Object), a.Detail
		if a.User != "" && e.User == "" {
			named, e.User, by = true, a.User, auth.NewIdentity(a.User, p.state)
		}
		if a.Routine {
			own.Class = audit.Access
		}
		p.emit(e, by, own, writes)
	}
	return named
}

func signInAction(authorization string) string {
	if session.IsToken(authorization) {
		return "session.use"
	}
	return "sign-in"
}

// claimed returns the user whose name is in credentials that were not accepted, if he exists. Any
// other name may be a password in the wrong field.
func (p *Plan) claimed(authorization string) string {
	if session.IsToken(authorization) {
		return session.UserOf(authorization, p.state)
	}
	name, _, ok := plugins.Credentials(authorization)
	for _, policy := range p.policies {
		if accounts, has := policy.(plugins.SecurityStamper); ok && has {
			if stamp, _ := accounts.SecurityStamp(name, p.state); stamp != "" { // after an error, nobody is named
				return policy.Name() + ":" + name
			}
		}
	}
	return ""
}

// secretParams are the names of the parameters of routes that the logs hide.
var secretParams = []string{"key", "token", "code", "secret"}

// IsSecretParam reports whether the logs hide a parameter of a plugin's route.
func IsSecretParam(name string) bool { return slices.Contains(secretParams, name) }

// loggedPath returns a path without secrets. Of one that leads nowhere, nobody knows where they are.
func (p *Planner) loggedPath(path string) string {
	if at := p.endpoints.At(path); at != nil {
		return at.Masked(path, secretParams, audit.Hidden)
	}
	if _, ok := p.table.Route(path); ok || p.IsAlias(path) || strings.HasPrefix(path, "/buckets/") {
		return path
	}
	if first, _, more := strings.Cut(strings.TrimPrefix(path, "/"), "/"); more {
		return "/" + first + "/" + audit.Hidden
	}
	return path
}

// PartUsers returns the senders of the parts of a batch; nil: it is none.
func (p *Plan) PartUsers() []string { return p.trail.users }

// Sender returns the sender of the request or of the batch, if he was identified; "": anonymous.
func (p *Plan) Sender() string {
	if p.parts {
		return p.trail.sender
	}
	return p.User()
}

// endPart notes who has sent a part of a batch, so that events and logs name him.
func (p *Plan) endPart(outer, r *protocol.Request, status int) {
	t, user := &p.trail, ""
	if t.who != nil {
		user = t.who.User
	}
	if p.overlay == nil && t.who != nil && r.Header["authorization"] == outer.Header["authorization"] {
		t.sender = user // only a batch that writes is identified by itself
	}
	for i := t.ops; i < len(p.ops) && user != t.sender; i++ {
		if !p.ops[i].HasUser {
			p.ops[i].UserID, p.ops[i].HasUser = user, true
		}
	}
	t.users = append(t.users, user)
	p.conclude(r, status)
}
