// Package mailtest runs Mailpit, a real and strict SMTP server, for the tests of packages two folders
// below the root. Its API is stable.
package mailtest

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"quinto/internal/freeport"
	"quinto/internal/servers"
)

// Server is Mailpit in its own process. It demands STARTTLS and a login, and has no mailbox whose
// name begins with "ref".
type Server struct {
	*servers.Process
	// Settings are the settings mail.* that reach it. A sender is not among them.
	Settings map[string]string

	t         testing.TB
	inbox     Inbox
	smtp, log string
	command   []string
}

// Open starts a server that ends with the test, or calls servers.Missing. flags are added to its own.
func Open(t testing.TB, flags ...string) *Server {
	t.Helper()
	program := filepath.Join(servers.Cache(), "bin", "mailpit")
	if _, err := os.Stat(program); err != nil {
		servers.Missing(t, "Mailpit (scripts/tools/tools.sh mailpit)")
	}
	dir := t.TempDir()
	cert, key, users := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem"), filepath.Join(dir, "users")
	port, err := freeport.Get()
	api, failed := freeport.Get()
	if err := errors.Join(err, failed, writeCertificate(cert, key), os.WriteFile(users, []byte("quinto:geheim\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	s := &Server{t: t, smtp: fmt.Sprint("127.0.0.1:", port), inbox: Inbox{API: fmt.Sprint("127.0.0.1:", api)}, log: filepath.Join(dir, "log"),
		Settings: map[string]string{"mail.host": "127.0.0.1", "mail.port": fmt.Sprint(port), "mail.tls": "true", "mail.cafile": cert,
			"mail.username": "quinto", "mail.password": "geheim"}}
	s.command = slices.Concat(Command(program, filepath.Join(dir, "mails.db"), s.smtp, s.inbox.API),
		[]string{"--smtp-tls-cert", cert, "--smtp-tls-key", key, "--smtp-require-starttls", "--smtp-auth-file", users,
			"--smtp-allowed-recipients", "^([^r]|r[^e]|re[^f])"}, flags)
	t.Cleanup(s.Stop)
	s.Start()
	return s
}

// writeCertificate writes the certificate for 127.0.0.1 that Go has for tests, and its key.
func writeCertificate(certFile, keyFile string) error {
	server := httptest.NewTLSServer(nil)
	server.Close()
	pair := server.TLS.Certificates[0]
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	return errors.Join(err, os.WriteFile(certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]}), 0o600),
		os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600))
}

// INI returns the Settings as lines of a file.
func (s *Server) INI() (lines string) {
	for name, value := range s.Settings {
		lines += "kinto." + name + " = " + value + "\n"
	}
	return lines
}

// Start starts the server again after Stop.
func (s *Server) Start() {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var err error
	if s.Process, err = servers.Start(s.log, exec.Command(s.command[0], s.command[1:]...)); err == nil {
		err = errors.Join(s.Wait(ctx, servers.Listens(s.smtp)), s.Wait(ctx, servers.Listens(s.inbox.API)))
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

// Stop kills the server.
func (s *Server) Stop() { _ = s.Kill() }

// Refuse makes the server answer each "Sender", "Recipient" or "Authentication" with a code, in place
// of what it refused before.
func (s *Server) Refuse(what string, code int) {
	s.t.Helper()
	if _, err := s.inbox.ask(s.t.Context(), http.MethodPut, "chaos", fmt.Sprintf(`{%q:{"ErrorCode":%d,"Probability":100}}`, what, code)); err != nil {
		s.t.Fatal(err)
	}
}

// Mails returns the mails that the server has accepted, the oldest first.
func (s *Server) Mails() []Mail {
	s.t.Helper()
	all, err := s.inbox.Read(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	return all
}

// Find returns the mails to an address that contain a text.
func (s *Server) Find(to, text string) []Mail {
	s.t.Helper()
	return slices.DeleteFunc(s.Mails(), func(m Mail) bool { return !slices.Contains(m.To, to) || !strings.Contains(m.Body, text) })
}

// Await waits for the first mail that Find returns.
func (s *Server) Await(to, text string) Mail {
	s.t.Helper()
	return s.AwaitNth(1, to, text)
}

// AwaitNth waits for the nth mail that Find returns.
func (s *Server) AwaitNth(n int, to, text string) Mail {
	s.t.Helper()
	for end := time.Now().Add(2 * time.Minute); time.Now().Before(end); time.Sleep(25 * time.Millisecond) {
		if found := s.Find(to, text); len(found) >= n {
			return found[n-1]
		}
	}
	s.t.Fatalf("no mail %d to %s has %q: %+v", n, to, text, s.Mails())
	return Mail{}
}
