package slack

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"quinto/fsm"
	"quinto/plugins"
)

func TestARetryGoesOnAndAReplayBeginsAgain(t *testing.T) {
	var posts atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if posts.Add(1) == 2 {
			w.WriteHeader(http.StatusTooManyRequests)
		}
	}))
	defer server.Close()
	var s Slack
	lookup := func(name string) (string, bool) { return server.URL, name == "slack.webhook_url" }
	if err := s.Provision(t.Context(), plugins.Settings{Lookup: lookup}); err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	d := plugins.Delivery{ID: "1", Event: &fsm.Event{Path: "/buckets/b/collections/c", Action: fsm.ActionUpdate}, Extra: make([]hook, 2)}
	for i, want := range []int32{2, 3, 5} {
		if err := s.Deliver(t.Context(), d); (err != nil) != (i == 0) || posts.Load() != want {
			t.Fatalf("delivery %d: %d posts, want %d: %v", i, posts.Load(), want, err)
		}
	}
}
