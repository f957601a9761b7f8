package resource

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"quinto/api/protocol"
)

// search returns the paths of the records that a user finds.
func (c *client) search(user, words string) string {
	c.t.Helper()
	s, refusal := c.s.Search(context.Background(), request(user, "GET /__search__?q="+words, ""))
	if refusal != nil {
		return fmt.Sprint(refusal.Status)
	}
	defer s.Close()
	var all []string
	_, err := s.Run(context.Background(), func() bool { return false }, func(b []byte) {
		var hit struct{ URI string }
		if err := json.Unmarshal(b, &hit); err != nil {
			c.t.Error(err)
		}
		all = append(all, strings.TrimPrefix(hit.URI, "/buckets/"))
	})
	if err != nil {
		c.t.Error(err)
	}
	return strings.Join(all, " ")
}

// TestSearch shares records in the ways that users do. Package search compares random trees.
func TestSearch(t *testing.T) {
	c, _ := newClient(t, nil)
	c.withRecords(2)
	bob := userOf(t, c, "bob")
	c.want(200, "", "alice", "PATCH "+records+"/r1", `{"data":{"to":"Köln"}}`)
	c.want(200, "", "alice", "PATCH "+records+"/r2", `{"data":{"to":"Koln"}}`)
	check := func(user, want string) {
		t.Helper()
		if got := c.search(user, "KOLN"); got != want {
			t.Errorf("%q finds %q, want %q", user, got, want)
		}
	}
	const r1, r2 = "b/collections/c/records/r1", "b/collections/c/records/r2"
	check("alice", r2+" "+r1)
	check("bob", "")
	check("", "")
	c.want(200, "", "alice", "PATCH "+records+"/r1", fmt.Sprintf(`{"permissions":{"read":[%q]}}`, bob))
	check("bob", r1)
	c.want(201, "", "alice", "PUT /buckets/b/groups/g", fmt.Sprintf(`{"data":{"members":[%q]}}`, bob))
	c.want(200, "", "alice", "PATCH /buckets/b/collections/c", `{"permissions":{"read":["/buckets/b/groups/g"]}}`)
	check("bob", r1+" "+r2)
	c.want(200, "", "alice", "DELETE /buckets/b/groups/g", "")
	c.want(200, "", "alice", "DELETE "+records+"/r1", "")
	check("bob", "")
	check("alice", r2)
}

func TestSearchRefuses(t *testing.T) {
	c, _ := newClient(t, nil)
	for query, want := range map[string]int{"": 400, "q=": 400, "q=%CC%81": 400, "q=a&_token=x": 400, "q=a&_limit=x": 400,
		"q=" + strings.Repeat("a", 501): 400, "q=a&_consistency=x": 400, "q=%ff": 400, "q=a&bucket=b": 400} {
		r := &protocol.Request{Method: "GET", Path: "/__search__", Query: query, Header: protocol.Header{}}
		if s, refusal := c.s.Search(context.Background(), r); refusal == nil || refusal.Status != want {
			t.Errorf("%s: %v", query, refusal)
			if s != nil {
				s.Close()
			}
		}
	}
}
