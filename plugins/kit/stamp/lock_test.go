package stamp_test

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"quinto/fsm/canon"
	"quinto/node"
	"quinto/plugins/kit/mailer/mailtest"
)

func TestALockHoldsForEachPolicy(t *testing.T) {
	w := start(t, nil, "")
	for _, own := range []string{w.newUser(account).own, w.token("a/b|c ü"), basic("no account", "x")} {
		id := w.who(own)
		lock, session := "__locks__/"+url.PathEscape(id), w.session(own, "")
		w.session(own, grants)
		if got := w.do(200, w.root, "PUT "+lock, "").body; !strings.Contains(got, `"sessions":1,"api_keys":1,"passkeys":0`) {
			t.Error(got)
		}
		w.do(200, w.root, "DELETE sessions?user="+url.QueryEscape(id), "") // it does not unlock
		w.do(401, own, "POST sessions", "")
		w.do(401, own, "GET "+news, "")
		if got := w.do(200, own, "POST batch", `{"requests":[{"method":"PUT","path":"/buckets/mine"}]}`).body; !strings.Contains(got, `"status":401`) {
			t.Error(got)
		}
		var locked []node.Lockout
		if w.command(node.CallLockedUsers, struct{}{}, &locked); len(locked) != 1 || locked[0].User != id || !strings.Contains(w.do(200, w.root, "GET __locks__", "").body, id) {
			t.Errorf("%s is not in %v", id, locked)
		}
		w.do(200, w.root, "DELETE "+lock, "")
		w.do(404, w.root, "DELETE "+lock, "")
		if w.who(own) != id || w.who(session) != "" || w.who(w.session(own, "")) != id {
			t.Errorf("%s cannot come back, or the old session can", id)
		}
	}
}

func TestOnlyAdministratorsLock(t *testing.T) {
	w := start(t, nil, "")
	ann, key := w.newUser(account), w.session(w.root, grants)
	for _, request := range []string{"GET __locks__", "PUT __locks__/account:root", "DELETE __locks__/account:root", "DELETE sessions?user=" + ann.id} {
		w.do(401, "", request, "")
		w.do(403, ann.own, request, "")
		w.do(403, key, request, "")
	}
	for request, status := range map[string]int{
		"PUT __locks__/account:root": 403, "PUT __locks__/account:nobody": 404, "PUT __locks__/account:a/b/c": 404, "PUT __locks__/other:ann": 404,
		"PUT __locks__/ann": 400, "PUT __locks__/": 400, "PUT __locks__/corp:a%0Ab": 400, "PUT __locks__/corp:" + strings.Repeat("a", 2000): 400,
		"DELETE sessions?user=": 400, "DELETE sessions?usr=" + ann.id: 400, "DELETE sessions?user=corp:a&user=corp:b": 400,
	} {
		w.do(status, w.root, request, "")
	}
	w.do(400, w.root, "PUT __locks__/"+ann.id, data(`"until":1`))
}

func TestNothingButUnlockUndoesALock(t *testing.T) {
	w := start(t, mailtest.Open(t), "")
	u, other := w.newUser(account), w.newUser(account)
	key := u.askToReset()
	w.do(200, w.root, "PUT __locks__/"+u.id, "")
	if got := w.do(0, key, "PATCH accounts/"+u.name, data(`"password":"the thief's own"`)); got.status == 200 {
		t.Error("a reset works")
	}
	w.do(200, "", "POST accounts/"+u.name+"/reset-password", "")
	if other.askToReset(); len(w.smtp.Find(u.address(), "#quinto=reset:")) != 1 {
		t.Error("a user who is locked out gets a key")
	}
	for _, e := range events {
		if e.name == byAdmin || e.name == byCommand || e.name == flushCache || e.name == deleted || e.name == erasure {
			if e.happens(u); w.who(u.own) == u.id {
				t.Errorf("%s undoes a lock", e.name)
			}
		}
	}
}

// The name can be a mailbox that the user has left, or the one through which the thief came.
func TestTheNameIsNoAddressAfterAnOperatorsPassword(t *testing.T) {
	w := start(t, mailtest.Open(t), "kinto.account_validation = true\n")
	for i, e := range events {
		if e.name != byAdmin && e.name != byCommand {
			continue
		}
		u := &user{world: w, kind: account, name: fmt.Sprint("old", i, "@example.net")}
		u.own = w.createUser(u.name, "the stolen password")
		w.do(200, u.own, u.askToConfirm(fmt.Sprint("new", i, "@example.net")), "")
		e.happens(u)
		w.do(200, "", "POST accounts/"+u.name+"/reset-password", "")
		if w.newUser(account).askToReset(); len(w.smtp.Find(u.name, "#quinto=reset:")) > 0 {
			t.Errorf("after a %s, the old mailbox gets a key", e.name)
		}
		err := node.Ask(t.Context(), w.socket, "create-user", map[string]string{"name": strings.ToUpper(u.name), "hash": "x"}, nil)
		if err == nil || !strings.Contains(err.Error(), u.name) {
			t.Errorf("create-user with other capitals: %v", err)
		}
	}
}

