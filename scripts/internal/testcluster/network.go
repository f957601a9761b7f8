package testcluster

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"time"

	"quinto/internal/freeport"
	"quinto/internal/servers"
)

// ErrNoNetwork says why nodes cannot have their own network namespaces on this machine. They
// then stay on loopback, and network faults are not possible.
var ErrNoNetwork = errors.New("testcluster: no network namespaces")

// Plane is one of the two networks between nodes.
type Plane int

// Raft, forwarded requests and calls use one plane, and gossip the other. Each node has an
// address on both.
const (
	RaftPlane Plane = iota
	GossipPlane
	planes = 2
)

// Link describes the faults on the way from one node to another. The zero value has none.
type Link struct {
	Down   bool
	Loss   float64       // share of the packets that are lost
	Delay  time.Duration // of every packet
	Jitter time.Duration // added to or taken from Delay, at random
	Mbit   float64       // that it carries in a second; 0: any
}

// The ports of a node with its own namespace.
const (
	hostHTTP   = 8888
	hostPeer   = 7888
	hostGossip = 7988
)

// host is where a node runs.
type host interface {
	// run calls f on a thread in the host's network. Everything that f starts or opens is in
	// that network.
	run(f func() error) error
	// enter is like run, but uses the thread that calls it.
	enter(f func() error) error
	addr(p Plane) string
	close() error
}

// newClient returns a client whose connections come from the node's own host.
func newClient(h host, config *tls.Config) *http.Client {
	d := net.Dialer{Timeout: 5 * time.Second, FallbackDelay: -1}
	return &http.Client{Transport: &http.Transport{
		TLSClientConfig:     config,
		MaxIdleConnsPerHost: 64,
		IdleConnTimeout:     30 * time.Second,
		DialContext: func(ctx context.Context, network, addr string) (c net.Conn, err error) {
			err = h.run(func() error {
				c, err = d.DialContext(ctx, network, addr)
				return err
			})
			return c, err
		},
	}}
}

// Machine is a host on a Network for other programs than nodes, such as a load balancer.
type Machine struct{ host host }

// AddMachine adds a Machine. It ends with the network.
func (w *Network) AddMachine() (*Machine, error) {
	h, err := w.add()
	return &Machine{h}, err
}

// IP returns the address at which nodes reach the machine.
func (m *Machine) IP() string { return m.host.addr(RaftPlane) }

// Run calls f, and returns its error. The sockets that f opens are on the machine.
func (m *Machine) Run(f func() error) error { return m.host.run(f) }

// Start starts cmd on the machine, and appends its output to the file log.
func (m *Machine) Start(log string, cmd *exec.Cmd) (*servers.Process, error) {
	return servers.StartIn(log, cmd, m.host.enter)
}

// NewClient returns a client whose connections come from the machine.
func (m *Machine) NewClient(config *tls.Config) *http.Client { return newClient(m.host, config) }

// place is where clients reach a node. It is replaced as a whole when the node moves, while
// clients continue.
type place struct {
	http   string
	client *http.Client
}

// Client returns a client on the node's host, which can reach n.URL.
func (n *Node) Client() *http.Client { return n.place.Load().client }

// Run calls f, and returns its error. The sockets that f opens are on the node's host, which must be on
// a Network.
func (n *Node) Run(f func() error) error { return n.host.run(f) }

// Listen opens a TCP port on the node's host, for servers that the node calls.
func (n *Node) Listen(addr string) (l net.Listener, err error) {
	if n.host == nil {
		return net.Listen("tcp4", addr)
	}
	err = n.host.run(func() error {
		l, err = net.Listen("tcp4", addr)
		return err
	})
	return l, err
}

// start starts cmd on the node's host.
func (n *Node) start(cmd *exec.Cmd) (*servers.Process, error) {
	if n.host == nil {
		return servers.Start(n.LogFile(), cmd)
	}
	return servers.StartIn(n.LogFile(), cmd, n.host.enter)
}

// settle assigns the node's addresses.
func (n *Node) settle() error {
	if w := n.cluster.opt.Network; w != nil {
		h, err := w.add()
		if err != nil {
			return err
		}
		n.host = h
		n.HTTP = fmt.Sprintf("%s:%d", h.addr(RaftPlane), hostHTTP)
		n.Peer = fmt.Sprintf("%s:%d", h.addr(RaftPlane), hostPeer)
		n.Gossip = fmt.Sprintf("%s:%d", h.addr(GossipPlane), hostGossip)
		n.place.Store(&place{n.HTTP, newClient(h, n.cluster.opt.TLS)})
		return nil
	}
	for _, addr := range []*string{&n.HTTP, &n.Peer, &n.Gossip} {
		var err error
		if *addr, err = freeport.Addr(); err != nil {
			return err
		}
	}
	n.place.Store(&place{n.HTTP, http.DefaultClient})
	return nil
}

// Move gives a stopped node another host with new addresses, like a machine that comes back with
// a new IP. Without a Network, only the ports change.
func (n *Node) Move() error {
	if n.Running() {
		return fmt.Errorf("testcluster: %s is running", n.Name)
	}
	return n.settle()
}
