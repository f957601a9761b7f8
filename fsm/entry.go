package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
)

// An entry is an object that records a write: a line of a history. Writing it makes no event,
// and it has no versions. It does not contain what was written, but refers to the version that
// decision 3 keeps of it, and holds that version: the version stays as long as an event or an
// entry needs it (docs/adr/0006-history-refers-to-versions.md).
//
// Entries are in lists of a root object (/buckets/b/history/id). They refer to that object or
// to one below it, so when the root object is deleted, all entries and holds of its tree are
// deleted as ranges of keys.

// entryDepth is the depth of an entry's path.
const entryDepth = 4

// hold counts the entries that refer to a version. From feature level 5, entries have a copy of
// the body of their own, in spaceHeld, and versions are only for events. So both can be deleted
// as ranges, without checking whether the other still needs them.
type hold struct {
	count   uint64
	noEvent bool // no event needs the version any more: the last entry deletes it
	ownBody bool // from level 5: the body is not in the version
}

const (
	holdFieldCount   protowire.Number = 1
	holdFieldNoEvent protowire.Number = 2
	holdFieldOwn     protowire.Number = 3
)

func encodeHold(h hold) []byte {
	b := appendUint(append(make([]byte, 0, 8), rowFormat), holdFieldCount, h.count)
	return appendFlag(appendFlag(b, holdFieldNoEvent, h.noEvent), holdFieldOwn, h.ownBody)
}

func decodeHold(v []byte, h *hold) error {
	if len(v) == 0 || v[0] != rowFormat {
		return formatError("hold", v)
	}
	return EachField(v[1:], func(num protowire.Number, _ []byte, n uint64) error {
		switch num {
		case holdFieldCount:
			h.count = n
		case holdFieldNoEvent:
			h.noEvent = n != 0
		case holdFieldOwn:
			h.ownBody = n != 0
		default:
			return unknownField("hold", num)
		}
		return nil
	})
}

// checkEntry refuses an entry whose target is outside its root object, because its holds would
// outlive it.
func checkEntry(o *Op) error {
	if err := o.Path.CheckObject(); err != nil {
		return err
	}
	root := o.Path.Parent()
	if o.Path.Depth() != entryDepth || o.Target != "" && (o.Target.CheckObject() != nil || o.Target != root && !o.Target.Under(root)) {
		return fmt.Errorf("%w: an entry at %q of %q", ErrBadPath, o.Path, o.Target)
	}
	return checkPut(o)
}

// putEntry creates or replaces an entry. It gets the revision of the write that it records, if
// that write is in the same transaction and newer than the list. Otherwise it gets a
// revision of its own. If there is another object at its path, putEntry does nothing.
func (a *applier) putEntry(t *Txn, i int) (Object, error) {
	op := &t.Ops[i]
	if taken, err := a.isObject(op.Path); taken || err != nil {
		return Object{}, err
	}
	var at indexEntry
	var above []Ref
	if op.Target != "" {
		var err error
		if at, _, err = a.index(op.Target); err == nil && op.Above {
			above, err = a.refAbove(op.Target)
		}
		if err != nil {
			return Object{}, err
		}
	}
	old, l, err := a.vacate(op.Path)
	if err != nil {
		return Object{}, err
	}
	o := Object{Path: op.Path, Data: op.Data, ACL: op.ACL, Of: at.ref(op.Target), above: above}
	o.LastModified, l.Timestamp = Bump(l.Timestamp, t.Now, op.LastModified, op.HasTime, op.Exact)
	if at.Revision > max(l.Revision, a.before) {
		o.Revision = at.Revision
		a.changed(l, o.Revision)
	} else {
		o.Revision = a.next(l)
	}
	if !old.Exists() {
		l.Count++
	}
	return o, errors.Join(a.place(&o), a.derive(o.Path, &old, &o), a.holdAll(&o))
}

// ref returns what an entry stores about the object at p, if e is the object's index row.
func (e indexEntry) ref(p Path) *Ref {
	r := &Ref{Path: p, Revision: e.Revision, Deleted: e.Deleted}
	if e.Deleted {
		r.LastModified = e.LastModified
	}
	return r
}

// isObject reports whether there is a live object at p that is not an entry.
func (a *applier) isObject(p Path) (bool, error) {
	at, found, err := a.index(p)
	if err != nil || !found || at.Deleted {
		return false, err
	}
	var o Object
	v, _, err := a.get(objectKey(p.List(), at.LastModified, p.ID()))
	if err == nil {
		err = decodeObject(v, &o)
	}
	return o.Of == nil, err
}

