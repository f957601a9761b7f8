package fsm

import (
	"bytes"
	"cmp"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// PossibleGroups returns all groups that have one of members, and perhaps some that are deleted.
// Unlike Groups it never leaves one out: if there are more than most, ok is false.
func (v *View) PossibleGroups(members []string, most int) (groups []string, ok bool, err error) {
	for _, member := range members {
		prefix := append(key(spaceMember, member), 0)
		err := v.each(prefix, prefixEnd(prefix), func(k, _ []byte) (bool, error) {
			p, _ := splitMembership(k[len(prefix):])
			groups = append(groups, string(p))
			return len(groups) <= most, nil
		})
		if err != nil || len(groups) > most || !validPrincipal(member) {
			return nil, false, err
		}
	}
	return groups, true, nil
}

// NamedIn calls f with the id of each object in a list whose own permissions name one of
// principals, once for each of them, until f returns false. It
// costs a seek for each principal. Entries of a history are not found.
func (v *View) NamedIn(list Path, principals []string, f func(id string) bool) error {
	all := listPrefix(spaceGrant, list)
	it, err := v.snap.NewIter(&pebble.IterOptions{LowerBound: all, UpperBound: prefixEnd(all)})
	if err != nil {
		return err
	}
	for _, principal := range principals {
		if err := v.work.Spend(seekWork); err != nil {
			return errors.Join(err, it.Close())
		}
		prefix := grantPrefix(list, principal)
		for ok := it.SeekGE(prefix); ok && bytes.HasPrefix(it.Key(), prefix); ok = it.Next() {
			more, err := v.eachGranted(list, it.Key()[len(prefix):], func(id string, _ Revision) bool { return f(id) })
			if err = errors.Join(err, v.work.Spend(rowWork)); err != nil || !more {
				return errors.Join(err, it.Close())
			}
		}
		if err := it.Error(); err != nil { // the next seek would forget it
			return errors.Join(err, it.Close())
		}
	}
	return it.Close()
}

// ScanIDs is Scan for the objects with these ids, each of which is given once. It finds the places
// of all of them, and reads only as many objects as f asks for.
func (v *View) ScanIDs(list Path, ids []string, opt ScanOptions, f func(*Object) bool) error {
	type place struct {
		path Path
		at   indexRow
	}
	places := make([]place, 0, len(ids))
	for _, id := range ids {
		p := list.Child(id)
		at, err := v.index(p)
		if err != nil {
			return err
		}
		if at.Revision != 0 && opt.contains(&Object{Path: p, LastModified: at.LastModified, Deleted: at.Deleted}) {
			places = append(places, place{p, at})
		}
	}
	slices.SortFunc(places, func(a, b place) int {
		return cmp.Or(cmp.Compare(a.at.LastModified, b.at.LastModified), cmp.Compare(a.path, b.path))
	})
	if opt.Reverse {
		slices.Reverse(places)
	}
	for i := range places {
		o, err := v.object(places[i].path, &places[i].at)
		if err != nil || !f(&o) {
			return err
		}
	}
	return nil
}

// GrantedSince returns the objects whose own permissions name a principal, each with the revision
// that set these permissions. It costs as much as Granted.
func (v *View) GrantedSince(principal string) (since map[Path]Revision, failed error) {
	since = map[Path]Revision{}
	err := v.ListsNaming([]string{principal}, func(list Path) bool {
		prefix := grantPrefix(list, principal)
		failed = v.each(prefix, prefixEnd(prefix), func(k, _ []byte) (bool, error) {
			return v.eachGranted(list, k[len(prefix):], func(id string, at Revision) bool {
				since[list.Child(id)] = at
				return true
			})
		})
		return failed == nil
	})
	return since, errors.Join(err, failed)
}
