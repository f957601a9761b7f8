package fsm

import (
	"fmt"
	"math/rand"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
)

// Random logs with many trims lead to the same state on a machine that always has its bits, on
// one that never has any, and on one that loses them now and then in a restart.
func TestTrimIsTheSameWithoutBits(t *testing.T) {
	for seed := int64(1); seed <= 3; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewSource(seed))
			with, without, sometimes := newNode(t), newNode(t), openNode(t, vfs.NewMem())
			defer func() { _ = sometimes.st.Close() }()
			kept := 0
			for i := uint64(1); i <= 900; i++ {
				txns := []Txn{randomTxn(r, Timestamp(1_000_000+i)), randomTxn(r, Timestamp(1_000_000+i))}
				if r.Intn(5) == 0 {
					floor := with.Revision() - min(with.Revision(), Revision(r.Intn(200)))
					txns = append(txns, Txn{Now: 1, Ops: []Op{{Type: OpTrimEvents, Revision: floor}}})
				}
				l := entry(i, txns...)
				*without.untouched = untouched{}
				for _, n := range []*node{with, without, sometimes} {
					n.ApplyBatch([]*raft.Log{l})
				}
				if r.Intn(150) == 0 {
					sometimes.snapshot(i)
					_ = sometimes.st.Close()
					sometimes = openNode(t, sometimes.fs)
				}
				if i%60 != 0 {
					continue
				}
				for at := Revision(1); at <= with.Revision(); at++ {
					if with.untouched.has(at) {
						kept++
					}
				}
				if want, none, some := hashOf(t, with), hashOf(t, without), hashOf(t, sometimes); none != want || some != want {
					t.Fatalf("entry %d: %s with all bits, %s without any, %s with some", i, want, none, some)
				}
			}
			if kept == 0 {
				t.Fatal("no event had a bit")
			}
		})
	}
}

func TestUntouched(t *testing.T) {
	var u untouched
	u.remove(3)
	u.trimmed(9)
	for _, r := range []Revision{70, 71, 200, 1000} {
		u.add(r)
	}
	u.remove(71)
	u.remove(5000)
	for r, want := range map[Revision]bool{3: false, 70: true, 71: false, 72: false, 200: true, 1000: true, 5000: false} {
		if u.has(r) != want {
			t.Errorf("%d: %v", r, !want)
		}
	}
	u.trimmed(199)
	if u.has(70) || !u.has(200) || u.base != 192 {
		t.Errorf("after a trim: %v %v, base %d", u.has(70), u.has(200), u.base)
	}
	u.trimmed(5000)
	u.add(5001)
	u.add(EpochStep + 7)
	if u.has(5001) || !u.has(EpochStep+7) || len(u.bits) != 1 {
		t.Errorf("a new epoch: %v %v, %d words", u.has(5001), u.has(EpochStep+7), len(u.bits))
	}
}

// A step ends before the event that would exceed its bytes, but it always takes at least one
// event.
func TestTrimStep(t *testing.T) {
	n := newNode(t)
	for i, size := range []int{1, 1, 5000, 1, 1} {
		n.apply(put(Path(fmt.Sprint("/buckets/b", i)), Timestamp(i), fmt.Sprintf(`{"a":"%0*d"}`, size, 0)))
	}
	for _, c := range []struct {
		floor, to Revision
		bytes     int
		want      Revision
	}{{0, 5, 1 << 20, 5}, {0, 2, 1 << 20, 2}, {0, 5, 1000, 2}, {2, 5, 1000, 3}, {3, 5, 1000, 5}, {5, 5, 1000, 5}} {
		n.apply(Txn{Now: 9, Ops: []Op{{Type: OpTrimEvents, Revision: c.floor}}})
		if got, err := n.view().TrimStep(c.to, c.bytes); err != nil || got != c.want {
			t.Errorf("%+v: %d %v", c, got, err)
		}
	}
}
