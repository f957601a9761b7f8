package session

import (
	"cmp"
	"context"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/go-webauthn/webauthn/protocol"
	"github.com/go-webauthn/webauthn/webauthn"

	"quinto/api/config"
	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/stamp"
)

const (
	// PasskeysPath is the list of the sender's passkeys, below the version prefix.
	PasskeysPath = "/passkeys"
	// MaxPasskeys is how many passkeys a user can have.
	MaxPasskeys = 20
)

// Passkeys lets the users of accounts open sessions with WebAuthn. It is safe for concurrent use.
type Passkeys struct {
	sessions *Sessions
	party    *webauthn.WebAuthn
	key      []byte // signs ceremonies
}

// NewPasskeys returns the passkeys of a server that has quinto.passkey_origins. The error is about the
// settings.
func NewPasskeys(s *Sessions, c *config.Config) (*Passkeys, error) {
	if c.Auth.UserIDSecret == "" {
		return nil, errors.New("quinto.passkey_origins needs userid_hmac_secret")
	}
	domain := c.Sessions.PasskeyDomain
	for _, origin := range c.Sessions.PasskeyOrigins {
		u, err := url.Parse(origin)
		if err != nil {
			return nil, fmt.Errorf("quinto.passkey_origins: %w", err)
		}
		if domain = cmp.Or(domain, u.Hostname()); !strings.HasSuffix("."+u.Hostname(), "."+domain) {
			return nil, fmt.Errorf("quinto.passkey_origins: %s is not in the domain %s (quinto.passkey_domain)", origin, domain)
		}
	}
	party, err := webauthn.New(&webauthn.Config{RPID: domain, RPDisplayName: cmp.Or(c.Project.Name, domain), RPOrigins: c.Sessions.PasskeyOrigins,
		AttestationPreference: protocol.PreferNoAttestation,
		// Password managers add results that nobody has asked for.
		ExtensionsUnsolicitedOutputPolicy: protocol.UnsolicitedOutputPolicyIgnore,
		AuthenticatorSelection: protocol.AuthenticatorSelection{ResidentKey: protocol.ResidentKeyRequirementRequired,
			RequireResidentKey: protocol.ResidentKeyRequired(), UserVerification: protocol.VerificationRequired}})
	if err != nil {
		return nil, fmt.Errorf("quinto.passkey_origins: %w", err)
	}
	key, err := hkdf.Key(sha256.New, []byte(c.Auth.UserIDSecret), nil, "passkeys", sha256.Size)
	return &Passkeys{s, party, key}, err
}

// Capability returns what the hello view says about passkeys.
func (p *Passkeys) Capability() plugins.Capability {
	return plugins.Capability{Name: "passkeys", Body: `{"description":"Sign in with a passkey.","url":"https://www.w3.org/TR/webauthn-3/"}`}
}

// Routes returns the endpoints.
func (p *Passkeys) Routes() []plugins.Route {
	return []plugins.Route{
		// It writes nothing. But the leader answers, so that the times of ceremonies are from one clock.
		{Method: http.MethodPost, Path: PasskeysPath + "/begin", Name: "passkey-begin", Plan: p.begin, OpenAPI: openAPI},
		{Method: http.MethodPost, Path: PasskeysPath + "/finish", Name: "passkey-finish", Plan: p.finish, OpenAPI: openAPI},
		{Method: http.MethodGet, Path: PasskeysPath, Name: "passkeys", Handle: p.list, OpenAPI: openAPI},
		{Method: http.MethodDelete, Path: PasskeysPath + "/:id", Name: "passkey", Plan: p.delete, OpenAPI: openAPI},
	}
}

// passkeys are by a hash of the credential's id.
var passkeys = plugins.NewTable[*passkey](plugins.TableOptions{Path: "/sessions/{user}/passkeys", Credentials: true})

