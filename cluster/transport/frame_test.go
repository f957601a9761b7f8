package transport

import (
	"bufio"
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"quinto/fsm"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// If a line here has to change, the format has changed and needs a new version.
func TestFormatsDoNotChange(t *testing.T) {
	lines := []struct {
		name string
		b    []byte
	}{
		{"preamble", EncodePreamble(ChannelRPC, &Hello{Cluster: "c1", InitialMembers: 9, From: "n1", ID: "u1", To: "n2"})},
		{"preamble with a nonce", EncodePreamble(ChannelRPC, &Hello{Cluster: "c1", From: "n1", ID: "u1", To: "n2", Nonce: "0123456789abcdef"})},
		{"preamble after a recovery", EncodePreamble(ChannelRPC, &Hello{Cluster: "c1", From: "n1", ID: "u1", To: "n2", Recovered: 300})},
		{"welcome", encodeAnswer(Welcome, "u2")},
		{"refusal", encodeAnswer(RefuseRemoved, "u2")},
		{"frame", EncodeFrame(&Frame{Kind: CallForward, Status: StatusNotLeader, ID: 5, Deadline: 1000, Payload: []byte("hello")})},
		{"block request", encodeBlockRequest([]byte("x"), 300)},
		{"block", sealBlock([]byte("head:x"), true)},
		{"no block", sealBlock([]byte("head:x"), false)},
		{"numbers of files", []byte{byte(ChannelFiles), byte(CallFiles), byte(CallBarrier)}},
	}
	var got strings.Builder
	for _, e := range lines {
		got.WriteString(e.name + " " + hex.EncodeToString(e.b) + "\n")
	}
	golden := filepath.Join("testdata", "formats.golden")
	if os.Getenv("REWRITE_GOLDEN") != "" {
		if err := os.WriteFile(golden, []byte(got.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	if got.String() != string(want) {
		t.Errorf("got\n%swant\n%s", got.String(), want)
	}
}

func TestPendingCallsAreLimited(t *testing.T) {
	c := &clientConn{calls: map[uint64]chan *Frame{}}
	for range MaxPendingCalls {
		if _, answer := c.register(); answer == nil {
			t.Fatal("refused too early")
		}
	}
	if _, answer := c.register(); answer != nil || !errors.Is(c.refusal(), fsm.ErrOverloaded) {
		t.Errorf("one more call: %v", c.refusal())
	}
}

func TestOverloadIsAnAnswer(t *testing.T) {
	block := make(chan struct{})
	s := &Server{ctx: t.Context()}
	h := func(context.Context, []byte) (Status, []byte) { <-block; return StatusOK, nil }
	out := &writer{queue: make(chan []byte, 3*MaxCalls)}
	out.mu.Lock() // as while it writes, so that all answers are queued
	done := make(chan struct{})
	for i := range MaxCalls + 10 {
		s.accept(s.ctx, h, &Frame{Kind: CallForward, ID: uint64(i), Deadline: 1000}, out, done)
	}
	s.accept(s.ctx, nil, &Frame{Kind: 77}, out, done)
	refused := 0
	for len(out.queue) > 0 {
		switch b := <-out.queue; Status(b[5]) {
		case StatusOverloaded:
			refused++
		case StatusUnknown:
		default:
			t.Errorf("answer %d", b[5])
		}
	}
	if refused != 10 {
		t.Errorf("%d calls refused, want 10", refused)
	}
	close(block)
	s.wg.Wait()
	if s.calls.Load() != 0 || s.bytes.Load() != 0 {
		t.Error("the counters are not reset")
	}
}

func FuzzPreamble(f *testing.F) {
	f.Add(EncodePreamble(ChannelRaft, &Hello{Cluster: "c", From: "a", ID: "b", To: "d"}))
	f.Add([]byte("QNTO\x01\x01\xff\xff"))
	f.Fuzz(func(t *testing.T, b []byte) {
		r := bytes.NewReader(b)
		ch, h, err := readPreamble(r)
		if err != nil {
			return
		}
		read := b[:len(b)-r.Len()]
		if len(read) > preambleHead+maxHelloBytes+4 {
			t.Fatal("it read too much")
		}
		if _, h2, err := readPreamble(bytes.NewReader(EncodePreamble(ch, h))); err != nil || *h2 != *h {
			t.Fatalf("%+v %+v %v", h, h2, err)
		}
	})
}

func FuzzFrame(f *testing.F) {
	f.Add(EncodeFrame(&Frame{Kind: CallForward, ID: 1, Payload: []byte("x")}))
	f.Fuzz(func(t *testing.T, b []byte) {
		local, remote := net.Pipe()
		defer func() { _ = local.Close(); _ = remote.Close() }()
		got, err := readFrame(bufio.NewReader(bytes.NewReader(b)), local)
		if err == nil && !bytes.Equal(EncodeFrame(got)[:6], b[:6]) {
			t.Fatal("the frame has changed")
		}
	})
}
