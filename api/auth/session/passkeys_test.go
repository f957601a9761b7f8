package session_test

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"quinto/api/auth/session"
	"quinto/api/internal/apitest"
	"quinto/api/resource"
	"quinto/fsm"
	"quinto/plugins"
)

// hashes is a policy for users with an account. It takes any password.
type hashes map[string]string

func (hashes) Name() string { return "account" }

func (h hashes) SecurityStamp(user string, _ fsm.Reader) (string, error) { return h[user], nil }

func (hashes) Challenge() string { return "" }
func (hashes) Security() string  { return "" }

func (h hashes) Authenticate(_ context.Context, header string, _ fsm.Reader) (string, bool, error) {
	user, _, _ := plugins.Credentials(header)
	return user, h[user] != "", nil
}

// device is a browser with one passkey.
type device struct {
	*apitest.Client
	Node           *apitest.Node
	key            ed25519.PrivateKey
	origin, handle string
	flags, counter byte
	unsorted       bool // the keys of its CBOR maps are not in the canonical order
}

// ceremony begins one, and returns the body that finishes it.
func (d *device) ceremony(purpose string, headers ...string) string {
	d.T.Helper()
	d.Node.Advance(time.Second)
	var begun struct {
		Data struct {
			State   string
			Options struct {
				Challenge string
				User      struct{ ID string }
			}
		}
	}
	json.Unmarshal(d.Want(200, "", "", "POST /passkeys/begin", `{"data":{"purpose":"`+purpose+`"}}`, headers...).Body, &begun)
	text, id, domain := base64.RawURLEncoding.EncodeToString, []byte("0123456789abcdef"), sha256.Sum256([]byte("example.org"))
	client := fmt.Appendf(nil, `{"type":"webauthn.%s","challenge":%q,"origin":%q}`,
		map[string]string{"register": "create", "sign-in": "get"}[purpose], begun.Data.Options.Challenge, d.origin)
	data, sum := append(domain[:], d.flags, 0, 0, 0, d.counter), sha256.Sum256(client)
	response := fmt.Sprintf(`"authenticatorData":%q,"userHandle":%q,"signature":%q`, text(data), d.handle, text(ed25519.Sign(d.key, slices.Concat(data, sum[:]))))
	if purpose == "register" { // in CBOR: the key, and around all an attestation of the format "none"
		d.handle, data[32] = begun.Data.Options.User.ID, d.flags|0x40
		key, object := "\xa4\x01\x01\x03\x27", "\xa3\x63fmt\x64none\x67attStmt\xa0"
		if d.unsorted {
			key, object = "\xa4\x03\x27\x01\x01", "\xa3\x67attStmt\xa0\x63fmt\x64none"
		}
		data = slices.Concat(data, make([]byte, 17), []byte{16}, id, []byte(key+"\x20\x06\x21\x58\x20"), []byte(d.key[32:]))
		response = fmt.Sprintf(`"attestationObject":%q`, text(slices.Concat([]byte(object+"\x68authData\x58"), []byte{byte(len(data))}, data)))
	}
	return fmt.Sprintf(`{"data":{"state":%q,"name":"phone","credential":{"id":%q,"rawId":%q,"type":"public-key","response":{"clientDataJSON":%q,%s}}}}`,
		begun.Data.State, text(id), text(id), text(client), response)
}

const finish = "POST /passkeys/finish"

// newDevice returns a device with a passkey of alice, and the session that has registered it.
func newDevice(t *testing.T, accounts hashes) (*device, []string) {
	n := apitest.NewNode(t)
	cfg := apitest.Config(t, map[string]string{"quinto.passkey_origins": "https://example.org"})
	c := &apitest.Client{T: t, Service: apitest.NewServiceOf(t, n, resource.Options{Config: cfg, Authenticators: []plugins.Authenticator{accounts}})}
	_, key, _ := ed25519.GenerateKey(nil)
	d := &device{Client: c, Node: n, key: key, origin: "https://example.org", flags: 5} // the user is present and verified
	_, by := c.SignIn("alice")
	c.Want(201, `"name":"phone"`, "", finish, d.ceremony("register", by...), by...)
	return d, by
}

