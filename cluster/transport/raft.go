package transport

import (
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// raftLayer is the raft channel as a raft.StreamLayer. Its addresses have the form
// "name@host:port", so that the preamble can say which node should be reached.
type raftLayer struct {
	m    *Mux
	addr string
}

// RaftAddress returns the address at which RaftLayer reaches the node called name.
func RaftAddress(name, addr string) raft.ServerAddress { return raft.ServerAddress(name + "@" + addr) }

// Accept is part of net.Listener.
func (l *raftLayer) Accept() (net.Conn, error) {
	select {
	case c := <-l.m.raft:
		return newRaftConn(c, ""), nil
	case <-l.m.closed:
		return nil, net.ErrClosed
	}
}

// Close is part of net.Listener. It does nothing: the node closes the port after Raft has stopped.
func (l *raftLayer) Close() error { return nil }

// Addr is part of net.Listener.
func (l *raftLayer) Addr() net.Addr { return textAddr(l.addr) }

// Dial is part of raft.StreamLayer.
func (l *raftLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	name, addr, ok := strings.Cut(string(address), "@")
	if !ok {
		name, addr = "", string(address)
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	c, err := l.m.Dial(ctx, ChannelRaft, name, addr)
	if err != nil {
		return nil, err
	}
	return newRaftConn(c, name), nil
}

// shortMessage is more than the bytes of a heartbeat, a vote or an answer.
const shortMessage = 1024

// raftConn is a connection of the raft channel, on which messages and answers take turns. Only the
// receiver knows how far a message is: the sender's system takes megabytes at once.
type raftConn struct {
	net.Conn
	to            string       // the node that was dialled; "": the connection was accepted
	read, written atomic.Int64 // bytes in this turn

	mu       sync.Mutex
	deadline time.Time
}

func newRaftConn(c net.Conn, to string) *raftConn {
	r := &raftConn{Conn: c, to: to}
	c.(*muxConn).raft.Store(r)
	return r
}

// Read is part of net.Conn. With TLS, it fails once the peer must no longer act as a leader: an empty
// node admits any certificate, and may have caught up since.
func (c *raftConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	mc := c.Conn.(*muxConn)
	if peer := mc.peer.Load(); n > 0 && peer != nil && !mc.m.host.Allows(peer.hello, CallTerm) {
		return 0, refusals[RefuseStranger]
	}
	c.written.Store(0)
	c.read.Add(int64(n))
	return n, err
}

// Write is part of net.Conn.
func (c *raftConn) Write(p []byte) (int, error) {
	c.read.Store(0)
	c.written.Add(int64(len(p)))
	return c.Conn.Write(p)
}

// SetDeadline is part of net.Conn. The deadline only moves forward.
func (c *raftConn) SetDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t.Before(c.deadline) {
		return nil
	}
	c.deadline = t
	return c.Conn.SetDeadline(t)
}

func (m *Mux) eachRaftConn(f func(*raftConn)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for c := range m.conns {
		if r := c.raft.Load(); r != nil {
			f(r)
		}
	}
}

// Arriving returns the bytes that have come of long Raft messages which are not answered yet.
func (m *Mux) Arriving() (bytes uint64) {
	m.eachRaftConn(func(c *raftConn) {
		if n := c.read.Load(); n > shortMessage {
			bytes += uint64(n)
		}
	})
	return bytes
}

// Extend gives the long Raft messages that are on their way to a node at least so much more time.
func (m *Mux) Extend(to string, by time.Duration) {
	m.eachRaftConn(func(c *raftConn) {
		if c.to == to && c.written.Load() > shortMessage {
			_ = c.SetDeadline(time.Now().Add(by)) // it fails only if the connection is closed
		}
	})
}

// RaftLayer returns the raft channel, for Raft's network transport.
func (m *Mux) RaftLayer() raft.StreamLayer { return &raftLayer{m: m, addr: m.Addr()} }
