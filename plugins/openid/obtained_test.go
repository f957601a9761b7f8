package openid_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"quinto/node"
)

// obtain logs in at a node, and makes the provider answer with this access token.
func (i *issuer) obtain(t *testing.T, node, token string) (location string) {
	t.Helper()
	state := i.begin(t, node)
	i.mu.Lock()
	i.answer = func(w http.ResponseWriter, id string) {
		_, _ = fmt.Fprintf(w, `{"access_token":%q,"id_token":%q}`, token, id)
	}
	i.mu.Unlock()
	_, location = ask(t, 307, "GET", node+"/openid/"+i.policy+"/token?code=c&state="+state, "")
	return location
}

// The provider tells the user of any token. Nothing says whose application got this one.
func TestTokenOfAnUnknownApplicationNeedsALoginHere(t *testing.T) {
	i := newIssuer(t)
	urls := start(t, 3, fmt.Sprintf(openidINI, i.URL))
	for n, at := range urls {
		token := fmt.Sprint("good-bob.", n)
		for _, node := range urls {
			ask(t, 401, "GET", node+"/buckets", token)
		}
		i.obtain(t, at, token)
		for _, node := range urls {
			ask(t, 201, "POST", node+"/buckets", token)
			ask(t, 200, "GET", node+"/buckets", token)
		}
	}
}

// No node can know what was revoked during an outage, or what only other nodes have refused.
func TestTokenThatIntrospectionVouchedForIsRefusedDuringItsOutage(t *testing.T) {
	var down atomic.Bool
	introspection := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if down.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		_, _ = w.Write([]byte(`{"active":true,"client_id":"cid"}`))
	}))
	defer introspection.Close()
	i := newIssuer(t)
	i.asks = introspection.URL
	urls := start(t, 3, fmt.Sprintf(openidINI, i.URL))
	i.obtain(t, urls[0], "good-bob.here")
	down.Store(true)
	for _, node := range urls {
		ask(t, 401, "GET", node+"/buckets", "good-bob.here")
		ask(t, 401, "POST", node+"/buckets", "good-bob.here")
		ask(t, 401, "GET", node+"/buckets", "good-bob.elsewhere")
	}
	down.Store(false)
	for _, node := range urls {
		ask(t, 200, "GET", node+"/buckets", "good-bob.here")
		ask(t, 200, "GET", node+"/buckets", "good-bob.elsewhere")
	}
}

func TestTokenOfALoginHereEndsWhenIntrospectionTakesItsWordBack(t *testing.T) {
	var active atomic.Bool
	introspection := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprintf(w, `{"active":%t,"client_id":"cid"}`, active.Load())
	}))
	defer introspection.Close()
	i := newIssuer(t)
	i.asks = introspection.URL
	node := start(t, 1, fmt.Sprintf(openidINI, i.URL))[0]
	i.obtain(t, node, "good-bob.hidden")
	active.Store(true)
	i.obtain(t, node, "good-bob.revoked")
	active.Store(false)
	ask(t, 200, "GET", node+"/buckets", "good-bob.hidden")
	ask(t, 401, "GET", node+"/buckets", "good-bob.revoked")
	introspection.Close() // an outage does not bring it back
	ask(t, 401, "GET", node+"/buckets", "good-bob.revoked")
}

// Otherwise introspection could not revoke its token, and a revoked one would count again.
func TestLoginFailsDuringAnOutageOfIntrospection(t *testing.T) {
	var status atomic.Int32
	introspection := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if status.Load() == 0 {
			panic(http.ErrAbortHandler)
		}
		w.WriteHeader(int(status.Load()))
		_, _ = w.Write([]byte("<h1>Sorry</h1>"))
	}))
	defer introspection.Close()
	i := newIssuer(t)
	i.asks = introspection.URL
	node := start(t, 1, fmt.Sprintf(openidINI, i.URL))[0]
	for answer, want := range map[int32]int{
		0: 401, 408: 401, 429: 401, 500: 401, 503: 401,
		200: 200, 302: 200, 401: 200, 403: 200, 404: 200, 501: 200, // some providers never answer otherwise
	} {
		status.Store(answer)
		token := fmt.Sprint("good-bob.", answer)
		if to := i.obtain(t, node, token); strings.Contains(to, "temporarily_unavailable") != (want == 401) {
			t.Errorf("introspection answers %d, and the login ends at %s", answer, to)
		}
		ask(t, want, "GET", node+"/buckets", token)
	}
}

