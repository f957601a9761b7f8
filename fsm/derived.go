package fsm

import (
	"crypto/sha256"
	"errors"

	"github.com/cockroachdb/pebble/v2"
)

// FirstDerivedSpace is the first byte of the lowest key that a Deriver may write. The state hash
// ends before it, and the state machine never reads such a key.
const FirstDerivedSpace byte = 0x80

// Deriver keeps rows that follow from the state and belong to this node alone, such as indexes.
// They are written in the same batch as the state, so they agree with it in every View and after a
// crash. Its methods, and the functions passed to Derive, are called one at a time. After an
// error of a method the machine halts.
type Deriver interface {
	// Adopt is called with a state that was opened or received, before anybody reads it. Its
	// derived rows may be out of date, if a machine without this Deriver has applied entries.
	Adopt(b Batch, stateHash [sha256.Size]byte) error
	// Begin is called before the changes of each transaction.
	Begin()
	// Changed is called when the object at p is written or deleted. Either version may be zero,
	// and now may be a tombstone.
	Changed(b Batch, p Path, was, now Object) error
	// Cleared is called when everything under root is deleted; "": everything.
	Cleared(b Batch, root Path) error
	// Finish is called last in each batch of entries.
	Finish(b Batch, stateHash [sha256.Size]byte) error
}

// Batch is what is about to be written to the store. Its reads see its writes. All errors are
// those of the store.
type Batch struct{ w *writes }

// Row returns a copy of the value of a key, and whether there is one.
func (b Batch) Row(k []byte) ([]byte, bool, error) { return readCopy(b.w, k) }

// Rows returns an iterator over [start, end), which the caller closes. It makes later writes to
// the batch slower.
func (b Batch) Rows(start, end []byte) (*pebble.Iterator, error) { return b.w.newIter(start, end) }

// Set writes a row. The caller must not change k and v afterwards.
func (b Batch) Set(k, v []byte) error { return b.w.set(k, v) }

// Delete deletes a row. The caller must not change k afterwards.
func (b Batch) Delete(k []byte) error { return b.w.delete(k) }

// DeleteRange deletes the rows of [start, end).
func (b Batch) DeleteRange(start, end []byte) error { return b.w.deleteRange(start, end) }

// SetDeriver makes d the Deriver. Call it before the machine is used. Errors are ErrClosed and
// those of Adopt.
func (f *FSM) SetDeriver(d Deriver) error {
	f.deriver = d
	return f.Derive(func(v *View, b Batch) error { return d.Adopt(b, v.StateHash()) })
}

// Derive calls write between two entries, with the current state, and stores the derived rows that
// it has written. Entries wait meanwhile, so write must be short. Errors are those of View, of
// write and of the store; nothing is stored then.
func (f *FSM) Derive(write func(*View, Batch) error) error {
	f.writing <- struct{}{}
	defer func() { <-f.writing }()
	v, err := f.View()
	if err != nil {
		return err
	}
	defer v.Close()
	return f.storeDerived(v.handle.DB(), func(b Batch) error { return write(v, b) })
}

func (f *FSM) storeDerived(db *pebble.DB, write func(Batch) error) error {
	w := f.writes.begin(db)
	defer w.close()
	if err := write(Batch{w}); err != nil {
		return err
	}
	err := w.commit()
	f.mu.Lock()
	f.shared = nil // the next View has the same entry, but must see these rows
	f.mu.Unlock()
	return err
}

// adopt passes a received state to the Deriver.
func (f *FSM) adopt(db *pebble.DB, m *meta) error {
	if f.deriver == nil {
		return nil
	}
	return f.storeDerived(db, func(b Batch) error { return f.deriver.Adopt(b, m.StateHash) })
}

func (a *applier) beginDerived() {
	if a.deriver != nil {
		a.deriver.Begin()
	}
}

func (a *applier) derive(p Path, was, now *Object) error {
	if a.deriver == nil {
		return nil
	}
	return a.deriver.Changed(Batch{a.writes}, p, *was, *now)
}

func (a *applier) clearDerived(root Path) error {
	if a.deriver == nil {
		return nil
	}
	return a.deriver.Cleared(Batch{a.writes}, root)
}

func (a *applier) finishDerived() error {
	if a.deriver == nil {
		return nil
	}
	return a.deriver.Finish(Batch{a.writes}, a.meta.StateHash)
}

// Deriver returns who keeps the derived rows of v; nil: nobody, so they must not be used.
func (v *View) Deriver() Deriver {
	if v.fsm == nil {
		return nil
	}
	return v.fsm.deriver
}

// Row returns a copy of a derived row, and whether there is one.
func (v *View) Row(k []byte) ([]byte, bool, error) { return v.read(k) }

// Rows returns an iterator over the derived rows of [start, end). The caller spends the work of
// reading them, and closes it before v.
func (v *View) Rows(start, end []byte) (*pebble.Iterator, error) {
	return v.snap.NewIter(&pebble.IterOptions{LowerBound: start, UpperBound: end})
}

// DiskBytes estimates the size of the rows of [start, end), without those that are only in memory.
func (v *View) DiskBytes(start, end []byte) (uint64, error) {
	return v.handle.DB().EstimateDiskUsage(start, end)
}

// ObjectPrefix returns how the keys of the objects begin, if l is about list. It is for a reader that
// jumps through them with Rows. A Position follows it.
func (l *ListInfo) ObjectPrefix(list Path) []byte { return keyAt(spaceOf(list), list, l.begun) }

// AppendKey appends p so that bytes sort in the order of a list: 8 for the time, then the id.
func (p Position) AppendKey(b []byte) []byte { return append(appendTime(b, p.LastModified), p.ID...) }

// ObjectAt decodes the object of list at which it stands. Its bytes are valid until it moves.
// Errors are those of Scan.
func (v *View) ObjectAt(list Path, it *pebble.Iterator, o *Object) error {
	if err := scanned(o, list, it, true); err != nil {
		return err
	}
	return errors.Join(v.addReaders(o), v.work.spendRow(len(o.Data)+len(o.ACL)))
}

// Changes returns the staged objects of a list, for a reader that finds the others in the state
// below. They must not be changed; a zero Object is gone without a tombstone. cleared says that no
// object of the state below counts. Like Scan, it pins what it returns.
func (o *Overlay) Changes(list Path) (staged map[Path]*Object, cleared bool) {
	staged = map[Path]*Object{}
	for p, n := range o.objects {
		if p.List() == list {
			o.pin(p, n)
			staged[p] = n
		}
	}
	return staged, o.dropped(list)
}
