package session_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"quinto/api/auth/session"
	"quinto/api/internal/apitest"
	"quinto/api/protocol"
	"quinto/fsm"
	"quinto/plugins"
)

func TestSessions(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(1)
	mine := "GET " + records + "/r1"
	id, first := c.SignIn("alice", "user-agent", "curl/8")
	other, second := c.SignIn("alice")
	for _, by := range [][]string{first, second} {
		c.Want(200, `"n":1`, "", mine, "", by...)
	}
	// The user of the session can do what the user can.
	c.Want(200, "", "", "PATCH "+records+"/r1", `{"data":{"m":2}}`, first...)
	if got := c.Want(200, `"agent":"curl/8"`, "", "GET /sessions", "", first...); strings.Count(string(got.Body), `"id"`) != 2 || strings.Count(string(got.Body), `"current":true`) != 1 {
		t.Errorf("%s", got.Body)
	}
	// Others can neither see nor end it, and a session can open no other.
	c.Want(200, `{"data":[]}`, "bob", "GET /sessions", "")
	c.Want(404, "", "bob", "DELETE /sessions/"+id, "")
	c.Want(403, "cannot open another", "", "POST /sessions", "", first...)

	c.Want(200, "", "", "DELETE /sessions/"+other, "", first...)
	c.Want(401, "", "", mine, "", second...)
	_, third := c.SignIn("alice")
	c.Want(200, id, "", "DELETE /sessions", "", third...)
	c.Want(401, "", "", mine, "", first...)
	c.Want(200, "", "", "DELETE /sessions/current", "", third...)
	c.Want(401, "", "", mine, "", third...)
	c.Want(401, "", "", "PATCH /sessions/current", "{}", third...)
	c.Want(404, "", "alice", "DELETE /sessions/current", "")
}

// Whoever reads the data, a log of answers, or a part of a token cannot use a session.
func TestSessionTokensAreSecret(t *testing.T) {
	c, n := apitest.New(t, nil)
	c.WithRecords(1)
	_, by := c.SignIn("alice", "idempotency-key", "k")
	token := strings.TrimPrefix(by[1], "Bearer ")
	if again := c.Want(201, `"user"`, "alice", "POST /sessions", "", "idempotency-key", "k"); strings.Contains(string(again.Body), "token") {
		t.Errorf("a repeated request gets the token: %s", again.Body)
	}
	if part := c.Want(200, `"status":201`, "alice", "POST /batch", `{"requests":[{"method":"POST","path":"/sessions"}]}`); strings.Contains(string(part.Body), "qs_") {
		t.Errorf("%s", part.Body)
	}
	v, err := n.View(t.Context(), fsm.Freshness{})
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()
	err = v.Lists(func(list fsm.Path, _ fsm.ListInfo) bool {
		return v.Scan(list, fsm.ScanOptions{}, func(o *fsm.Object) bool {
			if strings.Contains(string(o.Data), token[len(token)-20:]) {
				t.Errorf("%s has the token", o.Path)
			}
			return true
		}) == nil
	})
	if err != nil {
		t.Error(err)
	}
	for _, wrong := range []string{token[:len(token)-1], token + "A", token[:40] + strings.Repeat("A", len(token)-40), "qs_", "qs_!", "qs_" + strings.Repeat("A", 10_000)} {
		c.Want(401, "", "", "GET "+records+"/r1", "", apitest.Bearer(wrong)...)
		c.Want(401, "", "", "POST /sessions", "", apitest.Bearer(wrong)...)
	}
}

func TestSessionsEndByTime(t *testing.T) {
	c, n := apitest.New(t, map[string]string{"quinto.admin_session_minutes": "60"})
	c.WithRecords(1)
	mine := "GET " + records + "/r1"
	minutes := func(m int64) { n.Advance(time.Duration(m) * time.Minute) }
	idle := c.Token("alice", "POST /sessions?short=true", "")
	minutes(59)
	c.Want(200, "", "", mine, "", idle...)
	minutes(2)
	c.Want(401, "", "", mine, "", idle...)
	c.Want(401, "", "", "PATCH /sessions/current", "{}", idle...)
	c.Want(200, `{"data":[]}`, "alice", "GET /sessions", "")

	used := c.Token("alice", "POST /sessions?short=true", "")
	for range 9 {
		minutes(50)
		c.Want(200, "", "", "PATCH /sessions/current", "{}", used...)
	}
	minutes(29)
	c.Want(200, "", "", mine, "", used...)
	minutes(2) // 8 h after the start
	c.Want(401, "", "", mine, "", used...)

	// The next session of anybody removes the rows of old ones.
	minutes(int64(session.Lifetime / time.Minute))
	c.SignIn("bob")
	if got := rows(t, n, "/sessions/"); got != 2 { // of bob: the session, and its line in the list of all
		t.Errorf("%d rows", got)
	}
}

