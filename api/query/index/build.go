package index

import (
	"bytes"
	"errors"
	"slices"

	"quinto/fsm"
)

// worker works in the background, in short steps. It holds neither a view nor a lock between two
// of them, so anything can happen there.
type worker struct {
	*Manager
	role int
	// rest is called after each step. idle says that nobody writes. An error ends the work.
	rest func() (idle bool, err error)

	idle     bool
	began    uint64   // the epoch in which the task began
	surveyed fsm.Path // where the survey goes on; "": none is running
	checked  fsm.Path // the last list that was checked
}

var (
	errGone   = errors.New("the index is gone")
	errNoRoom = errors.New("the disk has less than twice quinto.min_free_bytes free")
)

const (
	idleSteps    = 8  // a step is so many times longer without writers
	bulkSteps    = 4  // and so many times shorter with them, for work that can wait
	stepsPerTurn = 64 // then it is the turn of the next list
)

// round gives each waiting list one turn.
func (w *worker) round() error {
	q := &w.queues[w.role]
	if w.role == bulk {
		if err := w.surveySome(); err != nil {
			return err
		}
	}
	for range q.len() {
		w.began = w.epoch.Load()
		t := q.pop()
		more, err := w.turn(t)
		if more || err != nil {
			w.ask(w.role, t.list)
		}
		if err != nil && !errors.Is(err, errGone) {
			q.signal()
			return err
		}
	}
	return nil
}

// budget returns the work of a step, in rows.
func (w *worker) budget() int {
	if w.idle {
		return idleSteps * w.sizes.step
	}
	if w.role == bulk {
		return max(1, w.sizes.step/bulkSteps)
	}
	return w.sizes.step
}

func (w *worker) pause(err error) error {
	if err == nil {
		w.idle, err = w.rest()
	}
	return err
}

// read is a step that only reads. Apply goes on meanwhile.
func (w *worker) read(step func(*fsm.View) error) error {
	v, err := w.state.View()
	if err == nil {
		err = step(v)
		v.Close()
	}
	return w.pause(err)
}

// write is a step between two entries of the log.
func (w *worker) write(step func(*fsm.View, fsm.Batch) error) error {
	return w.pause(w.state.Derive(func(v *fsm.View, b fsm.Batch) error {
		if w.began != w.epoch.Load() {
			return errGone
		}
		err := errors.Join(step(v, b), w.writeCounts(b))
		if err != nil {
			clear(w.catalogs) // they may have changes that are not stored
		}
		return err
	}))
}

// change is a step that changes an index. step gets the index as it is now, and must not keep it.
// The error is errGone if it no longer exists.
func (w *worker) change(x *index, step func(now *index, v *fsm.View, b fsm.Batch) error) error {
	return w.write(func(v *fsm.View, b fsm.Batch) error {
		c, now, err := w.current(b, x)
		if err != nil {
			return err
		}
		return errors.Join(step(now, v, b), w.save(b, x.list, c))
	})
}

func (w *worker) current(b fsm.Batch, x *index) (catalog, *index, error) {
	c, err := w.catalog(b, x.list)
	now := c.find(func(other *index) bool { return other.Number == x.Number })
	if err == nil && now == nil {
		err = errGone
	}
	return c, now, err
}

// surveySome looks at some lists of the state, and queues those that have or want indexes.
func (w *worker) surveySome() error {
	if w.surveyed == "" && !w.resurvey.Swap(false) {
		return nil
	}
	w.surveyed = max(w.surveyed, "/")
	w.queues[bulk].signal()
	if w.queues[bulk].len() > maxQueued/2 {
		return nil
	}
	return w.read(func(v *fsm.View) (failed error) {
		left, next := w.sizes.step, fsm.Path("")
		err := v.ListsFrom(w.surveyed, func(list fsm.Path, _ fsm.ListInfo) bool {
			if left--; left < 0 {
				next = list
				return false
			}
			var defs []Def
			if defs, failed = DeclaredFor(v, list); defs != nil || w.lists.has(list) {
				w.ask(bulk, list)
			}
			return failed == nil
		})
		if err = errors.Join(err, failed); err == nil {
			w.surveyed = next
		}
		return err
	})
}

