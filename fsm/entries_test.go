package fsm

import (
	"errors"
	"fmt"
	"math/rand"
	"slices"
	"testing"
	"uuid"
)

// recorded returns a write, followed by its entry.
func recorded(now Timestamp, op Op) Txn {
	return Txn{Now: now, Ops: []Op{op, {Type: OpAppendHistory, Path: op.Path, Data: []byte(`{}`)}}}
}

// checkNoPast checks that nothing is kept but what is in the lists.
func checkNoPast(t *testing.T, n *node) {
	t.Helper()
	var want int64
	for _, l := range listsOf(t, n.view()) {
		want += l.Count + l.Tombstones
	}
	versions, holds, trees, objects := n.rows(spaceVersion), n.rows(spaceHold), n.rows(spaceTree), int64(n.rows(spaceObject))
	if ids := int64(n.rows(spaceIndex)); versions != 0 || holds != 0 || trees != 0 || objects != want || ids > want {
		t.Fatalf("%d versions, %d holds and %d trees are left; %d rows and %d ids for %d objects", versions, holds, trees, objects, ids, want)
	}
}

// rows counts the rows of a key space.
func (n *node) rows(space byte) (count int) {
	v, err := n.View()
	if err != nil {
		n.t.Fatal(err)
	}
	defer v.Close()
	_ = v.each([]byte{space}, []byte{space + 1}, func(_, _ []byte) (bool, error) { count++; return true, nil })
	return count
}

// Whatever is written, deleted and trimmed, an entry finds the body that it was made for. When
// no entries and events are left, no versions are left either.
func TestEntriesHoldVersions(t *testing.T) {
	for seed := int64(1); seed <= 24; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			entriesHoldVersions(t, rand.New(rand.NewSource(seed)))
		})
	}
}

func entriesHoldVersions(t *testing.T, r *rand.Rand) {
	n := newNode(t)
	bodies := map[Revision]string{} // by the revisions of the entries
	recently := func(list Path, now Timestamp) string { return EntryID(list, now-Timestamp(r.Intn(min(int(now), 60)))) }
	for i := 1; i < 600; i++ {
		now := Timestamp(i)
		b := Path(fmt.Sprint("/buckets/b", r.Intn(2)))
		c := b.Child("collections").Child(fmt.Sprint("c", r.Intn(2)))
		op := Op{Type: OpPut, Path: c.Child("records").Child(fmt.Sprint("r", r.Intn(5))), Data: []byte(fmt.Sprintf(`{"n":%d}`, i))}
		switch k := r.Intn(42); {
		case k < 4:
			op.Type, op.Data = OpDelete, nil
		case k < 5:
			op = Op{Type: OpDeleteTree, Path: c}
		case k < 8:
			op.Path = []Path{b, c}[r.Intn(2)]
		case k < 9:
			n.apply(Txn{Now: now, Ops: []Op{{Type: OpDeleteTree, Path: b}}})
			if r.Intn(3) == 0 {
				n.apply(Txn{Now: now, Ops: []Op{{Type: OpFlush}}})
			}
			continue
		case k < 14:
			list := b.Child("history")
			n.apply(Txn{Now: now, Ops: []Op{{Type: OpDelete, Path: list.Child(recently(list, now))}, {Type: OpDropSystemRows, Path: list, Members: []string{recently(list, now)}}}})
			continue
		case k < 20:
			n.apply(Txn{Now: now, Ops: []Op{{Type: OpTrimEvents, Revision: n.Revision() - Revision(min(int(n.Revision()), r.Intn(30)))}}})
			checkBodies(t, n)
			checkEntries(t, n, bodies)
			continue
		case k < 22:
			n.apply(Txn{Now: now, Ops: []Op{op}}) // a write that is not recorded
			continue
		case k < 24: // any tree, not only the first
			n.apply(Txn{Now: now, Ops: []Op{{Type: OpSweep, Value: key(spaceTree, string([]Path{"", b, c}[r.Intn(3)])), Exact: r.Intn(3) == 0}}})
			continue
		}
		bodies[n.apply(recorded(now, op))[0].Objects[1].Revision] = string(op.Data)
	}
	checkBodies(t, n)
	checkEntries(t, n, bodies)
	var drop []Op
	for _, b := range []Path{"/buckets/b0", "/buckets/b1"} {
		var ids []string
		_ = n.view().Scan(b.Child("history"), ScanOptions{}, func(o *Object) bool { ids = append(ids, o.Path.ID()); return true })
		drop = append(drop, Op{Type: OpDropSystemRows, Path: b.Child("history"), Members: ids})
	}
	n.apply(Txn{Now: 1000, Ops: append(drop, Op{Type: OpTrimEvents, Revision: n.Revision() + 9})})
	n.sweep()
	n.apply(Txn{Now: 1001, Ops: []Op{{Type: OpTrimEvents, Revision: n.Revision()}}})
	checkNoPast(t, n)
}

