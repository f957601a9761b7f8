package index

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"quinto/api/query/words"
	"quinto/fsm"
)

// Each check compares checkedRecords records at each of checkedPlaces places with their rows.
const (
	checkedPlaces  = 10
	checkedRecords = 10
	checkedCount   = 2000 // of a larger count it is only checked that it is larger
)

// errFault says that an index differs from its records.
var errFault = errors.New("wrong index")

// checkSome checks random places of the next lists that have indexes. An index with a fault is
// built again.
func (w *worker) checkSome(seed uint64) (err error) {
	random := rand.New(rand.NewPCG(seed, 0))
	for i := 0; i < checkedPlaces && err == nil; i++ {
		w.began = w.epoch.Load()
		var wrong *index
		err = w.read(func(v *fsm.View) (err error) {
			if w.checked, err = nextList(v, w.checked); err != nil || w.checked == "" {
				return err
			}
			from, err := someMoment(v, w.checked, random)
			if err == nil {
				wrong, err = check(v, w.checked, from, checkedRecords)
			}
			return err
		})
		if errors.Is(err, errFault) {
			w.faults.Add(1)
			w.log.Error("an index differs from its records, and is built again", "list", wrong.list, "index", wrong.Name, "error", err)
			err = w.write(func(_ *fsm.View, b fsm.Batch) error {
				if _, _, err := w.current(b, wrong); err != nil {
					return err
				}
				return w.drop(b, wrong)
			})
		}
	}
	if errors.Is(err, errGone) {
		return nil
	}
	return err
}

// nextList returns the list with indexes that follows another, going round; "": there is none.
func nextList(v *fsm.View, last fsm.Path) (next fsm.Path, err error) {
	err = eachRow(v, after(listKey(spaceCatalog, last)), []byte{spaceCatalog + 1}, func(k, _ []byte) bool {
		next = fsm.Path(k[1 : len(k)-1])
		return false
	})
	if err == nil && next == "" && last != "" {
		return nextList(v, "")
	}
	return next, err
}

// someMoment returns a time between the oldest and the newest object of a list.
func someMoment(v *fsm.View, list fsm.Path, random *rand.Rand) (at moment, err error) {
	var ends [2]moment
	for i := range ends {
		err = errors.Join(err, v.Scan(list, fsm.ScanOptions{Reverse: i == 1, Tombstones: true, Borrow: true}, func(o *fsm.Object) bool {
			ends[i] = momentOf(o.LastModified)
			return false
		}))
	}
	return ends[0] + moment(random.Uint64N(max(1, uint64(ends[1]-ends[0])))), err
}

// check compares n objects from a time on with their rows, and as many rows and counts near these
// with their objects. With errFault it returns the index.
func check(v *fsm.View, list fsm.Path, from moment, n int) (*index, error) {
	var objects []fsm.Object
	c, err := readCatalog(v, list)
	err = errors.Join(err, v.Scan(list, fsm.ScanOptions{Tombstones: true, Start: &fsm.Position{LastModified: from.time()}}, func(o *fsm.Object) bool {
		objects = append(objects, *o)
		return len(objects) < n
	}))
	if err != nil {
		return nil, err
	}
	objects = slices.DeleteFunc(objects, func(o fsm.Object) bool { return o.Deleted })
	for _, x := range c {
		if x.isText() {
			err = x.checkWords(v, objects)
		} else if !x.Behind {
			err = x.checkValues(v, objects, n)
		}
		if err != nil {
			return x, err
		}
	}
	return nil, nil
}

func (x *index) checkValues(v *fsm.View, objects []fsm.Object, n int) error {
	var values, place []byte // of the lowest row
	for i := range objects {
		o := &objects[i]
		for _, t := range x.tuples(o) {
			_, found, err := v.Row(x.key(partValues, t.values, placeOf(o)))
			if err != nil || found != x.covers(placeOf(o)) {
				return cmp.Or(err, fmt.Errorf("%w: the row of %s", errFault, o.Path.ID()))
			}
			if values == nil || bytes.Compare(t.values, values) < 0 {
				values, place = t.values, placeOf(o)
			}
		}
	}
	var failed error
	var counted []byte
	err := eachRow(v, x.key(partValues, values, place), x.key(partValues+1), func(k, lengths []byte) bool {
		r := x.split(k, lengths)
		if failed = x.checkRow(v, &r); failed == nil && x.Count && !bytes.Equal(counted, r.tuple) {
			counted, failed = bytes.Clone(r.tuple), x.checkCount(v, r.tuple)
		}
		n--
		return n > 0 && failed == nil
	})
	return errors.Join(err, failed)
}

func (x *index) checkRow(v *fsm.View, r *row) error {
	id := string(r.place[timeBytes:])
	o, err := v.Get(x.list.Child(id))
	if err == nil && !(o.Exists() && bytes.Equal(placeOf(&o), r.place) &&
		slices.ContainsFunc(x.tuples(&o), func(t tuple) bool { return bytes.Equal(t.values, r.tuple) })) {
		err = fmt.Errorf("%w: a row of %s is left behind", errFault, id)
	}
	return err
}

func (x *index) checkCount(v *fsm.View, tuple []byte) error {
	kept, errKept := readCount(v, x.key(partCounts, tuple))
	n, err := countRows(v, x.key(partValues, tuple), after(x.key(partValues, tuple)), checkedCount)
	if err = errors.Join(err, errKept); err == nil && int64(n) != min(kept, checkedCount) {
		err = fmt.Errorf("%w: a count of %d for %d rows", errFault, kept, n)
	}
	return err
}

// checkWords searches each object by one of its words.
func (x *index) checkWords(v *fsm.View, objects []fsm.Object) error {
	r := &Reader{view: v, list: x.list}
	r.info, r.err = v.List(x.list)
	fields := words.NewFields(x.Text)
	for i := 0; i < len(objects) && r.err == nil; i++ {
		var all []words.Term
		fields.Weights(objects[i].Data, func(word []byte, _ int) { all = append(all, words.Term{Text: string(word)}) })
		if len(all) == 0 {
			continue
		}
		r.first = momentOf(objects[i].LastModified)
		r.last = r.first
		if at, ok := r.search(x, all[r.first%moment(len(all)):][:1]).next(r.first); r.err == nil && (!ok || at != r.first) {
			r.err = fmt.Errorf("%w: the words of %s", errFault, objects[i].Path.ID())
		}
		r.release()
	}
	return r.err
}
