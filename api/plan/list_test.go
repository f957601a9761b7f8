package plan_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"quinto/api/internal/apitest"
	"quinto/api/live/watch"
	"quinto/api/protocol"
	"quinto/fsm"
)

// finds checks which records a user gets for a query, and returns the header Quinto-Query.
func finds(c *apitest.Client, user, query, want string) string {
	c.T.Helper()
	r := c.Want(200, "", user, "GET "+records+"?"+query, "")
	if got := apitest.IDs(c.T, r.Body); got != want {
		c.T.Errorf("%s, %s: %q, want %q", user, query, got, want)
	}
	return r.Get(protocol.QueryHeader)
}

func TestFiltersThatHoldFilters(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(5)
	const ends = `any=[{"id":"r1"},{"min_n":4}]`
	if pages := follow(c, "GET "+records+"?_limit=2&"+ends); strings.Join(pages, "|") != "r5 r4|r1" {
		t.Errorf("%q", pages)
	}
	for _, refused := range []string{`any=[{}]`, `none=[{"n":1}`, "_group=n", "_sum=n"} {
		c.Want(400, `"errno":107`, "alice", "DELETE "+records+"?"+refused, "")
	}
	c.Want(200, "", "alice", "DELETE "+records+`?none=[{"n":5}]&`+ends, "")
	finds(c, "alice", "", "r5 r3 r2")
}

func TestAnswersSayHowTheyWereRead(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(5)
	for _, one := range [][3]string{{"_limit=1", "r5", "scan read=2"}, {"n=2", "r2", "scan read=5"}, {"n=text", "", "scan read=5"}, {"id=r1", "r1", "ids read=1"}} {
		if got := finds(c, "alice", one[0], one[1]); got != one[2] {
			t.Errorf("%s: %q, want %q", one[0], got, one[2])
		}
	}
}

func TestQueriesAreAnnounced(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.Want(200, `"queries":{`, "", "GET /", "")
	c.Want(200, `text search.","url":"http`, "", "GET /", "") // kinto.js wants a URL of each capability
}

func TestSharedRecordsNeedNoScan(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(5)
	for i := range 30 { // each of them makes a scan ask for the time
		c.Want(201, "", "alice", fmt.Sprintf("PUT %s/long%d", records, i), `{"data":{"x":"`+strings.Repeat("x", 70<<10)+`"}}`)
	}
	bob := apitest.UserOf(t, c, "bob")
	cheap := func(status int) {
		t.Helper()
		if r := c.Service.Do(&apitest.Countdown{Context: context.Background(), Left: 10}, apitest.Request("bob", "GET "+records, "")); r.Status != status {
			t.Errorf("%d, want %d", r.Status, status)
		}
	}
	cheap(403)
	c.Want(201, "", "alice", "PUT /buckets/b/groups/g", fmt.Sprintf(`{"data":{"members":[%q]}}`, bob))
	for i, readers := range []string{bob + `","/buckets/b/groups/g`, "/buckets/b/groups/g", "system.Authenticated", "system.Everyone"} {
		c.Want(200, "", "alice", fmt.Sprintf("PATCH %s/r%d", records, i+1), `{"permissions":{"read":["`+readers+`"]}}`)
	}
	c.Want(200, "", "alice", "PATCH "+records+"/r1", `{"data":{"later":true}}`)
	cheap(200)
	if cost := finds(c, "bob", "", "r1 r4 r3 r2"); cost != "" {
		t.Errorf("bob learns %q", cost)
	}
	finds(c, "bob", "_sort=last_modified&_limit=2", "r2 r3")
	finds(c, "bob", "_sort=-n&max_n=3", "r3 r2 r1")
	finds(c, "", "", "r4")
	etag := c.Want(200, `"count":4,"sum":10,`, "bob", "GET "+records+"?_sum=n", "").Get("ETag")
	c.Want(304, "", "bob", "GET "+records+"?_sum=n", "", "if-none-match", etag)
	c.Want(200, "", "alice", "DELETE /buckets/b/groups/g", "")
	c.Want(200, "", "alice", "DELETE "+records+"/r3", "")
	finds(c, "bob", "_since=1", "r1 r4")
}

