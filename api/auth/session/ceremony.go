package session

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/go-webauthn/webauthn/protocol"
	"github.com/go-webauthn/webauthn/webauthn"

	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/stamp"
)

const (
	// CeremonyTime is how long a user has to register a passkey, or to sign in with one.
	CeremonyTime = 5 * time.Minute
	// maxPublicKey bounds the work for a signature, in bytes. RSA with 4096 bits fits.
	maxPublicKey = 600
)

// anyKeyOrder accepts the authenticators that do not sort the keys of their CBOR maps. Nothing here
// depends on the order: a signature covers the bytes as they were sent.
var anyKeyOrder = protocol.WithResponsePolicy(protocol.ResponsePolicy{AllowNonCanonicalKeyOrder: true})

// ceremony is what finish has to know of begin. Anybody may begin one, so the server stores nothing:
// the client gets it with a signature, and sends it back.
type ceremony struct {
	Begun fsm.Timestamp         `json:"begun"`
	Data  *webauthn.SessionData `json:"data"` // has a user if it registers a passkey
}

func (p *Passkeys) sign(text []byte) []byte {
	mac := hmac.New(sha256.New, p.key)
	mac.Write(text)
	return mac.Sum(nil)
}

// resume returns the ceremony of a state, or nil if it is not ours or has ended.
func (p *Passkeys) resume(state string, now fsm.Timestamp) *ceremony {
	raw, _ := base64.RawURLEncoding.DecodeString(state) // the signature decides
	var c ceremony
	if len(raw) > sha256.Size && hmac.Equal(raw[:sha256.Size], p.sign(raw[sha256.Size:])) &&
		json.Unmarshal(raw[sha256.Size:], &c) == nil && now < c.Begun+ms(CeremonyTime) {
		return &c
	}
	return nil
}

func (p *Passkeys) begin(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	asked, err := readData[struct{ Purpose string }](r.Body, `{"purpose": "sign-in"}`)
	if err != nil {
		return nil, err
	}
	c := ceremony{Begun: r.Now}
	var options any
	switch asked.Purpose {
	case "register":
		options, c.Data, err = p.beginRegistration(r)
	case "sign-in":
		var assertion *protocol.CredentialAssertion
		if assertion, c.Data, err = p.party.BeginDiscoverableLogin(); err == nil {
			options = &assertion.Response
		}
	default:
		err = invalid("data.purpose", "Not one of register, sign-in")
	}
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(c)
	out := plugins.Data(http.StatusOK, map[string]any{"options": options, "state": base64.RawURLEncoding.EncodeToString(append(p.sign(text), text...))})
	return &plugins.RoutePlan{Response: out}, err
}

// mayRegister returns the passkeys of the sender, if he may add one in a ceremony that began then.
func (p *Passkeys) mayRegister(r *plugins.RouteRequest, begun fsm.Timestamp) (keyring, error) {
	ring, err := p.keyring(r)
	by, failed := find(r.Header["authorization"], r.View)
	switch err = errors.Join(err, failed); {
	case err != nil:
	case !p.sessions.HasAccount(r.UserID): // a passkey would still work after a provider has locked the user out
		err = forbidden("Only users with an account can have passkeys.")
	case !fresh(by, begun):
		err = errNotFresh
	case len(ring.keys) >= MaxPasskeys:
		err = forbidden(fmt.Sprintf("You have %d passkeys. Delete one first.", MaxPasskeys))
	}
	return ring, err
}

func (p *Passkeys) beginRegistration(r *plugins.RouteRequest) (any, *webauthn.SessionData, error) {
	ring, err := p.mayRegister(r, r.Now)
	if err != nil {
		return nil, nil, err
	}
	var known []protocol.CredentialDescriptor
	for _, k := range ring.keys {
		known = append(known, protocol.CredentialDescriptor{Type: protocol.PublicKeyCredentialType, CredentialID: k.Credential})
	}
	creation, data, err := p.party.BeginRegistration(&passkey{User: r.UserID}, webauthn.WithExclusions(known),
		webauthn.WithCredentialParameters(webauthn.CredentialParametersRecommendedL3()))
	if err != nil {
		return nil, nil, err
	}
	return &creation.Response, data, nil
}

// proof is the body of finish.
type proof struct {
	State      string          `json:"state"`
	Credential json.RawMessage `json:"credential"`
	Name       string          `json:"name"`
	Short      bool            `json:"short"`
	Sudo       bool            `json:"sudo"`
}

func (p *Passkeys) finish(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	sent, err := readData[proof](r.Body, `{"state": "...", "credential": {...}}`)
	if err == nil {
		err = checkName(sent.Name)
	}
	if err != nil {
		return nil, err
	}
	c := p.resume(sent.State, r.Now)
	switch {
	case c == nil:
		return nil, invalid("data.state", "Unknown, or older than 5 minutes")
	case sent.Short && sent.Sudo, len(c.Data.UserID) > 0 && (sent.Short || sent.Sudo):
		return nil, invalid("data", "Only a sign-in can have short or sudo, and not both")
	case len(c.Data.UserID) > 0:
		return p.register(r, c, sent)
	}
	return p.signIn(r, c, sent)
}

