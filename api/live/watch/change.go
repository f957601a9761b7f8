package watch

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"strconv"

	"quinto/api/auth"
	"quinto/api/plan"
	"quinto/api/protocol/reply"
	"quinto/api/query"
	"quinto/api/query/words"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// Change is one change in the log. It reads objects once, for all watches. It is for one goroutine.
type Change struct {
	Event *fsm.Event
	// Hurried says that others wait. Regrants and Evaluate then return ErrHurried for long work.
	Hurried bool

	view    *fsm.View
	planner *plan.Planner

	old, new, current once
	unchanged         bool     // see sameParents
	checked           bool     // unchanged is known
	principals        []string // see regranted
	// hidden has the users who see the object neither before nor after the change. That is so for
	// almost all changes that a watch of the whole server gets, and a user can have hundreds of those.
	hidden map[string]*auth.Identity
}

// once is an object that is read once; nil: there is none.
type once struct {
	known  bool
	object *fsm.Object
	words  words.Text // found once, for all watches with a search
}

// hurriedBytes is how much the filters of one watch may read of a Change that is Hurried.
const hurriedBytes = 128 << 10

// matches reports whether a version, which has been read, matches q.
func (c *Change) matches(o *once, q *query.Query) (ok bool, err error) {
	v := plan.QueryObject(o.object)
	v.Words = &o.words
	spent := 0
	ok = q.Spending(func(bytes int) bool {
		if spent += bytes; c.Hurried && spent > hurriedBytes {
			err = ErrHurried
		} else {
			err = c.view.Work().Spend(bytes)
		}
		return err == nil
	}).Match(v)
	return ok, err
}

func (o *once) get(read func() (*fsm.Object, error)) (*fsm.Object, error) {
	if !o.known {
		object, err := read()
		if err != nil {
			return nil, err
		}
		o.object, o.known = object, true
	}
	return o.object, nil
}

// NewChange returns the change of an event. It can be used until v is closed.
func NewChange(p *plan.Planner, v *fsm.View, e *fsm.Event) *Change {
	return &Change{Event: e, view: v, planner: p}
}

// Old returns the object before the change; nil: there was none, or it is no longer kept.
func (c *Change) Old() (*fsm.Object, error) {
	return c.old.get(func() (*fsm.Object, error) {
		if c.Event.OldRevision == 0 {
			return nil, nil
		}
		o, err := c.version(c.Event.OldRevision)
		if errors.Is(err, fsm.ErrTrimmed) {
			return nil, nil
		}
		return o, err
	})
}

// New returns the object after the change; nil: it was deleted.
func (c *Change) New() (*fsm.Object, error) {
	return c.new.get(func() (*fsm.Object, error) {
		if !c.stores() {
			return nil, nil
		}
		return c.version(c.Event.Revision)
	})
}

func (c *Change) version(r fsm.Revision) (*fsm.Object, error) {
	o, err := c.view.Version(c.Event.Path, r)
	if err != nil {
		return nil, err
	}
	o = c.planner.Visible(o)
	return &o, nil
}

// stores reports whether the object exists after the change.
func (c *Change) stores() bool {
	return c.Event.Action == fsm.ActionCreate || c.Event.Action == fsm.ActionUpdate
}

// now returns the object as it is in the view. If it was deleted, it has its last permissions.
func (c *Change) now() (*fsm.Object, error) {
	return c.current.get(func() (*fsm.Object, error) {
		o, err := c.view.Get(c.Event.Path)
		if err == nil && o.Deleted {
			var last fsm.Object
			last, err = c.view.AsOf(c.Event.Path, o.Revision-1)
			o.ACL = last.ACL
		}
		return &o, err
	})
}

// sameParents reports whether the parents of the object, and the groups of all users who log in,
// have not changed since the change. They then give the same permissions as now. For live streams
// that is almost always true.
func (c *Change) sameParents() (bool, error) {
	if c.checked {
		return c.unchanged, nil
	}
	since, err := c.view.MemberSince(plugins.Authenticated)
	same := since <= c.Event.Revision
	for p := c.Event.Path.Parent(); err == nil && p != "" && same; p = p.Parent() {
		var o fsm.Object
		o, err = c.view.Get(p)
		same = o.Exists() && o.Revision <= c.Event.Revision
	}
	if err != nil {
		return false, err
	}
	c.unchanged, c.checked = same, true
	return same, nil
}

