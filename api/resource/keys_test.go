package resource

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"quinto/api/auth/session"
	"quinto/plugins"
)

const (
	day        = 24 * time.Hour
	collection = "/buckets/b/collections/c"
	notGranted = "no grant for that"
)

// token sends a request that opens a session, and returns the headers for that.
func (c *client) token(user, line, body string, headers ...string) []string {
	c.t.Helper()
	var made struct{ Data struct{ Token string } }
	json.Unmarshal(c.want(201, "qs_", user, line, body, headers...).Body, &made)
	return bearer(made.Data.Token)
}

func grant(uri, right string) string {
	return fmt.Sprintf(`{"data":{"grants":[{"uri":%q,"right":%q}]}}`, uri, right)
}

func TestLongAndShortSessions(t *testing.T) {
	c, n := newClient(t, nil)
	short := c.token("alice", "POST /sessions?short=true", "")
	hour := c.token("alice", "POST /sessions", fmt.Sprintf(`{"data":{"until":%d}}`, n.Now()+3600_000))
	key := c.token("alice", "POST /sessions", grant(collection, "read"))
	_, idle := c.signIn("alice")
	_, used := c.signIn("alice")
	renew := func(status int, all ...[]string) {
		t.Helper()
		c.signIn("bob") // removes what has ended, and nothing else
		for _, by := range all {
			c.want(status, "", "", "PATCH /sessions/current", "{}", by...)
		}
	}
	renew(200, short, hour)
	n.advance(time.Hour)
	renew(401, short, hour)
	for range 12 {
		n.advance(29 * day)
		renew(200, used)
	}
	renew(401, idle)
	renew(403, key)
	n.advance(18 * day)
	renew(401, used, key)
	n.advance(31 * day)
	if renew(0); rows(t, n, "/sessions/") != 2 {
		t.Errorf("%d rows", rows(t, n, "/sessions/"))
	}
}

func TestWhoGetsKeys(t *testing.T) {
	c, n := newClient(t, nil)
	c.withRecords(0)
	reads := grant(collection, "read")
	for _, body := range []string{`{"data":{"grants":[]}}`, `{"data":{"until":0}}`, `{"data":{"until":99999999999999}}`, grant(collection, "all"),
		grant("", "read"), grant("/buckets", "read"), grant("/accounts/alice", "read"), grant("/buckets/b/../..", "read")} {
		c.want(400, "data.", "alice", "POST /sessions", body)
	}
	c.want(403, "Sign in again", "", "POST /sessions", reads, c.token("alice", "POST /sessions?short=true", "")...)
	c.want(403, "cannot access", "", "GET "+records, "", c.token("bob", "POST /sessions", reads)...)
	_, by := c.signIn("alice")
	key := c.token("", "POST /sessions", reads, by...)
	n.advance(session.FreshTime)
	c.want(403, "Sign in again", "", "POST /sessions", reads, by...)
	for range session.PerUser - 1 {
		c.signIn("alice")
		c.token("alice", "POST /sessions", reads)
	}
	c.want(403, "Delete one first", "alice", "POST /sessions", reads)
	c.want(200, "", "alice", "DELETE /sessions", "")
	c.want(200, `"grants":[{"uri":"`+collection, "alice", "GET /sessions", "")
	c.want(200, "", "", "GET "+records, "", key...)
}

func TestAKeyGetsNoStoredAnswerFromOutsideItsGrants(t *testing.T) {
	c, _ := newClient(t, nil)
	c.withRecords(0)
	same := []string{"idempotency-key", "import-1"}
	batch := `{"requests":[{"method":"PUT","path":"` + records + `/r","body":{"data":{"password":"top secret"}}}]}`
	c.want(200, "top secret", "alice", "POST /batch", batch, same...)
	key := c.token("alice", "POST /sessions", grant("/buckets/blog", "write"))
	c.want(200, `"status":403`, "", "POST /batch", batch, append(key, same...)...)

	// Bodies are told apart, whatever words they have.
	same[1] = "import-2"
	c.want(201, "one", "alice", "POST "+records, `{"data":{"password":"one"}}`, same...)
	c.want(201, "one", "alice", "POST "+records, `{"data":{"password":"one"}}`, same...)
	c.want(400, "another request", "alice", "POST "+records, `{"data":{"password":"two"}}`, same...)
}

