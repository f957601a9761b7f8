package live

import (
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"quinto/fsm"
)

func shared(p string, permissions ...string) fsm.Op {
	op, acl := put(p, "{}"), map[string][]string{}
	for _, pair := range permissions {
		permission, principal, _ := strings.Cut(pair, " ")
		acl[permission] = append(acl[permission], principal)
	}
	op.ACL = fsm.NewACL(acl)
	return op
}

func group(p string, members ...string) fsm.Op {
	op := put(p, "{}")
	op.Members = members
	return op
}

func remove(p string) fsm.Op { return fsm.Op{Type: fsm.OpDelete, Path: fsm.Path(p)} }

// asBob opens a stream with a snapshot, from an id if there is one.
func asBob(t *testing.T, h *Hub, target, id string) net.Conn {
	t.Helper()
	r := &Request{Request: from("127.0.0.1"), Snapshot: true, Resumes: id != ""}
	r.Path, r.Query, _ = strings.Cut(target, "?")
	r.Header["authorization"] = "bob"
	r.Since, _ = ParseEventID(id)
	values, _ := url.ParseQuery(r.Query)
	r.Seen, _ = ParseSeen(values["_seen"])
	st, refusal := h.Open(t.Context(), r)
	if refusal != nil {
		t.Fatalf("%s", refusal.Body)
	}
	server, client := net.Pipe()
	t.Cleanup(func() { _ = client.Close() })
	st.Start(server, nil)
	return client
}

// caughtUp returns the events of a stream up to ready, in words, and their ids.
func caughtUp(t *testing.T, c net.Conn) (words string, ids []string) {
	t.Helper()
	var all []string
	scan(t, c, func(e *got) bool {
		word := e.name
		if e.data.Action != "" {
			word = e.data.Action + ":" + e.data.Data.ID
		}
		all, ids = append(all, word), append(ids, e.id)
		return e.name != eventReady
	})
	return strings.Join(all, " "), ids
}

// sharedNode has a collection in which bob can read the record "his", and a group the record "theirs".
func sharedNode(t *testing.T) *node {
	n := newNode(t)
	n.write(put("/buckets/b", "{}"), put("/buckets/x", "{}"), put(collection, "{}"), group(guests, carol),
		shared(list+"/his", "read "+bob), shared(list+"/theirs", "read "+guests), put(list+"/plain", "{}"))
	return n
}

func TestRightsThatChangeWhileAClientIsAway(t *testing.T) {
	type ops = []fsm.Op
	const same, his, both = "start ready", "start reset snapshot:his ready", "start reset snapshot:his snapshot:theirs ready"
	join, leave, share := group(guests, bob), group(guests), shared(collection, "read "+bob)
	const own = "/buckets/x/groups/own"
	var strangers ops
	for i := range 1500 {
		strangers = append(strangers, group(fmt.Sprint("/buckets/x/groups/n", i), bob))
	}
	for name, c := range map[string]struct {
		before, away ops
		want         string
	}{
		"the collection is shared":                      {nil, ops{share}, "start reset snapshot:his snapshot:theirs snapshot:plain ready"},
		"it is taken away":                              {ops{share}, ops{put(collection, "{}")}, his},
		"it is given and taken back":                    {nil, ops{share, put(list+"/new", "{}"), put(collection, "{}")}, his},
		"only creating is left":                         {ops{share, remove(list + "/his")}, ops{shared(collection, "record:create "+bob)}, "start reset ready"},
		"the last share ends":                           {ops{shared(collection, "record:create "+bob)}, ops{put(list+"/his", "{}")}, "start leave:his ready"},
		"he joins a group":                              {nil, ops{join}, both},
		"he leaves it":                                  {ops{join}, ops{leave}, his},
		"then its record is deleted":                    {ops{join}, ops{leave, remove(list + "/theirs")}, his},
		"its record was deleted before":                 {ops{join}, ops{remove(list + "/theirs"), leave}, "start delete:theirs ready"},
		"it is deleted and made again":                  {ops{join}, ops{remove(guests), leave}, his},
		"a group of others is made again":               {nil, ops{put(list+"/theirs", "{}"), remove(guests), group(guests, carol), group(own, bob)}, same},
		"his group gave him nothing, and is made again": {ops{join, share}, ops{shared(collection, "read "+guests), shared(collection, "read "+bob), remove(guests), join}, same},
		"its bucket is deleted":                         {ops{join}, ops{{Type: fsm.OpDeleteTree, Path: "/buckets/x"}}, his},
		"somebody else is added":                        {nil, ops{shared(collection, "read "+carol)}, same},
		"he may also write":                             {ops{share}, ops{shared(collection, "write "+bob)}, same},
		"somebody else joins his group":                 {ops{join}, ops{group(guests, bob, carol)}, same},
		"he joins, and had read all":                    {ops{share}, ops{join}, same},
		"strangers add him to their own":                {nil, append(strangers, put(list+"/plain", `{"n":1}`)), same},
	} {
		t.Run(name, func(t *testing.T) {
			n := sharedNode(t)
			h := n.serve(t)
			for _, op := range c.before {
				n.write(op)
			}
			id := newest(t, h)
			n.write(c.away...)
			if got, _ := caughtUp(t, asBob(t, h, list, id)); got != c.want {
				t.Errorf("%s, want %s", got, c.want)
			}
		})
	}
}

