package session_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pquerna/otp/totp"

	"quinto/api/auth/session"
	"quinto/api/internal/apitest"
	"quinto/api/protocol"
	"quinto/api/resource"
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
	*apitest.Client
	Node     *apitest.Node
	Secret   string
	Recovery []string `json:"recovery_codes"`
}

// newApp returns one that is not enrolled yet.
func newApp(t *testing.T, flags map[string]string) *app {
	n := apitest.NewNode(t)
	policy := hashes{"alice": "1", "bob": "2"}
	return &app{Client: &apitest.Client{T: t, Service: apitest.NewServiceOf(t, n, resource.Options{Config: apitest.Config(t, flags), Authenticators: []plugins.Authenticator{policy}})}, Node: n}
}

func (a *app) read(answer *protocol.Response) {
	a.T.Helper()
	if err := json.Unmarshal(answer.Body, &struct{ Data *app }{a}); err != nil {
		a.T.Fatal(err)
	}
}

// code waits for the next code.
func (a *app) code() string {
	a.Node.Advance(session.CodeTime)
	code, _ := totp.GenerateCode(a.Secret, time.UnixMilli(int64(a.Node.Now())))
	return code
}

func (a *app) confirmation() string {
	return fmt.Sprintf(`{"data":{"secret":%q,"code":%q}}`, a.Secret, a.code())
}

func (a *app) enrol() *app {
	a.T.Helper()
	a.read(a.Want(201, "data:image/png", "alice", "POST /totp", ""))
	a.read(a.Want(200, `"enabled":true`, "alice", "POST /totp/confirm", a.confirmation()))
	return a
}

func withCode(code string, more ...string) string {
	return `{"data":{` + strings.Join(append(more, `"code":"`+code+`"`), ",") + `}}`
}

func TestEnrolmentNeedsThePasswordAndEndsOtherSessions(t *testing.T) {
	a := newApp(t, nil)
	_, mine := a.SignIn("alice")
	_, other := a.SignIn("alice")
	key := a.Token("alice", "POST /sessions", `{"data":{`+someGrants+`}}`)
	a.Want(403, "sudo", "", "POST /totp", "", mine...)
	a.Want(404, "", "alice", "POST /totp/confirm", withCode("123456"))
	a.read(a.Want(201, "otpauth://totp/", "alice", "POST /totp", ""))
	a.Want(200, `"enabled":false`, "alice", "GET /totp", "")
	a.Want(400, "data.secret", "", "POST /totp/confirm", withCode(a.code()), other...)
	a.Want(400, "data.code", "alice", "POST /totp/confirm", withCode("ü", `"secret":"`+a.Secret+`"`))
	a.Want(200, "recovery_codes", "", "POST /totp/confirm", a.confirmation(), mine...)
	a.Want(200, `"recovery_codes_left":10`, "", "GET /totp", "", mine...)
	a.Want(401, "", "", "GET /totp", "", other...)
	a.Want(401, "", "", "GET /buckets/b", "", key...)
}

func TestTheNameOfTheProjectDoesNotBreakTheURI(t *testing.T) {
	a := newApp(t, map[string]string{"project_name": "Tasks: A+B & Co"})
	for _, part := range []string{"totp/Tasks%20A%20B%20Co:alice?", `issuer=Tasks%20A%20B%20Co\u0026`} {
		a.Want(201, part, "alice", "POST /totp", "")
	}
}

func TestThePasswordAloneGivesNothing(t *testing.T) {
	a := newApp(t, map[string]string{"quinto.passkey_origins": "https://example.org"})
	a.WithRecords(1)
	w, v, _ := a.Service.Watch(t.Context(), apitest.Request("alice", "GET "+records, ""), "", 0)
	v.Close()
	a.enrol()
	for _, line := range []string{"GET /", "GET " + records, "PUT /buckets/c", "POST /sessions", "GET /sessions", "POST /stream-tickets",
		"DELETE /totp", "POST /totp", "POST /totp/recovery-codes", "POST /passkeys/begin"} {
		a.Want(401, needsCode, "alice", line, "")
	}
	a.Want(401, needsCode, "alice", "POST /sessions", `{"data":{`+someGrants+`}}`)
	parts := fmt.Sprintf(`{"defaults":{"headers":{"Authorization":%q}},"requests":[{"method":"POST","path":"/sessions","body":%s},{"method":"GET","path":%q}]}`,
		apitest.Request("alice", "GET /", "").Header["authorization"], withCode(a.code()), records)
	if got := a.Want(200, "", "", "POST /batch", parts).Body; strings.Count(string(got), needsCode) != 2 {
		t.Errorf("%s", got)
	}
	v, _ = a.Node.View(t.Context(), fsm.Freshness{})
	defer v.Close()
	if !w.Revoked(v, "account:alice") {
		t.Error("a stream that the password has opened goes on")
	}
}

