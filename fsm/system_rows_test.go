package fsm

import (
	"errors"
	"fmt"
	"maps"
	"math/rand"
	"slices"
	"testing"
)

func putByID(p Path) Op {
	return Op{Type: OpPutSystemRow, Path: p, Data: []byte("{}"), LastModified: ByIDTime, HasTime: true, Exact: true}
}

func TestListByIDTakesNothingElse(t *testing.T) {
	for _, change := range []func(*Op){func(o *Op) { o.Type = OpPut }, func(o *Op) { o.Type = OpDelete }, func(o *Op) { o.Exact = false }, func(o *Op) { o.LastModified++ }} {
		op := putByID("/buckets/b/by-id/k")
		if change(&op); !errors.Is(checkOp(&op), ErrBadPath) {
			t.Errorf("%+v passes", op)
		}
	}
	for _, p := range []Path{"/buckets/by-id/groups/g", "/buckets/b/collections/by-id/records/r", "/buckets/b/groups/by-id"} {
		must(t, checkOp(&Op{Type: OpPut, Path: p, Data: []byte("{}")}))
	}
}

// Each object is one row, which reads, compares, the filter of paths, quotas and sweeps all find.
func TestListByIDIsLikeAMap(t *testing.T) {
	const bucket, list Path = "/buckets/b", "/buckets/b/by-id"
	n, r, model := newNode(t), rand.New(rand.NewSource(randomSeed(t))), map[Path]bool{}
	n.apply(put(bucket, 1, `{}`))
	for step := range 400 {
		if step == 200 {
			n.apply(Txn{Ops: []Op{{Type: OpCountUsage}}})
			n.hot.paths.begun = true
			clear(n.hot.records)
			n.fillPaths(n.hot)
		}
		v, p := n.view(), list.Child(fmt.Sprint(r.Intn(40)))
		v.Record()
		o, err := v.Get(p)
		if err != nil || o.Exists() != model[p] {
			t.Fatalf("%s: %+v, %v", p, o, err)
		}
		w := Txn{Compares: v.Reads(), ReadAt: v.Revision(), Ops: []Op{putByID(p)}}
		if model[p] = true; o.Exists() && r.Intn(2) == 0 {
			w.Ops[0] = Op{Type: OpDropSystemRows, Path: list, Members: []string{p.ID()}}
			delete(model, p)
		}
		if got := append(n.apply(w, w), n.apply(w)...); got[0].Conflict != nil || got[1].Conflict == nil || got[2].Conflict == nil {
			t.Fatalf("%s: not only the first write has won: %+v", p, got)
		}
	}
	var found []Path
	want := usageOf(&Object{Path: bucket, Data: []byte("{}")})
	must(t, n.view().Scan(list, ScanOptions{}, func(o *Object) bool {
		found, want = append(found, o.Path), want.plus(usageOf(o), 1)
		return true
	}))
	used, _, err := n.view().Usage(string(bucket))
	if rows := n.rows(spaceObject) + n.rows(spaceIndex); !slices.Equal(found, slices.Sorted(maps.Keys(model))) || rows != 2+len(model) || used != want || err != nil {
		t.Errorf("%v in %d rows, usage %v, want %v: %v", found, rows, used, want, err)
	}
	n.apply(Txn{Ops: []Op{{Type: OpDeleteTree, Path: bucket}, {Type: OpSweep}}})
	if rows := n.rows(spaceIndex); rows != 1 {
		t.Errorf("%d rows are left, with that of the tombstone", rows)
	}
}
