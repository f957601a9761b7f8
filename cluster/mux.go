package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/wire"
	"quinto/fsm"
	"quinto/internal/certs"
)

// A connection on the cluster port begins with these parts, with their sizes in bytes: magic (4),
// version (1), channel (1), length of the hello (2), hello, CRC-32C of everything before (4). The
// other side answers with one byte, welcome or the reason for refusing, before anything else is
// read.
const (
	preambleMagic   = "QNTO"
	preambleVersion = 3
	preambleHead    = 4 + 1 + 1 + 2
	maxHelloBytes   = 1024
)

// channel says what a connection is for. The numbers are permanent.
type channel byte

const (
	channelRaft  channel = 1
	channelRPC   channel = 2
	channelFiles channel = 3 // see blocks.go
)

// Answers to a preamble. The numbers are permanent.
const (
	welcome          byte = 0
	refuseVersion    byte = 1
	refuseCluster    byte = 2 // another cluster, or other founders
	refuseMisrouted  byte = 3 // the address now belongs to another node
	refuseNotMember  byte = 4 // the receiver does not belong to a cluster yet
	refuseOutService byte = 5
	refuseName       byte = 6 // the certificate is for another node than the hello says
	refuseStranger   byte = 7 // the certificate is valid, but the node is not a member
	refuseRemoved    byte = 8 // the node that connects was removed from the cluster
	proveIt          byte = 9 // not the final answer: see secret.go
)

// MaxGreeting limits the accepted connections that have not said yet who they are. Beyond it the
// oldest is closed, so strangers that say nothing cannot keep members out.
const MaxGreeting = 2048

var refusals = map[byte]error{
	refuseVersion:    errors.New("peer speaks another version"),
	refuseCluster:    ErrForeignCluster,
	refuseMisrouted:  errors.New("address belongs to another node"),
	refuseNotMember:  errors.New("peer has not joined yet"),
	refuseOutService: errors.New("peer is out of service"),
	refuseName:       errors.New("certificate of another node"),
	refuseStranger:   errors.New("not a member"),
	refuseRemoved:    ErrRemoved,
}

// hello says who opens a connection, and whom it wants to reach.
type hello struct {
	Cluster  string // empty until known
	Founders uint64 // hash of the bootstrap configuration; 0: none
	From, ID string // name and node id of the node that connects
	To       string // name of the node that it wants to reach
	Nonce    string // set if the node can prove the cluster's secret
	Proven   bool   // a certificate proves that the node is From; not part of the encoding
}

// Fields is part of wire.Message.
func (h *hello) Fields() wire.Fields {
	return wire.Fields{1: &h.Cluster, 2: &h.Founders, 3: &h.From, 4: &h.ID, 5: &h.To, 6: &h.Nonce}
}

// errTooMany means that MaxConns nodes are connected.
var errTooMany = errors.New("too many connections")

// errSpeaksTLS means that a TLS handshake came instead of a preamble.
var errSpeaksTLS = errors.New("the other side speaks TLS")

// tlsRecord is the first byte of a TLS handshake.
const tlsRecord = 0x16

