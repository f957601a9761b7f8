package fsm

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
)

// A system row is an object that only the server writes, such as a session or a line of a history.
// Writing it makes no event, and it has no versions. A line of a history does not contain what was
// written, but refers to the version that decision 3 keeps of it, and holds that version: it stays
// as long as an event or a system row needs it (docs/adr/0006-history-refers-to-versions.md).
//
// System rows are in lists of a root object (/buckets/b/history/id). They refer to that object or
// to one below it, so when the root object is deleted, all system rows and holds of its tree are
// deleted as ranges of keys.

// systemRowDepth is the depth of a system row's path.
const systemRowDepth = 4

// hold counts the system rows that refer to a version. Once its event is trimmed, system rows have
// a copy of the body of their own, in spaceHeld, and versions are only for events. So both can be
// deleted as ranges, without checking whether the other still needs them.
type hold struct{ count uint64 }

const holdFieldCount protowire.Number = 1

func encodeHold(h hold) []byte {
	return appendUint(append(make([]byte, 0, 8), rowFormat), holdFieldCount, h.count)
}

func decodeHold(v []byte, h *hold) error {
	if len(v) == 0 || v[0] != rowFormat {
		return formatError("hold", v)
	}
	return EachField(v[1:], func(num protowire.Number, _ []byte, n uint64) error {
		if num != holdFieldCount {
			return unknownField("hold", num)
		}
		h.count = n
		return nil
	})
}

// checkSystemRow refuses a system row whose target is outside its root object, because its holds
// would outlive it.
func checkSystemRow(o *Op) error {
	if err := o.Path.CheckObject(); err != nil {
		return err
	}
	root := o.Path.Parent()
	if o.Path.Depth() != systemRowDepth || o.Target != "" && (o.Target.CheckObject() != nil || o.Target != root && !o.Target.Under(root)) {
		return fmt.Errorf("%w: a system row at %q of %q", ErrBadPath, o.Path, o.Target)
	}
	return checkPut(o)
}

// putSystemRow creates or replaces a system row. It gets the revision of the write that it records,
// if that write is in the same transaction and newer than the list. Otherwise it gets a
// revision of its own. If there is another object at its path, putSystemRow does nothing.
func (a *applier) putSystemRow(t *Txn, i int) (Object, error) {
	op := &t.Ops[i]
	if taken, err := a.isObject(op.Path); taken || err != nil {
		return Object{}, err
	}
	var at indexRow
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
	return o, errors.Join(a.noteHeld(&o), a.place(&o), a.derive(o.Path, &old, &o), a.holdAll(&o))
}

// ref returns what a system row stores about the object at p, if e is the object's index row.
func (e indexRow) ref(p Path) *Ref {
	r := &Ref{Path: p, Revision: e.Revision, Deleted: e.Deleted}
	if e.Deleted {
		r.LastModified = e.LastModified
	}
	return r
}

// isObject reports whether there is a live object at p that is not a system row.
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

// dropSystemRows deletes system rows of a list without tombstones, because clients need not learn
// that a history was trimmed. The list's timestamp stays.
func (a *applier) dropSystemRows(op *Op) error {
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
		a.known[p] = indexRow{}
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

// hold keeps the version that a system row refers to.
func (a *applier) hold(of *Ref) error {
	if !of.holds() {
		return nil
	}
	a.untouched.remove(of.Revision) // its body is still needed when its event is trimmed
	h, held, err := a.readHold(of)
	if err == nil && !held && of.Revision <= a.meta.EventFloor {
		err = a.saveLive(of.Path, of.Revision)
	}
	if err != nil {
		return err
	}
	h.count++
	return a.set(holdKey(of.Path, of.Revision), encodeHold(h))
}

// release gives up the hold of a system row that is deleted.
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
	return errors.Join(a.writes.delete(k), a.writes.delete(heldKey(of.Path, of.Revision)))
}

// clearHolds is called when everything under root is deleted. With a root object, its system rows
// and their holds are deleted too.
func (a *applier) clearHolds(root Path) (err error) {
	if root.Depth() > 2 {
		return nil
	}
	for _, space := range []byte{spaceHold, spaceHeld, spaceHistoryIndex} {
		start, end := treeSpan(space, root)
		own := listPrefix(space, root)
		err = errors.Join(err, a.writes.deleteRange(start, end), a.writes.deleteRange(own, prefixEnd(own)))
	}
	return err
}

// saveLive gives system rows a copy of the live body at p, if it is that of revision r.
func (a *applier) saveLive(p Path, r Revision) error {
	at, found, err := readIndex(a.writes, p)
	if err != nil || !found || at.Revision != r || at.Deleted {
		return err
	}
	o := Object{Path: p, LastModified: at.LastModified}
	v, found, err := a.get(objectKey(p.List(), at.LastModified, p.ID()))
	if err == nil && !found {
		err = fmt.Errorf("%w: %s has an index row and no object", ErrCorrupt, p)
	}
	if err == nil {
		err = decodeObject(v, &o)
	}
	if err != nil {
		return err
	}
	return a.set(heldKey(p, r), encodeVersion(&o))
}
