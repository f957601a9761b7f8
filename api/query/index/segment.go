package index

import (
	"bytes"
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"quinto/api/query/words"
	"quinto/fsm"
)

// A text index divides its list by time into segments. A segment has one row for each word, with
// the times of the records that have it. Segments are never changed, only replaced by new ones
// that are made from the records. Apply merely marks the times at which they are out of date.
// Records behind the last segment, the tail, are candidates for every search.

// segment is a row of partSegments. It begins right after the one before it. Postings of earlier
// times may be left in it, and do not count.
type segment struct {
	first, last   moment
	number        uint64
	records, cost int
	shared        int // times under sharedTime
}

func (s *segment) encode() []byte {
	b := binary.AppendUvarint(nil, s.number)
	for _, n := range []int{s.records, s.cost, s.shared} {
		b = binary.AppendUvarint(b, uint64(n))
	}
	return b
}

// takeNumber removes a number from the beginning of b. After a damaged one, b is empty.
func takeNumber(b *[]byte) uint64 {
	n, size := binary.Uvarint(*b)
	if size <= 0 {
		size = len(*b)
	}
	*b = (*b)[size:]
	return n
}

// segments returns the segments of x, the oldest first, and where its tail begins.
func (x *index) segments(r rows) (all []segment, tail moment, err error) {
	prefix := x.key(partSegments)
	err = eachRow(r, prefix, after(prefix), func(k, v []byte) bool {
		s := segment{tail, readMoment(k[len(prefix):]), takeNumber(&v), int(takeNumber(&v)), int(takeNumber(&v)), int(takeNumber(&v))}
		all, tail = append(all, s), s.last+1
		return true
	})
	return all, tail, err
}

func (x *index) wordKey(segment uint64, word string) []byte {
	return append(binary.BigEndian.AppendUint64(x.key(partWords), segment), word...)
}

// sharedTime is the word under which a segment has the times of more than one object. Clients can
// cause that by setting last_modified. Such records are candidates for every search.
const sharedTime = ""

// postings are the times of a word, each as the distance from the one before, with the weight of
// the word in that record.
type postings struct {
	bytes []byte
	last  moment
}

// epochMoment is where the distances begin, so that the first one is short too.
const epochMoment moment = 1 << 63

func (p *postings) add(at moment, weight int64) {
	p.bytes = binary.AppendUvarint(binary.AppendUvarint(p.bytes, uint64(at-p.last)), uint64(weight))
	p.last = at
}

func eachPosting(v []byte, f func(at moment, weight int64)) {
	for at := epochMoment; len(v) > 0; {
		at += moment(takeNumber(&v))
		f(at, int64(takeNumber(&v)))
	}
}

// The cost of a segment bounds the memory and the time to make it. A posting costs 1.
const (
	costOfWord   = 8
	costOfRecord = 8
	bytesPerCost = 256 // of a record
	costPerRow   = 16  // takes as long as writing a row
)

// draft is a segment that is being made.
type draft struct {
	segment
	x        *index
	fields   *words.Fields
	words    map[string]*postings
	next     moment       // the first time that is not read
	revision fsm.Revision // of the state when reading began
}

func (d *draft) post(word []byte, at moment, weight int64) {
	p := d.words[string(word)]
	if p == nil {
		p = &postings{last: epochMoment}
		d.words[string(word)] = p
		d.cost += costOfWord
	}
	p.add(at, weight)
	d.cost++
}

// readSome reads the next records, until the draft has this cost.
func (d *draft) readSome(v *fsm.View, cost int) error {
	bounds := fsm.ScanOptions{Tombstones: true, Borrow: true,
		Start: &fsm.Position{LastModified: d.next.time()}, End: &fsm.Position{LastModified: (d.last + 1).time()}}
	ended := true
	err := v.Scan(d.x.list, bounds, func(o *fsm.Object) bool {
		at := momentOf(o.LastModified)
		if at < d.next {
			d.post([]byte(sharedTime), at, 0)
			d.shared++
		}
		if ended = at >= d.next && d.cost < cost; !ended {
			return false
		}
		d.next, d.records, d.cost = at+1, d.records+1, d.cost+costOfRecord+len(o.Data)/bytesPerCost
		d.fields.Weights(o.Data, func(word []byte, weight int) { d.post(word, at, int64(weight)) })
		return true
	})
	if ended {
		d.next = d.last + 1
	}
	return err
}

// extend makes a segment of the tail, or of as much of it as has this cost.
func (w *worker) extend(x *index, cost int) (more bool, err error) {
	var first, last moment
	err = w.change(x, func(now *index, v *fsm.View, _ fsm.Batch) error {
		l, errList := v.List(x.list)
		_, tail, err := x.segments(v)
		now.Horizon = max(now.Horizon, min(momentOf(l.Timestamp), lastMoment-1))
		first, last = tail, now.Horizon
		return errors.Join(err, errList)
	})
	if err == nil && first <= last {
		more, err = w.renew(x, first, last, cost)
	}
	if err != nil || more || x.Ready {
		return more, err
	}
	defer w.ask(fresh, x.list)
	return false, w.change(x, func(now *index, _ *fsm.View, _ fsm.Batch) error {
		now.Ready = true
		return nil
	})
}

