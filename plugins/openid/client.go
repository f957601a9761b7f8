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
	"slices"
	"strings"

	"quinto/fsm/canon"
)

// A provider tells the user of any token, whichever application it was issued to. Without the check
// in this file, every application that a user signs in to could sign in here as that user.

// anyClient in trusted_client_ids accepts the tokens of all applications.
const anyClient = "*"

func (c *settings) trustsAll() bool { return slices.Contains(c.clients, anyClient) }

// clientClaims name the application that a token was issued to: in RFC 9068 and RFC 7662, in OpenID
// Connect, at Okta, and at Microsoft.
var clientClaims = []string{"client_id", "azp", "cid", "appid"}

// checkClient finds out whether an accepted token was issued to a trusted application. doubt says
// why that is not proved. The error is errRefused, for a token that is meant for another use.
func (p *provider) checkClient(ctx context.Context, m *metadata, token string) (doubt, err error) {
	claims := jwtClaims(token)
	if err := checkBearer(claims); err != nil {
		return nil, err
	}
	if p.trustsAll() || p.audience != "" && len(p.clients) == 1 { // an audience is enough, unless the settings name the clients too
		return nil, nil
	}
	named := p.applications(m, claims)
	if named != nil && p.audience == "" { // the provider has accepted the token, but may not have read all of it
		if _, err := m.keySet.VerifySignature(ctx, token); err != nil {
			named = nil
		}
	}
	if named == nil && m.Introspection != "" {
		if claims, doubt = p.introspect(ctx, m, token); doubt != nil {
			return doubt, nil
		}
		if err := checkBearer(claims); err != nil {
			return nil, err
		}
		named = p.applications(m, claims)
	}
	if slices.ContainsFunc(named, func(id string) bool { return slices.Contains(p.clients, id) }) {
		return nil, nil
	}
	return fmt.Errorf("%w: of its applications %q, none is client_id or in trusted_client_ids", errRefused, named), nil
}

// checkBearer refuses a logout token, and one that is bound to a key (RFC 9449, 7.2).
func checkBearer(claims canon.Value) error {
	for _, name := range []string{"events", "cnf"} {
		if _, has := claims.Get(name); has {
			return fmt.Errorf("%w: with the claim %s it is no bearer token", errRefused, name)
		}
	}
	return nil
}

// applications returns the client that claims name, or else their audiences; nil: they say nothing.
// The provider itself and this API, as audiences, are no applications.
func (p *provider) applications(m *metadata, claims canon.Value) (named []string) {
	for _, name := range clientClaims {
		value, _ := claims.Get(name)
		if id, _ := value.String(); id != "" {
			return []string{id}
		}
	}
	value, _ := claims.Get("aud")
	var audiences []string
	if one, ok := value.String(); ok {
		audiences = []string{one}
	} else {
		_ = json.Unmarshal(value, &audiences) // otherwise there are none
	}
	for _, audience := range audiences {
		api := audience == p.audience && !slices.Contains(p.clients, audience)
		if !api && audience != m.UserInfo && strings.TrimRight(audience, "/") != strings.TrimRight(m.Issuer, "/") {
			named = append(named, audience)
		}
	}
	return named
}

// jwtClaims returns the claims of a signed JWT without verifying it, or nil for another token.
func jwtClaims(token string) canon.Value {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return nil
	}
	// Decoded as leniently as a provider might: an unusual spelling must not hide the claims.
	text, _ := base64.RawURLEncoding.DecodeString(strings.NewReplacer("+", "-", "/", "_", "=", "", "~", "").Replace(parts[1]))
	claims, _ := canon.Canonical(text, canon.Limits{})
	return claims
}

// errOutage means that introspection may be able to judge a token later. Other errors may last for ever.
var errOutage = errors.New("introspection is down")

// introspect asks the provider about a token (RFC 7662). Providers differ in where they take the
// client's secret, so it tries the header if the form is refused.
func (p *provider) introspect(ctx context.Context, m *metadata, token string) (canon.Value, error) {
	form := url.Values{"token": {token}, "client_id": {p.clientID}, "client_secret": {p.clientSecret}}
	status, body, err := p.post(ctx, m.Introspection, form, false)
	if err == nil && status >= 400 && !isTemporary(status) {
		status, body, err = p.post(ctx, m.Introspection, url.Values{"token": {token}}, true)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errOutage, err)
	}
	claims, _ := canon.Canonical(body, canon.Limits{})
	value, _ := canon.Value(claims).Get("active")
	switch active, ok := value.Bool(); {
	case isTemporary(status) && status != http.StatusNotImplemented:
		return nil, fmt.Errorf("%w: %s answers %d", errOutage, m.Introspection, status)
	case status != http.StatusOK || !ok:
		return nil, fmt.Errorf("%s answers %d, and not whether a token is active: let this client use it, or set audience or trusted_client_ids = %s",
			m.Introspection, status, anyClient)
	case !active: // that is also what some providers say of the tokens of other clients
		return nil, fmt.Errorf("%w: introspection says that it is not active", errRefused)
	}
	return claims, nil
}

// post sends a form to the provider. With basic, the client's secret is in the header.
func (p *provider) post(ctx context.Context, to string, form url.Values, basic bool) (status int, body []byte, err error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, to, strings.NewReader(form.Encode()))
	if err != nil {
		return 0, nil, err
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.Header.Set("Accept", "application/json")
	if basic {
		r.SetBasicAuth(url.QueryEscape(p.clientID), url.QueryEscape(p.clientSecret)) // RFC 6749, 2.3.1
	}
	resp, err := p.client.Do(r)
	if err != nil {
		return 0, nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err = io.ReadAll(resp.Body)
	return resp.StatusCode, body, err
}
