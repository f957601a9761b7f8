package fsm

import (
	"errors"
	"maps"
)

// put creates or replaces an object.
func (a *applier) put(t *Txn, i int) (Object, error) {
	op := &t.Ops[i]
	var old Object
	var l *ListInfo
	var err error
	if op.Fresh { // 122 random bits do not collide, and looking for the object in every level of the store was a sixth of a create
		l, err = a.list(op.Path.List())
	} else {
		old, l, err = a.vacate(op.Path)
	}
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
	err = errors.Join(
		a.grants(o.Path, &old, &o),
		a.place(&o),
		a.derive(o.Path, &old, &o),
		a.members(o.Path, old.Members, o.Members, o.Revision),
		a.event(t, i, &o, &old, e))
	return o, err
}

// remove replaces an object by a tombstone. With OpDeleteTree it also deletes everything under
// it, in the same revision.
func (a *applier) remove(t *Txn, i int) (Object, error) {
	op := &t.Ops[i]
	at, found, err := a.index(op.Path)
	if err != nil {
		return Object{}, err
	}
	imported := op.Type == OpPutTombstone
	if (!found || at.Deleted) && !imported {
		return Object{}, nil
	}
	old, l, err := a.vacate(op.Path)
	if err != nil {
		return Object{}, err
	}
	o := Object{Path: op.Path, Deleted: true, Origin: op.Origin}
	o.LastModified, l.Timestamp = Bump(l.Timestamp, t.Now, op.LastModified, op.HasTime, imported || op.Exact)
	o.Revision = a.next(l)
	l.Tombstones++
	if err := errors.Join(a.place(&o), a.derive(o.Path, &old, &o), a.members(o.Path, old.Members, nil, o.Revision), a.grants(o.Path, &old, &o)); err != nil {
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
	return o, a.event(t, i, &o, &old, e)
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

// vacate reads the object at p and deletes its row, so that place can write the next one. If
// the object is live and its own event is trimmed, its body is saved as a version first,
// because the event that replaces it refers to it. A system row gives up what it holds.
func (a *applier) vacate(p Path) (old Object, l *ListInfo, err error) {
	if l, err = a.list(p.List()); err != nil {
		return old, l, err
	}
	at, found, err := a.index(p)
	if err != nil || !found {
		return old, l, err
	}
	k := objectKey(p.List(), at.LastModified, p.ID())
	if at.Deleted {
		l.Tombstones--
		return old, l, errors.Join(a.countRow(&Object{Path: p, LastModified: at.LastModified, Deleted: true}, -1), a.writes.delete(k))
	}
	old.Path, old.LastModified = p, at.LastModified
	v, found, err := a.get(k)
	if err == nil && !found {
		err = errors.Join(ErrCorrupt, errors.New("an index row without its object"))
	}
	if err == nil {
		err = decodeObject(v, &old)
	}
	if err == nil {
		err = a.countRow(&old, -1)
	}
	switch {
	case err != nil:
	case old.Of != nil:
		err = a.releaseAll(&old)
	case old.Revision <= a.meta.EventFloor:
		err = a.set(versionKey(p, old.Revision), encodeVersion(&old))
	}
	return old, l, errors.Join(err, a.writes.delete(k))
}

func (a *applier) place(o *Object) error {
	e := indexRow{LastModified: o.LastModified, Revision: o.Revision, Deleted: o.Deleted}
	a.known[o.Path] = e
	return errors.Join(
		a.countRow(o, 1),
		a.set(objectKey(o.Path.List(), o.LastModified, o.Path.ID()), encodeObject(o)),
		a.set(indexKey(o.Path), encodeIndex(e)))
}

func (a *applier) event(t *Txn, i int, o, old *Object, e Event) error {
	e.Path, e.Position, e.RequestID, e.UserID, e.Time = o.Path, i, t.RequestID, t.UserOf(i), t.Now
	e.LastModified, e.Quiet = o.LastModified, t.Quiet
	if old.Exists() && old.Of == nil { // a system row has no version to refer to
		e.OldRevision, e.OldLastModified, e.OldACL = old.Revision, old.LastModified, old.ACL
		a.untouched.remove(old.Revision)
	} else if e.Action == ActionCreate {
		a.untouched.add(o.Revision)
	}
	a.meta.EventCount++
	k := keyNumber(spaceEvent, uint64(o.Revision))
	if e.hasBody() {
		return a.set(k, encodeEventBody(&e, o))
	}
	return a.set(k, encodeEvent(&e))
}

// clearTree deletes everything below root, of any size, as ranges of keys.
func (a *applier) clearTree(root Path, r Revision) error {
	a.rangesDeleted = true
	err := errors.Join(a.clearDerived(root), a.leaveGroups(root, r))
	err = errors.Join(err, a.clearHolds(root), a.clearUsage(root), a.touchTree(root))
	for _, space := range []byte{spaceObject, spaceIndex, spaceList, spaceMembers, spaceGrant} {
		start, end := treeSpan(space, root)
		err = errors.Join(err, a.writes.deleteRange(start, end))
	}
	maps.DeleteFunc(a.lists, func(p Path, _ *ListInfo) bool { return p.Under(root) })
	maps.DeleteFunc(a.known, func(p Path, _ indexRow) bool { return p.Under(root) })
	return err
}

// each reads all rows of [start, end) before it calls f, because f changes the batch that is
// being read.
func (a *applier) each(start, end []byte, f func(k, v []byte) error) error {
	it, err := a.writes.newIter(start, end)
	if err != nil {
		return err
	}
	type row struct{ k, v []byte }
	var rows []row
	for ok := it.First(); ok; ok = it.Next() {
		rows = append(rows, row{append([]byte(nil), it.Key()...), append([]byte(nil), it.Value()...)})
	}
	if err := it.Close(); err != nil {
		return err
	}
	for _, r := range rows {
		if err := f(r.k, r.v); err != nil {
			return err
		}
	}
	return nil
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
	prefix := listPrefix(spaceObject, op.Path)
	end := prefixEnd(prefix)
	if op.LastModified < 1<<62 {
		end = objectKey(op.Path, op.LastModified+1, "")
	}
	err = a.each(prefix, end, func(k, v []byte) error {
		var o Object
		if err := decodeObject(v, &o); err != nil || !o.Deleted {
			return err
		}
		_, id, _ := splitObjectKey(k, len(prefix))
		return a.dropTombstone(op.Path.Child(string(id)))
	})
	l.Floor = op.LastModified
	a.next(l)
	return err
}

// purgeOne deletes the tombstone at p, if there is one. The floor of its list stays, because the
// other tombstones are still there.
func (a *applier) purgeOne(p Path) error {
	at, _, err := a.index(p)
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
	_, _, err := a.vacate(p)
	a.known[p] = indexRow{}
	return errors.Join(err, a.writes.delete(indexKey(p)))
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
