package openid

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"unicode"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/kit/trusted"
)

// A sign-in has two proofs of PKCE (RFC 7636): this server proves to the provider that it has begun it,
// and the page proves the same to this server. So neither code is of use to somebody who sees it.

// codeLifetime is how long the page has to use its code, in ms. The user may have to type a password.
const codeLifetime = 5 * 60_000

var challengeForm = regexp.MustCompile(`^[\w-]{43}$`)

// signIn has the endpoints for all policies of signInClass.
type signIn struct{ OpenID }

// Provision implements plugins.Provisioner.
func (s *signIn) Provision(_ context.Context, settings plugins.Settings) error {
	s.settings, s.claimed = settings, newRecent[fsm.Path, struct{}](maxStates, maxStates)
	for _, name := range policies(&settings, signInClass) {
		c, err := readSignIn(&settings, name)
		if err != nil {
			return err
		}
		s.providers = append(s.providers, newProvider(c))
	}
	return nil
}

// Capabilities implements plugins.CapabilityProvider.
func (s *signIn) Capabilities() []plugins.Capability {
	var names canon.ArrayBuilder
	for _, p := range s.providers {
		names.Add(canon.AppendString(nil, p.name))
	}
	list := string(names.Value())
	return []plugins.Capability{{Name: "signin", BodyAt: func(base string) string {
		return fmt.Sprintf(`{"description":"Sign in with a provider.","url":%s,"providers":%s}`, canon.AppendString(nil, base+"/__api__"), list)
	}}}
}

//go:embed signin.yaml
var signInAPI string

// Routes implements plugins.RouteProvider.
func (s *signIn) Routes() []plugins.Route {
	routes := []plugins.Route{
		{Method: http.MethodGet, Path: "/signin", Handle: listLinks},
		{Method: http.MethodPost, Path: "/signin/:provider", Plan: s.begin},
		{Method: http.MethodGet, Path: "/signin/:provider/callback", Plan: s.callback, Query: []string{plugins.AnyParameter}},
		{Method: http.MethodPost, Path: "/signin/:provider/session", Plan: s.session},
		{Method: http.MethodPost, Path: "/signin/:provider/link", Plan: s.link},
		{Method: http.MethodDelete, Path: "/signin/:provider/link", Plan: unlink},
	}
	for i := range routes {
		routes[i].OpenAPI, routes[i].Concurrent = signInAPI, true
	}
	return routes
}

func invalid(name, why string) error {
	return refuse(plugins.FieldError{Location: "body", Name: name, Description: why})
}

func callbackURI(r *plugins.RouteRequest, p *provider) string {
	return r.Base + "/signin/" + url.PathEscape(p.name) + "/callback"
}

func (p *provider) config(m *metadata, login *pending) *oauth2.Config {
	return &oauth2.Config{ClientID: p.clientID, ClientSecret: p.clientSecret, RedirectURL: login.RedirectURI, Scopes: p.scopes,
		Endpoint: oauth2.Endpoint{AuthURL: m.Authorization, TokenURL: m.Token}}
}

// begin answers with the provider's address for the browser.
func (s *signIn) begin(ctx context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	var sent struct{ Callback, Challenge string }
	p, err := s.withProvider(r, nil)
	switch err = cmp.Or(err, r.DecodeCommand(&sent, "callback and challenge")); {
	case err != nil:
		return nil, err
	case !challengeForm.MatchString(sent.Challenge):
		return nil, invalid("challenge", "The SHA-256 of a verifier is needed, in base64url")
	case len(sent.Callback) > maxCallbackBytes || strings.ContainsFunc(sent.Callback, func(c rune) bool { return c == '#' || c <= ' ' || c > '~' }) ||
		!trusted.URL(sent.Callback, p.callbacks):
		return nil, invalid("callback", "The URL of a page in quinto.app_urls or trusted_callback_urls is needed, without a fragment")
	}
	m, err := s.metadata(ctx, p)
	if _, later := errors.AsType[*plugins.Deferred](err); later {
		return nil, err
	} else if err != nil {
		return nil, &plugins.Error{Status: http.StatusFailedDependency, Message: "The provider cannot be used now. The log of the server says why."}
	}
	state, login, ops, err := begin(r.View, r.Now, p, pending{Callback: sent.Callback, Challenge: sent.Challenge, RedirectURI: callbackURI(r, p)}, p.endpoints == nil)
	options := []oauth2.AuthCodeOption{oauth2.S256ChallengeOption(login.Verifier)}
	if login.Nonce != "" {
		options = append(options, oidc.Nonce(login.Nonce))
	}
	to := p.config(m, &login).AuthCodeURL(state, options...)
	return &plugins.RoutePlan{Ops: ops, Response: plugins.Data(http.StatusOK, map[string]string{"url": to})}, err
}

