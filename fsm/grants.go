package fsm

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
	"strings"
)

// The grant rows tell which objects name a principal in their own permissions, without a look
// at every object (docs/adr/0009-grants-by-list.md). Their keys begin with the list, so that a
// tree can be deleted as a range. grant_lists.go finds the lists to look in.

// grantKey is the key of the row for one object and one principal. The revision that set the
// permissions comes before the id, so that the rows for what one user creates in a list are
// written in the order of keys. If the object has changed since, its own row has that revision
// (Object.grantsAt).
func grantKey(p Path, principal string, r Revision) []byte {
	return append(binary.BigEndian.AppendUint64(grantPrefix(p.List(), principal), uint64(r)), p.ID()...)
}

func grantPrefix(list Path, principal string) []byte {
	b := append(make([]byte, 0, len(list)+len(principal)+64), spaceGrant) // with room for grantKey
	return append(append(append(append(b, list...), 0), principal...), 0)
}

// grantee is a principal with the names of its permissions on one object, joined by NULs as in
// the value of the row.
type grantee struct{ principal, permissions string }

// grantees returns what the rows for a hold, sorted by principal.
func (a ACL) grantees() []grantee {
	var all []grantee
	a.Each(func(permission, principal []byte) bool {
		if name := string(principal); validPrincipal(name) {
			all = append(all, grantee{name, string(permission)})
		}
		return true
	})
	slices.SortFunc(all, func(a, b grantee) int {
		if a.principal != b.principal {
			return strings.Compare(a.principal, b.principal)
		}
		return strings.Compare(a.permissions, b.permissions)
	})
	out := all[:0]
	for _, g := range all {
		if n := len(out); n > 0 && out[n-1].principal == g.principal {
			out[n-1].permissions += "\x00" + g.permissions
			continue
		}
		out = append(out, g)
	}
	return out
}

// granted returns the permissions that have grant rows. A system row has none.
func (o *Object) granted() ACL {
	if o.Of != nil {
		return nil
	}
	return o.ACL
}

// grantsSince returns the revision that set the permissions of o.
func (o *Object) grantsSince() Revision { return cmp.Or(o.grantsAt, o.Revision) }

// grants updates the grant rows of an object from old to now, in its list l. It must be called before
// place, because it notes in now where the rows are.
func (a *applier) grants(old, now *Object, l *ListInfo, user string) (err error) {
	was, is := old.granted(), now.granted()
	same := bytes.Equal(was, is)
	if same && len(is) > 0 {
		now.grantsAt = old.grantsSince()
	}
	switch {
	case old.usual:
		if l.usual.count--; !same {
			err = a.endUsual(now.Path.List(), l)
		}
	case same:
		return nil
	default:
		err = a.deleteGrants(now.Path, was, old.grantsSince())
	}
	if l.mayBeUsual(now, user) {
		return errors.Join(err, a.joinUsual(now, l))
	}
	return errors.Join(err, a.endUsual(now.Path.List(), l), a.setGrants(now.Path, is, now.grantsSince()))
}

func (a *applier) setGrants(p Path, acl ACL, since Revision) (err error) {
	for _, g := range acl.grantees() {
		err = errors.Join(err, a.set(grantKey(p, g.principal, since), []byte(g.permissions)), a.addGrantList(g.principal, p.List()))
	}
	return err
}

func (a *applier) deleteGrants(p Path, acl ACL, since Revision) (err error) {
	for _, g := range acl.grantees() {
		err = errors.Join(err, a.writes.delete(grantKey(p, g.principal, since)))
	}
	return err
}

// Granted implements Reader.
func (o *Overlay) Granted(principals []string, f func(p Path, permissions []string) bool) error {
	more := true
	err := o.base.Granted(principals, func(p Path, permissions []string) bool {
		if _, over := o.objects[p]; !over && !o.dropped(p) {
			more = f(p, permissions)
		}
		return more
	})
	if err != nil || !more {
		return err
	}
	paths := make([]Path, 0, len(o.objects))
	for p, n := range o.objects {
		if n.Of == nil {
			paths = append(paths, p)
		}
	}
	slices.Sort(paths)
	for _, p := range paths {
		n := o.objects[p]
		for _, g := range n.ACL.grantees() {
			if slices.Contains(principals, g.principal) && !f(p, strings.Split(g.permissions, "\x00")) {
				return nil
			}
		}
	}
	return nil
}
