package index

import (
	"errors"

	"quinto/fsm"
)

const (
	// mergeFactor is how many times larger a merge makes the segment of each of its records, at
	// least. So a record is read only a few times before its segment is full.
	mergeFactor = 8
	// A segment is renewed when one in so many of its records is gone.
	goneShare = 4
)

// catchUp makes a segment of the newest records, if there are enough of them.
func (w *worker) catchUp(x *index) (more bool, err error) {
	var waiting int
	var marked bool
	err = w.read(func(v *fsm.View) error {
		all, tail, errSegments := x.segments(v)
		part, errMarks := w.manyMarks(v, x, all)
		marked = part != 0
		bounds := fsm.ScanOptions{Tombstones: true, Borrow: true, Start: &fsm.Position{LastModified: tail.time()}}
		return errors.Join(errSegments, errMarks, v.Scan(x.list, bounds, func(o *fsm.Object) bool {
			waiting += 1 + len(o.Data)/dataBytesPerRow
			return waiting < w.sizes.tail
		}))
	})
	if err == nil && waiting >= w.sizes.tail {
		more, err = w.extend(x, w.sizes.segment/mergeFactor) // small, as other lists wait
	}
	if marked || waiting >= w.sizes.tail {
		w.ask(bulk, x.list)
	}
	return more, err
}

// manyMarks returns the part that has got so many marks since the last look that another one pays
// off, or 0. Each search reads every late record, but only those gone records that it finds.
func (w *worker) manyMarks(v *fsm.View, x *index, all []segment) (part byte, err error) {
	records := 0
	for _, s := range all {
		records += s.records
	}
	late, errLate := readCount(v, x.key(partCounts, []byte{partLate}))
	gone, errGone := readCount(v, x.key(partCounts, []byte{partGone}))
	switch {
	case int(late) >= w.sizes.marks:
		part = partLate
	case int(gone) >= max(w.sizes.marks, records/goneShare/goneShare):
		part = partGone
	}
	return part, errors.Join(errLate, errGone)
}

// tidy merges some small segments, or renews one that is out of date. It reports whether there may
// be more to do.
func (w *worker) tidy(x *index) (more bool, err error) {
	var all []segment
	var part byte
	var marks int64
	err = w.read(func(v *fsm.View) (err error) {
		if all, _, err = x.segments(v); err == nil {
			part, err = w.manyMarks(v, x, all)
		}
		if err == nil {
			marks, err = readCount(v, x.key(partCounts, []byte{part}))
		}
		return err
	})
	worst := mergeable(all, w.sizes.segment)
	if worst == nil {
		worst = numberedUpTo(all, w.renewUpTo.Load())
	}
	if err == nil && worst == nil && part != 0 {
		worst, err = w.outdated(x, all, part)
	}
	switch {
	case err != nil:
		return false, err
	case worst != nil:
		_, err = w.renew(x, worst[0].first, worst[len(worst)-1].last, w.sizes.segment)
		return true, err
	case len(x.Loose[bulk]) > 0: // from before a crash
		return true, w.sweep(x)
	case part == 0:
		w.ask(fresh, x.list) // after a start, nothing else does
		return false, nil
	}
	return true, w.change(x, func(*index, *fsm.View, fsm.Batch) error {
		w.count(x.key(partCounts, []byte{part}), nil, -marks)
		return nil
	})
}

// mergeable returns neighbours that are each less than half full, and together full or much larger
// than each of them; nil: there are none.
func mergeable(all []segment, full int) []segment {
	for first := range all {
		var best []segment
		total, largest := 0, 0
		for last := first; last < len(all) && all[last].cost < full/2 && total < full; last++ {
			cost := max(1, all[last].cost)
			if total, largest = total+cost, max(largest, cost); total >= min(full, mergeFactor*largest) {
				best = all[first : last+1]
			}
		}
		if best != nil {
			return best
		}
	}
	return nil
}

// outdated returns a segment with too many marks in a part, or nil.
func (w *worker) outdated(x *index, all []segment, part byte) (found []segment, err error) {
	for i := 0; i < len(all) && found == nil && err == nil; i++ {
		s, most := all[i], 1+w.sizes.marks/len(all)
		if part == partGone {
			most = 1 + s.records/goneShare
		}
		err = w.read(func(v *fsm.View) error {
			n, err := countRows(v, s.first.key(x.key(part)), (s.last + 1).key(x.key(part)), most)
			if n == most {
				found = all[i : i+1]
			}
			return err
		})
	}
	return found, err
}
