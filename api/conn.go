package api

import (
	"crypto/tls"
	"errors"
	"io"
	"math"
	"net"
	"os"
	"sync/atomic"
	"time"

	"quinto/plugins/kit/fairqueue"
)

const (
	// After a refusal, the server waits for lingerTimeout at most until the client stops sending,
	// and reads up to lingerBodies times the size of the largest body.
	lingerTimeout = 2 * time.Second
	lingerBodies  = 4
	// A slow client may take as long as it needs while data flows. After slowGrace, it has to reach
	// minBytesPerSecond on average.
	slowGrace         = time.Minute
	minBytesPerSecond = 100
)

// countedConn is a connection that counts against quinto.limit_connections. The deadlines of the
// server limit how long the client may do nothing, not how long it takes: while data flows, they
// are extended.
type countedConn struct {
	net.Conn
	listener *countedListener
	slot     *fairqueue.Reservation
	linger   atomic.Int64 // bytes to read before it is closed
	// readingSince is when the current Read began to wait for the client, in nanoseconds since
	// 1970. 0: there is no Read; evicted: another client got the slot of the connection.
	readingSince atomic.Int64
	// writingSince is the same for a Write or a pause in a body, but never evicted.
	writingSince atomic.Int64
	// detached is set when the connection no longer belongs to the server. The limits here then do
	// not apply.
	detached atomic.Bool
	// memory is what the request body takes, and after that the answer until it is sent.
	memory atomic.Pointer[fairqueue.Reservation]
	// cutOff is set when the memory was given to another client.
	cutOff atomic.Bool
	// answering is set while an answer may still be on its way.
	answering atomic.Bool
	in, out   progress
}

// writePiece is how many bytes are written at once. The pieces are small enough to notice that a
// client reads slowly, but does read.
const writePiece = 128 << 10

// evicted is the value of readingSince after the connection has lost its slot.
const evicted = -1

// progress tells how fast data flows in one direction. Only the goroutine that serves the
// connection uses it.
type progress struct {
	begun int64         // when the deadline was set, by fairqueue.Nanos
	last  int64         // when data was last sent or received
	span  time.Duration // how long no data may flow
	bytes int64         // since begun
}

// start begins again with a new deadline from the server.
func (p *progress) start(deadline time.Time) {
	now := fairqueue.Nanos()
	*p = progress{begun: now, last: now}
	if !deadline.IsZero() {
		p.span = time.Until(deadline)
	}
}

func (p *progress) moved(n int) {
	p.bytes += int64(n)
	p.last = fairqueue.Nanos()
}

// resume says that the server turns to the client again. The time in which it was busy with a disk
// or with other nodes is not the client's silence.
func (p *progress) resume() {
	p.bytes, p.last = max(p.bytes, 1), fairqueue.Nanos()
}

// extension returns a new deadline for a client that has made progress. ok is false if it has not,
// or is too slow.
func (p *progress) extension() (time.Time, bool) {
	earned := time.Duration(min(p.bytes, math.MaxInt32)) * time.Second / minBytesPerSecond // more bytes could overflow
	left := time.Duration(min(p.last+int64(p.span), p.begun+int64(slowGrace+earned)) - fairqueue.Nanos())
	return time.Now().Add(left), p.bytes > 0 && left > 0
}

