package fsm

import (
	"bytes"
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
)

var sampleTxn = Txn{
	RequestID: []byte("request-id"), RequestHash: []byte("hash"), RequestAlias: []byte("alias"), UserID: "basicauth:abc", Now: 1795308102077, Reply: []byte{1, 2},
	Compares: []Compare{{CompareObject, "/buckets/b", 7}, {CompareList, "/buckets", 8}},
	Ops: []Op{
		{Type: OpPut, Path: "/buckets/b/groups/g", Data: []byte(`{"members":["x"]}`), ACL: NewACL(map[string][]string{"write": {"b", "a", "a"}, "read": {"c"}, "none": {}}), Members: []string{"x"}, LastModified: -3, HasTime: true, Exact: true},
		{Type: OpPutTombstone, Path: "/buckets/t", LastModified: 5, HasTime: true},
		{Type: OpDelete, Path: "/buckets/d"}, {Type: OpDeleteTree, Path: "/buckets/e"},
		{Type: OpSetListTimestamp, Path: "/buckets", LastModified: 9, HasTime: true, IfAbsent: true},
		{Type: OpPurgeTombstones, Path: "/buckets", LastModified: 4, HasTime: true},
		{Type: OpTrimEvents, Revision: 3}, {Type: OpRegisterNotifier, Name: "n", Value: []byte("h")}, {Type: OpForgetNotifier, Name: "n"},
		{Type: OpAdvanceCursor, Name: "n", Revision: 4, Partitions: []Partition{{"/buckets/b", 2}}},
		{Type: OpSetFeatureLevel, Level: 1}, {Type: OpSetSetting, Name: "s", Value: []byte("v")},
	},
}

// historyTxn has the operations of histories.
var historyTxn = Txn{Now: 1795308102077, Ops: []Op{
	{Type: OpPutSystemRow, Path: "/buckets/b/history/h", Data: []byte(`{}`)},
	{Type: OpPut, Path: "/buckets/b/groups/g", Data: []byte(`{}`)},
	{Type: OpAppendHistory, Path: "/buckets/b/groups/g", Data: []byte(`{"action":"update"}`), ACL: NewACL(map[string][]string{"read": {"a"}})},
	{Type: OpDropSystemRows, Path: "/buckets/b/history", Members: []string{"h", "i"}},
}}

var flushTxn = Txn{UserID: "account:a", Now: 1795308102078, Ops: []Op{{Type: OpFlush, Members: []string{"cache/", "nonce/"}}}}

// epochTxn is what a recovery logs.
var epochTxn = Txn{Now: 1795308102080, Ops: []Op{{Type: OpBeginEpoch}}}

var freshTxn = Txn{Now: 1795308102079, ReadAt: 7, Ops: []Op{{Type: OpPut, Path: "/buckets/b", Data: []byte(`{}`), Fresh: true}}}

// termTxn is a write that a follower has forwarded.
var termTxn = Txn{Now: 1795308102081, Term: 7, Ops: []Op{{Type: OpPut, Path: "/buckets/b", Data: []byte(`{}`)}}}

// aboveTxn has an entry that refers to its parents.
var aboveTxn = Txn{Now: 1795308102082, Ops: []Op{{Type: OpPut, Path: "/buckets/b/groups/g"}, {Type: OpAppendHistory, Path: "/buckets/b/groups/g", Data: []byte(`{}`), Above: true}}}

// partsTxn is a batch whose parts have credentials of their own.
var partsTxn = Txn{UserID: "account:a", Now: 1795308102083, Ops: []Op{
	{Type: OpPut, Path: "/buckets/a", Data: []byte(`{}`)},
	{Type: OpPut, Path: "/buckets/b", Data: []byte(`{}`), UserID: "account:b", HasUser: true},
	{Type: OpDeleteTree, Path: "/buckets/a", HasUser: true},
}}

// batchTxn has operations that repeat each other.
var batchTxn = func() Txn {
	t := Txn{UserID: "account:a", Now: 1, Compares: []Compare{{CompareObject, "/buckets/b", 1}}}
	for i, acl := range []ACL{OwnACL("account:a"), OwnACL("account:b"), OwnACL("account:b"), nil} {
		p := Path("/buckets/b/collections/c/records").Child(string(rune('a' + i)))
		t.Compares = append(t.Compares, Compare{CompareObject, string(p), Revision(i)})
		t.Ops = append(t.Ops, Op{Type: OpPut, Path: p, Data: []byte{'1' + byte(i/2)}, ACL: acl}, Op{Type: OpAppendHistory, Path: p, Data: []byte(`{}`), ACL: Readers(acl)})
	}
	return t
}()

