package fsm

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// requestIDs has the two kinds of ids, by a number.
var requestIDs = map[string]func(i int) []byte{
	"a key":        func(i int) []byte { return []byte(fmt.Sprint(i)) },
	"of this node": func(i int) []byte { return NewRequestID([RandomIDBytes]byte{1}, Revision(i)) },
}

func (n *node) knows(id []byte) bool {
	n.t.Helper()
	q, err := n.view().Request(id)
	if err != nil {
		n.t.Fatal(err)
	}
	return q != nil
}

func (n *node) trimAll(exact bool) {
	n.apply(Txn{Ops: []Op{{Type: OpTrimEvents, Revision: n.Revision(), Exact: exact}}})
}

// No trim forgets a request before the time and the number of writes of the window are over, by the
// clock of the entries.
func TestRequestWindow(t *testing.T) {
	if testing.Short() {
		t.Skip("100,000 requests take minutes with the race detector; the plain run has them")
	}
	for name, id := range requestIDs {
		n := newNode(t)
		write := func(from, to int, now Timestamp) {
			for i := from; i < to; i += 1000 {
				txns := make([]Txn, 1000)
				for j := range txns {
					txns[j] = Txn{RequestID: id(i + j), Now: now, Ops: []Op{{Type: OpSetSetting, Name: "x", Value: []byte("v")}}}
				}
				n.apply(txns...)
			}
			n.trimAll(false)
		}
		write(0, RequestCount+2000, 1000)
		if next, waits, _ := n.view().TrimStep(9, 1<<20, false); !n.knows(id(0)) || next != 0 || !waits {
			t.Fatalf("%s: forgotten within the window, or a trim may go to %d", name, next)
		}
		write(RequestCount+2000, RequestCount+3000, 1000+RequestWindow+1)
		for i := range 3100 {
			if n.knows(id(i)) != (i >= 3000) {
				t.Fatalf("%s: request %d: known %v, but exactly the first 3000 are beyond the window", name, i, i < 3000)
			}
		}
		if floor, keys := n.view().RequestFloor(), n.rows(spaceRequest); floor != 3000 || keys != 0 && keys != RequestCount {
			t.Errorf("%s: the floor is %d, and %d ids have a row", name, floor, keys)
		}
	}
}

// An import behind ordinary writes once kept 2.7 GB of answers, and all its events with them.
func TestLargeRequestsAfterSmallOnesKeepToRequestBytes(t *testing.T) {
	n, id := newNode(t), requestIDs["a key"]
	write := func(i, bytes int) {
		n.apply(Txn{RequestID: id(i), Reply: make([]byte, bytes), Ops: []Op{{Type: OpSetSetting, Name: "x"}}})
	}
	for i := range 1000 {
		write(i, 200)
	}
	n.meta.RequestBytes = RequestBytes // as if there were a million of them
	for i := range 5 {
		write(1000+i, 20_000)
	}
	if n.trimAll(false); n.knows(id(300)) || !n.knows(id(500)) {
		t.Errorf("100 KB have pushed out the requests up to %d", n.view().RequestFloor())
	}
}

// On a full disk the bodies go, but no request of the window is done twice. Its row goes later.
func TestExactTrimKeepsRequests(t *testing.T) {
	for name, id := range requestIDs {
		n, w := newNode(t), put("/buckets/b", 1, `{}`)
		w.RequestID, w.RequestAlias = id(0), []byte("alias")
		n.apply(w, put("/buckets/b", 2, `{}`))
		if n.trimAll(true); n.apply(w)[0].Replayed == nil || !n.knows(w.RequestAlias) || n.rows(spaceVersion) != 0 || len(n.events()) != 0 {
			t.Errorf("%s: done twice, or %d versions are left", name, n.rows(spaceVersion))
		}
		n.meta.RequestBytes += RequestBytes
		n.apply(put("/buckets/c", 3, `{}`))
		if n.trimAll(false); n.rows(spaceJournal) != 0 || n.rows(spaceRequest) != 0 {
			t.Errorf("%s: %d rows are left", name, n.rows(spaceJournal))
		}
	}
}

