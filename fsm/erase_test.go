package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand"
	"testing"

	"github.com/hashicorp/raft"
)

func writtenBy(users ...string) ACL { return NewACL(map[string][]string{"write": users}) }

// purgeAll does what the leader does after an erasure. between is called after each step.
func (n *node) purgeAll(between func()) {
	n.t.Helper()
	p := &Purge{UpTo: n.meta.Erased}
	for more := true; more; between() {
		v, err := n.View()
		if err != nil {
			n.t.Fatal(err)
		}
		var txn Txn
		txn, more, err = p.Step(v)
		if v.Close(); err != nil {
			n.t.Fatal(err)
		}
		n.apply(txn)
	}
}

// has reports whether a key or a value of the state contains a word.
func (n *node) has(word string) (found bool) {
	_ = n.view().each([]byte{spaceObject}, []byte{spaceEnd}, func(k, row []byte) (bool, error) {
		found = bytes.Contains(k, []byte(word)) || bytes.Contains(row, []byte(word))
		return !found, nil
	})
	return found
}

func TestWhichVersionsAreErased(t *testing.T) {
	const own, forum, hers, taken = Path("/buckets/own"), "/buckets/town/collections/forum/records/", Path("/buckets/town/collections/hers"), "taken"
	versions := []struct {
		word   string
		path   Path
		acl    ACL
		erased bool
	}{
		{"her bucket", own, writtenBy("ann"), true},
		{"by bob in her bucket", own + "/collections/c/records/r", writtenBy("bob"), true},
		{"her post", forum + "post", writtenBy("ann"), true},
		{"her post with a helper", forum + "post", writtenBy("ann", "bob"), true},
		{"what she deleted earlier", forum + "earlier", writtenBy("ann"), true},
		{"what she still shares", forum + "shared", writtenBy("ann", "bob"), false},
		{"before she took it from bob", forum + taken, writtenBy("bob"), false},
		{"before anybody had it", forum + taken, nil, false},
		{"after she took it", forum + taken, writtenBy("ann"), true},
		{"her collection", hers, writtenBy("ann"), true},
		{"inherited in her collection", hers + "/records/a", nil, true},
		{"by bob in her collection", hers + "/records/b", writtenBy("bob"), false},
	}
	for _, trimmed := range []bool{false, true} {
		n := newNode(t)
		for _, c := range versions {
			n.apply(recorded(1, Op{Type: OpPut, Path: c.path, ACL: c.acl, Data: []byte(`"<` + c.word + `>"`)}))
		}
		if n.apply(Txn{Ops: []Op{{Type: OpDelete, Path: forum + "earlier"}}}); trimmed {
			n.apply(Txn{Ops: []Op{{Type: OpTrimEvents, Revision: n.Revision()}}})
		}
		n.apply(Txn{Ops: []Op{{Type: OpDeleteTree, Path: own}, {Type: OpDeleteTree, Path: hers}, {Type: OpDelete, Path: forum + "post"}, {Type: OpDelete, Path: forum + taken},
			{Type: OpErase, Name: "ann", Members: []string{string(own), string(hers), forum + "post", forum + taken}}}})
		later := n.apply(Txn{Ops: []Op{{Type: OpPut, Path: forum + "post", ACL: writtenBy("ann"), Data: []byte(`{}`)}}})[0].Revision
		for _, purged := range []bool{false, true} {
			if purged {
				n.purgeAll(func() {})
			}
			for i, c := range versions {
				o, err := n.view().Version(c.path, Revision(i+1))
				if errors.Is(err, ErrTrimmed) != c.erased || c.erased && o.Data != nil || !c.path.Under(own) && errors.Is(err, ErrErased) != c.erased {
					t.Errorf("trimmed %v, purged %v: %s: %s, %v", trimmed, purged, c.word, o.Data, err)
				}
				if purged && n.has("<"+c.word+">") == c.erased {
					t.Errorf("trimmed %v: %s is in the state: %v", trimmed, c.word, c.erased)
				}
			}
			if _, err := n.view().Version(forum+"post", later); err != nil {
				t.Errorf("a version from after the erasure: %v", err)
			}
		}
		n.apply(Txn{Ops: []Op{{Type: OpSweep}}})
		if v := n.view(); v.Erasing() || n.rows(spaceErasure) != 0 || n.has(string(own)+"/") || v.EventCount() != uint64(len(n.events())) {
			t.Errorf("after the purge: %d marks, ids of her bucket: %v, %d of %d events", n.rows(spaceErasure), n.has(string(own)+"/"), len(n.events()), v.EventCount())
		}
	}
}

func TestErasedRequestsAreOnlyKnownToBeDone(t *testing.T) {
	n := newNode(t)
	send := func(id, user string, op Op) {
		n.apply(Txn{RequestID: []byte(id), UserID: user, Reply: []byte("answer to " + id), Ops: []Op{op}})
	}
	send("sign-up", "", Op{Type: OpPut, Path: "/accounts/ann"})
	send("hers", "ann", Op{Type: OpSetSetting, Name: "s"})
	send("his", "bob", Op{Type: OpPut, Path: "/buckets/b"})
	send("erasure", "ann", Op{Type: OpErase, Name: "ann", Members: []string{"/accounts/ann"}})
	for _, purged := range []bool{false, true} {
		if purged {
			n.purgeAll(func() {})
		}
		for id, stays := range map[string]bool{"sign-up": false, "hers": false, "his": true, "erasure": true} {
			q, err := n.view().Request([]byte(id))
			if err != nil || q == nil || (len(q.Reply) > 0) != stays || purged && n.has("answer to "+id) != stays {
				t.Errorf("purged %v: %s: %+v, %v", purged, id, q, err)
			}
		}
	}
}

