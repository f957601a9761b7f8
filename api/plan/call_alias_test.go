package plan_test

import (
	"context"
	"strings"
	"sync"
	"testing"

	"quinto/api/internal/apitest"
	"quinto/api/resource"
	"quinto/fsm"
	"quinto/plugins"
)

// mine makes /mine an alias of a bucket named after the user, with its collections.
type mine struct{}

func (mine) Covers(path string) bool { return path == "/mine" || strings.HasPrefix(path, "/mine/") }

func (mine) Claim(fsm.Path, string) plugins.Claim { return plugins.ClaimNone }

func (mine) Resolve(r *plugins.AliasRequest) (*plugins.AliasTarget, error) {
	bucket := fsm.Path("/buckets/of-" + r.UserID[len(r.UserID)-6:])
	rest := strings.TrimPrefix(r.Path, "/mine")
	t := &plugins.AliasTarget{Path: string(bucket) + rest, Ensure: []fsm.Path{bucket}, OldID: "mine", NewID: bucket.ID(), EmptyBody: []byte(`{"data":{}}`)}
	if tail, ok := strings.CutPrefix(rest, "/collections/"); ok {
		id, _, _ := strings.Cut(tail, "/")
		t.Ensure = append(t.Ensure, bucket.Child("collections").Child(id))
	}
	if rest == "/forbidden" {
		return nil, &plugins.Error{Status: 403, Message: "not this one"}
	}
	return t, nil
}

// asked records the questions to the hooks, and writes an object of its own.
type asked struct {
	mu    *sync.Mutex // several requests are decided at the same time
	paths *[]string
}

func (a asked) BeforeCommit(_ context.Context, c *plugins.Change) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	*a.paths = append(*a.paths, c.Action.String()+" "+c.Kind)
	c.Also(fsm.Op{Type: fsm.OpSetSetting, Name: "seen/" + c.Kind, Value: []byte("1")})
	return nil
}

func newAliased(t *testing.T, flags map[string]string) (*apitest.Client, *apitest.Node, *[]string) {
	n, paths := apitest.NewNode(t), &[]string{}
	return &apitest.Client{T: t, Service: apitest.NewServiceOf(t, n, resource.Options{Config: apitest.Config(t, flags), Aliases: []plugins.Alias{mine{}}, Hooks: []plugins.BeforeCommit{asked{new(sync.Mutex), paths}}})}, n, paths
}

// A read writes if it has to create something, and only then.
func TestAliasCreatesOnRead(t *testing.T) {
	c, n, hooks := newAliased(t, nil)
	c.Want(401, "", "", "GET /mine/collections/c/records", "")
	if n.Machine.Revision() != 0 {
		t.Fatal("nobody's access has written")
	}
	c.Want(200, `{"data":[]}`, "alice", "GET /mine/collections/c/records", "")
	if got := strings.Join(*hooks, ", "); got != "create bucket, create collection" {
		t.Errorf("hooks: %s", got)
	}
	v, err := n.View(t.Context(), fsm.Freshness{})
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()
	for _, name := range []string{"seen/bucket", "seen/collection"} {
		if value, _ := v.Setting(name); value == nil {
			t.Errorf("%s: what a hook wanted to write is not there", name)
		}
	}
	at := n.Machine.Applied()
	for _, line := range []string{"GET /mine/collections/c/records", "HEAD /mine/collections/c", "GET /mine"} {
		c.Want(200, "", "alice", line, "")
	}
	c.Want(200, `"path":"/v1/mine"`, "alice", "POST /batch", `{"requests":[{"path":"/mine"},{"path":"/mine/collections/c/records"}]}`)
	if n.Machine.Applied() != at {
		t.Error("a read that found everything has written")
	}
	c.Want(200, `{"data":[]}`, "alice", "GET /mine/collections/c/records?_consistency=session&_since=5", "")
}

// What an access has created stays if the request is then refused. An unknown path or method, an
// invalid id and a refusal create nothing.
func TestAliasAndRefusals(t *testing.T) {
	c, n, _ := newAliased(t, nil)
	for line, status := range map[string]int{"GET /mine/nowhere": 404, "PUT /mine/collections": 405, "GET /mine/collections/bad!": 400, "GET /mine/forbidden": 403} {
		c.Want(status, "", "alice", line, "")
		c.Want(200, `"status":`, "alice", "POST /batch", `{"requests":[{"method":"`+strings.Replace(line, " ", `","path":"`, 1)+`"}]}`)
	}
	if n.Machine.Revision() != 0 {
		t.Fatal("refused before anything was there, and written")
	}
	c.Want(404, `"resource_name":"record"`, "alice", "GET /mine/collections/c/records/none", "")
	c.Want(200, `"id":"c"`, "alice", "GET /mine/collections", "")
	c.Want(200, `"status":404`, "bob", "POST /batch", `{"requests":[{"path":"/mine/collections/c/records/none"},{"path":"/mine/collections"}]}`)
	c.Want(200, `"id":"c"`, "bob", "GET /mine/collections", "")
	at := n.Machine.Revision()
	c.Want(404, `"status":404`, "carol", "POST /batch", `{"transaction":true,"requests":[{"path":"/mine/collections/c/records/none"}]}`)
	if n.Machine.Revision() != at {
		t.Error("a transaction that failed has made something")
	}
}

// The id in the body has to be that of the path, and a missing body is an empty object.
func TestAliasBodies(t *testing.T) {
	c, _, _ := newAliased(t, nil)
	c.Want(200, `"a":1`, "alice", "PUT /mine", `{"data":{"id":"mine","a":1}}`)
	c.Want(400, "does not match", "alice", "PUT /mine", `{"data":{"id":"other"}}`)
	c.Want(200, `"a":1`, "alice", "PUT /mine", `{}`)
	if r := c.Want(200, "", "alice", "PUT /mine", ""); strings.Contains(string(r.Body), `"a":1`) {
		t.Errorf("no body kept the data: %s", r.Body)
	}
	c.Want(400, "Invalid JSON", "alice", "PUT /mine", `{"data":{"id":"mine"`)
	c.Want(400, "", "alice", "POST /mine/collections", `["mine"]`)
}

// If a request that created the bucket is repeated, it gets the same answer.
func TestAliasIsIdempotent(t *testing.T) {
	c, n, _ := newAliased(t, nil)
	first := c.Want(200, "", "alice", "GET /mine", "", "idempotency-key", "k")
	at := n.Machine.Revision()
	again := c.Want(200, string(first.Body), "alice", "GET /mine", "", "idempotency-key", "k")
	if n.Machine.Revision() != at || again.Get("ETag") != first.Get("ETag") {
		t.Errorf("revision %d after %d: %v", n.Machine.Revision(), at, again.Header)
	}
}

func TestAliasOfReadonly(t *testing.T) {
	c, _, _ := newAliased(t, map[string]string{"readonly": "true"})
	c.Want(405, "", "alice", "GET /mine", "")
	c.Want(401, "", "", "GET /mine", "")
}

// When many first requests arrive at once, they create one bucket.
func TestAliasTogether(t *testing.T) {
	c, n, _ := newAliased(t, nil)
	done := make(chan int)
	for range 8 {
		go func() { done <- c.Do("alice", "GET /mine/collections/c/records", "").Status }()
	}
	for range 8 {
		if status := <-done; status != 200 {
			t.Errorf("status %d", status)
		}
	}
	if r := n.Machine.Revision(); r > 6 { // the bucket, the collection and the timestamps of their lists
		t.Errorf("revision %d", r)
	}
}
