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
	room    func() int                      // returns for how many connections there are files
	who     func(net.Conn) fairqueue.Client // returns who has opened a connection
	refusal []byte
	closed  atomic.Bool
}

// limitConnections returns a listener that sends refusal to every connection for which there is no
// slot.
func limitConnections(ln net.Listener, limiter *fairqueue.Limiter, room func() int, who func(net.Conn) fairqueue.Client, refusal []byte) net.Listener {
	return &countedListener{Listener: ln, limiter: limiter, room: room, who: who, refusal: refusal}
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
		l.limiter.Cap(l.room())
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

// transfers returns the limits of uploads and downloads. Each has a file besides its connection.
func (s *Server) transfers() []*fairqueue.Limiter {
	if s.options.Files == nil {
		return nil
	}
	return s.options.Files.Limiters()
}

// clientFiles returns how many files of this process the connections of its clients can take.
func (s *Server) clientFiles() int {
	room := s.openFiles.Clients()
	for _, l := range s.transfers() {
		room -= l.Size()
	}
	return room
}

// capClients keeps transfers and live clients from taking the files that requests and the store need.
func (s *Server) capClients() {
	for _, l := range s.transfers() {
		l.Cap(s.openFiles.Transfers())
	}
	if s.options.Live == nil {
		return
	}
	limits := &s.options.Config.Current().Limits
	room := s.clientFiles() - min(limits.Connections, s.clientFiles()/8)
	if s.options.Live.Cap(room); room < limits.Streams {
		s.logger.Info("the limit on open files (ulimit -Hn) is too low for quinto.limit_streams", "live_clients", room)
	}
}

// connectionRoom returns for how many connections the live clients leave files.
func (s *Server) connectionRoom() int {
	if s.options.Live == nil {
		return s.clientFiles()
	}
	return s.clientFiles() - s.options.Live.Clients()
}

func isTemporary(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) || errors.Is(err, syscall.ECONNABORTED)
}
