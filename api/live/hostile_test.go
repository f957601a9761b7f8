package live

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/fairqueue"
)

// Whether a filter matches a version that bob could not read must make no difference to him.
func TestFilterTellsNothingOfThePast(t *testing.T) {
	type ops = []fsm.Op
	secret := func(data string, permissions ...string) fsm.Op {
		op := shared(list+"/boss", permissions...)
		op.Data = []byte(data)
		return op
	}
	const salary = `{"salary":73210}`
	share, mine := shared(collection, "read "+bob), put(list+"/mine", `{"salary":1}`)
	for name, c := range map[string]struct{ before, away ops }{
		"it is deleted, then all is shared": {ops{secret(salary)}, ops{remove(list + "/boss"), share}},
		"it is changed, then all is shared": {ops{secret(salary)}, ops{secret(`{}`), share}},
		"it comes and goes":                 {nil, ops{secret(salary), secret(`{}`), share}},
		"its group is made again": {ops{secret(salary, "read "+guests)},
			ops{secret(`{"salary":73210,"n":1}`, "read "+guests), remove(guests), group(guests), group("/buckets/x/groups/own", bob)}},
	} {
		t.Run(name, func(t *testing.T) {
			n := sharedNode(t)
			h := n.serve(t)
			n.write(append(c.before, put(list+"/other", "{}"))...)
			id := newest(t, h)
			mine.ACL = shared(list, "read "+bob).ACL
			for _, op := range append(ops{c.away[0], mine}, c.away[1:]...) {
				n.write(op)
			}
			told := func(guess string) (words string) {
				words, _ = caughtUp(t, asBob(t, h, list+"?in_salary=1,"+guess, id))
				return words
			}
			if right, wrong := told("73210"), told("5"); right != wrong {
				t.Errorf("%s for the right guess, and %s for a wrong one", right, wrong)
			}
		})
	}
}

// A stream that is slow to decide leaves the reader, and its client misses nothing.
func TestSlowDecisionsHoldUpNobodyElse(t *testing.T) {
	large := shared(list+"/large", "read "+bob)
	large.Data = []byte(`{"text":"` + strings.Repeat("x", 1<<20) + `"}`)
	var groups []string
	for i := range 1000 {
		groups = append(groups, fmt.Sprint("read /buckets/x/groups/n", i))
	}
	for name, c := range map[string]struct {
		streams int
		query   string
		change  fsm.Op
	}{
		"a search":              {1, "", group(guests, bob)},
		"many permissions":      {200, "", shared(collection, groups...)},
		"a filter on much data": {1, "?has_text=false", large},
	} {
		t.Run(name, func(t *testing.T) {
			n := sharedNode(t)
			n.write(shared(list+"/theirs", "read "+guests, "read "+bob))
			h := n.serve(t)
			var conns []net.Conn
			for range c.streams {
				conns = append(conns, asBob(t, h, list+c.query, ""))
				caughtUp(t, conns[len(conns)-1])
			}
			joined(t, h, c.streams)
			var leave []func() // with all turns taken, the streams stay aside
			for range maxCatchUps {
				turn, _ := h.catchUps.Enter(t.Context(), fairqueue.By("", carol))
				leave = append(leave, turn.Leave)
			}
			n.write(shared(list+"/a", "read "+bob), c.change, shared(list+"/b", "read "+bob))
			eventually(t, "no stream is put aside", func() bool {
				h.mu.Lock()
				defer h.mu.Unlock()
				return h.count < c.streams
			})
			for _, f := range leave {
				f()
			}
			n.write(shared(list+"/c", "read "+bob))
			for _, conn := range conns {
				var seen []string
				scan(t, conn, func(e *got) bool {
					seen = append(seen, e.name+":"+e.data.Data.ID)
					return e.data.Data.ID != "c"
				})
				if got := strings.Join(seen, " "); got != "change:a change:b change:c" {
					t.Fatal(got)
				}
			}
			joined(t, h, c.streams)
		})
	}
}

// Anybody can make groups of all users. That costs no decision where they give no rights.
func TestGroupsOfAStrangerCostOtherStreamsNothing(t *testing.T) {
	const own, theirs = "/buckets/x/groups/own", "/buckets/x/collections/c"
	n := sharedNode(t)
	n.write(group(own, bob), shared(theirs, "read "+own))
	h := n.serve(t)
	c := asBob(t, h, list, "")
	caughtUp(t, c)
	joined(t, h, 1)
	next := func(id string) {
		t.Helper()
		n.write(shared(list+"/"+id, "read "+bob))
		scan(t, c, func(e *got) bool {
			if e.data.Data.ID != id {
				t.Errorf("%s of %q, want %s", e.name, e.data.Data.ID, id)
			}
			return false
		})
	}
	n.write(group("/buckets/x/groups/all", plugins.Authenticated), group(own))
	next("a")
	h.mu.Lock()
	h.each(func(st *Stream) {
		if st.checked != 0 {
			t.Error("the stream was decided again")
		}
	})
	h.mu.Unlock()
	n.write(shared(list+"/secret", "read "+own)) // he has left it all the same
	next("b")
}

// A thousand feeds of the whole server used to hold up the reader, and each new stream, for seconds.
// Found by the suite abuse.
func TestStreamsOfTheWholeServerLeaveAReaderThatIsBehind(t *testing.T) {
	n := sharedNode(t)
	h := n.serve(t)
	all, one := asBob(t, h, "/changes", ""), asBob(t, h, list, "")
	caughtUp(t, all)
	caughtUp(t, one)
	joined(t, h, 2)
	h.mu.Lock()
	n.write(shared(list+"/a", "read "+bob), put(list+"/secret", "{}"), shared(list+"/b", "read "+bob))
	v, err := h.View()
	late := newPass()
	late.begun = late.begun.Add(-2 * maxPass)
	for more := err == nil; more; {
		more, err = h.deliverSome(v, h.handled.Revision, late)
	}
	if err != nil || len(h.byScope[""]) != 0 || len(h.byScope[list]) != 1 {
		t.Errorf("%d streams of the server and %d of the list have stayed: %v", len(h.byScope[""]), len(h.byScope[list]), err)
	}
	h.mu.Unlock()
	v.Close()
	n.write(shared(list+"/c", "read "+bob))
	for _, conn := range []net.Conn{all, one} {
		var seen []string
		scan(t, conn, func(e *got) bool {
			seen = append(seen, e.data.Data.ID)
			return e.data.Data.ID != "c"
		})
		if got := strings.Join(seen, " "); got != "a b c" {
			t.Error(got)
		}
	}
}
