package api

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"quinto/api/auth"
	"quinto/api/config"
	"quinto/api/plan"
	"quinto/api/protocol"
	"quinto/api/search"
	"quinto/fsm"
	"quinto/plugins/kit/fairqueue"
)

// searchable starts a server on which everybody may read n records with the text "apple".
func searchable(t *testing.T, n int) *testServer {
	s := start(t, nil)
	c, err := config.Load(config.Options{Flags: map[string]string{"record_read_principals": "system.Everyone"}})
	if err != nil {
		t.Fatal(err)
	}
	p, err := plan.New(plan.Options{Config: c})
	if err != nil {
		t.Fatal(err)
	}
	s.service.search = func(r *protocol.Request) (*search.Search, *protocol.Response) {
		v, err := s.node.state.View()
		if err != nil {
			t.Error(err)
		}
		who, err := auth.Identify(context.Background(), nil, "", v, nil)
		if err != nil {
			t.Error(err)
		}
		found, err := search.New(r, p, v, who, "")
		if err != nil {
			v.Close()
			return nil, p.Error(err).Response()
		}
		return found, nil
	}
	ops := make([]fsm.Op, n)
	for i := range ops {
		ops[i] = fsm.Op{Type: fsm.OpPut, Path: fsm.Path(fmt.Sprintf("/buckets/b/collections/c/records/r%d", i)), Data: []byte(`{"a":"an Apple"}`)}
	}
	out := s.node.state.ApplyBatch([]*raft.Log{{Index: 1, Term: 1, Type: raft.LogCommand,
		Data: fsm.EncodeGroup("test", [][]byte{fsm.EncodeTxn(&fsm.Txn{Now: 1, Ops: ops})})}})
	if err, failed := out[0].(error); failed {
		t.Fatal(err)
	}
	return s
}

type searchAnswerBody struct {
	Data     []struct{ ID string }
	Searched int
	Next     string
}

// An answer is JSON with one hit a line, and ends with a token if there may be more.
func TestSearchAnswers(t *testing.T) {
	s := searchable(t, 150)
	next, seen := "", map[string]bool{}
	for page, want := range []int{search.MaxHits, 50} {
		a := s.raw(t, "GET /v1/__search__?q=apple&_token="+next+" HTTP/1.1\r\nHost: h\r\nAccept-Encoding: gzip\r\n\r\n", true)[0]
		var body searchAnswerBody
		if err := json.Unmarshal(a.body, &body); err != nil || len(body.Data) != want || (body.Next == "") != (page == 1) || body.Searched < want {
			t.Fatalf("%d hits, %d searched, next %q, %v", len(body.Data), body.Searched, body.Next, err)
		}
		if lines := strings.Count(strings.ReplaceAll(string(a.body), "\n\n", "\n"), "\n"); lines != want+2 || a.Header.Get("Content-Encoding") != "identity" {
			t.Errorf("%d lines, %v", lines, a.Header)
		}
		for _, hit := range body.Data {
			seen[hit.ID] = true
		}
		next = body.Next
	}
	if len(seen) != 150 {
		t.Errorf("%d different hits", len(seen))
	}
	old := s.raw(t, "GET /v1/__search__?q=apple&_limit=1 HTTP/1.0\r\n\r\n", true)[0]
	if old.ContentLength != int64(len(old.body)) || !json.Valid(old.body) {
		t.Errorf("HTTP/1.0: %d, %s", old.ContentLength, old.body)
	}
	for target, status := range map[string]int{"GET /v1/__search__": 400, "GET /v1/__search__?q=a&_token=b": 400, "GET /v1/__search__?q=a&_limit=0": 400,
		"GET /v1/__search__?q=a+b+c+d+e+f+g+h+i+j+k": 400, "POST /v1/__search__?q=a": 405} {
		if a := s.raw(t, target+" HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\n\r\n", true)[0]; a.StatusCode != status || !json.Valid(a.body) {
			t.Errorf("%s: %d %s", target, a.StatusCode, a.body)
		}
	}
	if s.BatchPart(t.Context(), &protocol.Request{Method: "GET", Path: search.Path}) != nil {
		t.Error("a batch can search")
	}
}

// A search that waits for its turn shows that it is alive, and ends when its client leaves. If there
// are too many, the next one is refused.
func TestSearchesEndWithTheirClients(t *testing.T) {
	s := searchable(t, 1)
	s.service.compute = func(ctx context.Context) { <-ctx.Done() }
	resp, err := http.Get(s.url("/v1/__search__?q=apple"))
	if err != nil {
		t.Fatal(err)
	}
	r := bufio.NewReader(resp.Body)
	for _, want := range []string{`{"data":[` + "\n", "\n"} {
		if line, err := r.ReadString('\n'); line != want || err != nil {
			t.Fatalf("%q, %v", line, err)
		}
	}
	if taken, _ := s.searches.Counts(); taken != 1 {
		t.Errorf("%d searches", taken)
	}
	other := s.searches.Take(fairqueue.Client{}, MaxSearches-1, &searchUse{})
	if other == nil {
		t.Fatal("no room")
	}
	full, err := http.Get(s.url("/v1/__search__?q=apple"))
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(full.Body)
	if err != nil || full.StatusCode != http.StatusServiceUnavailable || !strings.Contains(string(text), searchesLimit) {
		t.Errorf("%d %s %v", full.StatusCode, text, err)
	}
	other.Free()
	_, _ = full.Body.Close(), resp.Body.Close()
	for begun := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		if taken, _ := s.searches.Counts(); taken == 0 {
			break
		}
		if time.Since(begun) > s.options.Config.Timeouts.Request/2 {
			t.Fatal("the search goes on without its client")
		}
	}
}
