package fsm

import (
	"bytes"
	"fmt"
	"math/rand"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// boundNode applies transactions to a store that counts comparisons of keys. Their number shows
// how many rows are read, and does not depend on the clock or on other load.
type boundNode struct {
	t        *testing.T
	db       *pebble.DB
	compared atomic.Int64
	meta     meta
	hot      *hot
}

func newBoundNode(t *testing.T) *boundNode {
	n := &boundNode{t: t}
	order := *pebble.DefaultComparer
	order.Compare = func(a, b []byte) int { n.compared.Add(1); return bytes.Compare(a, b) }
	db, err := pebble.Open("", &pebble.Options{FS: vfs.NewMem(), DisableWAL: true, Comparer: &order, MemTableSize: 256 << 20, DisableAutomaticCompactions: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	n.db, n.hot = db, newHot(&meta{})
	return n
}

// apply performs one transaction. It returns how many rows it wrote, and how many keys it
// compared before that.
func (n *boundNode) apply(ops ...Op) (wrote, compared int64) {
	n.t.Helper()
	n.meta.Index++
	a := newApplier(newWrites().begin(n.db), n.meta, n.hot)
	defer a.writes.close()
	before := n.compared.Load()
	if _, err := a.txn(&Txn{Now: 1000, Ops: ops}); err != nil {
		n.t.Fatal(err)
	}
	compared = n.compared.Load() - before
	if wrote = int64(len(a.writes.rows)); a.writes.batch != nil {
		wrote = int64(a.writes.batch.Count())
	}
	n.commit(a)
	return wrote, compared
}

func (n *boundNode) commit(a *applier) {
	n.t.Helper()
	if err := a.finish([]byte("\x00applied")); err != nil {
		n.t.Fatal(err)
	}
	if err := a.writes.commit(); err != nil {
		n.t.Fatal(err)
	}
	n.hot.commit(a)
	n.meta = a.meta
}

// Limits for one operation, however much is stored: rows written for each thing that it names
// (itself, members and principals), and comparisons of keys. One lookup of a row needs up to
// lookCompares. A cascade and a step of a sweep may look at fixedRows more.
const (
	boundWrites   = 8
	boundCompares = 12 * lookCompares
	fixedRows     = 2 * SweepRows
)

// weight returns the weight of a transaction, as the leader counts it, including the events
// that it trims.
func (n *boundNode) weight(ops []Op) int64 {
	n.t.Helper()
	v := n.view()
	defer func() { _ = v.snap.Close() }()
	o, trimmed, cascades := NewOverlay(v, 1000), 0, 0
	for _, op := range ops {
		if _, err := o.Stage(op); err != nil {
			n.t.Fatal(err)
		}
		cascades += int(count(op.Type == OpDeleteTree)) // their weight is for no rows
		if op.Type == OpTrimEvents && op.Revision > n.meta.EventFloor {
			trimmed += int(op.Revision - n.meta.EventFloor)
		}
	}
	t := Txn{Ops: ops, Names: o.Names()}
	return int64(t.Weight() + trimmed - cascades*cascadeWeight)
}

func (n *boundNode) view() *View {
	return &View{sharedView: &sharedView{snap: n.db.NewSnapshot(), meta: n.meta, cache: newObjectCaches(), hot: n.hot}}
}

// compact removes deleted rows from the files of the store. The store does so by itself a
// little later. Until then, a search for the next row passes over them.
func (n *boundNode) compact() {
	n.t.Helper()
	if err := n.db.Compact(n.t.Context(), []byte{0}, []byte{0xff}, false); err != nil {
		n.t.Fatal(err)
	}
}

// garbage returns what the leader would sweep next.
func (n *boundNode) garbage() Op {
	n.t.Helper()
	v := n.view()
	defer func() { _ = v.snap.Close() }()
	for from := []byte(nil); ; {
		at, next, err := v.Sweep(from, false)
		if err != nil {
			n.t.Fatal(err)
		}
		if at != nil || next == nil {
			return Op{Type: OpSweep, Value: at}
		}
		from = next
	}
}

// check performs one transaction, and fails the test if it costs more than its weight allows.
func (n *boundNode) check(what string, ops ...Op) {
	n.t.Helper()
	weight := n.weight(ops)
	var fixedWrites, fixedLooks int64
	for _, op := range ops {
		switch op.Type {
		case OpSweep:
			fixedWrites, fixedLooks = fixedWrites+SweepRows, fixedLooks+fixedRows
			n.compact()
		case OpDeleteTree, OpFlush:
			fixedWrites, fixedLooks = fixedWrites+cascadeRows, fixedLooks+fixedRows
		}
	}
	wrote, compared := n.apply(ops...)
	if most := weight*boundWrites + fixedWrites; wrote > most {
		n.t.Errorf("%s of weight %d wrote %d rows, at most %d", what, weight, wrote, most)
	}
	if most := (weight+1)*boundCompares + lookCompares*fixedLooks; compared > most { // one is the transaction itself
		n.t.Errorf("%s of weight %d compared %d keys, at most %d", what, weight, compared, most)
	}
}

// cascadeRows is the number of ranges that a cascade or a flush deletes.
const cascadeRows = 16

// trimAll trims all events, in the steps that the leader would take.
func (n *boundNode) trimAll() {
	n.t.Helper()
	for n.meta.EventFloor < n.meta.Revision {
		n.check("a trim", Op{Type: OpTrimEvents, Revision: min(n.meta.EventFloor+500, n.meta.Revision)})
	}
}

// sweepTrees removes the rows of all deleted trees.
func (n *boundNode) sweepTrees() {
	n.t.Helper()
	for n.meta.Trees > 0 {
		n.check("a sweep of a tree", n.garbage())
	}
}

// Whatever is stored, no operation that users can cause costs more than what it names.
func TestWorkOfAnOperationIsBounded(t *testing.T) {
	n := newBoundNode(t)
	checkHistory(n)
	r := rand.New(rand.NewSource(11))
	for round := range 3 {
		b := Path(fmt.Sprint("/buckets/b", round%2))
		n.fill(r, b)
		n.trimAll()
		g, c := b.Child("groups").Child("g0"), b.Child("collections").Child("c0")
		n.check("a create", Op{Type: OpPut, Path: c.Child("records").Child("new"), Data: []byte(`{}`), ACL: NewACL(map[string][]string{"write": {"u"}})})
		n.check("an update", Op{Type: OpPut, Path: c.Child("records").Child("new"), Data: []byte(`{}`)})
		n.check("a delete", Op{Type: OpDelete, Path: c.Child("records").Child("r1")})
		n.check("a group that shrinks", Op{Type: OpPut, Path: g, Data: []byte(`{}`), Members: []string{"m0001"}})
		n.check("a group with one member", Op{Type: OpPut, Path: g, Data: []byte(`{}`), Members: []string{"m0001", "m0002"}})
		n.check("a collection that goes", Op{Type: OpDeleteTree, Path: c})
		n.check("a bucket that goes", Op{Type: OpDeleteTree, Path: b})
		n.check("a sweep", n.garbage())
	}
}

// fill makes a bucket with groups, records and a history.
func (n *boundNode) fill(r *rand.Rand, b Path) {
	n.apply(Op{Type: OpPut, Path: b, Data: []byte(`{}`)})
	for g := range 8 {
		n.apply(Op{Type: OpPut, Path: b.Child("groups").Child(fmt.Sprint("g", g)), Data: []byte(`{}`), Members: names("m", 1000)})
	}
	for c := range 8 {
		var ops []Op
		for i := range 1000 {
			p := b.Child("collections").Child(fmt.Sprint("c", c)).Child("records").Child(fmt.Sprint("r", i))
			ops = append(ops, Op{Type: OpPut, Path: p, Data: []byte(`{}`), ACL: NewACL(map[string][]string{"write": {fmt.Sprint("u", r.Intn(500))}})})
		}
		n.apply(append(ops, Op{Type: OpPut, Path: ops[0].Path.Parent(), Data: []byte(`{}`)})...)
		if c == 0 { // it has a history
			for _, op := range ops {
				ops = append(ops, Op{Type: OpAppendHistory, Path: op.Path, Data: []byte(`{}`)})
			}
			n.apply(ops...)
		}
	}
}

// checkHistory deletes objects of which a history has recorded many states: the records, and
// then the bucket.
func checkHistory(n *boundNode) {
	const b, c = Path("/buckets/h"), Path("/buckets/h/collections/c")
	n.apply(Op{Type: OpPut, Path: b, Data: []byte(`{}`)}, Op{Type: OpPut, Path: c, Data: []byte(`{}`)})
	for i := range 8000 {
		for _, p := range []Path{b, c.Child("records").Child(fmt.Sprint(i / 2))} {
			n.apply(Op{Type: OpPut, Path: p, Data: []byte(`{}`)}, Op{Type: OpAppendHistory, Path: p, Data: []byte(`{}`)})
		}
	}
	n.trimAll()
	n.check("a collection with a history", Op{Type: OpDeleteTree, Path: c})
	n.sweepTrees()
	n.trimAll()
	n.check("a bucket with many states", Op{Type: OpDeleteTree, Path: b})
	n.compact() // it is as much as this store has ever held
	n.sweepTrees()
	n.trimAll()
}

// If the last revisions of a trim have no events, it does not read on through deleted rows
// behind them.
func TestTrimEndsAtItsLastEvent(t *testing.T) {
	n := newBoundNode(t)
	const b = Path("/buckets/b")
	n.apply(Op{Type: OpPut, Path: b, Data: []byte(`{}`)})
	for range 2 { // the bodies of the first half become versions, and go with the second
		for i := range 1000 {
			n.apply(Op{Type: OpPut, Path: b.Child("groups").Child(fmt.Sprint(i)), Data: []byte(`{}`)})
		}
	}
	n.trimAll()
	n.apply(Op{Type: OpPutSystemRow, Path: b.Child("history").Child("h"), Data: []byte(`{}`)})
	n.check("a trim without an event", Op{Type: OpTrimEvents, Revision: n.meta.Revision})
}

func TestFewPrincipalsThatGoHaveAWeight(t *testing.T) {
	n := newBoundNode(t)
	for _, p := range []Path{"/buckets/b", "/buckets/b/collections/c", "/buckets/b/collections/c/records/r"} {
		for count := range 2 * goneNames {
			n.apply(Op{Type: OpPut, Path: p, Data: []byte(`{}`), ACL: NewACL(map[string][]string{"read": names("p", count)})})
			n.check(fmt.Sprint(p, " without ", count), Op{Type: OpPut, Path: p, Data: []byte(`{}`)})
		}
	}
}

// The same with random operations on random states of up to 100,000 rows.
func TestNoOperationExceedsItsWeight(t *testing.T) {
	seed := randomSeed(t)
	r, n := rand.New(rand.NewSource(seed)), newBoundNode(t)
	rounds := 4
	if testing.Short() {
		rounds = 1
	}
	for round := range rounds {
		for range 60 {
			what, ops := n.random(r)
			n.check(what, ops...)
		}
		if round%2 == 1 {
			n.trimAll()
		}
	}
	n.check("a flush", Op{Type: OpFlush})
}

// random returns a transaction of a random kind, with one operation or many.
func (n *boundNode) random(r *rand.Rand) (what string, ops []Op) {
	b := Path(fmt.Sprint("/buckets/b", r.Intn(3)))
	c := b.Child("collections").Child(fmt.Sprint("c", r.Intn(3)))
	many := []int{1, 10, 1000}[r.Intn(3)]
	some := func(prefix string, most int) []string { // a few, seldom many
		all := names(prefix, most)
		from := r.Intn(most)
		return all[from : from+r.Intn(most-from)>>r.Intn(12)]
	}
	record := func(i int) Path { return c.Child("records").Child(fmt.Sprint("r", i)) }
	switch k := r.Intn(20); {
	case k < 7:
		first := r.Intn(1000)
		for i := range many {
			op := Op{Type: OpPut, Path: record(first + i), Data: []byte(`{}`), ACL: NewACL(map[string][]string{"write": {fmt.Sprint("p", r.Intn(9))}, "read": some("p", 20)})}
			ops = append(ops, op, Op{Type: OpAppendHistory, Path: op.Path, Data: []byte(`{}`), Above: r.Intn(2) == 0})
		}
		return "puts with a history", ops
	case k < 10:
		return "a shared object", []Op{{Type: OpPut, Path: []Path{b, c, record(r.Intn(1000))}[r.Intn(3)], Data: []byte(`{}`), ACL: NewACL(map[string][]string{"read": some("p", 5000)})}}
	case k < 13:
		return "a group", []Op{{Type: OpPut, Path: b.Child("groups").Child(fmt.Sprint("g", r.Intn(9))), Data: []byte(`{}`), Members: some("p", 5000)}}
	case k < 15:
		for i := range many {
			ops = append(ops, Op{Type: OpDelete, Path: record(i)})
		}
		return "deletes", ops
	case k < 16:
		op, first := Op{Type: OpDropSystemRows, Path: b.Child("history")}, r.Intn(1000)
		for i := range many {
			op.Members = append(op.Members, EntryID(op.Path, Timestamp(1000+first+i)))
		}
		return "dropped entries", []Op{op}
	case k < 18:
		return "a sweep", []Op{n.garbage()}
	case k < 19:
		return "a cascade", []Op{{Type: OpDeleteTree, Path: c}}
	default:
		return "a large cascade", []Op{{Type: OpDeleteTree, Path: b}}
	}
}
