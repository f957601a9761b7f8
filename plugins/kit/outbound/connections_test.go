package outbound

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"
)

const slots = 8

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
				if host >= slots/2 {
					time.Sleep(renewAfter)
				}
				if err := callHost(t.Context(), client, "eve", host, s.Listener); err != nil {
					t.Fatal(err)
				}
			}
			until(t, "too many connections are open", func() bool { return open.Load() <= slots/2 })
		})
	}
}

// net/http goes on with a handshake when its request has ended, as it does when a hook is removed.
func TestHandshakesCountAfterTheirCallsHaveEnded(t *testing.T) {
	client := smallClient(t)
	client.Transport.(Transport).TLSHandshakeTimeout = 0
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	for host := range slots / 2 {
		ctx, cancel := context.WithCancel(t.Context())
		go callHost(ctx, client, "eve", host, silent)
		conn, err := silent.Accept()
		cancel()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	if err := callHost(ctx, client, "eve", slots, silent); !errors.Is(err, ErrTooMany) {
		t.Errorf("got %v, want %v", err, ErrTooMany)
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
			for host, user := range []string{"eve", "eve", "eve", "eve", "mallory", "mallory", "trudy", ""} {
				go func() { ended <- callHost(t.Context(), client, user, host, s.Listener) }()
				select {
				case <-arrived:
				case err := <-ended:
					t.Fatal(err)
				}
			}
			time.Sleep(2 * renewAfter)
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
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
