package transport

import (
	"context"
	"net"
	"strings"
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
		return c, nil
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
	return l.m.Dial(ctx, ChannelRaft, name, addr)
}

// RaftLayer returns the raft channel, for Raft's network transport.
func (m *Mux) RaftLayer() raft.StreamLayer { return &raftLayer{m: m, addr: m.Addr()} }
