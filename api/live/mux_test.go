package live

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gobwas/ws"

	"quinto/api/protocol"
	"quinto/fsm"
	"quinto/plugins/kit/fairqueue"
)

// muxClient is the client of a Mux whose lists begin with a snapshot.
type muxClient struct {
	t    *testing.T
	conn net.Conn
	mux  *Mux
}

func dialMux(t *testing.T, h *Hub) *muxClient {
	t.Helper()
	server, client := pair(t)
	return startMux(t, h, server, client)
}

func startMux(t *testing.T, h *Hub, server, client net.Conn) *muxClient {
	t.Helper()
	m, refusal := h.OpenMux(from("127.0.0.1"), func(ctx context.Context, _, target string) (*Stream, *protocol.Response) {
		r := from("127.0.0.1")
		r.Path = target
		return h.Open(ctx, &Request{Request: r, Socket: true, Snapshot: true, InMux: true})
	})
	if refusal != nil {
		t.Fatalf("%s", refusal.Body)
	}
	m.Start(server, nil)
	return &muxClient{t, client, m}
}

func (c *muxClient) say(text string) { say(c.t, c.conn, ws.NewTextFrame([]byte(text))) }

func (c *muxClient) get(n int, path string) { c.say(fmt.Sprintf(`{"n":%d,"get":%q}`, n, path)) }

// next returns the next event, and the number of its list.
func (c *muxClient) next() (n int, e got) {
	c.t.Helper()
	c.conn.SetReadDeadline(time.Now().Add(time.Minute))
	header, err := ws.ReadHeader(c.conn)
	f := ws.Frame{Header: header, Payload: make([]byte, header.Length)}
	if err == nil {
		_, err = io.ReadFull(c.conn, f.Payload)
	}
	if err == nil && f.Header.OpCode == ws.OpPing {
		say(c.t, c.conn, ws.NewPongFrame(nil))
		return c.next()
	}
	if err == nil {
		err = json.Unmarshal(f.Payload, &[]any{&n, &struct{ Event, ID, Data any }{&e.name, &e.id, &e.data}})
	}
	if err != nil {
		c.t.Fatalf("%.200q: %v", f.Payload, err)
	}
	return n, e
}

// expect reads events such as "1 start", and returns the last. It skips other heartbeats.
func (c *muxClient) expect(events ...string) (e got) {
	c.t.Helper()
	for len(events) > 0 {
		var n int
		if n, e = c.next(); fmt.Sprint(n, " ", e.name) == events[0] {
			events = events[1:]
		} else if e.name != eventBeat {
			c.t.Fatalf("%d %+v, want %s", n, e, events[0])
		}
	}
	return e
}

// joined waits until so many lists are live.
func joined(t *testing.T, h *Hub, count int) {
	t.Helper()
	eventually(t, "not live", func() bool {
		h.mu.Lock()
		defer h.mu.Unlock()
		return h.count == count
	})
}

func beatAll(h *Hub) { h.sendBeats(0, beatCount) }

func TestListsOfAMuxComeAndGoAlone(t *testing.T) {
	n, h := begin(t)
	const other = "/buckets/b/collections/d"
	n.write(put(other, "{}"), put(list+"/a", "{}"))
	c := dialMux(t, h)
	say(t, c.conn, ws.NewFrame(ws.OpText, false, []byte(`{"n":1,`)))
	say(t, c.conn, ws.NewFrame(ws.OpContinuation, true, []byte(`"get":"`+list+`"}`)))
	c.expect("1 start", "1 snapshot", "1 ready")
	c.get(2, other+"/records")
	c.expect("2 start", "2 ready")
	joined(t, h, 2)
	n.write(put(other+"/records/x", "{}"), put(list+"/b", "{}"))
	c.expect("2 change", "1 change")

	n.write(fsm.Op{Type: fsm.OpDeleteTree, Path: other})
	if e := c.expect("2 end"); e.data.Reason == "" {
		t.Errorf("%+v", e)
	}
	n.write(put(list+"/c", "{}"))
	c.expect("1 change")

	c.say(`{"drop":1}`)
	joined(t, h, 0)
	n.write(put(list+"/d", "{}"))
	c.get(3, "/buckets/private/collections/c/records")
	c.expect("3 refused")
	eventually(t, "lists keep their slots", func() bool { return h.Streams() == 1 })
	go h.Close(t.Context())
	if e := c.expect("0 end"); e.data.Reason != "shutdown" {
		t.Errorf("%+v", e)
	}
}

func TestMuxHasALimitAndFreesAllSlots(t *testing.T) {
	_, h := begin(t)
	c := dialMux(t, h)
	for i := range MaxLists + 1 { // the last replaces the first
		n := i%MaxLists + 1
		c.get(n, list)
		c.expect(fmt.Sprint(n, " start"), fmt.Sprint(n, " ready"))
	}
	c.get(500, list)
	c.expect("500 refused")
	eventually(t, "lists and socket are not counted", func() bool { return h.Streams() == MaxLists+1 })
	c.conn.Close()
	eventually(t, "slots are kept", func() bool { return h.Streams() == 0 })
	joined(t, h, 0)
}