// checkEntriesOf compares the entries of each object with what a scan of the whole list finds.
func checkEntriesOf(t *testing.T, v *View, list Path) {
	t.Helper()
	all := map[Path][]string{}
	_ = v.Scan(list, ScanOptions{}, func(o *Object) bool { all[o.Of.Path] = append(all[o.Of.Path], o.Path.ID()); return true })
	for target, want := range all {
		for _, o := range []ScanOptions{{}, {Reverse: true}} {
			var got []string
			known, err := v.HistoryOf(list, target, o, func(o *Object) bool { got = append(got, o.Path.ID()); return true })
			if o.Reverse {
				slices.Reverse(got)
			}
			if err != nil || known && !slices.Equal(got, want) {
				t.Fatalf("entries of %s: %v %v, want %v", target, got, err, want)
			}
			if unswept, _ := v.inTree(target); known != (len(all[""]) == 0 && !unswept) {
				t.Fatalf("the entries of %s: known %t", target, known)
			}
		}
	}
}

// checkEntries checks that every entry leads to the body that it was made for.
func checkEntries(t *testing.T, n *node, bodies map[Revision]string) {
	t.Helper()
	v, err := n.View()
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()
	for _, b := range []Path{"/buckets/b0", "/buckets/b1"} {
		checkEntriesOf(t, v, b.Child("history"))
		l, _ := v.List(b.Child("history"))
		live, dead := int64(0), int64(0)
		err := v.Scan(b.Child("history"), ScanOptions{Tombstones: true}, func(o *Object) bool {
			if o.Deleted {
				dead++
				return true
			}
			live++
			want := bodies[o.Revision]
			if o.Of.Deleted {
				if want != "" {
					t.Fatalf("%s refers to %+v, want %s", o.Path, o.Of, want)
				}
				return true
			}
			got, err := v.Version(o.Of.Path, o.Of.Revision)
			if err != nil || string(got.Data) != want || got.Revision != o.Revision {
				t.Fatalf("%s shows %s of %d, %v, want %s of %d", o.Path, got.Data, got.Revision, err, want, o.Revision)
			}
			return true
		})
		if err != nil || l.Count != live || l.Tombstones != dead {
			t.Fatalf("%v; list %+v, live %d, tombstones %d", err, l, live, dead)
		}
	}
}

