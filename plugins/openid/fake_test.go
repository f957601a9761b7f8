package openid

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/coreos/go-oidc/v3/oidc/oidctest"

	"quinto/fsm"
	"quinto/plugins"
)

// fake is a provider that can misbehave, unlike a real one.
type fake struct {
	*httptest.Server
	mu      sync.Mutex
	keys    map[string]*rsa.PrivateKey // published, by kid
	answers map[string]http.HandlerFunc
	calls   map[string]int
}

func newFake(t *testing.T) *fake {
	t.Helper()
	f := &fake{keys: map[string]*rsa.PrivateKey{}, answers: map[string]http.HandlerFunc{}, calls: map[string]int{}}
	f.Server = httptest.NewServer(f)
	t.Cleanup(f.Close)
	f.answers["/.well-known/openid-configuration"] = func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprintf(w, `{"issuer":%q,"authorization_endpoint":"%[1]s/auth","token_endpoint":"%[1]s/token","userinfo_endpoint":"%[1]s/me","jwks_uri":"%[1]s/jwks"}`, f.URL)
	}
	f.answers["/jwks"] = func(w http.ResponseWriter, r *http.Request) {
		f.mu.Lock()
		defer f.mu.Unlock()
		s := &oidctest.Server{}
		for id, key := range f.keys {
			s.PublicKeys = append(s.PublicKeys, oidctest.PublicKey{PublicKey: key.Public(), KeyID: id, Algorithm: oidc.RS256})
		}
		s.SetIssuer(f.URL)
		r.URL.Path = "/keys"
		s.ServeHTTP(w, r)
	}
	f.answers["/me"] = text(`{"sub":"alice","email":"a@example.org"}`)
	f.rotate(t, "k1")
	return f
}

func text(body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(body)) }
}

func status(code int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }
}

// endless sends until the client closes the connection.
func endless(w http.ResponseWriter, r *http.Request) {
	_, _ = w.Write([]byte(`{"sub":"`))
	for block := make([]byte, 64<<10); r.Context().Err() == nil; {
		if _, err := w.Write(block); err != nil {
			return
		}
	}
}

// slow answers only after the client has gone.
func slow(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

func (f *fake) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	f.calls[r.URL.Path]++
	answer := f.answers[r.URL.Path]
	f.mu.Unlock()
	if answer == nil {
		answer = status(http.StatusNotFound)
	}
	answer(w, r)
}

// RoundTrip answers without a network, which a test under synctest cannot wait for.
func (f *fake) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	f.ServeHTTP(w, r.Clone(r.Context()))
	return w.Result(), nil
}

func (f *fake) set(path string, answer http.HandlerFunc) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.answers[path] = answer
}

func (f *fake) called(path string) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.calls[path]
}

// rotate replaces all published keys with a new one.
func (f *fake) rotate(t *testing.T, kid string) {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.keys = map[string]*rsa.PrivateKey{kid: key}
}

// sign returns a JWT that is signed with the published key kid.
func (f *fake) sign(t *testing.T, kid string, claims map[string]any) string {
	t.Helper()
	all := map[string]any{"iss": f.URL, "aud": "api", "sub": "alice", "exp": time.Now().Add(time.Hour).Unix()}
	maps.Copy(all, claims)
	b, err := json.Marshal(all)
	if err != nil {
		t.Fatal(err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return oidctest.SignIDToken(f.keys[kid], kid, oidc.RS256, string(b))
}

// lookup returns the settings for a policy called p that uses this provider.
func (f *fake) lookup(more map[string]string) plugins.Settings {
	all := map[string]string{"multiauth.policies": "p", "multiauth.policy.p.use": policyClass, "multiauth.policy.p.issuer": f.URL,
		"multiauth.policy.p.client_id": "cid", "multiauth.policy.p.client_secret": "secret"}
	for name, value := range more {
		all["multiauth.policy.p."+name] = value
	}
	return plugins.Settings{Name: "p", Log: slog.New(slog.DiscardHandler),
		Lookup: func(name string) (string, bool) { value, ok := all[name]; return value, ok }}
}

// clock only changes when the test moves it.
type clock struct {
	mu    sync.Mutex
	begin time.Time
	ahead time.Duration
}

func (c *clock) now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.begin.Add(c.ahead)
}

func (c *clock) advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ahead += d
}

func newPolicy(t *testing.T, f *fake, more map[string]string) (*Policy, *clock) {
	t.Helper()
	p, c := new(Policy), &clock{begin: time.Now()}
	if err := p.Provision(context.Background(), f.lookup(more)); err != nil {
		t.Fatal(err)
	}
	p.provider.clock = c.now
	t.Cleanup(func() { _ = p.Close() })
	return p, c
}

// noLocks is a state in which nobody was ever locked out, and a login has obtained every token.
type noLocks struct{ fsm.Reader }

func (noLocks) Get(at fsm.Path) (fsm.Object, error) {
	if !obtained.Has(at.List()) {
		return fsm.Object{}, nil
	}
	return fsm.Object{Path: at, Revision: 1, Data: []byte("{}")}, nil
}

func (noLocks) List(fsm.Path) (fsm.ListInfo, error) { return fsm.ListInfo{}, nil }

// noLogins is like noLocks, but no login has obtained a token.
type noLogins struct{ noLocks }

func (noLogins) Get(fsm.Path) (fsm.Object, error) { return fsm.Object{}, nil }

// who authenticates as the server does, and tries again after slow work. It returns "" if nobody
// is authenticated.
func who(t *testing.T, p *Policy, authorization string) string {
	t.Helper()
	return whoOn(t, p, authorization, noLocks{})
}

func whoOn(t *testing.T, p *Policy, authorization string, r fsm.Reader) string {
	t.Helper()
	ctx := plugins.WithMemo(context.Background())
	for range 3 {
		user, ok, err := p.Authenticate(ctx, authorization, r)
		if err == nil {
			if !ok {
				return ""
			}
			return user
		}
		var later *plugins.Deferred
		if !errors.As(err, &later) {
			t.Fatal(err)
		}
		if err := later.Work(ctx); err != nil {
			t.Fatal(err)
		}
	}
	t.Fatal("the policy keeps asking for work")
	return ""
}
