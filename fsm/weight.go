package fsm

import (
	"bytes"
	"fmt"
)

// MaxNames bounds the members and principals of one object, and those that one transaction
// changes, because Apply writes a row for each. An object from before this limit may have more:
// it can keep them, or lose some.
const MaxNames = 10_000

// MaxGroupWeight bounds the weight of the transactions that share a log entry.
const MaxGroupWeight = 10_000

// ErrTooManyNames wraps ErrTooLarge: there are more members and principals than MaxNames.
var ErrTooManyNames = fmt.Errorf("%w: more than %d members and principals", ErrTooLarge, MaxNames)

// goneNames is how many principals that only lose their permissions weigh as much as one that
// gets some. So a list of 10,000 records that are shared with a few principals can be deleted
// at once.
const goneNames = 4

// cascadeWeight is for the ranges that a cascade deletes, and for the caches that it empties.
const cascadeWeight = 30

// Weight is roughly how many objects and names Apply writes for t. Each takes about 10 µs, and
// everybody waits for it.
func (t *Txn) Weight() int {
	w := len(t.Ops) + t.Names
	for i := range t.Ops {
		switch t.Ops[i].Type {
		case OpDropSystemRows:
			w += len(t.Ops[i].Members)
		case OpDeleteTree:
			w += cascadeWeight
		}
	}
	return w
}

// Bytes is roughly the size of t, in bytes, with all that the log leaves out because it repeats.
func (t *Txn) Bytes() int {
	n := len(t.Reply)
	for i := range t.Ops {
		n += len(t.Ops[i].Path) + len(t.Ops[i].Data) + len(t.Ops[i].ACL) + len(t.Ops[i].Value)
	}
	return n
}

// names counts the members that join or leave when op replaces old, and the principals of
// permissions that it changes or removes.
func (o *Op) names(old *Object) (int, error) {
	var members []string
	var acl ACL
	switch o.Type {
	case OpPut:
		members, acl = o.Members, o.ACL
	case OpPutSystemRow, OpAppendHistory:
		return 0, nil // its permissions have no rows
	}
	n := changed(old.Members, members)
	if was := old.granted(); !bytes.Equal(was, acl) {
		principals := acl.count()
		if principals > MaxNames && principals > was.count() {
			return 0, ErrTooManyNames
		}
		n += principals + (was.count()+1)/goneNames // the weight of the object itself covers two
	}
	if len(members) > MaxNames && len(members) > len(old.Members) {
		return 0, ErrTooManyNames
	}
	return min(n, MaxNames), nil // it must always be possible to delete an object, or to replace its names
}

func (a ACL) count() (n int) {
	a.Each(func(_, _ []byte) bool { n++; return true })
	return n
}

// changed counts what only one of two sorted lists contains.
func changed(a, b []string) (n int) {
	for len(a) > 0 && len(b) > 0 {
		switch {
		case a[0] == b[0]:
			a, b = a[1:], b[1:]
		case a[0] < b[0]:
			a, n = a[1:], n+1
		default:
			b, n = b[1:], n+1
		}
	}
	return n + len(a) + len(b)
}