// Entries make no events, and do not change the revisions of other objects.
func TestEntriesMakeNoEvents(t *testing.T) {
	n := newNode(t)
	one := n.apply(recorded(1, Op{Type: OpPut, Path: "/buckets/b", Data: []byte(`{"n":1}`)}))[0].Objects[1].Path
	two := n.apply(recorded(2, Op{Type: OpPut, Path: "/buckets/b", Data: []byte(`{"n":2}`)}))[0].Objects[1].Path
	n.apply(Txn{Now: 3, Ops: []Op{{Type: OpDelete, Path: one}}})
	v := n.view()
	if v.Revision() != 3 || v.EventCount() != 2 || n.rows(spaceVersion) != 1 || n.rows(spaceHold) != 0 { // the second event needs the first body
		t.Fatalf("revision %d, %d events, %d versions, %d holds", v.Revision(), v.EventCount(), n.rows(spaceVersion), n.rows(spaceHold))
	}
	// An ordinary object is not replaced by a system row. If one is put over an entry, it is
	// ordinary from then on.
	n.apply(put("/buckets/b/history/x", 4, `{"own":1}`))
	n.apply(Txn{Now: 5, Ops: []Op{{Type: OpPutSystemRow, Path: "/buckets/b/history/x", Data: []byte(`{}`)}}})
	n.apply(put(two, 6, `{"own":2}`))
	n.apply(Txn{Now: 7, Ops: []Op{{Type: OpDropSystemRows, Path: "/buckets/b/history", Members: []string{"x", two.ID(), "none"}}}})
	for id, want := range map[string]string{"x": `{"own":1}`, two.ID(): `{"own":2}`} {
		o, err := n.view().Get(Path("/buckets/b/history").Child(id))
		if err != nil || o.Of != nil || string(o.Data) != want {
			t.Fatalf("%+v %v", o, err)
		}
	}
	n.apply(put("/buckets/b", 8, `{"n":3}`))
	checkBodies(t, n)
	if n.rows(spaceHold) != 0 {
		t.Fatal("a hold without an entry")
	}
}

// A version has one entry at most, which the transaction that wrote it adds.
func TestOnlyANewVersionGetsAnEntry(t *testing.T) {
	n, write := newNode(t), recorded(1, Op{Type: OpPut, Path: "/buckets/b", Data: []byte(`{}`)})
	entry := write.Ops[1]
	write.Ops = append(write.Ops, entry)
	n.apply(write, put("/buckets/b/groups/g", 1, `{}`), Txn{Ops: []Op{entry, {Type: OpAppendHistory, Path: "/buckets/b/groups/g"}}})
	if l, err := n.view().List("/buckets/b/history"); err != nil || l.Count != 1 {
		t.Fatalf("%+v %v", l, err)
	}
}

func TestEntryIDs(t *testing.T) {
	const list, at = "/buckets/b/history", 1795308102077
	id := uuid.MustParse(EntryID(list, at))
	if id[6]>>4 != 4 || id[8]>>6 != 0b10 || id.String() != EntryID(list, at) {
		t.Errorf("%s is of version %d, variant %v", id, id[6]>>4, id[8]>>6)
	}
	goldenFile(t, "entry_id.hex", id[:])
	n := newNode(t)
	for _, now := range []Timestamp{at, at + maxEntryTime} { // the second one has no room in an id
		e := n.apply(recorded(now, Op{Type: OpPut, Path: "/buckets/b"}))[0].Objects[1]
		if got, err := n.view().Get(e.Path); err != nil || got.LastModified != now {
			t.Errorf("the entry of %d: %+v %v", now, got, err)
		}
	}
	checkEntriesOf(t, n.view(), list)
}

// An entry without a target keeps its body and its time.
func TestImportedEntry(t *testing.T) {
	n := newNode(t)
	n.apply(Txn{Now: 9, Ops: []Op{{Type: OpPutSystemRow, Path: "/buckets/b/history/h", Data: []byte(`{"target":{}}`), LastModified: 5, HasTime: true, Exact: true}}})
	o, err := n.view().Get("/buckets/b/history/h")
	if err != nil || o.Of == nil || *o.Of != (Ref{}) || o.LastModified != 5 || string(o.Data) != `{"target":{}}` {
		t.Fatalf("%+v %v", o, err)
	}
	if _, err := NewOverlay(n.view(), 9).Version("/buckets/b", StagedRevision); !errors.Is(err, ErrTrimmed) {
		t.Fatal(err)
	}
}
