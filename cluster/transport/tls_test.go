package transport

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"io"
	"log/slog"
	"math/big"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"quinto/cluster/certs"
)

// secret is a folder with an authority and certificates.
type secret struct {
	dir string
}

func newSecret(t testing.TB) *secret {
	t.Helper()
	s := &secret{dir: t.TempDir()}
	if _, err := certs.InitCA(s.dir, 1); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *secret) path(name string) string { return filepath.Join(s.dir, name) }

// issue creates or renews the certificate of name.
func (s *secret) issue(t testing.TB, name string) {
	t.Helper()
	if _, err := certs.IssueNode(s.dir, certs.NodeRequest{Name: name, Days: 1, Replace: true}); err != nil {
		t.Fatal(err)
	}
}

// store opens the certificate of name, and creates it if it does not exist.
func (s *secret) store(t testing.TB, name string) *certs.Store {
	t.Helper()
	if _, err := os.Stat(s.path(name + ".pem")); err != nil {
		s.issue(t, name)
	}
	store, err := certs.Open(certs.Files{CA: s.path(certs.CAFile), Cert: s.path(name + ".pem"), Key: s.path(name + ".key")},
		certs.Options{Name: name, What: "test", Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	return store
}

// forge signs a certificate with the authority of s that none of the commands would create.
func (s *secret) forge(t testing.TB, change func(c *x509.Certificate)) tls.Certificate {
	t.Helper()
	ca, err := tls.LoadX509KeyPair(s.path(certs.CAFile), s.path(certs.CAKeyFile))
	if err != nil {
		t.Fatal(err)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c := &x509.Certificate{SerialNumber: big.NewInt(7), Subject: pkix.Name{CommonName: "forged"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth}}
	change(c)
	der, err := x509.CreateCertificate(rand.Reader, c, ca.Leaf, key.Public(), ca.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

func nodeURI(name string) []*url.URL {
	u, _ := url.Parse(certs.NodeURI(name))
	return []*url.URL{u}
}

// Nothing from a node without its certificate is read, on either channel, and the log says why it
// was refused.
func TestStrangersAreRefusedByTheirCertificates(t *testing.T) {
	s, foreign, log := newSecret(t), newSecret(t), &lines{}
	m := listen(t, Config{TLS: s.store(t, "n0")}, log)
	client := func(c tls.Certificate) *tls.Config {
		// The certificate is shown whatever the server asks for.
		show := func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &c, nil }
		return &tls.Config{GetClientCertificate: show, InsecureSkipVerify: true, NextProtos: []string{ALPNProtocol}}
	}
	pair := func(s *secret, name string) tls.Certificate {
		s.issue(t, name)
		c, err := tls.LoadX509KeyPair(s.path(name+".pem"), s.path(name+".key"))
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	guest := pair(s, "guest")
	old := client(guest)
	old.MaxVersion = tls.VersionTLS12
	http := client(guest)
	http.NextProtos = []string{"http/1.1"}
	from := func(name string) *Hello { return &Hello{From: name, ID: "x", To: "n0"} }
	for name, tc := range map[string]struct {
		tls    *tls.Config
		hello  *Hello
		answer byte // 0: none, the handshake fails
		log    string
	}{
		"plaintext":              {nil, from("n1"), 0, "plaintext on a TLS port"},
		"foreign authority":      {client(pair(foreign, "n1")), from("n1"), 0, "certificate of a foreign authority"},
		"no certificate":         {&tls.Config{InsecureSkipVerify: true, NextProtos: []string{ALPNProtocol}}, from("n1"), 0, "didn't provide a certificate"},
		"TLS 1.2":                {old, from("n1"), 0, "unsupported versions"},
		"HTTPS with our CA":      {http, from("guest"), 0, "unsupported application protocols"},
		"expired":                {client(s.forge(t, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute); c.URIs = nodeURI("n1") })), from("n1"), 0, "certificate has expired"},
		"for servers only":       {client(s.forge(t, func(c *x509.Certificate) { c.ExtKeyUsage = c.ExtKeyUsage[1:]; c.URIs = nodeURI("n1") })), from("n1"), 0, "not for this use"},
		"another's name":         {client(guest), from("n1"), RefuseName, "certificate of another node"},
		"no name":                {client(s.forge(t, func(*x509.Certificate) {})), from("n1"), RefuseName, "certificate of another node"},
		"host named like a node": {client(s.forge(t, func(c *x509.Certificate) { c.URIs = nodeURI("guest"); c.DNSNames = []string{"n1"} })), from("n1"), RefuseName, "certificate of another node"},
	} {
		for _, ch := range []Channel{ChannelRaft, ChannelRPC} {
			m.refused.mu.Lock()
			clear(m.refused.last) // so that each refusal is logged
			m.refused.mu.Unlock()
			log.reset()
			got, err := stranger(t, m.Addr(), tc.tls, EncodePreamble(ch, tc.hello))
			if tc.answer == 0 && (err == nil || len(got) > 0) || tc.answer > 0 && !bytes.Equal(got, []byte{tc.answer}) {
				t.Errorf("%s, channel %d: answered %v, %v", name, ch, got, err)
			}
			waitFor(t, "a line about "+name+": "+tc.log, func() bool { return log.has(tc.log) })
		}
	}
}

// The node that connects checks too: a valid certificate of another node is not enough.
func TestDiallerChecksTheNodeName(t *testing.T) {
	s := newSecret(t)
	m, other := listen(t, Config{TLS: s.store(t, "n0")}, io.Discard), listen(t, Config{TLS: s.store(t, "n1")}, io.Discard)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for _, name := range []string{"n2", "", "nobody"} {
		if c, err := m.Dial(ctx, ChannelRPC, name, other.Addr()); err == nil || !strings.Contains(err.Error(), errWrongName.Error()) {
			t.Errorf("connected to %q, reached %q: %v %v", name, "n1", c, err)
		}
	}
	// Nor is a node with a certificate from another authority accepted.
	foreign := newSecret(t)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ln.Close() }()
	foreign.issue(t, "n1")
	pair, err := tls.LoadX509KeyPair(foreign.path("n1.pem"), foreign.path("n1.key"))
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			_ = tls.Server(c, &tls.Config{Certificates: []tls.Certificate{pair}, NextProtos: []string{ALPNProtocol}}).Handshake()
			_ = c.Close()
		}
	}()
	var authority x509.UnknownAuthorityError
	if _, err := m.Dial(ctx, ChannelRPC, "n1", ln.Addr().String()); !errors.As(err, &authority) {
		t.Errorf("a node with a certificate from another authority: %v", err)
	}
}

