package live

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"quinto/plugins"
	"quinto/plugins/kit/fairqueue"
)

// stalledConn has a client that never reads. Its writes do not time out, so a test that waits for
// that fails on a machine of any speed.
type stalledConn struct {
	net.Conn
	writing *atomic.Int32 // counts the writes that are blocked
}

func (c stalledConn) SetWriteDeadline(time.Time) error { return nil }

func (c stalledConn) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte(`"reason":"slow"`)) { // a real connection has room for that
		return len(b), nil
	}
	c.writing.Add(1)
	defer c.writing.Add(-1)
	return c.Conn.Write(b)
}

// stall returns the two ends of a stalledConn.
func stall(t *testing.T, writing *atomic.Int32) (server, client net.Conn) {
	server, client = net.Pipe()
	t.Cleanup(func() { _ = client.Close() })
	return stalledConn{server, writing}, client
}

// snapshotFor starts a stream of the list with a snapshot, for a client at an address.
func snapshotFor(t *testing.T, h *Hub, address string, conn net.Conn) {
	t.Helper()
	st, refusal := h.Open(t.Context(), &Request{Request: from(address), Snapshot: true})
	if refusal != nil {
		t.Fatalf("%s", refusal.Body)
	}
	st.Start(conn, nil)
}

func textOf(size int) string { return fmt.Sprintf(`{"text":%q}`, strings.Repeat("x", size)) }

// 32 clients that did not read used to keep all turns, until their writes timed out.
func TestClientsThatDoNotReadKeepNoTurn(t *testing.T) {
	for _, size := range []int{0, 2 * catchUpBytes} { // the last write blocks, or one before it
		n, h := begin(t)
		n.write(put(list+"/a", textOf(size)), put(list+"/b", "{}"))
		var writing atomic.Int32
		for range maxCatchUps {
			server, _ := stall(t, &writing)
			snapshotFor(t, h, "192.0.2.1", server)
		}
		var sockets []*muxClient
		for range maxCatchUps {
			server, client := stall(t, &writing)
			sockets = append(sockets, startMux(t, h, server, client))
			sockets[len(sockets)-1].get(1, list)
		}
		eventually(t, "some wait for a turn", func() bool { return writing.Load() >= 2*maxCatchUps })

		for _, c := range sockets { // they can still go on
			c.expect("1 start", "1 snapshot", "1 snapshot", "1 ready")
		}
		joined(t, h, len(sockets))
	}
}

// 1,000 clients that did not read a list of large records used to take more than 2 GiB.
func TestCatchUpsShareTheirMemory(t *testing.T) {
	const size, room = 100 << 10, 8
	n, h := begin(t)
	h.buffers = fairqueue.NewLimiter("test", room*(size+1024), 0)
	n.write(put(list+"/a", textOf(size)))
	var writing atomic.Int32
	holds := func(count int) func() bool {
		return func() bool {
			taken, _ := h.buffers.Counts()
			return taken/size == count && int(writing.Load()) == count && h.Clients() == count
		}
	}
	var flood []net.Conn
	begin := func(address string) {
		server, client := stall(t, &writing)
		snapshotFor(t, h, address, server)
		flood = append(flood, client)
	}
	for range 50 {
		begin("192.0.2.1")
	}
	eventually(t, "not all have asked", func() bool { _, refused := h.buffers.Counts(); return refused == 50-room/2 })
	eventually(t, "one address does not have half", holds(room/2))
	for i := range room / 2 {
		begin(fmt.Sprint("198.51.100.", i))
	}
	eventually(t, "others do not have the rest", holds(room))

	server, client := pair(t)
	snapshotFor(t, h, "203.0.113.1", server)
	if ended := scan(t, client, func(e *got) bool { return e.name != eventReady }); ended {
		t.Error("a newcomer gets no snapshot")
	}
	_ = client.Close()
	eventually(t, "the first address has not made room", holds(room-1))
	for _, conn := range flood {
		go io.Copy(io.Discard, conn)
	}
	joined(t, h, room-1)
	eventually(t, "live streams keep their memory", func() bool { taken, _ := h.buffers.Counts(); return taken == 0 })
}

// Without room for its records, a stream says why it ends. A list leaves its connection open.
func TestCatchUpWithoutMemoryEndsAsSlow(t *testing.T) {
	n, h := begin(t)
	h.buffers = fairqueue.NewLimiter("test", 4*catchUpBytes, 0)
	n.write(put(list+"/a", textOf(2*catchUpBytes)))
	others := h.buffers.Take(fairqueue.Client{}, 3*catchUpBytes, nil)
	st, _ := h.Open(t.Context(), &Request{Request: from("127.0.0.1"), Snapshot: true})
	server, client := pair(t)
	st.Start(server, []byte("head\n"))
	want := regexp.MustCompile(`^head\nretry: \d+\nevent: end\ndata: {"reason":"slow"}\n\n$`)
	if all, err := io.ReadAll(client); !want.Match(all) {
		t.Errorf("%.200q, %v", all, err)
	}

	c := dialMux(t, h)
	c.get(1, list)
	if e := c.expect("1 end"); e.data.Reason != "slow" {
		t.Errorf("%+v", e)
	}
	others.Free()
	c.get(1, list)
	c.expect("1 start", "1 snapshot", "1 ready")
	eventually(t, "it keeps its memory", func() bool { taken, _ := h.buffers.Counts(); return taken == 0 })
}

