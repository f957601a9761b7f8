package transport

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

	"quinto/cluster/certs"
	"quinto/fsm"
)

// The cluster port under TLS. Only version 1.3 is allowed, and both sides show a certificate from
// the operator's own authority. The side that connects checks that it has reached the node that it
// wanted. The side that accepts checks that the name in the certificate is the one in the preamble,
// and that the cluster knows it. All of this happens before the node reads anything else from a
// stranger. Sessions are not resumed, so each connection is proved separately.

// ALPNProtocol prevents connections from other programs that use the same authority.
const ALPNProtocol = "quinto/1"

// Times that are not settings.
const (
	RetireGrace  = time.Second            // for a call that has just received the connection to begin
	retireLimit  = 30 * time.Second       // after which a retired connection is closed, even with pending calls
	retireTick   = 100 * time.Millisecond // between checks whether a retired connection is idle
	refusalPause = 5 * time.Second        // between two log lines about the same kind of refusal
)

// Secure reports whether the port uses TLS.
func (m *Mux) Secure() bool { return m.cfg.TLS != nil }

// serverSide adds TLS to an accepted connection. The handshake happens in prove. raw is what must
// be closed.
func (m *Mux) serverSide(conn net.Conn) (raw, secure net.Conn) {
	if m.cfg.TLS == nil {
		return conn, conn
	}
	now, raw := m.cfg.TLS.Current(), m.gate.Conn(conn)
	return raw, tls.Server(raw, m.gate.Config(&tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{ALPNProtocol}, SessionTicketsDisabled: true,
		Certificates: []tls.Certificate{*now.Certificate},
		ClientAuth:   tls.RequireAndVerifyClientCert, ClientCAs: now.Authorities,
	}))
}

// clientSide adds TLS to a connection to the node called name. The handshake happens in prove.
func (m *Mux) clientSide(conn net.Conn, name string) net.Conn {
	if m.cfg.TLS == nil {
		return conn
	}
	now := m.cfg.TLS.Current()
	return tls.Client(conn, &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{ALPNProtocol},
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
	if s.NegotiatedProtocol != ALPNProtocol {
		return nil, fmt.Errorf("TLS for %q, not for a cluster", s.NegotiatedProtocol)
	}
	return s.PeerCertificates, nil
}

// Review closes accepted connections whose certificate has expired or is no longer trusted, and
// Raft connections from nodes that are no longer members.
func (m *Mux) Review(known func(name string) bool) {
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
		if err == nil && p.ch == ChannelRaft && !known(p.hello.From) {
			err = refusals[RefuseStranger]
		}
		if err != nil {
			m.refused.say(m.cfg.Logger, "connection cut", c.RemoteAddr(), p.hello.From, err)
			_ = c.Close()
		}
	}
}

// provenPeer has what the other side of an accepted connection has proved.
type provenPeer struct {
	hello *Hello
	ch    Channel
	chain []*x509.Certificate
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
		return refusals[RefuseVersion].Error()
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

// LogRefusal logs that the node called name was refused. why must be one of a few fixed texts.
func (m *Mux) LogRefusal(why, name string) { m.refused.say(m.cfg.Logger, why, textAddr(""), name, nil) }
