package outbound

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"time"

	"quinto/plugins"
	"quinto/plugins/kit/fairqueue"
)

// ErrTooMany: the user of a call has his share of connections, and all of them are in use.
var ErrTooMany = errors.New("too many connections to receivers")

// renewAfter is how long a connection must be unused before it gives way to a new one of its user.
// The body of the last answer may still be read meanwhile.
const renewAfter = 100 * time.Millisecond

// connections has a slot for each socket of calls with For. Limits on requests cannot replace it:
// net/http goes on with a dial after its request has ended, and its limit on idle connections
// closes none of HTTP/2. Like the file descriptors, it belongs to the process.
var connections = fairqueue.NewLimiter("outbound connections", plugins.OutboundConnections(), renewAfter)

type userKey struct{}

// For returns a context for calls to an address that user has chosen. The empty name stands for all
// anonymous clients. A client of NewClient keeps the connections of such calls within
// plugins.OutboundConnections, and one user gets at most half of those. Beyond that, a call fails
// with ErrTooMany. A call of the user with the most can also break off, to make room for others.
func For(ctx context.Context, user string) context.Context {
	if user == "" {
		user = plugins.Everyone
	}
	return context.WithValue(ctx, userKey{}, fairqueue.By("", user))
}

// counted is a connection with a slot in connections.
type counted struct {
	net.Conn // nil during the dial
	slot     *fairqueue.Reservation
	end      context.CancelFunc // ends the dial, or closes the connection
	calls    atomic.Int32       // that use it now; the dial counts as one
	used     atomic.Int64       // when the last one ended, as fairqueue.Nanos
}

// counting returns a DialContext that takes a slot for each connection of a call with For.
func counting(dialer *net.Dialer) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		who, ok := ctx.Value(userKey{}).(fairqueue.Client)
		if !ok {
			return dialer.DialContext(ctx, network, address)
		}
		open, end := context.WithCancel(context.Background())
		c := &counted{end: end}
		c.calls.Add(1)
		defer c.release()
		if c.slot = connections.Take(who, 1, c); c.slot == nil {
			end()
			return nil, ErrTooMany
		}
		conn, err := dialer.DialContext(open, network, address) // the dialer has a timeout
		if err != nil {
			end()
			c.slot.Free()
			return nil, err
		}
		c.Conn = conn
		context.AfterFunc(open, func() { _ = c.Close() }) // its reader gets the error
		return c, nil
	}
}

func (c *counted) release() {
	c.used.Store(fairqueue.Nanos())
	c.calls.Add(-1)
}

// Idle implements fairqueue.Use. A connection in use gives way to other users only, and last.
func (c *counted) Idle() int64 {
	if c.calls.Load() > 0 {
		return fairqueue.Nanos()
	}
	return c.used.Load()
}

// End implements fairqueue.Use.
func (c *counted) End() bool {
	c.end()
	return true
}

// Close implements net.Conn.
func (c *counted) Close() error {
	defer c.end()
	defer c.slot.Free()
	return c.Conn.Close()
}

// using returns a request that marks its connection as in use, until done is called.
func using(r *http.Request) (_ *http.Request, done func()) {
	if r.Context().Value(userKey{}) == nil {
		return r, func() {}
	}
	var mu sync.Mutex
	var held []*counted // more than one if net/http repeats the request
	got := func(info httptrace.GotConnInfo) {
		conn := info.Conn
		if secure, ok := conn.(*tls.Conn); ok {
			conn = secure.NetConn()
		}
		if c, ok := conn.(*counted); ok {
			mu.Lock()
			defer mu.Unlock()
			c.calls.Add(1)
			held = append(held, c)
		}
	}
	return r.WithContext(httptrace.WithClientTrace(r.Context(), &httptrace.ClientTrace{GotConn: got})), func() {
		mu.Lock()
		defer mu.Unlock()
		for _, c := range held {
			c.release()
		}
	}
}
