package fsm

import (
	"fmt"
	"strings"
	"testing"
)

// A step ends before the row that would exceed its bytes, but it always takes at least one.
func TestTrimStep(t *testing.T) {
	n := newNode(t)
	for i, size := range []int{1, 1, 2000, 1, 1} {
		n.apply(put(Path(fmt.Sprint("/buckets/", strings.Repeat("b", size), i)), Timestamp(i), `{}`))
	}
	for _, c := range []struct {
		floor, to Revision
		bytes     int
		want      Revision
	}{{0, 5, 1 << 20, 5}, {0, 2, 1 << 20, 2}, {0, 5, 1000, 2}, {2, 5, 1000, 3}, {3, 5, 1000, 5}, {5, 5, 1000, 5}} {
		n.apply(Txn{Now: 9, Ops: []Op{{Type: OpTrimEvents, Revision: c.floor}}})
		if got, waits, err := n.view().TrimStep(c.to, c.bytes, false); err != nil || waits || got != c.want {
			t.Errorf("%+v: %d %v %v", c, got, waits, err)
		}
	}
}

// A body that has left its list is kept as long as an event can refer to it, and no longer.
func TestVersionsGoWithTheirEvents(t *testing.T) {
	n := newNode(t)
	trim := func(floor Revision, versions int) {
		t.Helper()
		n.apply(Txn{Now: 9, Ops: []Op{{Type: OpTrimEvents, Revision: floor}}})
		checkBodies(t, n)
		if got := n.rows(spaceVersion); got != versions || n.view().EventFloor() != floor {
			t.Fatalf("%d versions with the floor %d, want %d with %d", got, n.view().EventFloor(), versions, floor)
		}
	}
	n.apply(put("/buckets/b", 1, `{"n":1}`), put("/buckets/b", 2, `{"n":2}`), put("/buckets/b/groups/g", 3, `{"n":3}`), put("/buckets/b", 4, `{"n":4}`))
	trim(1, 2) // replaced by 2 and 4
	trim(3, 1) // 1 is not needed any more, and 3 is live
	n.apply(put("/buckets/b/groups/h", 5, `{"n":5}`), Txn{Now: 6, Ops: []Op{{Type: OpDeleteTree, Path: "/buckets/b"}}}, put("/buckets/c", 7, `{}`))
	n.sweep()
	trim(4, 2) // the cascade replaced 4, and deleted 5, but 3 has no event any more
	trim(5, 1) // nothing outlasts the event of the cascade, by which an erasure finds it
	trim(6, 0)
	trim(7, 0)
	checkNoPast(t, n)
}

// A body counts for the event that keeps it: the one that replaced it, or the one that wrote it into a
// tree that is deleted.
func TestEventsWithinCountsWhatEventsKeep(t *testing.T) {
	const c, size = Path("/buckets/b/collections/c"), 100_000
	record := c.Child("records").Child("0")
	for _, end := range []Op{{Type: OpPut, Path: record}, {Type: OpDelete, Path: record}, {Type: OpDeleteTree, Path: c}} {
		n := newNode(t)
		if n.fillTree(c, 1, string(make([]byte, size)), false); end.Type != OpDeleteTree {
			n.trimAll(true)
		}
		n.apply(Txn{Ops: []Op{end}}, put("/buckets/later", 1, `{}`))
		v := n.view()
		if floor, err := v.EventsWithin(2 * size); err != nil || floor != v.EventFloor() {
			t.Errorf("after %+v: events up to %d go without need: %v", end, floor, err)
		}
		floor, err := v.EventsWithin(size / 2)
		must(t, err)
		n.apply(Txn{Ops: []Op{{Type: OpTrimEvents, Revision: floor, Exact: true}}})
		n.sweep()
		if _, err := n.view().Version(record, 3); err == nil || len(n.events()) == 0 {
			t.Errorf("after %+v and a trim to %d: the body is kept, or no event", end, floor)
		}
	}
}