func TestMuxEndsAtWhatIsNoCommand(t *testing.T) {
	_, h := begin(t)
	for _, text := range []string{`{`, `[]`, `{}`, `{"n":0,"get":"/buckets"}`, `{"n":-1,"get":"/buckets"}`, `{"n":1}`, `{"drop":4294967297}`, `{"authorization":"late"}`} {
		c := dialMux(t, h)
		c.say(`{}`)
		c.say(text)
		if e := c.expect("0 end"); e.data.Reason != "protocol" {
			t.Errorf("%s: %+v", text, e)
		}
		answers(t, c.conn, ws.OpClose, "")
	}
	silent := dialMux(t, h)
	eventually(t, "no time is running", func() bool {
		h.mu.Lock()
		defer h.mu.Unlock()
		return silent.mux.hello != nil
	})
	silent.mux.hello.Reset(0)
	silent.expect("0 end")

	long := dialMux(t, h)
	long.say(`{}`)
	say(t, long.conn, ws.NewFrame(ws.OpText, false, make([]byte, MaxClientBytes)))
	say(t, long.conn, ws.NewFrame(ws.OpContinuation, false, []byte("x")))
	eventually(t, "sockets stay", func() bool { return h.Streams() == 0 })
}

// Lists begin while others write. Each gets every change once, and none after a heartbeat that has
// covered it: a client that resumed there would have lost it.
func TestHeartbeatOfAMuxOvertakesNoChange(t *testing.T) {
	n, h := begin(t)
	const lists, writes = 20, 180 // all frames fit into the queue
	c := dialMux(t, h)
	c.get(1, list)
	var writer sync.WaitGroup
	defer writer.Wait()
	last := n.Revision() + writes
	writer.Go(func() {
		for i := range writes {
			n.write(put(fmt.Sprintf("%s/r%d", list, i%5), fmt.Sprintf(`{"n":%d}`, i)))
			c.mux.carrier.pings.Store(0) // no client could answer at this pace
			beatAll(h)
		}
	})
	at := map[int]fsm.Revision{}
	for done := 0; done < lists; {
		number, e := c.next()
		switch e.name {
		case eventBeat:
			id, _ := ParseEventID(e.id)
			for number, revision := range at {
				if e.id != "" && id.Revision != revision {
					t.Fatalf("heartbeat %s, and list %d is at %d", e.id, number, revision)
				}
			}
			continue
		case eventReady:
			if number < lists {
				c.get(number+1, list)
			}
		case eventChange:
			if e.data.Revision != at[number]+1 {
				t.Fatalf("list %d: %d after %d", number, e.data.Revision, at[number])
			}
		default:
			continue
		}
		if at[number] = e.data.Revision; at[number] == last {
			done++
		}
	}
}

func TestHeartbeatHasNoIDWhileAListCatchesUp(t *testing.T) {
	_, h := begin(t)
	c := dialMux(t, h)
	c.get(1, list)
	ready := c.expect("1 start", "1 ready")
	joined(t, h, 1)
	beatAll(h)
	for c.expect("0 heartbeat").id != ready.id { // an earlier one may be on its way
	}
	c.mux.catchingUp.Lock()
	defer c.mux.catchingUp.Unlock()
	c.get(2, list)
	c.get(3, "/buckets/private")
	c.expect("3 refused")
	beatAll(h)
	if e := c.expect("0 heartbeat"); e.id != "" {
		t.Errorf("%+v", e)
	}
}

// After a restart a list can wait for a minute, and the client's pongs wait behind its message. Such
// clients were closed as silent, and came back at the end of the queue, so the node never settled.
func TestSocketThatWaitsForTheNodeIsNotSilent(t *testing.T) {
	_, h := begin(t)
	var others []*fairqueue.Permit
	for range maxOpening {
		others = append(others, h.openings.Try(fairqueue.Client{}))
	}
	c := dialMux(t, h)
	c.get(1, list)
	eventually(t, "it does not wait", func() bool { return h.openings.Waiting() == 1 })
	for range 2 * MaxPings {
		beatAll(h)
	}
	others[0].Leave()
	c.expect("1 start", "1 ready")
	eventually(t, "it may be silent for ever", func() bool {
		beatAll(h)
		return h.Streams() == 0
	})
}

// lateConn is a layer such as TLS, on a node that has no time to read until ready is closed.
type lateConn struct {
	net.Conn
	ready chan struct{}
}

func (c lateConn) NetConn() net.Conn { return c.Conn }

func (c lateConn) Read(b []byte) (int, error) {
	<-c.ready
	return c.Conn.Read(b)
}

// A busy node ended thousands of sockets for a first message that it had only not read yet.
func TestFirstMessageCountsWhenItArrives(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux is asked for unread data")
	}
	_, h := begin(t)
	server, client := pair(t)
	late := lateConn{server, make(chan struct{})}
	read := sync.OnceFunc(func() { close(late.ready) })
	defer read()
	c := startMux(t, h, late, client)
	c.get(1, list)
	eventually(t, "nothing has arrived", func() bool {
		h.mu.Lock()
		defer h.mu.Unlock()
		return c.mux.hello != nil && hasUnread(late)
	})
	c.mux.endIfNotGreeted()
	read()
	c.expect("1 start", "1 ready")
	c.mux.endIfNotGreeted() // the timer can fire just before it is stopped
	c.get(2, list)
	c.expect("2 start", "2 ready")
}

// The lists of a socket share one queue, and its limit.
func TestSlowMuxIsDropped(t *testing.T) {
	n, h := begin(t)
	c := dialMux(t, h)
	for i := range 40 {
		c.get(i+1, list)
	}
	joined(t, h, 40)
	n.write(put(list+"/r", `{"text":"`+strings.Repeat("x", MaxQueuedBytes/16)+`"}`))
	eventually(t, "it goes on", c.mux.carrier.hasEnded)
	c.conn.Close()
	eventually(t, "something is still counted", func() bool { return h.Streams() == 0 && h.queued.Load() == 0 })
}
