package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"strings"
)

// Memberships are stored by member, with the revision at which they began. A cascade leaves
// these rows where they are, because there may be any number of them. A row counts only if the
// list of its group is older than the membership; OpSweep deletes the others. Below feature
// level 3, the rows had no revision, and a cascade visited each of them.

const (
	// MaxGroups is how many groups of one principal Groups returns, from feature level 3.
	MaxGroups = 1000
	// maxGroupRows is how many rows Groups reads to find them. Some may belong to deleted
	// groups.
	maxGroupRows = 4 * MaxGroups
)

// membership is a member as the row of its group has it.
type membership struct {
	member string
	since  Revision // 0: written below feature level 3
}

// members updates the membership rows of a group from old to now. For everybody who joins or
// leaves, it notes the revision at which their groups changed.
func (a *applier) members(p Path, old, now []string, r Revision) error {
	if len(old) == 0 && len(now) == 0 {
		return nil
	}
	began, all := r, false
	if a.meta.FeatureLevel < FeatureLevel3 {
		began, all = 0, true // also for members who stay
	}
	was, err := a.memberships(p, len(old) > 0)
	if err != nil {
		return err
	}
	rows := make([]membership, len(now))
	for i, m := range now {
		since, stays := was[m]
		if !stays {
			since = began
			err = errors.Join(err, a.set(memberKey(m, p, since), nil))
		}
		if !stays || all {
			err = errors.Join(err, a.touchMember(m, r))
		}
		rows[i] = membership{m, since}
	}
	for _, m := range now {
		delete(was, m)
	}
	for _, m := range slices.Sorted(maps.Keys(was)) {
		err = errors.Join(err, a.writes.delete(memberKey(m, p, was[m])), a.touchMember(m, r))
	}
	if len(now) == 0 {
		return errors.Join(err, a.writes.delete(key(spaceMembers, string(p))))
	}
	return errors.Join(err, a.set(key(spaceMembers, string(p)), encodeMembers(rows)))
}

// memberships returns the members of the group at p, with the revisions at which they joined.
func (a *applier) memberships(p Path, has bool) (map[string]Revision, error) {
	was := map[string]Revision{}
	if !has {
		return was, nil
	}
	v, found, err := a.get(key(spaceMembers, string(p)))
	if err != nil || !found {
		return was, err
	}
	rows, err := decodeMembers(v)
	for _, m := range rows {
		was[m.member] = m.since
	}
	return was, err
}

func (a *applier) touchMember(m string, r Revision) error {
	a.since[m] = r
	a.touched[m] = struct{}{}
	return a.set(key(spaceMemberAt, m), binary.BigEndian.AppendUint64(nil, uint64(r)))
}

// memberSince returns the revision at which the groups of a principal last changed, or may have
// changed: a cascade that deletes groups does not look for their members.
func (a *applier) memberSince(principal string) (Revision, error) {
	r, known := a.since[principal]
	if !known {
		if m, ok := a.hot.member(principal, a.hot.revision); ok && !a.rangesDeleted {
			r = m.at // unchanged in this batch, otherwise it would be in since
		} else {
			var err error
			if r, err = readMemberAt(a.writes, principal); err != nil {
				return 0, err
			}
			a.since[principal] = r
		}
	}
	return max(r, a.meta.MemberFloor), nil
}

func readMemberAt(r getter, principal string) (Revision, error) {
	v, found, err := readCopy(r, key(spaceMemberAt, principal))
	if err != nil || !found {
		return 0, err
	}
	n, err := decodeNumber(v)
	return Revision(n), err
}

// leaveGroups is called when all groups under root are deleted, at revision r.
func (a *applier) leaveGroups(root Path, r Revision) error {
	start, end := treeSpan(spaceMembers, root)
	if a.meta.FeatureLevel >= FeatureLevel3 {
		it, err := a.writes.newIter(start, end)
		if err != nil {
			return err
		}
		if it.First() {
			a.meta.MemberFloor = r
		}
		return it.Close()
	}
	return a.each(start, end, func(k, v []byte) error {
		members, err := decodeMembers(v)
		for _, m := range members {
			err = errors.Join(err, a.writes.delete(memberKey(m.member, Path(k[1:]), 0)), a.touchMember(m.member, r))
		}
		return err
	})
}

// MemberSince returns the revision at which the principal last joined or left a group, or may
// have.
func (v *View) MemberSince(principal string) (Revision, error) {
	if m, ok := v.hot.member(principal, v.meta.Revision); ok {
		return max(m.at, v.meta.MemberFloor), nil
	}
	at, err := readMemberAt(v.snap, principal)
	return max(at, v.meta.MemberFloor), err
}

// Groups implements Reader.
func (v *View) Groups(principal string) ([]Path, error) {
	if !validPrincipal(principal) {
		return nil, nil
	}
	if m, ok := v.hot.member(principal, v.meta.Revision); ok {
		return m.groups, nil
	}
	at, err := readMemberAt(v.snap, principal)
	if err != nil {
		return nil, err
	}
	at = max(at, v.meta.MemberFloor)
	var groups []Path
	if at != 0 {
		groups, err = v.groups(principal)
	}
	if err == nil {
		v.hot.learnMember(principal, at, groups, v.meta.Revision)
	}
	return groups, err
}

// groups reads the rows of a member, the oldest memberships first, and skips those whose groups
// were deleted by a cascade.
func (v *View) groups(principal string) ([]Path, error) {
	bounded := v.meta.FeatureLevel >= FeatureLevel3
	prefix := append(key(spaceMember, principal), 0)
	var groups []Path
	looked := 0
	err := v.each(prefix, prefixEnd(prefix), func(k, _ []byte) (bool, error) {
		p, since := splitMembership(k[len(prefix):])
		l, err := v.List(p.List())
		if err == nil && l.ExistedAt(since) {
			groups = append(groups, p)
		}
		looked++
		return !bounded || len(groups) < MaxGroups && looked < maxGroupRows, err
	})
	slices.Sort(groups)
	return groups, err
}

// ExistedAt reports whether no cascade has ended what began at since, such as a membership: a
// cascade deletes the list too, and a new list at the same path is younger.
func (l *ListInfo) ExistedAt(since Revision) bool { return l.Revision != 0 && since >= l.begun }

// revisionMarker comes before the revision in a memberKey. A key without a revision has a path
// there, and sorts first, because the path begins with a slash: a membership without a revision
// is older.
const revisionMarker = 0xff

func memberKey(member string, p Path, since Revision) []byte {
	b := append(make([]byte, 0, len(member)+len(p)+11), spaceMember)
	b = append(append(b, member...), 0)
	if since != 0 {
		b = binary.BigEndian.AppendUint64(append(b, revisionMarker), uint64(since))
	}
	return append(b, p...)
}

// splitMembership splits what follows the member in a memberKey.
func splitMembership(k []byte) (Path, Revision) {
	if len(k) > 9 && k[0] == revisionMarker {
		return Path(k[9:]), Revision(binary.BigEndian.Uint64(k[1:]))
	}
	return Path(k), 0
}

// splitMember splits a memberKey.
func splitMember(k []byte) (member string, p Path, since Revision) {
	name, rest, _ := bytes.Cut(k[1:], []byte{0})
	p, since = splitMembership(rest)
	return strings.Clone(string(name)), p, since
}