func encodePreamble(ch channel, h *hello) []byte {
	body := wire.Encode(h)
	b := append([]byte(preambleMagic), preambleVersion, byte(ch))
	b = append(binary.BigEndian.AppendUint16(b, uint16(len(body))), body...)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// readPreamble reads exactly the preamble. It checks the magic before it reads more, so HTTP, TLS
// and noise are refused early.
func readPreamble(r io.Reader) (channel, *hello, error) {
	head := make([]byte, preambleHead, preambleHead+maxHelloBytes+4)
	if _, err := io.ReadFull(r, head[:4]); err != nil {
		return 0, nil, err
	}
	if head[0] == tlsRecord {
		return 0, nil, errSpeaksTLS
	}
	if string(head[:4]) != preambleMagic {
		return 0, nil, fmt.Errorf("%w: no preamble", fsm.ErrCorrupt)
	}
	if _, err := io.ReadFull(r, head[4:]); err != nil {
		return 0, nil, err
	}
	n := int(binary.BigEndian.Uint16(head[6:]))
	if n > maxHelloBytes {
		return 0, nil, fmt.Errorf("%w: preamble of %d bytes", fsm.ErrCorrupt, n)
	}
	all := head[:preambleHead+n+4]
	if _, err := io.ReadFull(r, all[preambleHead:]); err != nil {
		return 0, nil, err
	}
	body := all[:len(all)-4]
	if crc32.Checksum(body, castagnoli) != binary.BigEndian.Uint32(all[len(body):]) {
		return 0, nil, fmt.Errorf("%w: checksum of a preamble", fsm.ErrCorrupt)
	}
	if all[4] != preambleVersion {
		return 0, nil, fmt.Errorf("%w: preamble %d", fsm.ErrUnknownType, all[4])
	}
	h := new(hello)
	return channel(all[5]), h, wire.Decode(body[preambleHead:], h)
}

// mux owns the cluster port. It makes, accepts and checks connections, and can close them all at
// once.
type mux struct {
	cfg   *Config
	self  func(to string) *hello           // returns what this node says about itself
	admit func(ch channel, h *hello) byte  // returns welcome or a refusal
	serve func(conn net.Conn, peer *hello) // serves the rpc channel
	files func(conn net.Conn, peer *hello) // serves the files channel
	gone  func(peer string)                // called when a peer says that this node was removed; nil: ignored
	ln    net.Listener
	raft  chan net.Conn // accepted on the raft channel

	wg     sync.WaitGroup
	closed chan struct{}

	gate        *certs.Gate // for TLS handshakes
	refused     refusalLog
	maxGreeting int
	failed      sync.Map // name → failedDial, the last one

	mu       sync.Mutex
	conns    map[*muxConn]struct{}
	greeting []*muxConn // accepted connections that have not said yet who they are, oldest first
	inbound  int        // number of accepted connections that have said who they are
	severed  bool
	shutdown bool
}

// muxConn is a connection that the mux can close.
type muxConn struct {
	net.Conn
	raw     net.Conn // below TLS
	m       *mux
	inbound bool
	counted bool                       // in m.inbound
	peer    atomic.Pointer[provenPeer] // set after the greeting, with TLS
	peerID  string                     // id of the node that connected, set after the greeting; guarded by m.mu
	once    sync.Once
}

// Close closes the connection once. It does not send TLS's closing message, because that could
// block. Messages contain their lengths, so a message that was cut short is still noticed.
func (c *muxConn) Close() error {
	err := net.ErrClosed
	c.once.Do(func() {
		c.m.mu.Lock()
		delete(c.m.conns, c)
		if c.counted {
			c.m.inbound--
		}
		c.m.mu.Unlock()
		err = c.raw.Close()
	})
	return err
}

func newMux(cfg *Config) (*mux, error) {
	ln, err := cfg.Listen(cfg.ClusterAddr)
	if err != nil {
		return nil, fmt.Errorf("cluster: listen on %q: %w", cfg.ClusterAddr, err)
	}
	return &mux{cfg: cfg, ln: ln, gate: certs.NewGate(), maxGreeting: MaxGreeting, raft: make(chan net.Conn), closed: make(chan struct{}), conns: map[*muxConn]struct{}{}}, nil
}

// start begins to accept connections. self, admit and serve must be set.
func (m *mux) start() {
	m.wg.Go(m.acceptLoop)
}

func (m *mux) acceptLoop() {
	for {
		conn, err := m.ln.Accept()
		if err != nil {
			select {
			case <-m.closed:
				return
			case <-time.After(retryMax): // usually the process is out of file descriptors
				continue
			}
		}
		if c := m.track(conn, m.serverSide(conn), true); c != nil {
			m.wg.Go(func() { m.greet(c) })
		}
	}
}

// track registers a connection, or closes it when the node has cut itself off or is stopping.
func (m *mux) track(raw, conn net.Conn, inbound bool) *muxConn {
	c := &muxConn{Conn: conn, raw: raw, m: m, inbound: inbound}
	var oldest *muxConn
	m.mu.Lock()
	ok := !m.severed && !m.shutdown
	if ok {
		m.conns[c] = struct{}{}
		if inbound {
			if m.greeting = append(m.greeting, c); len(m.greeting) > m.maxGreeting {
				oldest = m.greeting[0]
				m.greeting = m.greeting[1:]
			}
		}
	}
	m.mu.Unlock()
	if oldest != nil {
		m.refused.say(m.cfg.Logger, "too many connections that say nothing", oldest.RemoteAddr(), "", nil)
		_ = oldest.Close()
	}
	if !ok {
		_ = raw.Close() // nobody would see an error
		return nil
	}
	return c
}

// greeted removes c from the connections that have not said who they are. If known is true, c then
// counts towards MaxConns.
func (m *mux) greeted(c *muxConn, known bool) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if i := slices.Index(m.greeting, c); i >= 0 {
		m.greeting = slices.Delete(m.greeting, i, i+1)
	}
	if _, open := m.conns[c]; !known || !open {
		return nil // it is closed already, or will be soon
	}
	if m.inbound >= MaxConns {
		return errTooMany
	}
	m.inbound++
	c.counted = true
	return nil
}

