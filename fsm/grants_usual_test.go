package fsm

import (
	"fmt"
	"maps"
	"math/rand"
	"strings"
	"testing"
)

// However records join and leave the usual ones of their list, the grants are those of a scan.
func TestUsualRecordsAreFound(t *testing.T) {
	const list = Path("/buckets/b/collections/c/records")
	r, n, usual := rand.New(rand.NewSource(randomSeed(t))), newNode(t), 0
	// Some seeds seldom empty the list, and need more steps until they have shown enough.
	for i := 0; i < 1500 || usual < 100 && i < 15_000; i++ {
		op := Op{Type: OpPut, Path: list.Child(fmt.Sprint(r.Intn(4))), ACL: writtenBy("ann")}
		switch k := r.Intn(40); {
		case k < 14:
			op.Type = OpDelete
		case k < 16:
			op.ACL = []ACL{nil, writtenBy("bob"), writtenBy("ann", "bob")}[r.Intn(3)]
		case k < 17:
			op.Data = []byte(strings.Repeat("1", maxUsualData+1))
		case k < 22:
			op.HasTime, op.LastModified = true, Timestamp(r.Intn(i+1)-5)
		}
		n.apply(Txn{Now: Timestamp(i), UserID: []string{"ann", "ann", "bob"}[i%3], Ops: []Op{op}})
		v, rows := n.view(), 0
		for _, who := range []string{"ann", "bob"} {
			want, named := map[Path]Revision{}, 0
			must(t, v.Scan(list, ScanOptions{}, func(o *Object) bool {
				if o.ACL.Grants(map[string]bool{who: true}, "write") {
					want[o.Path], usual = o.grantsSince(), usual+int(count(o.usual))
				}
				return true
			}))
			must(t, v.NamedIn(list, []string{who}, func(string) bool { named++; return true }))
			if got, err := v.GrantedSince(who); err != nil || !maps.Equal(got, want) || named != len(want) {
				t.Fatalf("step %d, %s: %v and %d by name, want %v; %v", i, who, got, named, want, err)
			}
			rows += len(want)
		}
		if l, _ := v.List(list); n.rows(spaceGrant) > rows || rows == 0 && l.usual != (usualGrants{}) {
			t.Fatalf("step %d: %d rows for %d grants, and the list has %+v", i, n.rows(spaceGrant), rows, l.usual)
		}
	}
	if usual < 100 {
		t.Errorf("only %d usual records were seen", usual)
	}
}

// A create writes the object, its id, and the row of its transaction. Its history adds one.
func TestRowsOfACreate(t *testing.T) {
	const list = Path("/buckets/b/collections/c/records")
	for history, want := range []int{3, 4} {
		n := newBoundNode(t)
		for i := range 3 {
			w := recorded(1, Op{Type: OpPut, Path: list.Child(fmt.Sprint(i)), Data: []byte(`{}`), ACL: OwnACL("u")})
			w.Ops, w.UserID, w.RequestID = w.Ops[:1+history], "u", NewRequestID([RandomIDBytes]byte{}, n.meta.Revision)
			a := newApplier(newWrites().begin(n.db), n.meta, n.hot)
			_, err := a.txn(&w)
			if must(t, err); i > 0 && len(a.writes.rows) != want {
				t.Errorf("%d entries: %d rows, want %d", history, len(a.writes.rows), want)
			}
			n.commit(a)
			a.writes.close()
		}
	}
}

// Two records for everybody, with an early and a late time, made all users scan what lay between.
func TestSharedRecordsMakeNoStrangerScan(t *testing.T) {
	const list = Path("/buckets/b/collections/c/records")
	for _, acl := range []ACL{writtenBy("system.Everyone"), writtenBy("ann", "bob"), writtenBy("bob")} {
		n := newNode(t)
		n.apply(Txn{UserID: "ann", Ops: []Op{{Type: OpPut, Path: list.Child("r"), ACL: acl}}})
		if l, err := n.view().List(list); err != nil || l.usual.count > 0 {
			t.Errorf("%v is usual: %v", acl.Map(), err)
		}
	}
}
