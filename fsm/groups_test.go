package fsm

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"
)

// sweep deletes everything that cascades left, as the leader does, and counts the steps.
func (n *node) sweep() (steps int) {
	n.t.Helper()
	for from, first := []byte(nil), true; from != nil || first; first = false {
		v, err := n.View()
		if err != nil {
			n.t.Fatal(err)
		}
		at, next, err := v.Sweep(from, false)
		v.Close()
		if err != nil {
			n.t.Fatal(err)
		}
		if at != nil {
			n.apply(Txn{Ops: []Op{{Type: OpSweep, Value: at}}})
			steps++
		}
		from = next
	}
	return steps
}

// groupsOf returns the groups of m, according to the rows of the groups.
func groupsOf(t *testing.T, v *View, m string) (out []Path) {
	t.Helper()
	err := v.Lists(func(list Path, _ ListInfo) bool {
		return v.Scan(list, ScanOptions{}, func(o *Object) bool {
			if slices.Contains(o.Members, m) {
				out = append(out, o.Path)
			}
			return true
		}) == nil
	})
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(out)
	return out
}

func group(p Path, members ...string) Txn {
	return Txn{Now: 1, Ops: []Op{{Type: OpPut, Path: p, Data: []byte(`{}`), Members: members}}}
}

var dropBucket = Txn{Now: 1, Ops: []Op{{Type: OpDeleteTree, Path: "/buckets/b"}}}

// A cascade leaves the rows of memberships, but they no longer count: neither for the deleted
// group, nor for a new one at the same path. Sweeps delete these rows and no others.
func TestMembershipsAfterACascade(t *testing.T) {
	n := newNode(t)
	bucket := put("/buckets/b", 1, `{}`)
	n.apply(bucket, group("/buckets/b/groups/old", "a", "b"))
	n.apply(group("/buckets/b/groups/g", "a", "b"), group("/buckets/c/groups/g", "a"), group("/buckets/b/groups/old", "a", "c"))
	check := func(rows int, a, b string) {
		t.Helper()
		v := n.view()
		ga, err := v.Groups("a")
		gb, err2 := v.Groups("b")
		if fmt.Sprint(ga) != a || fmt.Sprint(gb) != b || errors.Join(err, err2) != nil || n.rows(spaceMember) != rows {
			t.Fatalf("%v %v, %d rows, want %s %s %d (%v %v)", ga, gb, n.rows(spaceMember), a, b, rows, err, err2)
		}
	}
	check(5, "[/buckets/b/groups/g /buckets/b/groups/old /buckets/c/groups/g]", "[/buckets/b/groups/g]")
	n.apply(dropBucket)
	check(5, "[/buckets/c/groups/g]", "[]")
	n.apply(bucket, group("/buckets/b/groups/g", "b"))
	check(6, "[/buckets/c/groups/g]", "[/buckets/b/groups/g]")
	n.sweep()
	check(2, "[/buckets/c/groups/g]", "[/buckets/b/groups/g]")
	n.apply(group("/buckets/b/groups/g"))
	check(1, "[/buckets/c/groups/g]", "[]")
	n.apply(dropBucket, Txn{Now: 1, Ops: []Op{{Type: OpFlush}}})
	check(0, "[]", "[]")
	if n.sweep(); n.rows(spaceMemberAt) != 0 || n.rows(spaceMembers) != 0 {
		t.Errorf("%d and %d rows after a flush", n.rows(spaceMemberAt), n.rows(spaceMembers))
	}
}

// MemberSince rises once one of somebody's groups has changed for that person, was deleted, or was
// created again. It stays for a member who stays in a group that changes.
func TestMemberSinceAfterACascade(t *testing.T) {
	n := newNode(t)
	n.apply(put("/buckets/b", 1, `{}`), group("/buckets/b/groups/g", "a"))
	holds := func(why string, want bool, between ...Txn) {
		t.Helper()
		at, err := n.view().MemberSince("a")
		if err != nil {
			t.Fatal(err)
		}
		if len(between) > 0 {
			n.apply(between...)
		}
		if now, err := n.view().MemberSince("a"); err != nil || (now == at) != want {
			t.Errorf("%s: %d, then %d, %v", why, at, now, err)
		}
	}
	holds("nothing happened", true)
	holds("another joined", true, group("/buckets/b/groups/g", "a", "b"))
	holds("the bucket was deleted", false, dropBucket)
	holds("after it", true)
	holds("the group was created again", false, put("/buckets/b", 1, `{}`), group("/buckets/b/groups/g", "a"))
	holds("it was deleted and created again", false, dropBucket, group("/buckets/b/groups/g", "a"))
	n.apply(put("/buckets/b", 1, `{}`), dropBucket)
	n.sweep()
	holds("the rows are swept", true)
	holds("everything was deleted", true, Txn{Now: 2, Ops: []Op{{Type: OpFlush}}}) // there were no groups of that principal
}

