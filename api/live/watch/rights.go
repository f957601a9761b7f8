package watch

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"

	"quinto/fsm"
	"quinto/plugins"
)

// RecordDepth is the depth of a record's path. A record gives no permissions on other objects.
const RecordDepth = 6

// Regrants reports whether a change has given the user the right to read other objects in the scope,
// or has taken it away. These objects have no events of their own, so the client has to start over.
//
// It compares the rights just before and just after the change. So the answer is the same for a
// client that is connected and for one that comes back, wherever it has stopped. Where the past is
// no longer known, or takes too long to read, the answer is true.
func (w *Watch) Regrants(ctx context.Context, c *Change) (bool, error) {
	e := c.Event
	if e.Path.Depth() >= RecordDepth {
		return false, nil
	}
	if !e.Path.Under(buckets) { // an account that is created again may belong to somebody else
		account, ok := plugins.AccountOf(w.who.User)
		return ok && e.Path == account && !c.stores(), nil
	}
	changed, err := w.byMembers(ctx, c)
	if err == nil && !changed {
		changed, err = w.byPermissions(ctx, c)
	}
	if errors.Is(err, errFar) {
		return true, nil
	}
	return changed, err
}

// byPermissions is Regrants for the permissions that objects inherit from the changed one.
func (w *Watch) byPermissions(ctx context.Context, c *Change) (bool, error) {
	e := c.Event
	above := w.scope.Under(e.Path)
	if !c.stores() || bytes.Equal(e.OldACL, e.NewACL) || !above && (w.list || !w.Covers(e.Path)) {
		return false, nil
	}
	if e.OldRevision == 0 {
		if has, err := w.hadChildren(c); err != nil || !has {
			return false, err
		}
	}
	principals := c.regranted()
	least := w.past(c.view, e.Revision)
	most := least.atMost(func(g fsm.Path) bool {
		_, found := slices.BinarySearch(principals, string(g))
		return found
	})
	if who := most.who(); !who.IsAny(principals) {
		return false, who.Err()
	}
	paths := w.below(e.Path)
	if above {
		paths = w.tree(w.scope)
	}
	if takes, err := w.readsMore(ctx, most.with(e.Path, e.OldACL), least.with(e.Path, e.NewACL), paths); err != nil || takes {
		return takes, err
	}
	return w.readsMore(ctx, most.with(e.Path, e.NewACL), least.with(e.Path, e.OldACL), paths)
}

// hadChildren reports whether there were objects below a new one. As in Kinto, an administrator can
// create a collection before its bucket.
func (w *Watch) hadChildren(c *Change) (bool, error) {
	for _, list := range w.listsOf(c.Event.Path) {
		if l, err := c.view.List(list); err != nil || l.Count > 0 && l.ExistedAt(c.Event.Revision-1) {
			return err == nil, err
		}
	}
	return false, nil
}

// regranted returns the principals that the change gives a permission or takes one from, sorted.
func (c *Change) regranted() []string {
	if c.principals == nil {
		once := map[[2]string]bool{}
		for _, acl := range []fsm.ACL{c.Event.OldACL, c.Event.NewACL} {
			acl.Each(func(permission, principal []byte) bool {
				grant := [2]string{string(permission), string(principal)}
				once[grant] = !once[grant]
				return true
			})
		}
		maps.DeleteFunc(once, func(_ [2]string, differs bool) bool { return !differs })
		for grant := range once {
			c.principals = append(c.principals, grant[1])
		}
		slices.Sort(c.principals)
	}
	return c.principals
}

// Regroups reports whether the change may have added users to a group, or removed them: it is that
// of a group, or it deletes a bucket with groups. If all is false, only users can be concerned.
func (c *Change) Regroups() (users []string, all bool, err error) {
	e := c.Event
	if e.Action == fsm.ActionDeleteTree && isBucket(e.Path) { // nobody knows who the members were
		since, err := c.view.MemberSince(plugins.Authenticated)
		return nil, since >= e.Revision, err
	}
	if !isGroup(e.Path) {
		return nil, false, nil
	}
	before, after, known, err := c.members()
	users = slices.Concat(before, after)
	slices.Sort(users)
	return slices.Compact(users), !known || slices.Contains(users, plugins.Authenticated), err
}

