package integration_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
)

// askLive sends a request to /v1/live from a page of another site. more has names and values of
// headers.
func askLive(t *testing.T, url, method, body string, more ...string) *http.Response {
	t.Helper()
	r, _ := http.NewRequestWithContext(t.Context(), method, url+"live", strings.NewReader(body))
	r.Header = http.Header{"Authorization": {as("alice")}, "Content-Type": {"application/json"}, "Origin": {"https://app.example.com"}}
	for i := 0; i < len(more); i += 2 {
		r.Header.Set(more[i], more[i+1])
	}
	r.Close = true // as some proxies ask
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { answer.Body.Close() })
	return answer
}

func TestManyListsWithoutAWebSocket(t *testing.T) {
	url, records, _ := liveNode(t, "kinto.cors_origins = https://app.example.com\n")
	do(t, 201, "alice", "PUT", records+"/a", "")
	both := fmt.Sprintf(`{"streams":[{"n":1,"get":"%s?_snapshot=true"},{"n":7,"get":"/buckets/theirs"}],"wait":600}`, recordsURI)
	check := func(answer *http.Response, status int, part string) {
		t.Helper()
		text, _ := io.ReadAll(answer.Body)
		if answer.StatusCode != status || !json.Valid(text) || !strings.Contains(string(text), part) ||
			answer.Header.Get("Access-Control-Allow-Origin") != "https://app.example.com" {
			t.Errorf("%d %v %s, want %d with %s", answer.StatusCode, answer.Header, text, status, part)
		}
	}
	check(askLive(t, url, "OPTIONS", "", "Access-Control-Request-Method", "POST"), 200, "")
	check(askLive(t, url, "POST", both), 200, `[1,{"event":"snapshot"`)
	check(askLive(t, url, "POST", both), 200, `[7,{"event":"refused","data":{"code":403`)
	check(askLive(t, url, "POST", both, "Authorization", ""), 200, `[1,{"event":"refused","data":{"code":401`)
	check(askLive(t, url, "POST", `{"streams":[],"wait":0.01}`), 200, `{"data":[`)

	events := askLive(t, url, "POST", both, "Accept", "text/event-stream")
	if events.Header.Get("Content-Type") != "text/event-stream" || events.Header.Get("X-Accel-Buffering") != "no" {
		t.Errorf("%v", events.Header)
	}
	lines := bufio.NewScanner(events.Body)
	for _, name := range []string{"ready", "change"} {
		for !strings.HasPrefix(lines.Text(), `data: [1,{"event":"`+name) {
			if !lines.Scan() {
				t.Fatalf("no %s: %v", name, lines.Err())
			}
		}
		do(t, 201, "alice", "POST", records, "")
	}

	for body, part := range map[string]string{``: "Invalid JSON", `{"streams":[]}x`: "Invalid JSON", `[]`: "array", `{}`: "streams",
		`{"streams":[],"wiat":1}`: "wiat", `{"streams":[],"wait":-1}`: "wait", `{"streams":[],"wait":"1"}`: "wait",
		`{"streams":[null]}`: "streams.0.n", `{"streams":[{"n":1}]}`: "streams.0.get", `{"streams":[{"n":4294967297,"get":"/"}]}`: "streams.0.n",
		`{"streams":[{"n":1,"get":"/"},{"n":1,"get":"/"}]}`: "streams.1.n", `{"streams":[{}` + strings.Repeat(",{}", 1000) + `]}`: "1000"} {
		check(askLive(t, url, "POST", body), 400, part)
	}
	check(askLive(t, url, "POST", both+strings.Repeat(" ", 1<<20)), 413, "bytes")
	check(askLive(t, url, "POST", both, "Content-Type", "text/plain", "Authorization", ""), 415, "Content-Type")
	check(askLive(t, url, "POST", both, "Content-Type", "text/plain"), 403, "password") // a form could send it
	check(askLive(t, url, "PUT", both), 405, "")
	if answer := askLive(t, url, "POST", both, "Origin", "https://evil.example.com"); answer.StatusCode != http.StatusBadRequest {
		t.Errorf("an origin that is not allowed: %d", answer.StatusCode)
	}
	if text := do(t, 200, "alice", "POST", url+"batch", `{"requests":[{"method":"POST","path":"/live","body":`+both+`}]}`); !strings.Contains(string(text), `"status":404`) {
		t.Errorf("in a batch: %s", text)
	}
}

func TestReadOnlyServerAnswersPolls(t *testing.T) {
	url := inMemory(t, "kinto.readonly = true\n").Nodes[0].URL()
	if text := do(t, 200, "alice", "POST", url+"live", `{"streams":[{"n":1,"get":"/buckets"}]}`); !strings.Contains(string(text), `"start"`) {
		t.Errorf("%s", text)
	}
}
