//go:build acme

package acme_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/letsencrypt/pebble/v2/ca"
	"github.com/letsencrypt/pebble/v2/db"
	"github.com/letsencrypt/pebble/v2/va"
	"github.com/letsencrypt/pebble/v2/wfe"

	"quinto/api/config"
	"quinto/internal/freeport"
	"quinto/internal/logging"
	"quinto/node"
	"quinto/node/acme"
)

// authority is Let's Encrypt's server for tests. It sends its challenges to address.
type authority struct {
	*httptest.Server
	settings config.ACME
	address  *net.TCPAddr
	client   *http.Client // trusts what it issues
	log      *slog.Logger
}

func newAuthority(t *testing.T, validSeconds uint64) *authority {
	t.Setenv("PEBBLE_VA_NOSLEEP", "1")
	t.Setenv("PEBBLE_WFE_NONCEREJECT", "0")
	t.Setenv("PEBBLE_AUTHZREUSE", "0")
	free, err := freeport.Addr()
	if err != nil {
		t.Fatal(err)
	}
	a := &authority{log: logging.New(os.Stderr, logging.Options{Level: slog.LevelWarn})}
	a.address, _ = net.ResolveTCPAddr("tcp", free)
	quiet, store := log.New(io.Discard, "", 0), db.NewMemoryStore()
	issuer := ca.New(quiet, store, "", "ecdsa", 0, 1, map[string]ca.Profile{"default": {ValidityPeriod: validSeconds}})
	front := wfe.New(quiet, store, va.New(quiet, 0, a.address.Port, true, "", store), issuer, nil, true, false, 1, 1)
	a.Server = httptest.NewTLSServer(front.Handler())
	t.Cleanup(a.Close)
	a.settings = config.ACME{Domains: []string{"localhost"}, Directory: a.URL + wfe.DirectoryPath, CA: filepath.Join(t.TempDir(), "ca.pem")}
	os.WriteFile(a.settings.CA, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.Certificate().Raw}), 0o600)
	roots := x509.NewCertPool()
	roots.AddCert(issuer.GetRootCert(0).Cert)
	a.client = &http.Client{Timeout: 10 * time.Second,
		Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: "localhost"}}}
	return a
}

// await returns the certificate of url, once it is trusted and differs from old.
func (a *authority) await(t *testing.T, url string, old *x509.Certificate) *x509.Certificate {
	t.Helper()
	for end := time.Now().Add(2 * time.Minute); ; time.Sleep(100 * time.Millisecond) {
		answer, err := a.client.Get(url)
		if err == nil {
			answer.Body.Close()
			if got := answer.TLS.PeerCertificates[0]; !got.Equal(old) {
				return got
			}
		}
		if time.Now().After(end) {
			t.Fatalf("no new certificate: %v", err)
		}
	}
}

func TestNodeGetsAndKeepsItsCertificate(t *testing.T) {
	a := newAuthority(t, 90*24*3600)
	c, err := config.Load(config.Options{Flags: map[string]string{"quinto.data_dir": t.TempDir(), config.HostKey: "127.0.0.1",
		config.PortKey: strconv.Itoa(a.address.Port), "quinto.acme_domains": "localhost",
		"quinto.acme_directory": a.settings.Directory, "quinto.acme_ca": a.settings.CA}})
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		n, err := node.Setup{Config: c, Logger: a.log}.Open(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		a.await(t, n.URL(), nil)
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
		a.Close() // the second start needs no authority
	}
}

func TestCertificateIsRenewed(t *testing.T) {
	a := newAuthority(t, 15)
	ln, err := net.ListenTCP("tcp", a.address)
	if err != nil {
		t.Fatal(err)
	}
	m, err := acme.Open(acme.Options{ACME: a.settings, Dir: t.TempDir(), Public: a.address, Check: time.Second, Log: a.log})
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	server := &http.Server{ErrorLog: log.New(io.Discard, "", 0)}
	defer server.Close()
	go server.Serve(tls.NewListener(ln, m.ServerConfig()))
	if before := m.Expires(); !before.IsZero() || m.Start() != nil {
		t.Fatal("it has a certificate too early, or does not start")
	}
	url := "https://" + a.address.String()
	first := a.await(t, url, nil)
	if a.await(t, url, first); !m.Expires().After(first.NotAfter) {
		t.Errorf("it still expires at %v", m.Expires())
	}
}
