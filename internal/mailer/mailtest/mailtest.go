// Package mailtest runs a real SMTP server for the tests of packages two folders below the root.
package mailtest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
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

// Mail is one mail as the server stores it.
type Mail struct {
	From    string      `json:"from"`
	To      []string    `json:"to"`
	TLS     bool        `json:"tls"`
	User    any         `json:"user"`
	Headers [][2]string `json:"headers"`
	Body    string      `json:"body"`
}

// Header returns the values of a header.
func (r Mail) Header(name string) (values []string) {
	for _, h := range r.Headers {
		if strings.EqualFold(h[0], name) {
			values = append(values, h[1])
		}
	}
	return values
}

// Server is aiosmtpd in its own process.
type Server struct {
	*servers.Process
	t         testing.TB
	Port, out string
	Args      []string // the command
}

// Open starts a server that ends with the test, or calls servers.Missing. args are
// those of scripts/lib/smtp/server.py.
func Open(t testing.TB, args ...string) *Server {
	t.Helper()
	cache := os.Getenv("QUINTO_CACHE")
	if cache == "" {
		cache = filepath.Join("..", "..", ".cache")
	}
	python := filepath.Join(cache, "smtp", "bin", "python")
	if _, err := os.Stat(python); err != nil {
		servers.Missing(t, "aiosmtpd (scripts/lib/tools.sh smtp)")
	}
	s := &Server{t: t, out: filepath.Join(t.TempDir(), "mails")}
	port, err := freeport.Get()
	if err != nil {
		t.Fatal(err)
	}
	s.Port = fmt.Sprint(port)
	s.Args = append([]string{python, "-B", filepath.Join("..", "..", "scripts", "lib", "smtp", "server.py"), "--port", s.Port, "--out", s.out}, args...)
	t.Cleanup(s.Stop)
	s.Start()
	return s
}

// Start starts the server again after Stop.
func (s *Server) Start() {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var err error
	if s.Process, err = servers.Start(s.out+".log", exec.Command(s.Args[0], s.Args[1:]...)); err == nil {
		err = s.Wait(ctx, servers.Listens("127.0.0.1:"+s.Port))
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

// Stop kills the server.
func (s *Server) Stop() { _ = s.Kill() }

// Mails returns the mails that the server has accepted.
func (s *Server) Mails() (all []Mail) {
	s.t.Helper()
	text, err := os.ReadFile(s.out)
	if err != nil {
		s.t.Fatal(err)
	}
	for line := range bytes.Lines(text[:bytes.LastIndexByte(text, '\n')+1]) { // the rest is being written
		var m Mail
		if err := json.Unmarshal(line, &m); err != nil {
			s.t.Fatal(err)
		}
		all = append(all, m)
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
	for end := time.Now().Add(2 * time.Minute); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		if found := s.Find(to, text); len(found) > 0 {
			return found[0]
		}
	}
	s.t.Fatalf("no mail to %s has %q: %+v", to, text, s.Mails())
	return Mail{}
}

// Link returns the name and the key in a mail's link, which ends with #quinto=purpose:name:key.
func (r Mail) Link() (name, key string) {
	_, link, _ := strings.Cut(r.Body, "#quinto=")
	link, _, _ = strings.Cut(link, "\n")
	_, link, _ = strings.Cut(strings.TrimSpace(link), ":")
	name, key, _ = strings.Cut(link, ":")
	return name, key
}
