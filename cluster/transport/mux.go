package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"quinto/cluster/certs"
	"quinto/internal/openfiles"
)

// MaxGreeting limits the accepted connections that have not said yet who they are. Beyond it one
// is closed, as openfiles.Strangers chooses, so a flood from few addresses keeps no member out.
const MaxGreeting = 2048

// errTooMany means that MaxConns nodes are connected.
var errTooMany = errors.New("too many connections")

// Config has the settings of a Mux. Only TLS and Secret can be nil.
type Config struct {
	// Addr is the host:port to listen on.
	Addr string
	// TLS proves who a node is. nil: plaintext.
	TLS *certs.Store
	// Secret is what nodes without TLS prove to know. nil: they prove nothing.
	Secret []byte
	// Listen and Dial make the connections that TLS runs on.
	Listen func(addr string) (net.Listener, error)
	Dial   func(ctx context.Context, addr string) (net.Conn, error)
	// CheckAddr returns why the node must not connect to addr, or nil.
	CheckAddr func(addr string) error
	Logger    *slog.Logger
}

// Host is the node behind the port. Its methods are called from many goroutines.
type Host interface {
	// Hello returns what this node says about itself when it connects to the node called to.
	Hello(to string) *Hello
	// Admit returns Welcome or a refusal for a new connection.
	Admit(ch Channel, h *Hello) byte
	// Allows reports whether a peer can make that call now. Members come and go, so it is asked for
	// each call, except CallJoin. With TLS, CallTerm is also asked for each read of Raft messages.
	Allows(h *Hello, call Call) bool
	// Trusts reports whether this node may connect to the node called name. It is only asked with TLS.
	Trusts(name string) bool
	// Removed reports whether the folder with that node id was removed from the cluster.
	Removed(id string) bool
	// ToldRemoved is called when a peer says that this node was removed.
	ToldRemoved(peer string)
}

// Mux owns the cluster port. It makes, accepts and checks connections, and can close them all at
// once.
type Mux struct {
	cfg     Config
	host    Host
	server  *Server     // serves the rpc channel
	blocks  BlockSource // serves the files channel
	pool    connPool
	streams connPool // its slots stay empty: see StreamBlocks
	ln      net.Listener
	raft    chan net.Conn // accepted on the raft channel

	wg     sync.WaitGroup
	closed chan struct{}

	gate        *certs.Gate // for TLS handshakes
	refused     refusalLog
	maxGreeting int
	failed      sync.Map // name → failedDial, the last one

	mu       sync.Mutex
	conns    map[*muxConn]struct{}
	greeting openfiles.Strangers // accepted connections that have not said yet who they are
	inbound  int                 // number of accepted connections that have said who they are
	severed  bool
	shutdown bool
}

