package outbound

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"
)

// If a receiver answers a POST with a change of protocol and then says nothing, the call ends
// in time. Nobody waits for its answer forever.
func TestChangeOfProtocolEnds(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = c.Read(make([]byte, 4<<10)) // a server that answers before the request is not an HTTP server, and the client reports that
			_, _ = io.WriteString(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: x\r\n\r\n")
			defer c.Close()
		}
	}()
	ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+l.Addr().String(), strings.NewReader("{}"))
	if err != nil {
		t.Fatal(err)
	}
	client := NewClient(nil)
	defer client.CloseIdleConnections()
	ended := make(chan error, 1)
	go func() {
		resp, err := client.Do(r)
		if err == nil {
			_, err = Read(resp.Body, 1<<10)
			_ = resp.Body.Close()
		}
		ended <- err
	}()
	select {
	case err := <-ended:
		if !errors.Is(err, ErrProtocol) {
			t.Error(err)
		}
	case <-time.After(20 * time.Second):
		t.Fatal("it still waits")
	}
}
