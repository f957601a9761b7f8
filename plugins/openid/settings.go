package openid

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"quinto/plugins"
)

const (
	moduleName  = "kinto.plugins.openid"
	policyClass = moduleName + ".OpenIDConnectPolicy"
)

// Limits of the settings of a policy.
const (
	maxVerificationSeconds = 30 * 24 * 3600
	maxSessionSeconds      = 10 * 365 * 24 * 3600
	maxStateSeconds        = 24 * 3600
	minStateBytes          = 8
	maxStateBytes          = 256
)

// settings are the parameters multiauth.policy.<name>.* of one policy: Kinto's, and some of
// quinto's own.
type settings struct {
	name         string // as written in the settings
	issuer       string
	clientID     string
	clientSecret string
	audience     string // if not empty, tokens are JWTs for this audience, and are verified here
	headerType   string
	realm        string
	userIDField  string
	keepSeconds  int64 // verification_ttl_seconds
	maxSeconds   int64 // session_max_seconds
	stateSeconds int64
	stateBytes   int // state_length
	scopes       []string
	callbacks    []string // trusted_callback_urls; nil: local ones, and the admin's

	askUserInfo   bool // ask_userinfo; false: the verified token's claims are the profile
	verifyIDToken bool // verify_id_token
	anyEmail      bool // trust_unverified_email
	// clients are the applications whose tokens count: trusted_client_ids, and client_id.
	clients []string
	// endpoints are those of a provider with plain OAuth 2; nil: they are discovered.
	endpoints *metadata
	asKinto   bool // no PKCE; a login may end under another host; email_verified may be missing
}

// readSettings reads the parameters of the policy called name. The error names the setting.
func readSettings(s *plugins.Settings, name string) (*settings, error) {
	prefix := "multiauth.policy." + name + "."
	c := &settings{name: name,
		issuer: s.Text(prefix+"issuer", ""), clientID: s.Text(prefix+"client_id", ""), clientSecret: s.Text(prefix+"client_secret", ""),
		audience: s.Text(prefix+"audience", ""), headerType: s.Text(prefix+"header_type", "Bearer"), realm: s.Text(prefix+"realm", "Realm"),
		userIDField: s.Text(prefix+"userid_field", "sub"), scopes: s.List(prefix + "allowed_scopes"), callbacks: s.List(prefix + "trusted_callback_urls")}
	c.clients = append(s.List(prefix+"trusted_client_ids"), c.clientID)
	if _, given := s.Lookup(prefix + "allowed_scopes"); !given {
		c.scopes = []string{"openid", "email", "profile"}
	}
	for _, text := range []struct{ name, value string }{{"issuer", c.issuer}, {"client_id", c.clientID}} {
		if text.value == "" {
			return nil, fmt.Errorf("%s%s is needed", prefix, text.name)
		}
	}
	if u, err := url.Parse(c.issuer); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, fmt.Errorf("%sissuer: %q cannot be used (allowed: an absolute URL of http or https)", prefix, c.issuer)
	}
	if err := checkName(s, name); err != nil {
		return nil, err
	}
	var err error
	number := func(into *int64, name string, otherwise, least, most int64) {
		if err == nil {
			*into, err = s.Number(prefix+name, otherwise, least, most)
		}
	}
	flag := func(into *bool, name string, otherwise bool) {
		if err == nil {
			*into, err = s.Flag(prefix+name, otherwise)
		}
	}
	var stateBytes int64
	number(&c.keepSeconds, "verification_ttl_seconds", 86400, 0, maxVerificationSeconds)
	number(&c.maxSeconds, "session_max_seconds", 86400, 60, maxSessionSeconds)
	number(&c.stateSeconds, "state_ttl_seconds", 3600, 1, maxStateSeconds)
	number(&stateBytes, "state_length", 32, minStateBytes, maxStateBytes)
	flag(&c.askUserInfo, "ask_userinfo", true)
	flag(&c.verifyIDToken, "verify_id_token", true)
	flag(&c.anyEmail, "trust_unverified_email", false)
	if err == nil {
		c.asKinto, err = s.AsKinto()
	}
	c.stateBytes = int(stateBytes)
	if err == nil && !c.askUserInfo && c.audience == "" {
		err = fmt.Errorf("%sask_userinfo = false needs %saudience: without it, tokens for other servers would be accepted", prefix, prefix)
	}
	return c, err
}

// prefix returns what the ids of the users begin with, without the colon.
func (c *settings) prefix() string { return strings.ToLower(c.name) }

// checkName refuses a name that does not fit into a path, or whose users would be those of another
// policy: ids begin with the name in lower case.
func checkName(s *plugins.Settings, name string) error {
	if strings.ContainsAny(name, "/\x00") {
		return fmt.Errorf("multiauth.policies: %q cannot be the name of an OpenID policy, because the name is part of a path", name)
	}
	same := func(other string) bool { return other != name && strings.EqualFold(other, name) }
	if slices.ContainsFunc(s.List("multiauth.policies"), same) || strings.ToLower(name) == plugins.AccountKind {
		return fmt.Errorf("multiauth.policies: %q cannot be the name of an OpenID policy, because its users would have the ids of others", name)
	}
	return nil
}

// policies returns the names of the policies of a class, in the order of multiauth.policies.
func policies(s *plugins.Settings, class string) []string {
	return slices.DeleteFunc(s.List("multiauth.policies"), func(name string) bool {
		return s.Text("multiauth.policy."+name+".use", "") != class
	})
}
