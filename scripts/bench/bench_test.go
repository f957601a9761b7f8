package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"quinto/internal/servers"
)

// A record is valid JSON of the right size. The same number always gives the same record, and
// COPY needs no escapes.
func TestRecordsAreValidAndStable(t *testing.T) {
	seen := map[string]bool{}
	for i := range 2000 {
		data := appendRecord(nil, i)
		if !json.Valid(data) || len(data) != recordBytes {
			t.Fatalf("record %d: %d bytes: %s", i, len(data), data)
		}
		if !bytes.Equal(data, appendRecord(nil, i)) || bytes.ContainsAny(data, "\\\t\n") {
			t.Fatalf("record %d: %s", i, data)
		}
		if id := recordID(i); seen[id] || len(id) != 36 {
			t.Fatalf("id %q", id)
		}
		seen[recordID(i)] = true
	}
	if !json.Valid(batchOf(3, 9, seedRecord)) {
		t.Errorf("%s", batchOf(3, 9, seedRecord))
	}
}

// serve returns a contender that answers with handler.
func serve(t *testing.T, handler http.HandlerFunc) *contender {
	t.Helper()
	s := httptest.NewServer(handler)
	t.Cleanup(s.Close)
	return &contender{Name: "test", api: "/v1", Addrs: []string{strings.TrimPrefix(s.URL, "http://")}}
}

// A wrong answer never counts as an operation, whether it has another status or is a 200 without
// the content.
func TestWrongAnswersAreErrors(t *testing.T) {
	record := func(n int) string { return strings.Repeat(`{"id":"x","last_modified":1},`, n) }
	created := strings.Repeat(`{"status":201},`, batchSize)
	cases := []struct {
		name     string
		workload string
		status   int
		body     string
		errors   bool
	}{
		{"created", "create", 201, `{}`, false},
		{"conflict", "create", 409, `{"code":409}`, true},
		{"existing", "create", 200, `{}`, true},
		{"another record", "read", 200, `{"data":{"id":"other"}}`, true},
		{"not found", "read", 404, `{}`, true},
		{"full page", "page", 200, record(pageSize), false},
		{"short page", "page", 200, record(pageSize - 1), true},
		{"whole batch", "batch", 200, created, false},
		{"batch with a refusal", "batch", 200, created[15:] + `{"status":409,"errno":122}`, true},
		{"refused batch", "batch", 503, `{}`, true},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			server := serve(t, func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(c.status)
				fmt.Fprint(w, c.body)
			})
			got := take(t, server, c.workload, 1)
			if (got.Errors > 0) != c.errors || (got.Done > 0) == c.errors {
				t.Errorf("%d done, %d errors: %s", got.Done, got.Errors, got.FirstErr)
			}
		})
	}
}

func take(t *testing.T, c *contender, name string, conns int) cell {
	t.Helper()
	// On a busy machine, a short run may get no answer at all.
	for span := 60 * time.Millisecond; ; span *= 4 {
		got, err := c.measure(t.Context(), workloadNamed(name), conns, span, 1000)
		if err != nil {
			t.Fatal(err)
		}
		if got.Done+got.Errors > 0 || span > 10*time.Second {
			return got
		}
	}
}

// `_since` asks for exactly as many changes as the name of the workload says.
func TestSinceAsksForTheNamedChanges(t *testing.T) {
	var asked atomic.Value
	c := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("_sort") != "" {
			fmt.Fprint(w, `{"data":[`+strings.Repeat(`{"last_modified":9},`, 10)+`{"last_modified":7}]}`)
			return
		}
		asked.Store(r.FormValue("_since"))
		fmt.Fprint(w, strings.Repeat(`"last_modified"`, 10))
	})
	if got := take(t, c, "since10", 1); got.Errors > 0 || got.Done == 0 || asked.Load() != "7" {
		t.Errorf("%+v, _since=%v", got, asked.Load())
	}
}

// The measured rate is right: n connections each wait for a known time, even if a request takes
// longer than the warm-up.
func TestRateOfAKnownServer(t *testing.T) {
	const wait = 20 * time.Millisecond
	c := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		time.Sleep(wait)
		w.WriteHeader(http.StatusCreated)
	})
	op, err := prepareCreate(t.Context(), c, 1000)
	if err != nil {
		t.Fatal(err)
	}
	// The second one is long enough for a machine that stops for a moment.
	for _, span := range []time.Duration{60 * time.Millisecond, 2 * time.Second} {
		got, err := load{on: c, conns: 4, time: span, op: op}.run(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if most := 4 / wait.Seconds(); got.Rate > most*1.01 || span > time.Second && got.Rate < most/4 {
			t.Errorf("%.0f/s, at most %.0f/s are possible", got.Rate, most)
		}
		if got.Done == 0 || got.P50 < wait || got.P99 < got.P50 {
			t.Errorf("%d done, p50 %s, p99 %s", got.Done, got.P50, got.P99)
		}
	}
}

