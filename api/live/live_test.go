package live

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	"go.uber.org/goleak"

	"quinto/api/config"
	"quinto/api/protocol"
	"quinto/api/resource"
	"quinto/fsm"
	"quinto/fsm/store"
	"quinto/plugins"
	"quinto/plugins/kit/fairqueue"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// node is a state without a cluster, as the service needs it.
type node struct {
	resource.Node // the other methods are not called
	*fsm.FSM
	t     testing.TB
	mu    sync.Mutex
	index uint64
	alone atomic.Bool // it knows no leader
	// beforeView is called whenever the hub is about to look at the state.
	beforeView func()
}

// View implements resource.Node.
func (n *node) View(_ context.Context, f fsm.Freshness) (*fsm.View, error) {
	if n.alone.Load() && f == (fsm.Freshness{}) {
		return nil, fsm.ErrNoLeader
	}
	return n.FSM.View()
}

// Now implements resource.Node.
func (n *node) Now() fsm.Timestamp { return fsm.Timestamp(time.Now().UnixMilli()) }

// state is the node's state, as the hub needs it.
type state struct{ n *node }

func (s state) View() (*fsm.View, error) {
	if s.n.beforeView != nil {
		s.n.beforeView()
	}
	return s.n.FSM.View()
}

func (s state) Changed(after fsm.Revision) <-chan struct{} { return s.n.Changed(after) }

func (s state) PinnedBytes() uint64 { return s.n.PinnedBytes() }

func (n *node) write(ops ...fsm.Op) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.index++
	txn := fsm.EncodeTxn(&fsm.Txn{Now: n.Now(), Ops: ops})
	out := n.ApplyBatch([]*raft.Log{{Index: n.index, Term: 1, Type: raft.LogCommand, Data: fsm.EncodeGroup("cluster", [][]byte{txn})}})
	if err, bad := out[0].(error); bad {
		n.t.Error(err)
	}
}

const list = "/buckets/b/collections/c/records"

func put(p, data string) fsm.Op {
	return fsm.Op{Type: fsm.OpPut, Path: fsm.Path(p), Data: []byte(data)}
}

// begin returns a node with a collection that everybody can read, and its hub.
func begin(t *testing.T) (*node, *Hub) {
	t.Helper()
	n := newNode(t)
	bucket := put("/buckets/b", "{}")
	bucket.ACL = fsm.NewACL(map[string][]string{"read": {plugins.Everyone}})
	n.write(bucket, put("/buckets/b/collections/c", "{}"))
	return n, n.serve(t)
}

func newNode(t *testing.T) *node {
	t.Helper()
	st, err := store.Open(store.Options{FS: vfs.NewMem(), Dir: "state"})
	if err != nil {
		t.Fatal(err)
	}
	f, err := fsm.Open(st)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	return &node{FSM: f, t: t}
}

// byName takes the Authorization header as the name of the user.
type byName struct{}

func (byName) Name() string { return "basicauth" }

func (byName) Challenge() string { return "" }
func (byName) Security() string  { return "" }

func (byName) Authenticate(_ context.Context, name string, _ fsm.Reader) (string, bool, error) {
	return name, true, nil
}

// serve returns a hub of the node whose settings name these administrators.
func (n *node) serve(t *testing.T, admins ...string) *Hub {
	t.Helper()
	c, err := config.Load(config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	c.Admins = admins
	service, err := resource.New(n, resource.Options{Config: c, Authenticators: []plugins.Authenticator{byName{}}})
	if err != nil {
		t.Fatal(err)
	}
	h := New(Options{Service: service, State: state{n}, Streams: 1000, PerUser: 1000})
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		h.Close(ctx)
	})
	return h
}

// pair returns a connection over loopback. It has buffers, as real ones do.
func pair(t *testing.T) (server, client net.Conn) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	client, err = net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	if server, err = ln.Accept(); err != nil {
		t.Fatal(err)
	}
	// Small buffers, so that a client that does not read is noticed soon.
	if err := errors.Join(server.(*net.TCPConn).SetWriteBuffer(32<<10), client.(*net.TCPConn).SetReadBuffer(32<<10)); err != nil {
		t.Fatal(err)
	}
	return server, client
}

