package fsm

import (
	"fmt"
	"reflect"
	"testing"
)

func shared(p Path, reader string) Txn {
	return Txn{Now: 1, Ops: []Op{{Type: OpPut, Path: p, Data: []byte(`{}`), ACL: NewACL(map[string][]string{"read": {reader}})}}}
}

// A search for a principal's permissions only reads lists that may name the principal, whatever
// others have.
func TestGrantedReadsFewLists(t *testing.T) {
	n := newNode(t)
	n.apply(shared("/buckets/old", "a"))
	n.apply(shared("/buckets/b/collections/c", "a"), shared("/buckets/b/collections/d", "a"))
	for i := range 300 {
		n.apply(shared(Path(fmt.Sprintf("/buckets/m%d/collections/c", i)), "mallory"))
	}
	looks := func() (lists int) {
		t.Helper()
		v, found := n.view(), 0
		prefix := grantList{principal: "a"}.key()
		if err := v.each(prefix, prefixEnd(prefix), func(_, _ []byte) (bool, error) { lists++; return true, nil }); err != nil {
			t.Fatal(err)
		}
		if err := v.Granted([]string{"a"}, func(Path, []string) bool { found++; return true }); err != nil || found == 0 {
			t.Fatal(found, err)
		}
		return lists
	}
	if got := looks(); got != 2 {
		t.Errorf("%d lists are searched", got)
	}
	n.apply(put("/buckets/b", 1, `{}`), dropBucket)
	if got := looks(); got != 2 { // one of them in vain
		t.Errorf("%d lists after a cascade", got)
	}
	n.sweep()
	if got := looks(); got != 1 {
		t.Errorf("%d lists after it is swept", got)
	}
	n.apply(shared("/buckets/b/collections/c", "a")) // the row must come back
	if got := looks(); got != 2 {
		t.Errorf("%d lists after a new grant", got)
	}
}

// The event of a cascade has the principals that the deleted objects named, if there are not
// too many.
func TestCascadeEventHasTheNamedPrincipals(t *testing.T) {
	n := newNode(t)
	event := func(between ...Txn) (last Event) {
		t.Helper()
		n.apply(shared("/buckets/b", "owner"))
		n.apply(append(between, dropBucket)...)
		if err := n.view().Events(n.Revision()-1, func(e *Event) bool { last = *e; return true }); err != nil {
			t.Fatal(err)
		}
		return last
	}
	record := Path("/buckets/b/collections/c/records/r")
	for _, c := range []struct {
		between []Txn
		want    []string
	}{
		{nil, []string{"owner"}},
		{[]Txn{shared(record, "a"), shared(record.Parent(), "b"), shared(record+"2", "a")}, []string{"a", "b", "owner"}},
		{[]Txn{group("/buckets/b/groups/g", "x", "y"), shared(record, "/buckets/b/groups/g")}, []string{"/buckets/b/groups/g", "owner", "x", "y"}},
	} {
		if e := event(c.between...); !e.Named || !reflect.DeepEqual(e.Inherited, c.want) {
			t.Errorf("%v %v, want %v", e.Named, e.Inherited, c.want)
		}
	}
	var many, lists []Txn
	for i := range maxNamed {
		many = append(many, shared(Path(fmt.Sprint(record, i)), fmt.Sprint("p", i)))
	}
	for i := range maxNamedSeeks + 1 {
		lists = append(lists, shared(Path(fmt.Sprintf("/buckets/b/collections/c%d/records/r", i)), "a"))
	}
	for _, between := range [][]Txn{many, lists} {
		if e := event(between...); e.Named || e.Inherited != nil {
			t.Errorf("%v %d principals, of too many to tell", e.Named, len(e.Inherited))
		}
	}
}
