package plan

import (
	"errors"
	"math"
	"slices"
	"strings"
	"sync"

	"quinto/api/auth"
	"quinto/fsm"
	"quinto/plugins"
)

// Sharing narrows a list to the objects whose own permissions allow the sender to see them. A nil
// Sharing lets him see all.
type Sharing struct {
	Permissions []string // of which he needs one
	Nothing     bool     // nothing is shared with him
	who         *auth.Identity
	past        *fsm.View // not nil: the permissions of an object are about the time when it was written
}

// Includes reports whether the sender may see an object of the list.
func (s *Sharing) Includes(o *fsm.Object) bool {
	switch {
	case s == nil:
		return true
	case s.Nothing:
		return false
	case s.past != nil:
		return s.who.Named(s.past, o, s.Permissions...)
	}
	return s.who.May(o.ACL, s.Permissions...)
}

// anyShared reports whether any object of the list is shared with the sender.
func (c *call) anyShared() (bool, error) {
	if c.scoped() && c.Kind.ValidID(c.scope.ID) { // usually it is this one
		o, err := c.state.Get(c.List.Child(c.scope.ID))
		if err != nil || o.Exists() && c.shared.Includes(&o) {
			return err == nil, err
		}
	}
	info, err := c.state.List(c.List)
	if err != nil {
		return false, err
	}
	if err := c.findGrantees(&info); err != nil {
		return false, err
	}
	if c.grantees != nil {
		return c.anyGranted()
	}
	key := unsharedKey{list: c.List, revision: info.Revision, user: c.who.User, permissions: strings.Join(c.shared.Permissions, " ")}
	if len(c.ops) == 0 {
		if known, err := c.unshared.has(key, c.state); err != nil || known {
			return false, err
		}
	}
	found := false
	err = c.state.Scan(c.List, fsm.ScanOptions{Borrow: true}, func(o *fsm.Object) bool {
		found = c.shared.Includes(o)
		return !found && c.who.Err() == nil
	})
	if err == nil {
		err = c.who.Err()
	}
	if err == nil && !found && len(c.ops) == 0 {
		err = c.unshared.add(key, c.who)
	}
	return found, err
}

const (
	// Up to fewShares objects are read by their grant rows, and up to maxShares if that is cheaper
	// than a scan.
	fewShares, maxShares = 256, 10_000
	// maxGrantees is for how many groups of a user the grant rows are searched.
	maxGrantees = 1000
	// seekCost is about how many objects a scan reads in the time that it takes to find one by its id.
	seekCost = 8
)

// findGrantees sets c.grantees to principals whose grant rows name all that is shared with the
// sender. It stays nil for a history, which has no such rows, and for a user with very many groups.
// So it does for a write, which has to depend on the groups that the sender is not in, too.
func (c *call) findGrantees(list *fsm.ListInfo) error {
	if _, isView := c.state.(*fsm.View); !isView || c.Kind.Guarded {
		return nil
	}
	if c.who.User == "" {
		c.grantees = []string{plugins.Everyone}
		return nil
	}
	own := []string{c.who.User, plugins.Authenticated}
	groups, ok, err := c.view.PossibleGroups(own, int(min(list.Count, maxGrantees)))
	if ok {
		c.grantees = slices.Concat(own, []string{plugins.Everyone}, groups)
	}
	return err
}

// anyGranted is anyShared by the grant rows.
func (c *call) anyGranted() (found bool, err error) {
	var failed error
	err = c.view.NamedIn(c.List, c.grantees, func(id string) bool {
		var o fsm.Object
		o, failed = c.view.Get(c.List.Child(id))
		found = failed == nil && o.Exists() && c.shared.Includes(&o)
		return failed == nil && !found
	})
	return found, errors.Join(err, failed, c.who.Err())
}

// shares returns the objects that name the sender in their permissions; nil: there are more than
// most, or the grant rows cannot tell.
func (l *listing) shares(bounds fsm.ScanOptions, most int) (*source, error) {
	if l.grantees == nil {
		return nil, nil
	}
	var ids []string
	err := l.view.NamedIn(l.List, l.grantees, func(id string) bool {
		ids = append(ids, id)
		return len(ids) <= most
	})
	if err != nil || len(ids) > most {
		return nil, err
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	return &source{name: byShares, ordered: l.q.ScanRange().Ordered, each: func(f func(*fsm.Object) bool) error {
		return l.view.ScanIDs(l.List, ids, bounds, f)
	}}, nil
}

// manyShares is shares for as many objects as are cheaper than a scan.
func (l *listing) manyShares(bounds fsm.ScanOptions, paged bool) (*source, error) {
	if l.grantees == nil {
		return nil, nil
	}
	info, err := l.view.List(l.List)
	if err != nil {
		return nil, err
	}
	most := float64(info.Count) / seekCost
	if paged && l.q.ScanRange().Ordered && len(l.q.Filters()) == 0 {
		// With n shares, a scan has filled the page after Limit*Count/n objects.
		most = min(most, math.Sqrt(most*float64(l.q.Limit)))
	}
	if bounds.Start != nil { // a client that synchronises: mostly, little has changed
		changed := 0
		err := l.view.Scan(l.List, bounds, func(*fsm.Object) bool { changed++; return changed <= fewShares*seekCost })
		if err != nil || changed <= fewShares*seekCost {
			return nil, err
		}
	}
	return l.shares(bounds, min(int(most), maxShares))
}

const (
	// maxUnsharedBytes bounds the memory for lists in which nothing is shared.
	maxUnsharedBytes = 8 << 20
	// maxUnsharedGroups bounds the groups that one entry can depend on.
	maxUnsharedGroups = 1000
)

// unsharedLists remembers lists in which nothing is shared with a user, where grant rows cannot tell
// (see findGrantees): there every object has to be read to find that out.
type unsharedLists struct {
	mu   sync.Mutex
	size int // bytes, roughly
	kept map[unsharedKey]unsharedList
}

type unsharedKey struct {
	list        fsm.Path
	revision    fsm.Revision // of the list: each write to it makes a new key
	user        string
	permissions string
}

// unsharedList is valid as long as none of the groups that were asked has changed.
type unsharedList struct {
	groups map[string]fsm.Revision
	size   int
}

// has reports whether nothing is shared in a list.
func (u *unsharedLists) has(k unsharedKey, state fsm.Reader) (bool, error) {
	u.mu.Lock()
	l, ok := u.kept[k]
	u.mu.Unlock()
	for group, was := range l.groups {
		if o, err := state.Get(fsm.Path(group)); err != nil || o.Revision != was {
			return false, err
		}
	}
	return ok, nil
}

// add remembers that nothing in a list is shared with who.
func (u *unsharedLists) add(k unsharedKey, who *auth.Identity) error {
	groups, err := who.GroupRevisions(maxUnsharedGroups)
	if groups == nil {
		return err
	}
	l := unsharedList{groups: groups, size: 200 + len(k.list) + len(k.user) + len(k.permissions)}
	for group := range groups {
		l.size += 50 + len(group)
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.kept == nil {
		u.kept = map[unsharedKey]unsharedList{}
	}
	u.size += l.size - u.kept[k].size
	u.kept[k] = l
	for other, old := range u.kept { // in the order of a map, which is as good as any
		if u.size <= maxUnsharedBytes {
			break
		}
		u.size -= old.size
		delete(u.kept, other)
	}
	return nil
}
