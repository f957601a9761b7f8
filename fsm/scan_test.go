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
