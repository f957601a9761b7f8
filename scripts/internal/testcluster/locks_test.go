package testcluster

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// A lock-out and a new password hold through each node at once, also when the leader dies right after.
func TestThievesStayOutOnAllNodes(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	c := must(New(Options{Binary: binary, Dir: t.TempDir(), Nodes: 3, Policies: "account", Settings: []string{"kinto.includes = kinto.plugins.accounts",
		"multiauth.policy.account.use = kinto.plugins.accounts.AccountsPolicy", "quinto.rate_login = 0", "quinto.request_timeout_seconds = 120"}}))(t)
	defer c.Close()
	check(t, c.Start(ctx))
	ask := func(n *Node, header, method, path, body string) (out struct{ User, Data struct{ ID, Token string } }) {
		t.Helper()
		status, text, err := n.Ask(ctx, method, path, []byte(body), map[string]string{"Authorization": header})
		if err != nil || status >= 300 {
			t.Fatalf("%s: %s %s: %d %s %v", n.Name, method, path, status, text, err)
		}
		check(t, json.Unmarshal(text, &out))
		return out
	}
	command := func(n *Node, args ...string) {
		t.Helper()
		if out, err := exec.CommandContext(ctx, binary, append(args, "--ini", c.INI, "--data", n.Dir)...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s %v", args, out, err)
		}
	}
	basic := func(name, password string) string {
		return "Basic " + base64.StdEncoding.EncodeToString([]byte(name+":"+password))
	}
	expect := func(user string, works bool, headers ...string) {
		t.Helper()
		for _, n := range c.Nodes {
			for _, header := range headers {
				if n.Running() && (ask(n, header, "GET", "/", "").User.ID == user) != works {
					t.Errorf("%s: %.12s of %s works: %t", n.Name, header, user, !works)
				}
			}
		}
	}
	stolen, streams := map[string][]string{}, []io.Reader{}
	for _, name := range []string{"ann", "bob"} {
		own := basic(name, "the stolen password")
		command(c.Nodes[0], "create-user", "-u", name, "-p", "the stolen password")
		stolen[name] = []string{own, "Bearer " + ask(c.Nodes[1], own, "POST", "/sessions", "").Data.Token,
			"Bearer " + ask(c.Nodes[2], own, "POST", "/sessions", `{"data":{"grants":[{"uri":"/buckets/b","right":"read"}]}}`).Data.Token}
		expect("account:"+name, true, stolen[name]...) // now each node remembers the password
		for _, n := range c.Nodes {
			r := must(http.NewRequestWithContext(ctx, http.MethodGet, n.URL("/changes"), nil))(t)
			r.Header = http.Header{"Authorization": {own}, "Accept": {"text/event-stream"}}
			resp := must(http.DefaultClient.Do(r))(t)
			defer resp.Body.Close()
			streams = append(streams, resp.Body)
		}
	}
	allOut := func() {
		t.Helper()
		expect("account:ann", false, stolen["ann"]...)
		expect("account:bob", false, stolen["bob"]...)
		expect("account:bob", true, basic("bob", "a new password"))
	}
	followers := must(c.Followers(ctx))(t)
	command(followers[0], "lock-user", "ann")
	// On a slow machine, the hashes take longer than a follower waits for the leader.
	ask(must(c.Leader(ctx))(t), stolen["bob"][0], "PATCH", "/accounts/bob", `{"data":{"password":"a new password"}}`)
	allOut()
	for _, stream := range streams {
		if text, err := io.ReadAll(stream); err != nil || !strings.Contains(string(text), `"credentials"`) {
			t.Errorf("a stream: %s %v", text, err)
		}
	}

	// This lock is the last thing that the leader does.
	tester := "Basic " + base64.StdEncoding.EncodeToString([]byte("tester:tester"))
	leader := must(c.Leader(ctx))(t)
	id := ask(leader, tester, "GET", "/", "").User.ID
	command(leader, "lock-user", id)
	check(t, leader.Kill())
	expect(id, false, tester)
	allOut()
	check(t, leader.Start())
	check(t, leader.WaitReady(ctx))
	expect(id, false, tester)
	command(leader, "unlock-user", "ann")
	expect("account:ann", true, stolen["ann"][0])
	expect("account:ann", false, stolen["ann"][1:]...)
}