// open starts a stream of the list.
func open(t *testing.T, h *Hub, id string, snapshot bool) net.Conn {
	t.Helper()
	r := &Request{Request: &protocol.Request{Method: "GET", Path: list, Header: protocol.Header{}, Client: "127.0.0.1"}, Snapshot: snapshot}
	if id != "" {
		var err error
		if r.Since, err = ParseEventID(id); err != nil {
			t.Fatal(err)
		}
		r.Resumes = true
	}
	stream, refusal := h.Open(t.Context(), r)
	if refusal != nil {
		t.Fatalf("%d %s", refusal.Status, refusal.Body)
	}
	server, client := pair(t)
	stream.Start(server, nil)
	return client
}

// got is one event of a stream.
type got struct {
	name, id string
	data     struct {
		Revision fsm.Revision
		Reason   string
		Count    int
		Resumed  bool
		Action   string
		URI      fsm.Path
		Data     struct {
			ID string
			V  int
		}
	}
}

// scan calls f for the events of c except heartbeats, until f returns false. It reports whether the
// connection ended before that.
func scan(t testing.TB, c net.Conn, f func(*got) bool) (ended bool) {
	if err := c.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Error(err)
	}
	lines := bufio.NewScanner(c)
	lines.Buffer(nil, 16<<20)
	e := &got{}
	for lines.Scan() {
		name, value, _ := strings.Cut(lines.Text(), ": ")
		switch name {
		case "id":
			e.id = value
		case "event":
			e.name = value
		case "data":
			if err := json.Unmarshal([]byte(value), &e.data); err != nil {
				t.Errorf("%.200s: %v", value, err)
			}
		case "":
			if e.name != "" && e.name != eventBeat && !f(e) {
				return false
			}
			e = &got{}
		}
	}
	return true
}

// Streams start, end and continue while others write. They see every change once and in order.
func TestEventsAreNeitherLostNorRepeated(t *testing.T) {
	n, h := begin(t)
	const clients, rounds, last = 12, 6, "/buckets/b/collections/c/records/last"
	stop := make(chan struct{})
	var writers, readers sync.WaitGroup
	writers.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-stop:
				n.write(put(last, "{}"))
				return
			default:
				n.write(put(fmt.Sprintf("%s/r%d", list, i%50), `{"n":1}`), put(fmt.Sprintf("/buckets/other/collections/c/records/r%d", i%50), `{}`))
			}
		}
	})
	seen := make([][]fsm.Revision, clients)
	var left sync.WaitGroup
	left.Add(clients)
	for client := range clients {
		readers.Go(func() {
			id, done := "", false
			for round := 0; !done; round++ {
				c := open(t, h, id, false)
				most := 1 + rand.IntN(200)
				scan(t, c, func(e *got) bool {
					if e.id != "" {
						id = e.id
					}
					if e.name == eventReset {
						t.Errorf("reset: %+v", e)
						done = true
					}
					if e.name == eventChange {
						seen[client] = append(seen[client], e.data.Revision)
						done = e.data.Data.ID == "last"
						most--
					}
					return !done && (most > 0 || round >= rounds)
				})
				if round == rounds-1 {
					left.Done()
				}
				_ = c.Close()
			}
		})
	}
	left.Wait()
	close(stop)
	writers.Wait()
	readers.Wait()
	v, err := n.FSM.View()
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()
	var all []fsm.Revision
	if err := v.Events(0, func(e *fsm.Event) bool {
		if e.Path.List() == list {
			all = append(all, e.Revision)
		}
		return true
	}); err != nil {
		t.Fatal(err)
	}
	for client, got := range seen {
		at, found := slices.BinarySearch(all, got[0])
		if !found || !slices.Equal(all[at:], got) {
			t.Errorf("client %d got %d changes, of %d from its first on", client, len(got), len(all)-at)
		}
	}
}

