package resource

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pquerna/otp/totp"

	"quinto/api/auth/session"
	"quinto/api/protocol"
	"quinto/fsm"
	"quinto/plugins"
)

const (
	needsCode   = `"details":{"needs":"code"}`
	needsFactor = `"details":{"needs":"second-factor"}`
	someGrants  = `"grants":[{"uri":"/buckets/b","right":"read"}]`
)

// app is an authenticator of alice.
type app struct {
	*client
	node     *loneNode
	Secret   string
	Recovery []string `json:"recovery_codes"`
}

// newApp returns one that is not enrolled yet.
func newApp(t *testing.T, flags map[string]string) *app {
	n := newNode(t)
	policy := hashes{"alice": "1", "bob": "2"}
	return &app{client: &client{t, newServiceOf(t, n, Options{Config: testConfig(t, flags), Authenticators: []plugins.Authenticator{policy}})}, node: n}
}

func (a *app) read(answer *protocol.Response) {
	a.t.Helper()
	if err := json.Unmarshal(answer.Body, &struct{ Data *app }{a}); err != nil {
		a.t.Fatal(err)
	}
}

// code waits for the next code.
func (a *app) code() string {
	a.node.advance(session.CodeTime)
	code, _ := totp.GenerateCode(a.Secret, time.UnixMilli(int64(a.node.Now())))
	return code
}

func (a *app) confirmation() string {
	return fmt.Sprintf(`{"data":{"secret":%q,"code":%q}}`, a.Secret, a.code())
}

func (a *app) enrol() *app {
	a.t.Helper()
	a.read(a.want(201, "data:image/png", "alice", "POST /totp", ""))
	a.read(a.want(200, `"enabled":true`, "alice", "POST /totp/confirm", a.confirmation()))
	return a
}

func withCode(code string, more ...string) string {
	return `{"data":{` + strings.Join(append(more, `"code":"`+code+`"`), ",") + `}}`
}

func TestEnrolmentNeedsThePasswordAndEndsOtherSessions(t *testing.T) {
	a := newApp(t, nil)
	_, mine := a.signIn("alice")
	_, other := a.signIn("alice")
	key := a.token("alice", "POST /sessions", `{"data":{`+someGrants+`}}`)
	a.want(403, "sudo", "", "POST /totp", "", mine...)
	a.want(404, "", "alice", "POST /totp/confirm", withCode("123456"))
	a.read(a.want(201, "otpauth://totp/", "alice", "POST /totp", ""))
	a.want(200, `"enabled":false`, "alice", "GET /totp", "")
	a.want(400, "data.secret", "", "POST /totp/confirm", withCode(a.code()), other...)
	a.want(400, "data.code", "alice", "POST /totp/confirm", withCode("ü", `"secret":"`+a.Secret+`"`))
	a.want(200, "recovery_codes", "", "POST /totp/confirm", a.confirmation(), mine...)
	a.want(200, `"recovery_codes_left":10`, "", "GET /totp", "", mine...)
	a.want(401, "", "", "GET /totp", "", other...)
	a.want(401, "", "", "GET /buckets/b", "", key...)
}

func TestTheNameOfTheProjectDoesNotBreakTheURI(t *testing.T) {
	a := newApp(t, map[string]string{"project_name": "Tasks: A+B & Co"})
	for _, part := range []string{"totp/Tasks%20A%20B%20Co:alice?", `issuer=Tasks%20A%20B%20Co\u0026`} {
		a.want(201, part, "alice", "POST /totp", "")
	}
}

func TestThePasswordAloneGivesNothing(t *testing.T) {
	a := newApp(t, map[string]string{"quinto.passkey_origins": "https://example.org"})
	a.withRecords(1)
	w, v, _ := a.s.Watch(t.Context(), request("alice", "GET "+records, ""), "", 0)
	v.Close()
	a.enrol()
	for _, line := range []string{"GET /", "GET " + records, "PUT /buckets/c", "POST /sessions", "GET /sessions", "POST /stream-tickets",
		"DELETE /totp", "POST /totp", "POST /totp/recovery-codes", "POST /passkeys/begin"} {
		a.want(401, needsCode, "alice", line, "")
	}
	a.want(401, needsCode, "alice", "POST /sessions", `{"data":{`+someGrants+`}}`)
	parts := fmt.Sprintf(`{"defaults":{"headers":{"Authorization":%q}},"requests":[{"method":"POST","path":"/sessions","body":%s},{"method":"GET","path":%q}]}`,
		request("alice", "GET /", "").Header["authorization"], withCode(a.code()), records)
	if got := a.want(200, "", "", "POST /batch", parts).Body; strings.Count(string(got), needsCode) != 2 {
		t.Errorf("%s", got)
	}
	v, _ = a.node.View(t.Context(), fsm.Freshness{})
	defer v.Close()
	if !w.Revoked(v, "account:alice") {
		t.Error("a stream that the password has opened goes on")
	}
}