// rows counts the objects in lists whose path has this beginning.
func rows(t *testing.T, n *apitest.Node, start string) (count int64) {
	t.Helper()
	v, err := n.View(t.Context(), fsm.Freshness{})
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()
	if err := v.Lists(func(list fsm.Path, l fsm.ListInfo) bool {
		if strings.HasPrefix(string(list), start) {
			count += l.Count
		}
		return true
	}); err != nil {
		t.Fatal(err)
	}
	return count
}

func TestSessionsOfAUserAreLimited(t *testing.T) {
	c, _ := apitest.New(t, nil)
	c.WithRecords(1)
	mine := "GET " + records + "/r1"
	_, first := c.SignIn("alice")
	_, renewed := c.SignIn("alice")
	for i := range session.PerUser - 1 {
		if i == session.PerUser/2 {
			c.Want(200, "", "", "PATCH /sessions/current", "{}", renewed...)
		}
		c.SignIn("alice")
	}
	c.Want(401, "", "", mine, "", first...)
	c.Want(200, "", "", mine, "", renewed...)
}

func TestBadSessionRequests(t *testing.T) {
	c, _ := apitest.New(t, nil)
	_, by := c.SignIn("alice")
	c.Want(401, "", "", "POST /sessions", "")
	c.Want(401, "", "", "GET /sessions", "")
	c.Want(401, "", "", "DELETE /sessions", "")
	c.Want(400, "a JSON object", "alice", "POST /sessions", `{"data":{"scopes":[]}}`)
	c.Want(400, "a JSON object", "alice", "POST /sessions", `[`)
	c.Want(400, "data.name", "alice", "POST /sessions", `{"data":{"name":"`+strings.Repeat("é", 101)+`"}}`)
	c.Want(201, "", "alice", "POST /sessions", `{"data":{"name":"`+strings.Repeat("é", 100)+`"}}`)
	for _, id := range []string{"%2e%2e", "0123456789abcdef", "all", strings.Repeat("a", 5000)} {
		c.Want(404, "", "", "DELETE /sessions/"+id, "", by...)
	}
	c.Want(404, "", "alice", "PATCH /sessions/current", "{}")
	c.Want(405, "", "alice", "PUT /sessions", "{}")
}

// A link opens one session, and nothing else.
func TestLinkOpensOneSession(t *testing.T) {
	c, n := apitest.New(t, nil)
	link := func() []string {
		v, err := n.View(t.Context(), fsm.Freshness{})
		if err != nil {
			t.Fatal(err)
		}
		defer v.Close()
		token, op, err := session.Link(plugins.LocalAdministrator, n.Now(), v)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := n.Propose(t.Context(), fsm.Txn{Now: n.Now(), Ops: []fsm.Op{op}}); err != nil {
			t.Fatal(err)
		}
		return apitest.Bearer(token)
	}
	one := link()
	c.Want(401, "", "", "GET /sessions", "", one...)
	c.Want(401, "", "", "PATCH /sessions/current", "{}", one...)
	_, by := c.SignIn("", one...)
	c.Want(200, `"id":"quinto:admin"`, "", "GET /", "", by...)
	c.Want(401, "", "", "POST /sessions", "", one...)
	late := link()
	n.Advance(session.LinkTime)
	c.Want(401, "", "", "POST /sessions", "", late...)
}

// A stream ends together with the session that opened it, also if a ticket stands between them.
func TestWatchesEndWithTheirSession(t *testing.T) {
	c, n := apitest.New(t, nil)
	c.WithRecords(1)
	id, by := c.SignIn("alice")
	var ticket struct{ Ticket string }
	if err := json.Unmarshal(c.Want(201, "", "", "POST /stream-tickets", "", by...).Body, &ticket); err != nil {
		t.Fatal(err)
	}
	r := apitest.Request("", "GET "+records, "")
	owner, refusal := c.Service.ClaimTicket(t.Context(), r, ticket.Ticket)
	if refusal != nil {
		t.Fatalf("%s", refusal.Body)
	}
	lasts := func(want bool, r *protocol.Request, owner string) {
		t.Helper()
		w, v, refusal := c.Service.Watch(t.Context(), r, owner, 0)
		if refusal != nil {
			t.Fatalf("%s", refusal.Body)
		}
		v.Close()
		if want {
			return
		}
		c.Want(200, "", "alice", "DELETE /sessions/"+id, "")
		now, err := n.View(t.Context(), fsm.Freshness{})
		if err != nil {
			t.Fatal(err)
		}
		defer now.Close()
		if same, err := w.Reauthenticate(t.Context(), now, w.User()); same || err != nil || !w.HasSession() {
			t.Errorf("%v, %v, %v", same, err, w.HasSession())
		}
	}
	lasts(true, r, owner)
	lasts(false, r, owner)
	id, by = c.SignIn("alice")
	lasts(false, apitest.Request("", "GET "+records, "", by...), "")
}

// Sessions also work on a read-only server.
func TestSessionsOfAReadOnlyServer(t *testing.T) {
	c, _ := apitest.New(t, map[string]string{"readonly": "true"})
	_, by := c.SignIn("alice")
	c.Want(200, "", "", "DELETE /sessions/current", "", by...)
	c.Want(405, "", "alice", "PUT /buckets/b", "")
}
