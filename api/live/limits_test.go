package live

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"quinto/api/protocol"
	"quinto/plugins/kit/fairqueue"
)

// from returns a request for the list from an address.
func from(address string) *protocol.Request {
	return &protocol.Request{Method: "GET", Path: list, Header: protocol.Header{}, Client: address}
}

// If one address has all streams, a client from another address gets the slot of the oldest one.
func TestStreamsGiveWay(t *testing.T) {
	_, h := begin(t)
	h.limits = newStreamLimits(3, 3)
	_, oldest := dial(t, h, false)
	dial(t, h, false)
	dial(t, h, false)
	if _, refusal := h.Open(t.Context(), &Request{Request: from("127.0.0.1")}); refusal == nil {
		t.Error("one more for who has them all")
	}
	st, refusal := h.Open(t.Context(), &Request{Request: from("192.0.2.1")})
	if refusal != nil {
		t.Fatalf("%d %s", refusal.Status, refusal.Body)
	}
	defer st.release()
	reason := ""
	if ended := scan(t, oldest, func(e *got) bool {
		if e.name == eventEnd {
			reason = e.data.Reason
		}
		return true
	}); !ended || reason != "evicted" {
		t.Errorf("ended %v, reason %q", ended, reason)
	}
}

func TestFeedsThatWaitGiveWay(t *testing.T) {
	_, h := begin(t)
	h.feeds = fairqueue.NewLimiter("test", 2, 0)
	wait := func(ctx context.Context, address string) error {
		w, v, refusal := h.Watch(ctx, from(address), 0)
		if refusal != nil {
			t.Errorf("%d %s", refusal.Status, refusal.Body)
			return nil
		}
		at := v.Revision()
		v.Close()
		return h.Await(ctx, w, address, at)
	}
	waiting := func(n int) func() bool {
		return func() bool { taken, _ := h.feeds.Counts(); return taken == n }
	}
	ended := make(chan error, 2)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for n := range 2 {
		go func() { ended <- wait(ctx, "127.0.0.1") }()
		eventually(t, "it does not wait", waiting(n+1))
	}
	other := make(chan error)
	go func() { other <- wait(ctx, "192.0.2.1") }()
	if err := <-ended; !errors.Is(err, errEvicted) {
		t.Errorf("the oldest ends with %v", err)
	}
	cancel()
	for _, c := range []chan error{ended, other} {
		if err := <-c; !errors.Is(err, context.Canceled) {
			t.Errorf("the others end with %v", err)
		}
	}
}

func TestListsDoNotPushOutSockets(t *testing.T) {
	_, h := begin(t)
	h.limits = newStreamLimits(2, 10)
	for range 2 {
		c := dialMux(t, h)
		for n := 1; n <= listsPerClient; n++ {
			c.get(n, list)
			c.expect(fmt.Sprint(n, " start"), fmt.Sprint(n, " ready"))
		}
	}
	joined(t, h, 2*listsPerClient)
}

func TestStreamsStayWithinTheOpenFiles(t *testing.T) {
	_, h := begin(t)
	h.Cap(1)
	dial(t, h, false)
	if _, refusal := h.Open(t.Context(), &Request{Request: from("127.0.0.1")}); refusal == nil {
		t.Error("there is no file for it")
	}
}

func TestAnonymousListsAreLimitedByAddressAndSize(t *testing.T) {
	_, h := begin(t)
	for query, want := range map[string]int{"": 2 * anonymousUsers, "a=" + strings.Repeat("x", 9*slotBytes): 4} {
		h.limits = newStreamLimits(30, 2)
		r, opened := from("192.0.2.1"), 0
		for r.Query = query; opened <= want; opened++ {
			if _, refusal := h.Open(t.Context(), &Request{Request: r, InMux: true}); refusal != nil {
				break
			}
		}
		if opened != want {
			t.Errorf("%d lists with a query of %d bytes", opened, len(query))
		}
	}
}
