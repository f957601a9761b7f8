package testcluster

import (
	"bytes"
	"context"
	"encoding/base64"
	"io/fs"
	"os"
	"testing"
	"time"

	"quinto/plugins/kit/mailer/mailtest"
)

// The leader dies after it has accepted a sign-up, a reset and an invitation, and before it could mail
// them. The next one sends keys that work, and none of them is on a disk.
func TestMessagesOutliveTheLeader(t *testing.T) {
	smtp, dir := mailtest.Open(t), t.TempDir()
	ctx, cancel := context.WithTimeout(context.Background(), 4*time.Minute)
	defer cancel()
	c := must(New(Options{Binary: binary, Dir: dir, Nodes: 3, Policies: "account", Settings: []string{
		"kinto.includes = kinto.plugins.accounts quinto.people", "multiauth.policy.account.use = kinto.plugins.accounts.AccountsPolicy",
		"kinto.account_create_principals = system.Everyone", "kinto.account_validation = true", "quinto.app_urls = https://app.example/",
		"kinto.mail.default_sender = a@app.example", smtp.INI(),
		"quinto.request_timeout_seconds = 60"}}))(t)
	defer c.Close()
	check(t, c.Start(ctx))
	node := must(c.Leader(ctx))(t)
	ask := func(user, method, path, body string) {
		t.Helper()
		header := map[string]string{"Authorization": "", "Idempotency-Key": method + path}
		if user != "" {
			header["Authorization"] = "Basic " + base64.StdEncoding.EncodeToString([]byte(user))
		}
		if status, answer, err := node.Ask(ctx, method, path, []byte(body), header); err != nil || status >= 300 {
			t.Fatalf("%s %s: %d %s %v", method, path, status, answer, err)
		}
	}
	smtp.Stop()
	const bob = "bob@example.com"
	ask("", "PUT", "/accounts/"+bob, `{"data":{"password":"one"}}`)
	ask("", "POST", "/accounts/"+bob+"/reset-password", "")
	ask("tester:tester", "PUT", "/buckets/b", "")
	ask("tester:tester", "POST", "/invitations", `{"data":{"uri":"/buckets/b","right":"read","email":"`+bob+`"}}`)
	check(t, must(c.Leader(ctx))(t).Kill())
	smtp.Start()

	_, validate := smtp.Await(bob, "=validate:").Link()
	_, reset := smtp.Await(bob, "=reset:").Link()
	id, invite := smtp.Await(bob, "=invite:").Link()
	files := os.DirFS(dir)
	check(t, fs.WalkDir(files, ".", func(path string, _ fs.DirEntry, _ error) error {
		text, _ := fs.ReadFile(files, path) // a folder, or a file that is gone, has no key
		for _, key := range []string{validate, reset, invite} {
			if bytes.Contains(text, []byte(key)) {
				t.Errorf("%s has a key", path)
			}
		}
		return nil
	}))
	node = must(c.Leader(ctx))(t)
	ask(bob+":one", "POST", "/accounts/"+bob+"/validate/"+validate, "")
	ask(bob+":"+reset, "PATCH", "/accounts/"+bob, `{"data":{"password":"two"}}`)
	ask(bob+":two", "POST", "/invitations/"+id+"/accept", `{"key":"`+invite+`"}`)
	ask(bob+":two", "GET", "/buckets/b", "")
	for _, m := range smtp.Find(bob, "#quinto=") {
		if _, key := m.Link(); key != validate && key != reset && key != invite {
			t.Errorf("a second copy has another key: %s", m.Body)
		}
	}
}
