package resource_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"quinto/api/internal/apitest"
	"quinto/api/protocol"
)

// TestWorkEndsWithTheRequest checks that a request whose time is over is answered with 503, and
// that no write is proposed.
func TestWorkEndsWithTheRequest(t *testing.T) {
	c, n := apitest.New(t, nil)
	c.WithRecords(3)
	for i := range 3 {
		c.Want(201, "", "alice", fmt.Sprintf("PUT %s/long%d", records, i), `{"data":{"x":"`+strings.Repeat("x", 70<<10)+`"}}`)
	}
	done := n.Proposed
	over, cancel := context.WithCancel(context.Background())
	cancel()
	for _, line := range []string{"GET " + records, "GET " + records + "?_sort=x", "HEAD " + records + "?x=1",
		"DELETE " + records, "DELETE " + records + "?n=1", "PUT " + records + "/r1", "DELETE " + records + "/r1"} {
		resp := c.Service.Do(over, apitest.Request("alice", line, ""))
		if resp.Status != 503 || resp.Get("Retry-After") == "" {
			t.Errorf("%s: %d %s", line, resp.Status, resp.Body)
		}
	}
	if n.Proposed != done {
		t.Errorf("%d transactions after the end", n.Proposed-done)
	}
	c.Want(200, "", "alice", "GET "+records, "")
}

// TestWholeAnswersOrNone checks that work on large data notices the end of the time. Whenever that
// is, the answer is a 503 and nothing is done: there are no partial answers.
func TestWholeAnswersOrNone(t *testing.T) {
	c, n := apitest.New(t, map[string]string{"experimental_collection_schema_validation": "true"})
	c.WithRecords(0)
	c.Want(200, "", "alice", "PATCH /buckets/b/collections/c", `{"data":{"schema":{"properties":{"l":{"items":{"type":"integer","minimum":0}}}}}}`)
	list := "[" + strings.Repeat("1,", 2000) + "1]"
	for i := range 5 {
		c.Want(201, "", "alice", fmt.Sprintf("PUT %s/r%d", records, i), `{"data":{"l":`+list+`}}`)
	}
	filters, sorts, tests := "", "", ""
	for i := range 20 {
		filters += fmt.Sprintf("&not_a%d=1", i)
		sorts += fmt.Sprintf(",a%d", i)
		tests += `{"op":"test","path":"/data/l/7","value":1},`
	}
	for line, body := range map[string]string{
		"GET " + records + "?_limit=3" + filters:         "",
		"HEAD " + records + "?_limit=3" + filters:        "",
		"GET " + records + "?_sort=" + sorts[1:]:         "",
		"DELETE " + records + "?" + filters[1:] + "&a=1": "",
		"PATCH " + records + "/r1":                       `[` + tests + `{"op":"replace","path":"/data/l/7","value":1}]`,
		"PUT " + records + "/r2":                         `{"data":{"l":` + list + `}}`,
		"POST /batch":                                    `{"requests":[{"path":"` + records + `?` + filters[1:] + `"},{"path":"/"}]}`,
	} {
		ask := func(left int) (*protocol.Response, int) {
			ctx := &apitest.Countdown{Context: context.Background(), Left: left}
			r := apitest.Request("alice", line, body)
			if strings.HasPrefix(line, "PATCH") {
				r.Header["content-type"] = protocol.JSONPatch
			}
			return c.Service.Do(ctx, r), left - ctx.Left
		}
		whole, asked := ask(1 << 30)
		if whole.Status != 200 || asked < 4 {
			t.Errorf("%s: %d after %d questions: %.200s", line, whole.Status, asked, whole.Body)
		}
		done := n.Proposed
		for left := range asked {
			if got, _ := ask(left); got.Status != 503 || got.Get("Retry-After") == "" {
				t.Errorf("%s: %d when time is over at question %d of %d: %.200s", line, got.Status, left+1, asked, got.Body)
			}
		}
		if n.Proposed != done {
			t.Errorf("%s: %d transactions when time was over", line, n.Proposed-done)
		}
	}
}