// searchIn declares a text index.
func searchIn(c *apitest.Client, fields string) {
	c.T.Helper()
	c.Want(200, "", "alice", "PATCH /buckets/b/collections/c", `{"data":{"quinto":{"indexes":{"search":{"text":[`+fields+`]}}}}}`)
}

func withFoxes(t *testing.T) (*apitest.Client, *apitest.Node) {
	c, n := apitest.New(t, nil)
	c.WithRecords(0)
	searchIn(c, `"title","body"`)
	for i, data := range []string{`"title":"Brown fox"`, `"body":"the fox is brown, and was so in 2020"`, `"body":"fox"`, `"title":"forest","other":"fox"`} {
		c.Want(201, "", "alice", fmt.Sprintf("PUT %s/r%d", records, i+1), `{"data":{`+data+`}}`)
	}
	return c, n
}

func TestTextSearch(t *testing.T) {
	c, _ := withFoxes(t)
	for query, want := range map[string]string{"search=brown+fox": "r2 r1", `search="brown fox"`: "r1", "search=fo*": "r4 r3 r2 r1", "search=": "",
		"search=2020": "r2", `search=fox&none=[{"search":"brown"}]`: "r3", `any=[{"search":"forest"},{"id":"r1"}]`: "r4 r1"} {
		finds(c, "alice", query, want)
	}
	if got := c.Search("alice", "bro+202"); got != "b/collections/c/records/r2" {
		t.Errorf("in everything: %q", got)
	}
	for _, method := range []string{"GET ", "DELETE "} {
		if pages := follow(c, method+records+"?search=fox&_sort=-search&_limit=1"); strings.Join(pages, "|") != "r1|r3|r2" {
			t.Errorf("%s: %q", method, pages)
		}
	}
}

func TestStreamsSearch(t *testing.T) {
	c, n := withFoxes(t)
	ctx := context.Background()
	if _, _, refusal := c.Service.Watch(ctx, apitest.Request("alice", "GET "+records+"?_group=n", ""), "", 0); refusal == nil || refusal.Status != 400 {
		t.Errorf("a stream of groups: %v", refusal)
	}
	w, v, refusal := c.Service.Watch(ctx, apitest.Request("alice", "GET "+records+"?search=brown", ""), "", 0)
	if refusal != nil {
		t.Fatalf("%s", refusal.Body)
	}
	from := v.Revision()
	v.Close()
	for _, change := range [][2]string{{"r1", "red"}, {"r3", "brown"}, {"r4", "green"}} {
		c.Want(200, "", "alice", "PATCH "+records+"/"+change[0], `{"data":{"title":"`+change[1]+`"}}`)
	}
	c.Want(200, "", "alice", "PATCH /buckets/b/collections/c", `{"data":{"note":1}}`)
	searchIn(c, `"title"`)
	v, _ = n.View(ctx, fsm.Freshness{})
	defer v.Close()
	var got []any
	v.Events(from, func(e *fsm.Event) bool {
		if e.Path.List() == records {
			verdict, _ := w.Evaluate(ctx, c.Service.Change(v, e))
			got = append(got, verdict)
		} else {
			redefines, _ := w.Redefines(c.Service.Change(v, e))
			got = append(got, redefines)
		}
		return true
	})
	if fmt.Sprint(got...) != fmt.Sprint(watch.Left, watch.Show, watch.Ignore, false, true) {
		t.Errorf("%v", got)
	}
	if refusal, err := w.Recheck(ctx, v); refusal != nil || err != nil {
		t.Errorf("with other fields: %v %v", refusal, err)
	}
}
