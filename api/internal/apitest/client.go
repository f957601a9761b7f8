package apitest

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"quinto/api/protocol"
	"quinto/api/resource"
	"quinto/plugins"
)

// Client sends requests to a Service. Tests write them in a short form: "METHOD path[?query]", and
// "name: value" pairs for headers.
type Client struct {
	T       testing.TB
	Service *resource.Service
}

// New returns a client of a new Service on a new Node, with these settings.
func New(t testing.TB, flags map[string]string, hooks ...plugins.BeforeCommit) (*Client, *Node) {
	n := NewNode(t)
	return &Client{T: t, Service: NewService(t, n, flags, hooks...)}, n
}

// The collection that WithRecords creates, and its list.
const (
	Collection = "/buckets/b/collections/c"
	Records    = Collection + "/records"
)

// Request returns a request of a user, or of nobody. headers are pairs of a name and a value.
func Request(user, line, body string, headers ...string) *protocol.Request {
	method, target, _ := strings.Cut(line, " ")
	path, query, _ := strings.Cut(target, "?")
	decoded, err := url.PathUnescape(path)
	if err != nil {
		decoded = path
	}
	id := make([]byte, 16)
	_, _ = rand.Read(id)
	r := &protocol.Request{ID: id, Method: method, Path: decoded, Query: query, Header: protocol.Header{}, Body: []byte(body),
		Scheme: "http", Host: "example.org", Prefix: "/v1"}
	if user != "" {
		r.Header["authorization"] = "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"))
	}
	if body != "" {
		r.Header["content-type"] = "application/json"
	}
	for i := 0; i+1 < len(headers); i += 2 {
		r.Header[headers[i]] = headers[i+1]
	}
	return r
}

// Do sends a request.
func (c *Client) Do(user, line, body string, headers ...string) *protocol.Response {
	c.T.Helper()
	return c.Service.Do(context.Background(), Request(user, line, body, headers...))
}

// Want sends a request and fails the test unless the answer has this status and, if text is not "",
// this text in its body.
func (c *Client) Want(status int, text, user, line, body string, headers ...string) *protocol.Response {
	c.T.Helper()
	r := c.Do(user, line, body, headers...)
	if r.Status != status || !strings.Contains(string(r.Body), text) {
		c.T.Errorf("%s %s: got %d %s\nwant %d with %s", line, body, r.Status, r.Body, status, text)
	}
	return r
}

// WithRecords creates a bucket and a collection of alice, with the records r1 to rn. The field n of
// a record is its number.
func (c *Client) WithRecords(n int) {
	c.T.Helper()
	c.Want(201, "", "alice", "PUT /buckets/b", "")
	c.Want(201, "", "alice", "PUT /buckets/b/collections/c", "")
	for i := 1; i <= n; i++ {
		c.Want(201, "", "alice", fmt.Sprintf("PUT %s/r%d", Records, i), fmt.Sprintf(`{"data":{"n":%d}}`, i))
	}
}

// WithGroup creates a collection that the group g of the bucket may write.
func (c *Client) WithGroup(members string) {
	c.T.Helper()
	c.WithRecords(1)
	c.Want(201, "", "alice", "PUT /buckets/b/groups/g", `{"data":{"members":[`+members+`]}}`)
	c.Want(200, "", "alice", "PATCH /buckets/b/collections/c", `{"permissions":{"write":["/buckets/b/groups/g"]}}`)
}

// SignIn opens a session for a user, and returns its id and its headers.
func (c *Client) SignIn(user string, headers ...string) (id string, authorization []string) {
	c.T.Helper()
	var made struct {
		Data struct{ ID, Token, User string }
	}
	if err := json.Unmarshal(c.Want(201, "", user, "POST /sessions", "", headers...).Body, &made); err != nil || made.Data.Token == "" {
		c.T.Fatalf("%v: %+v", err, made)
	}
	return made.Data.ID, Bearer(made.Data.Token)
}

// Token sends a request that opens a session, and returns the headers for that.
func (c *Client) Token(user, line, body string, headers ...string) []string {
	c.T.Helper()
	var made struct{ Data struct{ Token string } }
	_ = json.Unmarshal(c.Want(201, "qs_", user, line, body, headers...).Body, &made) // Want has failed the test
	return Bearer(made.Data.Token)
}

// Search returns the paths of the records that a user finds.
func (c *Client) Search(user, words string) string {
	c.T.Helper()
	s, refusal := c.Service.Search(context.Background(), Request(user, "GET /__search__?q="+words, ""))
	if refusal != nil {
		return fmt.Sprint(refusal.Status)
	}
	defer s.Close()
	var all []string
	_, err := s.Run(context.Background(), func() bool { return false }, func(b []byte) {
		var hit struct{ URI string }
		if err := json.Unmarshal(b, &hit); err != nil {
			c.T.Error(err)
		}
		all = append(all, strings.TrimPrefix(hit.URI, "/buckets/"))
	})
	if err != nil {
		c.T.Error(err)
	}
	return strings.Join(all, " ")
}

// QuotedID returns the id of a user, quoted.
func (c *Client) QuotedID(user string) string {
	c.T.Helper()
	_, rest, _ := strings.Cut(string(c.Want(200, "", user, "GET /", "").Body), `"user":{"id":`)
	id, _, _ := strings.Cut(rest, ",")
	return id
}

// Bearer returns the header with a token.
func Bearer(token string) []string { return []string{"authorization", "Bearer " + token} }

// UserOf returns the id of a user.
func UserOf(t testing.TB, c *Client, user string) string {
	t.Helper()
	var hello struct {
		User struct{ ID string }
	}
	if err := json.Unmarshal(c.Want(200, "", user, "GET /", "").Body, &hello); err != nil {
		t.Fatal(err)
	}
	return hello.User.ID
}

// IDs returns the ids in the body of a list, separated by spaces.
func IDs(t testing.TB, body []byte) string {
	t.Helper()
	var list struct{ Data []struct{ ID string } }
	if err := json.Unmarshal(body, &list); err != nil {
		t.Fatalf("%v: %s", err, body)
	}
	out := make([]string, len(list.Data))
	for i := range list.Data {
		out[i] = list.Data[i].ID
	}
	return strings.Join(out, " ")
}

// Hook is a function as a hook.
type Hook func(c *plugins.Change) error

// BeforeCommit implements plugins.BeforeCommit.
func (h Hook) BeforeCommit(_ context.Context, c *plugins.Change) error { return h(c) }