// Two attempts that were decided on the same state have one effect: in one entry, in two, after a
// restart, and after the memory of recent ids has been filled with others.
func TestSecondAttemptFindsTheFirst(t *testing.T) {
	for name, id := range requestIDs {
		n := newNode(t)
		n.apply(put("/buckets/a", 1, `{}`))
		w := put("/buckets/b", 1, `{}`)
		w.RequestID, w.ReadAt = id(1), 1
		again := func(when string, r Result) {
			if r.Replayed == nil || r.Replayed.Revision != 2 || !n.knows(w.RequestID) || n.knows(id(2)) {
				t.Errorf("%s, %s: %+v", name, when, r)
			}
		}
		again("in one entry", n.apply(w, put("/buckets/c", 1, `{}`), w)[2])
		again("in the next", n.apply(w)[0])
		for i := range maxGenerations + 1 {
			n.hot.recent.left = 0
			n.apply(put("/buckets/c", 1, `{}`))
			again(fmt.Sprint("after generation ", i), n.apply(w)[0])
		}
		n.hot = newHot(&n.meta) // as after a start
		again("after a start", n.apply(w)[0])
	}
}

// However many rows a transaction takes, a retry gets what each operation has made.
func TestStoredRequestHasAllResults(t *testing.T) {
	n, w := newNode(t), Txn{RequestID: []byte("id"), RequestHash: []byte("h"), Reply: []byte("r"), UserID: "u", Now: 7}
	for i := range 3 * rowEvents {
		p := Path(fmt.Sprint("/buckets/b/groups/g", i/2))
		w.Ops = append(w.Ops, Op{Type: []OpType{OpPut, OpDelete, OpPutSystemRow, OpPutTombstone}[i%4], Path: p}, Op{Type: OpSetSetting, Name: "s"})
	}
	first := n.apply(w)[0]
	want := &StoredRequest{Hash: w.RequestHash, Revision: first.Revision, Now: 7, Reply: w.Reply, User: "u"}
	for i, o := range first.Objects {
		want.Refs = append(want.Refs, Ref{w.Ops[i].Path, o.Revision, o.LastModified, o.Deleted})
	}
	if got := n.apply(w)[0].Replayed; !reflect.DeepEqual(got, want) || n.rows(spaceJournal) < 2 {
		t.Errorf("%d rows\n got %+v\nwant %+v", n.rows(spaceJournal), got, want)
	}
}

// The first rows of a large transaction do not have its request, and were once trimmed before it.
func TestWindowCoversAllRowsOfARequest(t *testing.T) {
	n, w := newNode(t), Txn{RequestID: []byte("id")}
	for i := range 3 * rowEvents {
		w.Ops = append(w.Ops, Op{Type: OpPut, Path: Path(fmt.Sprint("/buckets/b", i))})
	}
	n.apply(put("/buckets/a", 1, `{}`), w)
	for _, to := range []Revision{2, rowEvents + 1, n.Revision()} {
		next, waits, err := n.view().TrimStep(to, 1<<20, false)
		if n.apply(Txn{Ops: []Op{{Type: OpTrimEvents, Revision: to}}}); next != 1 || !waits || err != nil || n.view().EventFloor() != 1 {
			t.Errorf("up to %d: a step to %d, waits %v, %v; the floor is %d", to, next, waits, err, n.view().EventFloor())
		}
	}
}

// Only the last row of a request counted, so large permissions in the others could fill the disk.
func TestAllRowsCountForTheWindow(t *testing.T) {
	for _, id := range [][]byte{nil, []byte("later")} {
		n, first, later := newNode(t), put("/buckets/a", 1, `{}`), Txn{RequestID: id}
		first.RequestID = []byte("first")
		n.apply(first)
		for i := range 10*rowEvents + 1 {
			later.Ops = append(later.Ops, Op{Type: OpPut, Path: Path(fmt.Sprint("/buckets/b", i))})
		}
		before, size := n.meta.RequestBytes, uint64(0)
		n.apply(later)
		must(t, eachJournal(n.view().source(), 1, func(_ *journalRow, bytes int) (bool, error) { size += uint64(bytes); return true, nil }))
		if counted := n.meta.RequestBytes - before; counted != size {
			t.Errorf("id %q: %d of %d bytes count", id, counted, size)
		}
	}
}

// A node that has restarted looks for an id in the store, and another one asks its memory first.
func TestAnIDThatWasAnAliasIsKnownWithAndWithoutARestart(t *testing.T) {
	first, second := put("/buckets/a", 1, `{}`), put("/buckets/b", 1, `{}`)
	first.RequestID, first.RequestAlias, second.RequestID = []byte("id"), []byte("x"), []byte("x")
	running, restarted := newNode(t), openNode(t, vfs.NewMem())
	running.apply(first)
	restarted.apply(first)
	restarted.snapshot(1)
	_ = restarted.st.Close()
	restarted = openNode(t, restarted.fs)
	defer restarted.st.Close()
	running.apply(second)
	restarted.apply(second)
	if rows := differingRows(restarted, running); rows != "" {
		t.Error(rows)
	}
}
