package integration_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"
)

// socket is a client of /v1/live.
type socket struct {
	t    *testing.T
	conn net.Conn
}

func dialLive(t *testing.T, url string, header http.Header) (socket, error) {
	conn, _, _, err := ws.Dialer{Header: ws.HandshakeHeaderHTTP(header)}.Dial(t.Context(), "ws"+strings.TrimPrefix(url, "http")+"live")
	if err == nil {
		t.Cleanup(func() { conn.Close() })
	}
	return socket{t, conn}, err
}

func (s socket) say(format string, values ...any) {
	s.t.Helper()
	if err := wsutil.WriteClientText(s.conn, fmt.Appendf(nil, format, values...)); err != nil {
		s.t.Fatal(err)
	}
}

// expect returns the next event that is not a heartbeat. Its data must contain a text.
func (s socket) expect(list int, name, part string) (e event) {
	s.t.Helper()
	s.conn.SetReadDeadline(time.Now().Add(time.Minute))
	var n int
	for e.Event = "heartbeat"; e.Event == "heartbeat"; {
		text, err := wsutil.ReadServerText(s.conn)
		if err != nil || json.Unmarshal(text, &[]any{&n, &e}) != nil {
			s.t.Fatalf("%s: %v", text, err)
		}
	}
	if n != list || e.Event != name || !strings.Contains(string(e.Data), part) {
		s.t.Fatalf("%d %s %s, want %d %s with %s", n, e.Event, e.Data, list, name, part)
	}
	return e
}

const recordsURI = "/buckets/b/collections/c/records"

func TestManyListsInOneWebSocket(t *testing.T) {
	url, records, _ := liveNode(t, "quinto.stream_users = true\nkinto.cors_origins = https://app.example.com\n")
	alice := hello(t, url, "alice")
	s, err := dialLive(t, url, http.Header{"Origin": {"https://app.example.com"}})
	if err != nil {
		t.Fatal(err)
	}
	s.say(`{"authorization":%q}`, as("alice"))
	s.say(`{"n":1,"get":"%s?done=true"}`, recordsURI)
	begun := s.expect(1, "start", `"resumed":false`)
	for target, code := range map[string]int{"/buckets/theirs": 403, "/buckets/b/collections/none/records": 404, "/sessions": 404,
		recordsURI + "?_limit=1": 400, recordsURI + "?%zz": 400, "buckets": 400, "/buckets/%ff": 400} {
		s.say(`{"n":2,"get":%q}`, target)
		s.expect(2, "refused", fmt.Sprint(`"code":`, code))
	}

	do(t, 201, "alice", "PUT", records+"/filtered", "")
	r, _ := http.NewRequest(http.MethodPut, records+"/mine", strings.NewReader(`{"data":{"done":true}}`))
	r.Header = http.Header{"Authorization": {as("alice")}, "Content-Type": {"application/json"}, "Idempotency-Key": {"k1"}}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	answer.Body.Close()
	sum := sha256.Sum256([]byte(alice + "\x00k1"))
	author := fmt.Sprintf(`},"request":"%x","by":%q}`, sum[:8], alice)
	s.expect(1, "change", author)

	s.say(`{"n":3,"get":"/v1%s?_snapshot=true&_since_revision=%s"}`, recordsURI, begun.ID)
	s.expect(3, "start", `"resumed":true`)
	s.expect(3, "change", `},"by":`)
	s.expect(3, "change", author)
	s.expect(3, "ready", `"count":0`)

	// A browser adds the password that it remembers to the handshake of any page.
	if s, err = dialLive(t, url, http.Header{"Authorization": {as("alice")}}); err != nil {
		t.Fatal(err)
	}
	s.say(`{"n":1,"get":%q}`, recordsURI)
	s.expect(1, "refused", `"code":401`)
	if _, err := dialLive(t, url, http.Header{"Origin": {"https://evil.example.com"}}); err == nil {
		t.Error("a socket for an origin that is not allowed")
	}
	do(t, 400, "", "GET", url+"live", "")
}

func TestListsOfAKeyKeepToItsGrantsAndEndWithIt(t *testing.T) {
	url, _, _ := liveNode(t, "")
	var key struct{ Data struct{ ID, Token string } }
	json.Unmarshal(do(t, 201, "alice", "POST", url+"sessions", `{"data":{"name":"k","grants":[{"uri":"/buckets/b/collections/c","right":"read"}]}}`), &key)
	s, err := dialLive(t, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	s.say(`{"authorization":"Bearer %s"}`, key.Data.Token)
	for _, target := range []string{"/buckets/b", "/changes"} {
		s.say(`{"n":1,"get":%q}`, target)
		s.expect(1, "refused", `"code":403`)
	}
	s.say(`{"n":2,"get":%q}`, recordsURI)
	s.expect(2, "start", "")
	if !testing.Short() { // credentials are checked every few seconds
		do(t, 200, "alice", "DELETE", url+"sessions/"+key.Data.ID, "")
		s.expect(2, "end", `"status":401`)
	}
}

func TestTicketForOneURI(t *testing.T) {
	url, records, _ := liveNode(t, "")
	ask := func(status int, user, uri string) string {
		t.Helper()
		var given struct{ Ticket string }
		json.Unmarshal(do(t, status, user, "POST", url+"stream-tickets", fmt.Sprintf(`{"uri":%q}`, uri)), &given)
		return given.Ticket
	}
	ask(401, "", recordsURI)
	ask(403, "bob", recordsURI)
	ask(404, "alice", "/buckets/b/collections/none/records")
	ask(404, "alice", "/nothing")
	for _, uri := range []string{"", "buckets", "https://example.com/buckets", "/%ff", recordsURI + "?_limit=1"} {
		ask(400, "alice", uri)
	}
	do(t, 400, "alice", "POST", url+"stream-tickets", `{"url":"/buckets"}`)

	ticket := ask(201, "alice", recordsURI+"?done=true")
	bare, _, _ := strings.Cut(ticket, ".")
	for at, status := range map[string]int{url + "buckets/b?done=true&_ticket=" + ticket: 403, records + "?_ticket=" + ticket: 403, records + "?_ticket=" + bare: 401} {
		if s := listen(t, at, "", ""); s.status != status {
			t.Errorf("%s: %d, want %d", at, s.status, status)
		}
	}
	s := listen(t, records+"?_snapshot=true&done=true&_ticket="+ticket, "", "")
	s.next("start")
	s.next("ready")
	do(t, 201, "alice", "PUT", records+"/r", `{"data":{"done":true}}`)
	e, _ := s.next("change")
	if slices.ContainsFunc([]string{`"by"`, `"request"`}, func(name string) bool { return strings.Contains(string(e.Data), name) }) {
		t.Errorf("the author is shown: %s", e.Data)
	}
}
