package fsm

import (
	"bytes"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// A cascade deletes the lists of a tree at once, but leaves the rows of their objects, because events
// and a history may need the bodies. No list leads to them any more. Sweeps then go through the tree:
// first its index rows, to make versions of what is needed; then its objects; and, if its history
// was deleted too, its holds. A row in spaceTree says how far they are.

// What a sweep spends of its SweepRows for a row of a tree, by the rows that it reads and writes.
const (
	holdCost = 2
	moveCost = 4
	// moveBytes of a body cost one more, so that a sweep moves 2 MiB and one body at most.
	moveBytes = 2 << 10
)

// maxRewritten ends a sweep that has rewritten so many bytes of the journal; see freeEarlier.
const maxRewritten = 8 << 20

// tree is a deleted tree with rows that are not swept yet.
type tree struct {
	root   Path     // "": everything, by a flush
	at     Revision // of the cascade
	last   Revision // of the last cascade that it has absorbed: the lists and holds before it belong to the tree
	cursor []byte   // the key at which the sweeps go on; nil: they are done
}

// leaveTree is called when everything under root is deleted, at revision r.
func (a *applier) leaveTree(root Path, r Revision) error {
	a.meta.Trees++
	start, _ := treeSpan(spaceIndex, root)
	t := tree{root, r, r, start}
	return a.set(t.key(), t.encode())
}

// firstTree returns the first tree whose key is from or later, or nil.
func firstTree(s source, m *meta, from []byte) (t *tree, err error) {
	if m.Trees == 0 || bytes.Compare(from, []byte{spaceTree + 1}) >= 0 {
		return nil, nil
	}
	err = eachRow(s, []byte(max(string(from), string(spaceTree))), []byte{spaceTree + 1}, func(k, v []byte) (_ bool, err error) {
		t, err = decodeTree(k, v)
		return false, err
	})
	return t, err
}

func decodeTree(k, v []byte) (*tree, error) {
	if len(v) <= 1+8 || v[0] != rowFormat {
		return nil, formatError("tree", v)
	}
	root, at, _, err := splitKeyAt(k)
	return &tree{Path(root), at, lastRevision(v[:1+8]), bytes.Clone(v[1+8:])}, err
}

func (t *tree) key() []byte { return keyAt(spaceTree, t.root, t.at) }

func (t *tree) encode() []byte { return append(keyRevision(rowFormat, t.last), t.cursor...) }

// absorb lets a tree whose sweeps have not begun stand for up to so many later ones with its root, and
// returns their number. Each would otherwise pass over the rows of all others. The oldest key stays,
// because a Purge waits for that one.
func (a *applier) absorb(t *tree, most int) (int, error) {
	if start, _ := treeSpan(spaceIndex, t.root); !bytes.Equal(t.cursor, start) {
		return 0, nil
	}
	var keys [][]byte
	err := eachRow(a.writes, keyAt(spaceTree, t.root, t.last+1), prefixEnd(listPrefix(spaceTree, t.root)), func(k, v []byte) (bool, error) {
		later, err := decodeTree(k, v)
		if err == nil {
			keys, t.last = append(keys, later.key()), later.last
		}
		return len(keys) < most, err
	})
	for _, k := range keys {
		a.meta.Trees--
		err = errors.Join(err, a.writes.delete(k))
	}
	return len(keys), err
}

// hasHistory reports whether the history of the tree's objects has outlasted them.
func (t *tree) hasHistory() bool { return t.root.Depth() > 2 }

// findDeleted returns the index row of a version in a tree that is not swept yet, or a zero row.
func findDeleted(s source, m *meta, of version) (at indexRow, err error) {
	if m.Trees == 0 {
		return at, nil
	}
	it, err := s.newIter(listPrefix(spaceIndex, of.path.List()), keyAt(spaceIndex, of.path.List(), of.at+1))
	if err != nil {
		return at, err
	}
	var number Revision // of the last list of that name that began before the version
	if it.Last() {
		_, number, _, err = splitKeyAt(it.Key())
	}
	if err = errors.Join(err, it.Close()); err == nil {
		at, err = readIndex(s, of.path, number)
	}
	if at.Revision != of.at {
		return indexRow{}, err
	}
	return at, err
}

// inTree reports whether p, or an object that contains it, is the root of a tree that is not swept.
func (v *View) inTree(p Path) (bool, error) {
	for ; v.meta.Trees > 0; p = p.Parent() {
		t, err := firstTree(v.source(), &v.meta, listPrefix(spaceTree, p))
		if found := t != nil && t.root == p; found || err != nil || p == "" {
			return found, err
		}
	}
	return false, nil
}

// treeStep is what one sweep does to one part of a tree. It is found before anything is written,
// because the batch must not change while it is read.
type treeStep struct {
	*tree
	source source
	floor  Revision // of the events
	frugal bool     // the disk is full: it moves no body that a trim will free
	left   int      // of SweepRows

	blocked bool // frugal has stopped it
	ranges  [][2][]byte
	kept    []keptRow
	holds   []leftHold
}

// leftHold is a hold whose history is gone.
type leftHold struct {
	of    version
	until Revision
}

// keptRow is an object or tombstone of a tree that an event or the history needs.
type keptRow struct {
	path Path
	at   indexRow
	row  []byte // nil: a tombstone
}

// plan goes on from the cursor, at most to the end of its space, and moves the cursor.
func (s *treeStep) plan() error {
	space := s.cursor[0]
	start, end := treeSpan(space, s.root)
	if own := listPrefix(space, s.root); bytes.HasPrefix(s.cursor, own) { // the holds of the root itself
		end = prefixEnd(own)
	}
	it, err := s.source.newIter(s.cursor, end)
	if err != nil {
		return err
	}
	if it.First(); space == spaceHold {
		err = s.planHolds(it)
	} else {
		err = s.planLists(it, end)
	}
	switch {
	case it.Valid():
		s.cursor = bytes.Clone(it.Key())
	case bytes.Compare(end, start) < 0:
		s.cursor = start
	case space == spaceIndex:
		s.cursor, _ = treeSpan(spaceObject, s.root)
	case space == spaceObject && !s.hasHistory():
		s.cursor = listPrefix(spaceHold, s.root)
	default:
		s.cursor = nil
	}
	s.left--
	return errors.Join(err, it.Close())
}

// planLists finds the ranges of rows that belong to lists of the tree, between those of newer lists.
func (s *treeStep) planLists(it *pebble.Iterator, end []byte) error {
	var from []byte // of the current range
	finish := func(to []byte) {
		if from != nil && !bytes.Equal(from, to) {
			s.ranges = append(s.ranges, [2][]byte{from, bytes.Clone(to)})
		}
		from = nil
	}
	for ; it.Valid() && s.left > 0; s.left-- {
		k := it.Key()
		list, number, id, err := splitKeyAt(k)
		if err != nil {
			return err
		}
		if number >= s.last {
			finish(k)
			it.SeekGE(prefixEnd(listPrefix(k[0], Path(list))))
			continue
		}
		if from == nil {
			from = bytes.Clone(k)
		}
		if k[0] == spaceOf(Path(list)) {
			it.SeekGE(keyAt(k[0], Path(list), number+1))
			continue
		}
		if err := s.keep(list, number, id, it.Value()); err != nil {
			return err
		}
		if s.blocked {
			break
		}
		it.Next()
	}
	if it.Valid() {
		end = it.Key()
	}
	finish(end)
	return nil
}

// keep notes the object of an index row if it is needed.
func (s *treeStep) keep(list []byte, number Revision, id, value []byte) error {
	at, err := decodeIndex(value, number)
	if !s.hasHistory() {
		at.entry = entryRef{}
	}
	if err != nil || !at.entry.exists && (at.Deleted || at.Revision <= s.floor) {
		return err
	}
	kept := keptRow{path: Path(list).Child(string(id)), at: at}
	if !at.Deleted {
		if s.blocked = s.frugal && !at.entry.exists; s.blocked {
			return nil
		}
		var o Object
		if o, kept.row, err = readObject(s.source, kept.path, &at); o.Of != nil {
			return err // a system row has no versions
		}
	}
	s.kept, s.left = append(s.kept, kept), s.left-moveCost-len(kept.row)/moveBytes
	return err
}

// planHolds finds the holds of a history that was deleted with the tree.
func (s *treeStep) planHolds(it *pebble.Iterator) error {
	for ; it.Valid() && s.left > 0; s.left -= holdCost {
		p, at, _, err := splitKeyAt(it.Key())
		if err != nil {
			return err
		}
		if at >= s.last {
			it.SeekGE(prefixEnd(listPrefix(spaceHold, Path(p))))
			continue
		}
		h, err := decodeHold(it.Value())
		if err != nil {
			return err
		}
		s.holds = append(s.holds, leftHold{version{Path(p), at}, h.until})
		it.Next()
	}
	return nil
}

// sweepTrees goes on with t and with the trees behind it, for SweepRows rows.
func (a *applier) sweepTrees(t *tree, frugal bool) (err error) {
	for left := stepRows; t != nil && left > 0 && err == nil; {
		var absorbed int
		if absorbed, err = a.absorb(t, left/2); err != nil {
			return err
		}
		s := treeStep{tree: t, source: a.writes, floor: a.meta.EventFloor, frugal: frugal, left: left - absorbed}
		if err := s.plan(); err != nil {
			return err
		}
		if err, left = a.applyStep(&s), s.left; s.blocked || a.rewritten > maxRewritten {
			break
		}
		if t.cursor == nil && err == nil {
			t, err = firstTree(a.writes, &a.meta, t.key())
		}
	}
	return err
}

// endAt leaves the row k and those behind it to the next step.
func (s *treeStep) endAt(k []byte) {
	s.cursor = k
	s.ranges = slices.DeleteFunc(s.ranges, func(r [2][]byte) bool { return bytes.Compare(r[0], k) >= 0 })
	if n := len(s.ranges); n > 0 && bytes.Compare(s.ranges[n-1][1], k) > 0 {
		s.ranges[n-1][1] = k
	}
}

func (a *applier) applyStep(s *treeStep) (err error) {
	apart := func() error { // the next body may belong to a later cascade
		if s.last == s.at {
			return nil
		}
		return a.freeEarlier()
	}
	for i := range s.kept {
		k := &s.kept[i]
		if a.rewritten > maxRewritten {
			s.endAt(indexKey(k.path, k.at.list))
			break
		}
		// Its old row goes at once, or a large tree would need its room twice.
		err = errors.Join(err, a.retire(k.path, &k.at, k.row, k.at.Revision), a.writes.delete(k.at.objectKey(k.path)), apart())
	}
	for _, h := range s.holds {
		if a.rewritten > maxRewritten {
			s.endAt(keyAt(spaceHold, h.of.path, h.of.at))
			break
		}
		err = errors.Join(err, a.writeHold(h.of, hold{until: h.until}), apart())
	}
	err = errors.Join(err, a.freeEarlier()) // the next tree may have later events
	for _, r := range s.ranges {
		err = errors.Join(err, a.writes.deleteRange(r[0], r[1]))
	}
	if s.cursor != nil {
		return errors.Join(err, a.set(s.key(), s.encode()))
	}
	a.meta.Trees--
	return errors.Join(err, a.writes.delete(s.key()))
}

// needsRoom reports whether the next row of t is one that has to wait for a trim on a full disk.
func (v *View) needsRoom(t tree) (bool, error) {
	s := treeStep{tree: &t, source: v.source(), floor: v.meta.EventFloor, frugal: true, left: 1}
	err := s.plan()
	return s.blocked, err
}

// HasTrees reports whether deleted trees have left rows that are not swept yet.
func (v *View) HasTrees() bool { return v.meta.Trees > 0 }
