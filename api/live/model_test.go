package live

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"quinto/api/protocol"
	"quinto/api/resource"
	"quinto/fsm"
	"quinto/plugins"
)

const (
	collection = "/buckets/b/collections/c"
	team       = "/buckets/b/groups/g"
	guests     = "/buckets/x/groups/g"
	admins     = "/buckets/x/groups/admins"
	bob        = "basicauth:bob"
	carol      = "basicauth:carol"
)

// object is an object in the model.
type object struct {
	v       int
	acl     map[string][]string
	members []string
}

// model is a state, with the rules of permissions written a second time.
type model map[fsm.Path]object

func (m model) is(user, principal string) bool {
	if user == "" || principal == plugins.Everyone {
		return principal == plugins.Everyone
	}
	members := m[fsm.Path(principal)].members
	return principal == user || principal == plugins.Authenticated || slices.Contains(members, user) || slices.Contains(members, plugins.Authenticated)
}

func (m model) reads(user string, p fsm.Path) bool {
	for at := p; at != ""; at = at.Parent() {
		for permission, principals := range m[at].acl {
			inherited := permission == "read" || permission == "write"
			if (inherited || at == p) && slices.ContainsFunc(principals, func(s string) bool { return m.is(user, s) }) {
				return true
			}
		}
	}
	return m.is(user, admins)
}

// sight is the versions of objects.
type sight map[fsm.Path]int

// device follows a URL and keeps a copy.
type device struct {
	user     string
	scope    fsm.Path
	even     bool // it has a filter
	feed     bool
	stays    bool // it stays connected
	upsetAt  fsm.Revision
	unsureAt fsm.Revision

	mu     sync.Mutex
	copy   sight
	id     string
	resets int
	open   bool
}

func (d *device) String() string {
	return fmt.Sprintf("%q at %s (filter %v, feed %v, stays %v)", d.user, d.scope, d.even, d.feed, d.stays)
}

func (d *device) covers(p fsm.Path) bool {
	if d.scope.Depth()%2 == 1 {
		return p.List() == d.scope
	}
	return p == d.scope || p.Under(d.scope)
}

func (d *device) sight(m model) sight {
	s := sight{}
	for p, o := range m {
		if d.covers(p) && m.reads(d.user, p) && (!d.even || o.v%2 == 0) {
			s[p] = o.v
		}
	}
	return s
}

func (d *device) request() *protocol.Request {
	r := from("127.0.0.1")
	r.Path, r.Header["authorization"] = string(d.scope), strings.TrimPrefix(d.user, "basicauth:")
	if d.feed {
		r.Path += "/changes"
	}
	if d.even {
		r.Query = "even=true"
	}
	return r
}

// story is a random sequence of writes, which devices follow.
type story struct {
	*testing.T
	n       *node
	h       *Hub
	chance  *rand.Rand
	forgets bool // it deletes parents, which loses the past
	devices []*device
	told    []string

	mu     sync.Mutex
	models []model // by revision
}

func (s *story) at(r fsm.Revision) model {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.models[r]
}

// mayKnow reports whether a user may be shown a change. Administrators may know all of the past.
func (s *story) mayKnow(user string, p fsm.Path, r fsm.Revision) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.models[r].reads(user, p) || slices.ContainsFunc(s.models[r:], func(m model) bool { return m.is(user, admins) })
}

func pick[T any](s *story, some ...T) T { return some[s.chance.IntN(len(some))] }

// write stores an object, or deletes it if o is nil, and notes whose rights that changes.
func (s *story) write(p fsm.Path, o *object) {
	r := s.n.Revision() + 1
	before := s.at(r - 1)
	after, op := maps.Clone(before), fsm.Op{Type: fsm.OpDelete, Path: p}
	_, exists := before[p]
	_, hasParent := before[p.Parent()]
	cascade := o == nil && p.List().ID() != "records" && p.List().ID() != "groups"
	if o == nil && !exists || !hasParent && p.Parent() != "" || cascade && !s.forgets {
		return
	}
	if cascade {
		op.Type = fsm.OpDeleteTree
	}
	if o == nil {
		maps.DeleteFunc(after, func(q fsm.Path, _ object) bool { return q == p || q.Under(p) })
	} else {
		o.v = int(r)
		slices.Sort(o.members)
		after[p], op = *o, put(string(p), fmt.Sprintf(`{"even":%t,"v":%d}`, r%2 == 0, r))
		op.ACL, op.Members = fsm.NewACL(o.acl), o.members
	}
	s.mu.Lock()
	s.models = append(s.models, after)
	s.mu.Unlock()
	s.told = append(s.told, fmt.Sprint(r, " ", p, " ", o))
	if s.n.write(op); s.n.Revision() != r {
		s.Fatalf("revision %d, want %d", s.n.Revision(), r)
	}
	for _, d := range s.devices {
		if cascade || p == d.scope && !exists { // its earlier permissions are forgotten
			d.unsureAt = r
		} else if d.upset(before, after, p) {
			d.upsetAt = r
		}
	}
}