func (p *Passkeys) register(r *plugins.RouteRequest, c *ceremony, sent *proof) (*plugins.RoutePlan, error) {
	ring, err := p.mayRegister(r, c.Begun)
	if err != nil {
		return nil, err
	}
	by, err := find(r.Header["authorization"], r.View)
	if err != nil {
		return nil, err
	}
	k := &passkey{User: r.UserID, Stamp: ring.stamp, Name: sent.Name, Created: r.Now, Sudo: !r.BySession, Strong: by != nil && by.Strong}
	var made *webauthn.Credential
	parsed, err := protocol.ParseCredentialCreationResponseBytes(sent.Credential, anyKeyOrder)
	if err == nil {
		// Any make of authenticator will do, so a stranger's certificates are not even read.
		attestation := &parsed.Response.AttestationObject
		attestation.Format, attestation.AttStatement = string(protocol.AttestationFormatNone), nil
		made, err = p.party.CreateCredential(k, *c.Data, parsed)
	}
	if err != nil {
		return nil, invalid("data.credential", err.Error())
	}
	k.Credential, k.PublicKey, k.Counter = made.ID, made.PublicKey, made.Authenticator.SignCount
	switch {
	case len(k.PublicKey) > maxPublicKey:
		return nil, invalid("data.credential", fmt.Sprintf("The public key is longer than %d bytes", maxPublicKey))
	case slices.ContainsFunc(ring.keys, func(other *passkey) bool { return other.at() == k.at() }):
		return nil, &plugins.Error{Status: http.StatusConflict, Message: "You have this passkey already."}
	}
	if err := r.View.RequireList(k.at().List()); err != nil { // two writes must not both take the last slot
		return nil, err
	}
	op, err := passkeys.Put(k.at(), k)
	ops := []fsm.Op{passkeys.DeleteIn(k.at().List(), ring.ended...), op}
	if to := p.sessions.Announcer; to != nil {
		notice, failed := to.NewPasskey(r)
		ops, err = append(ops, notice...), errors.Join(err, failed)
	}
	out := plugins.Data(http.StatusCreated, k.shown())
	return &plugins.RoutePlan{Ops: ops, Response: out,
		Audit: plugins.Audit{Action: "passkey.create", Object: PasskeysPath + "/" + k.at().ID()}}, err
}

// errWrongPasskey is the same whatever was wrong, so that it does not tell who has an account.
var errWrongPasskey = &plugins.Error{Status: http.StatusUnauthorized, Message: "This passkey was not accepted."}

func (p *Passkeys) signIn(r *plugins.RouteRequest, c *ceremony, sent *proof) (*plugins.RoutePlan, error) {
	parsed, err := protocol.ParseCredentialRequestResponseBytes(sent.Credential, anyKeyOrder)
	if err != nil {
		return nil, invalid("data.credential", err.Error())
	}
	o, err := r.View.Get(passkeyAt(parsed.Response.UserHandle, parsed.RawID))
	if err != nil {
		return nil, err
	}
	k := new(passkey)
	if !o.Exists() || json.Unmarshal(o.Data, k) != nil {
		return nil, errWrongPasskey
	}
	now, err := p.sessions.Stamp(stamp.Passkey, k.User, r.View)
	if err != nil {
		return nil, err
	}
	// The library refuses a flag that has changed. But it does change, when a passkey is first synced.
	k.synced = parsed.Response.AuthenticatorData.Flags.HasBackupEligible()
	used, err := p.party.ValidateDiscoverableLogin(func(_, _ []byte) (webauthn.User, error) { return k, nil }, *c.Data, parsed)
	// Most passkeys have no counter. The time of the last ceremony keeps a signature from working twice.
	if err != nil || now != k.Stamp || c.Begun <= k.Used || used.Authenticator.CloneWarning {
		return nil, errWrongPasskey
	}
	if must, err := p.sessions.mustBeStrong(k.User, r.View); err != nil || must && !k.Strong {
		return nil, cmp.Or[error](err, errWeakPasskey)
	}
	if sent.Sudo && !k.Sudo { // otherwise a stolen session could get at the password in two steps
		return nil, forbidden("This passkey was added without the password, so it cannot stand for it.")
	}
	k.Used, k.Counter = c.Begun, used.Authenticator.SignCount
	op, err := passkeys.Put(k.at(), k)
	if err != nil {
		return nil, err
	}
	plan, err := p.sessions.begin(r, k.User, &openRequest{Name: sent.Name, Sudo: sent.Sudo, short: sent.Short, strong: k.Strong}, op)
	if err == nil {
		plan.Audit.Detail = strings.TrimSpace(plan.Audit.Detail + " with the passkey " + k.at().ID())
	}
	return plan, err
}