// TLS on a plaintext port, and plaintext on a TLS port: both are logged.
func TestTLSOnAPlaintextPort(t *testing.T) {
	log := &lines{}
	m := listen(t, Config{}, log)
	if got, err := stranger(t, m.Addr(), &tls.Config{InsecureSkipVerify: true}, []byte("x")); err == nil {
		t.Errorf("answered %v", got)
	}
	waitFor(t, "a line", func() bool { return log.has("TLS on a plaintext port") })
}

// Silent connections from strangers do not keep members out, even if there are far more than the
// port accepts.
func TestSilentConnectionsDoNotBlockMembers(t *testing.T) {
	for name, secure := range map[string]bool{"TLS": true, "plaintext": false} {
		t.Run(name, func(t *testing.T) {
			var c Config
			if secure {
				c.TLS = newSecret(t).store(t, "n0")
			}
			m := listen(t, c, io.Discard)
			const most = 100
			m.mu.Lock()
			m.maxGreeting = most
			m.mu.Unlock()
			for range MaxConns + most {
				conn, err := net.Dial("tcp", m.Addr())
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { _ = conn.Close() })
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			conn, err := m.Dial(ctx, ChannelRPC, "n0", m.Addr())
			if err != nil {
				t.Fatal(err)
			}
			_ = conn.Close()
			m.mu.Lock()
			defer m.mu.Unlock()
			if m.greeting.Len() > most {
				t.Errorf("%d silent connections are open", m.greeting.Len())
			}
		})
	}
}

// buffered is a connection whose bytes can still be read after it was closed.
type buffered struct {
	net.Conn
	in, out bytes.Buffer
}

func (b *buffered) Read(p []byte) (int, error)  { return b.in.Read(p) }
func (b *buffered) Write(p []byte) (int, error) { return b.out.Write(p) }
func (b *buffered) Close() error                { return nil }

// In a flood, handshakes of connections that were long closed once kept a member waiting.
func TestAClosedConnectionComputesNoHandshake(t *testing.T) {
	m := listen(t, Config{TLS: newSecret(t).store(t, "n0")}, io.Discard)
	for _, closed := range []bool{false, true} {
		var client, server buffered
		_ = tls.Client(&client, &tls.Config{InsecureSkipVerify: true}).Handshake() // it gets no answer
		server.in.Write(client.out.Bytes())
		raw, secure := m.serverSide(&server)
		if closed {
			_ = raw.Close()
		}
		_, _ = prove(t.Context(), secure)
		const alertBytes = 7
		if computed := server.out.Len() > alertBytes; computed == closed {
			t.Errorf("closed %v: the answer has %d bytes", closed, server.out.Len())
		}
	}
}
