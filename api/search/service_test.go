package search_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"quinto/api/internal/apitest"
	"quinto/api/protocol"
)

// TestSearch shares records in the ways that users do. Package search compares random trees.
func TestSearch(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(2)
	bob := apitest.UserOf(t, c, "bob")
	c.Want(200, "", "alice", "PATCH "+records+"/r1", `{"data":{"to":"Köln"}}`)
	c.Want(200, "", "alice", "PATCH "+records+"/r2", `{"data":{"to":"Koln"}}`)
	check := func(user, want string) {
		t.Helper()
		if got := c.Search(user, "KOLN"); got != want {
			t.Errorf("%q finds %q, want %q", user, got, want)
		}
	}
	const r1, r2 = "b/collections/c/records/r1", "b/collections/c/records/r2"
	check("alice", r2+" "+r1)
	check("bob", "")
	check("", "")
	c.Want(200, "", "alice", "PATCH "+records+"/r1", fmt.Sprintf(`{"permissions":{"read":[%q]}}`, bob))
	check("bob", r1)
	c.Want(201, "", "alice", "PUT /buckets/b/groups/g", fmt.Sprintf(`{"data":{"members":[%q]}}`, bob))
	c.Want(200, "", "alice", "PATCH /buckets/b/collections/c", `{"permissions":{"read":["/buckets/b/groups/g"]}}`)
	check("bob", r1+" "+r2)
	c.Want(200, "", "alice", "DELETE /buckets/b/groups/g", "")
	c.Want(200, "", "alice", "DELETE "+records+"/r1", "")
	check("bob", "")
	check("alice", r2)
}

func TestSearchRefuses(t *testing.T) {
	c, _ := apitest.New(t, nil)
	for query, want := range map[string]int{"": 400, "q=": 400, "q=%CC%81": 400, "q=a&_token=x": 400, "q=a&_limit=x": 400,
		"q=" + strings.Repeat("a", 501): 400, "q=a&_consistency=x": 400, "q=%ff": 400, "q=a&bucket=b": 400} {
		r := &protocol.Request{Method: "GET", Path: "/__search__", Query: query, Header: protocol.Header{}}
		if s, refusal := c.Service.Search(context.Background(), r); refusal == nil || refusal.Status != want {
			t.Errorf("%s: %v", query, refusal)
			if s != nil {
				s.Close()
			}
		}
	}
}
