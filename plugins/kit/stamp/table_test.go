package stamp_test

import (
	"crypto/ecdh"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"quinto/node"
	"quinto/plugins/kit/mailer/mailtest"
	"quinto/plugins/kit/stamp"
)

// event is something that happens to a user. Afterwards the user can sign in again.
type event struct {
	name    string
	kinds   []string // of users
	happens func(u *user)
}

var (
	accounts = []string{account}
	people   = []string{account, openID}
	all      = []string{account, openID, local}
)

const (
	nothing    = "nothing"
	byUser     = "new password by the user"
	byReset    = "new password by a reset"
	byAdmin    = "new password by an administrator"
	byCommand  = "new password by create-user"
	lockOut    = "lock-out"
	ended      = "sessions ended by an administrator"
	flushCache = "flush-cache"
	deleted    = "account deleted"
	erasure    = "erasure"
)

var events = []event{
	{nothing, all, func(*user) {}}, // so that no row passes because it never worked
	{byUser, accounts, func(u *user) { u.setPassword(u.own) }},
	{byReset, accounts, func(u *user) { u.setPassword(u.askToReset()) }},
	{byAdmin, accounts, func(u *user) { u.setPassword(u.root) }},
	{byCommand, accounts, func(u *user) { u.own = u.createUser(u.name, "a new password") }},
	{lockOut, all, func(u *user) {
		u.command(node.CallLockUser, node.LockRequest{User: u.id}, new(node.Ended))
		u.command(node.CallUnlockUser, node.LockRequest{User: u.id}, nil)
	}},
	{ended, all, func(u *user) { u.do(200, u.root, "DELETE sessions?user="+u.id, "") }},
	{flushCache, all, func(u *user) { u.command(node.CallFlushCache, struct{}{}, nil) }},
	{deleted, accounts, func(u *user) { u.do(200, u.root, "DELETE accounts/"+u.name, ""); u.comeBack() }},
	{erasure, people, func(u *user) { u.do(200, u.root, "DELETE __user_data__/"+u.id, ""); u.comeBack() }},
}

// row is a way to get access later. Each event ends it, except those in outlives.
type row struct {
	name  string   // that of a stamp.Kind, if it is one
	kinds []string // of users
	made  string   // the operations of the API document that make it
	// outlives has names of events. With a kind and a colon before it, one only counts for that kind.
	outlives []string
	alone    bool // trying it ends others, so it gets a user of its own
	// leave is what the thief does. The result reports whether that still gives access.
	leave func(u *user) (works func() bool)
}

// An erasure does not reach the provider, whose token could open the same again.
const erasedOpenID = openID + ":" + erasure