// However many groups name a principal, reading them costs no more than MaxGroups, and the
// oldest memberships still count.
func TestGroupsAreBounded(t *testing.T) {
	n := newNode(t)
	n.apply(group("/buckets/z/groups/own", "victim"))
	flood := func(bucket string, count int) {
		var txns []Txn
		for i := range count {
			txns = append(txns, group(Path(fmt.Sprintf("/buckets/%s/groups/g%d", bucket, i)), "victim"))
		}
		n.apply(txns...)
	}
	flood("b", 500)
	n.apply(put("/buckets/b", 1, `{}`), dropBucket)
	flood("c", MaxGroups+100)
	got, err := n.view().Groups("victim")
	if err != nil || len(got) != MaxGroups || !slices.Contains(got, "/buckets/z/groups/own") {
		t.Fatalf("%d groups, %v", len(got), err)
	}
}

// Deleting a bucket writes the same few rows, however many memberships it contains.
func TestCascadeVisitsNoMembership(t *testing.T) {
	n := newNode(t)
	members := make([]string, 2000)
	for i := range members {
		members[i] = fmt.Sprintf("m%04d", i)
	}
	n.apply(put("/buckets/b", 1, `{}`))
	for i := range 5 {
		n.apply(group(Path(fmt.Sprintf("/buckets/b/groups/g%d", i)), members...))
	}
	a := newApplier(newWrites().begin(n.db), n.meta, n.hot)
	defer a.writes.close()
	if _, err := a.txn(&dropBucket); err != nil {
		t.Fatal(err)
	}
	if written := a.writes.batch.Count(); written > 30 {
		t.Errorf("%d rows for one cascade", written)
	}
	n.apply(dropBucket)
	if steps := n.sweep(); steps < 10 || n.rows(spaceMember) != 0 {
		t.Errorf("%d steps, %d rows left", steps, n.rows(spaceMember))
	}
}

func TestEncodingsOfCascades(t *testing.T) {
	sweep := Txn{Now: 1795308102081, Ops: []Op{{Type: OpSweep, Value: []byte{spaceMember, 'm'}}}}
	if got, err := DecodeTxn(EncodeTxn(&sweep)); err != nil || !reflect.DeepEqual(got, sweep) {
		t.Fatalf("%+v, %v", got, err)
	}
	goldenFile(t, "entry_sweep.hex", EncodeGroup(testCluster, [][]byte{EncodeTxn(&sweep)}))
	goldenFile(t, "keys_named.hex", grantList{"p", "/buckets"}.key())
}

func TestEncodingsOfHeldBodies(t *testing.T) {
	goldenFile(t, "entry_above.hex", EncodeGroup(testCluster, [][]byte{EncodeTxn(&aboveTxn)}))
	goldenFile(t, "object_above.hex", encodeObject(&Object{Revision: 9, Data: []byte(`{}`), Of: &Ref{"/buckets/b/groups/g", 9, 0, false}, above: []Ref{{"/buckets/b", 7, 0, false}}}))
}

func TestEncodingsOfExactTrims(t *testing.T) {
	trim := Txn{Now: 1, Ops: []Op{{Type: OpTrimEvents, Revision: 3, Exact: true}}}
	goldenFile(t, "entry_exact.hex", EncodeGroup(testCluster, [][]byte{EncodeTxn(&trim)}))
}

// A join has no row in spaceMemberAt: its revision is read from the membership.
func TestMemberSinceFollowsJoinsAndLeaves(t *testing.T) {
	n := newNode(t)
	for i, members := range [][]string{{"a"}, {"a"}, nil, nil, {"a"}} {
		op := Op{Type: OpPut, Path: Path(fmt.Sprint("/buckets/b/groups/g", i%2)), Members: members}
		other := Op{Type: OpPut, Path: Path(fmt.Sprint("/buckets/b/groups/other", i)), Members: []string{"a!", "A"}}
		want := n.apply(Txn{Ops: []Op{op, other}})[0].Objects[0].Revision
		for range 2 { // the second time from the cache
			if got, err := n.view().MemberSince("a"); got != want || err != nil {
				t.Errorf("step %d: %d, want %d: %v", i, got, want, err)
			}
			_, _ = n.view().Groups("a")
		}
	}
}