// A client can make the node hold large objects, of which it has to write little or nothing.
func TestCatchUpCountsWhatItHasRead(t *testing.T) {
	n, h := begin(t)
	h.buffers = fairqueue.NewLimiter("test", 4*catchUpBytes, 0)
	id := newest(t, h)
	n.write(put(list+"/a", textOf(8*catchUpBytes)))
	since, err := ParseEventID(id)
	if err != nil {
		t.Fatal(err)
	}
	for _, query := range []string{"_fields=id", "has_text=false"} {
		for _, r := range []Request{{Snapshot: true}, {Since: since, Resumes: true}} {
			r.Request = from("192.0.2.1")
			r.Query = query
			st, _ := h.Open(t.Context(), &r)
			server, client := pair(t)
			st.Start(server, nil)
			scan(t, client, func(e *got) bool {
				if e.data.Reason != "slow" {
					t.Errorf("%s, snapshot %t: %+v", query, r.Snapshot, e)
				}
				return false
			})
		}
	}
}

// A catch-up keeps the memtable with which it began, so each slow reader could hold 32 MiB for minutes.
func TestCatchUpsGetLessTimeWhileMemoryIsPinned(t *testing.T) {
	for name, c := range map[string]struct {
		pinned uint64
		after  time.Duration
		closed bool
	}{
		"slow":             {MaxPinnedBytes, catchUpTimeout - time.Minute, false},
		"too slow":         {0, catchUpTimeout, true},
		"pinned, but new":  {MaxPinnedBytes + 1, -time.Minute, false},
		"pinned, and slow": {MaxPinnedBytes + 1, pinnedTimeout, true},
	} {
		t.Run(name, func(t *testing.T) {
			n, h := begin(t)
			n.write(put(list+"/a", textOf(2*catchUpBytes)))
			var writing atomic.Int32
			server, plain := stall(t, &writing)
			snapshotFor(t, h, "192.0.2.1", server)
			server, socket := stall(t, &writing)
			startMux(t, h, server, socket).get(1, list)
			eventually(t, "they do not write", func() bool { return writing.Load() == 2 })

			h.endLongCatchUps(fairqueue.Nanos()+int64(c.after), func() uint64 { return c.pinned })
			if c.closed {
				eventually(t, "they stay", func() bool { taken, _ := h.buffers.Counts(); return taken == 0 && h.Clients() == 0 })
				return
			}
			go io.Copy(io.Discard, plain)
			go io.Copy(io.Discard, socket)
			joined(t, h, 2)
		})
	}
}

// Somebody who pinned much memory used to get everybody's slow snapshots closed, with their sockets.
func TestPinnedMemoryEndsTheCatchUpsOfWhoHasMost(t *testing.T) {
	n, h := begin(t)
	n.write(put(list+"/a", textOf(4*catchUpBytes)), put(list+"/b", textOf(4*catchUpBytes)))
	var writing atomic.Int32
	for range 3 {
		server, _ := stall(t, &writing)
		snapshotFor(t, h, "192.0.2.1", server)
	}
	server, other := stall(t, &writing)
	snapshotFor(t, h, "192.0.2.2", server)
	eventually(t, "they do not write", func() bool { return writing.Load() == 4 })
	h.endLongCatchUps(fairqueue.Nanos()+int64(pinnedTimeout), func() uint64 { return MaxPinnedBytes + 1 })
	eventually(t, "not only the other one stays", func() bool { return h.Clients() == 1 })
	go io.Copy(io.Discard, other)
	joined(t, h, 1)

	for _, address := range []string{"192.0.2.1", "192.0.2.1", "192.0.2.3"} {
		server, _ := stall(t, &writing)
		snapshotFor(t, h, address, server)
	}
	eventually(t, "they do not write", func() bool { return writing.Load() == 3 })
	h.endLongCatchUps(fairqueue.Nanos()+int64(pinnedTimeout), func() uint64 { return 2*MaxPinnedBytes + 1 })
	eventually(t, "twice the limit spares one", func() bool { return h.Clients() == 1 })
}

// A stream whose work is ended says why, also if it has written nothing yet.
func TestInterruptedCatchUpSaysWhy(t *testing.T) {
	for reason, interrupt := range map[string]func(*Hub){
		"slow":     func(h *Hub) { h.eachCatchUp(func(w *catchUpWriter) { w.cancel() }) },
		"shutdown": func(h *Hub) { h.cancel() },
	} {
		n := newNode(t)
		var hub atomic.Pointer[Hub]
		n.beforeView = func() {
			if h := hub.Load(); h != nil {
				interrupt(h)
			}
		}
		h := n.serve(t)
		n.write(shared("/buckets/b", "read "+plugins.Everyone), put("/buckets/b/collections/c", "{}"), put(list+"/a", textOf(4*catchUpBytes)))
		st, _ := h.Open(t.Context(), &Request{Request: from("192.0.2.1"), Snapshot: true})
		server, client := pair(t)
		hub.Store(h)
		st.Start(server, nil)
		var last got
		if scan(t, client, func(e *got) bool { last = *e; return e.name != eventReady }); last.data.Reason != reason {
			t.Errorf("%+v, want %s", last, reason)
		}
	}
}

// One client that read a large record slowly used to keep a node from stopping.
func TestCloseEndsStreamsThatCatchUp(t *testing.T) {
	_, h := begin(t)
	var writing atomic.Int32
	server, _ := stall(t, &writing)
	snapshotFor(t, h, "192.0.2.1", server)
	eventually(t, "it does not write", func() bool { return writing.Load() == 1 })
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var closed atomic.Bool
	go func() {
		h.Close(ctx)
		closed.Store(true)
	}()
	eventually(t, "Close waits for the client", closed.Load)
}
