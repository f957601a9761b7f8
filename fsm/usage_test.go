package fsm

import (
	"fmt"
	"maps"
	"math/rand"
	"strings"
	"testing"
)

// checkUsage compares the counts with what the lists contain.
func checkUsage(t *testing.T, n *node) {
	t.Helper()
	v, want, got := n.view(), map[string]Usage{}, map[string]Usage{}
	add := func(u Usage, scopes ...string) {
		for _, scope := range scopes {
			want[scope] = want[scope].plus(u, 1)
		}
	}
	for list := range listsOf(t, v) {
		number, _ := v.number(list)
		err := v.Scan(list, ScanOptions{Tombstones: true}, func(o *Object) bool {
			bucket, collection := Scopes(o.Path)
			row, _ := readUsage(v.snap, string(bucket))
			stored := Object{Path: o.Path} // without the readers that a View adds
			raw, _, _ := v.read(objectKey(list, number, o.LastModified, o.Path.ID()))
			decodeObject(raw, &stored)
			u := usageOf(&stored)
			if c, _ := v.Get(collection); c.Exists() {
				u[Stored] += ratesOf(c.Data).bytes(u)
			}
			switch {
			case bucket == "":
			case o.Deleted && o.Path == bucket:
				add(u, row.deletedBy)
			case o.Deleted && o.Path == collection:
				add(u, string(bucket), row.user())
			default:
				add(u, string(bucket), string(collection), row.user())
			}
			return true
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	delete(want, "")
	err := v.each([]byte{spaceUsage}, []byte{spaceUsage + 1}, func(k, _ []byte) (bool, error) {
		used, _, err := v.Usage(string(k[1:]))
		if k[1] == '#' {
			used[Items] = 0 // deleted groups count for ever
		}
		if used != (Usage{}) {
			got[string(k[1:])] = used
		}
		return true, err
	})
	if err != nil || !maps.Equal(got, want) {
		t.Fatalf("%v\n got %v\nwant %v", err, got, want)
	}
}

// randomUsageOp declares indexes, or trims histories.
func randomUsageOp(r *rand.Rand) Op {
	b := Path(fmt.Sprint("/buckets/b", r.Intn(3)))
	if r.Intn(2) == 0 {
		return Op{Type: OpTrimHistory, Path: b, Name: []string{"", "basicauth:a", "u"}[r.Intn(3)], Revision: Revision(r.Intn(20_000))}
	}
	indexes := []string{`1`, `{"a":{"fields":["a","b"],"count":true}}`, `{"a":{"fields":["a"],"each":true},"b":{"text":["b"]}}`}[r.Intn(3)]
	return Op{Type: OpPut, Path: b.Child("collections").Child(fmt.Sprint("c", r.Intn(3))), Data: []byte(`{"quinto":{"indexes":` + indexes + `}}`)}
}

// What the Tally predicts is what Apply counts. Otherwise a quota could be passed.
func TestTallyAgreesWithApply(t *testing.T) {
	r, n := rand.New(rand.NewSource(randomSeed(t))), newNode(t)
	n.apply(Txn{Ops: []Op{{Type: OpCountUsage}}})
	for range 300 {
		v, txn := n.view(), Txn{Now: 1_000_000}
		overlay := NewOverlay(v, txn.Now)
		tally := NewTally(v, overlay, func(string) (Usage, error) { return NoLimits(), nil })
		for range 4 {
			op := randomOp(r, txn.Now)
			if r.Intn(4) == 0 {
				op = randomUsageOp(r)
			}
			cascades := op.Path.Depth() == 2 || op.Path.List().ID() == "collections"
			if op.Type == OpPut && op.Path.Depth() == 2 {
				op.Name = "u"
			} else if op.Path.Depth() == 2 || op.Type != OpPut && op.Type != OpDeleteTree && (op.Type != OpDelete || cascades) {
				continue
			}
			if _, err := tally.Add(&op); err != nil {
				t.Fatal(err)
			}
			overlay.Stage(op)
			txn.Ops = append(txn.Ops, op)
		}
		n.apply(txn)
		for _, s := range tally.scopes {
			if got, _, _ := n.view().Usage(s.name); strings.HasPrefix(s.name, "/") && got[Stored] != s.used[Stored] {
				t.Fatalf("%s has %v, not %v, after %+v", s.name, got, s.used, txn.Ops)
			}
		}
	}
}

// Names that have left a group do not keep a row for longer than its event.
func TestFormerMembersAreForgotten(t *testing.T) {
	n := newNode(t)
	for i := range 20 {
		n.apply(Txn{Ops: []Op{{Type: OpPut, Path: "/buckets/b/groups/g", Data: []byte("{}"), Members: []string{fmt.Sprint("u", i)}}}})
	}
	n.apply(Txn{Ops: []Op{{Type: OpTrimEvents, Revision: n.Revision()}}})
	n.sweep()
	if groups, _ := n.view().Groups("u19"); n.rows(spaceMemberAt) != 0 || len(groups) != 1 {
		t.Errorf("%d rows, and the last member has the groups %v", n.rows(spaceMemberAt), groups)
	}
}

// Counting begins on older data, and goes on while that changes.
func TestUsageIsWhatIsStored(t *testing.T) {
	r := rand.New(rand.NewSource(randomSeed(t)))
	large := []byte(`{"a":"` + strings.Repeat("x", countedBytes/8) + `"}`) // so that counting takes several steps
	for range 4 {
		n := newNode(t)
		write := func(entries int, named bool) {
			for range entries {
				txns := []Txn{randomTxn(r, 1_000_000), randomTxn(r, 1_000_000)}
				if op := &txns[0].Ops[0]; named && op.Type == OpPut && op.Path.Depth() == 2 {
					op.Name = txns[0].UserID
				}
				if r.Intn(4) == 0 {
					txns = append(txns, Txn{Now: 1_000_000, Ops: []Op{randomUsageOp(r)}})
				}
				n.apply(txns...)
			}
		}
		write(40, false)
		for i := range 40 {
			n.apply(Txn{Ops: []Op{{Type: OpPut, Path: Path(fmt.Sprintf("/buckets/b%d/collections/c%d/records/r%d", i%3, i/20, i%20)), Data: large}}})
		}
		n.apply(Txn{Ops: []Op{{Type: OpCountUsage}}})
		if !n.view().meta.uncounted() {
			t.Fatal("one step has counted everything")
		}
		for range 8 {
			write(4, true)
			n.apply(Txn{Ops: []Op{{Type: OpSweep}, {Type: OpCountUsage}}})
		}
		n.sweep()
		for range 10 {
			checkUsage(t, n)
			write(10, true)
		}
	}
}

func TestEncodingOfUsage(t *testing.T) {
	txn := Txn{Ops: []Op{{Type: OpCountUsage}, {Type: OpPut, Path: "/buckets/b", Data: []byte("{}"), Name: "account:a"},
		{Type: OpTrimHistory, Path: "/buckets/b", Name: "account:a", Revision: 6}},
		Compares: []Compare{{CompareBytes, "/buckets/b", 1}, {CompareItems, "/buckets/b", 2}, {CompareBuckets, "account:a", 3}, {CompareUsage, "/buckets/b", 4}, {CompareStored, "account:a", 5},
			{CompareIndexed, "/buckets/b/collections/c", 6}}}
	goldenFile(t, "usage_txn.hex", EncodeTxn(&txn))
	goldenFile(t, "usage_row.hex", append(key(spaceUsage, "/buckets/b"), encodeUsage(&usageRow{Usage{1, 2, 3, 5, 6, 7}, 4, indexRates{8, 9}, "account:a", "#b", 10})...))
	goldenFile(t, "usage_entry.hex", encodeObject(&Object{Revision: 1, Of: &Ref{Path: "/buckets/b", Revision: 1}, held: 300}))
	goldenFile(t, "usage_meta.hex", encodeMeta(&meta{UsageTo: objectsEnd}))
}