// dropEntries deletes entries of a list without tombstones, because clients need not learn that
// a history was trimmed. The list's timestamp stays.
func (a *applier) dropEntries(op *Op) error {
	gone := false
	for _, id := range op.Members {
		p := op.Path.Child(id)
		at, found, err := a.index(p)
		if err != nil {
			return err
		}
		if !found || at.Deleted {
			continue
		}
		other, err := a.isObject(p)
		if err != nil {
			return err
		}
		if other {
			continue
		}
		old, l, err := a.vacate(p)
		if err != nil {
			return err
		}
		l.Count--
		gone = true
		a.known[p] = indexEntry{}
		if err := errors.Join(a.writes.delete(indexKey(p)), a.derive(p, &old, &Object{})); err != nil {
			return err
		}
	}
	if !gone {
		return nil
	}
	l, err := a.list(op.Path)
	if err == nil {
		a.next(l)
	}
	return err
}

func (a *applier) readHold(of *Ref) (h hold, found bool, err error) {
	v, found, err := a.get(holdKey(of.Path, of.Revision))
	if err == nil && found {
		err = decodeHold(v, &h)
	}
	return h, found, err
}

// holds reports whether a reference holds a version. One to a tombstone, or to nothing, does
// not.
func (r *Ref) holds() bool { return r.Revision != 0 && !r.Deleted }

// hold keeps the version that an entry refers to.
func (a *applier) hold(of *Ref) error {
	if !of.holds() {
		return nil
	}
	a.untouched.remove(of.Revision) // its body is still needed when its event is trimmed
	h, held, err := a.readHold(of)
	if err == nil && !held && a.savesHeld() {
		h.ownBody = a.meta.FeatureLevel >= FeatureLevel5
		if of.Revision <= a.meta.EventFloor {
			_, err = a.saveLive(of.Path, of.Revision, h.body(of.Path, of.Revision))
		}
	}
	if err != nil {
		return err
	}
	h.count++
	return a.set(holdKey(of.Path, of.Revision), encodeHold(h))
}

// release gives up the hold of an entry that is deleted.
func (a *applier) release(of *Ref) error {
	if !of.holds() {
		return nil
	}
	h, found, err := a.readHold(of)
	if err != nil || !found {
		return err
	}
	k := holdKey(of.Path, of.Revision)
	if h.count--; h.count > 0 {
		return a.set(k, encodeHold(h))
	}
	gone := h.ownBody || h.noEvent
	if !gone && a.savesHeld() { // the body of a live object is in its list
		at, _, err := a.index(of.Path)
		if err != nil {
			return err
		}
		gone = at.Revision == of.Revision
	}
	err = a.writes.delete(k)
	if gone {
		err = errors.Join(err, a.writes.delete(h.body(of.Path, of.Revision)))
	}
	return err
}

// body returns the key of the body that a hold keeps, once its event is trimmed.
func (h hold) body(p Path, r Revision) []byte {
	if h.ownBody {
		return heldKey(p, r)
	}
	return versionKey(p, r)
}

// savesHeld reports whether a held body is saved as soon as its event is trimmed, even if the
// object is live. That is so from feature level 3, and a cascade need not look for bodies that
// only its lists have.
func (a *applier) savesHeld() bool { return a.meta.FeatureLevel >= FeatureLevel3 }

// dropVersion deletes a version that no event refers to any more. Below level 5, if an entry
// holds the version, the last such entry deletes it.
func (a *applier) dropVersion(p Path, r Revision) error {
	if a.meta.FeatureLevel >= FeatureLevel5 {
		return a.writes.delete(versionKey(p, r))
	}
	h, held, err := a.readHold(&Ref{Path: p, Revision: r})
	switch {
	case err != nil || held && h.noEvent:
		return err
	case held:
		h.noEvent = true
		return a.set(holdKey(p, r), encodeHold(h))
	}
	return a.writes.delete(versionKey(p, r))
}

// clearHolds is called when everything under root is deleted. With a root object, its entries
// and their holds are deleted too. Otherwise entries from before level 5 may hold bodies that
// only the deleted lists have: clearHolds saves them as versions.
func (a *applier) clearHolds(root Path) error {
	old := a.meta.OwnTo != holdsEnd
	start, end := treeSpan(spaceHold, root)
	if root.Depth() > 2 {
		if !old || a.meta.HeldTo == holdsEnd {
			return nil
		}
		return a.each(start, end, func(k, v []byte) error {
			var h hold
			p, r := splitHold(k)
			if err := decodeHold(v, &h); err != nil || h.ownBody {
				return err
			}
			_, err := a.saveHeld(p, r)
			return err
		})
	}
	var err error
	if own := listPrefix(spaceHold, root); old { // trimOlder deletes such versions of the objects below root
		err = a.each(own, prefixEnd(own), func(k, v []byte) error {
			var h hold
			if err := decodeHold(v, &h); err != nil || !h.noEvent {
				return err
			}
			return a.writes.delete(versionKey(splitHold(k)))
		})
	}
	for _, space := range []byte{spaceHold, spaceHeld, spaceEntryIndex} {
		start, end := treeSpan(space, root)
		own := listPrefix(space, root)
		err = errors.Join(err, a.writes.deleteRange(start, end), a.writes.deleteRange(own, prefixEnd(own)))
	}
	return err
}