// A mark on a bucket that was not deleted made its history unreadable: the purge took the versions
// in which its entries find their readers.
func TestPurgeLeavesThePermissionsOfAHeldVersion(t *testing.T) {
	const c, record = Path("/buckets/b/collections/c"), Path("/buckets/b/collections/c/records/r")
	n := newNode(t)
	n.apply(put(c, 1, `"secret"`), Txn{Ops: []Op{{Type: OpPut, Path: record}, {Type: OpAppendHistory, Path: record, Above: true}}})
	n.apply(put(c, 2, `{}`), Txn{Ops: []Op{{Type: OpErase, Name: "ann", Members: []string{"/buckets/b"}}}})
	n.purgeAll(func() {})
	if err := n.view().Scan(HistoryList(c), ScanOptions{}, func(*Object) bool { return true }); err != nil || n.has("secret") {
		t.Errorf("the history: %v, the data is left: %v", err, n.has("secret"))
	}
}

// Trims delete rows while a purge is on its way, and others are erased meanwhile.
func TestNothingEscapesAPurge(t *testing.T) {
	r := rand.New(rand.NewSource(randomSeed(t)))
	n := newNode(t)
	const list = Path("/buckets/b/collections/c/records")
	for range 30 {
		var txns []Txn
		for j := range 100 {
			user := []string{"ann", "bob", "eve"}[j%3]
			op := Op{Type: OpPut, Path: list.Child(fmt.Sprint(user, r.Intn(50))), ACL: writtenBy(user), Data: []byte(`"by ` + user + `"`)}
			txns = append(txns, recorded(1, op))
		}
		n.apply(txns...)
	}
	erase := func(user string) {
		var ops []Op
		for i := range 50 {
			ops = append(ops, Op{Type: OpDelete, Path: list.Child(fmt.Sprint(user, i))})
		}
		n.apply(Txn{Ops: append(ops, Op{Type: OpErase, Name: user})})
	}
	erase("ann")
	steps := 0
	trim := func() {
		n.apply(Txn{Ops: []Op{{Type: OpTrimEvents, Revision: n.meta.EventFloor + Revision(r.Intn(1500))}}})
	}
	n.purgeAll(func() {
		if steps++; steps == 2 {
			erase("eve")
		}
		trim()
	})
	if n.has("by ann") || !n.view().Erasing() {
		t.Fatalf("after the first purge: her data %v, erasing %v", n.has("by ann"), n.view().Erasing())
	}
	if n.purgeAll(trim); n.has("by eve") || !n.has("by bob") || n.view().Erasing() {
		t.Fatalf("after the second purge: eve %v, bob %v", n.has("by eve"), n.has("by bob"))
	}
}

func TestEncodingsOfErasures(t *testing.T) {
	goldenFile(t, "erasure_txn.hex", EncodeTxn(&Txn{Now: 1, Ops: []Op{{Type: OpErase, Name: "u", Members: []string{"/buckets/b"}},
		{Type: OpPurgeErased, Revision: 7, Value: []byte{spaceJournal}}}}))
	goldenFile(t, "erasure_mark.hex", append(erasureKey(markPath, "/buckets/b"), encodeErasure(erasureMark{7, "u"})...))
	goldenFile(t, "erasure_meta.hex", encodeMeta(&meta{Erased: 7, Purged: 5}))
	goldenFile(t, "erasure_purged_event.hex", encodeMeta(&meta{Erased: 7, PurgedEvent: 4}))
	goldenFile(t, "erasure_version.hex", encodeVersion("/buckets/b", 2, encodeObject(&Object{Revision: 3, ACL: writtenBy("u"), erased: true})))
}

// The rows of meta and of usage are written at the end of a batch, and batches differ among nodes.
func TestAPurgeGetsEquallyFarInAnyBatch(t *testing.T) {
	erase := Op{Type: OpErase, Name: "ann"}
	for i := range SweepRows {
		erase.Members = append(erase.Members, fmt.Sprint("/buckets/b", i))
	}
	log := []*raft.Log{
		entry(1, Txn{Ops: []Op{erase, {Type: OpCountUsage}}}),
		entry(2, put("/buckets/b", 1, `{}`), put("/buckets/b/collections/c", 1, `{}`)),
		entry(3, Txn{Ops: []Op{{Type: OpPurgeErased, Revision: 1, Value: []byte{spaceJournal}}}}),
	}
	one := newNode(t)
	for _, l := range log {
		one.Apply(l)
	}
	for cut := range len(log) {
		n := newNode(t)
		n.ApplyBatch(log[:cut])
		n.ApplyBatch(log[cut:])
		if rows := differingRows(n, one); rows != "" || n.Applied() != 3 {
			t.Errorf("with a batch that begins after entry %d:\n%s", cut, rows)
		}
	}
}