// greet checks the certificate and the preamble of an accepted connection, and passes the
// connection on.
func (m *mux) greet(c *muxConn) {
	_ = c.SetDeadline(time.Now().Add(preambleTimeout)) // an error would also show up in the read
	ch, h, err := m.introduce(c)
	if full := m.greeted(c, err == nil); err == nil {
		err = full
	}
	if err != nil {
		if kind := whyRefused(err, m.cfg.TLS != nil); kind != "" {
			m.refused.say(m.cfg.Logger, kind, c.RemoteAddr(), "", err)
		}
		_ = c.Close()
		return
	}
	m.mu.Lock()
	c.peerID = h.ID
	m.mu.Unlock()
	answer := refuseName
	if m.cfg.TLS == nil || h.Proven {
		answer = m.admit(ch, h)
	}
	if _, err := c.Write([]byte{answer}); err != nil || answer != welcome {
		if answer == refuseName || answer == refuseStranger {
			m.refused.say(m.cfg.Logger, refusals[answer].Error(), c.RemoteAddr(), h.From, nil)
		}
		m.cfg.Logger.Debug("peer refused", "peer", h.From, "why", refusals[answer])
		_ = c.Close()
		return
	}
	_ = c.SetDeadline(time.Time{})
	if ch == channelRPC {
		m.serve(c, h)
		return
	}
	if ch == channelFiles {
		m.files(c, h)
		return
	}
	select {
	case m.raft <- c:
	case <-m.closed:
		_ = c.Close()
	}
}

// introduce does the TLS handshake, if there is TLS, and reads the preamble. It reads nothing from
// the other side before its certificate was verified.
func (m *mux) introduce(c *muxConn) (channel, *hello, error) {
	ctx, cancel := context.WithTimeout(context.Background(), preambleTimeout)
	defer cancel()
	chain, err := prove(ctx, c.Conn)
	if err != nil {
		return 0, nil, err
	}
	var said strings.Builder
	ch, h, err := readPreamble(io.TeeReader(c, &said))
	if err == nil {
		err = m.challenge(c, h, said.String())
	}
	if err == nil && chain != nil && slices.Contains(certs.NodeNames(chain[0]), h.From) {
		h.Proven = true
		c.peer.Store(&provenPeer{name: h.From, channel: ch, chain: chain})
	}
	return ch, h, err
}

// failedFor is how long a failed address of a node is not tried, if gossip has another one.
const failedFor = 10 * time.Second

