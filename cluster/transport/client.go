package transport

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"quinto/fsm"
	"quinto/internal/wait"
)

// silentLimit is the time without any answer, after which a call that times out closes the connection.
const silentLimit = 3 * time.Second

// redialPause prevents a new connection attempt for every call to a peer that is down.
const redialPause = 50 * time.Millisecond

// Client makes calls to peers. It has one connection for each peer, with many calls in flight.
type Client struct {
	dial   func(ctx context.Context, name, addr string) (net.Conn, error)
	ctx    context.Context
	cancel context.CancelFunc

	wg     sync.WaitGroup
	mu     sync.Mutex
	peers  map[string]*peer
	closed bool
}

// NewClient returns a Client that connects with dial. The caller must close it.
func NewClient(dial func(ctx context.Context, name, addr string) (net.Conn, error)) *Client {
	c := &Client{dial: dial, peers: map[string]*peer{}}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// peer holds the connection to one node.
type peer struct {
	mu      sync.Mutex
	conn    *clientConn
	attempt *attempt // the current one; nil: none
	failed  error    // of the last attempt
	retryAt time.Time
}

// attempt is one try to connect. All calls that need the connection wait for it. It does not end
// with them, because a call that has little time left must not cancel it for the others.
type attempt struct {
	addr string
	done chan struct{}
	conn *clientConn
	err  error
}

// clientConn is a live connection with the calls that wait for an answer.
type clientConn struct {
	net.Conn
	addr     string
	out      *writer
	done     chan struct{} // closed when the connection is dead
	lastRead atomic.Int64  // unix nanoseconds
	// unanswered counts the calls that the peer may not have read, also those that were given up.
	unanswered atomic.Int64

	mu    sync.Mutex
	calls map[uint64]chan *Frame // nil once dead
	next  uint64
}

// Call sends a call and waits for the answer. ErrUnsent means that nothing was sent. After any
// other error the peer may have done what was asked.
func (c *Client) Call(ctx context.Context, name, addr string, kind Call, payload []byte) (*Frame, error) {
	if len(payload) > MaxCallBytes {
		return nil, fmt.Errorf("%w: %d bytes", ErrUnsent, len(payload))
	}
	conn, err := c.conn(ctx, name, addr)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnsent, err)
	}
	id, answer := conn.register()
	if answer == nil {
		return nil, fmt.Errorf("%w: %w", ErrUnsent, conn.refusal())
	}
	defer conn.forget(id)
	if err := conn.send(ctx, EncodeFrame(&Frame{Kind: kind, ID: id, Deadline: remaining(ctx), Payload: payload})); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnsent, err)
	}
	select {
	case a := <-answer:
		return a, nil
	case <-conn.done:
		return conn.lastAnswer(answer)
	case <-ctx.Done():
		conn.checkSilence()
		return nil, ctx.Err()
	}
}

// send writes a frame or queues it. After an error it has done neither. If the peer has answered all
// calls, the socket is empty, and a direct write does not keep the caller beyond ctx.
func (c *clientConn) send(ctx context.Context, frame []byte) error {
	if c.unanswered.Add(1) == 1 && ctx.Err() == nil && c.out.writeDirect(frame, &c.unanswered) {
		return nil
	}
	select {
	case c.out.queue <- frame:
		return nil
	case <-c.done:
		return errBroken
	case <-ctx.Done():
		c.unanswered.Add(-1)
		return ctx.Err()
	}
}

// lastAnswer checks once more, because the answer may have arrived just before the connection
// ended.
func (c *clientConn) lastAnswer(answer chan *Frame) (*Frame, error) {
	select {
	case a := <-answer:
		return a, nil
	default:
		return nil, errBroken
	}
}

// remaining returns the time until the deadline of ctx in ms, at least 1.
func remaining(ctx context.Context) uint32 {
	d, ok := ctx.Deadline()
	if !ok {
		return uint32(CallTimeout / time.Millisecond)
	}
	return uint32(max(time.Until(d)/time.Millisecond, 1))
}

func (c *Client) peer(name string) (*peer, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, net.ErrClosed
	}
	p := c.peers[name]
	if p == nil {
		p = &peer{}
		c.peers[name] = p
	}
	return p, nil
}

// conn returns the live connection to name at addr, or makes one. There is only one attempt at a
// time.
func (c *Client) conn(ctx context.Context, name, addr string) (*clientConn, error) {
	p, err := c.peer(name)
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	if conn := p.live(addr); conn != nil {
		p.mu.Unlock()
		return conn, nil
	}
	a := p.attempt
	if a == nil && time.Now().Before(p.retryAt) {
		err := p.failed
		p.mu.Unlock()
		return nil, err
	}
	if a == nil {
		a = &attempt{addr: addr, done: make(chan struct{})}
		p.attempt = a
		if !c.goRun(func() { c.connect(p, a, name) }) {
			p.attempt = nil
			p.mu.Unlock()
			return nil, net.ErrClosed
		}
	}
	p.mu.Unlock()
	select {
	case <-a.done:
		return a.conn, a.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (c *Client) connect(p *peer, a *attempt, name string) {
	raw, err := c.dial(c.ctx, name, a.addr)
	if err == nil {
		conn := &clientConn{
			Conn: raw, addr: a.addr, out: newWriter(raw),
			done: make(chan struct{}), calls: map[uint64]chan *Frame{},
		}
		conn.lastRead.Store(time.Now().UnixNano())
		if c.start(conn) {
			a.conn = conn
		} else {
			err = errors.Join(net.ErrClosed, raw.Close())
		}
	}
	a.err = err
	p.mu.Lock()
	p.attempt, p.conn, p.failed = nil, a.conn, err
	if err != nil {
		p.retryAt = time.Now().Add(redialPause)
	}
	p.mu.Unlock()
	close(a.done)
}

func (c *Client) goRun(f func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closed {
		c.wg.Go(f)
	}
	return !c.closed
}

func (c *Client) start(conn *clientConn) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return false
	}
	c.wg.Go(conn.read)
	c.wg.Go(func() { conn.out.run(conn.done) })
	return true
}