// muxConn is a connection that the mux can close.
type muxConn struct {
	net.Conn
	raw     net.Conn // below TLS
	m       *Mux
	inbound bool
	counted bool                       // in m.inbound
	peer    atomic.Pointer[provenPeer] // set after the greeting, with TLS
	peerID  string                     // id of the other node, set after the greeting; guarded by m.mu
	raft    atomic.Pointer[raftConn]   // nil on other channels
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

// Listen opens the port. It accepts nothing before Start. The error is that of cfg.Listen.
func Listen(cfg Config) (*Mux, error) {
	ln, err := cfg.Listen(cfg.Addr)
	if err != nil {
		return nil, fmt.Errorf("cluster: listen on %q: %w", cfg.Addr, err)
	}
	return &Mux{
		cfg: cfg, ln: ln, gate: certs.NewGate(), maxGreeting: openfiles.Process().Strangers(MaxGreeting),
		pool: connPool{to: map[string]chan net.Conn{}}, streams: connPool{to: map[string]chan net.Conn{}},
		raft: make(chan net.Conn), closed: make(chan struct{}), conns: map[*muxConn]struct{}{},
	}, nil
}

// Addr returns host:port, as others can reach it.
func (m *Mux) Addr() string {
	if strings.HasSuffix(m.cfg.Addr, ":0") {
		return m.ln.Addr().String()
	}
	return m.cfg.Addr // it may be a host name, which stays valid when the IP address changes
}

// Serve says who decides on connections, and who answers on them. Call it before Dial and Start.
// blocks can be nil if host admits nobody to ChannelFiles.
func (m *Mux) Serve(host Host, calls *Server, blocks BlockSource) {
	m.host, m.server, m.blocks = host, calls, blocks
}

// Accepted counts the accepted connections that have said who they are, and those that have not.
func (m *Mux) Accepted() (known, greeting int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.inbound, m.greeting.Len()
}

// Start begins to accept connections.
func (m *Mux) Start() {
	m.wg.Go(m.acceptLoop)
}

func (m *Mux) acceptLoop() {
	for {
		conn, err := m.ln.Accept()
		if err != nil {
			select {
			case <-m.closed:
				return
			case <-time.After(acceptPause): // usually the process is out of file descriptors
				continue
			}
		}
		raw, secure := m.serverSide(conn)
		if c := m.track(raw, secure, true); c != nil {
			m.wg.Go(func() { m.greet(c) })
		}
	}
}

// track registers a connection, or closes it when the node has cut itself off or is stopping.
func (m *Mux) track(raw, conn net.Conn, inbound bool) *muxConn {
	c := &muxConn{Conn: conn, raw: raw, m: m, inbound: inbound}
	var evicted net.Conn
	m.mu.Lock()
	ok := !m.severed && !m.shutdown
	if ok {
		m.conns[c] = struct{}{}
		if inbound {
			evicted = m.greeting.Add(c, m.maxGreeting)
		}
	}
	m.mu.Unlock()
	if evicted != nil {
		m.refused.say(m.cfg.Logger, "too many connections that say nothing", evicted.RemoteAddr(), "", nil)
		_ = evicted.Close()
	}
	if !ok {
		_ = raw.Close() // nobody would see an error
		return nil
	}
	return c
}

// greeted removes c from the connections that have not said who they are. If known is true, c then
// counts towards MaxConns.
func (m *Mux) greeted(c *muxConn, known bool) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.greeting.Remove(c)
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
func (m *Mux) greet(c *muxConn) {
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
	answer := RefuseName
	if m.cfg.TLS == nil || h.Proven {
		answer = m.host.Admit(ch, h)
	}
	if _, err := c.Write(encodeAnswer(answer, m.host.Hello("").ID)); err != nil || answer != Welcome {
		if answer == RefuseName || answer == RefuseStranger {
			m.refused.say(m.cfg.Logger, refusals[answer].Error(), c.RemoteAddr(), h.From, nil)
		}
		m.cfg.Logger.Debug("peer refused", "peer", h.From, "why", refusals[answer])
		_ = c.Close()
		return
	}
	_ = c.SetDeadline(time.Time{})
	if ch == ChannelRPC {
		m.server.serve(c, h)
		return
	}
	if ch == ChannelFiles {
		m.serveBlocks(c, h)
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
func (m *Mux) introduce(c *muxConn) (Channel, *Hello, error) {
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
		c.peer.Store(&provenPeer{hello: h, ch: ch, chain: chain})
	}
	return ch, h, err
}

// failedFor is how long a failed address of a node is not tried, if gossip has another one.
const failedFor = 10 * time.Second

type failedDial struct {
	addr string
	at   time.Time
}

// HasFailed reports whether addr is the last address of a node that has failed, a moment ago.
func (m *Mux) HasFailed(name, addr string) bool {
	found, _ := m.failed.Load(name)
	last, _ := found.(failedDial)
	return last.addr == addr && time.Since(last.at) < failedFor
}

// Dial connects to the node called name at addr. After any error, nothing was sent.
func (m *Mux) Dial(ctx context.Context, ch Channel, name, addr string) (_ net.Conn, err error) {
	if m.Secure() && !m.host.Trusts(name) {
		return nil, fmt.Errorf("node %q at %s: %w", name, addr, refusals[RefuseStranger])
	}
	defer func() {
		if err != nil {
			m.failed.Store(name, failedDial{addr, time.Now()})
		}
	}()
	if err := m.cfg.CheckAddr(addr); err != nil {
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
		return nil, refusals[RefuseOutService]
	}
	deadline, _ := ctx.Deadline()
	_ = c.SetDeadline(deadline)
	stop := context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	var answer byte
	if _, err = prove(ctx, c.Conn); err == nil {
		answer, err = m.introduceSelf(c, ch, name)
	}
	if err == nil && answer == RefuseRemoved {
		m.host.ToldRemoved(name)
	}
	if err == nil && answer == Welcome {
		err = m.checkPeer(c)
	} else if err == nil {
		err = cmp.Or(refusals[answer], ErrRefused)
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

// checkPeer reads which folder has welcomed this node. One that was replaced has the name of its
// successor and need not know better, but its vote and its acknowledgements must not count.
func (m *Mux) checkPeer(c *muxConn) error {
	id, err := ReadPeerID(c)
	if err != nil {
		return err
	}
	m.mu.Lock()
	c.peerID = id // first, so that CutPeers finds it if the removal comes right after the check
	m.mu.Unlock()
	if m.host.Removed(id) {
		return errRemovedPeer
	}
	return nil
}

// Sever closes all connections, and refuses new ones until it is called with false. A leader whose
// disk hangs still sends heartbeats, and the others elect a new leader only when these stop.
func (m *Mux) Sever(cut bool) {
	m.mu.Lock()
	m.severed = cut
	m.mu.Unlock()
	if cut {
		m.CloseConns()
	}
}

// CutPeers closes the connections from and to nodes whose id was removed. Otherwise that is only
// checked when a connection begins.
func (m *Mux) CutPeers(gone func(id string) bool) {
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

// Severed reports whether the node has closed its connections and makes no new ones.
func (m *Mux) Severed() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.severed
}

// CloseConns closes all connections. New ones can be made at once.
func (m *Mux) CloseConns() {
	m.mu.Lock()
	conns := slices.Collect(maps.Keys(m.conns))
	m.mu.Unlock()
	for _, c := range conns {
		_ = c.Close()
	}
}

// Close closes the port and all connections, and waits for their goroutines.
func (m *Mux) Close() error {
	m.mu.Lock()
	done := m.shutdown
	m.shutdown = true
	m.mu.Unlock()
	if done {
		return nil
	}
	close(m.closed)
	err := m.ln.Close()
	m.CloseConns()
	m.wg.Wait()
	return err
}

type textAddr string

// Network is part of net.Addr.
func (textAddr) Network() string { return "tcp" }

// String is part of net.Addr.
func (a textAddr) String() string { return string(a) }
