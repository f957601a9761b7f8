package cluster

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"quinto/fsm"
	"quinto/internal/certs"
)

// The cluster port under TLS. Only version 1.3 is allowed, and both sides show a certificate from
// the operator's own authority. The side that connects checks that it has reached the node that it
// wanted. The side that accepts checks that the name in the certificate is the one in the preamble,
// and that the cluster knows it. All of this happens before the node reads anything else from a
// stranger. Sessions are not resumed, so each connection is proved separately.

// alpnProtocol prevents connections from other programs that use the same authority.
const alpnProtocol = "quinto/1"

const (
	reviewInterval = 5 * time.Second        // between checks of the accepted connections
	retireGrace    = time.Second            // for a call that has just received the connection to begin
	retireLimit    = 30 * time.Second       // after which a retired connection is closed, even with pending calls
	retireTick     = 100 * time.Millisecond // between checks whether a retired connection is idle
	refusalPause   = 5 * time.Second        // between two log lines about the same kind of refusal
)

// serverSide adds TLS to an accepted connection. The handshake happens in prove.
func (m *mux) serverSide(conn net.Conn) net.Conn {
	if m.cfg.TLS == nil {
		return conn
	}
	now := m.cfg.TLS.Current()
	return tls.Server(m.gate.Conn(conn), m.gate.Config(&tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{alpnProtocol}, SessionTicketsDisabled: true,
		Certificates: []tls.Certificate{*now.Certificate},
		ClientAuth:   tls.RequireAndVerifyClientCert, ClientCAs: now.Authorities,
	}))
}

// clientSide adds TLS to a connection to the node called name. The handshake happens in prove.
func (m *mux) clientSide(conn net.Conn, name string) net.Conn {
	if m.cfg.TLS == nil {
		return conn
	}
	now := m.cfg.TLS.Current()
	return tls.Client(conn, &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{alpnProtocol},
		Certificates: []tls.Certificate{*now.Certificate},
		// The names of nodes are not host names. So VerifyConnection does all checks that are
		// skipped here, with the name of the node.
		InsecureSkipVerify: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			if err := certs.Verify(s.PeerCertificates, now.Authorities, x509.ExtKeyUsageServerAuth, time.Now()); err != nil {
				return err
			}
			if names := certs.NodeNames(s.PeerCertificates[0]); name == "" || !slices.Contains(names, name) {
				return fmt.Errorf("%w: expected %q, but the certificate is for %q", errWrongName, name, names)
			}
			return nil
		},
	})
}

// errWrongName means that the other side has a valid certificate, but for another node.
var errWrongName = errors.New("address belongs to another node")

// prove does the TLS handshake, if there is TLS, and returns the certificates of the other side,
// its own first. The caller must have set a deadline.
func prove(ctx context.Context, conn net.Conn) ([]*x509.Certificate, error) {
	t, ok := conn.(*tls.Conn)
	if !ok {
		return nil, nil
	}
	if err := t.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	s := t.ConnectionState()
	if s.NegotiatedProtocol != alpnProtocol {
		return nil, fmt.Errorf("TLS for %q, not for a cluster", s.NegotiatedProtocol)
	}
	return s.PeerCertificates, nil
}

// knows reports whether the node called name, as proved by a certificate, belongs to the cluster,
// as far as this node can tell. A node without members has nothing to give away yet.
func (n *Node) knows(name string) bool {
	servers := n.servers()
	if len(servers) == 0 {
		founders := n.ident.get().Bootstrap
		return len(founders) == 0 || slices.ContainsFunc(founders, func(f founder) bool { return f.Name == name })
	}
	return slices.ContainsFunc(servers, func(s raft.Server) bool { return string(s.ID) == name })
}

// mayLead is like knows, for what a leader has to send. A node that hears no leader may have missed
// new members, and could shut out the very leader that would tell it about them. So it then trusts
// the certificate authority and Raft's own rules, except for names that it knows to be removed.
func (n *Node) mayLead(name string) bool {
	if known := n.knows(name); known || len(n.servers()) == 0 {
		return known
	}
	l, ok := n.currentLeader()
	return !n.IsLeader() && (!ok || l.self || n.Staleness() > staleLimit*n.cfg.HeartbeatTimeout) && !n.barred(name)
}

// barred reports whether a name is that of a removed node, under which no new one can join. Unlike
// the id in a hello, a name is proved.
func (n *Node) barred(name string) bool {
	v, err := n.fsm.View()
	if err != nil {
		return false // this node may need a leader's snapshot
	}
	defer v.Close()
	id, _ := v.Setting(nodeSetting + name) // the same
	lost, _ := v.Setting(lostSetting + name)
	gone, _ := v.Setting(removedSetting + string(id))
	return id != nil && gone != nil && string(lost) != string(id)
}