func TestOperationsLeaveOutWhatTheyRepeat(t *testing.T) {
	b := EncodeTxn(&batchTxn)
	if goldenFile(t, "entry_batch.hex", b); bytes.Count(b, []byte("records")) != 1 || bytes.Count(b, []byte("write")) != 1 {
		t.Errorf("%q", b)
	}
}

func TestEventsNameTheUserOfTheirOperation(t *testing.T) {
	goldenFile(t, "entry-parts.hex", EncodeGroup(testCluster, [][]byte{EncodeTxn(&partsTxn)}))
	n := newNode(t)
	n.apply(partsTxn)
	var users []string
	err := n.view().Events(0, func(e *Event) bool { users = append(users, e.UserID); return true })
	if want := []string{"account:a", "account:b", ""}; err != nil || !reflect.DeepEqual(users, want) {
		t.Errorf("%q %v", users, err)
	}
}

func TestTxnRoundTrip(t *testing.T) {
	for _, want := range []Txn{sampleTxn, flushTxn, historyTxn, freshTxn, epochTxn, aboveTxn, partsTxn, batchTxn, termTxn} {
		got, err := DecodeTxn(EncodeTxn(&want))
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%v\n got %+v\nwant %+v", err, got, want)
		}
	}
}

func TestACL(t *testing.T) {
	acl := sampleTxn.Ops[0].ACL
	if want := map[string][]string{"write": {"a", "b"}, "read": {"c"}}; !reflect.DeepEqual(acl.Map(), want) {
		t.Fatalf("%v", acl.Map())
	}
	if !acl.Grants(map[string]bool{"b": true}, "write") || acl.Grants(map[string]bool{"b": true}, "read") || acl.Grants(map[string]bool{"a": true}, "none") {
		t.Fatal("Grants")
	}
	if NewACL(nil) != nil || NewACL(map[string][]string{"read": {}}) != nil {
		t.Fatal("an ACL without principals is none")
	}
}

// A grant in an early permission was once lost if a later permission followed, because only the
// inner loop ended.
func TestACLEachStops(t *testing.T) {
	acl := NewACL(map[string][]string{"read": {"a"}, "record:create": {"b"}, "write": {"c"}})
	for permission, principal := range map[string]string{"read": "a", "record:create": "b", "write": "c"} {
		if !acl.Grants(map[string]bool{principal: true}, permission) {
			t.Errorf("%s of %s is not seen", permission, principal)
		}
	}
	calls := 0
	acl.Each(func(_, _ []byte) bool { calls++; return false })
	if calls != 1 {
		t.Fatalf("called %d times after it said stop", calls)
	}
}

