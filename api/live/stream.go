package live

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"

	"quinto/api/live/watch"
	"quinto/api/protocol"
	"quinto/fsm"
	"quinto/plugins/kit/fairqueue"
)

// Stream is a client that stays connected. A feed that waits is one too, without a connection.
type Stream struct {
	hub      *Hub
	watch    *watch.Watch
	user     string
	socket   bool // a WebSocket; otherwise Server-Sent Events
	snapshot bool
	since    EventID // the client knows all changes up to here
	resumes  bool
	seen     []EventID // Request.Seen, until the stream has started
	aside    bool      // the next catch-up goes on after skip: see putAside
	conn     net.Conn
	who      fairqueue.Client
	opened   int64 // in nanoseconds since 1970
	provenAt int64 // likewise: the last check by reauthenticate, which owns this and proven
	proven   fsm.Revision
	allowed  fsm.Revision // at which the present catch-up has checked the access
	slot     *fairqueue.Reservation
	release  func()        // frees the slot of the stream
	wake     chan struct{} // of a feed that waits; nil: a stream

	mux    *Mux  // that the stream is the carrier or a list of; nil: it has a connection to itself
	number int32 // of a list in mux; otherwise 0

	evicted atomic.Bool // a feed has lost its slot to another client

	// These are guarded by the hub's lock.
	joined   bool
	closed   bool // the stream is closed
	reading  bool
	polled   uint64 // its number in the poller; 0: a goroutine waits for the client
	beat     int
	lastBeat int64        // when its last heartbeat was sent, in nanoseconds since 1970; 0: it has no turn yet
	checked  fsm.Revision // of the state on which the reader has last decided the GET
	skip     fsm.Revision // the client knows all events up to here

	// These belong to the goroutine that reads from the client.
	received  int  // bytes from a client of Server-Sent Events
	fragments bool // the client of a WebSocket has begun a message

	// Only the client's own silence counts against it, and no delay of the node.
	pings atomic.Int32 // since the client of a WebSocket was last heard
	busy  atomic.Bool  // the node works on a message, and the client's answers wait behind it

	// writing is held while something is written to the connection.
	writing sync.Mutex

	mu       sync.Mutex
	queue    []queued
	bytes    int
	draining bool // a goroutine writes the queue
	ended    bool // nothing may be queued any more
	closing  sync.Once
}

// Request says what a client wants to follow.
type Request struct {
	*protocol.Request
	Socket   bool
	InMux    bool // it is a list of a Mux
	Snapshot bool
	Owner    string // of the ticket; "": there is no ticket
	Since    EventID
	Resumes  bool      // Since is given
	Seen     []EventID // that the client has from other streams and from answers
}

// Open decides whether the client may have a stream, and takes a slot for it. If the response is
// not nil, it is the refusal. Otherwise the caller calls Start.
func (h *Hub) Open(ctx context.Context, r *Request) (*Stream, *protocol.Response) {
	w, v, refusal := h.options.Service.Watch(ctx, r.Request, r.Owner, r.Since.Revision)
	if refusal != nil {
		return nil, refusal
	}
	v.Close()
	st := &Stream{hub: h, watch: w, user: w.User(), socket: r.Socket, snapshot: r.Snapshot, since: r.Since, resumes: r.Resumes,
		seen: r.Seen, who: fairqueue.By(r.Client, w.User()), opened: fairqueue.Nanos()}
	slots := h.limits.total
	if r.InMux {
		slots = h.limits.lists
	}
	if refusal := h.takeSlot(st, slots, r.Request); refusal != nil {
		return nil, refusal
	}
	return st, nil
}

// takeSlot takes a slot for a stream, or returns the answer to r if there is none.
func (h *Hub) takeSlot(st *Stream, of *fairqueue.Limiter, r *protocol.Request) *protocol.Response {
	if limit := h.limits.take(st, of, len(r.Query)); limit != "" {
		refusal := protocol.Unavailable(protocol.Overloaded(limit), 30).Response()
		refusal.Header = append(refusal.Header, h.CORSHeader(r)...)
		return refusal
	}
	return nil
}

