package command

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"quinto/node"
)

// request sends a request as user ("name:password", or empty) from the address client (empty: without
// a proxy), and checks the status.
func (p *program) request(t *testing.T, want int, method, path, user, client, body string) string {
	t.Helper()
	r, err := http.NewRequest(method, p.url+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	if name, password, ok := strings.Cut(user, ":"); ok {
		r.SetBasicAuth(name, password)
	}
	if client != "" {
		r.Header.Set("X-Forwarded-For", client)
	}
	r.Header.Set("Content-Type", "application/json")
	status, text := answerTo(t, r)
	if status != want {
		t.Errorf("%s %s as %q from %q: %d %s, want %d", method, path, user, client, status, text, want)
	}
	return text
}

const (
	longPassword = "a long and unusual phrase"
	signUpBody   = `{"data":{"password":"` + longPassword + `"}}`
)

func TestTrialEndsWhenOthersCanReachTheNode(t *testing.T) {
	dir := t.TempDir()
	p := startAsGiven(t, "--data", dir, "--port", "0")
	p.request(t, 201, "PUT", "buckets/b", "alice:secret", "", "")
	p.request(t, 201, "PUT", "accounts/carl", "", "", signUpBody)
	if account := p.request(t, 200, "GET", "accounts/alice", "alice:secret", "", ""); strings.Contains(account, "$2") {
		t.Errorf("the hash is shown: %s", account)
	}
	// A proxy that the settings do not mention.
	p.request(t, 401, "GET", "buckets", "eve:"+longPassword, "203.0.113.7", "")
	p.request(t, 403, "PUT", "accounts/eve", "", "203.0.113.7", signUpBody)
	p.end(t)

	t.Setenv("KINTO_HTTP_HOST", "data.example.com")
	p = startAsGiven(t, "--data", dir, "--port", "0")
	p.request(t, 401, "GET", "buckets", "eve:"+longPassword, "", "")
	p.request(t, 401, "PUT", "accounts/eve", "", "", signUpBody)
	for _, want := range []string{"accounts_on_first_use has no effect", "strangers can sign in as alice"} {
		if !strings.Contains(p.errs.String(), want) {
			t.Errorf("the start does not say %q: %s", want, p.errs.String())
		}
	}
}

func TestFirstStartOfAServer(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("KINTO_HTTP_HOST", "data.example.com")
	p := startAsGiven(t, "--data", dir, "--port", "0")
	p.request(t, 401, "PUT", "buckets/b", "alice:secret", "", "")
	p.request(t, 401, "PUT", "accounts/eve", "", "", signUpBody)
	if code, _, stderr := run(t, "create-user", "--data", dir, "-u", "admin", "-p", longPassword); code != ExitOK {
		t.Fatal(stderr)
	}
	admin, bob := "admin:"+longPassword, "bob:"+longPassword
	p.request(t, 201, "PUT", "accounts/bob", admin, "", signUpBody)
	p.request(t, 403, "PUT", "buckets/b", bob, "", "")
	p.request(t, 201, "PUT", "buckets/default/collections/c", bob, "", "")

	// The administrator sees all data, and all sections of the admin page.
	for path, want := range map[string]string{"": `"administrator":true`, "buckets": `"id"`, "accounts": `"bob"`, "__cluster__": "members",
		"__backups__": "{", "__hooks__": "", "__log__": "nodes", "__settings__": `"exposure":["strangers on the network`} {
		if got := p.request(t, 200, "GET", path, admin, "", ""); !strings.Contains(got, want) {
			t.Errorf("/%s lacks %s: %.300s", path, want, got)
		}
	}
	if strings.Contains(p.request(t, 200, "GET", "", bob, "", ""), `"administrator":`) || strings.Contains(p.out.String(), "curl") {
		t.Errorf("bob is an administrator, or the start suggests a login: %s", p.out.String())
	}
}

func TestRestoredDataGetsNoFirstSettings(t *testing.T) {
	old, restored, archive := t.TempDir(), t.TempDir(), filepath.Join(t.TempDir(), "one.backup")
	p := startAsGiven(t, "--data", old, "--port", "0")
	for _, args := range [][]string{{"backup", "--data", old, "--to", archive}, {"restore", "--data", restored, "--from", archive}} {
		if code, _, stderr := run(t, args...); code != ExitOK {
			t.Fatal(stderr)
		}
	}
	p.end(t)
	code, _, stderr := run(t, "start", "--data", restored, "--port", "0")
	if code != ExitUsage || !strings.Contains(stderr, "has data, but no settings") || exists(filepath.Join(restored, node.SettingsFile)) {
		t.Errorf("exit %d: %s", code, stderr)
	}
}
