package fsm

import (
	"bytes"
	"strings"
)

// In most lists all records have the same permissions: those of the one who fills it. Such records
// share one grant row for each principal, which has no id. A reader finds them by a scan of the times
// between the first and the last of them. So that he reads little else there, a record only joins
// them while it is small, and all others of the list are among them. Others can still be
// written into that span later, so the permissions must be those of their own writer: nobody can make
// a stranger scan.

// usualGrants is the part of a ListInfo about these records.
type usualGrants struct {
	acl      string // "": there are none
	count    int64
	from, to Timestamp // include all of them
}

// Limits for the usual records of a list.
const (
	maxUsualACL  = 256     // bytes: the row of the list is written with each of them
	maxUsualData = 4 << 10 // bytes
	// usualTombstones is how many more tombstones than records the list may have.
	usualTombstones = 64
)

// mayBeUsual reports whether o, which l has already counted and user writes, needs no grant rows of
// its own.
func (l *ListInfo) mayBeUsual(o *Object, user string) bool {
	u := &l.usual
	return len(o.ACL) > 0 && len(o.ACL) <= maxUsualACL && len(o.Data) <= maxUsualData && !isParent(o.Path) &&
		u.count == l.Count-1 && l.Tombstones <= l.Count+usualTombstones &&
		(u.acl == string(o.ACL) || u.acl == "" && bytes.Equal(o.ACL, OwnACL(user)))
}

// joinUsual adds o to the usual records of its list l.
func (a *applier) joinUsual(o *Object, l *ListInfo) (err error) {
	u := &l.usual
	if u.acl == "" {
		*u = usualGrants{acl: string(o.ACL), from: o.LastModified, to: o.LastModified}
		err = a.setGrants(o.Path.List().Child(""), o.ACL, 0)
	}
	u.count++
	u.from, u.to, o.usual = min(u.from, o.LastModified), max(u.to, o.LastModified), true
	return err
}

// endUsual deletes the rows of the usual records of a list once there are none.
func (a *applier) endUsual(list Path, l *ListInfo) error {
	if l.usual.count > 0 || l.usual.acl == "" {
		return nil
	}
	acl := ACL(l.usual.acl)
	l.usual = usualGrants{}
	return a.deleteGrants(list.Child(""), acl, 0)
}

// aboveAllIDs sorts behind every id.
var aboveAllIDs = strings.Repeat("\xff", MaxPathBytes)

// eachGranted calls f for the objects that one grant row of a list stands for, until f returns false.
// rest is what follows the principal in its key. since is the revision that set the permissions.
func (v *View) eachGranted(list Path, rest []byte, f func(id string, since Revision) bool) (more bool, err error) {
	if len(rest) < 8 {
		return false, formatError("grant", rest)
	}
	if len(rest) > 8 {
		return f(string(rest[8:]), lastRevision(rest[:8])), nil
	}
	l, err := v.List(list)
	if err != nil {
		return false, err
	}
	more = true
	last := Position{l.usual.to, aboveAllIDs}
	err = v.Scan(list, ScanOptions{Start: &Position{LastModified: l.usual.from}, End: &last, Borrow: true}, func(o *Object) bool {
		more = !o.usual || f(o.Path.ID(), o.grantsSince())
		return more
	})
	return more, err
}