// Verdict says what a change means for a watch.
type Verdict uint8

// The verdicts.
const (
	Ignore  Verdict = iota // the watch does not show it
	Show                   // the watch shows the object as it is now
	Deleted                // the object was deleted
	Left                   // the object still exists, but the watch no longer shows it
	Reset                  // the client has to start over: the user could not see the object then, or cannot now
)

// Evaluate returns what a change in the scope means for the watch. Only users who could read the
// object at the time of the change, and can read it now, see the change.
func (w *Watch) Evaluate(ctx context.Context, c *Change) (Verdict, error) {
	before, after := c.Event.OldRevision != 0, c.stores()
	var err error
	if w.Narrow() {
		if who := c.hidden[w.who.User]; w.shared == nil && who != nil && who.Same(w.who) {
			return Ignore, nil
		}
		if before, after, err = w.visible(ctx, c, before, after); err != nil {
			return Ignore, err
		}
		if w.shared == nil && !before && !after {
			c.hide(w.who)
			return Ignore, nil
		}
	}
	if after { // the deletion follows, or a version that is not erased
		if _, err := c.New(); errors.Is(err, fsm.ErrErased) {
			return Ignore, nil
		}
	}
	if w.query != nil && w.request.Query != "" {
		if before, after, err = w.matches(ctx, c, before, after); err != nil {
			return Ignore, err
		}
	}
	acl := c.Event.OldACL
	var verdict Verdict
	switch {
	case after:
		verdict, acl = Show, c.Event.NewACL
	case before && !c.stores():
		verdict = Deleted
	case before:
		verdict = Left
	default:
		return Ignore, nil
	}
	if could, err := w.couldRead(ctx, c, acl, true); err != nil || !could {
		return Reset, err
	}
	return verdict, nil
}

func (c *Change) hide(who *auth.Identity) {
	if !c.Hurried { // only one watch gets it
		return
	}
	if c.hidden == nil {
		c.hidden = map[string]*auth.Identity{}
	}
	c.hidden[who.User] = who
}

// visible reports whether the user sees the object before and after the change.
func (w *Watch) visible(ctx context.Context, c *Change, before, after bool) (was, is bool, err error) {
	if before {
		if was, err = w.saw(ctx, c); err != nil {
			return false, false, err
		}
	}
	if !after {
		return was, false, nil
	}
	now, err := c.now()
	if err == nil {
		is, err = w.sees(ctx, c, now.ACL)
	}
	if err != nil || !is || now.Revision == c.Event.Revision {
		return was, is, err
	}
	// A later change shows the object. This one is only for users who could see it at that time.
	if is, err = w.sees(ctx, c, c.Event.NewACL); err == nil {
		is, err = w.couldRead(ctx, c, c.Event.NewACL, is)
	}
	return was, is, err
}

// saw reports whether the user may have seen the object just before the change. If he did so through
// a parent and no longer does, the answer can be false: Regrants finds that.
func (w *Watch) saw(ctx context.Context, c *Change) (bool, error) {
	e := c.Event
	now, err := w.sees(ctx, c, e.OldACL)
	if err != nil || !now && !eachGroup(e.OldACL, anyGroup) {
		return false, err
	}
	if same, err := w.sameRights(c); err != nil || same {
		return now && same, err
	}
	return w.reads(ctx, w.past(c.view, e.Revision-1).atMost(anyGroup).with(e.Path, e.OldACL), e.Path)
}

// sees reports whether the user may see the object now, if it has these permissions.
func (w *Watch) sees(ctx context.Context, c *Change, acl fsm.ACL) (bool, error) {
	if w.shared != nil {
		who := w.who.On(c.view)
		return who.May(acl, w.shared.Permissions...), who.Err()
	}
	return w.mayRead(ctx, c.view, &fsm.Object{Path: c.Event.Path, Revision: c.Event.Revision, ACL: acl})
}

// sameRights reports whether the user's account and groups, and the parents of the object, have not
// changed since the change.
func (w *Watch) sameRights(c *Change) (bool, error) {
	same, err := c.sameParents()
	if err != nil || !same {
		return false, err
	}
	return w.who.Unchanged(c.view, c.Event.Revision)
}