// passkey is a row of passkeys. It is also the user whom package webauthn asks for.
type passkey struct {
	User       string        `json:"user"`
	Stamp      string        `json:"stamp"` // as for a session
	Name       string        `json:"name"`
	Created    fsm.Timestamp `json:"created"`
	Used       fsm.Timestamp `json:"used"` // when its last sign-in began; 0: never
	Credential []byte        `json:"credential"`
	PublicKey  []byte        `json:"public_key"` // COSE
	Counter    uint32        `json:"counter"`
	Sudo       bool          `json:"sudo"`   // it was registered with the password, so it may stand for it
	Strong     bool          `json:"strong"` // as the session that has registered it; with the password alone, it may be a thief's

	synced bool // the flag "backup eligible" of this sign-in
}

// WebAuthnID implements webauthn.User. It leads to the user's rows, so signing in needs no name.
func (k *passkey) WebAuthnID() []byte {
	sum := sha256.Sum256([]byte(k.User))
	return sum[:userBytes]
}

// WebAuthnName implements webauthn.User.
func (k *passkey) WebAuthnName() string {
	_, name, _ := strings.Cut(k.User, ":")
	return name
}

// WebAuthnDisplayName implements webauthn.User.
func (k *passkey) WebAuthnDisplayName() string { return k.WebAuthnName() }

// WebAuthnCredentials implements webauthn.User.
func (k *passkey) WebAuthnCredentials() []webauthn.Credential {
	return []webauthn.Credential{{ID: k.Credential, PublicKey: k.PublicKey, Authenticator: webauthn.Authenticator{SignCount: k.Counter},
		Flags: webauthn.CredentialFlags{UserPresent: true, UserVerified: true, BackupEligible: k.synced}}}
}

func passkeyAt(handle, credential []byte) fsm.Path {
	return passkeys.List(hex.EncodeToString(handle)).Child(plugins.Digest(string(credential))[:2*idBytes])
}

func (k *passkey) at() fsm.Path { return passkeyAt(k.WebAuthnID(), k.Credential) }

func (k *passkey) shown() any {
	return map[string]any{"id": k.at().ID(), "name": k.Name, "created": k.Created, "used": k.Used}
}

// keyring is what a user has.
type keyring struct {
	stamp string
	keys  []*passkey
	ended []string // ids of those with an earlier stamp
}

// keyring returns the passkeys of the sender.
func (p *Passkeys) keyring(r *plugins.RouteRequest) (ring keyring, err error) {
	if r.UserID == "" {
		return ring, plugins.ErrDenied
	}
	return p.sessions.keyringOf(r.UserID, r.View)
}

func (s *Sessions) keyringOf(user string, r fsm.Reader) (ring keyring, err error) {
	if ring.stamp, err = s.Stamp(stamp.Passkey, user, r); err != nil {
		return ring, err
	}
	err = r.Scan(passkeys.Of(user), fsm.ScanOptions{}, func(o *fsm.Object) bool {
		if k := new(passkey); json.Unmarshal(o.Data, k) == nil && k.Stamp == ring.stamp {
			ring.keys = append(ring.keys, k)
		} else {
			ring.ended = append(ring.ended, o.Path.ID())
		}
		return true
	})
	return ring, err
}

func (p *Passkeys) list(_ context.Context, r *plugins.RouteRequest) *plugins.RouteResponse {
	ring, err := p.keyring(r)
	data := []any{}
	for _, k := range ring.keys {
		data = append(data, k.shown())
	}
	out := plugins.Data(http.StatusOK, data)
	out.Err = errors.Join(err, out.Err)
	return &out
}

func (p *Passkeys) delete(_ context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	ring, err := p.keyring(r)
	if err != nil {
		return nil, err
	}
	for _, k := range ring.keys {
		if at := k.at(); at.ID() == r.Params["id"] {
			out := plugins.Data(http.StatusOK, map[string]string{"id": at.ID()})
			return &plugins.RoutePlan{Ops: []fsm.Op{passkeys.Delete(at)}, Response: out}, nil
		}
	}
	return nil, &plugins.Error{Status: http.StatusNotFound, Message: "You have no such passkey."}
}
