package fsm

import (
	"fmt"
	"slices"
	"testing"
)

// An entry with Op.Above is for those who could read its parents when it was made, although their
// permissions change and the events that had them are trimmed. The versions go with the entries.
func TestEntriesKeepTheReadersAbove(t *testing.T) {
	const bucket, collection Path = "/buckets/b", "/buckets/b/collections/c"
	n, list, ids := newNode(t), bucket.Child("history"), []string{}
	grant := func(p Path, permission, who string) Op {
		return Op{Type: OpPut, Path: p, Data: []byte(`{}`), ACL: NewACL(map[string][]string{permission: {who}})}
	}
	trim := func() { n.apply(Txn{Now: 9, Ops: []Op{{Type: OpTrimEvents, Revision: n.Revision()}}}) }
	want := map[string][]string{} // readers, by the ids of the entries
	check := func(when string) {
		t.Helper()
		v := n.view()
		for id, readers := range want {
			o, err := v.Get(list.Child(id))
			if err != nil {
				t.Fatalf("%s: %s: %v", when, id, err)
			}
			var got []string
			o.ACL.Each(func(_, who []byte) bool { got = append(got, string(who)); return true })
			if slices.Sort(got); !slices.Equal(got, readers) {
				t.Fatalf("%s: %s is for %v, want %v", when, id, got, readers)
			}
		}
	}
	for i := range 4 {
		ann, bob := fmt.Sprint("ann", i), fmt.Sprint("bob", i)
		n.apply(Txn{Now: 9, Ops: []Op{grant(bucket, "write", ann), grant(collection, "read", bob)}})
		check("after a change of permissions")
		write := recorded(9, Op{Type: OpPut, Path: collection.Child("records").Child("r"), Data: []byte(`{}`)})
		write.Ops[1].Above = true
		ids = append(ids, n.apply(write)[0].Objects[1].Path.ID())
		want[ids[i]] = []string{ann, bob}
		trim()
		check("after a trim")
	}
	n.apply(Txn{Now: 9, Ops: []Op{{Type: OpDeleteTree, Path: collection}}})
	trim()
	for i, id := range ids {
		if i == 2 {
			n.sweep()
		}
		check("without the collection")
		n.apply(Txn{Now: 9, Ops: []Op{{Type: OpDropSystemRows, Path: list, Members: []string{id}}}})
		delete(want, id)
	}
	trim()
	checkNoPast(t, n)
}
