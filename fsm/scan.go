package fsm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// Scan implements Reader.
func (v *View) Scan(list Path, o ScanOptions, f func(*Object) bool) error {
	number, err := v.number(list)
	if err != nil {
		return err
	}
	s := scan{view: v, list: list, options: &o, start: keyAt(spaceOf(list), list, number)}
	s.end = prefixEnd(s.start)
	if o.Start != nil {
		s.start = objectKey(list, number, o.Start.LastModified, o.Start.ID)
	}
	if o.End != nil {
		s.end = objectKey(list, number, o.End.LastModified, o.End.ID)
	}
	more := true
	pass := func(obj *Object) bool {
		err = v.addReaders(obj)
		more = err == nil && f(obj)
		return more
	}
	skipped, failed := s.read(v.work, pass, func() bool { return o.Parallel != nil && v.work.spare() > 0 })
	if failed == nil && more && s.start != nil {
		failed = s.inParts(number, pass, &skipped)
	}
	if o.Skipped != nil {
		*o.Skipped += skipped
	}
	return errors.Join(err, failed)
}

// scan is a range of the rows of a list.
type scan struct {
	view       *View
	list       Path
	options    *ScanOptions
	start, end []byte // of what is left; nil: nothing is
}

// partRows is about how many rows one goroutine reads of a parallel scan: a few ms of work. A scan
// only becomes parallel after so many.
const partRows = 8192

// read calls f for the objects, until f returns false. After each partRows it asks pause, and leaves
// the rest in s if that returns true. It returns how many rows Keep has refused.
func (s *scan) read(work *Work, f func(*Object) bool, pause func() bool) (skipped int, err error) {
	start, end, o := s.start, s.end, s.options
	if s.start, s.end = nil, nil; bytes.Compare(start, end) >= 0 {
		return 0, nil
	}
	it, err := s.view.source().newIter(start, end)
	if err != nil {
		return 0, err
	}
	first, next := it.First, it.Next
	if o.Reverse {
		first, next = it.Last, it.Prev
	}
	var obj Object
	for ok, rows := first(), 1; ok && err == nil; ok, rows = next(), rows+1 {
		if rows%partRows == 0 && pause() {
			if s.start, s.end = bytes.Clone(it.Key()), end; o.Reverse {
				s.start, s.end = start, append(s.start, 0)
			}
			break
		}
		if err = work.spendRow(len(it.Value())); err == nil && o.Keep != nil && !o.Keep(it.Value()) {
			skipped++
			continue
		}
		if err == nil {
			err = scanned(&obj, s.list, it, o.Borrow)
		}
		if err != nil || (o.Tombstones || !obj.Deleted) && !f(&obj) {
			break
		}
	}
	return skipped, errors.Join(err, it.Close())
}

func scanned(o *Object, list Path, it *pebble.Iterator, borrow bool) error {
	t, id, ok := splitObjectKey(it.Key(), list)
	if !ok {
		return fmt.Errorf("%w: key in list %s", ErrCorrupt, list)
	}
	*o = Object{Path: Path(string(list) + "/" + string(id)), LastModified: t}
	row := it.Value()
	if !borrow {
		row = bytes.Clone(row)
	}
	return decodeObject(row, o)
}

// split returns the keys at which the parts of s begin, and its end. The parts have equal spans of
// time. If the objects are not spread like that, fewer processors have work.
func (s *scan) split(number Revision) ([][]byte, error) {
	l, err := s.view.List(s.list)
	if err != nil {
		return nil, err
	}
	it, err := s.view.source().newIter(s.start, s.end)
	if err != nil {
		return nil, err
	}
	var times [2]Timestamp
	for i, found := range []func() bool{it.First, it.Last} {
		if found() {
			times[i], _, _ = splitObjectKey(it.Key(), s.list) // read reports a wrong key
		}
	}
	span, keys := uint64(times[1]-times[0]), [][]byte{s.start}
	width := span/uint64((l.Count+l.Tombstones)/partRows+1) + 1
	for i := uint64(1); width > 0 && i <= span/width; i++ {
		keys = append(keys, objectKey(s.list, number, times[0]+Timestamp(i*width), ""))
	}
	return append(keys, s.end), it.Close()
}

// inParts reads s in several goroutines, as long as there are spare processors. It calls f in the
// order of s, in its own goroutine, for the objects that they keep.
func (s *scan) inParts(number Revision, f func(*Object) bool, skipped *int) error {
	keys, err := s.split(number)
	if err != nil {
		return err
	}
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(s.view.work.ctx)
	defer cancel()
	var begun []*scanPart
	for len(keys) > 1 || len(begun) > 0 {
		for most := 1 + s.view.work.spare(); len(keys) > 1 && len(begun) < most; {
			p := &scanPart{scan: *s, out: make(chan scanResult, resultsAhead)}
			if n := len(keys); s.options.Reverse {
				p.start, p.end, keys = keys[n-2], keys[n-1], keys[:n-1]
			} else {
				p.start, p.end, keys = keys[0], keys[1], keys[1:]
			}
			begun = append(begun, p)
			running.Go(func() { p.run(ctx) })
		}
		for r := range begun[0].out {
			*skipped += r.skipped
			if err := s.view.work.Spend(workStep); err != nil {
				return err
			}
			for i := range r.objects {
				if !f(&r.objects[i]) {
					return nil
				}
			}
		}
		if err := begun[0].err; err != nil {
			return err
		}
		begun = begun[1:]
	}
	return nil
}

// A part hands over what it has after resultSteps of work, or as many bytes of objects: 1 MiB. It waits
// once resultsAhead are not taken. So it holds little memory, and rests soon after its request has to.
const resultSteps, resultsAhead = 16, 8

// scanPart is what one goroutine reads of a parallel scan.
type scanPart struct {
	scan
	out   chan scanResult
	err   error // set before out is closed
	next  scanResult
	steps int
}

type scanResult struct {
	objects        []Object
	bytes, skipped int
}

func (p *scanPart) run(ctx context.Context) {
	defer close(p.out)
	defer func() {
		if r := recover(); r != nil { // as for the goroutine of the request
			p.err = fmt.Errorf("panic in a scan: %v", r)
		}
	}()
	borrowing := *p.options
	borrowing.Borrow, p.options = true, &borrowing
	work := &Work{ctx: ctx, Yielder: p}
	keep := p.options.Parallel(work)
	skipped, err := p.read(work, func(o *Object) bool {
		if !keep(o) {
			p.next.skipped++
			return true
		}
		o.Data, o.ACL = bytes.Clone(o.Data), bytes.Clone(o.ACL)
		p.next.objects, p.next.bytes = append(p.next.objects, *o), p.next.bytes+len(o.Data)+len(o.ACL)
		return true
	}, func() bool { return false })
	p.next.skipped += skipped
	if p.err = errors.Join(err, work.Spend(0)); p.err == nil { // without time left, keep misses objects
		p.err = p.send(ctx)
	}
}

// Yield implements Work.Yielder.
func (p *scanPart) Yield(ctx context.Context) error {
	if p.steps++; p.steps%resultSteps != 0 && p.next.bytes < resultSteps*workStep {
		return nil
	}
	return p.send(ctx)
}

func (p *scanPart) send(ctx context.Context) error {
	select {
	case p.out <- p.next:
		p.next = scanResult{}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrTimeOver, ctx.Err())
	}
}