// TestReleasedEncodings pins every encoding that reaches the log or the store. If it fails,
// this program reads the data of a released version in another way. Use a new format byte
// instead, and keep reading the old format.
func TestReleasedEncodings(t *testing.T) {
	o := Object{Path: "/buckets/b", Revision: 9, LastModified: 1795308102077, Data: []byte(`{"a":1}`), ACL: sampleTxn.Ops[0].ACL, Members: []string{"x", "y"}}
	goldenFile(t, "entry.hex", EncodeGroup(testCluster, [][]byte{EncodeTxn(&sampleTxn)}))
	goldenFile(t, "entry-flush.hex", EncodeGroup(testCluster, [][]byte{EncodeTxn(&flushTxn)}))
	goldenFile(t, "object.hex", encodeObject(&o))
	goldenFile(t, "version.hex", encodeVersion(o.Path, o.LastModified, encodeObject(&o)))
	goldenFile(t, "tombstone.hex", encodeObject(&Object{Revision: 3, Deleted: true}))
	goldenFile(t, "index.hex", slices.Concat(encodeIndex(indexRow{LastModified: 1795308102077, Revision: 9, Deleted: true}), encodeIndex(indexRow{Revision: 9, entry: entryRef{true, 5}})))
	goldenFile(t, "list.hex", encodeList(&ListInfo{Timestamp: -1, Revision: 2, Count: 3, Tombstones: 4, Floor: 5, begun: 2, entries: 1, usual: usualGrants{"acl", 1, 2, 3}}))
	goldenFile(t, "notifier.hex", encodeNotifier(&Notifier{Hash: []byte("h"), Start: 1, Cursor: 2, Partitions: []Partition{{"l", 1}}}))
	goldenFile(t, "meta.hex", encodeMeta(&meta{ClusterID: "c", Revision: 1, FeatureLevel: 1, EventFloor: 2, EventCount: 3, Clock: 4, RequestFloor: 5, RequestCount: 6, RequestBytes: 7, MemberFloor: 8, JournalFloor: 9, Trees: 10}))
	goldenFile(t, "entry_history.hex", EncodeGroup(testCluster, [][]byte{EncodeTxn(&historyTxn)}))
	goldenFile(t, "entry_epoch.hex", EncodeGroup(testCluster, [][]byte{EncodeTxn(&epochTxn)}))
	goldenFile(t, "entry_fresh.hex", EncodeGroup(testCluster, [][]byte{EncodeTxn(&freshTxn)}))
	goldenFile(t, "entry_term.hex", EncodeGroup(testCluster, [][]byte{EncodeTxn(&termTxn)}))
	goldenFile(t, "object_of.hex", encodeObject(&Object{Revision: 9, Data: []byte(`{}`), Of: &Ref{"/buckets/b", 9, 0, false}}))
	goldenFile(t, "object_granted.hex", encodeObject(&Object{Revision: 9, ACL: o.ACL, grantsAt: 3, usual: true}))
	goldenFile(t, "hold.hex", encodeHold(hold{entryRef{true, 1}, 2, 3}))
	goldenFile(t, "members.hex", encodeMembers([]membership{{"a", 3}, {"b", 7}}))
	keys := [][]byte{objectKey("/buckets", 2, -1, "b"), indexKey("/buckets/b", 2), key(spaceList, "/buckets"), keyRevision(spaceJournal, 7), keyRevision(spaceVersion, 7),
		key(spaceRequest, "id"), keyAt(spaceTree, "/buckets/b", 7), keyAt(spaceHold, "/buckets/b", 7), key(spaceNotifier, "n"), key(spaceSetting, "s"), metaKey(), memberKey("m", "/buckets/b", 7), key(spaceMembers, "/p"), key(spaceMemberAt, "m"), entryKey(), encodeEntry(3, 4)}
	var all []byte
	for _, k := range keys {
		all = append(append(all, k...), 0xff, 0xff)
	}
	goldenFile(t, "keys.hex", all)
	goldenFile(t, "keys_grant.hex", grantKey("/buckets/b", "p", 7))
	goldenFile(t, "grantees.hex", []byte(NewACL(map[string][]string{"write": {"a", "b"}, "read": {"a"}}).grantees()[0].permissions))
}

func TestDecodeRefuses(t *testing.T) {
	for name, tx := range map[string]Txn{
		"list path for an object":  {Ops: []Op{{Type: OpPut, Path: "/buckets"}}},
		"object path for a list":   {Ops: []Op{{Type: OpPurgeTombstones, Path: "/buckets/b"}}},
		"NUL in a path":            {Ops: []Op{{Type: OpPut, Path: "/buckets/a\x00b"}}},
		"empty id":                 {Ops: []Op{{Type: OpPut, Path: "/buckets/"}}},
		"unknown op":               {Ops: []Op{{Type: 77, Path: "/buckets/b"}}},
		"op zero":                  {Ops: []Op{{}}},
		"nameless notifier":        {Ops: []Op{{Type: OpRegisterNotifier}}},
		"NUL in a member":          {Ops: []Op{{Type: OpPut, Path: "/buckets/b", Members: []string{"a\x00"}}}},
		"broken ACL":               {Ops: []Op{{Type: OpPut, Path: "/buckets/b", ACL: ACL{1, 2, 3}}}},
		"flush of all settings":    {Ops: []Op{{Type: OpFlush, Members: []string{""}}}},
		"flush with many prefixes": {Ops: []Op{{Type: OpFlush, Members: make([]string, MaxFlushPrefixes+1)}}},
		"unknown compare":          {Compares: []Compare{{Kind: 10, Key: "/buckets/b"}}},
		"long request id":          {RequestID: make([]byte, MaxRequestIDBytes+1)},
		"entry too deep":           {Ops: []Op{{Type: OpPutSystemRow, Path: "/buckets/b/collections/c/history/h"}}},
		"entry of an entry":        {Ops: []Op{{Type: OpAppendHistory, Path: "/buckets/b/history/h"}}},
		"entry of a list":          {Ops: []Op{{Type: OpAppendHistory, Path: "/buckets/b/groups"}}},
		"drop with a slash":        {Ops: []Op{{Type: OpDropSystemRows, Path: "/buckets", Members: []string{"a/b/c"}}}},
	} {
		if _, err := DecodeTxn(EncodeTxn(&tx)); err == nil {
			t.Errorf("%s: decoded", name)
		}
	}
}

