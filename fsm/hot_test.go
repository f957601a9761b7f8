package fsm

import (
	"fmt"
	"math/rand"
	"testing"
)

// Through writes, cascades and purges, Views of any age read the same with and without the
// cached rows.
func TestCachedRowsAreCorrect(t *testing.T) {
	r := rand.New(rand.NewSource(5))
	n := newNode(t)
	var views []*View
	rounds := Timestamp(1200)
	if testing.Short() {
		rounds = 300 // a minute with the race detector, for one goroutine
	}
	filled := 0
	for i := Timestamp(1); i < rounds; i++ {
		filled += n.fillAgain()
		n.apply(randomTxn(r, 1_000_000+i))
		if r.Intn(3) == 0 {
			views = append(views, n.view())
		}
		if len(views) > 12 {
			views = views[1:]
		}
		for _, v := range views {
			if r.Intn(2) == 0 {
				compareWithCold(t, r, v)
			}
		}
	}
	if filled < 10 {
		t.Errorf("the filter of paths was ready %d times", filled)
	}
}

// fillAgain makes the next commit build the filter of paths again, once it is ready, and then
// returns 1.
func (n *node) fillAgain() int {
	n.hot.mu.Lock()
	defer n.hot.mu.Unlock()
	switch p := &n.hot.paths; {
	case !p.begun:
		p.missed = pathsMinMissed
	case p.ready && n.hot.entry > p.entry+3:
		*p = pathFilter{missed: pathsMinMissed}
		return 1
	}
	return 0
}

func compareWithCold(t *testing.T, r *rand.Rand, v *View) {
	t.Helper()
	cold := *v
	cold.hot = newHot(&meta{Revision: 1<<64 - 1, Index: 1<<64 - 1}) // knows nothing and learns nothing
	p := randomOp(r, 1).Path
	for ; len(p) > 1; p = p.Parent() {
		if !p.IsObject() {
			continue
		}
		got, err1 := v.Get(p)
		want, err2 := cold.Get(p)
		if fmt.Sprintf("%+v", got) != fmt.Sprintf("%+v", want) || err1 != nil || err2 != nil {
			t.Fatalf("%s at revision %d: %+v, in the store %+v %v %v", p, v.Revision(), got, want, err1, err2)
		}
	}
	list := randomOp(r, 1).Path.List()
	for ; len(list) > 1; list = list.Parent() {
		got, err1 := v.List(list)
		want, err2 := cold.List(list)
		if got != want || err1 != nil || err2 != nil {
			t.Fatalf("%s at revision %d: %+v, in the store %+v %v %v", list, v.Revision(), got, want, err1, err2)
		}
	}
	for _, m := range []string{"a", "m0", "m3", "nobody"} {
		got, _ := v.Groups(m)
		kept, _ := cold.Groups(m)
		if want := groupsOf(t, v, m); fmt.Sprint(got) != fmt.Sprint(want) || fmt.Sprint(kept) != fmt.Sprint(want) {
			t.Fatalf("groups of %s at revision %d: %v, in the store %v, by their own rows %v", m, v.Revision(), got, kept, want)
		}
	}
}

// The cache once counted memberships, but not the groups in them, so principals with many
// groups filled the memory.
func TestHotMembershipsAreBounded(t *testing.T) {
	h, groups := newHot(&meta{Revision: 1}), make([]Path, MaxGroups)
	for i := range hotRows {
		h.learnMember(fmt.Sprintf("account:somebody%d", i%5000), 1, groups, 1)
		held := 0
		for _, m := range h.members {
			held += len(m.groups)
		}
		if held != h.groups || held > hotGroups {
			t.Fatalf("%d groups are kept of %d principals, and %d are counted", held, len(h.members), h.groups)
		}
	}
}

// A full filter starts again, but one that was full before it was ready stays off.
func TestPathsAreBounded(t *testing.T) {
	room := 0
	for n := pathsFirst; n < pathsMax; n *= 2 {
		room += n
	}
	for _, ready := range []bool{false, true} {
		s := pathFilter{begun: true, ready: ready}
		for range 10 {
			s.gens = append(s.gens, newBloom(4))
		}
		if pathsFirst<<len(s.gens) != pathsMax || room > pathsMax {
			t.Fatalf("room for %d paths, at most %d", room, pathsMax)
		}
		s.add(1)
		if s.ready || s.off == ready || s.begun == ready || s.gens != nil {
			t.Errorf("ready %v: %+v", ready, s)
		}
	}
}

func TestListThatLosesARowMayHaveChanged(t *testing.T) {
	n := newNode(t)
	const list Path = "/sessions/a/tokens"
	since := n.apply(Txn{Now: 10, Ops: []Op{{Type: OpPutSystemRow, Path: list.Child("t"), Data: []byte(`{}`)}}})[0].Revision
	before := n.view().MayHaveChanged(list, since)
	n.apply(Txn{Now: 20, Ops: []Op{{Type: OpDropSystemRows, Path: list, Members: []string{"t"}}}})
	if after := n.view().MayHaveChanged(list, since); before || !after {
		t.Errorf("before %v, after %v", before, after)
	}
}
