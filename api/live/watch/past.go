package watch

import (
	"context"
	"errors"
	"slices"
	"strings"

	"quinto/api/auth"
	"quinto/fsm"
	"quinto/plugins"
)

// past is the state after a revision, as far as it decides about the rights of a user. The members
// of a group whose bucket was deleted are forgotten (see fsm.View.AsOf). It then counts as empty, so
// the user had at least the rights that a plain past gives him.
type past struct {
	auth.Past
	w    *Watch
	path fsm.Path // not "": this object exists, and has the permissions acl
	acl  fsm.ACL
	// decide, if it is not nil, can decide whether the user is in a group.
	decide func(group fsm.Path, forgotten bool) (member, decided bool)
}

func (w *Watch) past(v *fsm.View, at fsm.Revision) past {
	return past{Past: auth.Past{View: v, At: at}, w: w}
}

// Get implements fsm.Reader.
func (p past) Get(path fsm.Path) (fsm.Object, error) {
	o, err := p.Past.Get(path)
	o.Path = path
	if err == nil && isGroup(path) {
		err = p.fillMembers(&o)
	}
	if path == p.path {
		o.Revision, o.ACL = max(o.Revision, 1), p.acl
	}
	return o, err
}

// fillMembers gives a group its members, as far as they concern the user.
func (p past) fillMembers(g *fsm.Object) (err error) {
	var member, forgotten bool
	if !g.Exists() {
		var since fsm.Revision
		if since, err = regroupedAt(p.View, p.w.User()); err == nil && since > p.At {
			member, forgotten, err = p.w.notesOn(p.View).wasIn(p.View, p.w.User(), g.Path, p.At)
		}
	}
	if p.decide != nil {
		if in, decided := p.decide(g.Path, forgotten); decided {
			member, g.Members = in, nil
		}
	}
	if member {
		g.Members = []string{p.w.User()}
	}
	return err
}

// with returns p with an object that has these permissions.
func (p past) with(path fsm.Path, acl fsm.ACL) past {
	p.path, p.acl = path, acl
	return p
}

// in returns p with the user in, or out of, the groups at or under root.
func (p past) in(root fsm.Path, member bool) past {
	p.decide = func(g fsm.Path, _ bool) (bool, bool) { return member, within(g, root) }
	return p
}

// atMost returns p with the user in each group that counts and that he may have been in.
func (p past) atMost(counts func(group fsm.Path) bool) past {
	p.decide = func(g fsm.Path, forgotten bool) (bool, bool) { return true, forgotten && counts(g) }
	return p
}

// who returns the user in that state.
func (p past) who() *auth.Identity { return auth.Holder(p.w.User(), p) }

// reads reports whether the user may read an object, or all of a list, in a past state.
func (w *Watch) reads(ctx context.Context, p past, path fsm.Path) (ok bool, err error) {
	then, who := w.o.Planner.Within(ctx, p.View).On(p), p.who()
	rt, ok := then.Table().Route(string(path))
	switch {
	case !ok || !slices.Contains(kindNames, rt.Kind.Name):
		return false, nil
	case rt.Object:
		ok, err = then.May(who, "read", path)
	default:
		part, failed := then.ReadsList(who, rt)
		ok, err = part == nil, failed
	}
	return ok, errors.Join(err, who.Err())
}

// readsAll reports whether the user may read all of paths in a past state.
func (w *Watch) readsAll(ctx context.Context, p past, paths []fsm.Path) (bool, error) {
	for _, path := range paths {
		if ok, err := w.reads(ctx, p, path); err != nil || !ok {
			return false, err
		}
	}
	return true, nil
}

// readsMore reports whether the user may read one of paths in a state, but not in another.
func (w *Watch) readsMore(ctx context.Context, in, than past, paths []fsm.Path) (bool, error) {
	for _, path := range paths {
		anyway, err := w.reads(ctx, than, path)
		if err != nil {
			return false, err
		}
		if anyway {
			continue
		}
		if ok, err := w.reads(ctx, in, path); err != nil || ok {
			return ok, err
		}
	}
	return false, nil
}

// anyID stands in a path for an object that has no permissions of its own.
const anyID = "*"

// below returns a path for each kind of object that the watch shows below p. Who may read it may
// read all objects of its kind there.
func (w *Watch) below(p fsm.Path) (paths []fsm.Path) {
	if w.list {
		return nil
	}
	for _, list := range w.listsOf(p) {
		paths = append(append(paths, list.Child(anyID)), w.below(list.Child(anyID))...)
	}
	return paths
}

// listsOf returns the lists of an object whose changes can be followed; of "": those of the server.
func (w *Watch) listsOf(p fsm.Path) (lists []fsm.Path) {
	if p == "" {
		return []fsm.Path{buckets}
	}
	table := w.o.Planner.Table()
	if rt, ok := table.Route(string(p)); ok {
		for _, plural := range rt.Kind.Children {
			if child := table.Child(rt.Kind.Name, plural); child != nil && slices.Contains(kindNames, child.Name) {
				lists = append(lists, p.Child(plural))
			}
		}
	}
	return lists
}

// tree returns p and what is below it.
func (w *Watch) tree(p fsm.Path) []fsm.Path {
	if p == "" {
		return w.below(p)
	}
	return append(w.below(p), p)
}

// regroupedAt returns the revision at which a user last joined or left a group, or may have.
func regroupedAt(v *fsm.View, user string) (fsm.Revision, error) {
	own, err := v.MemberSince(user)
	all, failed := v.MemberSince(plugins.Authenticated)
	return max(own, all), errors.Join(err, failed)
}

// NeedsErased reports whether the watch may need events after a revision that an erasure has removed.
// They were in a bucket that is gone, so they can only have changed groups, or what a feed has
// shown. Whether it was the feed's bucket must not be told to strangers. Errors are those of the store.
func (w *Watch) NeedsErased(v *fsm.View, after fsm.Revision) (bool, error) {
	if after >= v.PurgedEvent() {
		return false, nil
	}
	since, err := regroupedAt(v, w.User())
	return w.scope == "" || isBucket(w.scope) || since > after, err
}

// buckets is the list of buckets.
const buckets fsm.Path = "/buckets"

func isBucket(p fsm.Path) bool { return p.List() == buckets }

func isGroup(p fsm.Path) bool {
	return strings.HasSuffix(string(p.List()), "/groups") && isBucket(p.Parent())
}

func within(p, root fsm.Path) bool { return p == root || p.Under(root) }

// eachGroup calls f for the groups that an ACL names, until f returns true. It reports whether f did.
func eachGroup(acl fsm.ACL, f func(group fsm.Path) bool) (found bool) {
	acl.Each(func(_, principal []byte) bool {
		found = len(principal) > 0 && principal[0] == '/' && f(fsm.Path(principal))
		return !found
	})
	return found
}

func anyGroup(fsm.Path) bool { return true }
