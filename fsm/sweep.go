package fsm

import (
	"bytes"
	"errors"

	"github.com/cockroachdb/pebble/v2"
)

// SweepRows is the largest number of rows that one OpSweep looks at.
const SweepRows = 1000

// stepRows is SweepRows. Only a test lowers it, because small states seldom reach the limit.
var stepRows = SweepRows

// sweeper finds rows that nothing refers to any more. Cascades leave them, because there may be
// any number of them. Apply and Views both use it.
type sweeper struct {
	meta   *meta
	source source
	list   func(Path) (ListInfo, error)
}

// step looks at up to SweepRows rows, beginning at the key from. It returns the keys of the
// rows that can be deleted, and where the next step begins: nil at the end.
func (s *sweeper) step(from []byte) (gone [][]byte, next []byte, err error) {
	it, err := s.source.newIter([]byte{spaceMember}, []byte{spaceEnd})
	if err != nil {
		return nil, nil, err
	}
	grants, err := s.source.newIter([]byte{spaceGrant}, []byte{spaceGrant + 1})
	if err != nil {
		return nil, nil, errors.Join(err, it.Close())
	}
	lists := map[Path]ListInfo{} // most rows belong to few lists
	ok := it.SeekGE(from)
	for n := 0; ok && err == nil && n < stepRows; n++ {
		var left bool
		switch k := it.Key(); k[0] {
		case spaceMember:
			_, p, since := splitMember(k)
			l, known := lists[p.List()]
			if !known {
				l, err = s.list(p.List())
				lists[p.List()] = l
			}
			left = !l.ExistedAt(since)
		case spaceMemberAt: // without the row, MemberSince returns the same
			var at uint64
			at, err = decodeNumber(it.Value())
			left = Revision(at) <= s.meta.MemberFloor
		case spaceGrantList: // the last grant may have been deleted without a cascade
			principal, list, _ := bytes.Cut(k[1:], []byte{0})
			prefix := grantPrefix(Path(list), string(principal))
			// Without the limit, each seek would pass over everything behind the prefix that
			// was deleted recently.
			found := grants.SeekGEWithLimit(prefix, prefixEnd(prefix)) == pebble.IterValid
			err = grants.Error() // the next seek would forget it
			left = !found || !bytes.HasPrefix(grants.Key(), prefix)
		default:
			ok = it.SeekGE([]byte{k[0] + 1})
			continue
		}
		if left {
			gone = append(gone, bytes.Clone(it.Key()))
		}
		ok = it.Next()
	}
	if ok {
		next = bytes.Clone(it.Key())
	}
	return gone, next, errors.Join(err, it.Close(), grants.Close())
}

// sweep deletes what a step finds. After OpCountUsage, the first sweeps instead count the objects
// that were there before.
func (a *applier) sweep(op *Op) error {
	if a.meta.uncounted() {
		return a.countOldRows()
	}
	switch t, err := firstTree(a.writes, &a.meta, op.Value); {
	case err != nil:
		return err
	case t != nil:
		return a.sweepTrees(t, op.Exact)
	}
	s := sweeper{meta: &a.meta, source: a.writes, list: func(p Path) (ListInfo, error) {
		if l, ok := a.lists[p]; ok {
			return *l, nil
		}
		return readList(a.writes, p)
	}}
	gone, _, err := s.step(op.Value)
	for _, k := range gone {
		switch k[0] {
		case spaceMember: // other groups of the member may now be within the limit
			member, _, _ := splitMember(k)
			a.touched = append(a.touched, member)
		case spaceGrantList:
			a.forgetGrantLists()
		}
		err = errors.Join(err, a.writes.delete(k))
	}
	return err
}

// Sweep looks at up to SweepRows rows, beginning at the key from, nil at first. It returns the
// Value of an OpSweep that deletes some of them, nil if there is nothing to delete, and where
// to go on, nil at the end. The OpSweep begins at the first row that it deletes. So Apply,
// which everybody waits for, does not pass over what was deleted before it. With exact, which the
// OpSweep must then have too, it stops at bodies that only events need, until a trim frees them.
func (v *View) Sweep(from []byte, exact bool) (at, next []byte, err error) {
	if first := []byte{spaceTree}; v.meta.uncounted() {
		return first, first, nil
	}
	t, err := firstTree(v.source(), &v.meta, from)
	if err != nil {
		return nil, nil, err
	}
	if t != nil {
		if exact {
			if waits, err := v.needsRoom(*t); waits || err != nil {
				return nil, prefixEnd(t.key()), err
			}
		}
		return t.key(), t.key(), nil
	}
	s := sweeper{meta: &v.meta, list: v.List, source: v.source()}
	gone, next, err := s.step(from)
	if len(gone) > 0 {
		at = gone[0]
	}
	return at, next, err
}

// AmongTrees reports whether a Sweep that goes on at next has not passed the deleted trees, which come
// first.
func AmongTrees(next []byte) bool { return len(next) > 0 && next[0] == spaceTree }
