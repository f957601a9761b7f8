package node_test

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quinto/fsm"
	"quinto/node"
	"quinto/node/nodetest"
	"quinto/plugins"
)

// fetch returns the status and the body of an answer, or the error.
func fetch(c *http.Client, method, url, body string) string {
	r, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return err.Error()
	}
	r.Header.Set("Content-Type", "application/json")
	answer, err := c.Do(r)
	if err != nil {
		return err.Error()
	}
	defer answer.Body.Close()
	text, _ := io.ReadAll(answer.Body)
	return answer.Status + " " + string(text)
}

func TestOpenAgainFindsSettingsAndData(t *testing.T) {
	t.Setenv("KINTO_READONLY", "true") // it is not for an embedded node
	o := node.Options{DataDir: t.TempDir(), Settings: map[string]string{"server.port": "0", "kinto.project_name": "mine"}}
	for _, status := range []string{"201", "200"} {
		n, err := node.Open(t.Context(), o)
		if err != nil {
			t.Fatal(err)
		}
		admin := n.Client(plugins.LocalAdministrator)
		if got := fetch(admin, "PUT", n.URL()+"buckets/b", "{}"); !strings.HasPrefix(got, status) {
			t.Errorf("%s, want %s", got, status)
		}
		if got := fetch(admin, "GET", n.URL(), ""); !strings.Contains(got, `"project_name":"mine"`) {
			t.Error(got)
		}
		select {
		case <-n.Done():
			t.Errorf("done while it runs: %v", n.Err())
		default:
		}
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
		if <-n.Done(); n.Err() != nil {
			t.Error(n.Err())
		}
		if _, err := admin.Get(n.URL()); !errors.Is(err, fsm.ErrClosed) {
			t.Errorf("a request after Close: %v", err)
		}
		if err := n.View(t.Context(), func(fsm.Reader) error { return nil }); err == nil {
			t.Error("a view after Close")
		}
	}
}

func TestClientIsItsUserWithAllRules(t *testing.T) {
	n := nodetest.Start(t, nodetest.INI(accountsINI)).Nodes[0]
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a token has left the node") }))
	defer other.Close()
	const ann, admin = "account:ann", plugins.LocalAdministrator
	for _, c := range []struct{ user, method, url, body, want string }{
		{ann, "GET", n.URL(), "", `no session for the user "account:ann"`},
		{"nobody:x", "GET", n.URL(), "", "no session"},
		{admin, "PUT", n.URL() + "accounts/ann", `{"data":{"password":"the first password"}}`, "201 Created"},
		{admin, "PUT", n.URL() + "buckets/private", "{}", "201 Created"},
		{ann, "GET", n.URL() + "buckets/private", "", "403 Forbidden"},
		{ann, "GET", other.URL + "/v1/", "", `"id":"account:ann"`},
		{admin, "PUT", n.URL() + "accounts/ann", `{"data":{"password":"ends her sessions"}}`, "200 OK"},
		{ann, "GET", n.URL(), "", `"id":"account:ann"`},
		{admin, "DELETE", n.URL() + "accounts/ann", "", "200 OK"},
		{ann, "GET", n.URL(), "", "no session"},
	} {
		if got := fetch(n.Client(c.user), c.method, c.url, c.body); !strings.Contains(got, c.want) {
			t.Errorf("%s: %s %s: %s, want %s", c.user, c.method, c.url, got, c.want)
		}
	}
	if got := fetch(n.Client(admin), "GET", n.URL()+"sessions", ""); strings.Count(got, `"id"`) != 1 {
		t.Errorf("the clients of a user do not share a session: %s", got)
	}
}

func TestClientOfANodeWithTLS(t *testing.T) {
	s := httptest.NewTLSServer(nil) // for its certificate
	defer s.Close()
	key, err := x509.MarshalPKCS8PrivateKey(s.TLS.Certificates[0].PrivateKey)
	file := filepath.Join(t.TempDir(), "both.pem")
	both := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	if err := errors.Join(err, os.WriteFile(file, both, 0o600)); err != nil {
		t.Fatal(err)
	}
	n := nodetest.Start(t, nodetest.Setting("quinto.http_tls_cert", file), nodetest.Setting("quinto.http_tls_key", file)).Nodes[0]
	if got := fetch(n.Client("basicauth:ann"), "PUT", n.URL()+"buckets/b", "{}"); !strings.HasPrefix(n.URL(), "https:") || !strings.HasPrefix(got, "201") {
		t.Errorf("%s: %s", n.URL(), got)
	}
}

const accountsINI = "[app:main]\nincludes = kinto.plugins.accounts\nmultiauth.policies = account\n" +
	"multiauth.policy.account.use = kinto.plugins.accounts.AccountsPolicy\n"

// A program may pass on what a user sends. That must not be worth more than the user's own session.
func TestClientDoesNotStandForThePassword(t *testing.T) {
	n := nodetest.Start(t, nodetest.INI(accountsINI)).Nodes[0]
	fetch(n.Client(plugins.LocalAdministrator), "PUT", n.URL()+"accounts/ann", `{"data":{"password":"the first password"}}`)
	for _, c := range []struct{ method, path, body string }{
		{"POST", "sessions", `{"data":{"grants":[{"uri":"/buckets/b","right":"write"}]}}`},
		{"PATCH", "accounts/ann", `{"data":{"password":"that of a thief"}}`},
		{"DELETE", "accounts/ann", ""},
	} {
		if got := fetch(n.Client("account:ann"), c.method, n.URL()+c.path, c.body); !strings.HasPrefix(got, "403") {
			t.Errorf("%s %s: %s", c.method, c.path, got)
		}
	}
}

// Such rows would name a user who was erased, and would pile up with each request.
func TestClientOfNobodyLeavesNoRows(t *testing.T) {
	n := nodetest.Start(t, nodetest.INI(accountsINI)).Nodes[0]
	for _, user := range []string{"account:erased", "nobody:x"} {
		fetch(n.Client(user), "GET", n.URL(), "")
	}
	err := n.View(t.Context(), func(r fsm.Reader) error {
		return r.Lists(func(list fsm.Path, l fsm.ListInfo) bool {
			if list.Under("/sessions") && l.Count > 0 {
				t.Errorf("%s has %d rows", list, l.Count)
			}
			return true
		})
	})
	if err != nil {
		t.Error(err)
	}
}

// halfPolicy lacks two methods of an Authenticator.
type halfPolicy struct{}

func (halfPolicy) Name() string { return "half" }
func (halfPolicy) Authenticate(context.Context, string, fsm.Reader) (string, bool, error) {
	return "", false, nil
}

func TestPolicyThatIsNoAuthenticatorStopsTheStart(t *testing.T) {
	known := plugins.NewRegistry()
	known.Add(plugins.Module{Name: "example.half", Policy: true, New: func() any { return halfPolicy{} }})
	n, err := node.Open(t.Context(), node.Options{DataDir: t.TempDir(), Plugins: known,
		Settings: map[string]string{"server.port": "0", "multiauth.policies": "half", "multiauth.policy.half.use": "example.half"}})
	if err == nil {
		t.Fatal("it has started without its policy", n.Close())
	}
	if !strings.Contains(err.Error(), "Authenticator") {
		t.Error(err)
	}
}