func TestSignInWithAPasskey(t *testing.T) {
	d, _ := newDevice(t, hashes{"alice": "1"})
	proof := d.ceremony("sign-in")
	d.Want(200, `"id":"account:alice"`, "", "GET /", "", d.Token("", finish, proof)...)
	d.Want(401, "", "", finish, proof)
	d.counter = 5
	d.Token("", finish, d.ceremony("sign-in"))
	d.counter++
	for _, forge := range []func(*device){
		func(d *device) { d.origin = "https://evil.example.org" },
		func(d *device) { _, d.key, _ = ed25519.GenerateKey(nil) },
		func(d *device) { d.flags = 1 },
		func(d *device) { d.counter-- },
		func(d *device) { d.handle = "" },
	} {
		forged := *d
		forge(&forged)
		d.Want(401, "not accepted", "", finish, forged.ceremony("sign-in"))
	}
	proof = d.ceremony("sign-in")
	d.Want(400, "data.state", "", finish, proof[:20]+"AAAAAAAA"+proof[28:])
	d.Node.Advance(session.CeremonyTime)
	d.Want(400, "data.state", "", finish, proof)
	d.Token("", finish, d.ceremony("sign-in"))
}

func TestAPasskeyWorksAfterItIsSynced(t *testing.T) {
	d, _ := newDevice(t, hashes{"alice": "1"})
	for _, d.flags = range []byte{5 | 0x18, 5} { // with "backup eligible" and "backed up", and without
		d.Token("", finish, d.ceremony("sign-in"))
	}
}

func TestAnAuthenticatorNeedNotSortItsKeys(t *testing.T) {
	d, _ := newDevice(t, hashes{"alice": "1", "bob": "2"})
	d.unsorted = true
	_, by := d.SignIn("bob")
	d.Want(201, "", "", finish, d.ceremony("register", by...), by...)
	d.Want(200, `"id":"account:bob"`, "", "GET /", "", d.Token("", finish, d.ceremony("sign-in"))...)
}

func TestPasskeysComeAndGo(t *testing.T) {
	accounts := hashes{"alice": "1", "bob": "2"}
	d, by := newDevice(t, accounts)
	proof := d.ceremony("register", by...)
	for user, status := range map[string]int{"alice": 409, "bob": 400, "no account": 403, "": 401} {
		d.Want(status, "", user, finish, proof)
	}
	id := apitest.IDs(t, d.Want(200, "", "alice", "GET /passkeys", "").Body)
	d.Want(404, "", "bob", "DELETE /passkeys/"+id, "")
	d.Want(200, "", "alice", "DELETE /passkeys/"+id, "")
	d.Want(401, "", "", finish, d.ceremony("sign-in"))

	d.Want(201, "", "alice", finish, proof)
	accounts["alice"] = "another password"
	d.Want(401, "", "", finish, d.ceremony("sign-in"))
	d.Want(200, `"data":[]`, "alice", "GET /passkeys", "")
	d.Want(201, "", "alice", finish, proof)
	by = d.Token("", finish, d.ceremony("sign-in"))
	d.Node.Advance(session.FreshTime)
	d.Want(403, "Sign in again", "", "POST /passkeys/begin", `{"data":{"purpose":"register"}}`, by...)

	_, err := d.Node.ProposeExclusive(t.Context(), func(v *fsm.View) (fsm.Txn, error) {
		ops, err := session.Forget("account:alice", v)
		return fsm.Txn{Ops: ops}, err
	})
	if left := rows(t, d.Node, "/sessions/"); left != 0 || err != nil {
		t.Errorf("%d rows, %v", left, err)
	}
}