var table = []row{
	{name: "session", kinds: all, made: "create_session", leave: func(u *user) func() bool {
		if u.kind == local {
			u.own = u.adminLink()
		}
		stolen := u.session(u.own, "")
		return func() bool { return u.who(stolen) != "" }
	}},
	{name: "API key", kinds: people, outlives: []string{flushCache}, leave: func(u *user) func() bool {
		stolen := u.session(u.session(u.own, ""), grants)
		return func() bool { return u.who(stolen) != "" }
	}},
	{name: "admin link", kinds: []string{local}, leave: func(u *user) func() bool {
		stolen := u.adminLink()
		return func() bool { return u.do(0, stolen, "POST sessions", "").status == 201 }
	}},
	{name: "passkey", kinds: accounts, made: "begin_passkey finish_passkey", outlives: []string{flushCache}, leave: func(u *user) func() bool {
		return u.passkey(u.session(u.own, ""))
	}},
	// The provider has withdrawn it, but the node remembers it for verification_ttl_seconds.
	{name: "OpenID token", kinds: []string{openID}, outlives: []string{flushCache, erasure}, leave: func(u *user) func() bool {
		stolen := u.token(u.name)
		u.who(stolen)
		u.tokens.Delete(stolen)
		return func() bool { return u.who(stolen) != "" }
	}},
	{name: "ticket", kinds: people, made: "create_stream_ticket", outlives: []string{erasedOpenID}, alone: true, leave: func(u *user) func() bool {
		ticket := u.do(201, u.own, "POST stream-tickets", "").text("ticket")
		return func() bool { return u.stream("", "?_ticket="+ticket)() }
	}},
	{name: "open stream", kinds: people, outlives: []string{flushCache, erasedOpenID}, leave: func(u *user) func() bool {
		return u.stream(u.own, "")
	}},
	{name: "open stream of a POST", kinds: people, made: "follow_streams", outlives: []string{flushCache, erasedOpenID}, leave: func(u *user) func() bool {
		return u.follow(u.own, "POST live", `{"streams":[{"n":1,"get":"/`+news+`?_snapshot=true"}]}`)
	}},
	{name: "open stream of a ticket", kinds: people, outlives: []string{flushCache, erasedOpenID}, leave: func(u *user) func() bool {
		return u.stream("", "?_ticket="+u.do(201, u.own, "POST stream-tickets", "").text("ticket"))
	}},
	{name: "push subscription", kinds: people, made: "update_push_subscription", leave: func(u *user) func() bool {
		const endpoint = "https://push.example.net/thief"
		key, _ := ecdh.P256().GenerateKey(nil)
		id := sha256.Sum256([]byte(endpoint))
		u.do(200, u.session(u.own, ""), fmt.Sprintf("PUT push/%x", id[:8]), data(fmt.Sprintf(`"endpoint":%q,"lists":[],"keys":{"auth":"AAAAAAAAAAAAAAAAAAAAAA","p256dh":%q}`,
			endpoint, base64.RawURLEncoding.EncodeToString(key.PublicKey().Bytes()))))
		return func() bool { return strings.Contains(u.do(200, u.own, "GET push", "").body, endpoint) }
	}},
	{name: "invitation", kinds: people, made: "create_invitation", outlives: []string{flushCache}, leave: func(u *user) func() bool {
		u.do(201, u.own, "PUT buckets/"+u.name, "")
		made := u.do(201, u.session(u.own, ""), "POST invitations", data(`"uri":"/buckets/`+u.name+`","right":"write"`))
		return func() bool {
			return u.do(0, u.token("eve"), "POST invitations/"+made.text("data.id")+"/accept", `{"key":"`+made.text("data.key")+`"}`).status == 200
		}
	}},
	{name: "profile key", kinds: people, made: "patch_profile", outlives: []string{flushCache}, leave: func(u *user) func() bool {
		u.do(200, u.session(u.own, ""), "PATCH people/me", data(`"findable":true,"key":{"kty":"EC","x":"thief"}`))
		return func() bool { return strings.Contains(u.do(200, u.root, "GET people?id="+u.id, "").body, "thief") }
	}},
	{name: "permission on the account", kinds: accounts, made: "update_account patch_account", outlives: []string{flushCache}, leave: func(u *user) func() bool {
		u.do(200, u.own, "PATCH accounts/"+u.name, `{"permissions":{"write":["system.Everyone"]}}`)
		return func() bool { return u.do(0, "", "PATCH accounts/"+u.name, data(`"thief":true`)).status == 200 }
	}},
	// It is where resets go, so the user cannot lose it with each password. The account shows it.
	{name: "confirmed address", kinds: accounts, made: "validate_account", outlives: []string{byUser, byReset, lockOut, ended, flushCache}, leave: func(u *user) func() bool {
		return func() bool { return u.do(200, u.own, "GET people/me", "").text("data.email") == u.address() }
	}},
	{name: "pending address", kinds: people, outlives: []string{flushCache}, leave: func(u *user) func() bool {
		link := u.askToConfirm("thief-of-" + u.address())
		return func() bool { return u.do(0, u.own, link, "").status == 200 }
	}},
	{name: "pending authenticator", kinds: accounts, made: "create_totp", outlives: []string{flushCache}, alone: true, leave: func(u *user) func() bool {
		confirm := u.beginCodes()
		return func() bool { return confirm().status == 200 }
	}},
	// It opens nothing without the password. If it ended, the password alone would be enough again.
	{name: "authenticator and recovery codes", kinds: accounts, made: "confirm_totp create_recovery_codes", outlives: []string{byUser, byReset, byAdmin, lockOut, ended, flushCache}, alone: true,
		leave: func(u *user) func() bool {
			var made struct {
				Data struct {
					Codes []string `json:"recovery_codes"`
				}
			}
			if err := json.Unmarshal([]byte(u.beginCodes()().body), &made); err != nil {
				u.t.Fatal(err)
			}
			password := u.own
			u.own = u.session(password, data(`"sudo":true,"code":"`+made.Data.Codes[0]+`"`))
			return func() bool {
				if strings.HasPrefix(u.own, "Basic") { // there is a new password
					password = u.own
				}
				return u.do(0, password, "POST sessions", data(`"code":"`+made.Data.Codes[1]+`"`)).status == 201
			}
		}},
	{name: "reset link", kinds: accounts, made: "reset_password", outlives: []string{flushCache}, alone: true, leave: func(u *user) func() bool {
		key := u.askToReset()
		return func() bool {
			return u.do(0, key, "PATCH accounts/"+u.name, data(`"password":"the thief's own"`)).status == 200
		}
	}},
}