// DeclaredFor returns the indexes that are declared for a list. Errors are those of r.
func DeclaredFor(r fsm.Reader, list fsm.Path) ([]Def, error) {
	if !isRecords(list) {
		return nil, nil
	}
	collection, err := r.Get(list.List())
	return Declared(collection.Data), err
}

// turn does some work on the indexes of a list, and reports whether more is left.
func (w *worker) turn(t task) (more bool, err error) {
	var c catalog // copies, which only say what to work on
	err = w.write(func(v *fsm.View, b fsm.Batch) error {
		if w.role == bulk {
			if err := w.follow(v, b, t); err != nil {
				return err
			}
		}
		now, err := w.catalog(b, t.list)
		for _, x := range now {
			c = append(c, new(*x))
		}
		return err
	})
	text := c.find((*index).isText)
	values := c.find(func(x *index) bool { return (!x.Ready || x.Behind) && !x.isText() })
	switch {
	case err != nil, text == nil && values == nil, w.role == fresh && (text == nil || !text.Ready):
		return false, err
	case !w.hasRoom():
		return true, errNoRoom
	case w.role == fresh:
		return w.catchUp(text)
	case c.behind():
		return true, w.workOff(t.list)
	case values != nil:
		return true, w.buildValues(values)
	case !text.Ready:
		_, err = w.extend(text, w.sizes.segment)
		return true, err
	}
	return w.tidy(text)
}

// follow makes the catalog of a list agree with its declarations.
func (w *worker) follow(v *fsm.View, b fsm.Batch, t task) error {
	if isHistory(t.list) {
		l, err := v.List(t.list)
		if i := slices.IndexFunc(historyIndexes, func(d Def) bool { return d.Name == t.want }); i >= 0 && l.Count > 0 {
			return w.add(v, b, t.list, historyIndexes[i])
		}
		return err
	}
	defs, errDefs := DeclaredFor(v, t.list)
	c, err := w.catalog(b, t.list)
	err = errors.Join(err, errDefs)
	for _, d := range defs {
		if err == nil {
			err = w.add(v, b, t.list, d)
		}
	}
	for _, x := range c {
		if err == nil && !slices.ContainsFunc(defs, x.is) {
			err = w.drop(b, x)
		}
	}
	return err
}

// large is an object that takes too long to read while Apply waits, and its tuples.
type large struct {
	fsm.Object
	tuples []tuple
	read   bool
}

// buildValues moves the cursor of an index for one turn.
func (w *worker) buildValues(x *index) (err error) {
	var next large
	for i := 0; i < stepsPerTurn && !x.Ready && !x.Behind && err == nil; i++ {
		if next.Exists() && !next.read {
			next.tuples, next.read = x.tuples(&next.Object), true
		}
		err = w.change(x, func(now *index, v *fsm.View, b fsm.Batch) (err error) {
			if x.Behind = now.Behind; !x.Behind {
				err = w.advance(now, v, b, &next)
			}
			x.Ready = now.Ready
			return err
		})
	}
	return err
}

// advance writes the rows of the next objects behind the cursor. It stops before a large one that
// is not next, and copies it there.
func (w *worker) advance(x *index, v *fsm.View, b fsm.Batch, next *large) (failed error) {
	bounds := fsm.ScanOptions{Tombstones: true, Borrow: true} // tombstones too, or a step could read millions
	if x.Cursor != nil {
		bounds.Start = &fsm.Position{LastModified: readMoment(x.Cursor).time(), ID: string(x.Cursor[timeBytes:]) + "\x00"}
	}
	left, before := w.budget(), x.Built
	err := v.Scan(x.list, bounds, func(o *fsm.Object) bool {
		var tuples []tuple
		switch search := x.searchWork(o); {
		case o.Deleted:
		case search <= w.sizes.step:
			tuples, left = x.tuples(o), left-search
		case next.Revision == o.Revision && next.Path == o.Path:
			tuples = next.tuples
		default:
			*next, left = large{Object: *o}, 0
			next.Data = bytes.Clone(o.Data)
			return false
		}
		var work int
		x.Cursor = placeOf(o)
		work, failed = w.writeRows(b, x, x.Cursor, tuples, +1)
		left -= max(1, work)
		x.Built++
		return left > 0 && failed == nil
	})
	w.built.Add(uint64(x.Built - before))
	if left > 0 {
		x.Ready, x.Cursor = true, nil
	}
	return errors.Join(err, failed)
}
