package accounts_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pquerna/otp/totp"

	"quinto/node/nodetest"
	"quinto/plugins/accounts"
	_ "quinto/plugins/defaultbucket"
)

func nodes(t *testing.T) (urls []string) {
	ini := strings.Replace(accountsINI, "includes = ", "includes = kinto.plugins.default_bucket ", 1)
	for _, n := range nodetest.Start(t, nodetest.INI(ini+"quinto.accounts_as_kinto = true\n"), nodetest.Nodes(3)).Nodes {
		urls = append(urls, n.URL())
	}
	return urls
}

// A second factor holds on every node, outlives a new password, and ends with its account.
func TestOneTimeCodesOnThreeNodes(t *testing.T) {
	accounts.SkipRaced(t)
	t.Parallel()
	urls := nodes(t)
	url := urls[0]
	var got struct {
		Data struct {
			Secret, Token string
			Recovery      []string `json:"recovery_codes"`
		}
	}
	read := func(text string) { json.Unmarshal([]byte(text), &got) }
	code := func(later time.Duration) string {
		code, _ := totp.GenerateCode(got.Data.Secret, time.Now().Add(later))
		return code
	}
	send := func(method, url, authorization, body string) int {
		r, _ := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
		r.Header = http.Header{"Authorization": {authorization}, "Content-Type": {"application/json"}}
		a, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Error(err)
			return 0
		}
		a.Body.Close()
		return a.StatusCode
	}
	// many sends a code four times to each node at once, and counts the answers with a status.
	many := func(user, code string, status int) int32 {
		var all sync.WaitGroup
		var n atomic.Int32
		for i := range 4 * len(urls) {
			all.Go(func() {
				if send("POST", urls[i%len(urls)]+"sessions", basicHeader(user), `{"data":{"code":"`+code+`"}}`) == status {
					n.Add(1)
				}
			})
		}
		all.Wait()
		return n.Load()
	}
	sudo := func(user, code string) string {
		read(ask(t, 201, "POST", urls[1]+"sessions", user, `{"data":{"sudo":true,"code":"`+code+`"}}`))
		return "Bearer " + got.Data.Token
	}

	ask(t, 201, "PUT", url+"accounts/bob", "", `{"data":{"password":"pw"},"permissions":{"write":["system.Everyone"]}}`)
	read(ask(t, 201, "POST", url+"totp", "bob:pw", ""))
	read(ask(t, 200, "POST", url+"totp/confirm", "bob:pw", fmt.Sprintf(`{"data":{"secret":%q,"code":%q}}`, got.Data.Secret, code(0))))
	if n := many("bob:pw", code(30*time.Second), 201); n != 1 {
		t.Errorf("one code has opened %d sessions", n)
	}
	ask(t, 401, "PATCH", urls[2]+"accounts/bob", "", `{"data":{"password":"his"}}`)
	ask(t, 401, "PATCH", urls[2]+"accounts/bob", "bob:pw", `{"data":{"password":"new"}}`)
	ask(t, 200, "POST", urls[2]+"batch", "", `{"requests":[{"method":"GET","path":"/buckets/default","headers":{"Authorization":"`+basicHeader("bob:pw")+`"}}]}`)
	ask(t, 401, "DELETE", urls[2]+"accounts/bob", "bob:pw", "")
	if status := send("PATCH", url+"accounts/bob", sudo("bob:pw", got.Data.Recovery[0]), `{"data":{"password":"new"}}`); status != 200 {
		t.Fatalf("a new password: %d", status)
	}
	ask(t, 401, "GET", urls[2], "bob:new", "")
	if n := many("bob:new", "wrong", 401); n != 5 {
		t.Errorf("%d guesses", n)
	}
	if status := send("DELETE", url+"accounts/bob", sudo("bob:new", got.Data.Recovery[1]), ""); status != 200 {
		t.Fatalf("the deletion: %d", status)
	}
	ask(t, 201, "PUT", url+"accounts/bob", "", `{"data":{"password":"pw"}}`)
	ask(t, 200, "GET", url+"accounts/bob", "bob:pw", "")
}

// An erasure drops the codes, so an account that stayed would take its password alone again.
func TestAnErasureDeletesTheAccountWhoeverElseWritesIt(t *testing.T) {
	accounts.SkipRaced(t)
	t.Parallel()
	url := start(t, 1, "kinto.user-data_delete_principals = system.Everyone\n")[0]
	ask(t, 201, "PUT", url+"accounts/ann@example.com", "", `{"data":{"password":"pw"},"permissions":{"write":["account:eve"]}}`)
	ask(t, 400, "DELETE", url+"__user_data__/account:Ann@example.com", "", "")
	ask(t, 200, "DELETE", url+"__user_data__/account:ann@example.com", "", "")
	ask(t, 401, "GET", url+"sessions", "ann@example.com:pw", "")
}
