package live

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"

	"quinto/api/protocol"
	"quinto/plugins/kit/fairqueue"
)

// Limits of a Mux.
const (
	MaxLists     = 100             // that it follows at a time
	HelloTimeout = 5 * time.Second // until the client of a WebSocket has sent its first message
)

// Opener opens the stream of a target, which is a path with a query, by Hub.Open. authorization is
// what the client has sent in place of the header. If the response is not nil, it is the refusal.
type Opener func(ctx context.Context, authorization, target string) (*Stream, *protocol.Response)

// Mux is a connection that carries many streams, its lists: a WebSocket, or the answer to a POST. A
// list is a Stream without a connection and without a queue. It uses those of the carrier, which is
// a Stream that follows nothing. So the changes of all lists arrive in the order of the log, and a
// heartbeat overtakes none of them. All events are queued as frames of a WebSocket, and get their
// form when they are written.
type Mux struct {
	carrier *Stream
	open    Opener
	address string      // of the client
	hello   *time.Timer // ends the socket if the client says nothing
	greeted atomic.Bool // its first message has been read
	poll    *longPoll   // nil: the connection stays open

	// catchingUp is held by the list that catches up. With one at a time, a client that reads slowly
	// holds only one buffer and one view.
	catchingUp sync.Mutex
	overdue    atomic.Int32 // lists: see admit

	lists  map[int32]*Stream // by the client's numbers; guarded by the hub's lock
	posted []opening         // the lists of a POST, until Start

	// These belong to the goroutine that reads from the client.
	authorization string
	message       []byte // its fragments so far
}

// command is a message of the client.
type command struct {
	Authorization string `json:"authorization"`
	N             int32  `json:"n"`
	Get           string `json:"get"`
	Drop          int32  `json:"drop"`
}

// badCommand ends a socket whose client has sent something that is no command.
var badCommand = ending{reason: "protocol", status: http.StatusBadRequest}

var errManyLists = &protocol.Error{Status: http.StatusBadRequest, Errno: protocol.ErrnoInvalidParameters,
	Message: fmt.Sprintf("A connection can follow %d lists at a time.", MaxLists)}

var errLongTarget = &protocol.Error{Status: http.StatusRequestURITooLong, Errno: protocol.ErrnoInvalidParameters,
	Message: fmt.Sprintf("The URL of a list can have %d bytes.", MaxClientBytes)}

// OpenMux takes the slot of a stream for a WebSocket that will carry others. If the response is not
// nil, it is the refusal. Otherwise the caller calls Start.
func (h *Hub) OpenMux(r *protocol.Request, open Opener) (*Mux, *protocol.Response) {
	return h.openMux(r, open, true)
}

func (h *Hub) openMux(r *protocol.Request, open Opener, socket bool) (*Mux, *protocol.Response) {
	m := &Mux{open: open, address: r.Client, lists: map[int32]*Stream{}}
	m.carrier = &Stream{hub: h, mux: m, socket: socket, who: fairqueue.By(r.Client, ""), opened: fairqueue.Nanos()}
	if refusal := h.takeSlot(m.carrier, h.limits.total, r); refusal != nil {
		return nil, refusal
	}
	return m, nil
}

// Start is like Stream.Start.
func (m *Mux) Start(conn net.Conn, head []byte) {
	if m.poll != nil {
		head, m.poll.begun = append(head, pollBegin...), time.Now()
	}
	m.carrier.start(conn, func() {
		if m.carrier.writeAll(head) != nil {
			m.carrier.close()
			return
		}
		lists, ok := m.register()
		if !ok {
			m.carrier.close()
			return
		}
		for _, st := range lists {
			st.catchUp(nil, "")
		}
		if m.poll != nil {
			m.answerPoll()
		}
	})
}

// register begins to read from the client and to send heartbeats, unless it is too late. It returns
// the lists of a POST, which have to catch up.
func (m *Mux) register() (lists []*Stream, ok bool) {
	c, h := m.carrier, m.carrier.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed || c.closed {
		return nil, false
	}
	if c.socket {
		m.hello = time.AfterFunc(HelloTimeout, m.endIfNotGreeted)
	}
	h.muxes[m] = struct{}{}
	c.addBeat()
	c.wakeBeats()
	c.listen()
	for _, o := range m.posted {
		if m.add(o) {
			lists = append(lists, o.st)
		}
	}
	m.posted = nil
	return lists, true
}

