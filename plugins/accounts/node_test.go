package accounts_test

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"quinto/node/nodetest"
	"quinto/plugins/accounts"
)

const accountsINI = `[server:main]
host = 127.0.0.1
[app:main]
use = egg:kinto
kinto.userid_hmac_secret = s3cr3t
kinto.includes = kinto.plugins.accounts
kinto.multiauth.policies = account
kinto.multiauth.policy.account.use = kinto.plugins.accounts.AccountsPolicy
kinto.account_create_principals = system.Everyone
kinto.account_write_principals = account:admin
kinto.account_read_principals = account:admin
quinto.request_timeout_seconds = 120
`

// start starts a cluster of n nodes, and returns their URLs.
func start(t *testing.T, n int, more string) (urls []string) {
	t.Helper()
	for _, n := range nodetest.Start(t, nodetest.INI(accountsINI+more), nodetest.Nodes(n)).Nodes {
		urls = append(urls, n.URL())
	}
	return urls
}

// ask sends a request as user ("name:password", or empty) and checks the status.
func ask(t *testing.T, want int, method, url, user, body string, headers ...string) string {
	t.Helper()
	r, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	if name, password, ok := strings.Cut(user, ":"); ok {
		r.SetBasicAuth(name, password)
	}
	r.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	if strings.HasPrefix(body, "[") {
		r.Header.Set("Content-Type", "application/json-patch+json")
	}
	a, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(a.Body)
	_ = a.Body.Close()
	if err != nil {
		t.Fatal(err)
	}
	if a.StatusCode != want {
		t.Errorf("%s %s as %q: %d, want %d: %s", method, url, user, a.StatusCode, want, text)
	}
	return string(text)
}

// An account works on every node as soon as it is created. A new password and a deletion also
// take effect at once, although other nodes remember the old password.
func TestLoginOnEveryNode(t *testing.T) {
	accounts.SkipRaced(t)
	urls := start(t, 3, "")
	who := func(url, user string) bool {
		return strings.Contains(ask(t, 200, "GET", url, user, ""), `"id":"account:bob"`)
	}
	makers := urls
	if testing.Short() {
		makers = urls[:1]
	}
	last := fmt.Sprint("bob:pw", len(makers)-1)
	for i, from := range makers {
		password := fmt.Sprint("pw", i)
		method, user := "PUT", ""
		if i > 0 {
			method, user = "PATCH", fmt.Sprint("bob:pw", i-1)
		}
		ask(t, []int{201, 200, 200}[i], method, from+"accounts/bob", user, `{"data":{"password":"`+password+`"}}`)
		for _, at := range urls {
			if !who(at, "bob:"+password) {
				t.Errorf("created on %s, not accepted on %s", from, at)
			}
			if i > 0 && who(at, user) {
				t.Errorf("changed on %s, the old password is still accepted on %s", from, at)
			}
		}
	}
	ask(t, 200, "DELETE", urls[0]+"accounts/bob", last, "")
	for _, at := range urls {
		if who(at, last) {
			t.Errorf("deleted, but still accepted on %s", at)
		}
	}
}

// A part of a batch can log in with an account that an earlier part created.
func TestBatchUsesItsOwnAccount(t *testing.T) {
	accounts.SkipRaced(t)
	url := start(t, 1, "")[0]
	body := ask(t, 200, "POST", url+"batch", "", `{"requests":[
		{"method":"PUT","path":"/accounts/new","body":{"data":{"password":"pw"}}},
		{"method":"PUT","path":"/buckets/b","headers":{"Authorization":"Basic bmV3OnB3"}},
		{"method":"PATCH","path":"/accounts/new","headers":{"Authorization":"Basic bmV3OnB3"},"body":{"data":{"password":"other"}}},
		{"method":"PUT","path":"/buckets/c","headers":{"Authorization":"Basic bmV3OnB3"}},
		{"path":"/accounts","headers":{"Authorization":"Basic bmV3Om90aGVy"}}]}`)
	if n := strings.Count(body, `"status":20`); n != 4 || !strings.Contains(body, `"status":401`) {
		t.Error(body)
	}
	if strings.Count(body, `$2b$12$`) != 3 {
		t.Error("not three hashes:", body)
	}
	ask(t, 200, "GET", url+"buckets/b", "new:other", "")
}