// SetDeadline implements net.Conn.
func (c *countedConn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// SetReadDeadline implements net.Conn. It limits how long the client may send nothing.
func (c *countedConn) SetReadDeadline(t time.Time) error {
	if !c.detached.Load() {
		c.in.start(t)
	}
	return c.Conn.SetReadDeadline(t)
}

// SetWriteDeadline implements net.Conn. It limits how long the client may read nothing.
func (c *countedConn) SetWriteDeadline(t time.Time) error {
	if !c.detached.Load() {
		c.out.start(t)
	}
	return c.Conn.SetWriteDeadline(t)
}

// Read implements net.Conn.
func (c *countedConn) Read(b []byte) (int, error) {
	if c.detached.Load() {
		return c.Conn.Read(b)
	}
	if c.answering.Swap(false) { // the server reads again only after it has sent the answer
		c.freeMemory()
	}
	if !c.readingSince.CompareAndSwap(0, fairqueue.Nanos()) && c.readingSince.Load() == evicted {
		return 0, net.ErrClosed
	}
	n, err := c.Conn.Read(b)
	for n == 0 && errors.Is(err, os.ErrDeadlineExceeded) && c.extend(&c.in, c.Conn.SetReadDeadline) {
		n, err = c.Conn.Read(b)
	}
	if n > 0 {
		c.in.moved(n)
	}
	if c.readingSince.Swap(0) == evicted { // nobody would get the answer to this request, so it must not be done
		c.readingSince.Store(evicted)
		return 0, net.ErrClosed
	}
	return n, err
}

// Write implements net.Conn.
func (c *countedConn) Write(b []byte) (n int, err error) {
	if c.detached.Load() {
		return c.Conn.Write(b)
	}
	defer c.writingSince.Store(0)
	for {
		c.writingSince.Store(fairqueue.Nanos())
		m, err := c.Conn.Write(b[n:min(n+writePiece, len(b))])
		if n += m; m > 0 {
			c.out.moved(m)
		}
		if err == nil && n < len(b) {
			continue
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) || !c.extend(&c.out, c.Conn.SetWriteDeadline) {
			return n, err
		}
	}
}

// extend sets a new deadline if the client has made progress. It does not if the server shuts down,
// or if others need the memory.
func (c *countedConn) extend(p *progress, set func(time.Time) error) bool {
	deadline, ok := p.extension()
	return ok && !c.listener.closed.Load() && set(deadline) == nil && !c.cutOff.Load()
}

// Idle implements fairqueue.Use, for the slot of the connection.
func (c *countedConn) Idle() int64 { return max(c.readingSince.Load(), 0) }

// End implements fairqueue.Use. It closes the connection if it is idle.
func (c *countedConn) End() bool {
	if since := c.readingSince.Load(); since <= 0 || !c.readingSince.CompareAndSwap(since, evicted) {
		return false
	}
	_ = c.Conn.Close() // the connection is lost in any case
	return true
}

// memoryUse is the use of the memory for a request body or an answer.
type memoryUse struct{ c *countedConn }

// Idle implements fairqueue.Use. The memory is idle while the client neither sends its request nor
// reads its answer.
func (m memoryUse) Idle() int64 { return max(m.c.readingSince.Load(), m.c.writingSince.Load()) }

// End implements fairqueue.Use. The Read or Write that waits returns an error.
func (m memoryUse) End() bool {
	if m.Idle() <= 0 {
		return false
	}
	m.c.cutOff.Store(true)
	_ = m.c.Conn.SetDeadline(time.Unix(1, 0)) // fails only if the connection is closed
	return true
}

// takeMemory takes n more bytes of memory for a body or an answer. It reports whether there was
// enough.
func (c *countedConn) takeMemory(bodies *fairqueue.Limiter, who fairqueue.Client, n int) bool {
	if slot := c.memory.Load(); slot != nil {
		return slot.More(n)
	}
	slot := bodies.Take(who, n, memoryUse{c})
	c.memory.Store(slot)
	return slot != nil
}

// freeMemory frees what takeMemory has taken.
func (c *countedConn) freeMemory() {
	if slot := c.memory.Swap(nil); slot != nil {
		slot.Free()
	}
	c.cutOff.Store(false)
}

// lingerFor makes Close wait until the client has sent the rest of its request, up to this many
// bytes. If the connection were closed at once, it would be reset, and the client could lose the
// answer that says why (RFC 9112 §9.6).
func (c *countedConn) lingerFor(bytes int) { c.linger.Store(int64(bytes)) }

// NetConn returns the underlying connection.
func (c *countedConn) NetConn() net.Conn { return c.Conn }

// detach frees the slot and the memory of a connection.
func (c *countedConn) detach() {
	c.detached.Store(true)
	c.freeMemory()
	c.slot.Free()
}

// Close closes the connection and frees its slot.
func (c *countedConn) Close() error {
	defer c.detach()
	if n := c.linger.Swap(0); n > 0 {
		if half, ok := c.Conn.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
			_ = c.Conn.SetReadDeadline(time.Now().Add(lingerTimeout)) // fails only if the connection is closed
			_, _ = io.CopyN(io.Discard, c.Conn, n)                    // the connection is closed whether this fails or not
		}
	}
	return c.Conn.Close()
}

// counted returns the countedConn below a connection of the server.
func counted(c net.Conn) *countedConn {
	if secure, ok := c.(*tls.Conn); ok {
		c = secure.NetConn()
	}
	return c.(*countedConn)
}

// detach frees the slot of a connection that becomes a stream, because streams have a limit of
// their own. It returns the underlying connection, or, with TLS, c itself.
func detach(c net.Conn) net.Conn {
	below := counted(c)
	below.detach()
	if c != net.Conn(below) {
		return c
	}
	return below.Conn
}
