package openid

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"quinto/fsm"
	"quinto/plugins"
)

// signInClass is the class of the policies whose users sign in at /signin.
const signInClass = "quinto.signin"

func init() {
	plugins.Register(plugins.Module{Name: signInClass, Policy: true, New: func() any { return new(signInPolicy) },
		Settings: append(slices.Clip(declared), plugins.Setting{
			Name: "multiauth.policy.*.authorize_url multiauth.policy.*.token_url multiauth.policy.*.userinfo_url multiauth.policy.*.scope",
			Doc:  "`quinto.signin`: see [Sign in with a provider](../how-to/sign-in-with-a-provider.md)"}),
		Exposure: func(s *plugins.Settings) plugins.Exposure {
			return plugins.Exposure{SignIn: true, Warnings: []string{"everybody with an account at the provider of the policy " + s.Name + " can sign in"}}
		}})
	plugins.Register(plugins.Module{Name: signInClass + ".routes", New: func() any { return new(signIn) },
		Auto: func(s *plugins.Settings) bool { return len(policies(s, signInClass)) > 0 }})
}

// presets are the defaults of the policies with these names. At GitHub, a login can pass to another person.
var presets = map[string]map[string]string{
	"google": {"issuer": "https://accounts.google.com"},
	"github": {"authorize_url": "https://github.com/login/oauth/authorize", "token_url": "https://github.com/login/oauth/access_token",
		"userinfo_url": "https://api.github.com/user", "userid_field": "id"},
}

// readSignIn is readSettings for a policy of signInClass.
func readSignIn(s *plugins.Settings, name string) (*settings, error) {
	prefix := "multiauth.policy." + name + "."
	text := func(key string) string { return s.Text(prefix+key, presets[name][key]) }
	c := &settings{name: name, issuer: text("issuer"), clientID: text("client_id"), clientSecret: text("client_secret"),
		userIDField: text("userid_field"), scopes: s.List(prefix + "scope"), callbacks: s.List(prefix + "trusted_callback_urls"),
		stateSeconds: 3600, stateBytes: 32}
	urls, unread := []string{"issuer"}, []string{"authorize_url", "token_url", "userinfo_url"}
	if c.issuer == "" {
		urls, unread = unread, nil
		c.endpoints = &metadata{Authorization: text("authorize_url"), Token: text("token_url"), UserInfo: text("userinfo_url")}
	} else {
		c.userIDField = s.Text(prefix+"userid_field", "sub")
		c.scopes = slices.Compact(slices.Sorted(slices.Values(append(strings.Fields(s.Text(prefix+"scope", "profile")), "openid"))))
	}
	for _, key := range urls {
		if u, err := url.Parse(text(key)); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
			return nil, fmt.Errorf("%s%s: a URL is needed (issuer for OpenID; authorize_url, token_url and userinfo_url for plain OAuth 2)", prefix, key)
		}
	}
	for _, key := range append(unread, "audience", "allowed_scopes", "ask_userinfo", "verify_id_token", "trusted_client_ids", "header_type", "realm",
		"verification_ttl_seconds", "state_ttl_seconds", "state_length") {
		if _, given := s.Lookup(prefix + key); given {
			return nil, fmt.Errorf("%s%s would have no effect in this policy", prefix, key)
		}
	}
	if c.clientID == "" || c.userIDField == "" {
		return nil, fmt.Errorf("%sclient_id is needed, and with plain OAuth 2 also %[1]suserid_field", prefix)
	}
	if len(c.callbacks) == 0 {
		if c.callbacks = s.List("quinto.app_urls"); s.Local {
			c.callbacks = append(c.callbacks, "http://localhost:*/*", "http://127.0.0.1:*/*")
		}
	}
	var err, failed error
	c.maxSeconds, err = s.Number(prefix+"session_max_seconds", 86400, 60, maxSessionSeconds)
	c.anyEmail, failed = s.Flag(prefix+"trust_unverified_email", false)
	return c, errors.Join(err, failed, checkName(s, name))
}

// signInPolicy stands for the users of one provider. They only have sessions.
type signInPolicy struct{ *settings }

// Provision implements plugins.Provisioner.
func (p *signInPolicy) Provision(_ context.Context, s plugins.Settings) (err error) {
	p.settings, err = readSignIn(&s, s.Name)
	return err
}

// Name implements plugins.Authenticator.
func (p *signInPolicy) Name() string { return strings.ToLower(p.name) }

// Authenticate implements plugins.Authenticator. It takes no token of the provider, which could be that of
// any application.
func (*signInPolicy) Authenticate(context.Context, string, fsm.Reader) (string, bool, error) {
	return "", false, nil
}

// Challenge implements plugins.Authenticator.
func (*signInPolicy) Challenge() string { return "" }

// Security implements plugins.Authenticator.
func (*signInPolicy) Security() string { return "" }

// SessionLifetime implements plugins.SessionLimiter.
func (p *signInPolicy) SessionLifetime() time.Duration {
	return time.Duration(p.maxSeconds) * time.Second
}
