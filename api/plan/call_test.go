package plan_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"quinto/api/internal/apitest"
	"quinto/fsm"
	"quinto/plugins"
)

// These texts are from Kinto 26.5. scripts/conformance compares whole answers with it.
func TestAnswersAreKintos(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(2)
	cases := []struct {
		status           int
		text, user, line string
		body             string
		headers          []string
	}{
		{404, `{"code":404,"errno":111,"error":"Not Found","message":"The resource you are looking for could not be found."}`, "", "GET /nope", "", nil},
		{405, `"errno":115`, "", "PATCH /buckets", "", nil},
		{401, `{"code":401,"errno":104,"error":"Unauthorized","message":"Please authenticate yourself to use this endpoint."}`, "", "GET /buckets/b", "", nil},
		{403, `{"code":403,"errno":121,"error":"Forbidden","message":"This user cannot access this resource."}`, "bob", "GET /buckets/b", "", nil},
		{403, "", "bob", "GET /buckets/none", "", nil},
		{404, `{"code":404,"errno":110,"error":"Not Found","details":{"id":"none","resource_name":"record"}}`, "alice", "GET " + records + "/none", "", nil},
		{404, `"details":{"id":"*","resource_name":"bucket"}`, "alice", "GET /buckets/*/collections", "", nil},
		{403, ``, "alice", "GET /buckets/*/collections/c", "", nil},
		{403, ``, "alice", "GET /buckets/b*/collections", "", nil},
		{403, ``, "bob", "GET /buckets/*/groups", "", nil},
		{401, ``, "", "GET /buckets/*/groups", "", nil},
		{405, `"errno":115`, "alice", "GET /__user_data__", "", nil},
		{404, `"details":{"id":"zz","resource_name":"collection"}`, "", "PUT /buckets/b/collections/zz/records/r", "{}", nil},
		{400, `{"location":"path","name":null,"description":"Invalid object id"}`, "alice", "GET " + records + "/%20", "", nil},
		{400, `"message":"path: Invalid object id"`, "", "POST " + records, `{"data":{"id":""}}`, nil},
		{400, `"message":"Object id does not match existing object"`, "alice", "PUT " + records + "/r1", `{"data":{"id":"x"}}`, nil},
		{400, `data in body: \"None\" is not a mapping type: Does not implement dict-like functionality.`, "alice", "PUT " + records + "/r1", `{"data":null}`, nil},
		{400, `Unrecognized keys in mapping: \"{'foo': 1, 'bar': {'a': 'x'}}\"`, "alice", "PUT " + records + "/r1", `{"foo":1,"bar":{"a":"x"}}`, nil},
		{400, `"description":"Required"}]`, "alice", "PUT " + records + "/r1", `{bad`, nil},
		{400, `permissions.read.0 in body: 1 is not a string: {'': ''}`, "alice", "PUT " + records + "/r1", `{"permissions":{"read":[1]}}`, nil},
		{400, `permissions in body: \"foo\" is not one of read, write`, "alice", "PUT " + records + "/r1", `{"permissions":{"foo":[]}}`, nil},
		{400, `data.members.0 in body: 'system.Everyone' is not a valid user ID.`, "alice", "PUT /buckets/b/groups/g", `{"data":{"members":["system.Everyone"]}}`, nil},
		{400, `data.schema in body: type'zz' is not valid under any of the given schemas`, "alice", "PUT /buckets/b/collections/d", `{"data":{"schema":{"type":"zz"}}}`, nil},
		{400, `properties[] is not of type 'object'`, "alice", "PUT /buckets/b/collections/d", `{"data":{"schema":{"type":5,"properties":[]}}}`, nil},
		{400, `Provide at least one of data or permissions`, "alice", "PATCH " + records + "/r1", `{}`, nil},
		{400, `If-Match in header: The value should be integer between double quotes.`, "alice", "GET " + records + "/r1", "", []string{"if-match", `W/"1"`}},
		{400, `last_modified in querystring: \"1x\" is not a number`, "alice", "DELETE " + records + "/r1?last_modified=1x", "", nil},
		{400, `is more than 24 hours in the future`, "alice", "PUT " + records + "/r9", `{"data":{"last_modified":9223372036854775808}}`, nil},
		{412, `"details":{"existing":{"n":1,"id":"r1","last_modified":`, "alice", "PUT " + records + "/r1", `{}`, []string{"if-none-match", "*"}},
		{412, `"message":"Resource was modified meanwhile"}`, "alice", "POST " + records, `{}`, []string{"if-match", "*"}},
		{406, `Accept header should be one of ['application/json']`, "alice", "GET " + records, "", []string{"accept", "text/html"}},
		{200, ``, "alice", "GET " + records, "", []string{"accept", "text/html, */*;q=0.1"}},
		{415, `Content-Type header should be one of ['application/json']`, "", "PUT " + records + "/r1", "{}", []string{"content-type", "text/plain"}},
		{400, `was` + `received. Please make sure your requests are encoded in UTF-8: x=%FF`, "", "GET /buckets?x=%FF", "", nil},
		{400, `_token has invalid content`, "alice", "GET " + records + "?_token=x", "", nil},
		{400, `requests in body: Required`, "", "POST /batch", "", nil},
		{400, `requests.0.path in body: Required`, "", "POST /batch", `{"requests":[{}]}`, nil},
		{400, `Recursive call on /batch endpoint is forbidden.`, "", "POST /batch", `{"requests":[{"path":"/v1/batch/"}]}`, nil},
		{400, `{"location":"header","name":"Quinto-Consistency"`, "", "GET /buckets", "", []string{"quinto-consistency", "maybe"}},
	}
	for _, tc := range cases {
		r := c.Want(tc.status, tc.text, tc.user, tc.line, tc.body, tc.headers...)
		if r.Get("Quinto-Revision") == "" {
			t.Errorf("%s: no Quinto-Revision", tc.line)
		}
	}
}