func TestTheStoredHashNeedsTheSecret(t *testing.T) {
	r := request("", "PUT /accounts/a", `{"data":{"password":"p"}}`, "idempotency-key", "1")
	under := func(secret string) string {
		return string((&Service{cfg: testConfig(t, map[string]string{"userid_hmac_secret": secret})}).requestHash(r))
	}
	if first, again := under("one"), under("one"); first != again || first == under("two") {
		t.Error("the hash does not follow the secret")
	}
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
	n := newNode(t)
	c := &client{t, newServiceOf(t, n, Options{Endpoints: plugin, Config: testConfig(t, map[string]string{"experimental_permissions_endpoint": "true"})})}
	c.withRecords(1)
	inside := []string{records + "/r1", records, collection}
	outside := []string{"/buckets", "/buckets/b", "/buckets/b/collections", collection + "2", collection + "2/records", "/buckets/b/groups",
		"/buckets/b/groups/g", "/permissions", "/sessions", "/sessions/current", "/__access__", "/__user_data__/x", "/plugin"}
	for _, right := range []string{"read", "write"} {
		key := c.token("alice", "POST /sessions", grant(collection, right))
		c.want(200, `"principals":[]`, "", "GET /", "", key...)
		if _, refusal := c.s.Search(t.Context(), request("", "GET /__search__?q=a", "", key...)); refusal == nil || refusal.Status != 403 {
			t.Errorf("search: %+v", refusal)
		}
		for i, path := range append(inside, outside...) {
			for _, method := range methods {
				r := request("", method+" "+path, "", key...)
				if c.s.Refuse(r) != nil {
					continue
				}
				want := i >= len(inside) || right == "read" && !r.Safe()
				if got := c.s.Do(t.Context(), r); strings.Contains(string(got.Body), notGranted) != want {
					t.Errorf("%s: %s %s: %s", right, method, path, got.Body)
				}
				if want && path != "/plugin" { // behind a part that is granted
					c.want(200, `"status":403`, "", "POST /batch", fmt.Sprintf(`{"requests":[{"path":"/"},{"method":%q,"path":%q}]}`, method, path), key...)
				}
			}
		}
	}
}

func TestKeysWithAliasesStreamsAndFiles(t *testing.T) {
	c := newUploader(t, nil, "quinto.attachments_access=record")
	const alias = "/buckets/default/collections/c"
	reader, writer := c.token("alice", "POST /sessions", grant("/buckets/default", "read")), c.token("alice", "POST /sessions", grant(alias, "write"))
	c.want(404, "", "", "GET "+alias, "", reader...)
	c.want(201, "", "", "PUT "+alias+"/records/r", "", writer...)
	c.want(403, notGranted, "", "GET "+alias+"2", "", writer...)
	bucket := regexp.MustCompile(`"id":"(.*?)"`).FindSubmatch(c.want(200, "", "", "GET /buckets/default", "", reader...).Body)[1]
	c.want(200, "", "", fmt.Sprintf("GET /buckets/%s/collections/c", bucket), "", writer...)

	for path, granted := range map[string]bool{alias + "/records": true, "/buckets/default": false, records: false, "/changes": false, "/buckets/b/changes": false} {
		var ticket struct{ Ticket string }
		json.Unmarshal(c.want(201, "", "", "POST /stream-tickets", "", writer...).Body, &ticket)
		owner, _ := c.s.ClaimTicket(t.Context(), request("", "GET "+path, ""), ticket.Ticket)
		for owner, headers := range map[string][]string{owner: nil, "": writer} {
			_, v, refusal := c.s.Watch(t.Context(), request("", "GET "+path, "", headers...), owner, 0)
			if refusal == nil {
				v.Close()
			}
			if (refusal == nil) != granted || !granted && refusal.Status != 403 {
				t.Errorf("%s by %q: %+v", path, owner, refusal)
			}
		}
	}

	reader = c.token("alice", "POST /sessions", grant(records+"/r", "read"))
	c.send(201, "", upload("", "r", "a.txt", 1, c.token("alice", "POST /sessions", grant(records+"/r", "write"))...))
	if _, refusal := c.s.CheckUpload(t.Context(), upload("", "r", "a.txt", 1, reader...)); refusal == nil || refusal.Status != 403 {
		t.Errorf("upload: %+v", refusal)
	}
	for granted, key := range map[bool][]string{true: reader, false: writer} {
		if _, refusal := c.s.FindFile(t.Context(), request("", "GET /attachments/a.txt", "", key...), "a.txt", false); (refusal == nil) != granted {
			t.Errorf("download: %+v", refusal)
		}
	}
}

func TestRateOfAUser(t *testing.T) {
	c, _ := newClient(t, map[string]string{"quinto.rate_user": "4/1000000"})
	c.withRecords(0)
	_, by := c.signIn("alice")
	c.want(200, "", "", "GET "+records, "", by...)
	c.want(429, `"errno":117`, "", "PUT "+records+"/r", "", by...)
	if _, _, refusal := c.s.Watch(t.Context(), request("alice", "GET "+records, ""), "", 0); refusal == nil || refusal.Get("RateLimit-Limit") != "4" {
		t.Errorf("%+v", refusal)
	}
	c.want(201, "", "bob", "PUT /buckets/bob", "")
}
