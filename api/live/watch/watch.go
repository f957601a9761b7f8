// Package watch decides which changes a client may see that follows a URL: by a stream or by a
// feed. The rules are those of a GET of that URL, at the time of the change and now.
//
// The API of this package is not stable.
package watch

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"quinto/api/auth"
	"quinto/api/auth/session"
	"quinto/api/auth/ticket"
	"quinto/api/cells"
	"quinto/api/kinds"
	"quinto/api/plan"
	"quinto/api/protocol"
	"quinto/api/query"
	"quinto/fsm"
	"quinto/plugins/kit/stamp"
)

// Parameters of streams and feeds, besides those of a GET.
const (
	// SinceParam is the id of the event after which a stream or feed continues.
	SinceParam = "_since_revision"
	// SeenParam has ids of events that the client has from elsewhere. A stream begins with a reset if
	// the server has lost one of them.
	SeenParam = "_seen"
	// SnapshotParam asks a stream to send the objects first, and then the changes.
	SnapshotParam = "_snapshot"
	// WaitParam is how many seconds a feed waits for a change.
	WaitParam = "_wait"
)

// changes is the last segment of the URL of a feed.
const changes = "changes"

// kindNames are the kinds whose changes can be followed: all that have events, and no rules of
// their own about what is shown.
var kindNames = []string{"bucket", "group", "collection", "record"}

// Exists reports whether the changes of what a path shows can be followed. For an alias, that is
// only known once a client follows it.
func Exists(t *kinds.Table, path string) bool {
	if IsFeed(path) {
		return true
	}
	rt, ok := t.Route(path)
	return ok && slices.Contains(kindNames, rt.Kind.Name) && rt.Allows(http.MethodGet)
}

// ReadersFingerprints is plan.Planner.ReadersFingerprints for what can be followed.
func ReadersFingerprints(p *plan.Planner) map[string]string { return p.ReadersFingerprints(kindNames) }

// IsFeed reports whether a path is that of a feed of changes.
func IsFeed(path string) bool {
	_, ok := feedScope(path)
	return ok
}

// feedScope returns the bucket of a feed; "": the whole server.
func feedScope(path string) (scope fsm.Path, ok bool) {
	if path == "/"+changes {
		return "", true
	}
	owner, ok := strings.CutSuffix(path, "/"+changes)
	id, below := strings.CutPrefix(owner, "/buckets/")
	if !ok || !below || strings.Contains(id, "/") || !kinds.ValidName(id) {
		return "", false
	}
	return fsm.Path(owner), true
}

// Watch is the right to see changes: of a list, of an object and everything below it, or, for a
// feed, of everything in a bucket or in the server that the user may see. Its methods are for one
// goroutine at a time.
type Watch struct {
	o       Options
	request protocol.Request // what decisions need of the GET
	opened  time.Time
	who     *auth.Identity

	scope  fsm.Path
	list   bool          // the scope is a list
	feed   bool          // it is a feed
	shared *plan.Sharing // not nil: of the list, the user only sees what is shared with him
	query  *query.Query  // of a list
	fields *query.Fields
	form   string
	notes  *notes // nil: none were needed
}

// Options of a Watch. User can be empty.
type Options struct {
	Planner *plan.Planner
	// Now returns the time.
	Now func() fsm.Timestamp
	// Identify returns the user who sends r.
	Identify func(ctx context.Context, r *protocol.Request, v *fsm.View) (user string, err error)
	// User is the user whose ticket opened the watch, and Session the session that asked for it; "":
	// he sent other credentials.
	User, Session string
	// Proof is from the state in which the user was identified.
	Proof Proof
	// Behind says that there was no leader, so that this state may lack acknowledged writes.
	Behind bool
	// MayLag says that the client is content with a state that lacks acknowledged writes.
	MayLag bool
}

// Proof is the stamp that a user had at a revision. It is zero for an anonymous client.
type Proof struct {
	stamp    string
	revision fsm.Revision
}

// NewProof returns the Proof of a user who was identified on v.
func NewProof(p *plan.Planner, user string, v *fsm.View) (Proof, error) {
	noted, err := p.Stamp(stamp.Stream, user, v)
	return Proof{noted, v.Revision()}, err
}

// New decides whether who may follow path, as r asks. path is what an alias in r means. The error
// can be a refusal.
func New(ctx context.Context, v *fsm.View, r *protocol.Request, path string, who *auth.Identity, o Options) (*Watch, error) {
	w := &Watch{o: o, opened: time.Now(), who: who, request: protocol.Request{Method: http.MethodGet, Path: path, Query: r.Query, Scheme: r.Scheme, Host: r.Host, Prefix: r.Prefix,
		Header: protocol.Header{"authorization": strings.Clone(r.Header["authorization"])}}} // a clone does not keep the other headers in memory
	if err := w.readQuery(ctx, v); err != nil {
		return nil, err
	}
	_, err := w.authorize(ctx, v)
	if err == nil && o.User != "" && o.Session == "" { // the ticket may be older than the second factor
		err = o.Planner.CheckFactor(o.User, v)
	}
	if err == nil && o.User == "" && who.User != "" {
		w.o.Session, err = session.Of(r.Header["authorization"], v)
	}
	return w, err
}