func TestACodeWorksOnce(t *testing.T) {
	a := newApp(t, nil).enrol()
	for _, code := range []string{a.code(), strings.ToLower(a.Recovery[0])} {
		by := a.token("alice", "POST /sessions", withCode(code))
		a.want(200, "account:alice", "", "GET /", "", by...)
		a.want(401, "used already", "alice", "POST /sessions", withCode(code))
	}
	a.want(400, "data.code", "bob", "POST /sessions", withCode(a.Recovery[1]))
}

func TestWrongCodesMakeTheNextOneWait(t *testing.T) {
	a := newApp(t, nil).enrol()
	for range session.FreeGuesses {
		a.want(401, needsCode, "alice", "POST /sessions", withCode("wrong"))
	}
	a.want(429, "recovery code", "alice", "POST /sessions", withCode("wrong"))
	a.node.advance(session.CodeTime)
	a.want(401, needsCode, "alice", "POST /sessions", withCode("wrong"))
	a.want(429, "", "alice", "POST /sessions", withCode(a.code()))
	a.token("alice", "POST /sessions", withCode(a.Recovery[0]))
	a.token("alice", "POST /sessions", withCode(a.code()))
}

func TestOnlyASudoSessionStandsForThePassword(t *testing.T) {
	a := newApp(t, nil).enrol()
	by := a.token("alice", "POST /sessions", withCode(a.code()))
	a.want(403, "sudo", "", "DELETE /totp", "", by...)
	a.want(403, "", "", "POST /sessions", `{"data":{"sudo":true}}`, by...)
	by = a.token("alice", "POST /sessions", withCode(a.code(), `"sudo":true`))
	old := a.Recovery[0]
	a.read(a.want(200, "", "", "POST /totp/recovery-codes", "", by...))
	a.want(401, "", "alice", "POST /sessions", withCode(old))
	a.want(409, "", "", "POST /totp", "", by...)
	a.want(200, "", "", "PATCH /sessions/current", "{}", by...)
	a.node.advance(session.FreshTime)
	a.want(401, "", "", "DELETE /totp", "", by...)
	a.want(200, "", "", "DELETE /totp", "", a.token("alice", "POST /sessions", withCode(a.Recovery[0], `"sudo":true`))...)
	a.want(200, `"enabled":false`, "alice", "GET /totp", "")
}

func TestAPasskeyFromASessionDoesNotStandForThePassword(t *testing.T) {
	d, _ := newDevice(t, hashes{"alice": "1"})
	sudo := func() string { return strings.Replace(d.ceremony("sign-in"), `"name"`, `"sudo":true,"name"`, 1) }
	d.want(403, "without the password", "", finish, sudo())
	d.want(200, "", "alice", "DELETE /passkeys/"+ids(t, d.do("alice", "GET /passkeys", "").Body), "")
	d.want(201, "", "alice", finish, d.ceremony("register", "authorization", request("alice", "GET /", "").Header["authorization"]))
	d.want(201, "", "", "POST /totp", "", d.token("", finish, sudo())...)
}

func TestOnlyAPasskeyFromAfterTheCodesCountsForAnAdministrator(t *testing.T) {
	accounts := hashes{"alice": "1"}
	d, _ := newDevice(t, accounts)
	plain := d.s
	cfg := testConfig(t, map[string]string{"quinto.passkey_origins": "https://example.org", "quinto.admin_second_factor": "true", "quinto.admin_principals": "account:alice"})
	guarded := newServiceOf(t, d.node, Options{Config: cfg, Authenticators: []plugins.Authenticator{accounts}})
	d.s = guarded
	d.want(401, needsFactor, "", finish, d.ceremony("sign-in"))
	d.s = plain
	a := (&app{client: d.client, node: d.node}).enrol()
	d.want(401, "not accepted", "", finish, d.ceremony("sign-in"))
	d.s = guarded
	by := a.token("alice", "POST /sessions", withCode(a.code()))
	d.want(201, "", "", finish, d.ceremony("register", by...), by...)
	d.want(200, "account:alice", "", "GET /", "", d.token("", finish, d.ceremony("sign-in"))...)
}