// harmless has the other operations that write outside of buckets. None of them leaves anything that
// gives access in the sender's name.
const harmless = `batch create_account renew_session accept_invitation lock_user try_write`

func TestWhatEndsAccess(t *testing.T) {
	w := start(t, mailtest.Open(t), "")
	for _, e := range events {
		for _, kind := range e.kinds {
			var together []row
			for _, r := range table {
				switch {
				case !slices.Contains(r.kinds, kind):
				case r.alone:
					try(w.newUser(kind), e, r)
				default:
					together = append(together, r)
				}
			}
			try(w.newUser(kind), e, together...)
		}
	}
}

func try(u *user, e event, rows ...row) {
	var works []func() bool
	for _, r := range rows {
		works = append(works, r.leave(u))
	}
	e.happens(u)
	for i, r := range rows {
		want := e.name == nothing || slices.Contains(r.outlives, e.name) || slices.Contains(r.outlives, u.kind+":"+e.name)
		if got := works[i](); got != want {
			u.t.Errorf("%s of %s, after %s: works: %t", r.name, u.id, e.name, got)
		}
	}
}

func TestEachWayHasARow(t *testing.T) {
	for _, way := range stamp.Kinds() {
		if !slices.ContainsFunc(table, func(r row) bool { return r.name == way.String() }) {
			t.Errorf("the table has no row %q", way)
		}
	}
	if _, err := stamp.With(stamp.Kind{}, "account:ann", "", nil); err == nil {
		t.Error("a way that is not declared has a stamp")
	}
}

// Whoever adds an endpoint has to say whether it gives access later, even if it never asks for a
// stamp.
func TestEachEndpointHasARow(t *testing.T) {
	w := start(t, mailtest.Open(t), "")
	var api struct {
		Paths map[string]map[string]json.RawMessage
	}
	if err := json.Unmarshal([]byte(w.do(200, w.root, "GET __api__", "").body), &api); err != nil || len(api.Paths) == 0 {
		t.Fatal(err)
	}
	known := strings.Fields(harmless)
	for _, r := range table {
		known = append(known, strings.Fields(r.made)...)
	}
	for path, operations := range api.Paths {
		for _, method := range []string{"post", "put", "patch"} {
			id := answer{body: string(operations[method])}.text("operationId")
			if operations[method] != nil && !strings.HasPrefix(path, "/buckets") && !slices.Contains(known, id) {
				t.Errorf("%s %s: add %s to a row of the table, or to harmless", method, path, id)
			}
		}
	}
}