type failedDial struct {
	addr string
	at   time.Time
}

// hasFailed reports whether addr is the last address of a node that has failed, a moment ago.
func (m *mux) hasFailed(name, addr string) bool {
	found, _ := m.failed.Load(name)
	last, _ := found.(failedDial)
	return last.addr == addr && time.Since(last.at) < failedFor
}

// dial connects to the node called name at addr. After any error, nothing was sent.
func (m *mux) dial(ctx context.Context, ch channel, name, addr string) (_ net.Conn, err error) {
	defer func() {
		if err != nil {
			m.failed.Store(name, failedDial{addr, time.Now()})
		}
	}()
	if err := m.cfg.checkAddr(addr); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := m.cfg.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	c := m.track(conn, m.clientSide(conn, name), false)
	if c == nil {
		return nil, refusals[refuseOutService]
	}
	deadline, _ := ctx.Deadline()
	_ = c.SetDeadline(deadline)
	stop := context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	var answer byte
	if _, err = prove(ctx, c.Conn); err == nil {
		answer, err = m.introduceSelf(c, ch, name)
	}
	if err == nil && answer == refuseRemoved && m.gone != nil {
		m.gone(name)
	}
	if err == nil && answer != welcome {
		if err = refusals[answer]; err == nil {
			err = ErrRefused
		}
	}
	if err != nil {
		_ = c.Close()
		return nil, fmt.Errorf("node %q at %s: %w", name, addr, err)
	}
	if !stop() {
		_ = c.Close()
		return nil, ctx.Err()
	}
	_ = c.SetDeadline(time.Time{})
	return c, nil
}

// sever closes all connections, and refuses new ones until it is called with false. A leader whose
// disk hangs still sends heartbeats, and the others elect a new leader only when these stop.
func (m *mux) sever(cut bool) {
	m.mu.Lock()
	m.severed = cut
	m.mu.Unlock()
	if cut {
		m.closeConns()
	}
}

// cutPeers closes the connections from nodes whose id was removed. admit checks this only when a
// connection begins.
func (m *mux) cutPeers(gone func(id string) bool) {
	m.mu.Lock()
	ids := map[string]bool{}
	for c := range m.conns {
		ids[c.peerID] = false
	}
	m.mu.Unlock()
	for id := range ids {
		ids[id] = id != "" && gone(id)
	}
	m.mu.Lock()
	var cut []*muxConn
	for c := range m.conns {
		if ids[c.peerID] {
			cut = append(cut, c)
		}
	}
	m.mu.Unlock()
	for _, c := range cut {
		_ = c.Close()
	}
}

// cut reports whether the node has closed its connections and makes no new ones.
func (m *mux) cut() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.severed
}

func (m *mux) closeConns() {
	m.mu.Lock()
	conns := make([]*muxConn, 0, len(m.conns))
	for c := range m.conns {
		conns = append(conns, c)
	}
	m.mu.Unlock()
	for _, c := range conns {
		_ = c.Close()
	}
}

// close closes the port and all connections, and waits for their goroutines.
func (m *mux) close() error {
	m.mu.Lock()
	done := m.shutdown
	m.shutdown = true
	m.mu.Unlock()
	if done {
		return nil
	}
	close(m.closed)
	err := m.ln.Close()
	m.closeConns()
	m.wg.Wait()
	return err
}

// raftLayer is the raft channel as a raft.StreamLayer. Its addresses have the form
// "name@host:port", so that the preamble can say which node should be reached.
type raftLayer struct {
	m    *mux
	addr string
}

func raftAddress(name, addr string) raft.ServerAddress { return raft.ServerAddress(name + "@" + addr) }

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
	return l.m.dial(ctx, channelRaft, name, addr)
}

type textAddr string

// Network is part of net.Addr.
func (textAddr) Network() string { return "tcp" }

// String is part of net.Addr.
func (a textAddr) String() string { return string(a) }