func TestNoSecretOfTheSecondFactorIsStored(t *testing.T) {
	a := newApp(t, nil)
	a.read(a.want(201, "", "alice", "POST /totp", "", "idempotency-key", "1"))
	kept := string(a.want(201, "", "alice", "POST /totp", "", "idempotency-key", "1").Body)
	_, by := a.signIn("alice")
	by, body := append(by, "idempotency-key", "2"), a.confirmation()
	a.read(a.want(200, "", "", "POST /totp/confirm", body, by...))
	kept += string(a.want(200, "", "", "POST /totp/confirm", body, by...).Body)
	v, _ := a.node.View(t.Context(), fsm.Freshness{})
	defer v.Close()
	var failed error
	err := v.Lists(func(list fsm.Path, _ fsm.ListInfo) bool {
		failed = v.Scan(list, fsm.ScanOptions{}, func(o *fsm.Object) bool { kept += string(o.Data); return true })
		return failed == nil
	})
	for _, secret := range []string{a.Secret, a.Recovery[0], strings.ReplaceAll(a.Recovery[0], "-", "")} {
		if strings.Contains(kept, secret) || errors.Join(err, failed) != nil {
			t.Errorf("%s is in %s: %v", secret, kept, errors.Join(err, failed))
		}
	}
}

func TestAdministratorsNeedASecondFactor(t *testing.T) {
	const admins = "/buckets/b/groups/admins"
	a := newApp(t, nil)
	a.withRecords(1)
	a.want(201, "", "alice", "PUT "+admins, "")
	cfg := testConfig(t, map[string]string{"quinto.admin_second_factor": "true", "record_read_principals": admins, "bucket_create_principals": "account:alice"})
	a.s = newServiceOf(t, a.node, Options{Config: cfg, Authenticators: []plugins.Authenticator{hashes{"alice": "1", "bob": "2"}}})
	_, old := a.signIn("bob")
	key := a.token("bob", "POST /sessions", `{"data":{`+someGrants+`}}`)
	feed, v, _ := a.s.Watch(t.Context(), request("bob", "GET /changes", ""), "", 0)
	v.Close()
	strong := a.enrol().token("alice", "POST /sessions", withCode(a.code()))
	a.want(200, "", "", "PATCH "+admins, `{"data":{"members":["account:alice","account:bob"]}}`, strong...)

	for _, line := range []string{"GET /", "GET " + records + "/r1", "POST /sessions", "POST /totp"} {
		a.want(401, needsFactor, "bob", line, "")
	}
	a.want(401, "", "", "GET "+records+"/r1", "", old...)
	a.want(401, "", "", "GET "+records+"/r1", "", key...)
	v, _ = a.node.View(t.Context(), fsm.Freshness{})
	defer v.Close()
	if refusal, _ := feed.Recheck(t.Context(), v); refusal == nil {
		t.Error("a feed that the password has opened gets the rights")
	}
	a.want(200, "", "", "GET "+records+"/r1", "", a.token("", "POST /sessions", `{"data":{`+someGrants+`}}`, strong...)...)

	account, state := fsm.Op{Type: fsm.OpPut, Path: "/accounts/bob", Data: []byte(`{"password":"2"}`)}, fsm.NewOverlay(v, a.node.Now())
	state.Stage(account)
	link, op, _ := session.Link("account:bob", a.node.Now(), state)
	if _, err := a.node.Propose(t.Context(), fsm.Txn{Ops: []fsm.Op{account, op}}); err != nil {
		t.Fatal(err)
	}
	by := a.token("", "POST /sessions", "", bearer(link)...)
	a.read(a.want(201, "", "", "POST /totp", "", by...))
	a.want(200, "", "", "POST /totp/confirm", a.confirmation(), by...)
	a.want(200, "", "", "GET "+records+"/r1", "", a.token("bob", "POST /sessions", withCode(a.code()))...)
}