func FuzzDecodeEntry(f *testing.F) {
	f.Add(EncodeTxn(&sampleTxn))
	f.Add(EncodeTxn(&batchTxn))
	for _, op := range slices.Concat(flushTxn.Ops, historyTxn.Ops, sampleTxn.Ops, epochTxn.Ops, aboveTxn.Ops) {
		f.Add(EncodeTxn(&Txn{Now: 1, Ops: []Op{op}}))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = DecodeGroup(b)
		g, err := DecodeGroup(EncodeGroup(testCluster, [][]byte{b})) // past the checksum
		if err != nil {
			return
		}
		for i := range g.Txns {
			again, err := DecodeTxn(EncodeTxn(&g.Txns[i]))
			if err != nil || len(again.Ops) != len(g.Txns[i].Ops) {
				t.Fatalf("does not round-trip: %v", err)
			}
		}
	})
}

func FuzzDecodeRows(f *testing.F) {
	f.Add(encodeObject(&Object{Revision: 1, Data: []byte("{}")}))
	f.Add(sampleJournal().encode())
	f.Add(encodeMeta(&meta{ClusterID: "c"}))
	f.Fuzz(func(_ *testing.T, b []byte) {
		_ = decodeObject(b, &Object{})
		_ = decodeVersion(b, &Object{})
		_ = decodeList(b, &ListInfo{})
		if j, err := decodeJournal(keyRevision(spaceJournal, 1), b); err == nil {
			_, _ = j.stored()
			_ = j.eachEvent(func(*Event) bool { return true })
		}
		_ = decodeNotifier(b, &Notifier{})
		_ = decodeMeta(b, &meta{})
		_, _ = decodeHold(b)
		_, _ = decodeIndex(b, 1)
		_, _ = decodeMembers(b)
		ACL(b).Map()
	})
}

// Nothing that can be decoded makes Apply panic, and two machines that apply it in one batch
// and in two have the same state.
func FuzzApply(f *testing.F) {
	f.Add(EncodeTxn(&aboveTxn), EncodeTxn(&historyTxn))
	f.Add(EncodeTxn(&historyTxn), EncodeTxn(&Txn{Now: 3, Ops: []Op{{Type: OpDeleteTree, Path: "/buckets/b"}}}))
	f.Add(EncodeTxn(&sampleTxn), EncodeTxn(&Txn{Now: 3, Ops: []Op{{Type: OpDeleteTree, Path: "/buckets/b"}}}))
	f.Add(EncodeTxn(&sampleTxn), EncodeTxn(&flushTxn))
	f.Add(EncodeTxn(&epochTxn), EncodeTxn(&sampleTxn))
	one, two := newNode(f), newNode(f)
	f.Fuzz(func(t *testing.T, x, y []byte) {
		a, err := DecodeTxn(x)
		b, err2 := DecodeTxn(y)
		if err != nil || err2 != nil {
			return
		}
		at := one.Applied()
		logs := []*raft.Log{entry(at+1, a), entry(at+2, b)}
		for _, l := range logs {
			if err, ok := one.ApplyBatch([]*raft.Log{l})[0].(error); ok && !errors.Is(err, ErrHalted) {
				t.Fatal(err)
			}
		}
		two.ApplyBatch(logs)
		if one.HaltError() != nil || two.HaltError() != nil {
			t.Fatalf("what decodes must apply: %v %v", one.HaltError(), two.HaltError())
		}
		if g, w := hashOf(t, two), hashOf(t, one); g != w {
			t.Fatalf("%s, %s", g, w)
		}
	})
}

// The length of a field takes one more byte at each of these sizes.
func TestNestedFieldsAreEncodedLikeOthers(t *testing.T) {
	for _, size := range []int{0, 1, 127, 128, 16383, 16384, 1 << 21} {
		content := bytes.Repeat([]byte("abc"), size)[:size]
		got := AppendNested([]byte("before"), 17, func(b []byte) []byte { return append(b, content...) })
		if !bytes.Equal(got, appendBytes([]byte("before"), 17, content)) {
			t.Errorf("%d bytes are encoded differently", size)
		}
	}
}