// User returns the user of the stream; "": anonymous.
func (st *Stream) User() string { return st.user }

// Start gives the stream its connection and sends head, the head of the HTTP answer. It returns at
// once. The stream closes the connection at the end.
func (st *Stream) Start(conn net.Conn, head []byte) {
	st.start(conn, func() { st.catchUp(head, "") })
}

func (st *Stream) start(conn net.Conn, run func()) {
	h := st.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	st.conn = conn
	if h.closed || st.closed {
		go st.close()
		return
	}
	h.wg.Go(run)
}

// join lets the reader serve the stream from now on, and sends what the reader has handled since
// at. again says that this was too much to read with the lock.
func (st *Stream) join(at fsm.Revision) (again bool, err error) {
	h := st.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	v, err := h.options.State.View() // with the lock, or the reader would overtake it whenever many wait
	if err != nil {
		return false, err
	}
	defer v.Close()
	if h.closed {
		return false, errStopping
	}
	if st.closed {
		return false, net.ErrClosed
	}
	if h.count == 0 {
		h.handled = idAt(v, at)
	}
	handled := h.handled.Revision
	switch {
	case at+joinEvents < handled || history(v) != h.handled.History || v.Revision() < handled:
		return true, nil
	case at < handled && st.wake != nil:
		return true, nil
	}
	if err := st.checkAccess(v); err != nil {
		return false, err
	}
	missed, err := st.missed(v, at, handled)
	if _, over := resetReason(err); over || errors.Is(err, watch.ErrHurried) {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	for _, f := range missed {
		st.send(f)
	}
	st.skip = max(at, handled)
	st.register()
	if !st.reading && st.wake == nil {
		st.share()
		st.listen()
	}
	return false, nil
}

// listen begins to wait for what the client sends. The caller holds the hub's lock.
func (st *Stream) listen() {
	st.reading = true
	switch h := st.hub; {
	case st.isList(): // its carrier does
	case h.poll.add(st):
		h.wg.Add(1) // until close
	default:
		h.wg.Go(st.readLoop)
	}
}

// isList reports whether the stream is one of several in a Mux.
func (st *Stream) isList() bool { return st.number != 0 }

// missed returns what the stream shows of the events after from, up to to. The caller holds the
// hub's lock, so the error is watch.ErrHurried if that takes long.
func (st *Stream) missed(v *fsm.View, from, to fsm.Revision) (frames []*frame, err error) {
	if from >= to {
		return nil, nil
	}
	var failed error
	begun := time.Now()
	err = st.events(v, from, func(e *fsm.Event) bool {
		if e.Revision > to {
			return false
		}
		if time.Since(begun) > maxDebt {
			failed = watch.ErrHurried
			return false
		}
		var b []byte
		if b, failed = st.eventFor(v, e, true); failed == nil && b != nil {
			frames = append(frames, &frame{b: b})
		}
		return failed == nil
	})
	return frames, errors.Join(err, failed)
}

// register adds the stream to the maps of the reader. The caller holds the hub's lock.
func (st *Stream) register() {
	h := st.hub
	scope := st.watch.Scope()
	h.byScope.add(scope, st)
	h.scopes.add(watch.Ancestor(scope, watch.BucketDepth), scope)
	if st.user != "" {
		policy, _, _ := strings.Cut(st.user, ":")
		h.policies[policy] = struct{}{}
		h.byUser.add(st.user, st)
	}
	if st.wake == nil && !st.isList() {
		st.addBeat()
	}
	st.joined = true
	h.count++
	h.adjustHeadroom()
	if h.count == 1 {
		select {
		case h.firstStream <- struct{}{}:
		default:
		}
	}
	st.wakeBeats()
}

// addBeat gives the stream its turn for heartbeats. One that joins again keeps its turn, and gets
// the heartbeat that it has missed. The caller holds the hub's lock.
func (st *Stream) addBeat() {
	h := st.hub
	switch now := time.Now().UnixNano(); {
	case st.lastBeat == 0:
		h.nextBeat = (h.nextBeat + beatCount - 1) % beatCount // backwards, so that a first stream is not due at once
		st.beat, st.lastBeat = h.nextBeat, now
	case time.Duration(now-st.lastBeat) > HeartbeatEvery:
		st.lastBeat = now
		st.send(heartbeats{}.of(st))
	}
	if h.byBeat[st.beat] == nil {
		h.byBeat[st.beat] = map[*Stream]struct{}{}
	}
	h.byBeat[st.beat][st] = struct{}{}
}

// wakeBeats starts the heartbeats if the stream is the only one. The caller holds the hub's lock.
func (st *Stream) wakeBeats() {
	if h := st.hub; h.count+len(h.muxes) == 1 {
		select {
		case h.firstBeat <- st.beat:
		default:
		}
	}
}

// share lets the stream use the memory of another stream of the same user or scope. It is called
// when the stream joins for the first time, because nobody else uses the stream before that. The
// caller holds the hub's lock.
func (st *Stream) share() {
	for _, set := range []map[*Stream]struct{}{st.hub.byUser[st.user], st.hub.byScope[st.watch.Scope()]} {
		for other := range set {
			if st.watch.Share(other.watch); other != st {
				break
			}
		}
	}
	st.user = st.watch.User()
}

// unregister removes the stream from the maps of the reader. The caller holds the hub's lock.
func (st *Stream) unregister() {
	if !st.joined {
		return
	}
	st.joined = false
	h := st.hub
	h.count--
	h.adjustHeadroom()
	scope := st.watch.Scope()
	if h.byScope.remove(scope, st); h.byScope[scope] == nil {
		h.scopes.remove(watch.Ancestor(scope, watch.BucketDepth), scope)
	}
	h.byUser.remove(st.user, st)
	st.removeBeat()
}

// removeBeat undoes addBeat. The caller holds the hub's lock.
func (st *Stream) removeBeat() {
	h := st.hub
	if delete(h.byBeat[st.beat], st); len(h.byBeat[st.beat]) == 0 {
		h.byBeat[st.beat] = nil
	}
}

// recheck decides the GET again, once for each state. The caller holds the hub's lock.
func (st *Stream) recheck(v *fsm.View) {
	if st.checked == v.Revision() {
		return
	}
	st.checked = v.Revision()
	refusal, err := st.watch.Recheck(st.hub.base, v)
	switch {
	case err != nil:
		st.fail(err)
	case refusal != nil:
		st.end(refusedWith(refusal))
	}
}

// review resets the stream if a change calls for it, or ends it. The change must not have been sent:
// a client that resumed from its id would miss the reset. The caller holds the hub's lock.
func (st *Stream) review(d *delivery) {
	if d.Event.Revision <= st.skip {
		return
	}
	reason, err := upsets(st.hub.base, st.watch, d.Change)
	if errors.Is(err, watch.ErrHurried) {
		st.putAside(d)
	} else if err != nil {
		st.fail(err)
	}
	if reason == "" {
		return
	}
	if st.endIfRevoked(d.view); st.joined {
		st.recheck(d.view)
		st.reset(d.view, reason)
	}
}

// fail ends a stream whose permissions could not be read. The caller holds the hub's lock.
func (st *Stream) fail(err error) {
	st.hub.log.Warn("the permissions of a stream could not be read", "error", err)
	st.end(ending{reason: "error", status: http.StatusServiceUnavailable})
}

// reset tells the client to start over. The caller holds the hub's lock.
func (st *Stream) reset(v *fsm.View, reason string) {
	if st.wake != nil {
		st.wakeFeed()
		return
	}
	if !st.joined {
		return
	}
	if !st.snapshot {
		st.skip = v.Revision()
		st.send(&frame{b: st.resetEvent(v, reason)})
		return
	}
	st.unregister()
	st.hub.wg.Go(func() { st.catchUp(nil, reason) })
}

// end tells the client the reason and closes the stream. The caller holds the hub's lock.
func (st *Stream) end(e ending) {
	if st.wake != nil {
		st.wakeFeed()
		return
	}
	if st.isList() {
		if st.mux.drop(st) {
			st.send(e.frame(true))
		}
		return
	}
	st.unregister()
	st.mu.Lock()
	defer st.mu.Unlock()
	st.finish(e)
}

// finish queues the end of the stream, after which nothing is written. The caller holds the lock of
// the queue.
func (st *Stream) finish(e ending) {
	if st.ended {
		return
	}
	st.push(queued{frame: e.frame(st.framed())})
	st.ended = true
}

// readLoop reads from the client until the connection ends, if the poller cannot wait for it.
func (st *Stream) readLoop() {
	for st.readClient() == nil {
	}
	st.close()
}

// onReadable is called when the poller has found that the client sent something or left.
func (st *Stream) onReadable() {
	err := st.readClient()
	if err == nil {
		err = st.hub.poll.again(st)
	}
	if err != nil {
		st.close()
	}
}

// readClient reads what the client sends, or returns an error if it has left. Only the control
// frames of a WebSocket matter, unless it is that of a Mux.
func (st *Stream) readClient() error {
	if st.socket {
		return st.readFrame()
	}
	n, err := st.conn.Read(make([]byte, 64))
	if st.received += n; st.received >= MaxClientBytes {
		return errClientClosed
	}
	return err
}

// errClientClosed ends a stream whose client sends what it must not.
var errClientClosed = errors.New("live: closed by the client")

func (st *Stream) readFrame() error {
	state := ws.StateServerSide
	if st.fragments {
		state |= ws.StateFragmented
	}
	header, err := ws.ReadHeader(st.conn)
	if err == nil {
		err = ws.CheckHeader(header, state)
	}
	if err != nil {
		return err
	}
	if header.Length > MaxClientBytes || !header.OpCode.IsControl() && header.OpCode.IsReserved() {
		return errClientClosed
	}
	payload := make([]byte, header.Length)
	if _, err := io.ReadFull(st.conn, payload); err != nil {
		return err
	}
	ws.Cipher(payload, header.Mask, 0)
	st.pings.Store(0)
	switch header.OpCode {
	case ws.OpPong:
	case ws.OpPing:
		st.send(&frame{b: frameBytes(ws.NewPongFrame(payload))})
	case ws.OpClose:
		st.sendClose()
	default:
		if st.fragments = !header.Fin; st.mux != nil {
			st.busy.Store(true)
			defer st.busy.Store(false)
			return st.mux.receive(header, payload)
		}
	}
	return nil
}

// sendClose queues the frame that closes a WebSocket. close follows when it is written.
func (st *Stream) sendClose() {
	st.mu.Lock()
	defer st.mu.Unlock()
	if !st.ended {
		st.push(queued{frame: &frame{b: frameBytes(ws.NewCloseFrame(nil))}})
		st.ended = true
	}
}

// wakeFeed tells a feed that waits that there may be a change.
func (st *Stream) wakeFeed() {
	select {
	case st.wake <- struct{}{}:
	default:
	}
}

// abort closes the connection without telling the client why.
func (st *Stream) abort() {
	if st.conn != nil {
		_ = st.conn.Close() // the goroutines that read or write get an error and close the stream
		go st.close()       // there may be no such goroutine
	}
}

// close ends a stream that has a connection, and frees all that it has.
func (st *Stream) close() {
	st.closing.Do(func() {
		st.hub.mu.Lock()
		st.unregister()
		if st.mux != nil {
			st.mux.unregister()
		}
		st.closed = true
		polled := st.polled != 0
		st.hub.mu.Unlock()
		if polled {
			st.hub.poll.remove(st)
			defer st.hub.wg.Done()
		}
		st.mu.Lock()
		st.ended = true
		queue := st.queue
		st.queue, st.bytes = nil, 0
		st.mu.Unlock()
		for _, f := range queue {
			st.hub.unqueue(f)
		}
		_ = st.conn.Close() // the connection may be broken
		st.release()
	})
}