// At a fixed rate, operations are due no matter how long the answers take. Time that they wait
// for a connection counts.
func TestOperationsAreDueAtTheirRate(t *testing.T) {
	var n atomic.Int64
	c := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		if n.Add(1) == 10 {
			time.Sleep(500 * time.Millisecond)
		}
		w.WriteHeader(http.StatusCreated)
	})
	got, err := load{on: c, conns: 1, time: time.Second, rate: 200, op: createIn(loadPath)}.run(t.Context())
	if err != nil || got.Done != int(n.Load()) || got.Done < 100 || got.Done > 300 {
		t.Errorf("%d done, %d answered: %v", got.Done, n.Load(), err)
	}
	if got.P99 < 300*time.Millisecond {
		t.Errorf("p99 is %s although everything stopped for half a second", got.P99)
	}
}

// If there are fewer connections than nodes, they use the nodes in turn. Otherwise they are
// spread evenly.
func TestConnectionsReachAllNodes(t *testing.T) {
	c := &contender{Addrs: []string{"a:1", "b:1", "c:1"}}
	if s := c.session(0, 1, nil); len(s.clients) != 3 {
		t.Errorf("one connection has %d addresses", len(s.clients))
	}
	reached := map[string]int{}
	for i := range 6 {
		s := c.session(i, 6, nil)
		reached[s.clients[0].Addr] += len(s.clients)
	}
	for _, addr := range c.Addrs {
		if reached[addr] != 2 {
			t.Errorf("%v", reached)
		}
	}
}

func TestSingleConnectionGoesToTheLeader(t *testing.T) {
	follower := serve(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) })
	c := serve(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusCreated) })
	c.Addrs = append(follower.Addrs, c.Addrs...)
	c.leader = func(context.Context) (string, error) { return c.Addrs[1], nil }
	if got := take(t, c, "create", 1); got.Errors > 0 || got.Done == 0 {
		t.Errorf("%+v", got)
	}
}

// An interrupted run ends at once, even during a request that hangs.
func TestInterruptEndsARequest(t *testing.T) {
	hang := make(chan struct{})
	c := serve(t, func(_ http.ResponseWriter, r *http.Request) {
		select {
		case <-hang:
		case <-r.Context().Done():
		}
	})
	defer close(hang)
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
	defer cancel()
	op, _ := prepareCreate(ctx, c, 1)
	begun := time.Now()
	_, err := load{on: c, conns: 2, time: time.Minute, op: op}.run(ctx)
	if err == nil || time.Since(begun) > 30*time.Second {
		t.Errorf("%v after %s", err, time.Since(begun))
	}
}

// Ratios are computed for each round, and not from medians. A target with an error is missed.
func TestTargetsAreCheckedByRound(t *testing.T) {
	r := &row{workload: workloadNamed("create"), best: 16, quinto: make([][]cell, 3)}
	for i, factor := range []float64{30, 20, 25} {
		kinto := float64(100 + 10*i)
		r.kinto = append(r.kinto, cell{Rate: kinto, Done: 10})
		for n := range r.quinto {
			r.quinto[n] = append(r.quinto[n], cell{Rate: factor * kinto, Done: 10, P50: 2 * time.Millisecond})
		}
	}
	if got := ratio(r.quinto[2], r.kinto, rate); got != (spread{25, 20, 30}) {
		t.Errorf("ratio %v", got)
	}
	var p part
	if p.versus([]*row{r}, spread{}); len(p.targets) != 2 || p.missed {
		t.Errorf("%+v", p.targets)
	}
	for n := range r.quinto {
		r.quinto[n][1].Errors = 1
	}
	if p.versus([]*row{r}, spread{}); !p.missed {
		t.Errorf("%+v", p.targets)
	}
}

// A new page keeps the parts that were not measured again.
func TestPageKeepsPartsNotMeasured(t *testing.T) {
	path := filepath.Join(t.TempDir(), "bench.md")
	for _, found := range []map[string]string{{"big": "## Big\n"}, {"versus": "## Old\n"}, {"versus": "## New\n", "live": "## Live\n"}} {
		if err := writePage(path, found); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(path)
	if err != nil || strings.Count(string(text), "## Big") != 1 || strings.Count(string(text), "## New") != 1 || strings.Contains(string(text), "## Old") || strings.Contains(string(text), "## Live") {
		t.Errorf("%v\n%s", err, text)
	}
}

func TestProcessorTimeIsThatOfTheWholeTree(t *testing.T) {
	p, err := servers.Start(filepath.Join(t.TempDir(), "log"), exec.Command("sh", "-c", "(while :; do :; done) & wait"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = p.Kill() }()
	c := &contender{processes: []interface{ PID() int }{p}}
	for end := time.Now().Add(time.Minute); c.cpuTime() == 0; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("no time was counted")
		}
	}
}

func TestFlagsAreBounded(t *testing.T) {
	for _, args := range [][]string{{"--rounds", "0"}, {"--time", "0"}, {"--records", "1"}, {"--only", "("}, {"--unknown"}} {
		if _, err := parseFlags(args); err == nil {
			t.Errorf("%v was accepted", args)
		}
	}
	if o, err := parseFlags([]string{"--small"}); err != nil || o.rounds != 1 || !o.only.MatchString("hooks") || o.only.MatchString("big") {
		t.Errorf("%+v, %v", o, err)
	}
}