// peerKey is the context key for the node that makes a call.
type peerKey struct{}

// caller returns the name of the node that made the call, or "" if there is none.
func caller(ctx context.Context) string {
	if h, ok := ctx.Value(peerKey{}).(*hello); ok {
		return h.From
	}
	return ""
}

// checkCaller refuses a call that is made in the name of another node than the one in the
// certificate.
func checkCaller(ctx context.Context, name string) error {
	if h, ok := ctx.Value(peerKey{}).(*hello); ok && h.Proven && h.From != name {
		return fmt.Errorf("%w: %q speaks for %q", ErrRefused, h.From, name)
	}
	return nil
}

// watchCertificates reacts to new certificates and keys. It also checks the open connections again
// and again, because their certificate may expire, or their node may be removed.
func (n *Node) watchCertificates() {
	tick := time.NewTicker(reviewInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			n.mux.review(n.mayLead)
		case <-n.renewed:
			n.log.Info("new certificates: making new connections")
			n.trans.CloseStreams() // those in use are closed after their current message
			n.client.retire()
			tick.Reset(reviewInterval) // this gives the others time to retire their connections too
		case <-n.ctx.Done():
			return
		}
	}
}

// followFiles applies new gossip keys, and tells watchCertificates about new certificates.
func (n *Node) followFiles() {
	if n.cfg.GossipKeys != nil {
		n.cfg.GossipKeys.Follow(n.gossip.setKeys)
	}
	if n.cfg.TLS == nil {
		return
	}
	n.cfg.TLS.OnChange(func() {
		select {
		case n.renewed <- struct{}{}:
		default: // watchCertificates has not read the last signal yet
		}
	})
	n.goRun(n.watchCertificates)
}

// review closes accepted connections whose certificate has expired or is no longer trusted, and
// Raft connections from nodes that are no longer members.
func (m *mux) review(known func(name string) bool) {
	if m.cfg.TLS == nil {
		return
	}
	m.mu.Lock()
	conns := make([]*muxConn, 0, len(m.conns))
	for c := range m.conns {
		if c.inbound && c.peer.Load() != nil {
			conns = append(conns, c)
		}
	}
	m.mu.Unlock()
	authorities := m.cfg.TLS.Current().Authorities
	for _, c := range conns {
		p := c.peer.Load()
		err := certs.Verify(p.chain, authorities, x509.ExtKeyUsageClientAuth, time.Now())
		if err == nil && p.channel == channelRaft && !known(p.name) {
			err = refusals[refuseStranger]
		}
		if err != nil {
			m.refused.say(m.cfg.Logger, "connection cut", c.RemoteAddr(), p.name, err)
			_ = c.Close()
		}
	}
}

// provenPeer has what the other side of an accepted connection has proved.
type provenPeer struct {
	name    string
	channel channel
	chain   []*x509.Certificate
}

// whyRefused describes a failed handshake or preamble for the operator. "" means that it is not
// worth a log line.
func whyRefused(err error, secure bool) (kind string) {
	var notTLS tls.RecordHeaderError
	var authority x509.UnknownAuthorityError
	var invalid x509.CertificateInvalidError
	switch {
	case errors.As(err, &notTLS):
		return "plaintext on a TLS port"
	case errors.As(err, &authority):
		return "certificate of a foreign authority"
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return "certificate has expired, or is not valid yet"
	case errors.As(err, &invalid):
		return "certificate is not for this use"
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded):
		return "said nothing in time"
	case errors.Is(err, errTooMany):
		return errTooMany.Error()
	case errors.Is(err, errNoProof):
		return errNoProof.Error()
	case errors.Is(err, fsm.ErrUnknownType):
		return refusals[refuseVersion].Error()
	case errors.Is(err, errSpeaksTLS):
		return "TLS on a plaintext port"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, net.ErrClosed):
		return "" // a port scan, or this node closed the connection itself
	case secure:
		return "no handshake"
	}
	return "no preamble"
}

// refusalLog logs refusals, but each kind at most once per refusalPause, so that strangers cannot
// fill the disk. There are only a few kinds, so its memory is bounded.
type refusalLog struct {
	mu    sync.Mutex
	last  map[string]time.Time
	quiet map[string]int
}

// say logs a refusal. The number of refusals that were left out is in the next line of that kind.
func (r *refusalLog) say(log *slog.Logger, kind string, remote net.Addr, node string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last == nil {
		r.last, r.quiet = map[string]time.Time{}, map[string]int{}
	}
	if now := time.Now(); now.Sub(r.last[kind]) >= refusalPause {
		log.Warn("connection to the cluster port refused", "why", kind, "remote", remote.String(), "node", node, "error", err, "more", r.quiet[kind])
		r.last[kind], r.quiet[kind] = now, 0
		return
	}
	r.quiet[kind]++
}