func TestWritesAreSeen(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(1)
	put := c.Want(200, `"data":{"a":[1,2.0,100000.0],"id":"r1","last_modified":`, "alice", "PUT "+records+"/r1", `{"data": {"a": [1, 2.0, 1e5]}}`)
	c.Want(200, `{"permissions":{"write":["basicauth:`, "alice", "GET "+records+"/r1", "")
	c.Want(304, "", "alice", "GET "+records+"/r1", "", "if-none-match", put.Get("ETag"))
	c.Want(200, `"data":{"a":null,"b":1,"id":"r1"`, "alice", "PATCH "+records+"/r1", `{"data":{"a":null,"b":1}}`)
	c.Want(412, "", "alice", "DELETE "+records+"/r1", "", "if-match", put.Get("ETag"))
	c.Want(200, `"deleted":true}`, "alice", "DELETE "+records+"/r1", "")
	c.Want(200, `{"data":[{"id":"r1","last_modified":`, "alice", "GET "+records+"?_since=0", "")
	c.Want(200, `{"data":[]}`, "alice", "GET "+records, "")
	// When the bucket is deleted, everything in it is deleted. A new bucket of the same name is
	// empty.
	c.Want(200, "", "alice", "DELETE /buckets/b", "")
	c.WithRecords(0)
	c.Want(200, `{"data":[]}`, "alice", "GET "+records+"?_since=0", "")
}

func TestPermissionsOfListsAndGroups(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(3)
	bob := "basicauth:" + strings.TrimPrefix(apitest.UserOf(t, c, "bob"), "basicauth:")
	c.Want(200, "", "alice", "PUT "+records+"/r2", `{"permissions":{"read":["`+bob+`"]}}`)
	shared := c.Want(200, "", "bob", "GET "+records, "")
	if got := apitest.IDs(t, shared.Body); got != "r2" {
		t.Errorf("bob sees %q", got)
	}
	if h := c.Do("bob", "HEAD "+records, ""); h.Get("Total-Objects") != "1" {
		t.Errorf("bob counts %s", h.Get("Total-Objects"))
	}
	c.Want(403, "", "bob", "DELETE "+records, "")
	c.Want(200, `"permissions":{},`, "bob", "GET "+records+"/r2", "")
	// Changes of a group have an effect at once.
	c.Want(201, "", "alice", "PUT /buckets/b/groups/g", `{"data":{"members":["`+bob+`"]}}`)
	c.Want(200, "", "alice", "PATCH /buckets/b/collections/c", `{"permissions":{"read":["/buckets/b/groups/g"]}}`)
	c.Want(200, `"id":"r1"`, "bob", "GET "+records, "")
	c.Want(200, "", "alice", "DELETE /buckets/b/groups/g", "")
	if got := apitest.IDs(t, c.Want(200, "", "bob", "GET "+records, "").Body); got != "r2" {
		t.Errorf("bob sees %q after the group is gone", got)
	}
	// Users who may only create objects get an empty list, and never see the content of existing
	// objects.
	c.Want(200, "", "alice", "PATCH /buckets/b/collections/c", `{"permissions":{"record:create":["`+apitest.UserOf(t, c, "carol")+`"]}}`)
	c.Want(200, `{"data":[]}`, "carol", "GET "+records, "")
	if r := c.Want(412, "", "carol", "PUT "+records+"/r1", "{}", "if-none-match", "*"); strings.Contains(string(r.Body), "existing") {
		t.Errorf("a creator reads what exists: %s", r.Body)
	}
	c.Want(403, "", "carol", "GET "+records+"/r1", "")
}

