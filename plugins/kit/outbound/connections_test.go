package outbound

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// A user who is alone gets share of the slots, because a dial needs two.
const slots, share = 16, 7

// until waits for less time than idle connections take to close by themselves.
func until(t *testing.T, failure string, ok func() bool) {
	for end := time.Now().Add(idleTimeout / 2); !ok(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal(failure)
		}
	}
}

// smallClient returns a client for which each name is another host at the address of a server.
func smallClient(t *testing.T) *http.Client {
	before := connections.Size()
	connections.Resize(slots)
	client := NewClient(nil)
	transport := client.Transport.(Transport)
	dial := transport.DialContext
	transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		_, port, _ := net.SplitHostPort(address)
		return dial(ctx, network, "127.0.0.1:"+port)
	}
	t.Cleanup(func() {
		client.CloseIdleConnections()
		until(t, "slots are not free", func() bool { taken, _ := connections.Counts(); return taken == 0 })
		connections.Resize(before)
	})
	return client
}

// receive starts a server for the names below example.com, and counts its open connections.
func receive(t *testing.T, client *http.Client, http2 bool, h http.HandlerFunc) (*httptest.Server, *atomic.Int32) {
	s, open := httptest.NewUnstartedServer(h), new(atomic.Int32)
	s.EnableHTTP2 = http2
	s.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		open.Add(map[http.ConnState]int32{http.StateNew: 1, http.StateClosed: -1}[state])
	}
	s.StartTLS()
	t.Cleanup(s.Close)
	client.Transport.(Transport).TLSClientConfig = s.Client().Transport.(*http.Transport).TLSClientConfig.Clone()
	return s, open
}

func callHost(ctx context.Context, client *http.Client, user string, host int, to net.Listener) error {
	url := fmt.Sprintf("https://h%d.example.com:%d/%s", host, to.Addr().(*net.TCPAddr).Port, user)
	r, _ := http.NewRequestWithContext(For(ctx, user), http.MethodPost, url, nil)
	answer, err := client.Do(r)
	if err != nil {
		return err
	}
	return answer.Body.Close()
}

// A user who kept changing the address of his webhooks once held 14,000 idle connections.
func TestIdleConnectionsOfAUserGiveWayToHisNewOnes(t *testing.T) {
	for _, http2 := range []bool{false, true} {
		t.Run(fmt.Sprint("HTTP/2 ", http2), func(t *testing.T) {
			client := smallClient(t)
			s, open := receive(t, client, http2, func(http.ResponseWriter, *http.Request) {})
			for host := range 2 * slots {
				if err := callHost(t.Context(), client, "eve", host, s.Listener); err != nil {
					t.Fatal(err)
				}
			}
			until(t, "too many connections are open", func() bool { return open.Load() <= share })
		})
	}
}

// net/http goes on with a handshake when its request has ended, as it does when a hook is removed.
func TestHandshakesCountAfterTheirCallsHaveEnded(t *testing.T) {
	client := smallClient(t)
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	begun := time.Now()
	for host := range share {
		ctx, cancel := context.WithCancel(t.Context())
		go callHost(ctx, client, "eve", host, silent)
		conn, err := silent.Accept()
		cancel()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
	}
	// A slow handshake is not idle: it once gave way to the next dial of its user.
	ctx, cancel := context.WithTimeout(t.Context(), 3*renewAfter)
	defer cancel()
	_ = callHost(ctx, client, "eve", slots, silent)
	_ = silent.(*net.TCPListener).SetDeadline(time.Now().Add(renewAfter))
	if conn, err := silent.Accept(); err == nil {
		_ = conn.Close()
		if time.Since(begun) < dialTimeout { // or else the machine was too slow to tell
			t.Error("eve has one more connection than her share")
		}
	}
}

// With one idle connection each, the first users once shut out all later ones.
func TestIdleConnectionsGiveWayToOtherUsers(t *testing.T) {
	client := smallClient(t)
	s, _ := receive(t, client, false, func(http.ResponseWriter, *http.Request) {})
	for i := range 2 * slots {
		if err := callHost(t.Context(), client, fmt.Sprint("user", i), i, s.Listener); err != nil {
			t.Fatal(err)
		}
	}
}

// The sockets of lookups once stayed for 5 s after their dial had lost its slots.
func TestALookupClosesItsSocketsWhenItEnds(t *testing.T) {
	silent, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	ctx, cancel := context.WithCancel(t.Context())
	conn, err := dialNameServer(ctx, "udp", silent.LocalAddr().String())
	if cancel(); err != nil {
		t.Fatal(err)
	}
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
		t.Error(err)
	}
}

func TestStalledCallsGiveWayOnlyToOtherUsers(t *testing.T) {
	for _, http2 := range []bool{false, true} {
		t.Run(fmt.Sprint("HTTP/2 ", http2), func(t *testing.T) {
			client, arrived, ended := smallClient(t), make(chan struct{}, slots), make(chan error, slots)
			s, _ := receive(t, client, http2, func(_ http.ResponseWriter, r *http.Request) {
				if _, _ = io.Copy(io.Discard, r.Body); r.URL.Path != "/alice" {
					arrived <- struct{}{}
					<-r.Context().Done()
				}
			})
			for host, user := range strings.Split(strings.Repeat("eve ", share)+"mal mal mal mal trudy trudy oscar ", " ") {
				go func() { ended <- callHost(t.Context(), client, user, host, s.Listener) }()
				select {
				case <-arrived:
				case err := <-ended:
					t.Fatal(err)
				}
			}
			ctx, cancel := context.WithTimeout(t.Context(), 4*dialTimeout)
			defer cancel()
			if err := callHost(ctx, client, "eve", slots, s.Listener); !errors.Is(err, ErrTooMany) || len(ended) > 0 {
				t.Fatalf("one more call of eve: %v, and %d have ended", err, len(ended))
			}
			if err := callHost(t.Context(), client, "alice", slots+1, s.Listener); err != nil {
				t.Fatal(err)
			}
			if err := <-ended; err == nil {
				t.Error("a call that has lost its connection has no error")
			}
		})
	}
}
