package main

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"sync"
	"testing"
	"time"
)

// threeNodes returns three servers: the first answers 503, the second cuts the connection, and
// the third answers.
func threeNodes(t *testing.T, keys map[string]int) *spread {
	t.Helper()
	s := &spread{}
	var mu sync.Mutex // handlers may still be running when the next request arrives
	for i := range 3 {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			keys[r.Header.Get("Idempotency-Key")]++
			mu.Unlock()
			switch i {
			case 0:
				w.WriteHeader(http.StatusServiceUnavailable)
			case 1:
				panic(http.ErrAbortHandler)
			}
		}))
		t.Cleanup(node.Close)
		s.bases = append(s.bases, node.URL)
	}
	s.next.Store(2) // the next request goes to the first one
	return s
}

func TestARequestIsSentAgainWithItsKeyUntilANodeAnswers(t *testing.T) {
	keys := map[string]int{}
	s := Server{Name: "quinto", spread: threeNodes(t, keys)}
	answer := s.do(context.Background(), newHTTPClient(), Sent{Method: "PUT", Target: "/buckets/b"})
	if answer.Err != nil || answer.Status != http.StatusOK {
		t.Fatalf("got %d, %v", answer.Status, answer.Err)
	}
	if len(keys) != 1 || keys[""] != 0 || s.spread.resent.Load() != 2 {
		t.Errorf("keys %v, sent again %d times", keys, s.spread.resent.Load())
	}
}

func TestReadsHaveNoKeyAndAScenariosOwnKeyStays(t *testing.T) {
	keys := map[string]int{}
	s := Server{Name: "quinto", spread: threeNodes(t, keys)}
	page := Sent{Method: "GET", Target: s.spread.bases[0] + "/v1/buckets?_limit=1"} // a Next-Page contains the address of a node, which may be down
	if answer := s.do(context.Background(), newHTTPClient(), page); answer.Status != http.StatusOK {
		t.Errorf("got %d, %v", answer.Status, answer.Err)
	}
	own := Sent{Method: "POST", Target: "/batch", Header: [][2]string{{"idempotency-key", "mine"}}}
	if answer := s.do(context.Background(), newHTTPClient(), own); answer.Status != http.StatusOK {
		t.Errorf("got %d, %v", answer.Status, answer.Err)
	}
	if keys[""] != 3 || keys["mine"] == 0 || len(keys) != 2 {
		t.Errorf("got %v", keys)
	}
}

// With several nodes, scenarios that compare a server's counters are left out. Those that only
// check that there is an answer are not.
func TestMeasurementsAreOfOneNode(t *testing.T) {
	all := []*Scenario{{Name: "a"}, {Name: "b", Requests: []*Request{{Metrics: []string{"x_total"}}}}, {Name: "c", Requests: []*Request{{Metrics: []string{"none"}}}}}
	for nodes, want := range map[int]int{1: 3, 3: 2} {
		if chosen, err := choose(all, options{nodes: nodes}); err != nil || len(chosen) != want {
			t.Errorf("on %d: %d scenarios, %v", nodes, len(chosen), err)
		}
	}
}

// The settings of a scenario name no operator. The leader must be found all the same.
func TestLeadersAreKilled(t *testing.T) {
	if testing.Short() {
		t.Skip("starts three nodes")
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	p, err := startQuinto(t.Context(), options{quinto: self, nodes: 3, killEvery: time.Second, spread: &totals{}}, t.TempDir(), "")
	if err != nil {
		t.Fatal(err)
	}
	for end := time.Now().Add(nodesTimeout); p.spread.kills.Load() == 0 && time.Now().Before(end); {
		time.Sleep(resendPause)
	}
	if err := p.stop(); err != nil || p.spread.kills.Load() == 0 {
		t.Errorf("%d leaders were killed, error: %v", p.spread.kills.Load(), err)
	}
}
