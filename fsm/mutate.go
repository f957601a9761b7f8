package fsm

import (
	"errors"
	"maps"
)

// put creates or replaces an object.
func (a *applier) put(t *Txn, i int) (Object, error) {
	op := &t.Ops[i]
	old, err := a.replaced(op)
	if err != nil {
		return Object{}, err
	}
	l, err := a.vacate(&old)
	if err == nil && op.Name != "" {
		err = a.setCreator(op.Path, op.Name)
	}
	if err != nil {
		return Object{}, err
	}
	o := Object{Path: op.Path, Data: op.Data, ACL: op.ACL, Members: op.Members, Origin: op.Origin}
	o.LastModified, l.Timestamp = Bump(l.Timestamp, t.Now, op.LastModified, op.HasTime, op.Exact)
	o.Revision = a.next(l)
	e := Event{Action: ActionUpdate, NewACL: o.ACL}
	if !old.Exists() {
		e.Action = ActionCreate
		l.Count++
	}
	a.event(t, i, &o, &old.Object, e)
	err = errors.Join(
		a.grants(&old.Object, &o, l, t.UserOf(i)),
		a.place(&o, l),
		a.derive(o.Path, &old.Object, &o),
		a.members(o.Path, old.Members, o.Members, o.Revision))
	return o, err
}

// remove replaces an object by a tombstone. With OpDeleteTree it also deletes everything under
// it, in the same revision.
func (a *applier) remove(t *Txn, i int) (Object, error) {
	op := &t.Ops[i]
	old, err := a.find(op.Path)
	imported := op.Type == OpPutTombstone
	if err != nil || !old.Exists() && !imported {
		return Object{}, err
	}
	l, err := a.vacate(&old)
	if err != nil {
		return Object{}, err
	}
	o := Object{Path: op.Path, Deleted: true, Origin: op.Origin}
	o.LastModified, l.Timestamp = Bump(l.Timestamp, t.Now, op.LastModified, op.HasTime, imported || op.Exact)
	o.Revision = a.next(l)
	l.Tombstones++
	if err := errors.Join(a.place(&o, l), a.derive(o.Path, &old.Object, &o), a.members(o.Path, old.Members, nil, o.Revision), a.grants(&old.Object, &o, l, t.UserOf(i))); err != nil {
		return o, err
	}
	if !old.Exists() {
		return o, nil
	}
	l.Count--
	if old.Of != nil {
		return o, nil // the history itself has no history
	}
	e := Event{Action: ActionDelete}
	if op.Type == OpDeleteTree {
		e.Action = ActionDeleteTree
		err = a.namedUnder(op.Path, old.ACL, &e)
		if err = errors.Join(err, a.clearTree(op.Path, o.Revision)); err != nil {
			return o, err
		}
	}
	a.event(t, i, &o, &old.Object, e)
	return o, nil
}

// next takes the next revision, and notes that it changed the list.
func (a *applier) next(l *ListInfo) Revision {
	a.meta.Revision++
	a.changed(l, a.meta.Revision)
	return l.Revision
}

// changed notes that r changed the list, or created it.
func (a *applier) changed(l *ListInfo, r Revision) {
	if l.Revision == 0 {
		l.begun = r
	}
	l.Revision = r
}

// found is what is at a path.
type found struct {
	Object          // only the path, unless it is live
	at     indexRow // zero: there is nothing
	row    []byte   // of a live object
}

// find reads what is at p.
func (a *applier) find(p Path) (f found, err error) {
	f.Path = p
	if f.at, err = a.index(p); err == nil && f.at.Revision != 0 && !f.at.Deleted {
		f.Object, f.row, err = readObject(a.writes, p, &f.at)
	}
	return f, err
}

// replaced is find for what a put replaces. Looking for a new object in every level of the store was a
// sixth of a create.
func (a *applier) replaced(op *Op) (found, error) {
	if _, absent := a.absent[op.Path]; op.Fresh || absent && a.known[op.Path].Revision <= a.before {
		return found{Object: Object{Path: op.Path}}, nil
	}
	return a.find(op.Path)
}

// vacate deletes the row of what was found, so that place can write the next one, and returns its
// list. The body becomes a version, for the event of the next revision. An entry gives up what it
// holds.
func (a *applier) vacate(old *found) (l *ListInfo, err error) {
	p := old.Path
	if l, err = a.list(p.List()); err != nil || old.at.Revision == 0 {
		return l, err
	}
	counted, row := &old.Object, old.row
	switch {
	case old.at.Deleted:
		l.Tombstones--
		counted = &Object{Path: p, LastModified: old.at.LastModified, Deleted: true}
	case old.isEntry():
		row, err = nil, a.release(counted, l)
	case old.Of != nil:
		row = nil
	}
	return l, errors.Join(err, a.countRow(counted, l, -1), a.retire(p, &old.at, row, a.meta.Revision+1), a.writes.delete(old.at.objectKey(p)))
}

