package openid

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"testing"
)

func TestJWTsOfOtherApplications(t *testing.T) {
	f := newFake(t)
	for _, c := range []struct {
		claims  map[string]any
		trusted string
		want    string
	}{
		{map[string]any{"aud": "cid"}, "", "alice"},
		{map[string]any{"aud": "account", "azp": "cid"}, "", "alice"},
		{map[string]any{"aud": f.URL}, "", ""},
		{map[string]any{"aud": "other"}, "", ""},
		{map[string]any{"aud": []string{"other", f.URL + "/me"}}, "", ""},
		{map[string]any{"aud": []string{"cid", "account"}, "azp": "other"}, "", ""},
		{map[string]any{"aud": f.URL, "client_id": "other"}, "", ""},
		{map[string]any{"azp": "phone"}, "watch phone", "alice"},
		{map[string]any{"azp": "other"}, "*", "alice"},
	} {
		p, _ := newPolicy(t, f, map[string]string{"trusted_client_ids": c.trusted})
		if got := whoOn(t, p, "Bearer "+f.sign(t, "k1", c.claims), noLogins{}); got != c.want {
			t.Errorf("%v, with %q trusted: %q, want %q", c.claims, c.trusted, got, c.want)
		}
	}
}

// A provider may accept a token with something appended, which then looks like a JWT.
func TestClaimsWithoutASignatureNameNoApplication(t *testing.T) {
	p, _ := newPolicy(t, newFake(t), nil)
	forged := "opaque." + base64.RawURLEncoding.EncodeToString([]byte(`{"client_id":"cid"}`)) + ".x"
	if got := whoOn(t, p, "Bearer "+forged, noLogins{}); got != "" {
		t.Errorf("%q", got)
	}
}

func TestOpaqueTokensOfOtherApplications(t *testing.T) {
	f := newFake(t)
	f.set("/.well-known/openid-configuration", text(fmt.Sprintf(
		`{"issuer":%q,"authorization_endpoint":"%[1]s/auth","userinfo_endpoint":"%[1]s/me","introspection_endpoint":"%[1]s/ask"}`, f.URL)))
	f.set("/ask", func(w http.ResponseWriter, r *http.Request) {
		if id, secret, _ := r.BasicAuth(); id != "cid" || secret != "secret" || r.FormValue("token") == "unanswered" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		token := r.FormValue("token")
		_, _ = fmt.Fprintf(w, `{"active":%v,"client_id":%q}`, token != "hidden", token)
	})
	p, _ := newPolicy(t, f, nil)
	for token, want := range map[string]string{"cid": "alice", "other": "", "hidden": "", "unanswered": ""} {
		if got := whoOn(t, p, "Bearer "+token, noLogins{}); got != want {
			t.Errorf("%s: %q, want %q", token, got, want)
		}
		if got := who(t, p, "Bearer "+token); got != "alice" {
			t.Errorf("%s, which a login here has obtained: %q", token, got)
		}
	}
	// A refusal is not remembered: the provider may only have been unable to say.
	whoOn(t, p, "Bearer unanswered", noLogins{})
	f.set("/ask", text(`{"active":true,"client_id":"cid"}`))
	if got := whoOn(t, p, "Bearer unanswered", noLogins{}); got != "alice" {
		t.Errorf("when the provider answers again: %q", got)
	}
}

func TestAnAudienceIsNotAll(t *testing.T) {
	f := newFake(t)
	for _, c := range []struct{ claim, value, trusted, want string }{
		{"azp", "other", "", "alice"},
		{"azp", "other", "phone", ""},
		{"client_id", "phone", "phone", "alice"},
		{"name", "no client", "phone", ""},
		{"events", "logout", "", ""},
		{"cnf", "key", "", ""},
	} {
		p, _ := newPolicy(t, f, map[string]string{"audience": "api", "trusted_client_ids": c.trusted})
		if got := who(t, p, "Bearer "+f.sign(t, "k1", map[string]any{c.claim: c.value})); got != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

// With trusted clients, an audience proves nothing about the client, whatever its name is.
func TestTrustedClientsAreProvedBesideAnAudience(t *testing.T) {
	f := newFake(t)
	p, _ := newPolicy(t, f, map[string]string{"audience": f.URL, "trusted_client_ids": "cid"})
	if got := who(t, p, "Bearer "+f.sign(t, "k1", map[string]any{"aud": f.URL})); got != "" {
		t.Errorf("a token that names no client: %q", got)
	}
	f.set("/.well-known/openid-configuration", text(fmt.Sprintf(
		`{"issuer":%q,"authorization_endpoint":"%[1]s/auth","userinfo_endpoint":"%[1]s/me","jwks_uri":"%[1]s/jwks","introspection_endpoint":"%[1]s/ask"}`, f.URL)))
	for client, want := range map[string]string{"cid": "alice", "other": ""} {
		f.set("/ask", text(fmt.Sprintf(`{"active":true,"client_id":%q}`, client)))
		p, _ = newPolicy(t, f, map[string]string{"audience": "api", "trusted_client_ids": "cid"})
		if got := who(t, p, "Bearer "+f.sign(t, "k1", nil)); got != want {
			t.Errorf("introspection says %s: %q, want %q", client, got, want)
		}
	}
}

func TestPoliciesShareNoUsers(t *testing.T) {
	s := newFake(t).lookup(nil)
	for name, free := range map[string]bool{"p": true, "P": false, "Account": false} {
		if err := checkName(&s, name); (err == nil) != free {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Programs that embed a node often wrap it, for traces or in tests.
func TestDefaultTransportCanHaveAnyType(t *testing.T) {
	f, before := newFake(t), http.DefaultTransport
	http.DefaultTransport = struct{ http.RoundTripper }{before}
	defer func() { http.DefaultTransport = before }()
	p, _ := newPolicy(t, f, nil)
	if got := who(t, p, "Bearer "+f.sign(t, "k1", map[string]any{"aud": "cid"})); got != "alice" {
		t.Errorf("%q", got)
	}
}
