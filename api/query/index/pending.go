package index

import (
	"bytes"
	"errors"
	"slices"

	"quinto/fsm"
)

// All collections share Apply, so a transaction gets only a small budget for indexes of values.
// For a version that does not fit, Apply writes one pending row. It says: at this place of the list,
// the indexes have the rows of the version in this row, or none if it is empty, whatever the list has
// there now. The indexes are then Behind, until a worker has worked off all such rows. Meanwhile no
// cursor moves.

// pendingKey returns the key of the row for a place. No index has the number 0.
func pendingKey(list fsm.Path, place []byte) []byte {
	return append(append(listKey(spaceRows, list), 0), place...)
}

// encodePending returns what indexes need of an object: what it refers to, NUL, and its data.
func encodePending(o *fsm.Object) []byte {
	var target fsm.Path
	if o.Of != nil {
		target = o.Of.Path
	}
	return slices.Concat([]byte(target), []byte{0}, o.Data)
}

func decodePending(at fsm.Path, v []byte) *fsm.Object {
	target, data, _ := bytes.Cut(v, []byte{0})
	return &fsm.Object{Path: at, Data: data, Of: &fsm.Ref{Path: fsm.Path(target)}}
}

func (c catalog) behind() bool { return c.find(func(x *index) bool { return x.Behind }) != nil }

func (k *Manager) setBehind(b fsm.Batch, list fsm.Path, c catalog, behind bool) error {
	for _, x := range c {
		x.Behind = behind && !x.isText()
	}
	return k.save(b, list, c)
}

// postpone leaves it to a worker to add (+1) or remove (-1) the rows of an object.
func (k *Manager) postpone(b fsm.Batch, c catalog, o *fsm.Object, by int64) error {
	var held []byte
	if by < 0 {
		held = encodePending(o)
	}
	list := o.Path.List()
	err := b.Set(pendingKey(list, placeOf(o)), held)
	if !c.behind() {
		k.overloads.Add(1)
		k.ask(bulk, list)
		err = errors.Join(err, k.setBehind(b, list, c, true))
	}
	return err
}

// objectAt returns the live object at a place; zero: there is none.
func objectAt(v *fsm.View, list fsm.Path, place []byte) (fsm.Object, error) {
	o, err := v.Get(list.Child(string(place[timeBytes:])))
	if err != nil || !o.Exists() || momentOf(o.LastModified) != readMoment(place) {
		return fsm.Object{}, err
	}
	return o, nil
}

// move is the work for one pending row. Reading a large object takes long, so it is prepared while
// Apply goes on.
type move struct {
	place, held []byte
	revision    fsm.Revision       // of the object at the place; 0: there is none
	out, in     map[uint64][]tuple // by the number of the index
}

// workOff works off the pending rows of a list for one turn.
func (w *worker) workOff(list fsm.Path) (err error) {
	var from []byte
	for i, end := 0, false; i < stepsPerTurn && !end && err == nil; i++ {
		var moves []move
		err = w.read(func(v *fsm.View) (err error) {
			moves, end, err = w.prepare(v, list, from)
			return err
		})
		if err == nil {
			err = w.write(func(v *fsm.View, b fsm.Batch) error { return w.finishMoves(v, b, list, moves, end) })
		}
		if len(moves) > 0 {
			from = append(moves[len(moves)-1].place, 0)
		}
	}
	return err
}

// prepare returns the moves for one step, from a place on. end says that no more follow.
func (w *worker) prepare(v *fsm.View, list fsm.Path, from []byte) (moves []move, end bool, err error) {
	c, failed := readCatalog(v, list)
	prefix, left := pendingKey(list, nil), w.budget()
	err = eachRow(v, pendingKey(list, from), after(prefix), func(k, held []byte) bool {
		m := move{place: bytes.Clone(k[len(prefix):]), held: bytes.Clone(held), out: map[uint64][]tuple{}, in: map[uint64][]tuple{}}
		now, err := objectAt(v, list, m.place)
		m.revision, failed = now.Revision, errors.Join(failed, err)
		was := decodePending(list.Child(string(m.place[timeBytes:])), m.held)
		for _, x := range c {
			if x.isText() || !x.covers(m.place) {
				continue
			}
			if len(held) > 0 {
				m.out[x.Number] = x.tuples(was)
			}
			if now.Exists() {
				m.in[x.Number] = x.tuples(&now)
			}
			left -= x.searchWork(was) + x.searchWork(&now) + len(m.out[x.Number]) + len(m.in[x.Number])
		}
		moves, left = append(moves, m), left-1
		return left > 0 && failed == nil
	})
	return moves, left > 0, errors.Join(err, failed)
}

// finishMoves writes the moves whose places have not changed since they were prepared.
func (w *worker) finishMoves(v *fsm.View, b fsm.Batch, list fsm.Path, moves []move, end bool) error {
	c, err := w.catalog(b, list)
	for _, m := range moves {
		held, found, errRow := b.Row(pendingKey(list, m.place))
		now, errNow := objectAt(v, list, m.place)
		if err = errors.Join(err, errRow, errNow); err != nil {
			return err
		}
		if !found || now.Revision != m.revision || !bytes.Equal(held, m.held) {
			continue
		}
		for _, x := range c {
			_, errOut := w.writeRows(b, x, m.place, m.out[x.Number], -1)
			_, errIn := w.writeRows(b, x, m.place, m.in[x.Number], +1)
			err = errors.Join(err, errOut, errIn)
		}
		err = errors.Join(err, b.Delete(pendingKey(list, m.place)))
	}
	if err != nil || !end || !c.behind() {
		return err
	}
	prefix := pendingKey(list, nil)
	if left, err := countRows(b, prefix, after(prefix), 1); left > 0 || err != nil {
		return err
	}
	return w.setBehind(b, list, c, false)
}

// loadPending makes the objects at pending places candidates of every query, like those that a
// batch has written. If there are too many, the indexes of values are not used.
func (r *Reader) loadPending() error {
	prefix := pendingKey(r.list, nil)
	var places [][]byte
	err := eachRow(r.view, prefix, after(prefix), func(k, _ []byte) bool {
		places = append(places, bytes.Clone(k[len(prefix):]))
		return len(places) <= r.sizes.pending
	})
	if err != nil || len(places) > r.sizes.pending {
		r.ready = slices.DeleteFunc(r.ready, func(x *index) bool { return x.Behind })
		return err
	}
	if r.staged == nil {
		r.staged = map[fsm.Path]*fsm.Object{}
	}
	for _, place := range places {
		o, err := objectAt(r.view, r.list, place)
		if err != nil {
			return err
		}
		if o.Exists() && r.staged[o.Path] == nil {
			r.staged[o.Path] = &o
		}
	}
	return nil
}