// splitHold returns the path and revision in a holdKey.
func splitHold(k []byte) (Path, Revision) {
	return Path(k[1 : len(k)-9]), Revision(binary.BigEndian.Uint64(k[len(k)-8:]))
}

// saveLive copies the live body at p to the key k, if it is that of revision r. It returns its
// size in bytes.
func (a *applier) saveLive(p Path, r Revision, k []byte) (size int, err error) {
	at, found, err := readIndex(a.writes, p)
	if err != nil || !found || at.Revision != r || at.Deleted {
		return 0, err
	}
	o := Object{Path: p, LastModified: at.LastModified}
	v, found, err := a.get(objectKey(p.List(), at.LastModified, p.ID()))
	if err == nil && !found {
		err = fmt.Errorf("%w: %s has an index entry and no row", ErrCorrupt, p)
	}
	if err == nil {
		err = decodeObject(v, &o)
	}
	if err != nil {
		return 0, err
	}
	return len(v), a.set(k, encodeVersion(&o))
}

// holdsEnd is meta.HeldTo and meta.OwnTo once all holds are upgraded.
const holdsEnd = string(spaceHold + 1)

// oldHolds reports whether there are holds that are older than the feature level.
func (m *meta) oldHolds() bool {
	if m.FeatureLevel >= FeatureLevel5 {
		return m.OwnTo < holdsEnd
	}
	return m.HeldTo < holdsEnd
}

// savedBytes is how much one step of an upgrade saves, in bytes; the last body may exceed it.
const savedBytes = 1 << 20

// upgradeHolds calls save for up to SweepRows holds, beginning at the key done, and moves done
// on.
func (a *applier) upgradeHolds(done *string, save func(Path, Revision) (int, error)) error {
	it, err := a.writes.newIter([]byte(max(*done, string(spaceHold))), []byte(holdsEnd))
	if err != nil {
		return err
	}
	var holds [][]byte
	for ok := it.First(); ok && len(holds) <= SweepRows; ok = it.Next() {
		holds = append(holds, bytes.Clone(it.Key()))
	}
	if err := it.Close(); err != nil {
		return err
	}
	*done = holdsEnd
	size := 0
	for i, k := range holds {
		if i == SweepRows || size > savedBytes {
			*done = string(k)
			break
		}
		n, err := save(splitHold(k))
		if err != nil {
			return err
		}
		size += n
	}
	return nil
}

// saveHeld saves the live body of a held version as a version, if its event is trimmed.
func (a *applier) saveHeld(p Path, r Revision) (size int, err error) {
	if r > a.meta.EventFloor {
		return 0, nil
	}
	return a.saveLive(p, r, versionKey(p, r))
}

// ownHeld gives the entries that refer to a version a copy of the body, if its event is
// trimmed. The version stays if an event still needs it.
func (a *applier) ownHeld(p Path, r Revision) (size int, err error) {
	h, _, err := a.readHold(&Ref{Path: p, Revision: r})
	if err != nil || h.ownBody {
		return 0, err
	}
	if r <= a.meta.EventFloor {
		if size, err = a.moveVersion(p, r, h.noEvent); err != nil {
			return size, err
		}
	}
	return size, a.set(holdKey(p, r), encodeHold(hold{count: h.count, ownBody: true}))
}

// moveVersion saves a body for entries. It deletes the version if no event needs that: if the
// hold says so, or if the object has not changed since.
func (a *applier) moveVersion(p Path, r Revision, letGo bool) (size int, err error) {
	v, found, err := a.get(versionKey(p, r))
	if err != nil {
		return 0, err
	}
	if !found {
		return a.saveLive(p, r, heldKey(p, r))
	}
	at, _, err := a.index(p)
	if err == nil && (letGo || at.Revision == r) {
		err = a.writes.delete(versionKey(p, r))
	}
	return len(v), errors.Join(err, a.set(heldKey(p, r), v))
}