// Only an administrator can create an account whose name has rights in the settings or was used
// before. With the setting, anybody can, as in Kinto.
func TestNamesThatAreNotFree(t *testing.T) {
	accounts.SkipRaced(t)
	const account, more = `{"data":{"password":"pw"}}`, "kinto.bucket_create_principals = account:maker system.Authenticated\n"
	for _, asKinto := range []bool{false, true} {
		refused := map[bool]int{false: 403, true: 201}[asKinto]
		url := start(t, 1, fmt.Sprintf("%squinto.accounts_as_kinto = %v\n", more, asKinto))[0]
		ask(t, 201, "PUT", url+"accounts/bob", "", account)
		if text := ask(t, refused, "PUT", url+"accounts/maker", "", account); !asKinto && !strings.Contains(text, "quinto create-user") {
			t.Error(text)
		}
		ask(t, refused, "POST", url+"accounts", "", `{"data":{"id":"admin","password":"pw"}}`)
		ask(t, 201, "PUT", url+"buckets/left", "bob:pw", "")
		ask(t, 200, "DELETE", url+"accounts/bob", "bob:pw", "")
		ask(t, refused, "PUT", url+"accounts/bob", "", account)
		ask(t, map[bool]int{false: 401, true: 200}[asKinto], "GET", url+"buckets/left", "bob:pw", "")
	}
}

// Administrators of all data manage accounts too. An account that they create belongs to its user.
func TestAdministratorsOfAllData(t *testing.T) {
	accounts.SkipRaced(t)
	const bob, account = "bob:pw", `{"data":{"password":"pw"}}`
	url := start(t, 1, "quinto.admin_principals = /buckets/staff/groups/admins\nquinto.accounts_as_kinto = true\n")[0] // so that bob can create the group
	ask(t, 201, "PUT", url+"accounts/bob", "", account)
	ask(t, 400, "PUT", url+"accounts/eve", bob, account)
	ask(t, 201, "PUT", url+"buckets/staff", bob, "")
	ask(t, 201, "PUT", url+"buckets/staff/groups/admins", bob, `{"data":{"members":["account:bob"]}}`)
	if text := ask(t, 201, "PUT", url+"accounts/eve", bob, account); !strings.Contains(text, `"permissions":{"write":["account:eve"]}`) {
		t.Error(text)
	}
	if text := ask(t, 200, "GET", url+"accounts", bob, ""); !strings.Contains(text, `"id":"eve"`) || !strings.Contains(text, `"id":"bob"`) {
		t.Error(text)
	}
}

// With the setting, no answer contains the hash, and no filter reveals it.
func TestHiddenHashes(t *testing.T) {
	if testing.Short() {
		t.Skip("takes a dozen hashes")
	}
	url := start(t, 1, "quinto.hide_password_hashes = true\n")[0]
	const bob = "bob:pw"
	for _, c := range []struct {
		status                   int
		method, path, user, body string
	}{
		{201, "PUT", "accounts/bob", "", `{"data":{"password":"pw","a":1}}`},
		{200, "GET", "accounts/bob", bob, ""},
		{200, "GET", "accounts", bob, ""},
		{200, "GET", "accounts?_fields=password,a", bob, ""},
		{200, "GET", "accounts/bob?_fields=password,a", bob, ""},
		{200, "POST", "accounts", bob, `{"data":{"id":"bob","password":"pw"}}`},
		{200, "PATCH", "accounts/bob", bob, `{"data":{"b":2}}`},
		{200, "PATCH", "accounts/bob", bob, `[{"op":"add","path":"/data/c","value":3}]`},
		{400, "PATCH", "accounts/bob", bob, `[{"op":"copy","from":"/data/password","path":"/data/d"}]`},
		{200, "POST", "batch", bob, `{"requests":[{"path":"/accounts/bob"},{"path":"/accounts"},{"method":"PATCH","path":"/accounts/bob","body":{"data":{"e":5}}}]}`},
		{200, "PATCH", "accounts/bob", bob, `[{"op":"add","path":"/data/password","value":"pw"}]`},
	} {
		if body := ask(t, c.status, c.method, url+c.path, c.user, c.body); strings.Contains(body, "$2b$") {
			t.Errorf("%s %s: %s", c.method, c.path, body)
		}
	}
	if body := ask(t, 200, "GET", url+"accounts?like_password=2b", bob, ""); body != `{"data":[]}` {
		t.Error("a filter finds the hash:", body)
	}
	if body := ask(t, 200, "GET", url+"accounts/bob", bob, ""); !strings.Contains(body, `"c":3`) {
		t.Error(body)
	}
}

