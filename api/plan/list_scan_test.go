package plan_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"quinto/api/internal/apitest"
	"quinto/fsm"
)

// A list of this length is read by several goroutines, which leave out what is beyond the page.
func TestLongScansSortAndGroup(t *testing.T) {
	const rows = 30_000
	c, n := apitest.New(t, nil)
	c.WithRecords(0)
	for numbers := range slices.Chunk(rand.New(rand.NewPCG(1, 1)).Perm(rows), 1000) {
		var w fsm.Txn
		for _, i := range numbers {
			w.Ops = append(w.Ops, fsm.Op{Type: fsm.OpPut, Path: fsm.Path(fmt.Sprint(records, "/r", i)), Data: fmt.Appendf(nil, `{"n":%d,"odd":%d}`, i, i%2)})
		}
		n.ApplyAll(t, []fsm.Txn{w})
	}
	for query, want := range map[string]string{
		"_sort=n":        "r0 r1 r2",
		"_sort=-n":       "r29999 r29998 r29997",
		"_sort=-odd,n":   "r1 r3 r5",
		"_sort=id":       "r0 r1 r10",
		"_sort=-n&odd=0": "r29998 r29996 r29994",
	} {
		if got := apitest.IDs(t, c.Want(200, "", "alice", "GET "+records+"?_limit=3&"+query, "").Body); got != want {
			t.Errorf("%s: %s", query, got)
		}
	}
	c.Want(200, `"count":15000,"sum":225000000`, "alice", "GET "+records+"?_group=odd&_sum=n", "")
	parts := apitest.PartsOf(t, c.Do("alice", "POST /batch", apitest.BatchOf("DELETE "+records+"?_sort=n&_limit=2", "GET "+records+"?_sort=n&_limit=2")))
	if got := apitest.IDs(t, parts[1].Body); got != "r2 r3" {
		t.Errorf("after a deletion in the batch: %s", got)
	}
}
