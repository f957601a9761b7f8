package fsm

import (
	"fmt"
	"slices"
	"testing"
)

// What was written is in one of the spans, however long ago that was, and what is new seldom has any.
func TestRecentForgetsNothing(t *testing.T) {
	const first, writes = 1000, (maxGenerations + 2) * generationHashes
	h, wrong := newHot(&meta{Revision: first}), 0
	hash := func(r Revision) uint64 { return uint64(r) * 0x9e3779b97f4a7c15 }
	if got := h.written(1, first-1); !slices.Equal(got, []span{{first - 1, first}}) {
		t.Fatalf("before the start: %v", got)
	}
	for r := Revision(first + 1); r < first+writes; r++ {
		wrong += int(count(h.written(hash(r), max(first, r-100)) != nil))
		h.recent.begin(h.revision)
		h.recent.add(hash(r))
		if h.revision = r; r%997 != 0 {
			continue
		}
		old := first + 1 + Revision(hash(r))%(r-first)
		if got := h.written(hash(old), first); !slices.ContainsFunc(got, func(s span) bool { return s.after < old && old <= s.last }) {
			t.Fatalf("%d is not in %v", old, got)
		}
	}
	if wrong > writes/100 || len(h.recent.generations) != maxGenerations {
		t.Errorf("%d of %d new ones have spans, in %d generations", wrong, writes, len(h.recent.generations))
	}
}

// Of the writers that have found a path absent, one wins, whatever a node remembers. No node looks
// for a new id in the store.
func TestOneCreateOfAPathWins(t *testing.T) {
	n := newBoundNode(t)
	create := func(id int, readAt Revision) (won bool, looks int) {
		w := put(Path(fmt.Sprint("/buckets/b/collections/c/records/", id)), 1, `{}`)
		w.Compares, w.ReadAt = []Compare{{CompareObject, string(w.Ops[0].Path), 0}}, readAt
		n.meta.Index++
		a := newApplier(newWrites().begin(n.db), n.meta, n.hot)
		defer a.writes.close()
		r, err := a.txn(&w)
		must(t, err)
		again, err := a.txn(&w)
		if must(t, err); again.Conflict == nil {
			t.Errorf("%d was created twice in one entry", id)
		}
		n.commit(a)
		return r.Conflict == nil, a.missed
	}
	for id := range 100 {
		if id%10 == 0 {
			n.hot = newHot(&n.meta) // as after a start
		}
		if won, looks := create(id, n.meta.Revision); !won || looks > 0 {
			t.Errorf("%d: won %v, after %d looks", id, won, looks)
		}
		if won, _ := create(id/2, Revision(id/2)); won {
			t.Errorf("%d was created twice", id/2)
		}
	}
}