func TestAllApplicationsCanBeTrusted(t *testing.T) {
	i := newIssuer(t)
	node := start(t, 1, fmt.Sprintf(openidINI, i.URL)+"multiauth.policy.idp.trusted_client_ids = *\n")[0]
	ask(t, 200, "GET", node+"/buckets", "good-bob")
}

func TestManyLoginsOnlyEndTheUsersOwnTokens(t *testing.T) {
	const maxObtained = 50 // as docs/reference/limits.md says
	i := newIssuer(t)
	node := start(t, 1, fmt.Sprintf(openidINI, i.URL))[0]
	i.obtain(t, node, "good-anna")
	for n := range maxObtained + 1 {
		i.obtain(t, node, fmt.Sprint("good-bob.", n))
	}
	i.obtain(t, node, fmt.Sprint("good-bob.", maxObtained)) // a provider may give a token again
	for token, want := range map[string]int{"good-anna": 200, "good-bob.0": 401, "good-bob.1": 200} {
		ask(t, want, "GET", node+"/buckets", token)
	}
}

// command does what a command does on the socket of the first node below root.
func command(t *testing.T, root, name string, in, out any) {
	t.Helper()
	socket, err := node.Dial(t.Context(), filepath.Join(root, "data0"))
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	if err := node.Ask(t.Context(), socket, name, in, out); err != nil {
		t.Fatal(err)
	}
}

func TestLockEndsObtainedTokensForGood(t *testing.T) {
	i, root := newIssuer(t), t.TempDir()
	i.policy = "Corp" // the ids of its users begin with corp
	at := startIn(t, root, 1, strings.ReplaceAll(fmt.Sprintf(openidINI, i.URL), "idp", i.policy))[0]
	i.obtain(t, at, "good-bob")
	ask(t, 200, "GET", at+"/buckets", "good-bob")
	command(t, root, node.CallLockUser, node.LockRequest{User: "corp:bob"}, new(node.Ended))
	command(t, root, node.CallUnlockUser, node.LockRequest{User: "corp:bob"}, nil)
	ask(t, 401, "GET", at+"/buckets", "good-bob")
}

func TestFlushCacheEndsObtainedTokensAndUnfinishedLogins(t *testing.T) {
	i, root := newIssuer(t), t.TempDir()
	at := startIn(t, root, 1, fmt.Sprintf(openidINI, i.URL))[0]
	for _, token := range []string{"good-anna", "good-bob"} {
		i.obtain(t, at, token)
		ask(t, 200, "GET", at+"/buckets", token)
	}
	state := i.begin(t, at)
	command(t, root, node.CallFlushCache, struct{}{}, nil)
	ask(t, 401, "GET", at+"/buckets", "good-anna")
	ask(t, 401, "GET", at+"/buckets", "good-bob")
	ask(t, 400, "GET", at+"/openid/idp/token?code=c&state="+state, "")
}

// A page must not get a token that would be refused as soon as the provider is back.
func TestLoginFailsIfItsTokenCannotBeRemembered(t *testing.T) {
	i := newIssuer(t)
	node := start(t, 1, fmt.Sprintf(openidINI, i.URL))[0]
	if to := i.obtain(t, node, "down"); !strings.Contains(to, "error=temporarily_unavailable") {
		t.Errorf("sent to %s", to)
	}
}
