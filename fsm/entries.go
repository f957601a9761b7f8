package fsm

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"
)

// An entry of a history is one row, in the list /buckets/b/history. It does not contain what was
// written, but refers to that version, which stays as long as the entry does. Its id says where its
// row is. The version names the entry in turn, so the entries of one object are found without the
// rest of the list (docs/adr/0006-history-refers-to-versions.md).

// entryRef names an entry by its time. No two appended entries of a history share one.
type entryRef struct {
	exists bool
	time   Timestamp
}

// HistoryList returns the list with the history of the object at p.
func HistoryList(p Path) Path { return rootOf(p).Child(HistoryName) }

// EntryID returns the id of the entry that OpAppendHistory adds to a list at a time. It has the form
// of a UUID of version 4, as Kinto's have, but begins with that time.
func EntryID(list Path, t Timestamp) string {
	var id [16]byte
	hash := (xxhash.Sum64String(string(list)) ^ uint64(t)) * 0x9e3779b97f4a7c15 // the factor mixes the bits
	binary.BigEndian.PutUint64(id[:], uint64(t)<<16|0x4000|hash>>52)
	binary.BigEndian.PutUint64(id[8:], hash<<2>>2|1<<63)
	text := hex.AppendEncode(make([]byte, 0, entryIDBytes), id[:4])
	for _, part := range [...][]byte{id[4:6], id[6:8], id[8:10], id[10:]} {
		text = hex.AppendEncode(append(text, '-'), part)
	}
	return string(text)
}

const entryIDBytes = len("00000000-0000-4000-8000-000000000000")

// maxEntryTime is the first time that an id cannot hold: in the year 10889.
const maxEntryTime = 1 << 48

// findEntry returns what the index row of the entry at p would say, or a zero row if p is none.
func findEntry(r getter, p Path, list Revision) (indexRow, error) {
	id := p.ID()
	var t [8]byte
	if len(id) != entryIDBytes || !inHistory(p) {
		return indexRow{}, nil
	}
	if _, err := hex.Decode(t[2:], []byte(id[:8]+id[9:13])); err != nil {
		return indexRow{}, nil //nolint:nilerr // it is the id of no entry
	}
	return impliedIndex(r, p, list, Timestamp(binary.BigEndian.Uint64(t[:])))
}

// checkAppendHistory refuses an object that can have no entry.
func checkAppendHistory(o *Op) error {
	if err := o.Path.CheckObject(); err != nil {
		return err
	}
	// Deeper objects would have parents that retire does not expect to be above anything.
	if inHistory(o.Path) || o.Path.Depth() > systemRowDepth+2 || len(HistoryList(o.Path)) > MaxPathBytes-64 {
		return fmt.Errorf("%w: an entry about %q", ErrBadPath, o.Path)
	}
	return checkPut(o)
}

// appendHistory applies OpAppendHistory. The entry gets the revision of the write that it records, if
// that is newer than the list. Otherwise it gets a revision of its own.
func (a *applier) appendHistory(t *Txn, op *Op) (Object, error) {
	at := a.known[op.Path] // it has all that the transaction has written
	if at.Revision <= a.before || at.entry.exists {
		return Object{}, nil
	}
	list := HistoryList(op.Path)
	l, err := a.list(list)
	if err != nil {
		return Object{}, err
	}
	o := Object{Data: op.Data, ACL: op.ACL, Of: at.ref(op.Path)}
	if op.Above {
		if o.above, err = a.holdAbove(op.Path); err != nil {
			return Object{}, err
		}
	}
	o.LastModified, l.Timestamp = Bump(l.Timestamp, t.Now, 0, false, false)
	o.Path = list.Child(EntryID(list, o.LastModified))
	if o.Revision = at.Revision; at.Revision > l.Revision {
		a.changed(l, at.Revision)
	} else {
		o.Revision = a.next(l)
	}
	l.Count++
	l.entries++
	at.entry = entryRef{true, o.LastModified}
	err = errors.Join(a.noteHeld(&o), a.setIndex(op.Path, at))
	if uint64(o.LastModified) >= maxEntryTime {
		return o, errors.Join(err, a.place(&o, l), a.derive(o.Path, &Object{}, &o))
	}
	return o, errors.Join(err, a.setObject(&o, l), a.derive(o.Path, &Object{}, &o))
}

