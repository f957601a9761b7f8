package fsm

import (
	"bytes"
	"encoding/binary"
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
	was        int  // bytes of the old value
	shared     bool // it is an event that may have concerned others than the erased user
}

// purgeStep looks at up to SweepRows rows, beginning at the key from. It returns how they have to
// change, and where the next step begins: nil at the end. Trims copy bodies from events to later
// spaces, so none can escape behind the steps. The marks up to the revision upTo come last.
func (s *erasures) purgeStep(it *pebble.Iterator, from []byte, upTo Revision) (changes []rewrite, next []byte, err error) {
	ok := it.SeekGE(from)
	for n, size := 0, 0; ok && err == nil && n < SweepRows && size < purgeBytes; n++ {
		k, v := it.Key(), it.Value()
		var now []byte
		var changed, shared bool
		switch k[0] {
		case spaceEvent:
			if !s.reach(lastRevision(k)) {
				ok = it.SeekGE([]byte{spaceEvent + 1})
				continue
			}
			now, changed, shared, err = s.purgeEvent(lastRevision(k), v)
		case spaceVersion, spaceHeld:
			now, changed, err = s.purgeVersion(Path(k[1:len(k)-1-8]), v)
		case spaceRequests:
			now, changed, err = s.purgeRequest(v)
		case spaceErasure:
			var m erasureMark
			m, err = decodeErasure(v)
			changed = m.before <= upTo
		default:
			ok = it.SeekGE([]byte{k[0] + 1})
			continue
		}
		if changed {
			changes = append(changes, rewrite{bytes.Clone(k), now, len(v), shared})
		}
		size += len(v)
		ok = it.Next()
	}
	if ok {
		next = bytes.Clone(it.Key())
	}
	return changes, next, errors.Join(err, s.err, it.Close())
}

// lastRevision returns the revision that ends a key.
func lastRevision(k []byte) Revision { return Revision(binary.BigEndian.Uint64(k[len(k)-8:])) }

// purgeEvent keeps an event without its data, because readers learn from its permissions who lost
// the object.
func (s *erasures) purgeEvent(r Revision, row []byte) (now []byte, changed, shared bool, err error) {
	e, o, err := decodeEventBody(row, r)
	if gone := s.inRoot(e.Path, r); err != nil || gone || !e.hasBody() || o.erased || !s.version(e.Path, r, o.ACL) {
		return nil, gone, gone && s.concernsOthers(&e), err
	}
	o.Data, o.erased = nil, true
	return encodeEventBody(&e, &o), true, false, nil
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

func (s *erasures) purgeVersion(p Path, row []byte) (now []byte, changed bool, err error) {
	var o Object
	err = decodeVersion(row, &o)
	if gone := s.inRoot(p, o.Revision); err != nil || gone || o.erased || !s.version(p, o.Revision, o.ACL) {
		return nil, gone, err
	}
	o.Data, o.erased = nil, true
	return encodeVersion(&o), true, nil
}

func (s *erasures) purgeRequest(row []byte) (now []byte, changed bool, err error) {
	var q StoredRequest
	clock, id, stored, err := splitRemembered(row)
	if err == nil {
		err = decodeRequest(stored, &q)
	}
	if err != nil || !s.request(&q) {
		return nil, false, err
	}
	return encodeRemembered(clock, id, q.erased()), true, nil
}

// purgeErased applies OpPurgeErased.
func (a *applier) purgeErased(op *Op) error {
	if len(op.Value) == 0 {
		a.meta.Purged = max(a.meta.Purged, min(op.Revision, a.meta.Erased))
		return nil
	}
	it, err := a.writes.newIter([]byte{spaceEvent}, []byte{spaceEnd})
	if err != nil {
		return err
	}
	changes, _, err := (&erasures{rows: a.writes, meta: &a.meta}).purgeStep(it, op.Value, op.Revision)
	for _, c := range changes {
		switch {
		case c.key[0] == spaceRequests:
			a.meta.RequestBytes -= min(a.meta.RequestBytes, uint64(c.was-len(c.value)))
			a.seen.oldest = nil // it has the old sizes
		case c.key[0] == spaceEvent && c.value == nil:
			a.meta.EventCount--
			a.untouched.remove(lastRevision(c.key))
		}
		if c.shared {
			a.meta.PurgedEvent = max(a.meta.PurgedEvent, lastRevision(c.key))
		}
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
	UpTo Revision
	from []byte
}

// Step returns the next transaction, without its time. It may have no operations. It has to be
// applied in the View of the next step. Errors are those of the store.
func (p *Purge) Step(v *View) (t Txn, more bool, err error) {
	it, err := v.snap.NewIter(&pebble.IterOptions{LowerBound: []byte{spaceEvent}, UpperBound: []byte{spaceEnd}})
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
