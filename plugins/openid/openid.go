// Package openid is Kinto's plugin kinto.plugins.openid: users authenticate with an OpenID
// provider (conformance row 6.4). The policy identifies the user of an access token. The plugin
// has the endpoints through which a browser gets a token, and lists the providers.
//
// With the policy quinto.signin, the tokens of a provider stay on the server, and the page gets a
// session. That also works with plain OAuth 2.
//
// The API of this package is not stable.
package openid

import (
	"context"
	_ "embed"
	"net/http"
	"slices"
	"sync"
	"time"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

func init() {
	plugins.Register(plugins.Module{Name: moduleName, New: func() any { return new(OpenID) }})
	plugins.Register(plugins.Module{Name: policyClass, Policy: true, New: func() any { return new(Policy) },
		Settings: declared, Exposure: exposure})
}

var declared = []plugins.Setting{
	{Name: "multiauth.policy.*.issuer multiauth.policy.*.client_id multiauth.policy.*.client_secret multiauth.policy.*.audience multiauth.policy.*.userid_field " +
		"multiauth.policy.*.header_type multiauth.policy.*.realm multiauth.policy.*.verification_ttl_seconds multiauth.policy.*.state_ttl_seconds " +
		"multiauth.policy.*.state_length multiauth.policy.*.allowed_scopes multiauth.policy.*.trusted_callback_urls",
		Doc: "`kinto.plugins.openid.OpenIDConnectPolicy`: see [OpenID](../how-to/openid.md)"},
	{Name: "multiauth.policy.*.ask_userinfo multiauth.policy.*.verify_id_token multiauth.policy.*.trust_unverified_email " +
		"multiauth.policy.*.session_max_seconds multiauth.policy.*.trusted_client_ids",
		Doc: "the same policy, only in quinto"},
}

func exposure(s *plugins.Settings) plugins.Exposure {
	issuer := s.Text("multiauth.policy."+s.Name+".issuer", "")
	return plugins.Exposure{SignIn: true, Warnings: []string{"everybody with an account at " + issuer + " can sign in (the policy " + s.Name + ")"}}
}

// OpenID is the plugin.
type OpenID struct {
	providers []*provider // in the order of multiauth.policies
	callbacks []string    // patterns of those that are trusted unless a policy names its own
	settings  plugins.Settings

	mu      sync.Mutex
	claimed *recent[fsm.Path, struct{}] // states whose codes this node has exchanged
}

var (
	_ plugins.Provisioner        = (*OpenID)(nil)
	_ plugins.RouteProvider      = (*OpenID)(nil)
	_ plugins.CapabilityProvider = (*OpenID)(nil)
)

// Provision reads the parameters of the policies of this plugin. There may be none.
func (o *OpenID) Provision(_ context.Context, s plugins.Settings) error {
	o.settings, o.callbacks = s, defaultCallbacks(&s)
	o.claimed = newRecent[fsm.Path, struct{}](maxStates, maxStates)
	for _, name := range policies(&s, policyClass) {
		c, err := readSettings(&s, name)
		if err != nil {
			return err
		}
		o.providers = append(o.providers, newProvider(c))
	}
	return nil
}

// Close cancels calls in progress.
func (o *OpenID) Close() error {
	for _, p := range o.providers {
		p.close()
	}
	return nil
}

// find returns a provider by its name, or nil.
func (o *OpenID) find(name string) *provider {
	i := slices.IndexFunc(o.providers, func(p *provider) bool { return p.name == name })
	if i < 0 {
		return nil
	}
	return o.providers[i]
}

// prepare makes the first hello view wait until the providers have answered or timed out.
func (o *OpenID) prepare() error {
	if !slices.ContainsFunc(o.providers, func(p *provider) bool { return !p.asked() }) {
		return nil
	}
	return &plugins.Deferred{Work: func(ctx context.Context) error {
		var all sync.WaitGroup
		for _, p := range o.providers {
			all.Go(func() {
				if _, err := p.discover(ctx); err != nil {
					o.settings.Log.Warn("an OpenID provider sent no valid metadata", "policy", p.name, "error", err)
				}
			})
		}
		all.Wait()
		return ctx.Err()
	}}
}

// Capabilities implements plugins.CapabilityProvider.
func (o *OpenID) Capabilities() []plugins.Capability {
	if len(o.providers) == 0 {
		return nil
	}
	return []plugins.Capability{{Name: "openid", Prepare: o.prepare, BodyAt: o.describe, User: userInfo}}
}

// describe returns the capability, with Kinto's text. For a provider that has not answered yet, it
// has what the settings contain.
func (o *OpenID) describe(string) string {
	b := []byte(`{"description":"OpenID connect support.","url":"http://kinto.readthedocs.io/en/stable/api/1.x/authentication.html","providers":[`)
	for i, p := range o.providers {
		m := p.refresh()
		if m == nil {
			m = &metadata{Issuer: p.issuer}
		}
		if i > 0 {
			b = append(b, ',')
		}
		for j, member := range [...]struct{ name, value string }{{"name", p.name}, {"issuer", m.Issuer}, {"auth_path", "/openid/" + p.name + "/login"},
			{"client_id", p.clientID}, {"audience", p.audience}, {"header_type", p.headerType}, {"userinfo_endpoint", m.UserInfo}} {
			b = canon.AppendString(append(b, "{,"[min(j, 1)]), member.name)
			b = canon.AppendString(append(b, ':'), member.value)
		}
		b = append(b, '}')
	}
	return string(append(b, `]}`...))
}

// userInfo returns the profile of a user who sent a token, and {} for others.
func userInfo(ctx context.Context, userID string, _ fsm.Reader) (map[string][]byte, error) {
	profile := []byte("{}")
	if found, ok := plugins.Recall(ctx, profileKey{userID}); ok {
		profile, _ = found.([]byte)
	}
	return map[string][]byte{"profile": profile}, nil
}

//go:embed openapi.yaml
var openAPI string

// Routes implements plugins.RouteProvider. As in Kinto, the endpoints also exist without a
// provider.
func (o *OpenID) Routes() []plugins.Route {
	foreign := []string{plugins.AnyParameter} // OAuth wants unknown ones ignored (RFC 6749, 3.1 and 4.1.2)
	return []plugins.Route{
		{Method: http.MethodGet, Path: "/openid/:provider/login", Name: "openid_login", Plan: o.login, Query: foreign, OpenAPI: openAPI},
		{Method: http.MethodGet, Path: "/openid/:provider/token", Name: "openid_token", Plan: o.token, Query: foreign, OpenAPI: openAPI},
	}
}

// claim marks a state as used on this node, and returns false if it already was. The mark lasts
// as long as a state can. A code must be exchanged only once, because a provider that sees it
// twice revokes the tokens that it gave.
func (o *OpenID) claim(state fsm.Path, now time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if _, taken := o.claimed.get(state, now); taken {
		return false
	}
	o.claimed.put(state, struct{}{}, 1, now.Add(maxStateSeconds*time.Second))
	return true
}