// ref returns what an entry stores about the object at p, if e is the object's index row.
func (e indexRow) ref(p Path) *Ref {
	r := &Ref{Path: p, Revision: e.Revision, Deleted: e.Deleted}
	if e.Deleted {
		r.LastModified = e.LastModified
	}
	return r
}

// isEntry reports whether OpAppendHistory has written o.
func (o *Object) isEntry() bool { return o.Of != nil && o.Of.Path != "" }

// release gives up what an entry holds, when it leaves its list l.
func (a *applier) release(o *Object, l *ListInfo) error {
	l.entries--
	if err := a.releaseAbove(o); err != nil {
		return err
	}
	of := version{o.Of.Path, o.Of.Revision}
	at, err := a.index(of.path)
	if err != nil {
		return err
	}
	if at.Revision == of.at {
		at.entry = entryRef{}
		return a.setIndex(of.path, at)
	}
	h, err := a.readHold(of)
	if err != nil {
		return err
	}
	if h.entry.exists {
		h.entry = entryRef{}
		return a.writeHold(of, h)
	}
	if at, err = findDeleted(a.writes, &a.meta, of); err != nil || at.Revision == 0 {
		return err
	}
	at.entry = entryRef{}
	return a.set(indexKey(of.path, at.list), encodeIndex(at))
}

// HistoryOf calls f for the entries of a list that refer to target, in the same way as Scan. It
// returns false, without a call, if it cannot find all of them: the list has imported entries, which
// refer to nothing, or a tree with target was deleted a moment ago.
func (v *View) HistoryOf(list, target Path, o ScanOptions, f func(*Object) bool) (bool, error) {
	l, err := v.List(list)
	if err != nil || l.entries != l.Count {
		return false, err
	}
	if !target.IsObject() || HistoryList(target) != list {
		return true, nil
	}
	if unswept, err := v.inTree(target); unswept || err != nil {
		return false, err
	}
	number, err := v.number(target.List())
	if err != nil {
		return true, err
	}
	newest, err := readIndex(v.snap, target, number) // the cached row may have lost its entry since
	if err != nil {
		return true, err
	}
	more := true
	pass := func(e entryRef) {
		if more && err == nil {
			more, err = v.passEntry(list, l.begun, e, &o, f)
		}
	}
	if o.Reverse {
		pass(newest.entry)
	}
	failed := v.eachHold(target, o.Reverse, func(h hold) bool { pass(h.entry); return more && err == nil })
	if !o.Reverse && failed == nil {
		pass(newest.entry)
	}
	return true, errors.Join(err, failed)
}

// eachHold calls f for the holds of the object at p, the oldest or the newest first, until f returns
// false.
func (v *View) eachHold(p Path, reverse bool, f func(hold) bool) error {
	prefix := listPrefix(spaceHold, p)
	it, err := v.source().newIter(prefix, prefixEnd(prefix))
	if err != nil {
		return err
	}
	first, next := (*pebble.Iterator).First, (*pebble.Iterator).Next
	if reverse {
		first, next = (*pebble.Iterator).Last, (*pebble.Iterator).Prev
	}
	for ok := first(it); ok; ok = next(it) {
		h, err := decodeHold(it.Value())
		if err = errors.Join(err, v.work.Spend(rowWork)); err != nil || !f(h) {
			return errors.Join(err, it.Close())
		}
	}
	return it.Close()
}

// passEntry reads an entry and passes it to f, if it exists and is within the bounds.
func (v *View) passEntry(list Path, number Revision, e entryRef, bounds *ScanOptions, f func(*Object) bool) (bool, error) {
	if !e.exists {
		return true, nil
	}
	p := list.Child(EntryID(list, e.time))
	if !bounds.contains(&Object{Path: p, LastModified: e.time}) {
		return true, nil
	}
	o, err := v.object(p, &indexRow{LastModified: e.time, list: number})
	if err == nil {
		err = v.addReaders(&o)
	}
	return err == nil && f(&o), err
}