// endIfNotGreeted ends a socket whose client has sent no message in time. A busy node may only not
// have read it yet, and then looks again later.
func (m *Mux) endIfNotGreeted() {
	c := m.carrier
	switch unread := hasUnread(c.conn); { // first, because the message can be read meanwhile
	case m.greeted.Load():
	case unread:
		c.hub.mu.Lock()
		defer c.hub.mu.Unlock()
		m.hello.Reset(HelloTimeout)
	default:
		m.end(ending{reason: "protocol", status: http.StatusRequestTimeout})
	}
}

// unregister drops all lists of a connection that is closed. The caller holds the hub's lock.
func (m *Mux) unregister() {
	if m.hello != nil {
		m.hello.Stop()
	}
	delete(m.carrier.hub.muxes, m)
	m.carrier.removeBeat()
	for _, st := range m.lists {
		m.drop(st)
	}
	for _, o := range m.posted {
		if o.st != nil {
			o.st.release()
		}
	}
	if m.poll != nil {
		m.poll.wake()
	}
}

// end tells the client the reason and closes the connection.
func (m *Mux) end(e ending) {
	m.carrier.mu.Lock()
	defer m.carrier.mu.Unlock()
	m.carrier.finish(e)
}

// receive takes a fragment of a message. Commands are done one after the other, as the requests of
// a connection are, so a client that sends many has to wait.
func (m *Mux) receive(header ws.Header, payload []byte) error {
	if m.message = append(m.message, payload...); len(m.message) > MaxClientBytes {
		return errClientClosed
	}
	if !header.Fin {
		return nil
	}
	var o command
	err, first := json.Unmarshal(m.message, &o), !m.greeted.Swap(true)
	m.message = nil
	if first {
		m.hello.Stop()
		m.authorization = o.Authorization
	}
	switch {
	case m.carrier.hasEnded():
	case err != nil, !first && o.Authorization != "":
		m.end(badCommand)
	case o.N > 0 && o.Get != "" && o.Drop == 0:
		m.follow(o.N, o.Get)
	case o.N == 0 && o.Get == "" && o.Drop > 0:
		m.free(o.Drop)
	case !first || o != command{Authorization: o.Authorization}:
		m.end(badCommand)
	}
	return nil
}

// follow begins the list with a number, in place of the one that had it.
func (m *Mux) follow(n int32, target string) {
	h := m.carrier.hub
	done := m.admit()
	o := m.openList(h.base, m.authorization, List{n, target}, m.free(n))
	h.mu.Lock()
	defer h.mu.Unlock()
	if !m.add(o) {
		done()
		return
	}
	h.wg.Go(func() {
		defer done()
		o.st.catchUp(nil, "")
	})
}

// openList decides whether the client may have a list besides so many others.
func (m *Mux) openList(ctx context.Context, authorization string, l List, others int) opening {
	switch {
	case others >= MaxLists:
		return opening{n: l.N, refusal: errManyLists.Response()}
	case len(l.Get) > MaxClientBytes:
		return opening{n: l.N, refusal: errLongTarget.Response()}
	}
	st, refusal := m.open(ctx, authorization, l.Get)
	return opening{l.N, st, refusal}
}

// add makes a list part of the Mux, or tells the client why not. If it returns true, the list has to
// catch up. The caller holds the hub's lock.
func (m *Mux) add(o opening) bool {
	if o.refusal != nil {
		m.carrier.enqueue(queued{&frame{b: socketEvent(eventRefused, "", o.refusal.Body)}, o.n})
		return false
	}
	st := o.st
	st.mux, st.number = m, o.n
	if st.hub.closed || m.carrier.closed || st.closed { // the last: it has lost its slot already
		st.end(ending{reason: "evicted"})
		st.release()
		return false
	}
	if len(m.lists) == 0 { // so that the users behind one address do not have one share together
		m.carrier.slot.Move(st.who)
	}
	m.lists[o.n] = st
	return true
}

// free drops the list with a number, if there is one, and returns how many are left.
func (m *Mux) free(n int32) (left int) {
	h := m.carrier.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	if st := m.lists[n]; st != nil {
		m.drop(st)
	}
	return len(m.lists)
}

