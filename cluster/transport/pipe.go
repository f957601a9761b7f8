package transport

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
)

// A single node without a cluster address opens no port, because everyone who can reach the port
// could read all data. Raft still talks to itself, over pipes within the process.

// NoPort is the address that Raft's configuration has for a node without a cluster port. The next
// start with an address corrects it.
const NoPort = "127.0.0.1:0"

// ShownAddr returns the address of a cluster port as it is shown to others, or "" if there is no
// port.
func ShownAddr(addr string) string {
	if strings.HasSuffix(addr, NoPort) {
		return ""
	}
	return addr
}

// PipeListener is a listener that only its own process can reach.
type PipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

// NewPipeListener returns a listener for a node without a port.
func NewPipeListener() *PipeListener {
	return &PipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
}

// Dial connects the node to itself. It cannot reach any other address.
func (l *PipeListener) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if addr != NoPort {
		return nil, errors.New("this node has no cluster port and cannot reach other nodes: start it with --cluster")
	}
	here, there := net.Pipe()
	select {
	case l.conns <- there:
		return here, nil
	case <-l.closed:
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Accept is part of net.Listener.
func (l *PipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close is part of net.Listener.
func (l *PipeListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// Addr is part of net.Listener.
func (l *PipeListener) Addr() net.Addr { return textAddr(NoPort) }
