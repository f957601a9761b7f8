package openid

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/sync/singleflight"
	"golang.org/x/time/rate"

	"quinto/fsm/canon"
)

const (
	// metadataAge is the age at which metadata from discovery are fetched again. If that fails,
	// the old ones stay in use.
	metadataAge = time.Hour
	// metadataPause is the shortest time between two attempts at discovery.
	metadataPause = 3 * time.Second
	// maxProfileBytes limits the profile of a user, and maxTokenAnswer the answer to a code.
	maxProfileBytes = 16 << 10
	maxTokenAnswer  = 16 << 10
)

// algorithms are the signatures that a JWT may have. Only asymmetric ones are allowed. "none"
// and signatures with a shared secret are refused.
var algorithms = []string{oidc.RS256, oidc.RS384, oidc.RS512, oidc.PS256, oidc.PS384, oidc.PS512, oidc.ES256, oidc.ES384, oidc.ES512, oidc.EdDSA}

var (
	// errRefused means that the provider, or the verification of a JWT, refused a token.
	errRefused = errors.New("the token is refused")
	// errMetadata means that a discovery document cannot be used.
	errMetadata = errors.New("the discovery document cannot be used")
)

// metadata is what a provider publishes about itself (OpenID Connect Discovery 1.0, 4.2).
type metadata struct {
	Issuer        string `json:"issuer"`
	Authorization string `json:"authorization_endpoint"`
	Token         string `json:"token_endpoint"`
	UserInfo      string `json:"userinfo_endpoint"`
	Keys          string `json:"jwks_uri"`
	Introspection string `json:"introspection_endpoint"` // RFC 8414, 2

	keySet *oidc.RemoteKeySet
	at     time.Time
}

// provider is a client of an OpenID provider. It fetches metadata and keys, identifies the user
// of a token, and exchanges codes. It is safe for concurrent use.
type provider struct {
	*settings
	client *http.Client
	idle   func()
	keys   *http.Client // with a pause between two calls
	base   context.Context
	cancel context.CancelFunc
	clock  func() time.Time

	flights singleflight.Group
	mu      sync.Mutex
	meta    *metadata // the latest; nil: none yet
	tried   time.Time // time of the last attempt; zero: none yet
	failure error     // error of the last attempt
}

func newProvider(s *settings) *provider {
	p := &provider{settings: s, clock: time.Now}
	p.base, p.cancel = context.WithCancel(context.Background())
	p.client, p.idle = newClient(p.base)
	keys := *p.client
	keys.Transport = &paused{next: p.client.Transport, clock: func() time.Time { return p.clock() },
		calls: rate.NewLimiter(rate.Every(keysPause), keysBurst)}
	p.keys = &keys
	return p
}

// close cancels calls in progress.
func (p *provider) close() {
	p.cancel()
	p.idle()
}

// current returns the metadata, or nil if there are none, and whether they should be fetched
// now.
func (p *provider) current() (m *metadata, ask bool, failure error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.clock()
	old := p.meta == nil || now.Sub(p.meta.at) > metadataAge
	return p.meta, old && (p.tried.IsZero() || now.Sub(p.tried) > metadataPause), p.failure
}

// asked reports whether discovery was ever tried.
func (p *provider) asked() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.tried.IsZero()
}

// refresh starts fetching the metadata if it is time, and does not wait.
func (p *provider) refresh() *metadata {
	m, ask, _ := p.current()
	if ask {
		p.flights.DoChan("metadata", p.fetchMetadata)
	}
	return m
}

