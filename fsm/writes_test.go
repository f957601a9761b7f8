package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand"
	"testing"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

func openMem(t *testing.T) *pebble.DB {
	t.Helper()
	db, err := pebble.Open("", &pebble.Options{FS: vfs.NewMem(), DisableWAL: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return db
}

func contents(t *testing.T, r interface {
	NewIter(*pebble.IterOptions) (*pebble.Iterator, error)
}) string {
	t.Helper()
	it, err := r.NewIter(nil)
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	for ok := it.First(); ok; ok = it.Next() {
		fmt.Fprintf(&out, "%s=%s ", it.Key(), it.Value())
	}
	if err := it.Close(); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// The same operations on writes and on an indexed batch read the same rows, and leave the same
// rows in the store.
func TestWritesMatchABatch(t *testing.T) {
	r := rand.New(rand.NewSource(3))
	a, b := openMem(t), openMem(t)
	w := newWrites()
	for range 300 {
		w.begin(a)
		batch := b.NewIndexedBatch()
		ranges := r.Intn(3) == 0
		for i := range r.Intn(40) {
			k, v := []byte(fmt.Sprint(r.Intn(30))), []byte(fmt.Sprint(i))
			switch n := r.Intn(20); {
			case n < 10:
				must(t, w.set(k, v), batch.Set(k, v, nil))
			case n < 14:
				must(t, w.delete(k), batch.Delete(k, nil))
			case n < 15 && ranges:
				must(t, w.deleteRange(k, []byte("3")), batch.DeleteRange(k, []byte("3"), nil))
			case n < 16 && ranges:
				it, err := w.newIter([]byte("0"), []byte("9"))
				must(t, err)
				must(t, it.Close())
			case n < 17 && i > 0: // as if another key had the same hash
				w.collide([]byte(fmt.Sprint(r.Intn(30))), k)
			}
			got, want := read(t, w, k), read(t, batch, k)
			if got != want {
				t.Fatalf("%s reads %q, want %q", k, got, want)
			}
		}
		must(t, w.commit(), batch.Commit(pebble.NoSync), batch.Close())
		w.close()
		if got, want := contents(t, a), contents(t, b); got != want {
			t.Fatalf("got  %s\nwant %s", got, want)
		}
	}
}

// collide makes k find the row of other.
func (w *writes) collide(other, k []byte) {
	h := xxhash.Sum64(k)
	if _, taken := w.at[h]; !taken && w.batch == nil {
		if i, ok := w.at[xxhash.Sum64(other)]; ok {
			w.at[h] = i
		}
	}
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, r interface {
	Get([]byte) ([]byte, io.Closer, error)
}, k []byte) string {
	t.Helper()
	v, found, err := readCopy(r, k)
	must(t, err)
	return fmt.Sprint(found, string(v))
}

// Deleted ranges must not pile up in the memtable: each write and read would get slower.
func TestDeletedRangesDoNotPileUp(t *testing.T) {
	n := newNode(t)
	for i := range maxRanges/3 + 1 { // a cascade has three
		c := Path(fmt.Sprint("/buckets/b/collections/c", i))
		if n.writes.flushed != nil {
			t.Fatalf("a flush after %d cascades", i)
		}
		n.apply(Txn{Ops: []Op{{Type: OpPut, Path: c, Data: []byte("{}")}, {Type: OpDeleteTree, Path: c}}})
	}
	if n.writes.flushed == nil || n.writes.ranges != 0 {
		t.Errorf("no flush after %d ranges", n.writes.ranges)
	}
}