// drop ends a list without telling the client, and reports whether it had not ended before. A list
// that catches up keeps its slot until that work has stopped. The caller holds the hub's lock.
func (m *Mux) drop(st *Stream) bool {
	if st.joined {
		st.unregister()
		st.release()
	}
	if m.lists[st.number] == st {
		delete(m.lists, st.number)
	}
	st.closed = true
	st.mu.Lock()
	defer st.mu.Unlock()
	lasted := !st.ended
	st.ended = true
	return lasted
}

// catchUp is Stream.catchUp for a list. Whatever ends the list, the client is told: it does not see
// a connection close.
func (m *Mux) catchUp(st *Stream, reason string) {
	m.catchingUp.Lock()
	defer m.catchingUp.Unlock()
	err := net.ErrClosed
	if !st.hasEnded() {
		w := newCatchUpWriter(st)
		defer w.free()
		if err = st.becomeLive(w, reason); err == nil {
			return
		}
	}
	e := ending{reason: "error", status: http.StatusServiceUnavailable}
	if refused, ok := errors.AsType[*endedError](err); ok {
		e = refused.ending
	}
	st.hub.mu.Lock()
	defer st.hub.mu.Unlock()
	st.end(e)
	st.release()
}

// write sends frames of a list that catches up, after all that is queued: the queue may have changes
// of this list from before a reset.
func (m *Mux) write(st *Stream, frames []byte) error {
	c := m.carrier
	c.writing.Lock()
	defer c.writing.Unlock()
	err := c.writeQueue()
	if err == nil {
		if c.hasEnded() || st.hasEnded() {
			return net.ErrClosed
		}
		err = c.write([]queued{{&frame{b: frames}, st.number}})
	}
	if err != nil {
		c.close()
	}
	return err
}

// writeFrames writes frames of the carrier's queue, and flushes out.
func (m *Mux) writeFrames(out *bufio.Writer, queue []queued) error {
	for _, f := range queue {
		for in := bytes.NewBuffer(f.b); in.Len() > 0; {
			header, _ := ws.ReadHeader(in) // the frames are ours, and complete
			m.writeFrame(out, f.list, header, in.Next(int(header.Length)))
		}
	}
	err := out.Flush()
	if err == nil && m.poll != nil && m.poll.complete {
		return errAnswered
	}
	return err
}

var writers = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, catchUpBytes) }}

// connWriter writes to the connection of a stream.
type connWriter struct{ st *Stream }

// Write implements io.Writer.
func (w connWriter) Write(b []byte) (int, error) {
	if err := w.st.writeAll(b); err != nil {
		return 0, err
	}
	return len(b), nil
}

// inStep reports whether there are lists, each is exactly as far as the reader, and all have the
// same EventID.Readers. Only then can one event id stand for all. The caller holds the hub's lock.
func (m *Mux) inStep() (readers string, ok bool) {
	for _, st := range m.lists {
		own := st.hub.readersOf(st.user)
		if !st.joined || st.skip > st.hub.handled.Revision || ok && own != readers {
			return "", false
		}
		readers, ok = own, true
	}
	return readers, ok
}

// writeFrame writes a frame that was made for a WebSocket of its own, as one of list n. Control
// frames are about the whole socket, so only number 0 has them. out keeps its first error for Flush.
func (m *Mux) writeFrame(out *bufio.Writer, n int32, header ws.Header, payload []byte) {
	switch socket := m.carrier.socket; {
	case m.poll != nil:
		m.poll.write(out, n, header, payload)
	case header.OpCode.IsControl():
		if socket && n == 0 {
			_ = ws.WriteFrame(out, ws.Frame{Header: header, Payload: payload})
		}
	case socket:
		header.Length += int64(len(strconv.Itoa(int(n))) + len("[,]"))
		_ = ws.WriteHeader(out, header)
		writeMessage(out, n, payload)
	default:
		_, _ = out.WriteString("data: ")
		writeMessage(out, n, payload)
		_, _ = out.WriteString("\n\n")
	}
}

// writeMessage writes [n,event].
func writeMessage(out *bufio.Writer, n int32, event []byte) {
	_, _ = out.Write(append(strconv.AppendInt(append(out.AvailableBuffer(), '['), int64(n), 10), ','))
	_, _ = out.Write(event)
	_ = out.WriteByte(']')
}