// The thief is an administrator, and keeps writing so that the lock conflicts.
func TestOneCommandEndsABreakIn(t *testing.T) {
	w := start(t, nil, "")
	stolen, page := w.session(w.root, ""), w.session(w.adminLink(), "")
	var thieves sync.WaitGroup
	for i := range 4 {
		thieves.Go(func() {
			for n, status := 0, 200; status == 200; n++ {
				got, err := w.send(stolen, "PATCH accounts/root", fmt.Sprintf(`{"data":{"n":"%d.%d"},"permissions":{"write":["system.Everyone"]}}`, i, n), "*/*")
				if err != nil {
					return
				}
				if status = got.StatusCode; status == http.StatusInternalServerError {
					t.Error("the thief gets a 500")
				}
				got.Body.Close()
			}
		})
	}
	for !strings.Contains(w.do(200, page, "GET accounts/root", "").body, "system.Everyone") {
		time.Sleep(time.Millisecond)
	}
	w.command(node.CallLockUser, node.LockRequest{User: "account:root"}, new(node.Ended))
	w.do(401, "", "PATCH accounts/root", data(`"password":"the thief's own"`))
	thieves.Wait()
	w.do(401, stolen, "DELETE __locks__/account:root", "")

	w.command(node.CallLockUser, node.LockRequest{User: "quinto:admin"}, new(node.Ended))
	w.do(401, page, "DELETE __locks__/account:root", "")
	if err := node.Ask(t.Context(), w.socket, node.CallLink, struct{}{}, new(node.Link)); err == nil || !strings.Contains(err.Error(), "unlock-user quinto:admin") {
		t.Errorf("a link while locked: %v", err)
	}
}

// Not even the change that follows the lock at once is shown.
func TestALockEndsEachKindOfStream(t *testing.T) {
	w := start(t, nil, "")
	for _, own := range []string{w.newUser(account).own, w.session(w.token("bob"), ""), basic("no account", "x")} {
		socket := func(path string) io.ReadWriter {
			dialer := ws.Dialer{Header: ws.HandshakeHeaderHTTP(http.Header{"Authorization": {own}})}
			conn, read, _, err := dialer.Dial(t.Context(), "ws"+strings.TrimPrefix(w.url, "http")+path)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { conn.Close() })
			conn.SetDeadline(time.Now().Add(time.Minute))
			if read == nil {
				return conn
			}
			return struct {
				io.Reader
				io.Writer
			}{read, conn}
		}
		events, single, live := w.stream(own, ""), socket(news), socket("live")
		wsutil.WriteClientText(live, fmt.Appendf(nil, `{"n":1,"get":"/v1/%s","authorization":%q}`, news, own))
		if !reaches(single, "start") || !reaches(live, "start") {
			t.Fatal("the sockets have not begun")
		}
		poll, next := make(chan bool), w.do(200, own, "GET changes", "").text("next")
		go func() {
			got, err := w.send(own, "GET changes?_wait=20&_since_revision="+next, "", "*/*")
			if err == nil {
				defer got.Body.Close()
			}
			poll <- err != nil || reaches(got.Body, "secret")
		}()
		time.Sleep(50 * time.Millisecond) // a poll that comes too late is refused, and shows nothing either
		w.do(200, w.root, "POST batch", `{"requests":[{"method":"PUT","path":"/__locks__/`+w.who(own)+`"},{"method":"POST","path":"/`+news+`","body":{"data":{"secret":1}}}]}`)
		for _, s := range []io.Reader{single, live} {
			var seen strings.Builder
			if !reaches(io.TeeReader(s, &seen), `"credentials"`) || strings.Contains(seen.String(), "secret") {
				t.Errorf("a socket has shown %q", seen.String())
			}
		}
		if events() || <-poll {
			t.Error("a stream or a poll goes on")
		}
	}
}

func TestAMailTellsOfNewCredentials(t *testing.T) {
	u := start(t, mailtest.Open(t), "").newUser(account)
	stolen := u.session(u.own, "")
	u.session(stolen, grants)
	u.passkey(stolen)
	u.smtp.Await(u.address(), "has created an API key")
	u.smtp.Await(u.address(), "has added a passkey")
}

func TestSessionsOfOpenIDUsersLastADay(t *testing.T) {
	w := start(t, nil, "")
	day := time.Now().Add(24 * time.Hour).UnixMilli()
	for _, body := range []string{"", grants} {
		until, _ := canon.Value(w.do(201, w.token("ann"), "POST sessions", body).body).GetPath("data", "until")
		if ms, _ := until.Float(); int64(ms) < day || int64(ms) > day+600_000 {
			t.Errorf("it lasts until %s", until)
		}
	}
	w.do(400, w.token("ann"), "POST sessions", data(fmt.Sprint(`"until":`, day+3600_000)))
}

func TestWritingAnAccountBackChangesNothing(t *testing.T) {
	w := start(t, nil, "")
	u := w.newUser(account)
	session, read := w.session(u.own, ""), w.do(200, u.own, "GET accounts/"+u.name, "")
	for _, method := range []string{"PUT", "PATCH"} {
		w.do(200, u.own, method+" accounts/"+u.name, strings.Replace(read.body, `"data":{`, `"data":{"by":"`+method+`",`, 1))
		if w.who(u.own) != u.id || w.who(session) != u.id {
			t.Errorf("%s has changed the password", method)
		}
	}
	u.createUser(u.name, "a new password")
	w.do(400, w.root, "PUT accounts/"+u.name, read.body)
	w.do(400, w.root, "PUT accounts/copy", data(`"password":"`+read.text("data.password")+`"`))
}