// renew replaces the segments from first to last by one. If that would cost more, the new one ends
// earlier, and renew says so. The horizon must not be before last: then whatever changes while
// the records are read gets a mark.
func (w *worker) renew(x *index, first, last moment, cost int) (more bool, err error) {
	d := &draft{segment: segment{first: first, last: last}, next: first, x: x, fields: words.NewFields(x.Text), words: map[string]*postings{}}
	err = w.change(x, func(now *index, v *fsm.View, b fsm.Batch) (err error) {
		d.revision = v.Revision()
		d.number, err = nextSerial(b)
		now.Loose[w.role] = append(now.Loose[w.role], d.number)
		return err
	})
	for err == nil && d.next <= last && d.cost < cost {
		err = w.read(func(v *fsm.View) error { return d.readSome(v, min(cost, d.cost+costPerRow*w.budget())) })
	}
	d.last = d.next - 1
	w.built.Add(uint64(d.records))
	for _, step := range []func(*draft) error{w.store, w.publish, w.unmark} {
		if err == nil {
			err = step(d)
		}
	}
	if err == nil {
		err = w.sweep(x)
	}
	return d.last < last, err
}

// store writes the postings of a draft.
func (w *worker) store(d *draft) (err error) {
	for all := slices.Sorted(maps.Keys(d.words)); len(all) > 0 && err == nil; {
		err = w.change(d.x, func(_ *index, _ *fsm.View, b fsm.Batch) (err error) {
			for left := 2 * w.budget(); left > 0 && len(all) > 0 && err == nil; all = all[1:] { // rows in order are cheap
				v := d.words[all[0]].bytes
				left -= 1 + len(v)/dataBytesPerRow
				err = b.Set(d.x.wordKey(d.number, all[0]), v)
			}
			return err
		})
	}
	return err
}

// publish puts a draft in the place of the segments that it covers.
func (w *worker) publish(d *draft) error {
	return w.change(d.x, func(now *index, v *fsm.View, b fsm.Batch) error {
		all, _, err := now.segments(v)
		loose := slices.DeleteFunc(now.Loose[w.role], func(n uint64) bool { return n == d.number })
		for _, s := range all {
			if s.last >= d.first && s.last <= d.last {
				loose = append(loose, s.number)
				err = errors.Join(err, b.Delete(s.last.key(now.key(partSegments))))
			}
		}
		now.Loose[w.role] = loose
		now.Built += int64(d.records)
		return errors.Join(err, b.Set(d.last.key(now.key(partSegments)), d.encode()))
	})
}

// unmark deletes the marks of changes that a draft has seen. A mark too many only costs time.
func (w *worker) unmark(d *draft) error {
	seen := func(v []byte) bool { return fsm.Revision(binary.BigEndian.Uint64(v)) <= d.revision }
	for _, part := range []byte{partGone, partLate} {
		if err := w.erase(d.x, d.first.key(d.x.key(part)), (d.last + 1).key(d.x.key(part)), seen); err != nil {
			return err
		}
	}
	return nil
}

// sweep deletes the postings of the worker's loose segments, also those from before a crash.
func (w *worker) sweep(x *index) error {
	var loose []uint64
	err := w.change(x, func(now *index, _ *fsm.View, _ fsm.Batch) error {
		loose = slices.Clone(now.Loose[w.role])
		return nil
	})
	for i := 0; i < len(loose) && err == nil; i++ {
		err = w.erase(x, x.wordKey(loose[i], ""), x.wordKey(loose[i]+1, ""), func([]byte) bool { return true })
	}
	if err != nil || len(loose) == 0 {
		return err
	}
	return w.change(x, func(now *index, _ *fsm.View, _ fsm.Batch) error {
		now.Loose[w.role] = nil
		return nil
	})
}

// erase deletes the rows of [start, end) whose value is done. It deletes them one by one, because
// many deleted ranges would slow down every read of the store.
func (w *worker) erase(x *index, start, end []byte, done func(v []byte) bool) (err error) {
	for start != nil && err == nil {
		err = w.change(x, func(_ *index, v *fsm.View, b fsm.Batch) (failed error) {
			from, left := start, 2*w.budget()
			start = nil
			err := eachRow(v, from, end, func(k, v []byte) bool {
				if left--; left < 0 {
					start = bytes.Clone(k)
				} else if done(v) {
					failed = b.Delete(bytes.Clone(k))
				}
				return start == nil && failed == nil
			})
			return errors.Join(err, failed)
		})
	}
	return err
}
