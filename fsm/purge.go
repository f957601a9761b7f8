package fsm

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// purgeBytes is how much one step of a purge reads, in bytes; the last row may exceed it.
const purgeBytes = 2 << 20

// rewrite is a row that a purge replaces, or deletes if value is nil.
type rewrite struct {
	key, value []byte
	events     uint64   // how many events it loses that were not trimmed
	shared     Revision // the last of them that may have concerned others than the erased user
}

// purgeStep looks at up to SweepRows rows, beginning at the key from. It returns how they have to
// change, and where the next step begins: nil at the end. The marks up to the revision upTo come last.
// A key space that it skips does not count. Some are only written at the end of a batch, so they
// can be empty on one node and not on another.
func (s *erasures) purgeStep(it *pebble.Iterator, from []byte, upTo Revision) (changes []rewrite, next []byte, err error) {
	ok := it.SeekGE(from)
	for n, size := 0, 0; ok && err == nil && n < stepRows && size < purgeBytes; {
		k, v := it.Key(), it.Value()
		var now rewrite
		var changed bool
		switch k[0] {
		case spaceJournal:
			if now, changed, err = s.purgeJournal(k, v); !changed && !s.reach(lastRevision(k)) {
				ok = it.SeekGE([]byte{spaceJournal + 1})
				continue
			}
		case spaceVersion:
			if !s.reach(lastRevision(k)) {
				ok = it.SeekGE([]byte{spaceVersion + 1})
				continue
			}
			now.value, changed, err = s.purgeVersion(v)
		case spaceErasure:
			var m erasureMark
			m, err = decodeErasure(v)
			changed = m.before <= upTo
		default:
			ok = it.SeekGE([]byte{k[0] + 1})
			continue
		}
		if changed {
			now.key = bytes.Clone(k)
			changes = append(changes, now)
		}
		n, size = n+1, size+len(v)
		ok = it.Next()
	}
	if ok {
		next = bytes.Clone(it.Key())
	}
	return changes, next, errors.Join(err, s.err, it.Close())
}

// purgeJournal removes the events below erased root objects from a row, and leaves of an erased
// request that it was done. Other events stay, because readers learn from their permissions who lost
// the object.
func (s *erasures) purgeJournal(k, row []byte) (now rewrite, changed bool, err error) {
	j, err := decodeJournal(k, row)
	if err != nil {
		return now, false, err
	}
	var events []Event
	err = j.eachEvent(func(e *Event) bool {
		gone := s.inRoot(e.Path, e.Revision)
		if changed = changed || gone; !gone {
			events = append(events, *e)
		} else if e.Revision > s.meta.EventFloor {
			if now.events++; s.concernsOthers(e) {
				now.shared = e.Revision
			}
		}
		return true
	})
	if err == nil && j.request != nil {
		var q *StoredRequest
		if q, err = j.stored(); q.Refs != nil && (changed || s.request(q)) { // no answer can be made without its events
			was, _ := decodeRequest(j.request) // stored has reported its error
			j.request, changed = (&rememberedRequest{number: was.number, bytes: was.bytes, clock: was.clock, hash: was.hash}).encode(), true
		}
	}
	if err != nil || !changed {
		return now, false, err
	}
	j.user, j.events = "", nil // each event that stays names its user
	if j.setEvents(events); len(events) > 0 || j.request != nil || j.frees != nil {
		now.value = j.encode()
	}
	return now, true, nil
}

// concernsOthers reports whether an event below an erased root object may have taken something from
// others than the erased user. The event of the cascade only reaches those who had rights at its time.
func (s *erasures) concernsOthers(e *Event) bool {
	user := s.mark(markPath, string(rootOf(e.Path))).user
	others := isGroup(e.Path) || e.Action == ActionDeleteTree && !e.Named ||
		slices.ContainsFunc(e.Inherited, func(principal string) bool { return principal != user })
	e.OldACL.Each(func(_, principal []byte) bool {
		others = others || string(principal) != user
		return !others
	})
	return others
}

// purgeVersion takes the data out of an erased version. Below an erased root object the whole row goes,
// unless a history holds it.
func (s *erasures) purgeVersion(row []byte) (now []byte, changed bool, err error) {
	var o Object
	err = decodeVersion(row, &o)
	if err == nil && s.inRoot(o.Path, o.Revision) {
		if _, held, err := readCopy(s.rows, keyAt(spaceHold, o.Path, o.Revision)); err != nil || !held {
			return nil, true, err
		}
	}
	if err != nil || o.erased || !s.version(o.Path, o.Revision, o.ACL) {
		return nil, false, err
	}
	o.Data, o.erased = nil, true
	return encodeVersion(o.Path, o.LastModified, encodeObject(&o)), true, nil
}

// purgeErased applies OpPurgeErased.
func (a *applier) purgeErased(op *Op) error {
	if len(op.Value) == 0 {
		a.meta.Purged = max(a.meta.Purged, min(op.Revision, a.meta.Erased))
		return nil
	}
	it, err := a.writes.newIter([]byte{spaceJournal}, []byte{spaceEnd})
	if err != nil {
		return err
	}
	changes, _, err := (&erasures{rows: a.writes, meta: &a.meta}).purgeStep(it, op.Value, op.Revision)
	for _, c := range changes {
		a.meta.EventCount -= c.events
		a.meta.PurgedEvent = max(a.meta.PurgedEvent, c.shared)
		if c.value == nil {
			err = errors.Join(err, a.writes.delete(c.key))
		} else {
			err = errors.Join(err, a.set(c.key, c.value))
		}
	}
	return err
}

// Purge is one pass that removes from events, versions and remembered requests what the erasures
// up to a revision cover. Rows of other packages have to be purged before it, because it ends with
// the marks.
type Purge struct {
	// UpTo is the latest erasure at the time at which all purging began.
	UpTo  Revision
	begun Revision // of the state at the first step
	trees []byte   // the key of the next tree to look at
	from  []byte
}

// Step returns the next transaction, without its time. It may have no operations. It has to be
// applied in the View of the next step. Errors are those of the store.
func (p *Purge) Step(v *View) (t Txn, more bool, err error) {
	// The bodies of deleted trees come first, or they could become versions behind the steps.
	p.begun = cmp.Or(p.begun, v.Revision())
	switch tree, err := firstTree(v.source(), &v.meta, p.trees); {
	case err != nil:
		return t, false, fmt.Errorf("purge: %w", err)
	case tree != nil && tree.at > p.begun:
		p.trees = prefixEnd(tree.key())
		return t, true, nil
	case tree != nil:
		p.trees = tree.key()
		return Txn{Ops: []Op{{Type: OpSweep, Value: p.trees}}}, true, nil
	}
	p.trees = []byte{spaceTree + 1}
	it, err := v.snap.NewIter(&pebble.IterOptions{LowerBound: []byte{spaceJournal}, UpperBound: []byte{spaceEnd}})
	if err != nil {
		return t, false, fmt.Errorf("purge: %w", err)
	}
	changes, next, err := v.erasures().purgeStep(it, p.from, p.UpTo)
	op := Op{Type: OpPurgeErased, Revision: p.UpTo}
	switch {
	case err != nil:
		return t, false, fmt.Errorf("purge: %w", err)
	case len(changes) > 0: // Apply may get less far, so the next step looks at these rows again
		p.from, op.Value = changes[0].key, changes[0].key
	case next != nil:
		p.from = next
		return t, true, nil
	}
	return Txn{Ops: []Op{op}}, op.Value != nil, nil
}
