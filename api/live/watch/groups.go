package watch

import (
	"context"
	"errors"

	"quinto/fsm"
)

// The work of the searches for objects that name a group, in events that are read. Each watch has
// maxSearch for each state: about a second. Anybody can add a user to groups.
const (
	maxSearch  = 500_000
	listCost   = 100
	objectCost = 1000
	maxNoted   = 256 // paths in a map of notes
)

var errFar = errors.New("watch: the search takes too long")

// ErrHurried is returned for a Change that is Hurried, if the answer takes long.
var ErrHurried = errors.New("watch: there is no time for this decision")

// notes are what a watch has found out about the log of one state, so that it reads it only once.
type notes struct {
	view  fsm.Revision // of that state
	spent int
	// former has the groups, and their buckets, that were named by objects in the scope which have
	// changed from the revision formerFrom on. formerFrom is 0 if that is not known.
	former     map[fsm.Path]bool
	formerFrom fsm.Revision
	// deleted has the groups and buckets that were deleted after deletedFrom, and when that last
	// happened; nil: it is not known.
	deleted     map[fsm.Path]fsm.Revision
	deletedFrom fsm.Revision
	// earlier has the version that was last looked up, of groups in deleted.
	earlier map[fsm.Path]groupVersion
}

// groupVersion is what a group meant for the user after the revisions from from up to before until.
type groupVersion struct {
	from, until       fsm.Revision
	member, forgotten bool
}

func (w *Watch) notesOn(v *fsm.View) *notes {
	if w.notes == nil || w.notes.view != v.Revision() {
		w.notes = &notes{view: v.Revision(), earlier: map[fsm.Path]groupVersion{}}
	}
	return w.notes
}

// wasIn reports whether a user was in a group after a revision at which fsm.View.AsOf knows no such
// group. If it was created again since, its next event leads to the version of that time.
func (s *notes) wasIn(v *fsm.View, user string, group fsm.Path, at fsm.Revision) (member, forgotten bool, err error) {
	switch err = s.noteDeleted(v, at); {
	case err != nil || len(s.deleted) > maxNoted || s.deleted[group.Parent()] > at:
		return false, true, err
	case s.deleted[group] <= at:
		return false, false, nil
	}
	was := s.earlier[group]
	if at < was.from || at >= was.until {
		was = groupVersion{from: at, until: v.Revision(), forgotten: true}
		err = v.Events(at, func(e *fsm.Event) bool {
			if s.spent++; e.Path != group {
				return s.spent <= maxSearch
			}
			if was.until, was.forgotten = e.Revision, false; e.OldRevision != 0 {
				o, failed := v.Version(group, e.OldRevision) // it can be erased
				was.member, was.forgotten = has(o.Members, user), failed != nil
			}
			return false
		})
		s.earlier[group] = was
	}
	return was.member, was.forgotten, err
}

// noteDeleted makes s.deleted complete for the time after a revision.
func (s *notes) noteDeleted(v *fsm.View, at fsm.Revision) error {
	if s.deleted == nil || at < s.deletedFrom {
		deleted := map[fsm.Path]fsm.Revision{}
		var failed error
		err := v.Events(at, func(e *fsm.Event) bool {
			forgets := e.Action == fsm.ActionDeleteTree && isBucket(e.Path)
			if e.Action == fsm.ActionDelete && isGroup(e.Path) {
				var now fsm.Object
				now, failed = v.Get(e.Path)
				forgets = now.Revision != e.Revision // a tombstone leads to the earlier versions
			}
			if forgets {
				deleted[e.Path] = e.Revision
			}
			return failed == nil && len(deleted) <= maxNoted
		})
		if err = errors.Join(err, failed); err != nil {
			return err
		}
		s.deleted, s.deletedFrom = deleted, at
	}
	return nil
}

// move is a change of the user's groups. It searches the objects that named these groups then.
type move struct {
	*Change
	w       *Watch
	notes   *notes
	in, out past // the state before the change, with the user in these groups, and not
	spent   int
}

func (m *move) spend(cost int) error {
	if m.spent += cost; m.Hurried && m.spent >= objectCost {
		return ErrHurried
	}
	if m.notes.spent += cost; m.notes.spent > maxSearch {
		return errFar
	}
	return nil
}

// opens reports whether the groups let the user read an object with these permissions, or what is
// below it.
func (m *move) opens(ctx context.Context, p fsm.Path, acl fsm.ACL) (bool, error) {
	if err := m.spend(objectCost); err != nil {
		return false, err
	}
	return m.w.readsMore(ctx, m.in.with(p, acl), m.out.with(p, acl), m.w.tree(p))
}

// inState searches the objects that have not changed since.
func (m *move) inState(ctx context.Context) (found bool, err error) {
	if m.w.list {
		return m.inList(ctx, m.w.scope)
	}
	var failed error
	err = m.view.ListsNamingGroups(m.Event.Path, func(list fsm.Path) bool {
		if failed = m.spend(listCost); failed != nil || !list.Under(m.w.scope) {
			return failed == nil
		}
		var all bool
		if all, failed = m.w.readsAll(ctx, m.out, m.w.tree(list.Child(anyID))); failed == nil && !all {
			found, failed = m.inList(ctx, list)
		}
		return failed == nil && !found
	})
	return found, errors.Join(err, failed)
}

func (m *move) inList(ctx context.Context, list fsm.Path) (found bool, err error) {
	var failed error
	err = m.view.NamingGroups(list, m.Event.Path, func(p fsm.Path) bool {
		var o fsm.Object
		if o, failed = m.view.Get(p); failed == nil && o.Revision < m.Event.Revision {
			found, failed = m.opens(ctx, p, o.ACL)
		} else if failed == nil {
			failed = m.spend(listCost)
		}
		return failed == nil && !found
	})
	return found, errors.Join(err, failed)
}

// inLog searches the objects that have changed since. Their next events have their permissions.
func (m *move) inLog(ctx context.Context) (found bool, err error) {
	s, root, at := m.notes, m.Event.Path, m.Event.Revision
	if s.formerFrom != 0 && s.formerFrom <= at && !s.former[root] {
		return false, nil
	}
	if m.w.list {
		if l, err := m.view.List(m.w.scope); err != nil || l.Revision < at {
			return false, err
		}
	}
	former := map[fsm.Path]bool{}
	moved := func(group fsm.Path) bool { return within(group, root) }
	var failed error
	err = m.view.Events(at-1, func(e *fsm.Event) bool {
		if failed = m.spend(1); failed != nil || !m.w.Covers(e.Path) {
			return failed == nil
		}
		cascade, names := e.Action == fsm.ActionDeleteTree && !m.w.list, false
		note := func(group fsm.Path) bool {
			if names = names || moved(group); len(former) <= maxNoted && isGroup(group) {
				former[group], former[group.Parent()] = true, true
			}
			return false
		}
		if eachGroup(e.OldACL, note); cascade {
			for _, principal := range e.Inherited {
				note(fsm.Path(principal))
			}
		}
		switch {
		case cascade && names && e.Revision > at: // which of its objects named them is not known
			found, failed = m.w.readsAll(ctx, m.out, m.w.tree(e.Path))
			found = !found
		case !cascade && names && e.OldRevision < at:
			found, failed = m.opens(ctx, e.Path, e.OldACL)
		}
		return failed == nil && !found
	})
	if err = errors.Join(err, failed); err == nil && !found && s.formerFrom == 0 && len(former) <= maxNoted {
		s.former, s.formerFrom = former, at
	}
	return found, err
}
