package fsm

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
)

// A row for each principal and list says that objects in the list may name the principal. So a
// search for the principal's permissions only reads these lists. The row is written with the first
// grant in the list. It stays when the list or the last grant is deleted, and the search then reads
// that list in vain, until OpSweep deletes the row.

// grantList is the content of such a row.
type grantList struct {
	principal string
	list      Path
}

func (n grantList) key() []byte {
	b := append(make([]byte, 0, len(n.principal)+len(n.list)+2), spaceGrantList)
	return append(append(append(b, n.principal...), 0), n.list...)
}

// addGrantList makes sure that a new grant has its row. Rows that were written recently are
// remembered, so most creates cost nothing. Other rows are written again, without reading them
// first.
func (a *applier) addGrantList(principal string, list Path) error {
	n := grantList{principal, list}
	if _, known := a.grantLists[n]; known || !a.grantListsGone && a.hot.hasGrantList(n) {
		return nil
	}
	a.grantLists[n] = struct{}{}
	return a.set(n.key(), nil)
}

// forgetGrantLists is called when such rows are deleted.
func (a *applier) forgetGrantLists() {
	a.grantListsGone = true
	clear(a.grantLists)
}

// splitGrant returns the list and the principal in a grantKey.
func splitGrant(k []byte) (grantList, error) {
	list, rest, ok := bytes.Cut(k[1:], []byte{0})
	principal, _, ok2 := bytes.Cut(rest, []byte{0})
	if !ok || !ok2 {
		return grantList{}, formatError("grant", k)
	}
	return grantList{string(principal), Path(list)}, nil
}

// Granted implements Reader.
func (v *View) Granted(principals []string, f func(p Path, permissions []string) bool) error {
	it, err := v.snap.NewIter(&pebble.IterOptions{LowerBound: []byte{spaceGrant}, UpperBound: []byte{spaceGrant + 1}})
	if err != nil {
		return err
	}
	more := true
	for _, principal := range principals {
		prefix := grantList{principal: principal}.key()
		err = v.each(prefix, prefixEnd(prefix), func(k, _ []byte) (bool, error) {
			more, err = v.grantedIn(it, grantList{principal, Path(k[len(prefix):])}, f)
			return more, err
		})
		if err != nil || !more {
			break
		}
	}
	return errors.Join(err, it.Close())
}

// ListsNaming calls f for each list in which an object may name one of principals in its own
// permissions, until f returns false. It calls f once for each principal.
func (v *View) ListsNaming(principals []string, f func(list Path) bool) error {
	more := true
	for _, principal := range principals {
		prefix := grantList{principal: principal}.key()
		err := v.each(prefix, prefixEnd(prefix), func(k, _ []byte) (bool, error) {
			more = f(Path(k[len(prefix):]))
			return more, nil
		})
		if err != nil || !more {
			return err
		}
	}
	return nil
}

// grantedIn calls f for what is granted to one principal in one list.
func (v *View) grantedIn(it *pebble.Iterator, n grantList, f func(p Path, permissions []string) bool) (more bool, err error) {
	if err := v.work.Spend(seekWork); err != nil {
		return false, err
	}
	prefix := grantPrefix(n.list, n.principal)
	for ok := it.SeekGE(prefix); ok && bytes.HasPrefix(it.Key(), prefix); ok = it.Next() {
		if err := v.work.Spend(rowWork); err != nil {
			return false, err
		}
		permissions := strings.Split(string(it.Value()), "\x00")
		more, err := v.eachGranted(n.list, it.Key()[len(prefix):], func(id string, _ Revision) bool { return f(n.list.Child(id), permissions) })
		if err != nil || !more {
			return false, err
		}
	}
	return true, it.Error() // the next seek would forget it
}

// Limits of what the event of a cascade says about the principals that the deleted objects
// named.
const (
	maxNamed      = 64   // principals in one event
	maxNamedSeeks = 1000 // to find them
)

// namedUnder notes in e, the event of a cascade, which principals were named in the permissions
// of root, which are acl, or of an object below it. For a group that is deleted too, it also
// notes the members.
func (a *applier) namedUnder(root Path, acl ACL, e *Event) error {
	start, end := treeSpan(spaceGrant, root)
	it, err := a.writes.newIter(start, end)
	if err != nil {
		return err
	}
	found, people, seeks := map[string]bool{}, map[string]bool{}, 0
	acl.Each(func(_, principal []byte) bool {
		found[string(principal)] = true
		return len(found) <= maxNamed
	})
	ok := it.First()
	for ; ok && len(found) <= maxNamed && seeks < maxNamedSeeks; seeks++ {
		n, err := splitGrant(it.Key())
		if err != nil {
			return errors.Join(err, it.Close())
		}
		found[n.principal] = true
		ok = it.SeekGE(prefixEnd(grantPrefix(n.list, n.principal)))
	}
	err = it.Close()
	for name := range found {
		if len(people) > maxNamed {
			break
		}
		if people[name] = true; Path(name).Under(root) {
			members, err2 := a.memberships(Path(name), true)
			for m := range members {
				people[m] = true
			}
			err = errors.Join(err, err2)
		}
	}
	if !ok && len(people) <= maxNamed {
		e.Named, e.Inherited = true, slices.Sorted(maps.Keys(people))
	}
	return err
}
