package fsm

import "errors"

// untouched has a bit for each event that created an object that has not changed since. The
// body of such an event is in its list, and no other event refers to it. So a trim deletes the
// event without reading it, and saves nine tenths of its work.
//
// It only knows what has happened since the start. Where a bit is missing, trim reads the
// event, so the state is the same with and without it. Only Apply uses it.
type untouched struct {
	base Revision // of the first bit; a multiple of 64
	bits []uint64
}

// mostUntouched bounds the range of revisions with a bit, and so the memory: 2 MiB. At the
// beginning of a new epoch, revisions jump farther than that, and the bits start again.
const mostUntouched = 1 << 24

func (u *untouched) add(r Revision) {
	if len(u.bits) == 0 || r-u.base >= mostUntouched {
		u.base, u.bits = r&^63, nil
	}
	for r-u.base >= Revision(len(u.bits))*64 {
		u.bits = append(u.bits, 0)
	}
	u.bits[(r-u.base)/64] |= 1 << (r % 64)
}

func (u *untouched) has(r Revision) bool {
	return r >= u.base && r-u.base < Revision(len(u.bits))*64 && u.bits[(r-u.base)/64]&(1<<(r%64)) != 0
}

func (u *untouched) remove(r Revision) {
	if u.has(r) {
		u.bits[(r-u.base)/64] &^= 1 << (r % 64)
	}
}

// trimmed drops the bits of events up to floor.
func (u *untouched) trimmed(floor Revision) {
	if floor < u.base {
		return
	}
	gone := min((floor+1-u.base)/64, Revision(len(u.bits)))
	u.base, u.bits = u.base+gone*64, u.bits[gone:]
}

// touchedTree is how many objects of a deleted tree lose their own bits. A larger tree drops
// all bits.
const touchedTree = 1000

// touchTree is called when everything under root is deleted. A small tree costs only the bits
// of its own objects, so that frequent cascades do not make trims slow.
func (a *applier) touchTree(root Path) error {
	start, end := treeSpan(spaceIndex, root)
	it, err := a.writes.newIter(start, end)
	if err != nil {
		return err
	}
	left := touchedTree
	for ok := it.First(); ok; ok = it.Next() {
		if left--; left < 0 {
			*a.untouched = untouched{}
			break
		}
		e, err := decodeIndex(it.Value())
		if err != nil {
			return errors.Join(err, it.Close())
		}
		a.untouched.remove(e.Revision)
	}
	return it.Close()
}
