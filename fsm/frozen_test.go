package fsm

import "testing"

func TestWriteThatWasDecidedBeforeAFreezeConflicts(t *testing.T) {
	n := newNode(t)
	n.apply(put("/buckets/b", 10, `{}`), put("/buckets/bb", 10, `{}`))
	results := n.apply(
		Txn{Now: 20, Ops: []Op{{Type: OpPutSystemRow, Path: FrozenList.Child("b"), Data: []byte(`{}`)}}},
		put("/buckets/bb/collections/c", 20, `{}`),
		Txn{Now: 20, Ops: append(put("/buckets/b/history/h", 20, `{}`).Ops, Op{Type: OpErase, Members: []string{"/buckets/b/history/h"}, Revision: 1})},
		put("/buckets/b/collections/c", 20, `{}`),
		put("/buckets/b", 20, `{}`),
		Txn{Now: 20, Ops: []Op{{Type: OpDeleteTree, Path: "/buckets/b"}}})
	for i, r := range results {
		if (r.Conflict != nil) != (i >= 3) {
			t.Errorf("transaction %d: %+v", i, r)
		}
	}
}