// discover returns the metadata, and fetches them if there are none.
func (p *provider) discover(ctx context.Context) (*metadata, error) {
	m, ask, failure := p.current()
	if m == nil && !ask {
		return nil, failure
	}
	if !ask {
		return m, nil
	}
	select {
	case r := <-p.flights.DoChan("metadata", p.fetchMetadata):
		if r.Err != nil {
			return nil, r.Err
		}
		return r.Val.(*metadata), nil // fetchMetadata always returns this type
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// fetchMetadata fetches the metadata and keeps them. If that fails, it keeps the old ones.
func (p *provider) fetchMetadata() (any, error) {
	fresh, err := p.askMetadata()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.tried, p.failure = p.clock(), err
	switch {
	case err == nil:
		fresh.at = p.tried
		if p.meta != nil && p.meta.Keys == fresh.Keys {
			fresh.keySet = p.meta.keySet // keeps the known keys
		} else {
			fresh.keySet = oidc.NewRemoteKeySet(oidc.ClientContext(p.base, p.keys), fresh.Keys)
		}
		p.meta = fresh
	case p.meta == nil:
		return nil, err
	}
	return p.meta, nil
}

func (p *provider) askMetadata() (*metadata, error) {
	if p.endpoints != nil {
		return new(*p.endpoints), nil
	}
	body, err := p.get(p.base, strings.TrimRight(p.issuer, "/")+"/.well-known/openid-configuration", "")
	if err != nil {
		return nil, err
	}
	m := new(metadata)
	if err := json.Unmarshal(body, m); err != nil {
		return nil, fmt.Errorf("%w: %w", errMetadata, err)
	}
	for name, text := range map[string]string{"authorization_endpoint": m.Authorization, "token_endpoint": m.Token,
		"userinfo_endpoint": m.UserInfo, "jwks_uri": m.Keys, "introspection_endpoint": m.Introspection} {
		u, err := url.Parse(text)
		secure := err == nil && (u.Scheme == "https" || u.Scheme == "http" && strings.HasPrefix(p.issuer, "http:"))
		if text != "" && (!secure || u.Host == "") {
			return nil, fmt.Errorf("%w: its %s is not a URL, or is less secure than the issuer's", errMetadata, name)
		}
	}
	if m.Issuer == "" || m.Authorization == "" {
		return nil, fmt.Errorf("%w: it has no issuer or no authorization_endpoint", errMetadata)
	}
	return m, nil
}

// get reads a URL, with a token if there is one. If the answer is a 4xx that a second try would not
// change, the error is errRefused for a token, and errMetadata without one.
func (p *provider) get(ctx context.Context, url, token string) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	r.Header.Set("Accept", "application/json")
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := p.client.Do(r)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	switch s := resp.StatusCode; {
	case s == http.StatusOK:
		return io.ReadAll(resp.Body)
	case s < 400 || isTemporary(s):
		return nil, fmt.Errorf("%s answers %s", url, resp.Status)
	case token == "":
		return nil, fmt.Errorf("%w: %s answers %s", errMetadata, url, resp.Status)
	default:
		return nil, fmt.Errorf("%w: %s", errRefused, resp.Status)
	}
}

// isTemporary reports whether a second try may get another status.
func isTemporary(status int) bool {
	return status >= 500 || status == http.StatusTooManyRequests || status == http.StatusRequestTimeout
}

// verifier returns a verifier for JWTs of the provider with this audience.
func (p *provider) verifier(m *metadata, audience string) *oidc.IDTokenVerifier {
	issuer := p.issuer
	if strings.TrimRight(m.Issuer, "/") == strings.TrimRight(issuer, "/") {
		issuer = m.Issuer // the setting may differ by a slash at the end, but a token may not
	}
	return oidc.NewVerifier(issuer, m.keySet, &oidc.Config{ClientID: audience, SupportedSigningAlgs: algorithms, Now: p.clock})
}

// verified is what was found out about a token.
type verified struct {
	user    string    // without the policy's name
	profile []byte    // a canonical JSON object
	expires time.Time // end of the token; zero: not known
	issued  time.Time // zero: not known
	asked   time.Time // when its verification began
	// doubt says why the token may be another application's. It then needs a row of obtained.
	doubt error
}

// whose finds out whose a token is. errRefused means that the token is invalid. After any other
// error it is not known.
func (p *provider) whose(ctx context.Context, token string) (*verified, error) {
	m, err := p.discover(ctx)
	if err != nil {
		return nil, err
	}
	v, profile := &verified{asked: p.clock()}, []byte(nil)
	if p.audience != "" {
		id, err := p.verifier(m, p.audience).Verify(ctx, token)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errRefused, err)
		}
		var claims json.RawMessage
		if err := id.Claims(&claims); err != nil {
			return nil, fmt.Errorf("%w: %w", errRefused, err)
		}
		v.expires, v.issued, profile = id.Expiry, id.IssuedAt, claims
	}
	if p.askUserInfo {
		if m.UserInfo == "" {
			return nil, fmt.Errorf("%w: it has no userinfo_endpoint", errMetadata)
		}
		if profile, err = p.get(ctx, m.UserInfo, token); err != nil {
			return nil, err
		}
	}
	if v.doubt, err = p.checkClient(ctx, m, token); err != nil {
		return nil, err
	}
	if v.doubt != nil && p.audience != "" {
		return nil, v.doubt
	}
	return v, v.read(profile, p.settings)
}

// exchange exchanges a code at the provider, and returns its answer. This is JSON, even if it is
// an OAuth 2.0 error. An ID token must have the nonce of the login, even if that is none: a thief
// of a code chooses the scope of the login that he ends with it.
func (p *provider) exchange(ctx context.Context, code string, login pending) ([]byte, error) {
	m, err := p.discover(ctx)
	if err != nil {
		return nil, err
	}
	form := url.Values{"code": {code}, "client_id": {p.clientID}, "client_secret": {p.clientSecret},
		"redirect_uri": {login.RedirectURI}, "grant_type": {"authorization_code"}}
	if login.Verifier != "" {
		form.Set("code_verifier", login.Verifier)
	}
	status, body, err := p.post(ctx, m.Token, form, false)
	if err != nil {
		return nil, err
	}
	value, err := canon.Canonical(body, canon.Limits{})
	if err != nil || canon.Value(value).Kind() != canon.Object || len(body) > maxTokenAnswer {
		return nil, fmt.Errorf("the token endpoint answers %d with %d bytes, which are not a JSON object, or too many", status, len(body))
	}
	token, given := canon.Value(value).Get("id_token")
	if !given || !p.verifyIDToken || p.asKinto && login.Nonce == "" {
		return body, nil
	}
	text, _ := token.String()
	id, err := p.verifier(m, p.clientID).Verify(ctx, text)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: ID token: %w (verify_id_token = false forwards it anyway)", errRefused, err)
	case id.Nonce != login.Nonce:
		return nil, fmt.Errorf("%w: the ID token belongs to another login", errRefused)
	case p.isForAnother(text):
		return nil, fmt.Errorf("%w: the ID token was issued to another client", errRefused)
	}
	return body, nil
}

// isForAnother reports whether an ID token names another client as its authorized party (OpenID
// Connect Core 1.0, 3.1.3.7).
func (p *provider) isForAnother(idToken string) bool {
	party, _ := jwtClaims(idToken).Get("azp")
	client, named := party.String()
	return named && client != p.clientID
}

// encodeAnswer encodes the provider's answer for a client's callback, like Kinto's
// urllib.parse.quote(base64).
func encodeAnswer(body []byte) string {
	return strings.NewReplacer("+", "%2B", "=", "%3D").Replace(base64.StdEncoding.EncodeToString(body))
}
