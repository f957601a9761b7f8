package transport

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"
)

// A call that was given up may still fill the socket. The next one must not hang in a direct write.
func TestCallEndsInTimeIfThePeerStopsReading(t *testing.T) {
	near, far := net.Pipe()
	defer far.Close()
	c := NewClient(func(context.Context, string, string) (net.Conn, error) { return near, nil })
	defer c.Close()
	ctx, giveUp := context.WithCancel(t.Context())
	go func() {
		defer giveUp()
		_, _ = far.Read(make([]byte, frameHead)) // the first call, and nothing more
	}()
	if _, err := c.Call(ctx, "peer", "addr", CallTerm, nil); !errors.Is(err, context.Canceled) {
		t.Fatalf("the first call: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	begun := time.Now()
	if _, err := c.Call(ctx, "peer", "addr", CallTerm, nil); err == nil || time.Since(begun) >= frameTimeout {
		t.Errorf("the second call: %v after %s", err, time.Since(begun))
	}
}