// callback asks the provider who has signed in, and sends the browser to its page with a code of our own.
func (s *signIn) callback(ctx context.Context, r *plugins.RouteRequest) (*plugins.RoutePlan, error) {
	q, problems := arguments(r, "code", "state", "error")
	p, err := s.withProvider(r, problems)
	if err != nil {
		return nil, err
	}
	at, login, err := resume(r.View, r.Now, p.name, q.Get("state"))
	if err != nil || login.RedirectURI != callbackURI(r, p) { // somebody has begun it under another host
		return nil, cmp.Or(err, invalidState())
	}
	back := func(result string) *plugins.RouteResponse {
		return &plugins.RouteResponse{Redirect: login.Callback + "#quinto=signin:" + result, Header: map[string]string{"Cache-Control": "no-store"}}
	}
	plan := &plugins.RoutePlan{Ops: []fsm.Op{states.Delete(at)}, Response: *back("failed")}
	if q.Get("error") == "access_denied" {
		plan.Response = *back("denied")
	}
	found, known := plugins.Recall(ctx, tradeKey{at})
	if !known && q.Get("code") != "" {
		return nil, s.ask(p, at, q.Get("code"), &login)
	}
	who, _ := found.(*verified)
	switch {
	case found == false: // another request has the code, and must not lose the state
		return nil, invalidState()
	case who == nil:
		return plan, nil
	}
	code := random(32)
	op, err := states.Put(at.List().Child(plugins.Digest(code)), pending{Challenge: login.Challenge, Proved: r.Now, Until: r.Now + codeLifetime,
		User: strings.ToLower(p.name) + ":" + who.user, Name: displayName(who.profile)})
	plan.Ops, plan.Unstored = append(plan.Ops, op), back(code)
	return plan, err
}

// ask returns a *plugins.Deferred that finds out whose a code is.
func (s *signIn) ask(p *provider, state fsm.Path, code string, login *pending) error {
	return &plugins.Deferred{Work: func(ctx context.Context) error {
		if !s.claim(state, p.clock()) {
			plugins.Remember(ctx, tradeKey{state}, false)
			return nil
		}
		who, err := p.identify(ctx, code, login)
		if err != nil {
			who = nil
			s.settings.Log.Warn("a sign-in failed at the provider", "policy", p.name, "error", fmt.Sprintf("%.300s", err))
		}
		plugins.Remember(ctx, tradeKey{state}, who)
		return nil
	}}
}

// identify exchanges a code, and returns its user.
func (p *provider) identify(ctx context.Context, code string, login *pending) (*verified, error) {
	m, err := p.discover(ctx)
	if err != nil {
		return nil, err
	}
	token, err := p.config(m, login).Exchange(oidc.ClientContext(ctx, p.client), code, oauth2.VerifierOption(login.Verifier))
	if err != nil {
		return nil, err
	}
	profile := canon.Value("{}")
	if m.UserInfo != "" {
		text, err := p.get(ctx, m.UserInfo, token.AccessToken)
		if err != nil {
			return nil, err
		}
		if profile, _ = canon.Canonical(text, canon.Limits{}); profile.Kind() != canon.Object {
			return nil, errors.New("the profile is not a JSON object")
		}
	}
	if p.endpoints == nil {
		text, _ := token.Extra("id_token").(string)
		id, err := p.verifier(m, p.clientID).Verify(ctx, text)
		if err != nil {
			return nil, fmt.Errorf("ID token: %w", err)
		}
		if p.isForAnother(text) {
			return nil, errors.New("the ID token was issued to another client")
		}
		if m.UserInfo == "" {
			profile = jwtClaims(text)
		}
		sub, _ := profile.Get("sub")
		if subject, _ := sub.String(); id.Nonce != login.Nonce || subject != id.Subject { // OpenID Connect Core 1.0, 5.3.2
			return nil, errors.New("the ID token belongs to another sign-in, or to another user than the profile")
		}
	}
	if id, _ := profile.Get(p.userIDField); id.IsInt() { // as at GitHub
		profile = canon.Set(profile, p.userIDField, canon.AppendString(nil, string(id)))
	}
	who := new(verified)
	return who, who.read(profile, p.settings)
}

// displayName returns what a profile calls its user, in up to 100 characters, or "". Others see it, so it
// is never an address.
func displayName(profile canon.Value) string {
	for _, field := range []string{"name", "preferred_username", "login"} {
		v, _ := profile.Get(field)
		if name, _ := v.String(); name != "" && !strings.ContainsFunc(name, unicode.IsControl) && !strings.Contains(name, "@") {
			return fmt.Sprintf("%.100s", name)
		}
	}
	return ""
}