// Bob reads these records anyway. The server finds that out only for as many as limits.md says.
func TestSearchThatReachesItsLimitResets(t *testing.T) {
	for records, want := range map[int]string{450: "start ready", 550: "start reset"} {
		n := sharedNode(t)
		h := n.serve(t)
		ops := []fsm.Op{remove(list + "/theirs")}
		for i := range records {
			ops = append(ops, shared(fmt.Sprint(list, "/n", i), "read "+guests, "read "+bob))
		}
		n.write(ops...)
		id := newest(t, h)
		n.write(group(guests, bob))
		if got, _ := caughtUp(t, asBob(t, h, list, id)); !strings.HasPrefix(got, want) {
			t.Errorf("%d records: %.40s, want %s", records, got, want)
		}
	}
}

// A user loses the groups of a bucket with it, also in a stream of another bucket.
func TestConnectedStreamLosesTheGroupsOfADeletedBucket(t *testing.T) {
	n := sharedNode(t)
	n.write(group(guests, bob))
	h := n.serve(t)
	c := asBob(t, h, list, "")
	caughtUp(t, c)
	joined(t, h, 1)
	n.write(fsm.Op{Type: fsm.OpDeleteTree, Path: "/buckets/x"}, shared(list+"/secret", "read "+guests))
	if got, _ := caughtUp(t, c); got != "reset snapshot:his ready" {
		t.Error(got)
	}
}

