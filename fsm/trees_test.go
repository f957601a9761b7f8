package fsm

import (
	"fmt"
	"testing"
)

// fillTree writes so many records into a collection, with or without entries in the history.
func (n *node) fillTree(c Path, records int, data string, history bool) {
	txn := Txn{Ops: []Op{{Type: OpPut, Path: c.Parent()}, {Type: OpPut, Path: c}}}
	for i := range records {
		w := recorded(1, Op{Type: OpPut, Path: c.Child("records").Child(fmt.Sprint(i)), Data: []byte(data)})
		txn.Ops = append(txn.Ops, w.Ops[:1+count(history)]...)
	}
	n.apply(txn)
}

// A tree that is made again while the sweeps of the old one are on their way keeps all its rows, also
// its history, which has no rows for ids.
func TestSweepsSpareTheNextTree(t *testing.T) {
	const c, records = Path("/buckets/b/collections/c"), SweepRows
	for _, cascade := range []Op{{Type: OpDeleteTree, Path: c}, {Type: OpDeleteTree, Path: c.Parent()}, {Type: OpFlush}} {
		n, bodies := newNode(t), 0
		for round := range 6 {
			n.apply(Txn{Ops: []Op{cascade}})
			n.fillTree(c, records, fmt.Sprint(round), true)
			for range round {
				n.apply(Txn{Ops: []Op{{Type: OpSweep}}})
			}
			checkBodies(t, n)
			if cascade.Path == c {
				bodies = round * records
			}
		}
		if !n.view().HasTrees() {
			t.Fatal("the sweeps were not on their way")
		}
		n.sweep()
		checkBodies(t, n)
		n.trimAll(false)
		v, live := n.view(), 0
		_ = v.Scan(c.Child("records"), ScanOptions{}, func(o *Object) bool { live += int(count(string(o.Data) == "5")); return true })
		entries := 0
		_ = v.Scan(HistoryList(c), ScanOptions{}, func(o *Object) bool {
			_, err := v.Version(o.Of.Path, o.Of.Revision)
			entries += int(count(err == nil))
			return true
		})
		if got := n.rows(spaceVersion); live != records || entries != records+bodies || got != bodies || n.rows(spaceHold) != bodies {
			t.Errorf("after %+v: %d records, %d entries with a body, %d versions", cascade, live, entries, got)
		}
	}
}

// On a full disk a sweep waits for the trim, and so copies nothing for events. What a history needs is
// moved, because waiting would keep the whole tree for good. No body is ever there twice.
func TestExactSweepMovesOnlyWhatHistoriesNeed(t *testing.T) {
	const records = SweepRows
	n := newNode(t)
	n.fillTree("/buckets/a/collections/c", records, `{}`, true)
	n.fillTree("/buckets/b/collections/c", records, `{}`, true)
	n.apply(Txn{Ops: []Op{{Type: OpDeleteTree, Path: "/buckets/a/collections/c"}, {Type: OpDeleteTree, Path: "/buckets/b"}}})
	for _, trees := range []int{1, 0} {
		bodies := n.rows(spaceVersion) + n.rows(spaceObject)
		for from, steps := []byte{0}, 0; from != nil; steps++ {
			at, next, err := n.view().Sweep(from, true)
			if err != nil || steps > 40 || n.rows(spaceVersion)+n.rows(spaceObject) > bodies {
				t.Fatalf("step %d: %v, or more than %d bodies", steps, err, bodies)
			}
			if from = next; at != nil {
				n.apply(Txn{Ops: []Op{{Type: OpSweep, Value: at, Exact: true}}})
			}
		}
		if n.trimAll(true); n.rows(spaceVersion) != records || n.rows(spaceTree) != trees {
			t.Fatalf("%d versions, and %d trees, want %d", n.rows(spaceVersion), n.rows(spaceTree), trees)
		}
	}
}

