package watch

import (
	"errors"
	"slices"
	"strings"

	"quinto/api/auth"
	"quinto/fsm"
)

// Reach has the buckets in which the groups of a change give rights, or did so at its time. "" stands
// for the server as a whole. nil: they may give rights anywhere.
type Reach map[fsm.Path]bool

// Reach returns where it matters who is in the group of the change, or in those of its bucket. It
// gives up after so many rows.
func (c *Change) Reach(rows int) Reach {
	root, reach := c.Event.Path, Reach{}
	moved := func(group fsm.Path) bool { return within(group, root) }
	named := func(principal string) bool { return moved(fsm.Path(principal)) }
	if rows == 0 || c.planner.IsPrivileged(named) {
		return nil
	}
	more := func() bool { rows--; return rows > 0 }
	add := func(p fsm.Path) bool {
		reach[bucketOf(p)], reach[""] = true, true
		return more()
	}
	failed := c.view.NamingGroups(buckets, root, add)
	failed = errors.Join(failed, c.view.ListsNamingGroups(root, add))
	failed = errors.Join(failed, c.view.Events(c.Event.Revision-1, func(e *fsm.Event) bool {
		if eachGroup(e.OldACL, moved) || slices.ContainsFunc(e.Inherited, named) {
			return add(e.Path)
		}
		return more()
	}))
	if failed != nil || rows <= 0 {
		return nil
	}
	return reach
}

// Includes reports whether the groups can give rights in the scope of a watch.
func (r Reach) Includes(w *Watch) bool { return r == nil || r[bucketOf(w.scope)] }

// bucketOf returns the bucket that p is or lies in; "": none.
func bucketOf(p fsm.Path) fsm.Path {
	if !p.Under(buckets) {
		return ""
	}
	_, below, _ := strings.Cut(string(p[len(buckets)+1:]), "/")
	return fsm.Path(strings.TrimSuffix(string(p[:len(p)-len(below)]), "/"))
}

// ForgetGroups takes the place of Recheck after a change of groups whose Reach lacks the watch. The
// watch knows the groups of its user only to save reads, and must not keep one that he has left.
func (w *Watch) ForgetGroups(c *Change) {
	if p := c.Event.Path; isBucket(p) || w.who.Is(string(p)) {
		w.who = auth.NewIdentity(w.who.User, nil)
	}
}
