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
	for list := range listsOf(t, v) {
		v.Scan(list, ScanOptions{}, func(o *Object) bool {
			bucket, collection := Scopes(o.Path)
			_, creator, _ := v.Usage(string(bucket))
			for _, scope := range []string{string(bucket), string(collection), creator} {
				want[scope] = want[scope].plus(usageOf(o.Path, o.Data), 1)
			}
			return true
		})
	}
	delete(want, "")
	err := v.each([]byte{spaceUsage}, []byte{spaceUsage + 1}, func(k, _ []byte) (bool, error) {
		used, _, err := v.Usage(string(k[1:]))
		if used != (Usage{}) {
			got[string(k[1:])] = used
		}
		return true, err
	})
	if err != nil || !maps.Equal(got, want) {
		t.Fatalf("%v\n got %v\nwant %v", err, got, want)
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
	txn := Txn{Ops: []Op{{Type: OpCountUsage}, {Type: OpPut, Path: "/buckets/b", Data: []byte("{}"), Name: "account:a"}},
		Compares: []Compare{{CompareBytes, "/buckets/b", 1}, {CompareItems, "/buckets/b", 2}, {CompareBuckets, "account:a", 3}, {CompareUsage, "/buckets/b", 4}}}
	goldenFile(t, "usage_txn.hex", EncodeTxn(&txn))
	goldenFile(t, "usage_row.hex", append(key(spaceUsage, "/buckets/b"), encodeUsage(&usageRow{Usage{1, 2, 3}, 4, "account:a"})...))
	goldenFile(t, "usage_meta.hex", encodeMeta(&meta{UsageTo: objectsEnd}))
}