func TestACodeWorksOnce(t *testing.T) {
	a := newApp(t, nil).enrol()
	for _, code := range []string{a.code(), strings.ToLower(a.Recovery[0])} {
		by := a.Token("alice", "POST /sessions", withCode(code))
		a.Want(200, "account:alice", "", "GET /", "", by...)
		a.Want(401, "used already", "alice", "POST /sessions", withCode(code))
	}
	a.Want(400, "data.code", "bob", "POST /sessions", withCode(a.Recovery[1]))
}

func TestWrongCodesMakeTheNextOneWait(t *testing.T) {
	a := newApp(t, nil).enrol()
	for range session.FreeGuesses {
		a.Want(401, needsCode, "alice", "POST /sessions", withCode("wrong"))
	}
	a.Want(429, "recovery code", "alice", "POST /sessions", withCode("wrong"))
	a.Node.Advance(session.CodeTime)
	a.Want(401, needsCode, "alice", "POST /sessions", withCode("wrong"))
	a.Want(429, "", "alice", "POST /sessions", withCode(a.code()))
	a.Token("alice", "POST /sessions", withCode(a.Recovery[0]))
	a.Token("alice", "POST /sessions", withCode(a.code()))
}

func TestOnlyASudoSessionStandsForThePassword(t *testing.T) {
	a := newApp(t, nil).enrol()
	by := a.Token("alice", "POST /sessions", withCode(a.code()))
	a.Want(403, "sudo", "", "DELETE /totp", "", by...)
	a.Want(403, "", "", "POST /sessions", `{"data":{"sudo":true}}`, by...)
	by = a.Token("alice", "POST /sessions", withCode(a.code(), `"sudo":true`))
	old := a.Recovery[0]
	a.read(a.Want(200, "", "", "POST /totp/recovery-codes", "", by...))
	a.Want(401, "", "alice", "POST /sessions", withCode(old))
	a.Want(409, "", "", "POST /totp", "", by...)
	a.Want(200, "", "", "PATCH /sessions/current", "{}", by...)
	a.Node.Advance(session.FreshTime)
	a.Want(401, "", "", "DELETE /totp", "", by...)
	a.Want(200, "", "", "DELETE /totp", "", a.Token("alice", "POST /sessions", withCode(a.Recovery[0], `"sudo":true`))...)
	a.Want(200, `"enabled":false`, "alice", "GET /totp", "")
}

func TestAPasskeyFromASessionDoesNotStandForThePassword(t *testing.T) {
	d, _ := newDevice(t, hashes{"alice": "1"})
	sudo := func() string { return strings.Replace(d.ceremony("sign-in"), `"name"`, `"sudo":true,"name"`, 1) }
	d.Want(403, "without the password", "", finish, sudo())
	d.Want(200, "", "alice", "DELETE /passkeys/"+apitest.IDs(t, d.Do("alice", "GET /passkeys", "").Body), "")
	d.Want(201, "", "alice", finish, d.ceremony("register", "authorization", apitest.Request("alice", "GET /", "").Header["authorization"]))
	d.Want(201, "", "", "POST /totp", "", d.Token("", finish, sudo())...)
}