// If the log no longer has the events that a client missed, the client is told to start over, and
// gets a snapshot.
func TestTrimmedPointIsAReset(t *testing.T) {
	n, h := begin(t)
	for i := range 10 {
		n.write(put(fmt.Sprintf("%s/r%d", list, i), "{}"))
	}
	n.write(fsm.Op{Type: fsm.OpTrimEvents, Revision: 8})
	var names []string
	scan(t, open(t, h, "3", true), func(e *got) bool {
		if names = append(names, e.name); e.name == eventReset && e.data.Reason != "trimmed" {
			t.Errorf("%+v", e)
		}
		return e.name != eventReady
	})
	if len(names) != 12 || names[0] != eventReset {
		t.Errorf("%v", names)
	}
	scan(t, open(t, h, "8", false), func(e *got) bool {
		if e.name != eventStart {
			t.Errorf("the last point that is kept: %+v", e)
		}
		return false
	})
}

// The stream of a client that does not read ends with a reason. Another client gets all events.
func TestSlowClientIsDropped(t *testing.T) {
	n, h := begin(t)
	slow, quick := open(t, h, "", false), open(t, h, "", false)
	scan(t, slow, func(*got) bool { return false })
	const size = 256 << 10
	const records = 2 * MaxQueuedBytes / size
	text := `{"text":"` + strings.Repeat("x", size) + `"}`
	next := 0
	scan(t, quick, func(e *got) bool { // the next change is written when the last one has arrived
		if next++; next <= records {
			n.write(put(fmt.Sprintf("%s/r%d", list, next), text))
		}
		return next <= records
	})
	if next != records+1 {
		t.Errorf("the other client got %d of %d", next-1, records)
	}
	reason := ""
	if ended := scan(t, slow, func(e *got) bool {
		if e.name == eventEnd {
			reason = e.data.Reason
		}
		return true
	}); !ended || reason != "slow" {
		t.Errorf("ended %v, reason %q", ended, reason)
	}
	// A frame counts until its write has returned. The client may have it a little earlier.
	eventually(t, "bytes are still counted", func() bool { return h.queued.Load() == 0 })
}

func TestSlots(t *testing.T) {
	p := newStreamLimits(8, 2)
	var free []func()
	take := func(user, address string) string {
		st := &Stream{user: user, who: fairqueue.By(address, user)}
		limit := p.take(st, p.total, 0)
		if limit == "" {
			free = append(free, st.release)
		}
		return limit
	}
	for i, c := range []struct{ user, address, limit string }{{"a", "", ""}, {"a", "", ""}, {"a", "192.0.2.1", userStreamsLimit},
		{"", "192.0.2.1", ""}, {"", "192.0.2.1", ""}, {"", "192.0.2.1", ""}, {"", "192.0.2.1", streamsLimit}, {"b", "", ""}} {
		if got := take(c.user, c.address); got != c.limit {
			t.Errorf("%d: %q, want %q", i, got, c.limit)
		}
	}
	for _, f := range free {
		f()
		f() // a second call does nothing
	}
	if n, _ := p.total.Counts(); n != 0 || len(p.users) != 0 {
		t.Errorf("%d slots, %v", n, p.users)
	}
}

func TestParseEventID(t *testing.T) {
	for text, want := range map[string]string{"12-ab": "12 ab", "12": "12 ", "": "", "x": "", "-1": "", "1x-2": "", "1-a-2": "", "1-a-x.YQ": "", "1-a-2.%": "",
		"1-a--2.YQ~b": "1 a", "1-a.z9-2.YQ~b": "1 a", "1-a.": "", "1-a.%": "", "18446744073709551616": ""} {
		id, err := ParseEventID(text)
		got := fmt.Sprint(id.Revision, " ", id.History)
		if err != nil {
			got = ""
		}
		if got != want || err != nil && !errors.Is(err, ErrBadID) {
			t.Errorf("%q: %q, %v, want %q", text, got, err, want)
		}
	}
}

func (n *node) Revision() fsm.Revision { return n.FSM.Revision() }
