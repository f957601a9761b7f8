package command

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quinto/api/config"
)

// The link of `quinto admin` lets somebody without a password create the first account and a bucket.
func TestAdmin(t *testing.T) {
	t.Parallel()
	ini := accountsFile(t, "kinto.includes = kinto.plugins.accounts kinto.plugins.admin\n")
	dir := filepath.Join(t.TempDir(), "data")
	if code, _, errs := run(t, "admin", "--ini", ini, "--data", dir); code != ExitFailure || !strings.Contains(errs, "run the command where a node runs") {
		t.Errorf("%d %s", code, errs)
	}
	p := startProgram(t, "--ini", ini, "--data", dir, "--port", "0")
	code, out, errs := run(t, "admin", "--ini", ini, "--data", dir)
	link := strings.TrimSpace(out)
	address, token, ok := strings.Cut(link, "#/link/")
	if code != 0 || !ok || address != p.url+"admin/" || !strings.Contains(errs, "works once") {
		t.Fatalf("%d %q %q", code, out, errs)
	}
	ask := func(want int, method, path, token, body string) string {
		t.Helper()
		r, err := http.NewRequest(method, p.url+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Authorization", "Bearer "+token)
		r.Header.Set("Content-Type", "application/json")
		status, text := answerTo(t, r)
		if status != want {
			t.Errorf("%s %s: %d, want %d: %s", method, path, status, want, text)
		}
		return text
	}
	_, session, _ := strings.Cut(ask(201, "POST", "sessions", token, ""), `"token":"`)
	session, _, _ = strings.Cut(session, `"`)
	ask(401, "POST", "sessions", token, "")
	ask(201, "PUT", "accounts/ann", session, `{"data":{"password":"pw"}}`)
	ask(200, "GET", "accounts?_fields=id", session, "")
	ask(201, "PUT", "buckets/first", session, `{"permissions":{"write":["account:ann"]}}`)
	ask(200, "DELETE", "__user_data__/account:ann", session, "")
	for _, path := range []string{"__cluster__", "__cluster__/members", "__backups__", "__hooks__"} { // no setting names anybody
		ask(200, "GET", path, session, "")
		ask(map[bool]int{true: 403, false: 401}[path == "__cluster__"], "GET", path, "wrong", "")
	}
}

// No policy can make users who look like the administrator.
func TestNoPolicyIsCalledQuinto(t *testing.T) {
	t.Parallel()
	ini := filepath.Join(t.TempDir(), "k.ini")
	text := "[app:main]\nkinto.userid_hmac_secret = tests\nmultiauth.policies = Quinto\nmultiauth.policy.Quinto.use = " + config.BasicAuthPolicy + "\n"
	if err := os.WriteFile(ini, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	code, _, errs := run(t, "start", "--ini", ini, "--data", filepath.Join(t.TempDir(), "data"), "--port", "0")
	if code != ExitUsage || !strings.Contains(errs, "no policy can be called Quinto") {
		t.Errorf("%d %s", code, errs)
	}
}
