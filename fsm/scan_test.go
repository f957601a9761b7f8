package fsm

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand"
	"slices"
	"sync/atomic"
	"testing"
)

// idleNode is a Yielder whose spare processors come and go.
type idleNode struct{ asked int }

func (*idleNode) Yield(context.Context) error { return nil }

func (n *idleNode) Spare() int { n.asked++; return n.asked % 4 }

// A parallel scan finds what a plain one does, in the same order, however the times are spread.
func TestParallelScan(t *testing.T) {
	const list, rows = Path("/buckets/b/collections/c/records"), 4 * partRows
	r := rand.New(rand.NewSource(randomSeed(t)))
	for name, timeOf := range map[string]func(i int) Timestamp{
		"rising":  func(i int) Timestamp { return Timestamp(i / 3) },
		"equal":   func(int) Timestamp { return 7 },
		"extreme": func(i int) Timestamp { return []Timestamp{math.MinInt64, Timestamp(i), math.MaxInt64}[i%3] },
	} {
		n := newNode(t)
		for ids := range slices.Chunk(r.Perm(rows), partRows) {
			var w Txn
			for _, i := range ids {
				w.Ops = append(w.Ops, Op{Type: []OpType{OpPut, OpPutTombstone}[count(i%7 == 0)], Path: list.Child(fmt.Sprint(i)),
					Data: fmt.Append(nil, i), LastModified: timeOf(i), HasTime: true, Exact: true})
			}
			n.apply(w)
		}
		var parts atomic.Int64
		keep := func(o *Object) bool { return o.Revision%5 == 0 }
		parallel := func(*Work) func(*Object) bool { parts.Add(1); return keep }
		for _, o := range []ScanOptions{{}, {Reverse: true, Tombstones: true}, {Start: &Position{LastModified: 7}, End: &Position{math.MaxInt64, "2"}}} {
			for _, most := range []int{rows, rows / 10} {
				find := func(v *View, o ScanOptions) (found []string, read int) {
					o.Skipped, o.Borrow = &read, true
					must(t, v.Scan(list, o, func(o *Object) bool {
						if read++; keep(o) {
							found = append(found, o.Path.ID()+string(o.Data))
						}
						return len(found) < most
					}))
					return found, read
				}
				want, all := find(n.view(), o)
				with := o
				with.Parallel = parallel
				if got, read := find(n.view().For(&Work{ctx: t.Context(), Yielder: &idleNode{}}), with); !slices.Equal(got, want) || most == rows && read != all {
					t.Errorf("%s, %+v: %d of %d objects, want %d of %d", name, o, len(got), read, len(want), all)
				}
			}
		}
		if parts.Load() < 6 {
			t.Errorf("%s: %d parts", name, parts.Load())
		}
		ctx, cancel := context.WithCancel(t.Context())
		ends := func(*Work) func(*Object) bool { cancel(); return keep }
		err := n.view().For(&Work{ctx: ctx, Yielder: &idleNode{}}).Scan(list, ScanOptions{Parallel: ends}, func(*Object) bool { return true })
		if cancel(); !errors.Is(err, ErrTimeOver) {
			t.Errorf("%s: after the end of the request: %v", name, err)
		}
	}
}

// A batch that wrote into a list and then asked for one object read all of the list into memory.
func TestScanOfAnOverlayReadsNoMoreThanIsTaken(t *testing.T) {
	const list = Path("/buckets/b/collections/c/records")
	put := func(id int, at Timestamp) Op {
		return Op{Type: OpPut, Path: list.Child(fmt.Sprint(id)), Data: []byte("{}"), LastModified: at, HasTime: true, Exact: true}
	}
	n := newNode(t)
	var w Txn
	for i := range 100 {
		w.Ops = append(w.Ops, put(i, Timestamp(10*i+10)))
	}
	n.apply(w)
	o := NewOverlay(n.view(), 5000)
	for _, op := range []Op{put(1, 2000), put(100, 15), put(101, 995)} {
		_, err := o.Stage(op)
		must(t, err)
	}
	for reverse, want := range map[bool][]string{false: {"0", "100", "2", "3"}, true: {"1", "99", "101", "98"}} {
		var got []string
		read := 0
		must(t, o.Scan(list, ScanOptions{Reverse: reverse, Keep: func([]byte) bool { read++; return true }}, func(o *Object) bool {
			got = append(got, o.Path.ID())
			return len(got) < len(want)
		}))
		if !slices.Equal(got, want) || read > len(want) {
			t.Errorf("reverse %t: %v after %d rows", reverse, got, read)
		}
	}
}

// A row of any size was one step of work, so a part held 16 large objects in each result.
func TestPartOfAScanHandsOverLargeObjectsAtOnce(t *testing.T) {
	const c, rows = Path("/buckets/b/collections/c"), 3
	n := newNode(t)
	n.fillTree(c, rows, string(make([]byte, resultSteps*workStep)), false)
	all := &ScanOptions{Parallel: func(*Work) func(*Object) bool { return func(*Object) bool { return true } }}
	start := listPrefix(spaceObject, c.Child("records"))
	p := scanPart{scan: scan{n.view(), c.Child("records"), all, start, prefixEnd(start)}, out: make(chan scanResult, resultsAhead)}
	if p.run(t.Context()); p.err != nil || len(p.out) != rows {
		t.Errorf("%d results: %v", len(p.out), p.err)
	}
}