// Each of many trees with one root passed over all holds of the bucket that has the name now.
func TestTreesOfOneRootAreSweptTogether(t *testing.T) {
	const c = Path("/buckets/b/collections/c")
	n := newNode(t)
	for range 50 {
		n.fillTree(c, 1, "old", true)
		n.apply(Txn{Ops: []Op{{Type: OpDeleteTree, Path: c.Parent()}}})
	}
	n.fillTree(c, SweepRows, "held", true)
	n.fillTree(c, SweepRows, "live", true)
	for range 4 {
		n.apply(Txn{Ops: []Op{{Type: OpSweep}}})
	}
	checkBodies(t, n)
	if n.trimAll(false); n.view().HasTrees() || n.rows(spaceTree) != 0 || n.rows(spaceVersion) != SweepRows {
		t.Errorf("%d trees and %d versions are left", n.rows(spaceTree), n.rows(spaceVersion))
	}
}

// An erasure finds the bodies of a tree by the event of its cascade, so they must not outlast it
// because a later tree was in the same sweep.
func TestSweptBodiesGoWithTheirOwnCascade(t *testing.T) {
	for _, first := range []Path{"/buckets/a/collections/c", "/buckets/b/collections/c"} {
		n := newNode(t)
		var cascades []Revision
		for _, c := range []Path{first, "/buckets/b/collections/c"} {
			n.fillTree(c, 1, "body", false)
			cascades = append(cascades, n.apply(Txn{Ops: []Op{{Type: OpDeleteTree, Path: c.Parent()}}})[0].Revision)
		}
		n.sweep()
		both := n.rows(spaceVersion)
		if n.apply(Txn{Ops: []Op{{Type: OpTrimEvents, Revision: cascades[0]}}}); n.rows(spaceVersion) != both/2 {
			t.Errorf("%d of %d versions are left", n.rows(spaceVersion), both)
		}
	}
}

// A sweep that had rewritten much of the journal gave its other bodies to the last cascade.
func TestSweepEndsWhenItHasRewrittenEnough(t *testing.T) {
	const c, rounds, records = Path("/buckets/b/collections/c"), 4, 20
	for _, writes := range []int{1, 2} { // the second leaves holds
		n := newNode(t)
		var cascades []Revision
		for round := range rounds {
			txn := Txn{RequestID: []byte{byte(round)}, Reply: make([]byte, maxRewritten/records), Ops: []Op{{Type: OpPut, Path: c.Parent()}}}
			txn.Ops = append(txn.Ops, Op{Type: OpPut, Path: c.Parent() + "/groups/g"})
			for i := range writes * records {
				op := Op{Type: OpPut, Path: c.Child("records").Child(fmt.Sprint(i % records)), Data: fmt.Append(nil, "round ", round)}
				txn.Ops = append(txn.Ops, recorded(1, op).Ops...)
			}
			cascades = append(cascades, n.apply(txn, Txn{Ops: []Op{{Type: OpDeleteTree, Path: c.Parent()}}})[1].Revision)
		}
		n.fillTree(c, 1, "live", false) // it lies between the old records and the old groups
		before, sweep := n.rows(spaceVersion), Txn{Ops: []Op{{Type: OpSweep}}}
		if n.apply(sweep, sweep); n.rows(spaceVersion)-before != 2*records {
			t.Errorf("two sweeps have moved %d bodies", n.rows(spaceVersion)-before)
		}
		n.sweep()
		for round, cascade := range cascades {
			checkBodies(t, n)
			if n.apply(Txn{Ops: []Op{{Type: OpTrimEvents, Revision: cascade, Exact: true}}}); n.has(fmt.Sprint("round ", round)) {
				t.Errorf("%d writes: a body has outlasted cascade %d", writes, round)
			}
		}
	}
}

func TestEncodingOfATree(t *testing.T) {
	tr := tree{"/buckets/b", 3, 7, []byte("cursor")}
	goldenFile(t, "tree.hex", append(tr.key(), tr.encode()...))
}