func (w *Watch) readQuery(ctx context.Context, v *fsm.View) error {
	values, _ := url.ParseQuery(w.request.Query)
	refuse := func(name, why string) error {
		return protocol.Invalid(protocol.FieldError{Location: query.Location, Name: name, Description: why})
	}
	scope, feed := feedScope(w.request.Path)
	for _, name := range []string{SnapshotParam, SeenParam} {
		if feed && values.Has(name) {
			return refuse(name, "not for a feed: for a list or an object")
		}
	}
	for _, name := range []string{SinceParam, SeenParam, SnapshotParam, ticket.Param, WaitParam, protocol.ConsistencyParam} {
		values.Del(name)
	}
	rt, ok := w.o.Planner.Table().Route(w.request.Path)
	if w.feed = feed; feed {
		w.scope = scope
	} else if !ok || !slices.Contains(kindNames, rt.Kind.Name) {
		return protocol.NoRoute()
	} else if w.list = !rt.Object; w.list {
		w.scope = rt.List
	} else {
		w.scope = rt.Links[len(rt.Links)-1].Path
	}
	for _, name := range []string{"_sort", "_limit", "_token", "_since", "_before", "_to", "_group", "_sum"} {
		if values.Has(name) && (!feed || name != "_limit") {
			return refuse(name, "not for a stream or a feed of changes")
		}
	}
	values.Del("_limit")
	w.form = values.Get("_fields")
	w.request.Query = values.Encode()
	if !w.list {
		err := query.CheckParams(w.request.Query, "_fields")
		if err == nil {
			w.fields, err = query.ParseFields(w.request.Query, query.Options{})
		}
		return plan.QueryError(err)
	}
	q, err := w.parse(ctx, v)
	if err != nil {
		return err
	}
	if q.IncludesTombstones() {
		return refuse("last_modified", "not for a stream")
	}
	w.query, w.fields = q, q.Fields
	return nil
}

// authorize decides the GET. The result is nil for a feed, which everybody may read.
func (w *Watch) authorize(ctx context.Context, v *fsm.View) (*plan.Get, error) {
	if err := cells.CheckRead(v, w.scope); err != nil || w.feed {
		return nil, err
	}
	p := w.o.Planner.Reader(ctx, v, w.o.Now())
	p.SetIdentity(w.who.On(v), w.request.Header["authorization"])
	get, err := p.Get(&w.request)
	if err == nil {
		w.shared = get.Shared()
	}
	return get, err
}

// Scope is the path whose changes are followed: a list, an object, or "" for the whole server.
func (w *Watch) Scope() fsm.Path { return w.scope }

// Covers reports whether an object is in the scope.
func (w *Watch) Covers(p fsm.Path) bool {
	if w.list {
		return p.List() == w.scope
	}
	return within(p, w.scope)
}

// IsList reports whether the scope is a list.
func (w *Watch) IsList() bool { return w.list }

// User is the user, with the prefix of the policy; "": anonymous.
func (w *Watch) User() string { return w.who.User }

// Form is equal for watches that show the same bytes of an object.
func (w *Watch) Form() string { return w.form }

// Narrow reports whether a permission to read the scope is not enough to see a change in it.
func (w *Watch) Narrow() bool { return !w.list || w.shared != nil }

// Share makes w use the memory of o for whatever they have in common: the user, the credentials,
// the query. A node has thousands of watches that wait, and the garbage collector walks through all
// of them in each cycle. Until Share returns, no other method of w or o may run.
func (w *Watch) Share(o *Watch) {
	if w.who.Same(o.who) {
		w.who = o.who
	}
	mine, its := &w.request, &o.request
	if mine.Header["authorization"] == its.Header["authorization"] {
		mine.Header = its.Header
	}
	if mine.Scheme == its.Scheme && mine.Host == its.Host && mine.Prefix == its.Prefix {
		mine.Scheme, mine.Host, mine.Prefix = its.Scheme, its.Host, its.Prefix
	}
	if mine.Path == its.Path && mine.Query == its.Query && (!w.list || w.query.SameSearch(o.query)) {
		mine.Path, mine.Query = its.Path, its.Query
		w.scope, w.form, w.query, w.fields = o.scope, o.form, o.query, o.fields
	}
}

// Behind is Options.Behind.
func (w *Watch) Behind() bool { return w.o.Behind }

// MayLag is Options.MayLag.
func (w *Watch) MayLag() bool { return w.o.MayLag }

// HasSession reports whether the watch has to end together with a session of its user.
func (w *Watch) HasSession() bool { return w.o.Session != "" }

// MayHaveSignedOut is false if the watch has no session, or nobody has deleted it since a revision. It may
// run at the same time as another method.
func (w *Watch) MayHaveSignedOut(v *fsm.View, since fsm.Revision) bool {
	return w.HasSession() && v.MayHaveChanged(fsm.Path(w.o.Session).List(), max(since, w.o.Proof.revision))
}