func TestAdministratorsChangeWhileAClientIsAway(t *testing.T) {
	n := sharedNode(t)
	plain, other := n.serve(t), n.serve(t, bob)
	check := func(before, after *Hub, want string) {
		t.Helper()
		if got, _ := caughtUp(t, asBob(t, after, list, newest(t, before))); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
	check(plain, other, "reset snapshot:his snapshot:theirs snapshot:plain ready")
	check(other, plain, "reset snapshot:his ready")
	check(other, n.serve(t, bob), "start ready")
	check(plain, n.serve(t, carol), "start ready")
	check(n.serve(t, carol), plain, "start ready")
	check(other, n.serve(t, bob, carol), "start ready")
	check(plain, n.serve(t, guests), "reset snapshot:his ready") // he may be in it
	n.write(shared(collection, "read "+bob))
	check(other, plain, "start ready")
}

// Each kind of event has the id of its own user, also where streams share their bytes.
func TestIDsOfAdministratorsAndOthersResume(t *testing.T) {
	for _, admin := range []string{bob, carol} {
		n := sharedNode(t)
		h := n.serve(t, admin)
		c := asBob(t, h, list, "")
		_, ids := caughtUp(t, c)
		joined(t, h, 1)
		n.write(shared(list+"/new", "read "+bob))
		scan(t, c, func(e *got) bool { ids = append(ids, e.id); return false })
		h.mu.Lock()
		h.each(func(st *Stream) { ids = append(ids, strings.Fields(string(heartbeats{}.of(st).b))[1]) })
		h.mu.Unlock()
		for _, id := range ids[1:] {
			if got, _ := caughtUp(t, asBob(t, h, list, id)); !strings.HasPrefix(got, "start") || strings.Contains(got, "reset") {
				t.Errorf("%s is an administrator, and bob resumes from %s: %s", admin, id, got)
			}
		}
	}
}

// A disk that is set back has the same history, and uses its revisions again.
func TestRevisionThatWasUsedAgainIsUnknown(t *testing.T) {
	n, h := begin(t)
	c := asBob(t, h, list, "")
	caughtUp(t, c)
	joined(t, h, 1)
	n.write(put(list+"/a", "{}"))
	var ids []string
	scan(t, c, func(e *got) bool {
		ids = append(ids, e.id)
		return false
	})
	_, fresh := caughtUp(t, asBob(t, h, list, ""))
	_, replayed := caughtUp(t, asBob(t, h, list, "2"))
	if id, _ := ParseEventID(replayed[0]); id.Time != 0 {
		t.Errorf("start tells the time of a revision that the client has only named: %s", replayed[0])
	}
	h.mu.Lock()
	ids = slices.Concat(ids, fresh[1:], replayed[1:], []string{h.handled.String()})
	h.mu.Unlock()

	time.Sleep(2 * time.Millisecond)
	again, other := begin(t)
	again.write(put(list+"/b", "{}"))
	for _, id := range ids {
		if got, _ := caughtUp(t, asBob(t, h, list, id)); got != "start ready" {
			t.Errorf("%s on its own disk: %s", id, got)
		}
		if got, _ := caughtUp(t, asBob(t, other, list, id)); got != "reset snapshot:b ready" {
			t.Errorf("%s on the other: %s", id, got)
		}
		if got, _ := caughtUp(t, asBob(t, h, list+"?_seen="+id, "")); got != "start snapshot:a ready" {
			t.Errorf("%s was seen on its own disk: %s", id, got)
		}
		if got, _ := caughtUp(t, asBob(t, other, list+"?_seen=1&_seen="+id, "2")); got != "reset snapshot:b ready" {
			t.Errorf("%s was seen on the other: %s", id, got)
		}
	}
}

func TestSnapshotGoesOnAfterEachObject(t *testing.T) {
	for _, query := range []string{"", "?in_id=a,b,c,d,e,f"} {
		n, h := begin(t)
		for _, id := range []string{"e", "b", "c", "d", "a"} { // all but the first have the same time
			op := put(list+"/"+id, "{}")
			op.LastModified, op.HasTime = 1000+fsm.Timestamp(len(strings.Trim(id, "e"))), true
			n.write(op)
		}
		all, ids := caughtUp(t, asBob(t, h, list+query, ""))
		words := strings.Fields(all)
		if len(words) != 7 || words[1] != "snapshot:e" {
			t.Fatal(all)
		}
		last := strings.TrimPrefix(words[5], "snapshot:")
		n.write(put(list+"/e", `{"n":1}`), remove(list+"/"+last), put(list+"/f", "{}"))
		for i := 1; i <= 5; i++ {
			want := slices.Concat([]string{"start"}, words[min(i+1, 5):5], []string{"update:e", "delete:" + last, "create:f", "ready"})
			if got, again := caughtUp(t, asBob(t, h, list+query, ids[i])); got != strings.Join(want, " ") || again[0] != ids[i] {
				t.Errorf("%q after %s: %s %v, want %v", query, ids[i], got, again, want)
			}
		}
		if got, _ := caughtUp(t, asBob(t, h, list+"/e", ids[1])); got != "reset snapshot:e ready" {
			t.Errorf("of an object: %s", got)
		}
	}
}

// The reader can hold a state that is older than the one at which a first stream has joined.
func TestOlderViewOfTheReaderIsNoRestore(t *testing.T) {
	n, h := begin(t)
	old, err := h.View()
	if err != nil {
		t.Fatal(err)
	}
	defer old.Close()
	n.write(put(list+"/a", "{}"))
	st, _ := dial(t, h, false)
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, err := h.deliverSome(old, old.Revision(), newPass()); err != nil || h.handled.Revision != n.Revision() || st.skip != n.Revision() {
		t.Errorf("the reader is back at %s: %v", h.handled, err)
	}
}

func TestNodeThatIsCutOffEndsItsStreams(t *testing.T) {
	n, h := begin(t)
	fresh, stale := asBob(t, h, list, ""), asBob(t, h, list+"?_consistency=stale", "")
	caughtUp(t, fresh)
	caughtUp(t, stale)
	joined(t, h, 2)
	n.alone.Store(true)
	time.AfterFunc(errorPause, func() { n.alone.Store(false) })
	h.endIfBehind(time.Minute) // an election
	joined(t, h, 2)
	n.alone.Store(true)
	h.endIfBehind(time.Millisecond)
	if got, _ := caughtUp(t, fresh); got != "end" {
		t.Error(got)
	}
	joined(t, h, 1)
}

func TestNodeWithoutALeaderIsNotReady(t *testing.T) {
	n, h := begin(t)
	id := newest(t, h)
	n.write(put(list+"/a", "{}"))
	n.alone.Store(true)
	if got, _ := caughtUp(t, asBob(t, h, list, id)); got != "start create:a end" {
		t.Error(got)
	}
}

// erase erases the bucket x with its past, as when its owner leaves.
func (n *node) erase() {
	n.write(fsm.Op{Type: fsm.OpDeleteTree, Path: "/buckets/x"}, fsm.Op{Type: fsm.OpErase, Name: carol, Members: []string{"/buckets/x"}})
	purge := &fsm.Purge{UpTo: n.Revision()}
	for range 100 {
		v, err := n.FSM.View()
		if err != nil {
			n.t.Fatal(err)
		}
		step, more, err := purge.Step(v)
		if v.Close(); err != nil {
			n.t.Fatal(err)
		}
		if n.write(step.Ops...); !more {
			return
		}
	}
}

// An erasure removes events from the middle of the log, also the one that a client's id names.
func TestEventsThatAreErasedWhileAClientIsAway(t *testing.T) {
	type ops = []fsm.Op
	const theirs = "/buckets/x/collections/c"
	for name, c := range map[string]struct {
		before, away ops
		want         string
	}{
		"they are not his business":  {ops{remove(guests), put(theirs, "{}")}, ops{put(theirs, `{"n":1}`)}, "start ready"},
		"he has left a group by one": {ops{group(guests, bob)}, ops{remove(guests)}, "reset snapshot:his ready"},
	} {
		t.Run(name, func(t *testing.T) {
			n := sharedNode(t)
			h := n.serve(t)
			n.write(c.before...)
			id := newest(t, h)
			n.write(c.away...)
			n.erase()
			if got, _ := caughtUp(t, asBob(t, h, list+"?_seen="+id, id)); got != c.want {
				t.Errorf("%s, want %s", got, c.want)
			}
		})
	}
}

// A stream looks at the state anew for its replay, to join, and then through the reader.
func TestEventsThatAreErasedWhileAStreamCatchesUp(t *testing.T) {
	for _, before := range []int64{2, 3, 4} {
		t.Run(fmt.Sprint("before look ", before), func(t *testing.T) {
			n := sharedNode(t)
			n.write(group(guests, bob))
			var looks atomic.Int64
			n.beforeView = func() {
				if looks.Add(1) == before {
					n.write(remove(guests))
					n.erase()
				}
			}
			var names string
			scan(t, asBob(t, n.serve(t), list, ""), func(e *got) bool {
				names += e.name + " "
				return strings.Count(names, eventReady) < 2
			})
			if names != "start snapshot snapshot ready reset snapshot ready " {
				t.Error(names)
			}
		})
	}
}

func TestFeedIsResetIfItsEventsAreErased(t *testing.T) {
	const theirs = "/buckets/x/collections/c"
	n := sharedNode(t)
	h := n.serve(t)
	n.write(shared(theirs, "read "+bob))
	early, _ := ParseEventID(newest(t, h))
	n.write(put(theirs, "{}"))
	late, _ := ParseEventID(newest(t, h))
	n.erase()
	for _, feed := range []string{"/changes", "/buckets/x/changes"} {
		r := from("127.0.0.1")
		r.Path, r.Header["authorization"] = feed, "bob"
		w, v, refusal := h.options.Service.Watch(t.Context(), r, "", 0)
		if refusal != nil {
			t.Fatalf("%s", refusal.Body)
		}
		for id, want := range map[EventID]string{early: "trimmed", late: ""} {
			if got, err := h.Gap(w, v, id); got != want || err != nil {
				t.Errorf("%s from %v: %q, %v, want %q", feed, id, got, err, want)
			}
		}
		v.Close()
	}
}

// Signing in takes a revision without an event, so that is the usual place of a new stream.
func TestDiskThatWasSetBackIsNoticedAtARevisionWithoutEvent(t *testing.T) {
	session := fsm.Op{Type: fsm.OpPutSystemRow, Path: "/buckets/b/sessions/s", Data: []byte("{}")}
	n, h := begin(t)
	n.write(put(list+"/a", "{}"), session)
	id := newest(t, h)
	time.Sleep(2 * time.Millisecond)
	again, other := begin(t)
	again.write(put(list+"/b", "{}"), session)
	for hub, want := range map[*Hub]string{h: "start ready", other: "reset snapshot:b ready"} {
		if got, _ := caughtUp(t, asBob(t, hub, list, id)); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