// live returns the connection if it is alive and goes to addr. It closes a connection to an older
// address. The caller holds p.mu.
func (p *peer) live(addr string) *clientConn {
	if p.conn == nil {
		return nil
	}
	select {
	case <-p.conn.done:
		p.conn = nil
		return nil
	default:
	}
	if p.conn.addr != addr {
		_ = p.conn.Close() // its reader fails the pending calls
		p.conn = nil
	}
	return p.conn
}

// DropAfter closes the connection to name after grace, if a call that waits there now has no answer
// by then. All calls there fail with it. A later call alone does not close it, because the peer may
// be healthy. DropAfter does not block.
func (c *Client) DropAfter(name string, grace time.Duration) {
	p, err := c.peer(name)
	if err != nil {
		return
	}
	p.mu.Lock()
	conn := p.conn
	p.mu.Unlock()
	if conn == nil {
		return
	}
	last := conn.lastID()
	c.goRun(func() {
		if !wait.Sleep(c.ctx, grace) || !conn.pending(last) {
			return
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		_ = conn.Close() // its reader fails the pending calls
		if p.conn == conn {
			p.conn = nil
		}
	})
}

// known returns a copy of the current peers, so that callers need not hold the client's lock.
func (c *Client) known() []*peer {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Values(c.peers))
}

// Reset closes all connections, because peers now see this node differently.
func (c *Client) Reset() {
	for _, p := range c.known() {
		p.mu.Lock()
		if p.conn != nil {
			_ = p.conn.Close()
			p.conn = nil
		}
		p.mu.Unlock()
	}
}

// Retire closes each connection as soon as no call waits on it. The next call makes a new one, with
// the new certificates.
func (c *Client) Retire() {
	for _, p := range c.known() {
		p.mu.Lock()
		old := p.conn
		p.conn = nil
		p.mu.Unlock()
		if old != nil && !c.goRun(func() { c.closeIdle(old) }) {
			_ = old.Close()
		}
	}
}

// closeIdle closes conn when nothing is pending there, or after retireLimit.
func (c *Client) closeIdle(conn *clientConn) {
	defer func() { _ = conn.Close() }() // its reader fails the remaining calls
	ctx, cancel := context.WithTimeout(c.ctx, retireLimit)
	defer cancel()
	wait.Sleep(ctx, RetireGrace)
	for ctx.Err() == nil && conn.pending(math.MaxUint64) {
		wait.Sleep(ctx, retireTick)
	}
}

// Close closes all connections, and waits for their goroutines.
func (c *Client) Close() {
	c.mu.Lock()
	c.closed = true
	peers := c.peers // nothing is added to it any more
	c.mu.Unlock()
	c.cancel()
	for _, p := range peers {
		p.mu.Lock()
		if p.conn != nil {
			_ = p.conn.Close()
		}
		p.mu.Unlock()
	}
	c.wg.Wait()
}

func (c *clientConn) register() (uint64, chan *Frame) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.calls == nil || len(c.calls) >= MaxPendingCalls {
		return 0, nil
	}
	c.next++
	answer := make(chan *Frame, 1)
	c.calls[c.next] = answer
	return c.next, answer
}

// refusal returns the reason why register gave no id.
func (c *clientConn) refusal() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.calls == nil {
		return errBroken
	}
	return &fsm.Overload{Limit: "requests that wait for another node"}
}

func (c *clientConn) forget(id uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.calls, id)
}

func (c *clientConn) lastID() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.next
}

// pending reports whether a call with an id up to last waits for its answer.
func (c *clientConn) pending(last uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id := range c.calls {
		if id <= last {
			return true
		}
	}
	return false
}

func (c *clientConn) read() {
	r := bufio.NewReaderSize(c, 64<<10)
	for {
		f, err := readFrame(r, c)
		if err != nil {
			break
		}
		c.lastRead.Store(time.Now().UnixNano())
		c.unanswered.Add(-1)
		c.mu.Lock()
		answer := c.calls[f.ID]
		delete(c.calls, f.ID)
		c.mu.Unlock()
		if answer != nil {
			answer <- f // does not block: the channel is buffered, and each id is answered once
		}
	}
	_ = c.Close() // it cannot be used any more, whatever ended it
	c.mu.Lock()
	c.calls = nil
	c.mu.Unlock()
	close(c.done)
}

// checkSilence closes a connection that has not answered for a long time, so that the next call
// makes a new one.
func (c *clientConn) checkSilence() {
	if time.Since(time.Unix(0, c.lastRead.Load())) > silentLimit {
		_ = c.Close()
	}
}