// While strangers try passwords, users who logged in before and requests without a password are
// answered.
func TestFloodLeavesTheNodeAlone(t *testing.T) {
	if testing.Short() {
		t.Skip("takes dozens of hashes")
	}
	url := start(t, 1, "")[0]
	ask(t, 201, "PUT", url+"accounts/bob", "", `{"data":{"password":"pw"}}`)
	ask(t, 200, "GET", url+"accounts/bob", "bob:pw", "")
	var flooding atomic.Int64
	flooding.Add(80)
	var wg sync.WaitGroup
	statuses := make(chan int, 80)
	for i := range cap(statuses) {
		wg.Go(func() {
			defer flooding.Add(-1)
			r, err := http.NewRequest(http.MethodGet, url, nil)
			if err != nil {
				return
			}
			r.SetBasicAuth(fmt.Sprint("stranger", i), "guess")
			a, err := http.DefaultClient.Do(r)
			if err != nil {
				return
			}
			_ = a.Body.Close()
			if a.StatusCode == http.StatusServiceUnavailable && a.Header.Get("Retry-After") == "" {
				t.Error("503 without Retry-After")
			}
			statuses <- a.StatusCode
		})
	}
	time.Sleep(300 * time.Millisecond)
	ask(t, 200, "GET", url+"accounts/bob", "bob:pw", "")
	ask(t, 200, "GET", url, "", "")
	if flooding.Load() == 0 {
		t.Error("two requests without verification were not answered before the flood ended")
	}
	wg.Wait()
	close(statuses)
	count := map[int]int{}
	for status := range statuses {
		count[status]++
	}
	if count[200] == 0 || count[200]+count[503] != cap(statuses) { // 503 after waiting too long
		t.Errorf("answers %v, want some 200, and otherwise only 503", count)
	}
}

// With the setting, an account is created when its name is first used, through any node and with
// any method. From then on its password counts. Reserved names stay reserved.
func TestAccountOnFirstUse(t *testing.T) {
	t.Parallel()
	urls := start(t, 3, "quinto.accounts_on_first_use = true\nkinto.bucket_create_principals = system.Authenticated\n")
	for i, url := range urls {
		name := fmt.Sprintf("user%d", i)
		if got := ask(t, 200, "GET", url, name+":right", ""); !strings.Contains(got, `"id":"account:`+name+`"`) {
			t.Errorf("who am I? %s", got)
		}
		ask(t, 201, "PUT", urls[(i+1)%3]+"buckets/b"+name, name+":right", "")
		ask(t, 401, "GET", url+"buckets/b"+name, name+":wrong", "")
	}
	// Creating an account in one part of a batch does not make a wrong password right in another
	// part.
	wrong := "Basic " + base64.StdEncoding.EncodeToString([]byte("batch:wrong"))
	part := ask(t, 200, "POST", urls[0]+"batch", "batch:right", `{"requests":[{"path":"/buckets"},{"path":"/buckets","headers":{"Authorization":"`+wrong+`"}}]}`)
	if strings.Count(part, `"status":200`) != 1 || strings.Count(part, `"status":401`) != 1 {
		t.Errorf("a batch: %s", part)
	}
	ask(t, 401, "GET", urls[0]+"buckets", "batch:wrong", "")
	ask(t, 401, "GET", urls[0]+"buckets", "admin:first", "") // the settings give it rights
	ask(t, 401, "GET", urls[0]+"buckets", "no name:x", "")
	ask(t, 200, "DELETE", urls[0]+"accounts/user0", "user0:right", "")
	ask(t, 401, "GET", urls[0]+"buckets", "user0:right", "")
	ask(t, 401, "GET", start(t, 1, "")[0]+"buckets", "user0:right", "") // without the setting
}

// A session works on every node. A new password, or a deletion, ends it on every node.
func TestSessionsOnEveryNode(t *testing.T) {
	accounts.SkipRaced(t)
	urls := start(t, 3, "")
	ask(t, 201, "PUT", urls[0]+"accounts/bob", "", `{"data":{"password":"pw"}}`)
	open := func(user string) (token string) {
		t.Helper()
		_, token, _ = strings.Cut(ask(t, 201, "POST", urls[1]+"sessions", user, ""), `"token":"`)
		token, _, _ = strings.Cut(token, `"`)
		return token
	}
	lasts := func(token string, want bool) {
		t.Helper()
		for _, url := range urls {
			r, err := http.NewRequest(http.MethodGet, url, http.NoBody)
			if err != nil {
				t.Fatal(err)
			}
			r.Header.Set("Authorization", "Bearer "+token)
			a, err := http.DefaultClient.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			body, err := io.ReadAll(a.Body)
			_ = a.Body.Close()
			if got := strings.Contains(string(body), `"id":"account:bob"`); err != nil || got != want {
				t.Errorf("%s: signed in is %v, want %v (%v)", url, got, want, err)
			}
		}
	}
	token := open("bob:pw")
	lasts(token, true)
	ask(t, 200, "PATCH", urls[2]+"accounts/bob", "bob:pw", `{"data":{"color":"red"}}`)
	lasts(token, true)
	ask(t, 200, "PATCH", urls[2]+"accounts/bob", "bob:pw", `{"data":{"password":"pw"}}`)
	lasts(token, false)
	token = open("bob:pw")
	ask(t, 200, "DELETE", urls[0]+"accounts/bob", "bob:pw", "")
	lasts(token, false)
	ask(t, 401, "POST", urls[1]+"sessions", "bob:pw", "")
}