// upset reports whether a write of p changes the right to read an object, or a future one, besides
// what the write itself tells.
func (d *device) upset(before, after model, p fsm.Path) bool {
	old, existed := before[p]
	if p.List().ID() == "groups" { // with the permissions that it had
		after = maps.Clone(after)
		after[p] = object{acl: old.acl, members: after[p].members}
	} else if !existed {
		return false
	}
	paths := []fsm.Path{"/buckets/*", d.scope}
	if d.scope.Depth()%2 == 1 {
		paths[1] = d.scope.Child("*")
	}
	for _, q := range slices.AppendSeq(slices.Clone(paths), maps.Keys(before)) {
		paths = append(paths, q)
		if q.Depth() == 2 {
			paths = append(paths, q+"/collections/*")
		} else if q.List().ID() == "collections" {
			paths = append(paths, q+"/records/*")
		}
	}
	return slices.ContainsFunc(paths, func(q fsm.Path) bool {
		return q != "" && (q != p || p.List().ID() == "groups") && d.covers(q) && before.reads(d.user, q) != after.reads(d.user, q)
	})
}

// acl gives each of permissions to a random principal, with a chance of one in so many.
func (s *story) acl(oneIn int, permissions ...string) map[string][]string {
	acl := map[string][]string{}
	for _, permission := range permissions {
		if s.chance.IntN(oneIn) == 0 {
			acl[permission] = []string{pick(s, bob, bob, carol, team, team, guests, guests, plugins.Authenticated, plugins.Everyone)}
		}
	}
	return acl
}

func (s *story) step() {
	c := pick[fsm.Path](s, collection, collection, "/buckets/b/collections/d")
	record, group := c.Child("records").Child(pick(s, "r", "r", "s", "t", "u")), pick[fsm.Path](s, team, guests)
	members := pick(s, nil, []string{bob}, []string{bob}, []string{carol}, []string{bob, carol}, []string{team}, []string{plugins.Authenticated}, []string{plugins.Everyone})
	switch n := s.chance.IntN(100); {
	case n < 40:
		s.write(record, &object{acl: s.acl(2, "read", "write")})
	case n < 48:
		s.write(record, nil)
	case n < 60:
		s.write(c, &object{acl: s.acl(3, "read", "record:create", "record:create")})
	case n < 64:
		s.write(c, &object{acl: s.at(s.n.Revision())[c].acl})
	case n < 70:
		s.write("/buckets/b", &object{acl: s.acl(5, "read", "collection:create")})
	case n < 88:
		s.write(group, &object{members: members, acl: s.acl(5, "read")})
	case n < 90:
		s.write(admins, &object{members: pick(s, nil, nil, []string{bob})})
	case n < 93:
		s.write(group, nil)
	default:
		p := pick(s, c, c, "/buckets/x", "/buckets/x", "/buckets/b")
		s.write(p, nil)
		s.write(p, &object{acl: s.acl(4, "read")})
	}
}

// take applies an event to the copy of a device.
func (s *story) take(d *device, e *got) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case e.name == eventReset, e.name == eventStart && !e.data.Resumed:
		if d.copy, d.id = (sight{}), ""; d.feed { // it reads everything
			d.copy = d.sight(s.at(e.data.Revision))
		}
		if e.name == eventReset {
			d.resets++
		}
	case e.name != eventSnapshot && e.name != eventChange:
	case e.data.Action == "leave":
		delete(d.copy, e.data.URI)
	case e.data.Data.V == 0:
		maps.DeleteFunc(d.copy, func(p fsm.Path, _ int) bool { return p == e.data.URI || p.Under(e.data.URI) })
	default:
		if d.copy[e.data.URI] = e.data.Data.V; e.name == eventChange && !s.mayKnow(d.user, e.data.URI, e.data.Revision) {
			s.Errorf("%v is shown %+v", d, e)
		}
	}
	if e.id != "" {
		d.id = e.id
	}
}

// connect opens the stream of a device; nil: it is refused.
func (s *story) connect(d *device) (c net.Conn, r *Request) {
	r = &Request{Request: d.request(), Snapshot: !d.feed, Resumes: d.id != ""}
	r.Since, _ = ParseEventID(d.id)
	st, refusal := s.h.Open(s.Context(), r)
	if refusal != nil {
		return nil, r
	}
	server, c := net.Pipe()
	st.Start(server, nil)
	return c, r
}