// place writes the rows of o, whose revision has changed its list l.
func (a *applier) place(o *Object, l *ListInfo) error {
	return errors.Join(
		a.setObject(o, l),
		a.setIndex(o.Path, indexRow{LastModified: o.LastModified, Revision: o.Revision, Deleted: o.Deleted, list: l.begun, implied: isByID(o.Path)}))
}

func (a *applier) setObject(o *Object, l *ListInfo) error {
	return errors.Join(a.countRow(o, l, 1), a.set(objectKey(o.Path.List(), l.begun, o.LastModified, o.Path.ID()), encodeObject(o)))
}

func (a *applier) setIndex(p Path, e indexRow) error {
	if a.known[p] = e; e.implied {
		return nil
	}
	return a.set(indexKey(p, e.list), encodeIndex(e))
}

// deleteIndex is called after vacate if nothing takes the place.
func (a *applier) deleteIndex(old *found) error {
	if !inHistory(old.Path) { // entries are never looked for there
		a.known[old.Path] = indexRow{}
	}
	if old.at.implied {
		return nil
	}
	return a.writes.delete(indexKey(old.Path, old.at.list))
}

// clearTree deletes everything below root, of any size, as ranges of keys. Sweeps remove the rows of
// its objects later.
func (a *applier) clearTree(root Path, r Revision) error {
	a.rangesDeleted = true
	err := errors.Join(a.clearDerived(root), a.leaveGroups(root, r))
	err = errors.Join(err, a.clearUsage(root), a.leaveTree(root, r))
	for _, space := range []byte{spaceList, spaceMembers, spaceGrant} {
		start, end := treeSpan(space, root)
		err = errors.Join(err, a.writes.deleteRange(start, end))
	}
	maps.DeleteFunc(a.lists, func(p Path, _ *ListInfo) bool { return p.Under(root) })
	maps.DeleteFunc(a.known, func(p Path, _ indexRow) bool { return p.Under(root) })
	return err
}

// setListTimestamp creates or raises a list's timestamp. It never lowers it.
func (a *applier) setListTimestamp(t *Txn, op *Op) error {
	l, err := a.list(op.Path)
	if err != nil {
		return err
	}
	requested := t.Now
	if op.HasTime {
		requested = op.LastModified
	}
	switch {
	case l.Timestamp == 0 && l.Revision == 0:
		l.Timestamp = requested
		if a.changed(l, a.meta.Revision); l.Revision == 0 {
			a.next(l)
		}
	case !op.IfAbsent && requested > l.Timestamp:
		l.Timestamp = requested
		a.next(l)
	}
	return nil
}

// purge deletes the tombstones of a list up to the cutoff. The cutoff becomes the list's floor,
// so that a reader with an older _since can be told that tombstones are missing.
func (a *applier) purge(op *Op) error {
	l, err := a.list(op.Path)
	if err != nil || op.LastModified <= l.Floor {
		return err
	}
	a.rangesDeleted = true
	prefix := keyAt(spaceOf(op.Path), op.Path, l.begun)
	end := prefixEnd(prefix)
	if op.LastModified < 1<<62 {
		end = objectKey(op.Path, l.begun, op.LastModified+1, "")
	}
	var tombstones []Path // the batch is not changed while it is read
	err = eachRow(a.writes, prefix, end, func(k, v []byte) (bool, error) {
		var o Object
		err := decodeObject(v, &o)
		if _, id, _ := splitObjectKey(k, op.Path); o.Deleted {
			tombstones = append(tombstones, op.Path.Child(string(id)))
		}
		return true, err
	})
	for _, p := range tombstones {
		err = errors.Join(err, a.dropTombstone(p))
	}
	l.Floor = op.LastModified
	a.next(l)
	return err
}

// purgeOne deletes the tombstone at p, if there is one. The floor of its list stays, because the
// other tombstones are still there.
func (a *applier) purgeOne(p Path) error {
	at, err := a.index(p)
	if err != nil || !at.Deleted {
		return err
	}
	l, err := a.list(p.List())
	if err != nil {
		return err
	}
	a.next(l)
	return a.dropTombstone(p)
}

// dropTombstone deletes the tombstone at p. The caller takes a revision for its list.
func (a *applier) dropTombstone(p Path) error {
	old, err := a.find(p)
	if err != nil || !old.at.Deleted {
		return err
	}
	_, err = a.vacate(&old)
	return errors.Join(err, a.deleteIndex(&old))
}

func (a *applier) notifier(op *Op) error {
	k := key(spaceNotifier, op.Name)
	v, found, err := a.get(k)
	if err != nil {
		return err
	}
	n := Notifier{Start: a.meta.Revision, Cursor: a.meta.Revision}
	if found {
		if err := decodeNotifier(v, &n); err != nil {
			return err
		}
	}
	switch {
	case op.Type == OpForgetNotifier:
		return a.writes.delete(k)
	case op.Type == OpRegisterNotifier:
		n.Hash = op.Value
	case !found || op.Revision < n.Cursor:
		return nil // an earlier leader sent it, with an old table of partitions
	default:
		n.Cursor = min(op.Revision, a.meta.Revision)
		n.Partitions = op.Partitions
	}
	return a.set(k, encodeNotifier(&n))
}
