package live

import (
	"context"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gobwas/ws"

	"quinto/api/live/watch"
	"quinto/api/protocol"
	"quinto/fsm"
	"quinto/internal/wait"
)

// eventually waits until f holds.
func eventually(t *testing.T, what string, f func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !f(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal(what)
		}
	}
}

// dial starts a stream and returns once it has joined.
func dial(t *testing.T, h *Hub, socket bool) (*Stream, net.Conn) {
	t.Helper()
	st, refusal := h.Open(t.Context(), &Request{Request: &protocol.Request{Method: "GET", Path: list, Header: protocol.Header{}, Client: "127.0.0.1"}, Socket: socket})
	if refusal != nil {
		t.Fatalf("%d %s", refusal.Status, refusal.Body)
	}
	server, client := pair(t)
	st.Start(server, nil)
	eventually(t, "not live", func() bool {
		h.mu.Lock()
		defer h.mu.Unlock()
		return st.joined
	})
	return st, client
}

func say(t *testing.T, c net.Conn, f ws.Frame) {
	t.Helper()
	if err := ws.WriteFrame(c, ws.MaskFrame(f)); err != nil {
		t.Fatal(err)
	}
}

// answers reads frames until one of this kind arrives.
func answers(t *testing.T, c net.Conn, kind ws.OpCode, payload string) {
	t.Helper()
	if err := c.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	for {
		header, err := ws.ReadHeader(c)
		if err != nil {
			t.Fatal(err)
		}
		got := make([]byte, header.Length)
		if _, err := io.ReadFull(c, got); err != nil {
			t.Fatal(err)
		}
		if header.OpCode == kind && strings.HasPrefix(string(got), payload) {
			return
		}
	}
}

// With the poller and without it, the server notices what clients send and that they leave.
func TestClientsAreHeard(t *testing.T) {
	for _, polled := range []bool{true, false} {
		n, h := begin(t)
		if !polled && h.poll != nil {
			h.poll.close()
			h.pollerDone.Wait()
			h.poll = nil
		}
		gone := func(what string) {
			t.Helper()
			eventually(t, what, func() bool { return h.Streams() == 0 })
			h.mu.Lock()
			defer h.mu.Unlock()
			if h.count != 0 || len(h.byScope) != 0 || h.poll != nil && len(h.poll.armed) != 0 {
				t.Errorf("%s: %d streams, %d topics are left", what, h.count, len(h.byScope))
			}
		}
		st, c := dial(t, h, false)
		if want := polled && newPollerWorks(t); (st.polled != 0) != want {
			t.Errorf("polled: %v, want %v", st.polled != 0, want)
		}
		_ = c.Close()
		gone("a client that goes")

		_, c = dial(t, h, false)
		for range 3 {
			if _, err := io.WriteString(c, "hello"); err != nil { // is ignored
				t.Fatal(err)
			}
		}
		n.write(put(list+"/r", "{}"))
		scan(t, c, func(e *got) bool { return e.name != eventChange })
		_, _ = io.WriteString(c, strings.Repeat("x", 2*MaxClientBytes)) // the server may close the connection before everything is sent
		gone("a client that talks")

		_, c = dial(t, h, true)
		for _, text := range []string{"a", "b", "c"} {
			say(t, c, ws.NewTextFrame([]byte("ignored")))
			say(t, c, ws.NewPingFrame([]byte(text)))
			answers(t, c, ws.OpPong, text)
		}
		n.write(put(list+"/r", `{"n":1}`))
		answers(t, c, ws.OpText, `{"event":"change"`)
		say(t, c, ws.NewCloseFrame(nil))
		answers(t, c, ws.OpClose, "")
		gone("a client that says goodbye")

		_, c = dial(t, h, true)
		say(t, c, ws.NewBinaryFrame(make([]byte, MaxClientBytes+1)))
		gone("a client that says too much at once")
	}
}

// newPollerWorks reports whether the system has epoll.
func newPollerWorks(t *testing.T) bool {
	t.Helper()
	p := newPoller()
	if p == nil {
		return false
	}
	p.close()
	return true
}

// A WebSocket is closed if its client does not answer pings. Clients of Server-Sent Events cannot
// answer.
func TestSilentWebSocketsAreClosed(t *testing.T) {
	_, h := begin(t)
	silent, _ := dial(t, h, true)
	halting, halted := dial(t, h, true)
	quick, client := dial(t, h, true)
	mute, _ := dial(t, h, false)
	if _, err := halted.Write([]byte{0x8a}); err != nil { // the first byte of a pong
		t.Fatal(err)
	}
	for range MaxPings + 1 {
		if !h.sendBeats(0, beatCount) {
			t.Fatal("no streams")
		}
		say(t, client, ws.NewPingFrame(nil)) // any frame will do, and this one has an answer
		answers(t, client, ws.OpPong, "")
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if !silent.closed || !halting.closed || quick.closed || mute.closed {
		t.Errorf("closed: silent %v, halting %v, quick %v, Server-Sent Events %v", silent.closed, halting.closed, quick.closed, mute.closed)
	}
}

// Each missed tick used to put off all later heartbeats. On a busy node they came after more than
// 40 s, when the clients had given up, or had been closed for not answering them.
func TestMissedTicksDelayNoHeartbeat(t *testing.T) {
	for _, every := range []time.Duration{beatEvery, time.Second} {
		synctest.Test(t, func(t *testing.T) {
			service := &confirming{}
			h := &Hub{base: t.Context(), options: Options{Service: service}, count: 1}
			st := &Stream{hub: h, socket: true, ended: true} // so nothing is written
			st.addBeat()
			ctx, cancel := context.WithTimeout(t.Context(), 2*HeartbeatEvery+beatEvery/2)
			defer cancel()
			h.sendHeartbeats(wait.Ticks(ctx, every))
			h.wg.Wait()
			if pings, checks := st.pings.Load(), service.calls.Load(); pings != 2 || checks != int32(2*HeartbeatEvery/ReauthenticateEvery) {
				t.Errorf("with a tick every %v: %d pings, %d checks of the lag", every, pings, checks)
			}
		})
	}
}

// confirming is the service of a node that does not lag.
type confirming struct {
	Service
	calls atomic.Int32
}

func (s *confirming) Confirm(context.Context) error {
	s.calls.Add(1)
	return nil
}

// On a busy node a stream can be put aside every second. With a new turn each time it was never
// pinged, and then closed for its silence.
func TestStreamThatIsPutAsideMissesNoHeartbeat(t *testing.T) {
	_, h := begin(t)
	st, client := dial(t, h, true)
	h.mu.Lock()
	turn, missed := st.beat, time.Now().Add(-2*HeartbeatEvery).UnixNano()
	st.lastBeat = missed
	st.putAside(&delivery{Change: &watch.Change{Event: &fsm.Event{Revision: h.handled.Revision + 1}}})
	h.mu.Unlock()
	joined(t, h, 1)
	h.mu.Lock()
	if st.beat != turn || st.lastBeat == missed {
		t.Errorf("its turn went from %d to %d; heartbeat sent: %v", turn, st.beat, st.lastBeat != missed)
	}
	h.mu.Unlock()
	answers(t, client, ws.OpPing, "")
}

// A stream that was closed does not join.
func TestClosedStreamsDoNotJoin(t *testing.T) {
	_, h := begin(t)
	st, _ := dial(t, h, false)
	st.close()
	if _, err := st.join(fsm.Revision(1)); err == nil {
		t.Error("it joined")
	}
	if h.Streams() != 0 {
		t.Errorf("%d streams", h.Streams())
	}
}
