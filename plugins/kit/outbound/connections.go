package outbound

import (
	"context"
	"crypto/tls"
	"errors"
	"math"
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

const (
	// renewAfter is how long a connection must be unused before it gives way to any new one. The
	// body of the last answer may still be read meanwhile.
	renewAfter = 100 * time.Millisecond
	// dialSockets is how many sockets a dial has at a time: it tries IPv4 and IPv6, also in DNS.
	dialSockets = 2
)

// connections has a slot for each socket of calls with For. Limits on requests cannot replace it:
// net/http goes on with a dial after its request has ended, and its limit on idle connections
// closes none of HTTP/2. Like the file descriptors, it belongs to the process.
var connections = fairqueue.NewLimiter("outbound connections", plugins.OutboundConnections(), renewAfter)

// Connections returns the limit of calls with For, for the metrics.
func Connections() *fairqueue.Limiter { return connections }

type callerKey struct{}

// caller is what For keeps in a context. A dial gets its values, but does not see its end.
type caller struct {
	who   fairqueue.Client
	ended chan struct{} // closed when the request has its answer, or has failed
}

// For returns a context for calls to an address that user has chosen. The empty name stands for all
// anonymous clients. A client of NewClient keeps the connections of such calls within
// plugins.OutboundConnections, and one user gets at most half of those. Beyond that, a call waits
// up to 5 s, and fails with ErrTooMany. A call of the user with the most can also break off, to make
// room for others.
func For(ctx context.Context, user string) context.Context {
	if user == "" {
		user = plugins.Everyone
	}
	return context.WithValue(ctx, callerKey{}, caller{who: fairqueue.By("", user)})
}

// counted is a connection with a slot in connections.
type counted struct {
	net.Conn // nil during the dial
	slot     *fairqueue.Reservation
	end      context.CancelFunc // ends the dial, or closes the connection
	calls    atomic.Int32       // that use it now
	used     atomic.Int64       // until when it is or was in use otherwise, as fairqueue.Nanos
}

// counting returns a DialContext that takes slots for each connection of a call with For.
func counting(dialer *net.Dialer) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		by, ok := ctx.Value(callerKey{}).(caller)
		if !ok {
			return dialer.DialContext(ctx, network, address)
		}
		open, end := context.WithCancel(context.Background())
		c := &counted{end: end}
		c.used.Store(math.MaxInt64)
		if c.slot = by.take(c); c.slot == nil {
			end()
			return nil, ErrTooMany
		}
		own := *dialer
		own.Resolver = &net.Resolver{Dial: dialNameServer} // no lookup is shared, so each ends with its dial
		conn, err := own.DialContext(open, network, address)
		if err != nil {
			end()
			c.slot.Free()
			return nil, err
		}
		c.Conn = conn
		c.slot.Less(dialSockets - 1)
		c.used.Store(fairqueue.Nanos() + int64(dialTimeout)) // a handshake may follow, and take that long
		context.AfterFunc(open, func() { _ = c.Close() })    // its reader gets the error
		return c, nil
	}
}

// take waits for the slots of a dial. It returns nil after dialTimeout, or when the call has ended.
func (by caller) take(c *counted) *fairqueue.Reservation {
	timeout := time.After(dialTimeout)
	for pause := renewAfter; ; pause += pause / 4 {
		for {
			if slot := connections.Take(by.who, dialSockets, c); slot != nil {
				return slot
			}
			if !connections.EndIdle() {
				break
			}
		}
		select {
		case <-time.After(pause):
		case <-timeout:
			return nil
		case <-by.ended:
			return nil
		}
	}
}

// dialNameServer returns a socket that closes when ctx ends. Go would keep it until its deadline.
func dialNameServer(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err == nil {
		context.AfterFunc(ctx, func() { _ = conn.Close() }) // its reader gets the error
	}
	return conn, err
}

func (c *counted) release() {
	c.used.Store(fairqueue.Nanos())
	c.calls.Add(-1)
}

// Idle implements fairqueue.Use. A connection in use gives way to other users only, and last.
func (c *counted) Idle() int64 {
	now := fairqueue.Nanos()
	if c.calls.Load() > 0 {
		return now
	}
	return min(now, c.used.Load())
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
	by, ok := r.Context().Value(callerKey{}).(caller)
	if !ok {
		return r, func() {}
	}
	by.ended = make(chan struct{})
	ctx := context.WithValue(r.Context(), callerKey{}, by)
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
	return r.WithContext(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: got})), func() {
		close(by.ended)
		mu.Lock()
		defer mu.Unlock()
		for _, c := range held {
			c.release()
		}
	}
}