// members returns the members of a group before and after the change, if they are still known.
func (c *Change) members() (before, after []string, known bool, err error) {
	old, errOld := c.Old()
	now, errNow := c.New()
	if err = errors.Join(errOld, errNow); errors.Is(err, fsm.ErrErased) {
		return nil, nil, false, nil
	}
	if old != nil {
		before = old.Members
	}
	if now != nil {
		after = now.Members
	}
	return before, after, old != nil || c.Event.OldRevision == 0, err
}

// moves reports whether the change may have added a user to a group, or removed him from one.
func (c *Change) moves(user string) (bool, error) {
	e := c.Event
	if user == "" || !isGroup(e.Path) && (e.Action != fsm.ActionDeleteTree || !isBucket(e.Path)) {
		return false, nil
	}
	since, err := regroupedAt(c.view, user)
	if err != nil || since < e.Revision || isBucket(e.Path) {
		return since >= e.Revision, err
	}
	before, after, known, err := c.members()
	return !known || has(before, user) != has(after, user), err
}

// has reports whether the members of a group include a user.
func has(members []string, user string) bool {
	_, own := slices.BinarySearch(members, user)
	_, all := slices.BinarySearch(members, plugins.Authenticated)
	return own || all
}

// byMembers is Regrants for the groups that the user joins or leaves by the change. They only count
// if something in the scope could be read through them alone at that time.
func (w *Watch) byMembers(ctx context.Context, c *Change) (bool, error) {
	if moves, err := c.moves(w.who.User); err != nil || !moves {
		return false, err
	}
	e := c.Event
	then := w.past(c.view, e.Revision-1)
	m := &move{w: w, Change: c, notes: w.notesOn(c.view), in: then.in(e.Path, true), out: then.in(e.Path, false)}
	scope := w.tree(w.scope)
	if all, err := w.readsAll(ctx, m.out, scope); err != nil || all {
		return false, err
	}
	if more, err := w.readsMore(ctx, m.in, m.out, scope); err != nil || more {
		return more, err
	}
	if found, err := m.inState(ctx); err != nil || found {
		return found, err
	}
	return m.inLog(ctx)
}

// Loses reports whether a deletion that Evaluate ignores may have deleted objects that the user
// could read. The event says whom the deleted objects named, unless there were too many.
func (w *Watch) Loses(ctx context.Context, c *Change) (bool, error) {
	e := c.Event
	if e.Action != fsm.ActionDeleteTree || w.list {
		return false, nil
	}
	// For the groups that are deleted too, the event names the members.
	most := w.past(c.view, e.Revision-1).atMost(func(g fsm.Path) bool { return !g.Under(e.Path) })
	if who := most.who(); !e.Named || who.IsAny(e.Inherited) || who.Err() != nil {
		return true, who.Err()
	}
	for _, p := range w.below(e.Path) { // by the settings
		if ok, err := w.reads(ctx, most, p); err != nil || ok {
			return ok, err
		}
	}
	return false, nil
}

// NeedsNoSettings reports whether the user could read all of the scope after a revision by the
// permissions of objects alone. It then does not matter what the settings allowed him.
func (w *Watch) NeedsNoSettings(v *fsm.View, at fsm.Revision) (bool, error) {
	then, p := w.past(v, at), w.scope
	who := then.who()
	if w.list {
		p = p.List()
	}
	for ; p != ""; p = p.Parent() {
		if o, err := then.Get(p); err != nil || who.May(o.ACL, fsm.Reading...) {
			return err == nil, err
		}
	}
	return false, who.Err()
}