// visit lets a device catch up, or a part of the way.
func (s *story) visit(d *device) {
	c, r := s.connect(d)
	if c == nil {
		return
	}
	defer c.Close()
	most, done := pick(s, 1, 2, 3, 4, 1000, 1000, 1000), false
	d.resets = 0
	scan(s, c, func(e *got) bool {
		s.take(d, e)
		done = e.name == eventReady || d.feed && !r.Resumes
		most--
		return !done && most > 0
	})
	if want := d.sight(s.at(s.n.Revision())); done && !maps.Equal(d.copy, want) {
		s.Errorf("%v has %v since %v, want %v", d, d.copy, r.Since, want)
	}
	upset, since := d.upsetAt > r.Since.Revision, r.Since.Revision
	if r.Resumes && d.unsureAt <= since && (d.resets > 0 && !upset || done && d.resets == 0 && upset) {
		s.Errorf("%v: %d resets since %d, and the rights changed at %d", d, d.resets, since, d.upsetAt)
	}
}

// stay keeps a device connected, and waits until it has everything.
func (s *story) stay(d *device, wg *sync.WaitGroup) {
	want := d.sight(s.at(s.n.Revision()))
	eventually(s.T, d.String()+" differs", func() bool {
		d.mu.Lock()
		defer d.mu.Unlock()
		if !d.open {
			c, _ := s.connect(d)
			if c == nil {
				return true
			}
			d.open = true
			wg.Go(func() {
				scan(s, c, func(e *got) bool { s.take(d, e); return true })
				d.mu.Lock()
				defer d.mu.Unlock()
				d.open = false
			})
		}
		if d.resets > 0 && d.upsetAt == 0 && d.unsureAt == 0 {
			s.Errorf("%v was reset", d)
		}
		return maps.Equal(d.copy, want) || s.refused(d)
	})
}

func (s *story) refused(d *device) bool {
	_, v, refusal := s.h.Watch(s.Context(), d.request(), 0)
	if refusal == nil {
		v.Close()
	}
	return refusal != nil
}

// get compares the model with the GET of a list.
func (s *story) get(d *device) {
	answer := s.h.options.Service.(*resource.Service).Do(s.Context(), d.request())
	var body struct {
		Data []struct {
			ID string
			V  int
		}
	}
	if answer.Status != 200 || json.Unmarshal(answer.Body, &body) != nil {
		return
	}
	got := sight{}
	for _, o := range body.Data {
		got[d.scope.Child(o.ID)] = o.V
	}
	if want := d.sight(s.at(s.n.Revision())); !maps.Equal(got, want) {
		s.Errorf("a GET of %v has %v, and the model %v", d, got, want)
	}
}

func tell(t *testing.T, seed uint64) {
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	n := newNode(t)
	s := &story{T: t, n: n, h: n.serve(t, admins), chance: rand.New(rand.NewPCG(seed, 0)), forgets: seed%2 == 0, models: []model{{}}}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(strings.Join(s.told, "\n"))
		}
	})
	for _, p := range []fsm.Path{"/buckets/b", "/buckets/x", collection, "/buckets/b/collections/d"} {
		s.write(p, &object{})
	}
	for _, user := range []string{bob, ""} {
		for _, stays := range []bool{false, false, true} {
			for _, scope := range []fsm.Path{list, list + "/r", collection, "/buckets/b", "/buckets", "/buckets/b/collections", "/buckets/b/groups"} {
				s.devices = append(s.devices, &device{user: user, scope: scope, stays: stays})
			}
			s.devices = append(s.devices, &device{user: user, scope: list, even: true, stays: stays},
				&device{user: user, feed: true, stays: stays}, &device{user: user, scope: "/buckets/b", feed: true, stays: stays})
		}
	}
	for round := 0; round < 25 && !t.Failed(); round++ {
		for range 1 + s.chance.IntN(5) {
			s.step()
		}
		for _, d := range s.devices {
			if d.stays {
				s.stay(d, &wg)
			} else if s.chance.IntN(2) == 0 {
				s.visit(d)
			} else if d.scope.Depth()%2 == 1 {
				s.get(d)
			}
		}
	}
}

// Whatever happens to rights, and wherever a connection breaks, a copy ends up as a GET. A stream is
// reset if, and only if, the rights of its user have changed. QUINTO_STORIES sets the number of
// stories.
func TestCopiesEqualAGetAndOnlyRightsResetThem(t *testing.T) {
	count, err := strconv.ParseUint(os.Getenv("QUINTO_STORIES"), 10, 64)
	if err != nil {
		count = 8
	}
	for seed := uint64(1); seed <= count && !t.Failed(); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { tell(t, seed) })
	}
}
