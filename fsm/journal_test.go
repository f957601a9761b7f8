package fsm

import (
	"fmt"
	"reflect"
	"testing"
)

// events returns all events that are kept.
func (n *node) events() (all []Event) {
	n.t.Helper()
	v := n.view()
	if err := v.Events(v.EventFloor(), func(e *Event) bool { all = append(all, *e); return true }); err != nil {
		n.t.Fatal(err)
	}
	return all
}

var sampleEvents = func() []Event {
	own, shared := OwnACL("u"), NewACL(map[string][]string{"read": {"a"}})
	all := []Event{
		{Revision: 7, Action: ActionCreate, Path: "/buckets/b/groups/one", LastModified: 101, NewACL: own, UserID: "u"},
		{Revision: 9, Action: ActionUpdate, Path: "/buckets/b/groups/other", Position: 2, LastModified: -4, OldRevision: 3, OldLastModified: 4, OldACL: shared, NewACL: shared, UserID: "v"},
		{Revision: 10, Action: ActionDeleteTree, Path: "/buckets/b", Position: 3, LastModified: 100, OldRevision: 1, OldACL: own, Inherited: []string{"a", "u"}, Named: true},
		{Revision: 11, Action: ActionFlush, Position: 4, LastModified: 100, UserID: "u"},
	}
	for i := range all {
		all[i].RequestID, all[i].Time, all[i].Quiet = []byte("id"), 100, true
	}
	return all
}()

func sampleJournal() *journalRow {
	q := rememberedRequest{number: 1, bytes: 2, clock: 3, hash: []byte("h"), reply: []byte("r"), user: "v", ops: 5,
		refs: AppendNested(appendUint(nil, refsFieldPosition, 1), refsFieldRef, (&Ref{"/buckets/b", 8, 7, true}).append)}
	j := &journalRow{revision: 11, requestID: []byte("id"), time: 100, user: "u", quiet: true, offset: 300, frees: []byte{3, 1}, request: q.encode(), alias: []byte("a")}
	j.setEvents(sampleEvents)
	return j
}

func TestEncodingOfTheJournal(t *testing.T) {
	want := sampleJournal()
	goldenFile(t, "journal.hex", want.encode())
	goldenFile(t, "request_id.hex", NewRequestID([RandomIDBytes]byte{1, 2}, 7))
	got, err := decodeJournal(keyRevision(spaceJournal, 11), want.encode())
	if err != nil || !reflect.DeepEqual(&got, want) {
		t.Fatalf("%+v %v", got, err)
	}
	var events []Event
	if err := got.eachEvent(func(e *Event) bool { events = append(events, *e); return true }); err != nil || !reflect.DeepEqual(events, sampleEvents) {
		t.Errorf("%v\n got %+v\nwant %+v", err, events, sampleEvents)
	}
}

// A reader and a trim may begin and end anywhere in a transaction, and in any of its rows.
func TestEventsOfLargeTransactions(t *testing.T) {
	n := newNode(t)
	for range 2 {
		w := Txn{Now: 5}
		for i := range 2*rowEvents + 3 {
			w.Ops = append(w.Ops, Op{Type: OpPut, Path: Path(fmt.Sprint("/buckets/b", i)), Data: []byte(`{}`)})
		}
		n.apply(w)
	}
	last := n.Revision()
	n.apply(Txn{Ops: []Op{{Type: OpPutSystemRow, Path: "/buckets/b/rows/r"}}}) // a revision without an event
	for floor := Revision(0); floor < last; floor += 13 {
		n.apply(Txn{Ops: []Op{{Type: OpTrimEvents, Revision: floor}}})
		checkBodies(t, n)
		events, v := n.events(), n.view()
		if len(events) != int(last-floor) || events[0].Revision != floor+1 || v.EventCount() != uint64(len(events)) {
			t.Fatalf("above %d: %d events from %d on, and %d are counted", floor, len(events), events[0].Revision, v.EventCount())
		}
		for r := floor + 1; r <= last+2; r++ {
			if got, at, err := v.LastEvent(r); got != min(r, last) || at != 5 || err != nil {
				t.Fatalf("the last event up to %d: %d at %d, %v", r, got, at, err)
			}
		}
	}
	n.trimAll(false)
	checkNoPast(t, n)
}

func TestEncodingOfAnAnnotation(t *testing.T) {
	logged := EncodeTxn(&Txn{Ops: []Op{{Type: OpDelete, Path: "/buckets/b", Annotation: "a"}}})
	var j journalRow
	j.setEvents([]Event{{Path: "/buckets/b", Annotation: "b"}})
	goldenFile(t, "annotation.hex", append(j.encode(), logged...))
	txn, _ := DecodeTxn(logged)
	got := txn.Ops[0].Annotation
	if err := j.eachEvent(func(e *Event) bool { got += e.Annotation; return true }); got != "ab" {
		t.Errorf("%q, %v", got, err)
	}
}
