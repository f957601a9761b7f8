package transport

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"quinto/internal/logging"
)

// openHost is the node n0, which lets everybody in.
type openHost struct{}

func (openHost) Hello(to string) *Hello     { return &Hello{From: "n0", ID: "x", To: to} }
func (openHost) Admit(Channel, *Hello) byte { return Welcome }
func (openHost) Allows(*Hello, Call) bool   { return true }
func (openHost) Trusts(string) bool         { return true }
func (openHost) Removed(string) bool        { return false }
func (openHost) ToldRemoved(string)         {}

// listen starts a Mux with the TLS and the Secret of c.
func listen(t *testing.T, c Config, log io.Writer) *Mux {
	t.Helper()
	c.Addr, c.Logger, c.CheckAddr = "127.0.0.1:0", logging.New(log, logging.Options{}), func(string) error { return nil }
	c.Listen = func(addr string) (net.Listener, error) { return net.Listen("tcp", addr) }
	c.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}
	m, err := Listen(c)
	if err != nil {
		t.Fatal(err)
	}
	m.Serve(openHost{}, NewServer(t.Context(), openHost{}, nil, nil), nil)
	m.Start()
	t.Cleanup(func() { _ = m.Close() })
	return m
}

func waitFor(t testing.TB, what string, ok func() bool) {
	t.Helper()
	end := time.Now().Add(time.Minute)
	for !ok() {
		if time.Now().After(end) {
			t.Fatalf("waited too long for %s", what)
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// lines is a log that a test can read.
type lines struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lines) has(text string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Contains(l.b.String(), text)
}

func (l *lines) reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.b.Reset()
}

// stranger connects to addr with the credentials in c, sends preamble, and returns the answer.
func stranger(t testing.TB, addr string, c *tls.Config, preamble []byte) ([]byte, error) {
	t.Helper()
	conn, err := net.DialTimeout("tcp", addr, 20*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(30 * time.Second))
	if c != nil {
		conn = tls.Client(conn, c)
	}
	if _, err := conn.Write(preamble); err != nil {
		return nil, err
	}
	answer := make([]byte, 1)
	n, err := io.ReadFull(conn, answer)
	return answer[:n], err
}

// Both sides of a connection must prove the secret.
func TestSecretIsProvedBothWays(t *testing.T) {
	m, guess := listen(t, Config{Secret: []byte("ours")}, io.Discard), listen(t, Config{Secret: []byte("a guess")}, io.Discard)
	if _, err := m.Dial(t.Context(), ChannelRPC, "n0", m.Addr()); err != nil {
		t.Errorf("the right secret: %v", err)
	}
	if _, err := guess.Dial(t.Context(), ChannelRPC, "n0", m.Addr()); !errors.Is(err, errNoProof) {
		t.Errorf("a guessed secret: %v", err)
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ln.Close() }()
	go func() { // on a member's address it accepts everyone
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			_, _, _ = readPreamble(c)
			_, _ = c.Write([]byte{Welcome})
			_, _ = io.Copy(io.Discard, c)
			_ = c.Close()
		}
	}()
	if _, err := m.Dial(t.Context(), ChannelRPC, "n1", ln.Addr().String()); !errors.Is(err, errNoProof) {
		t.Errorf("a stranger on a member's address: %v", err)
	}
}