// couldRead reports whether the user was allowed to read the object when it changed, if it had
// these permissions. now is whether he may read it now.
func (w *Watch) couldRead(ctx context.Context, c *Change, acl fsm.ACL, now bool) (bool, error) {
	if same, err := w.sameRights(c); err != nil || same {
		return now && err == nil, err
	}
	then, who, err := w.o.Planner.Within(ctx, c.view).InPast(w.who, c.Event.Revision)
	if err != nil {
		return false, err
	}
	could, err := w.mayReadIn(then, who, &fsm.Object{Path: c.Event.Path, Revision: c.Event.Revision, ACL: acl})
	if err = errors.Join(err, who.Err()); err != nil || could || who.User == "" {
		return could, err
	}
	// That asked the settings about the groups that he has now.
	return w.reads(ctx, w.past(c.view, c.Event.Revision).with(c.Event.Path, acl), c.Event.Path)
}

// matches reports whether the object may match the query before and after the change.
func (w *Watch) matches(ctx context.Context, c *Change, before, after bool) (was, is bool, err error) {
	if after {
		if _, err = c.New(); err == nil {
			is, err = w.mayMatch(ctx, c, &c.new, c.Event.NewACL)
		}
	}
	if err == nil && before && !is {
		if _, err = c.Old(); err == nil {
			was, err = w.mayMatch(ctx, c, &c.old, c.Event.OldACL)
		}
	}
	return was, is, err
}

// mayMatch reports whether a version matches the query, or is not known. One that the user could not
// read is not looked at: with a filter, any answer that depends on it would tell him its content.
func (w *Watch) mayMatch(ctx context.Context, c *Change, version *once, acl fsm.ACL) (bool, error) {
	could, err := w.couldRead(ctx, c, acl, true)
	if err != nil || !could || version.object == nil {
		return true, err
	}
	return c.matches(version, w.query)
}

// Unshares reports whether the change takes away an object of the list that was shared with the user.
// After that he may no longer see the list at all.
func (w *Watch) Unshares(c *Change) bool {
	e := c.Event
	if w.shared == nil || e.OldRevision == 0 || c.stores() && bytes.Equal(e.OldACL, e.NewACL) {
		return false
	}
	who := w.who.On(c.view)
	return who.May(e.OldACL, w.shared.Permissions...) && (!c.stores() || !who.May(e.NewACL, w.shared.Permissions...))
}

// AppendChange appends what the client gets of a change: a JSON object.
func (w *Watch) AppendChange(b []byte, c *Change, verdict Verdict) ([]byte, error) {
	e := c.Event
	action := e.Action.String()
	if verdict == Left {
		action = "leave"
	}
	b = append(strconv.AppendUint(append(b, `{"revision":`...), uint64(e.Revision), 10), `,"action":`...)
	b = appendName(canon.AppendString(b, action), e.Path)
	switch verdict {
	case Show:
		o, err := c.New()
		if err != nil {
			return nil, err
		}
		b = w.appendData(b, o)
	case Deleted:
		b = canon.Splice(b, e.Path.ID(), int64(e.LastModified), canon.Value(`{"deleted":true}`))
	default:
		b = append(canon.AppendString(append(b, `{"id":`...), e.Path.ID()), '}')
	}
	return append(c.appendAuthor(b), '}'), nil
}

// requestBytes is how much of a request's id a change shows.
const requestBytes = 8

// appendAuthor appends where a change comes from. The id of a request with an Idempotency-Key is a
// SHA-256 of the user and the key, so the writer can tell that the change is his. Other ids are
// shorter, and no client knows them.
func (c *Change) appendAuthor(b []byte) []byte {
	e := c.Event
	if len(e.RequestID) == sha256.Size {
		b = append(hex.AppendEncode(append(b, `,"request":"`...), e.RequestID[:requestBytes]), '"')
	}
	if e.UserID != "" && c.planner.StreamsShowUsers() {
		b = canon.AppendString(append(b, `,"by":`...), e.UserID)
	}
	return b
}

// appendName appends which object it is, up to the data.
func appendName(b []byte, p fsm.Path) []byte {
	b = canon.AppendString(append(b, `,"resource_name":`...), plugins.KindName(p))
	b = canon.AppendString(append(b, `,"uri":`...), string(p))
	return append(b, `,"data":`...)
}

func (w *Watch) appendData(b []byte, o *fsm.Object) []byte {
	if w.fields == nil {
		return reply.AppendObject(b, o)
	}
	shown := plan.QueryObject(o)
	return plan.AppendProjected(b, w.fields, &shown)
}
