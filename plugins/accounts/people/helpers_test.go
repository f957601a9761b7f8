package people_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"quinto/fsm/canon"
	"quinto/node/nodetest"
	"quinto/plugins/kit/mailer/mailtest"

	_ "quinto/plugins/history"
)

const (
	commonINI = `[app:main]
use = egg:kinto
kinto.userid_hmac_secret = s3cr3t
kinto.bucket_create_principals = system.Authenticated
kinto.experimental_permissions_endpoint = true
quinto.request_timeout_seconds = 120
quinto.trusted_proxies = 127.0.0.1
`
	// Like those of OpenID, the users of basicauth have no accounts.
	withoutAccounts = `kinto.includes = quinto.people kinto.plugins.history
multiauth.policies = basicauth
`
	withAccounts = `kinto.includes = quinto.people kinto.plugins.accounts
multiauth.policies = account
multiauth.policy.account.use = kinto.plugins.accounts.AccountsPolicy
kinto.account_create_principals = system.Everyone
`
)

// client sends requests to a node.
type client struct {
	t      *testing.T
	url    string
	header http.Header
}

func start(t *testing.T, settings string) client {
	t.Helper()
	return client{t, nodetest.Start(t, nodetest.INI(commonINI+settings)).Nodes[0].URL(), http.Header{"Content-Type": {"application/json"}}}
}

func startWithMail(t *testing.T, settings string) (client, *mailtest.Server) {
	t.Helper()
	return startWithMailOnly(t, settings+"quinto.confirm_needs_credentials = true\n")
}

// startWithMailOnly leaves out what the first settings say about mails.
func startWithMailOnly(t *testing.T, settings string) (client, *mailtest.Server) {
	t.Helper()
	smtp := mailtest.Open(t)
	return start(t, settings+"quinto.app_urls = https://app.example/*\nkinto.mail.default_sender = Tasks <tasks@app.example>\n"+smtp.INI()), smtp
}

func (c client) with(header, value string) client {
	c.header = c.header.Clone()
	c.header.Set(header, value)
	return c
}

func (c client) as(name, password string) client {
	c.header = c.header.Clone()
	(&http.Request{Header: c.header}).SetBasicAuth(name, password)
	return c
}

func (c client) session() client {
	c.t.Helper()
	return c.with("Authorization", "Bearer "+c.do(201, "POST sessions", "").text("data.token"))
}

func (c client) id() string { return c.do(200, "GET people/me", "").text("data.id") }

type answer struct {
	t      *testing.T
	status int
	header http.Header
	body   string
}

// do sends a request such as "GET buckets", and checks the status unless want is 0.
func (c client) do(want int, request, body string) answer {
	c.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequest(method, c.url+path, strings.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	r.Header = c.header
	got, err := http.DefaultClient.Do(r)
	if err != nil {
		c.t.Fatal(err)
	}
	defer got.Body.Close()
	text, err := io.ReadAll(got.Body)
	if err != nil || want != 0 && got.StatusCode != want {
		c.t.Fatalf("%s %.200s: %d, want %d: %.500s %v", request, body, got.StatusCode, want, text, err)
	}
	return answer{c.t, got.StatusCode, got.Header, string(text)}
}

func (a answer) text(path string) string {
	value, _ := canon.Value(a.body).GetPath(strings.Split(path, ".")...)
	text, _ := value.String()
	return text
}

func (a answer) has(text string) answer {
	a.t.Helper()
	if !strings.Contains(a.body, text) {
		a.t.Errorf("%s is not in %s", text, a.body)
	}
	return a
}

func (a answer) lacks(text string) answer {
	a.t.Helper()
	if strings.Contains(a.body, text) {
		a.t.Errorf("%s is in %s", text, a.body)
	}
	return a
}

const nobody = `{"data":[]}`

func data(members string) string { return `{"data":{` + members + `}}` }

// validation returns the request for the link that confirms an address.
func validation(smtp *mailtest.Server, address string) string {
	name, key := smtp.Await(address, "https://app.example/#quinto=validate:").Link()
	return "POST accounts/" + name + "/validate/" + key
}