// Revoked reports whether user has another stamp than when the watch began, or the session has
// ended, or the password is no longer enough. It may run at the same time as another method.
func (w *Watch) Revoked(v *fsm.View, user string) (revoked bool) {
	defer onPanic(func() { revoked = true })
	if user == "" || v.Revision() <= w.o.Proof.revision {
		return false
	}
	if w.o.Session != "" { // it has noted the same stamp
		lasts, err := w.o.Planner.SessionLasts(w.o.Session, v)
		return err == nil && !lasts
	}
	now, err := w.o.Planner.Stamp(stamp.Stream, user, v)
	var alone *session.PasswordAlone
	return err == nil && now != w.o.Proof.stamp || errors.As(w.o.Planner.CheckFactor(user, v), &alone)
}

// onPanic, if deferred, calls then after a panic. Policies are plugins, and are asked here outside any
// request. The stream ends instead of the node, and the request that opens it again logs the panic.
func onPanic(then func()) {
	if recover() != nil {
		then()
	}
}

// Reauthenticate reports whether the credentials still belong to user: some expire without a change
// of any object. It may run at the same time as another method. A ticket does not know when
// credentials expire, so its watch ends after ticket.StreamTime.
func (w *Watch) Reauthenticate(ctx context.Context, v *fsm.View, user string) (same bool, err error) {
	defer onPanic(func() { same, err = false, nil })
	if w.o.Session != "" {
		return w.o.Planner.SessionLasts(w.o.Session, v)
	}
	if w.o.Planner.HasAccount(user) {
		return !w.Revoked(v, user), nil
	}
	if w.o.User != "" {
		return time.Since(w.opened) < ticket.StreamTime, nil
	}
	if w.request.Header["authorization"] == "" {
		return true, nil
	}
	now, err := w.o.Identify(ctx, &w.request, v)
	return err != nil || now == user, err
}

// Recheck decides the GET again, with the groups that the user has now. refusal is what the GET would
// be answered; nil: it is allowed.
func (w *Watch) Recheck(ctx context.Context, v *fsm.View) (refusal *protocol.Error, err error) {
	user := w.who.User
	if w.o.Planner.GuardsAdmins() && w.Revoked(v, user) {
		return protocol.Denied(true, nil), nil
	}
	if user != "" {
		who, err := auth.WithGroups(user, v)
		if err != nil {
			return nil, err
		}
		w.who = who
	}
	if _, err = w.authorize(ctx, v); err == nil {
		err = w.reparse(ctx, v)
	}
	if err == nil {
		return nil, nil
	}
	if f := w.o.Planner.Error(err); f.Status < http.StatusInternalServerError {
		return f, nil
	}
	return nil, err
}

// Snapshot calls f for each object that the GET shows, the oldest first, and parents before
// children, until f returns an error. shown is what the client gets of it. Both are only valid during
// the call. If after is not nil, the snapshot of a list leaves out the objects up to there.
func (w *Watch) Snapshot(ctx context.Context, v *fsm.View, after *fsm.Position, f func(o *fsm.Object, shown []byte) error) error {
	get, err := w.authorize(ctx, v)
	if err != nil || w.feed {
		return err
	}
	var b []byte
	show := func(o *fsm.Object) error {
		b = strconv.AppendUint(append(b[:0], `{"revision":`...), uint64(o.Revision), 10)
		b = append(w.appendData(appendName(append(b, `,"action":"snapshot"`...), o.Path), o), '}')
		return f(o, b)
	}
	if w.list {
		return get.Each(w.query, after, show)
	}
	o, kind := get.Object()
	if err := show(&o); err != nil {
		return err
	}
	return w.showBelow(ctx, v, kind, w.scope, show)
}

// showBelow shows what is below an object.
func (w *Watch) showBelow(ctx context.Context, v *fsm.View, kind *kinds.Kind, p fsm.Path, show func(*fsm.Object) error) error {
	for _, plural := range kind.Children {
		child := w.o.Planner.Table().Child(kind.Name, plural)
		if child == nil || !slices.Contains(kindNames, child.Name) {
			continue
		}
		var failed error
		err := v.Scan(p.Child(plural), fsm.ScanOptions{}, func(o *fsm.Object) bool {
			ok, err := w.mayRead(ctx, v, o)
			if err == nil && ok {
				visible := w.o.Planner.Visible(*o)
				err = show(&visible)
			}
			if err == nil {
				err = w.showBelow(ctx, v, child, o.Path, show)
			}
			failed = err
			return err == nil
		})
		if err = errors.Join(failed, err); err != nil {
			return err
		}
	}
	return nil
}

func (w *Watch) mayRead(ctx context.Context, v *fsm.View, o *fsm.Object) (bool, error) {
	return w.mayReadIn(w.o.Planner.Within(ctx, v), w.who.On(v), o)
}

func (w *Watch) mayReadIn(p *plan.Plan, who *auth.Identity, o *fsm.Object) (bool, error) {
	rt, ok := p.Table().Route(string(o.Path))
	if !ok || !rt.Object || !slices.Contains(kindNames, rt.Kind.Name) {
		return false, nil
	}
	return p.MayRead(who, rt, o)
}