func TestOnlyAPasskeyFromAfterTheCodesCountsForAnAdministrator(t *testing.T) {
	accounts := hashes{"alice": "1"}
	d, _ := newDevice(t, accounts)
	plain := d.Service
	cfg := apitest.Config(t, map[string]string{"quinto.passkey_origins": "https://example.org", "quinto.admin_second_factor": "true", "quinto.admin_principals": "account:alice"})
	guarded := apitest.NewServiceOf(t, d.Node, resource.Options{Config: cfg, Authenticators: []plugins.Authenticator{accounts}})
	d.Service = guarded
	d.Want(401, needsFactor, "", finish, d.ceremony("sign-in"))
	d.Service = plain
	a := (&app{Client: d.Client, Node: d.Node}).enrol()
	d.Want(401, "not accepted", "", finish, d.ceremony("sign-in"))
	d.Service = guarded
	by := a.Token("alice", "POST /sessions", withCode(a.code()))
	d.Want(201, "", "", finish, d.ceremony("register", by...), by...)
	d.Want(200, "account:alice", "", "GET /", "", d.Token("", finish, d.ceremony("sign-in"))...)
}

func TestNoSecretOfTheSecondFactorIsStored(t *testing.T) {
	a := newApp(t, nil)
	a.read(a.Want(201, "", "alice", "POST /totp", "", "idempotency-key", "1"))
	kept := string(a.Want(201, "", "alice", "POST /totp", "", "idempotency-key", "1").Body)
	_, by := a.SignIn("alice")
	by, body := append(by, "idempotency-key", "2"), a.confirmation()
	a.read(a.Want(200, "", "", "POST /totp/confirm", body, by...))
	kept += string(a.Want(200, "", "", "POST /totp/confirm", body, by...).Body)
	v, _ := a.Node.View(t.Context(), fsm.Freshness{})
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
	a.WithRecords(1)
	a.Want(201, "", "alice", "PUT "+admins, "")
	cfg := apitest.Config(t, map[string]string{"quinto.admin_second_factor": "true", "record_read_principals": admins, "bucket_create_principals": "account:alice"})
	a.Service = apitest.NewServiceOf(t, a.Node, resource.Options{Config: cfg, Authenticators: []plugins.Authenticator{hashes{"alice": "1", "bob": "2"}}})
	_, old := a.SignIn("bob")
	key := a.Token("bob", "POST /sessions", `{"data":{`+someGrants+`}}`)
	feed, v, _ := a.Service.Watch(t.Context(), apitest.Request("bob", "GET /changes", ""), "", 0)
	v.Close()
	strong := a.enrol().Token("alice", "POST /sessions", withCode(a.code()))
	a.Want(200, "", "", "PATCH "+admins, `{"data":{"members":["account:alice","account:bob"]}}`, strong...)

	for _, line := range []string{"GET /", "GET " + records + "/r1", "POST /sessions", "POST /totp"} {
		a.Want(401, needsFactor, "bob", line, "")
	}
	a.Want(401, "", "", "GET "+records+"/r1", "", old...)
	a.Want(401, "", "", "GET "+records+"/r1", "", key...)
	v, _ = a.Node.View(t.Context(), fsm.Freshness{})
	defer v.Close()
	if refusal, _ := feed.Recheck(t.Context(), v); refusal == nil {
		t.Error("a feed that the password has opened gets the rights")
	}
	a.Want(200, "", "", "GET "+records+"/r1", "", a.Token("", "POST /sessions", `{"data":{`+someGrants+`}}`, strong...)...)

	account, state := fsm.Op{Type: fsm.OpPut, Path: "/accounts/bob", Data: []byte(`{"password":"2"}`)}, fsm.NewOverlay(v, a.Node.Now())
	state.Stage(account)
	link, op, _ := session.Link("account:bob", a.Node.Now(), state)
	if _, err := a.Node.Propose(t.Context(), fsm.Txn{Ops: []fsm.Op{account, op}}); err != nil {
		t.Fatal(err)
	}
	by := a.Token("", "POST /sessions", "", apitest.Bearer(link)...)
	a.read(a.Want(201, "", "", "POST /totp", "", by...))
	a.Want(200, "", "", "POST /totp/confirm", a.confirmation(), by...)
	a.Want(200, "", "", "GET "+records+"/r1", "", a.Token("bob", "POST /sessions", withCode(a.code()))...)
}

func TestEnrolmentWithThePasswordCanBeRepeated(t *testing.T) {
	a := newApp(t, nil)
	a.read(a.Want(201, "", "alice", "POST /totp", ""))
	body := a.confirmation()
	for range 2 {
		a.Want(200, `"enabled":true`, "alice", "POST /totp/confirm", body, "idempotency-key", "1")
	}
	a.Want(401, "", "alice", "PUT /buckets/b", "", "idempotency-key", "2")
}
