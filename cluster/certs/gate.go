package certs

import (
	"crypto/tls"
	"errors"
	"net"
	"runtime"
	"sync"
	"time"
)

// GateWait is how long a handshake waits for others before it fails.
const GateWait = 5 * time.Second

// errBusy: too many other handshakes are running.
var errBusy = errors.New("certs: too many handshakes at once")

// Gate bounds the number of handshakes that compute at the same time. Each computes for some
// tenths of a millisecond. Without the Gate, thousands of new connections at once would use all
// processors until the last handshake is done, and every request would wait for them. A
// handshake that waits for the other side does not count. Use Conn below TLS, and Config for
// the server's configuration.
type Gate struct {
	slots chan struct{}
	wait  time.Duration
}

// NewGate returns a Gate that lets half of the processors compute handshakes, at least one.
func NewGate() *Gate {
	return &Gate{slots: make(chan struct{}, max(1, min(runtime.GOMAXPROCS(0), runtime.NumCPU())/2)), wait: GateWait}
}

// Config returns c for the server side of connections from Conn or Listener. c must not have a
// GetConfigForClient.
func (g *Gate) Config(c *tls.Config) *tls.Config {
	c = c.Clone()
	c.GetConfigForClient = func(h *tls.ClientHelloInfo) (*tls.Config, error) { return nil, g.enter(h.Conn) }
	pick := c.GetCertificate
	if pick == nil {
		pick = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return nil, nil } // one of c.Certificates
	}
	c.GetCertificate = func(h *tls.ClientHelloInfo) (*tls.Certificate, error) {
		if err := g.enter(h.Conn); err != nil { // a second time, if the client had to send another hello
			return nil, err
		}
		return pick(h)
	}
	return c
}

// Conn wraps c, so that Config knows when its handshake has stopped computing. Close the result and
// not c: a handshake that waits then ends, and computes nothing.
func (g *Gate) Conn(c net.Conn) net.Conn { return &gateConn{Conn: c, gone: make(chan struct{})} }

// Listener applies Conn to the connections that ln accepts.
func (g *Gate) Listener(ln net.Listener) net.Listener { return gateListener{ln, g} }

type gateListener struct {
	net.Listener
	g *Gate
}

// Accept implements net.Listener.
func (l gateListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.g.Conn(c), nil
}

// enter waits for a slot for c, which keeps it until it reads, writes or closes.
func (g *Gate) enter(c net.Conn) error {
	for {
		if gated, ok := c.(*gateConn); ok {
			return gated.enter(g)
		}
		wrapped, ok := c.(interface{ NetConn() net.Conn })
		if !ok {
			return nil // not from Conn, so not bounded
		}
		c = wrapped.NetConn()
	}
}

// gateConn is a connection below TLS.
type gateConn struct {
	net.Conn
	mu     sync.Mutex
	held   *Gate // the Gate whose slot it has; nil: none
	closed bool
	gone   chan struct{} // closed when closed is set
}

// enter is only called by the goroutine of the handshake.
func (c *gateConn) enter(g *Gate) error {
	c.mu.Lock()
	held := c.held != nil
	c.mu.Unlock()
	if held {
		return nil
	}
	timer := time.NewTimer(g.wait)
	defer timer.Stop()
	select {
	case g.slots <- struct{}{}:
	case <-timer.C:
		return errBusy
	case <-c.gone:
		return net.ErrClosed
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		<-g.slots
		return net.ErrClosed
	}
	c.held = g
	return nil
}

// leave gives back the slot.
func (c *gateConn) leave(closed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if closed && !c.closed {
		c.closed = true
		close(c.gone)
	}
	if c.held != nil {
		<-c.held.slots
		c.held = nil
	}
}

// NetConn returns the connection below.
func (c *gateConn) NetConn() net.Conn { return c.Conn }

// Read implements net.Conn.
func (c *gateConn) Read(p []byte) (int, error) {
	c.leave(false)
	return c.Conn.Read(p)
}

// Write implements net.Conn.
func (c *gateConn) Write(p []byte) (int, error) {
	c.leave(false)
	return c.Conn.Write(p)
}

// CloseWrite calls that of the connection below, if there is one. Otherwise it returns
// errors.ErrUnsupported.
func (c *gateConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

// Close implements net.Conn.
func (c *gateConn) Close() error {
	c.leave(true)
	return c.Conn.Close()
}
