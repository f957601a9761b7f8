package fsm

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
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
// principals, once for each of them, until f returns false. id is only valid during the call. It
// costs a seek for each principal. Entries of a history are not found.
func (v *View) NamedIn(list Path, principals []string, f func(id []byte) bool) error {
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
			if err := v.work.Spend(rowWork); err != nil || !f(it.Key()[min(len(prefix)+8, len(it.Key())):]) {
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
	places := make([]Position, 0, len(ids))
	for _, id := range ids {
		at, found, err := v.index(list.Child(id))
		if err != nil {
			return err
		}
		if found {
			places = append(places, Position{at.LastModified, id})
		}
	}
	slices.SortFunc(places, func(a, b Position) int {
		return cmp.Or(cmp.Compare(a.LastModified, b.LastModified), cmp.Compare(a.ID, b.ID))
	})
	if opt.Reverse {
		slices.Reverse(places)
	}
	var o Object
	for _, at := range places {
		if o = (Object{Path: list.Child(at.ID), LastModified: at.LastModified}); !opt.contains(&o) {
			continue
		}
		row, found, err := v.read(objectKey(list, at.LastModified, at.ID))
		if err == nil && !found {
			err = fmt.Errorf("%w: %s has an index row and no object", ErrCorrupt, o.Path)
		}
		if err == nil {
			err = decodeObject(row, &o)
		}
		if err != nil || (opt.Tombstones || !o.Deleted) && !f(&o) {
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
			since[list.Child(string(k[len(prefix)+8:]))] = lastRevision(k[:len(prefix)+8])
			return true, nil
		})
		return failed == nil
	})
	return since, errors.Join(err, failed)
}