func TestPagesVisitEachRecordOnce(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(7)
	for _, query := range []string{"?_limit=2", "?_limit=3&_sort=n", "?_limit=2&_sort=-n", "?_limit=4&_sort=last_modified", "?_limit=2&id=r3", "?_limit=2&in_id=r1,r2,r5"} {
		var seen []string
		for line := "GET " + records + query; line != ""; {
			r := c.Want(200, "", "alice", line, "")
			if s := apitest.IDs(t, r.Body); s != "" {
				seen = append(seen, s)
			}
			next := r.Get("Next-Page")
			line = ""
			if next != "" {
				line = "GET " + strings.TrimPrefix(next, "http://example.org/v1")
			}
		}
		want := map[string]string{"?_limit=2": "r7 r6 r5 r4 r3 r2 r1", "?_limit=3&_sort=n": "r1 r2 r3 r4 r5 r6 r7", "?_limit=2&_sort=-n": "r7 r6 r5 r4 r3 r2 r1",
			"?_limit=4&_sort=last_modified": "r1 r2 r3 r4 r5 r6 r7", "?_limit=2&id=r3": "r3", "?_limit=2&in_id=r1,r2,r5": "r5 r2 r1"}[query]
		if got := strings.Join(seen, " "); got != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
	if r := c.Do("alice", "HEAD "+records+"?min_n=3&_limit=1", ""); r.Get("Total-Objects") != "5" || r.Get("Next-Page") != "" {
		t.Errorf("HEAD: %v", r.Header)
	}
	if r := c.Do("alice", "HEAD "+records, ""); r.Get("Total-Records") != "7" {
		t.Errorf("HEAD: %v", r.Header)
	}
}

// kinto.js keeps the ETag of the last page for its next _since. If that were the newest one, it would
// never see a record that was written while it read the pages.
func TestPagesHaveTheETagOfTheFirst(t *testing.T) {
	for _, query := range []string{"?_limit=2", "?_limit=2&_sort=n"} { // streamed, and sorted
		c, _ := apitest.New(t, nil)
		c.WithRecords(5)
		page := c.Want(200, "", "alice", "GET "+records+query, "")
		first := page.Get("ETag")
		for n := 6; page.Get("Next-Page") != ""; n++ {
			c.Want(201, "", "alice", fmt.Sprintf("PUT %s/late%d", records, n), fmt.Sprintf(`{"data":{"n":%d}}`, n-10))
			page = c.Want(200, "", "alice", "GET "+strings.TrimPrefix(page.Get("Next-Page"), "http://example.org/v1"), "")
			if page.Get("ETag") != first || page.Get("Last-Modified") == "" {
				t.Errorf("%s: a page has the ETag %s, and the first one has %s", query, page.Get("ETag"), first)
			}
		}
		missed := c.Want(200, "", "alice", "GET "+records+"?_sort=last_modified&_since="+url.QueryEscape(first), "")
		if got := apitest.IDs(t, missed.Body); got != "late6 late7" {
			t.Errorf("%s: _since finds %q", query, got)
		}
	}
}

// For DELETE of a list, Kinto makes the token from a tombstone, and skips records if the list is
// sorted by another field. Here all records are deleted, and a token works once.
func TestDeleteByPages(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(5)
	first := c.Want(200, "", "alice", "DELETE "+records+"?_limit=2&_sort=n", "")
	next := "DELETE " + strings.TrimPrefix(first.Get("Next-Page"), "http://example.org/v1")
	second := c.Want(200, "", "alice", next, "")
	if got := apitest.IDs(t, first.Body) + " " + apitest.IDs(t, second.Body); got != "r1 r2 r3 r4" {
		t.Errorf("deleted %s", got)
	}
	c.Want(400, "_token was already used or has expired.", "alice", next, "")
	c.Want(200, "", "alice", "DELETE "+records, "")
	c.Want(200, `{"data":[]}`, "alice", "GET "+records, "")
}

func TestBatch(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(1)
	r := c.Want(200, "", "alice", "POST /batch", `{"defaults":{"method":"PUT","body":{"data":{"q":1}}},"requests":[
		{"path":"`+records+`/a"},{"path":"/v1`+records+`/b?_=1","body":{"data":{"z":2}}},{"path":"/buckets/none/collections/x"},
		{"path":"`+records+`/a","method":"GET","body":{}},{"path":"`+records+`","method":"HEAD"},{"path":"`+records+`?_sort=id","method":"GET"}]}`)
	var out struct {
		Responses []struct {
			Path    string
			Status  int
			Headers map[string]string
			Body    json.RawMessage
		}
	}
	if err := json.Unmarshal(r.Body, &out); err != nil {
		t.Fatalf("%v: %s", err, r.Body)
	}
	var status []int
	for _, e := range out.Responses {
		status = append(status, e.Status)
	}
	if got := fmt.Sprint(status); got != "[201 201 403 200 200 200]" {
		t.Fatalf("statuses %s in %s", got, r.Body)
	}
	if e := out.Responses[1]; e.Path != "/v1"+records+"/b" || !strings.Contains(string(e.Body), `"z":2`) || !strings.Contains(string(e.Body), `"q":1`) {
		t.Errorf("defaults are merged without overriding: %s %s", e.Path, e.Body)
	}
	if out.Responses[3].Headers["ETag"] != out.Responses[0].Headers["ETag"] {
		t.Errorf("a batch sees its own writes at their times: %s", r.Body)
	}
	if e := out.Responses[4]; string(e.Body) != `""` || e.Headers["Total-Objects"] != "3" {
		t.Errorf("HEAD: %s %v", e.Body, e.Headers)
	}
	if got := apitest.IDs(t, out.Responses[5].Body); got != "a b r1" {
		t.Errorf("list inside the batch: %s", got)
	}
	c.Want(200, `"q":1`, "alice", "GET "+records+"/a", "")
}

func TestBatchAsTransaction(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(1)
	r := c.Want(412, `"status":424`, "alice", "POST /batch", `{"transaction":true,"requests":[{"method":"PUT","path":"`+records+`/a"},
		{"method":"PUT","path":"`+records+`/r1","headers":{"If-None-Match":"*"}},{"method":"PUT","path":"`+records+`/b"}]}`)
	if r.Get("Quinto-Failed-Request") != "1" || strings.Count(string(r.Body), `"status":424`) != 2 {
		t.Errorf("%v %s", r.Header, r.Body)
	}
	if got := apitest.IDs(t, c.Want(200, "", "alice", "GET "+records, "").Body); got != "r1" {
		t.Errorf("something of a failed transaction was done: %s", got)
	}
	c.Want(200, `"status":201`, "alice", "POST /batch", `{"transaction":true,"requests":[{"method":"PUT","path":"`+records+`/a"}]}`)
}

func TestHooksMayEditAndRefuse(t *testing.T) {
	var c *apitest.Client
	c, _ = apitest.New(t, nil, apitest.Hook(func(ch *plugins.Change) error {
		switch {
		case ch.Kind != "record":
			return nil
		case ch.Action == fsm.ActionDelete && ch.Old.Path.ID() == "r1":
			return &plugins.Error{Status: 403, Message: "r1 stays"}
		case ch.Action == fsm.ActionCreate && ch.Old == nil:
			ch.New.Data = []byte(`{"edited": true}`)
		case ch.Action == fsm.ActionUpdate:
			panic("boom")
		}
		return nil
	}))
	c.WithRecords(2)
	c.Want(200, `{"edited":true,"id":"r2"`, "alice", "GET "+records+"?id=r2", "")
	c.Want(403, `"errno":121,"error":"Forbidden","message":"r1 stays"`, "alice", "DELETE "+records+"/r1", "")
	c.Want(403, "r1 stays", "alice", "DELETE "+records, "")
	c.Want(500, `"errno":999`, "alice", "PUT "+records+"/r1", "{}")
	if r := c.Want(500, `"errno":999`, "alice", "POST /batch", `{"requests":[{"method":"PUT","path":"`+records+`/new"},{"method":"PUT","path":"`+records+`/r1"}]}`); r.Status == 500 {
		c.Want(404, "", "alice", "GET "+records+"/new", "") // a part that fails with a 5xx undoes the whole batch
	}
}

// Kinto's history fails if the answer to a patch is to be shorter than the object.
func TestHooksSeeAllOfAPatch(t *testing.T) {
	var seen string
	c, _ := apitest.New(t, nil, apitest.Hook(func(ch *plugins.Change) error {
		seen = string(ch.New.Data)
		return nil
	}))
	c.WithRecords(0)
	for _, behavior := range []string{"light", "diff"} {
		c.Want(201, "", "alice", "PUT "+records+"/"+behavior, `{"data":{"a":1,"b":2}}`)
		c.Want(200, `{"data":{`, "alice", "PATCH "+records+"/"+behavior, `{"data":{"a":3}}`, "response-behavior", behavior)
		if seen != `{"a":3,"b":2}` {
			t.Errorf("%s: the hook saw %s", behavior, seen)
		}
	}
}
