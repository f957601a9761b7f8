package session_test

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"quinto/api/auth/session"
	"quinto/api/internal/apitest"
	"quinto/api/resource"
	"quinto/plugins"
)

const (
	day        = 24 * time.Hour
	notGranted = "no grant for that"
)

func grant(uri, right string) string {
	return fmt.Sprintf(`{"data":{"grants":[{"uri":%q,"right":%q}]}}`, uri, right)
}

func TestLongAndShortSessions(t *testing.T) {
	c, n := apitest.New(t, nil)
	short := c.Token("alice", "POST /sessions?short=true", "")
	hour := c.Token("alice", "POST /sessions", fmt.Sprintf(`{"data":{"until":%d}}`, n.Now()+3600_000))
	key := c.Token("alice", "POST /sessions", grant(collection, "read"))
	_, idle := c.SignIn("alice")
	_, used := c.SignIn("alice")
	renew := func(status int, all ...[]string) {
		t.Helper()
		c.SignIn("bob") // removes what has ended, and nothing else
		for _, by := range all {
			c.Want(status, "", "", "PATCH /sessions/current", "{}", by...)
		}
	}
	renew(200, short, hour)
	n.Advance(time.Hour)
	renew(401, short, hour)
	for range 12 {
		n.Advance(29 * day)
		renew(200, used)
	}
	renew(401, idle)
	renew(403, key)
	n.Advance(18 * day)
	renew(401, used, key)
	n.Advance(31 * day)
	if renew(0); rows(t, n, "/sessions/") != 2 {
		t.Errorf("%d rows", rows(t, n, "/sessions/"))
	}
}

func TestWhoGetsKeys(t *testing.T) {
	c, n := apitest.New(t, nil)
	c.WithRecords(0)
	reads := grant(collection, "read")
	for _, body := range []string{`{"data":{"grants":[]}}`, `{"data":{"until":0}}`, `{"data":{"until":99999999999999}}`, grant(collection, "all"),
		grant("", "read"), grant("/buckets", "read"), grant("/accounts/alice", "read"), grant("/buckets/b/../..", "read")} {
		c.Want(400, "data.", "alice", "POST /sessions", body)
	}
	c.Want(403, "Sign in again", "", "POST /sessions", reads, c.Token("alice", "POST /sessions?short=true", "")...)
	c.Want(403, "cannot access", "", "GET "+records, "", c.Token("bob", "POST /sessions", reads)...)
	_, by := c.SignIn("alice")
	key := c.Token("", "POST /sessions", reads, by...)
	n.Advance(session.FreshTime)
	c.Want(403, "Sign in again", "", "POST /sessions", reads, by...)
	for range session.PerUser - 1 {
		c.SignIn("alice")
		c.Token("alice", "POST /sessions", reads)
	}
	c.Want(403, "Delete one first", "alice", "POST /sessions", reads)
	c.Want(200, "", "alice", "DELETE /sessions", "")
	c.Want(200, `"grants":[{"uri":"`+collection, "alice", "GET /sessions", "")
	c.Want(200, "", "", "GET "+records, "", key...)
}

func TestAKeyGetsNoStoredAnswerFromOutsideItsGrants(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(0)
	same := []string{"idempotency-key", "import-1"}
	batch := `{"requests":[{"method":"PUT","path":"` + records + `/r","body":{"data":{"password":"top secret"}}}]}`
	c.Want(200, "top secret", "alice", "POST /batch", batch, same...)
	key := c.Token("alice", "POST /sessions", grant("/buckets/blog", "write"))
	c.Want(200, `"status":403`, "", "POST /batch", batch, append(key, same...)...)

	// Bodies are told apart, whatever words they have.
	same[1] = "import-2"
	c.Want(201, "one", "alice", "POST "+records, `{"data":{"password":"one"}}`, same...)
	c.Want(201, "one", "alice", "POST "+records, `{"data":{"password":"one"}}`, same...)
	c.Want(400, "another request", "alice", "POST "+records, `{"data":{"password":"two"}}`, same...)
}

