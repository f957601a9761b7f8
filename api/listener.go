package api

import (
	"errors"
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"quinto/plugins/kit/fairqueue"
)

// refusalTimeout limits how long the answer to a connection beyond the limit may take.
const refusalTimeout = 100 * time.Millisecond

// connectionsLimit is the name of the limit on connections.
const connectionsLimit = "quinto.limit_connections"

// countedListener limits the open connections. When all slots are taken, a new connection replaces
// an idle one: among those of the client that has most, the one that has been idle longest.
type countedListener struct {
	net.Listener
	limiter *fairqueue.Limiter
	who     func(net.Conn) fairqueue.Client // returns who has opened a connection
	refusal []byte
	closed  atomic.Bool
}

// limitConnections returns a listener that sends refusal to every connection for which there is no
// slot.
func limitConnections(ln net.Listener, limiter *fairqueue.Limiter, who func(net.Conn) fairqueue.Client, refusal []byte) net.Listener {
	return &countedListener{Listener: ln, limiter: limiter, who: who, refusal: refusal}
}

// Accept implements net.Listener. It returns the next connection for which there is a slot.
func (l *countedListener) Accept() (net.Conn, error) {
	for {
		accepted, err := l.Listener.Accept()
		if err != nil {
			if isTemporary(err) { // there are too many open files: wait until some are closed
				time.Sleep(refusalTimeout)
				continue
			}
			return nil, err
		}
		c := &countedConn{Conn: accepted, listener: l}
		c.readingSince.Store(fairqueue.Nanos())
		if c.slot = l.limiter.Take(l.who(accepted), 1, c); c.slot != nil {
			return c, nil
		}
		_ = accepted.SetDeadline(time.Now().Add(refusalTimeout)) // fails only if the connection is closed
		_, _ = accepted.Write(l.refusal)                         // the client need not get it
		_ = accepted.Close()
	}
}

// Close implements net.Listener. Serve, Shutdown and fasthttp each close it, in any order, so
// closing it again is not an error.
func (l *countedListener) Close() error {
	l.closed.Store(true)
	if err := l.Listener.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
		return err
	}
	return nil
}

func isTemporary(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) || errors.Is(err, syscall.ECONNABORTED)
}
