package main

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// gossipTransport sends a node's gossip over the simulated network. Packets may be lost, and streams
// are connections of that network.
type gossipTransport struct {
	n       *network
	node    string
	addr    string
	ln      *listener
	dead    <-chan struct{} // the node's process has ended
	packets chan *memberlist.Packet
	streams chan net.Conn
	end     chan struct{}
	once    sync.Once
}

// packetQueue limits the packets that wait for a node. More are lost, as with UDP.
const packetQueue = 256

func (n *network) gossip(node, addr string, dead <-chan struct{}) (*gossipTransport, error) {
	ln, err := n.listen(addr)
	if err != nil {
		return nil, err
	}
	t := &gossipTransport{n: n, node: node, addr: addr, ln: ln, dead: dead, packets: make(chan *memberlist.Packet, packetQueue), streams: make(chan net.Conn), end: make(chan struct{})}
	n.mu.Lock() // from now on, other nodes can send to it
	ln.packets = t.packets
	n.mu.Unlock()
	go t.accept()
	return t, nil
}

func (t *gossipTransport) accept() {
	for {
		c, err := t.ln.Accept()
		if err != nil {
			return
		}
		select {
		case t.streams <- c:
		case <-t.end:
			return
		}
	}
}

// FinalAdvertiseAddr implements memberlist.Transport.
func (t *gossipTransport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	host, text, err := net.SplitHostPort(t.addr)
	if err != nil {
		return nil, 0, err
	}
	port, err := strconv.Atoi(text)
	return net.ParseIP(host), port, err
}

// WriteTo implements memberlist.Transport.
func (t *gossipTransport) WriteTo(b []byte, addr string) (time.Time, error) {
	n, now := t.n, time.Now()
	n.mu.Lock()
	defer n.mu.Unlock()
	r := route{t.node, n.names[addr], true}
	to := n.ports[addr]
	lost := to == nil || to.packets == nil || n.frozen[t.node] || !n.open(r) || n.rand.Float64() < n.at(r).loss
	select {
	case <-t.dead:
		lost = true
	default:
	}
	if lost {
		return now, nil
	}
	p := &memberlist.Packet{Buf: append([]byte(nil), b...), From: address(t.addr), Timestamp: now}
	d, _ := n.delay(r)
	deliver := func() {
		select {
		case to.packets <- p:
		default:
		}
	}
	if d > 0 {
		time.AfterFunc(d, deliver)
	} else {
		deliver()
	}
	return now, nil
}

// PacketCh implements memberlist.Transport.
func (t *gossipTransport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// DialTimeout implements memberlist.Transport.
func (t *gossipTransport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	c, err := t.n.dial(ctx, t.node, addr, true)
	return ifAlive(c, err, t.dead)
}

// StreamCh implements memberlist.Transport.
func (t *gossipTransport) StreamCh() <-chan net.Conn { return t.streams }

// Shutdown implements memberlist.Transport.
func (t *gossipTransport) Shutdown() error {
	t.once.Do(func() { close(t.end) })
	return t.ln.Close()
}

// errDead means that the simulated process has ended. Its remaining goroutines cannot reach
// other nodes.
var errDead = errors.New("the process has ended")