func TestKeysReachOnlyWhatIsGranted(t *testing.T) {
	methods := []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"}
	var plugin []plugins.Route
	for _, method := range methods[2:] {
		plugin = append(plugin, plugins.Route{Method: method, Path: "/plugin", Here: true,
			Handle: func(context.Context, *plugins.RouteRequest) *plugins.RouteResponse {
				panic("a key has reached a plugin")
			}})
	}
	n := apitest.NewNode(t)
	c := &apitest.Client{T: t, Service: apitest.NewServiceOf(t, n, resource.Options{Endpoints: plugin, Config: apitest.Config(t, map[string]string{"experimental_permissions_endpoint": "true"})})}
	c.WithRecords(1)
	inside := []string{records + "/r1", records, collection}
	outside := []string{"/buckets", "/buckets/b", "/buckets/b/collections", collection + "2", collection + "2/records", "/buckets/b/groups",
		"/buckets/b/groups/g", "/permissions", "/sessions", "/sessions/current", "/__access__", "/__user_data__/x", "/plugin"}
	for _, right := range []string{"read", "write"} {
		key := c.Token("alice", "POST /sessions", grant(collection, right))
		c.Want(200, `"principals":[]`, "", "GET /", "", key...)
		if _, refusal := c.Service.Search(t.Context(), apitest.Request("", "GET /__search__?q=a", "", key...)); refusal == nil || refusal.Status != 403 {
			t.Errorf("search: %+v", refusal)
		}
		for i, path := range append(inside, outside...) {
			for _, method := range methods {
				r := apitest.Request("", method+" "+path, "", key...)
				if c.Service.Refuse(r) != nil {
					continue
				}
				want := i >= len(inside) || right == "read" && !r.Safe()
				if got := c.Service.Do(t.Context(), r); strings.Contains(string(got.Body), notGranted) != want {
					t.Errorf("%s: %s %s: %s", right, method, path, got.Body)
				}
				if want && path != "/plugin" { // behind a part that is granted
					c.Want(200, `"status":403`, "", "POST /batch", fmt.Sprintf(`{"requests":[{"path":"/"},{"method":%q,"path":%q}]}`, method, path), key...)
				}
			}
		}
	}
}

func TestKeysWithAliasesStreamsAndFiles(t *testing.T) {
	c := apitest.NewUploader(t, nil, "quinto.attachments_access=record")
	const alias = "/buckets/default/collections/c"
	reader, writer := c.Token("alice", "POST /sessions", grant("/buckets/default", "read")), c.Token("alice", "POST /sessions", grant(alias, "write"))
	c.Want(404, "", "", "GET "+alias, "", reader...)
	c.Want(201, "", "", "PUT "+alias+"/records/r", "", writer...)
	c.Want(403, notGranted, "", "GET "+alias+"2", "", writer...)
	bucket := regexp.MustCompile(`"id":"(.*?)"`).FindSubmatch(c.Want(200, "", "", "GET /buckets/default", "", reader...).Body)[1]
	c.Want(200, "", "", fmt.Sprintf("GET /buckets/%s/collections/c", bucket), "", writer...)

	for path, granted := range map[string]bool{alias + "/records": true, "/buckets/default": false, records: false, "/changes": false, "/buckets/b/changes": false} {
		var ticket struct{ Ticket string }
		json.Unmarshal(c.Want(201, "", "", "POST /stream-tickets", "", writer...).Body, &ticket)
		owner, _ := c.Service.ClaimTicket(t.Context(), apitest.Request("", "GET "+path, ""), ticket.Ticket)
		for owner, headers := range map[string][]string{owner: nil, "": writer} {
			_, v, refusal := c.Service.Watch(t.Context(), apitest.Request("", "GET "+path, "", headers...), owner, 0)
			if refusal == nil {
				v.Close()
			}
			if (refusal == nil) != granted || !granted && refusal.Status != 403 {
				t.Errorf("%s by %q: %+v", path, owner, refusal)
			}
		}
	}

	reader = c.Token("alice", "POST /sessions", grant(records+"/r", "read"))
	c.Send(201, "", apitest.Upload("", "r", "a.txt", 1, c.Token("alice", "POST /sessions", grant(records+"/r", "write"))...))
	if _, refusal := c.Service.CheckUpload(t.Context(), apitest.Upload("", "r", "a.txt", 1, reader...)); refusal == nil || refusal.Status != 403 {
		t.Errorf("upload: %+v", refusal)
	}
	for granted, key := range map[bool][]string{true: reader, false: writer} {
		if _, refusal := c.Service.FindFile(t.Context(), apitest.Request("", "GET /attachments/a.txt", "", key...), "a.txt", false); (refusal == nil) != granted {
			t.Errorf("download: %+v", refusal)
		}
	}
}

func TestRateOfAUser(t *testing.T) {
	c, _ := apitest.New(t, map[string]string{"quinto.rate_user": "4/1000000"})
	c.WithRecords(0)
	_, by := c.SignIn("alice")
	c.Want(200, "", "", "GET "+records, "", by...)
	c.Want(429, `"errno":117`, "", "PUT "+records+"/r", "", by...)
	if _, _, refusal := c.Service.Watch(t.Context(), apitest.Request("alice", "GET "+records, ""), "", 0); refusal == nil || refusal.Get("RateLimit-Limit") != "4" {
		t.Errorf("%+v", refusal)
	}
	c.Want(201, "", "bob", "PUT /buckets/bob", "")
}
