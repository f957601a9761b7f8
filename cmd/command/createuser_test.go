package command

import (
	"bytes"
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quinto/api/config"
)

// The exit codes of Kinto's create-user.
const (
	exitReadOnly = 51
	exitNoPlugin = 52
	exitAborted  = 53
)

// accountsFile writes settings with the accounts plugin.
func accountsFile(t *testing.T, more string) string {
	t.Helper()
	ini := filepath.Join(t.TempDir(), "k.ini")
	plainINI(t, ini)
	text, err := os.ReadFile(ini)
	if err != nil {
		t.Fatal(err)
	}
	out := strings.Replace(string(text), "[app:main]\n", "[app:main]\n"+more, 1)
	out = strings.Replace(out, "multiauth.policies = basicauth", "multiauth.policies = account basicauth\n"+
		"multiauth.policy.account.use = kinto.plugins.accounts.AccountsPolicy", 1)
	if err := os.WriteFile(ini, []byte(out), 0o600); err != nil {
		t.Fatal(err)
	}
	return ini
}

func whoIs(t *testing.T, url, name, password string) string {
	t.Helper()
	r, err := http.NewRequest(http.MethodGet, url, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	r.SetBasicAuth(name, password)
	a, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	var body bytes.Buffer
	_, err = body.ReadFrom(a.Body)
	_ = a.Body.Close()
	if err != nil {
		t.Fatal(err)
	}
	return body.String()
}

// create-user works on a stopped node and on a running one. For an existing account it changes the
// password.
func TestCreateUser(t *testing.T) {
	t.Parallel()
	ini := accountsFile(t, "kinto.includes = kinto.plugins.accounts\n")
	dir := filepath.Join(t.TempDir(), "data")
	create := func(want int, input string, args ...string) string {
		t.Helper()
		var out, errs output
		in := bytes.NewBufferString(input)
		code := mainWith(context.Background(), append([]string{"create-user", "--ini", ini, "--data", dir}, args...), in, &out, &errs)
		if code != want {
			t.Errorf("%q %v: exit %d, want %d: %s %s", input, args, code, want, out.String(), errs.String())
		}
		return out.String() + errs.String()
	}
	create(0, "", "-u", "offline", "-p", "first")
	p := startProgram(t, "--ini", ini, "--data", dir, "--port", "0")
	create(0, "", "-u", "online", "-p", "second")
	if said := create(0, "not valid\ntyped\nthird\nother\nthird\nthird\n"); !strings.Contains(said, "not a valid username") ||
		!strings.Contains(said, "do not match") || !strings.Contains(said, "Creating user 'typed'") {
		t.Error(said)
	}
	for name, password := range map[string]string{"offline": "first", "online": "second", "typed": "third"} {
		if who := whoIs(t, p.url, name, password); !strings.Contains(who, `"id":"account:`+name+`"`) {
			t.Errorf("%s: %s", name, who)
		}
	}
	create(0, "", "--quiet", "-u", "online", "-p", "changed")
	if who := whoIs(t, p.url, "online", "changed"); !strings.Contains(who, `"id":"account:online"`) {
		t.Error(who)
	}
	if who := whoIs(t, p.url, "online", "second"); strings.Contains(who, `"id":"account:online"`) {
		t.Error("the old password still works")
	}
	create(exitAborted, "")
	create(exitAborted, "name\npassword\n")
	create(ExitUsage, "", "-u", "long", "-p", strings.Repeat("x", 73))
}

// The start names accounts that have permissions but do not exist. Nobody else can take their
// names, not even after old tombstones were deleted.
func TestNobodyTakesAccountsWithPermissions(t *testing.T) {
	ini := accountsFile(t, "kinto.includes = kinto.plugins.accounts\nkinto.account_create_principals = system.Everyone\nkinto.account_write_principals = account:admin\n")
	dir := filepath.Join(t.TempDir(), "data")
	p := startProgram(t, "--ini", ini, "--data", dir, "--port", "0")
	if said := p.errs.String(); !strings.Contains(said, "accounts that do not exist yet (admin)") {
		t.Error(said)
	}
	for _, name := range []string{"gone", "admin"} {
		if code, _, said := run(t, "create-user", "--ini", ini, "--data", dir, "-u", name, "-p", "secret"); code != ExitOK {
			t.Fatal(said)
		}
	}
	request := func(want int, method, user string) {
		t.Helper()
		r, err := http.NewRequest(method, p.url+"accounts/gone", strings.NewReader(`{"data":{"password":"x"}}`))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Content-Type", "application/json")
		if user != "" {
			r.SetBasicAuth(user, "secret")
		}
		a, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		if _ = a.Body.Close(); a.StatusCode != want {
			t.Errorf("%s as %q: %d, want %d", method, user, a.StatusCode, want)
		}
	}
	request(200, "DELETE", "gone")
	if code, out, said := run(t, "purge-deleted", "--ini", ini, "--data", dir, "account", "0"); code != ExitOK || out != "0 tombstone(s) deleted.\n" {
		t.Errorf("%d %s%s", code, out, said)
	}
	request(403, "PUT", "")
	request(201, "PUT", "admin")
	p.end(t)
	if p = startProgram(t, "--ini", ini, "--data", dir, "--port", "0"); strings.Contains(p.errs.String(), "do not exist yet") {
		t.Error(p.errs.String())
	}
}

func TestCreateUserExitCodes(t *testing.T) {
	const plugin = "kinto.includes = kinto.plugins.accounts\n"
	for want, lines := range map[int]string{exitReadOnly: plugin + "kinto.readonly = true\n", exitNoPlugin: ""} {
		if code, _, stderr := run(t, "create-user", "--ini", accountsFile(t, lines), "-u", "a", "-p", "b"); code != want || strings.Count(stderr, "\n") != 1 {
			t.Errorf("exit %d, want %d: %s", code, want, stderr)
		}
	}
}

// With settings that Kinto refuses, quinto does not start either, and prints one line that says
// why.
func TestAccountsStartUpRules(t *testing.T) {
	const plugin = "kinto.includes = kinto.plugins.accounts\n"
	for want, ini := range map[string]string{
		"account_create_principals":      accountsFile(t, plugin+"kinto.account_create_principals = account:a\n"),
		"quinto: Account policy missing": replaced(t, accountsFile(t, plugin), "kinto.plugins.accounts.AccountsPolicy", config.BasicAuthPolicy),
		"must not come before":           replaced(t, accountsFile(t, plugin), "account basicauth", "basicauth account"),
	} {
		code, _, stderr := run(t, "start", "--ini", ini, "--data", filepath.Join(t.TempDir(), "d"), "--port", "0")
		if code == ExitOK || !strings.Contains(stderr, want) {
			t.Errorf("%s: exit %d: %s", want, code, stderr)
		}
	}
}

func replaced(t *testing.T, file, old, with string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil || !strings.Contains(string(text), old) {
		t.Fatalf("%v: %q is not in %s", err, old, text)
	}
	if err := os.WriteFile(file, []byte(strings.Replace(string(text), old, with, 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}
