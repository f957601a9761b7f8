package fsm

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"quinto/fsm/store"
)

// restored restores a backup of n into a new store.
func restored(t *testing.T, n *node, r Restore) *node {
	t.Helper()
	size, rc, err := n.st.OpenBackup()
	if err != nil {
		t.Fatal(err)
	}
	fs := vfs.NewMem()
	st, err := store.Open(store.Options{FS: fs, Dir: "state", Prepare: func(db *pebble.DB, _ store.Kind, _, _ uint64) error {
		_, err := r.Apply(db)
		return err
	}})
	if err == nil {
		err = st.Restore(rc, size, raft.SnapshotMeta{Version: 1, ID: "restored", Index: r.Index, Term: r.Term})
	}
	if err = errors.Join(err, rc.Close()); err != nil {
		t.Fatal(err)
	}
	m, err := Open(st)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	return &node{t: t, fs: fs, st: st, FSM: m}
}

// A restored state belongs to a new cluster and a new log. Its revisions begin a new epoch, and
// its lists have later times than any that clients have seen.
func TestRestore(t *testing.T) {
	n := newNode(t)
	for i := range 300 {
		n.apply(put(Path("/buckets/b"+string(rune('a'+i%7))), Timestamp(1000+i), `{"n":1}`))
	}
	old := n.view()
	r := Restore{ClusterID: "new", Index: 1, Term: 1, Raise: 5000, At: 6000, Forget: []string{"node/"}}
	m := restored(t, n, r)
	v := m.view()
	if v.ClusterID() != "new" || v.Revision() != EpochStep || v.Applied() != 1 || m.Applied() != 1 {
		t.Fatal(v.ClusterID(), v.Revision(), v.Applied())
	}
	if v.StateHash() == old.StateHash() {
		t.Error("the rolling hash goes on as if nothing had happened")
	}
	l, err := v.List("/buckets")
	if err != nil || l.Timestamp != 5001 || l.Count != 7 {
		t.Errorf("%+v %v", l, err)
	}
	o, err := v.Get("/buckets/ba")
	was, err2 := old.Get("/buckets/ba")
	if err != nil || err2 != nil || o.LastModified != was.LastModified || o.Revision != was.Revision {
		t.Errorf("%+v %+v %v %v", o, was, err, err2)
	}
	epochs, err := v.Epochs()
	if err != nil || len(epochs) != 1 || epochs[0] != (Epoch{Last: 300, Next: EpochStep, From: testCluster, At: 6000}) {
		t.Fatalf("%+v %v", epochs, err)
	}
	h := m.st.Acquire()
	rows, err := CheckRows(h.DB())
	h.Release()
	if err != nil || rows == 0 {
		t.Error(rows, err)
	}
	if _, err := v.Hash(); err != nil {
		t.Error(err)
	}
	// Entries of the new log are applied, from its second one on. Those of the old cluster halt
	// the machine.
	enc := EncodeTxn(&Txn{Now: 7000, Ops: []Op{{Type: OpPut, Path: "/buckets/z", Data: []byte("{}")}}})
	out := m.ApplyBatch([]*raft.Log{{Index: 2, Term: 2, Type: raft.LogCommand, Data: EncodeGroup("new", [][]byte{enc})}})
	if res, ok := out[0].([]Result); !ok || res[0].Revision != EpochStep+1 {
		t.Fatalf("%+v", out)
	}
	if err, ok := m.ApplyBatch([]*raft.Log{{Index: 3, Term: 2, Type: raft.LogCommand, Data: EncodeGroup(testCluster, [][]byte{enc})}})[0].(error); !ok || !errors.Is(err, ErrHalted) {
		t.Error(err)
	}
}

func TestRestoreKeepsListsOfTheLastState(t *testing.T) {
	n := newNode(t)
	n.apply(put("/buckets/a", 1000, `{}`))
	first := restored(t, n, Restore{ClusterID: "x", Index: 1, Term: 1})
	second := restored(t, first, Restore{ClusterID: "y", Index: 1, Term: 1, Above: 5*EpochStep + 3})
	v := second.view()
	if l, err := v.List("/buckets"); err != nil || l.Timestamp != 1000 {
		t.Errorf("%+v %v", l, err)
	}
	epochs, err := v.Epochs()
	if err != nil || len(epochs) != 2 || v.Revision() != 6*EpochStep || epochs[1].Last != EpochStep {
		t.Errorf("%d %+v %v", v.Revision(), epochs, err)
	}
}

func TestEpochs(t *testing.T) {
	epochs := Epochs{{Last: 100, Next: EpochStep}, {Last: EpochStep + 10, Next: 2 * EpochStep}}
	for r, want := range map[Revision]bool{
		1: false, 100: false, 101: true, EpochStep - 1: true, EpochStep: false, EpochStep + 10: false,
		EpochStep + 11: true, 2 * EpochStep: false, 2*EpochStep + 7: false,
	} {
		if epochs.Lost(r) != want {
			t.Errorf("Lost(%d) is not %v", r, want)
		}
	}
	for _, c := range []struct {
		from Revision
		n    uint64
		want Revision
	}{
		{50, 7, 43}, {50, 70, 0}, {EpochStep + 5, 3, EpochStep + 2}, {EpochStep + 5, 5, EpochStep}, {EpochStep + 5, 6, 99},
		{2*EpochStep + 5, 16, 99}, {2 * EpochStep, 1000, 0},
	} {
		if got := epochs.Back(c.from, c.n); got != c.want {
			t.Errorf("Back(%d, %d) = %d, want %d", c.from, c.n, got, c.want)
		}
	}
	for _, c := range []struct {
		from Revision
		n    uint64
		want Revision
	}{
		{50, 7, 57}, {50, 70, 100}, {100, 1, EpochStep}, {EpochStep + 3, 100, EpochStep + 10}, {EpochStep + 10, 1, 2 * EpochStep}, {2 * EpochStep, 3, 2*EpochStep + 3},
	} {
		if got := epochs.Forward(c.from, c.n); got != c.want {
			t.Errorf("Forward(%d, %d) = %d, want %d", c.from, c.n, got, c.want)
		}
	}
	goldenFile(t, "epoch.hex", encodeEpoch(&Epoch{Last: 300, Next: EpochStep, From: testCluster, At: 6000}))
}
