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
// list of its group is older than the membership; OpSweep deletes the others.

const (
	// MaxGroups is how many groups of one principal Groups returns.
	MaxGroups = 1000
	// maxGroupRows is how many rows Groups reads to find them. Some may belong to deleted
	// groups.
	maxGroupRows = 4 * MaxGroups
)

// membership is a member as the row of its group has it.
type membership struct {
	member string
	since  Revision
}

// members updates the membership rows of a group from old to now. For everybody who leaves, it
// notes the revision. That of a join is in the key of the membership.
func (a *applier) members(p Path, old, now []string, r Revision) error {
	if len(old) == 0 && len(now) == 0 {
		return nil
	}
	was, err := a.memberships(p, len(old) > 0)
	if err != nil {
		return err
	}
	rows := make([]membership, len(now))
	for i, m := range now {
		since, stays := was[m]
		if !stays {
			since = r
			err = errors.Join(err, a.set(memberKey(m, p, since), nil))
			a.touched = append(a.touched, m)
		}
		rows[i] = membership{m, since}
	}
	for _, m := range now {
		delete(was, m)
	}
	for _, m := range slices.Sorted(maps.Keys(was)) {
		err = errors.Join(err, a.writes.delete(memberKey(m, p, was[m])), a.noteLeft(m, r))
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

func (a *applier) noteLeft(m string, r Revision) error {
	a.touched = append(a.touched, m)
	return a.set(key(spaceMemberAt, m), binary.BigEndian.AppendUint64(nil, uint64(r)))
}

// memberAt is MemberSince without the cache.
func (v *View) memberAt(principal string) (Revision, error) {
	var left uint64
	row, found, err := readCopy(v.snap, key(spaceMemberAt, principal))
	if err == nil && found {
		left, err = decodeNumber(row)
	}
	if err != nil {
		return 0, err
	}
	// Within these bounds no row is deleted or newer than the View, so the seek is short.
	at := max(Revision(left), v.meta.MemberFloor)
	if at >= v.meta.Revision {
		return at, nil
	}
	it, err := v.source().newIter(memberKey(principal, "", at+1), memberKey(principal, "", v.meta.Revision+1))
	if err != nil {
		return 0, err
	}
	if it.Last() {
		_, _, at = splitMember(it.Key())
	}
	return at, it.Close()
}

// leaveGroups is called when all groups under root are deleted, at revision r.
func (a *applier) leaveGroups(root Path, r Revision) error {
	it, err := a.writes.newIter(treeSpan(spaceMembers, root))
	if err != nil {
		return err
	}
	if it.First() {
		a.meta.MemberFloor = r
	}
	return it.Close()
}

// MemberSince returns the revision at which the principal last joined or left a group, or may
// have: a cascade that deletes groups does not look for their members.
func (v *View) MemberSince(principal string) (Revision, error) {
	if m, ok := v.hot.member(principal, v.meta.Revision); ok {
		return max(m.at, v.meta.MemberFloor), nil
	}
	return v.memberAt(principal)
}

// Groups implements Reader.
func (v *View) Groups(principal string) ([]Path, error) {
	if !validPrincipal(principal) {
		return nil, nil
	}
	if m, ok := v.hot.member(principal, v.meta.Revision); ok {
		return m.groups, nil
	}
	at, err := v.memberAt(principal)
	if err != nil {
		return nil, err
	}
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
		return len(groups) < MaxGroups && looked < maxGroupRows, err
	})
	slices.Sort(groups)
	return groups, err
}

// ExistedAt reports whether no cascade has ended what began at since, such as a membership: a
// cascade deletes the list too, and a new list at the same path is younger.
func (l *ListInfo) ExistedAt(since Revision) bool {
	if l.begun == 0 && l.Revision >= StagedRevision { // an Overlay has begun it
		return since >= StagedRevision
	}
	return l.Revision != 0 && since >= l.begun
}

func memberKey(member string, p Path, since Revision) []byte {
	b := append(make([]byte, 0, len(member)+len(p)+10), spaceMember)
	b = append(append(b, member...), 0)
	return append(binary.BigEndian.AppendUint64(b, uint64(since)), p...)
}

// splitMembership splits what follows the member in a memberKey.
func splitMembership(k []byte) (Path, Revision) {
	return Path(k[8:]), Revision(binary.BigEndian.Uint64(k))
}

// splitMember splits a memberKey.
func splitMember(k []byte) (member string, p Path, since Revision) {
	name, rest, _ := bytes.Cut(k[1:], []byte{0})
	p, since = splitMembership(rest)
	return strings.Clone(string(name)), p, since
}
