package fsm

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
)

// After random writes, deletions and cascades, AsOf returns what each object was at each
// revision whose events are kept. An object that was created again was nothing before that.
func TestAsOf(t *testing.T) {
	n := newNode(t)
	r := rand.New(rand.NewPCG(1, 2))
	paths := []Path{"/buckets/a", "/buckets/a/groups/g", "/buckets/a/groups/h", "/buckets/b/groups/g"}
	type version struct {
		generation int // counts how often the path was created
		acl        string
	}
	generations, now := map[Path]int{}, map[Path]version{}
	was := map[Revision]map[Path]version{0: {}}
	gone := map[Path]bool{} // deleted with a parent, which leaves no trace
	for i := range 300 {
		p := paths[r.IntN(len(paths))]
		op := Op{Type: OpPut, Path: p, Data: []byte(`{}`), ACL: NewACL(map[string][]string{"read": {fmt.Sprint(i)}}), Members: []string{fmt.Sprint(i)}}
		if r.IntN(5) == 0 {
			op = Op{Type: OpDeleteTree, Path: p}
		}
		n.apply(Txn{Now: Timestamp(1000 + i), Ops: []Op{op}})
		if op.Type == OpPut {
			if now[p].generation == 0 {
				generations[p]++
			}
			now[p], gone[p] = version{generations[p], string(op.ACL)}, false
		} else if now[p].generation != 0 {
			for _, q := range paths {
				if q == p || q.Under(p) {
					delete(now, q)
					gone[q] = gone[q] || q != p
				}
			}
		}
		copied := map[Path]version{}
		maps.Copy(copied, now)
		was[n.Revision()] = copied
	}
	n.apply(Txn{Now: 2000, Ops: []Op{{Type: OpTrimEvents, Revision: 100}}})
	v := n.view()
	if v.EventFloor() != 100 {
		t.Fatalf("events are kept from %d on", v.EventFloor())
	}
	known := 0
	for at := v.EventFloor(); at <= v.Revision(); at++ {
		for _, p := range paths {
			want := was[at][p]
			if want.generation != generations[p] || gone[p] {
				want = version{}
			}
			o, err := v.AsOf(p, at)
			if err != nil || string(o.ACL) != want.acl || (want.generation == 0) != (len(o.Members) == 0) || o.Exists() != (want.generation != 0) {
				t.Fatalf("%s as of %d: %+v %v, want %+v", p, at, o, err, want)
			}
			if want.generation != 0 {
				known++
			}
		}
	}
	if known < 50 {
		t.Errorf("only %d versions are known", known)
	}
}
