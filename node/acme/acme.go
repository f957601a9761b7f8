// Package acme gets and renews the certificates of a single node's public port (RFC 8555). It
// answers the authority's challenge on that same port (RFC 8737), so the node opens no other.
//
// The API of this package is not stable.
package acme

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/caddyserver/certmagic"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"quinto/api/config"
	"quinto/cluster/certs"
	"quinto/internal/logging"
)

// challengeProtocol is what an authority asks for in its handshake.
const challengeProtocol = "acme-tls/1"

var errNoChallenge = errors.New("acme: no challenge is open for this name")

// Options are the options of Open.
type Options struct {
	config.ACME
	// Dir keeps the account, the keys and the certificates.
	Dir string
	// Public is the address of the public port, which is open already.
	Public *net.TCPAddr
	// Check is the time between two checks for renewal. 0: ten minutes.
	Check time.Duration
	Log   *slog.Logger
}

// Manager has the certificates.
type Manager struct {
	domains []string
	cache   *certmagic.Cache
	magic   *certmagic.Config
	cancel  context.CancelFunc
}

// Open returns a Manager, which the caller closes. The error is about the file o.CA.
func Open(o Options) (*Manager, error) {
	log := zap.New(logCore{o.Log})
	issuer := certmagic.ACMEIssuer{CA: o.Directory, Email: o.Email, Agreed: true, Logger: log, DisableHTTPChallenge: true,
		ListenHost: o.Public.IP.String(), AltTLSALPNPort: o.Public.Port} // certmagic finds it taken, and leaves it to us
	if o.CA != "" {
		roots, err := certs.ReadCertificates(o.CA)
		if err != nil {
			return nil, fmt.Errorf("quinto.acme_ca: %w", err)
		}
		issuer.TrustedRoots = x509.NewCertPool()
		for _, root := range roots {
			issuer.TrustedRoots.AddCert(root)
		}
	}
	m := &Manager{domains: o.Domains, cancel: func() {}}
	m.cache = certmagic.NewCache(certmagic.CacheOptions{Logger: log, RenewCheckInterval: o.Check,
		GetConfigForCert: func(certmagic.Certificate) (*certmagic.Config, error) { return m.magic, nil }})
	m.magic = certmagic.New(m.cache, certmagic.Config{Logger: log, Storage: &certmagic.FileStorage{Path: o.Dir},
		DefaultServerName: o.Domains[0], FallbackServerName: o.Domains[0], OCSP: certmagic.OCSPConfig{DisableStapling: true}})
	m.magic.Issuers = []certmagic.Issuer{certmagic.NewACMEIssuer(m.magic, issuer)}
	return m, nil
}

// Start loads the stored certificates. It gets the others in the background, and tries again after
// failures. The error is about stored files.
func (m *Manager) Start() error {
	ctx, cancel := context.WithCancel(context.Background())
	m.cancel = cancel
	return m.magic.ManageAsync(ctx, m.domains)
}

// Close ends orders and renewals. Call it only once.
func (m *Manager) Close() {
	m.cancel()
	m.cache.Stop()
}

// ServerConfig returns the TLS configuration of the port. No handshake leads to an order.
func (m *Manager) ServerConfig() *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: []string{"http/1.1", challengeProtocol},
		GetCertificate: func(h *tls.ClientHelloInfo) (*tls.Certificate, error) {
			if slices.Equal(h.SupportedProtos, []string{challengeProtocol}) {
				if _, open := certmagic.GetACMEChallenge(h.ServerName); !open { // or anybody could fill the log
					return nil, errNoChallenge
				}
			}
			return m.magic.GetCertificate(h)
		}}
}

// Expires returns when the first certificate ends, or the zero time while a domain has none.
func (m *Manager) Expires() time.Time {
	ends := make([]time.Time, len(m.domains))
	for i, domain := range m.domains {
		for _, c := range m.cache.AllMatchingCertificates(domain) {
			if c.Leaf.NotAfter.After(ends[i]) {
				ends[i] = c.Leaf.NotAfter
			}
		}
	}
	return slices.MinFunc(ends, time.Time.Compare)
}

// logCore passes certmagic's messages to the node's log.
type logCore struct{ log *slog.Logger }

// Enabled implements zapcore.Core. The level debug has lines for each handshake.
func (c logCore) Enabled(l zapcore.Level) bool { return l >= zapcore.InfoLevel }

// With implements zapcore.Core.
func (c logCore) With(fields []zapcore.Field) zapcore.Core {
	return logCore{c.log.With(pairs(fields)...)}
}

// Check implements zapcore.Core.
func (c logCore) Check(e zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if !c.Enabled(e.Level) {
		return checked
	}
	return checked.AddCore(e, c)
}

// Write implements zapcore.Core.
func (c logCore) Write(e zapcore.Entry, fields []zapcore.Field) error {
	c.log.Log(context.Background(), logging.Level(min(e.Level, zapcore.ErrorLevel).String()), e.Message, pairs(fields)...)
	return nil
}

// Sync implements zapcore.Core.
func (c logCore) Sync() error { return nil }

func pairs(fields []zapcore.Field) (all []any) {
	values := zapcore.NewMapObjectEncoder()
	for _, f := range fields {
		f.AddTo(values)
		all = append(all, f.Key, values.Fields[f.Key])
	}
	return all
}
