package stamp_test

import (
	"bufio"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pquerna/otp/totp"

	"golang.org/x/crypto/bcrypt"

	"quinto/fsm/canon"
	"quinto/node"
	"quinto/node/nodetest"
	plugin "quinto/plugins/accounts"
	_ "quinto/plugins/accounts/people"
	"quinto/plugins/kit/mailer/mailtest"

	_ "quinto/plugins/admin"
	_ "quinto/plugins/openid"
	_ "quinto/plugins/push"
)

const ini = `[app:main]
kinto.userid_hmac_secret = s3cr3t
kinto.includes = kinto.plugins.accounts kinto.plugins.openid kinto.plugins.admin quinto.people quinto.plugins.push
kinto.bucket_create_principals = system.Authenticated
kinto.account_create_principals = system.Everyone
multiauth.policies = account corp basicauth
multiauth.policy.account.use = kinto.plugins.accounts.AccountsPolicy
multiauth.policy.corp.use = kinto.plugins.openid.OpenIDConnectPolicy
multiauth.policy.corp.client_id = quinto
quinto.admin_principals = account:root
quinto.passkey_origins = https://example.org
quinto.push_subject = mailto:operator@example.org
quinto.request_timeout_seconds = 120
quinto.rate_mail = 0
quinto.rate_people = 0
quinto.rate_login = 0
`

func TestMain(m *testing.M) {
	plugin.HashQuickly()
	m.Run()
}

// world is a node, with an OpenID provider and an administrator.
type world struct {
	t      *testing.T
	url    string
	socket node.Conn
	smtp   *mailtest.Server // nil: the node sends no mails
	tokens sync.Map         // of the provider: the user of each
	root   string           // header of the administrator
	users  int
}

func start(t *testing.T, smtp *mailtest.Server, settings string) *world {
	t.Helper()
	w := &world{t: t, smtp: smtp}
	provider := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		user, known := w.tokens.Load(r.Header.Get("Authorization"))
		switch {
		case r.URL.Path == "/ask":
			fmt.Fprint(out, `{"active":true,"client_id":"quinto"}`)
		case r.URL.Path != "/me":
			fmt.Fprintf(out, `{"issuer":%[1]q,"authorization_endpoint":%[1]q,"introspection_endpoint":"%[1]s/ask","userinfo_endpoint":"%[1]s/me"}`, "http://"+r.Host)
		case known:
			fmt.Fprintf(out, `{"sub":%q}`, user)
		default:
			out.WriteHeader(http.StatusUnauthorized)
		}
	}))
	t.Cleanup(provider.Close)
	if settings += "multiauth.policy.corp.issuer = " + provider.URL + "\n"; smtp != nil {
		settings += "quinto.app_urls = https://app.example/*\nkinto.mail.default_sender = tasks@app.example\n" + smtp.INI()
	}
	dir := t.TempDir()
	w.url = nodetest.Start(t, nodetest.INI(ini+settings), nodetest.Dir(dir)).Nodes[0].URL()
	var err error
	if w.socket, err = node.Dial(t.Context(), filepath.Join(dir, "data0")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = w.socket.Close() })
	w.root = w.createUser("root", "the first password")
	w.do(201, w.root, "PUT buckets/common", `{"permissions":{"read":["system.Authenticated"]}}`)
	w.do(201, w.root, "PUT buckets/common/collections/news", "")
	return w
}

// news is a list that all users can read.
const news = "buckets/common/collections/news/records"

func basic(name, password string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(name+":"+password))
}

func data(members string) string { return `{"data":{` + members + `}}` }

// command does what a command does on the node's socket.
func (w *world) command(name string, in, out any) {
	w.t.Helper()
	if err := node.Ask(w.t.Context(), w.socket, name, in, out); err != nil {
		w.t.Fatal(err)
	}
}

// createUser is `quinto create-user`. It returns the header.
func (w *world) createUser(name, password string) string {
	w.t.Helper()
	hash, _ := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
	w.command("create-user", map[string]string{"name": name, "hash": string(hash)}, nil)
	return basic(name, password)
}

// adminLink returns the header with the token of a link of `quinto admin`.
func (w *world) adminLink() string {
	var link node.Link
	w.command(node.CallLink, struct{}{}, &link)
	return "Bearer " + link.URL[strings.LastIndex(link.URL, "/")+1:]
}

// token returns the header with a new token of the provider.
func (w *world) token(name string) string {
	w.users++
	header := fmt.Sprint("Bearer token", w.users)
	w.tokens.Store(header, name)
	return header
}

type answer struct {
	status int
	body   string
}

func (a answer) text(path string) string {
	value, _ := canon.Value(a.body).GetPath(strings.Split(path, ".")...)
	text, _ := value.String()
	return text
}

// send sends a request such as "GET buckets".
func (w *world) send(header, request, body, accept string) (*http.Response, error) {
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(w.t.Context(), method, w.url+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Header = http.Header{"Authorization": {header}, "Content-Type": {"application/json"}, "Accept": {accept}}
	return (&http.Client{Timeout: 10 * time.Minute}).Do(r)
}

// do sends a request, and checks the status unless want is 0.
func (w *world) do(want int, header, request, body string) answer {
	w.t.Helper()
	got, err := w.send(header, request, body, "application/json")
	if err != nil {
		w.t.Fatal(err)
	}
	defer got.Body.Close()
	text, err := io.ReadAll(got.Body)
	if err != nil || got.StatusCode >= 500 || want != 0 && got.StatusCode != want {
		w.t.Fatalf("%s %.200s: %d, want %d: %.500s %v", request, body, got.StatusCode, want, text, err)
	}
	return answer{got.StatusCode, string(text)}
}

// who returns the user of a header; "": anonymous.
func (w *world) who(header string) string { return w.do(200, header, "GET ", "").text("user.id") }

// session returns the header of a new session or API key.
func (w *world) session(header, body string) string {
	w.t.Helper()
	return "Bearer " + w.do(201, header, "POST sessions", body).text("data.token")
}

const grants = `{"data":{"grants":[{"uri":"/buckets/common","right":"read"}]}}`

// stream opens a stream of news. The function writes one, and reports whether the stream shows it.
func (w *world) stream(header, query string) (shows func() bool) {
	w.t.Helper()
	return w.follow(header, "GET "+news+query, "")
}

// follow is stream for any request that opens an event stream of news.
func (w *world) follow(header, request, body string) (shows func() bool) {
	w.t.Helper()
	got, err := w.send(header, request, body, "text/event-stream")
	if err != nil {
		w.t.Fatal(err)
	}
	return func() bool {
		defer got.Body.Close()
		id := w.do(201, w.root, "POST "+news, data("")).text("data.id")
		lines := bufio.NewScanner(got.Body)
		for lines.Scan() && !strings.Contains(lines.Text(), `{"event":"end"`) { // a connection outlives its lists
			if strings.Contains(lines.Text(), id) {
				return true
			}
		}
		return false
	}
}

// reaches reports whether a text comes before the end of r.
func reaches(r io.Reader, text string) bool {
	var all []byte
	for b := make([]byte, 4096); ; {
		n, err := r.Read(b)
		if all = append(all, b[:n]...); strings.Contains(string(all), text) || err != nil {
			return strings.Contains(string(all), text)
		}
	}
}

// passkey registers one. The function reports whether it opens a session.
func (w *world) passkey(header string) (signsIn func() bool) {
	w.t.Helper()
	text, id, domain := base64.RawURLEncoding.EncodeToString, []byte("0123456789abcdef"), sha256.Sum256([]byte("example.org"))
	public, key, _ := ed25519.GenerateKey(nil)
	ceremony := func(header, purpose, kind string, response func(begun answer, client []byte) string) int {
		begun := w.do(200, header, "POST passkeys/begin", data(`"purpose":"`+purpose+`"`))
		client := fmt.Appendf(nil, `{"type":"webauthn.%s","challenge":%q,"origin":"https://example.org"}`, kind, begun.text("data.options.challenge"))
		return w.do(0, header, "POST passkeys/finish", data(fmt.Sprintf(`"state":%q,"credential":{"id":%q,"rawId":%[2]q,"type":"public-key","response":{"clientDataJSON":%q,%s}}`,
			begun.text("data.state"), text(id), text(client), response(begun, client)))).status
	}
	var handle string
	status := ceremony(header, "register", "create", func(begun answer, _ []byte) string {
		handle = begun.text("data.options.user.id")
		// In CBOR: the key, and around all an attestation of the format "none".
		made := slices.Concat(domain[:], []byte{0x45}, make([]byte, 21), []byte{16}, id, []byte("\xa4\x01\x01\x03\x27\x20\x06\x21\x58\x20"), public)
		return fmt.Sprintf(`"attestationObject":%q`, text(slices.Concat([]byte("\xa3\x63fmt\x64none\x67attStmt\xa0\x68authData\x58"), []byte{byte(len(made))}, made)))
	})
	if status != 201 {
		w.t.Fatalf("a new passkey: %d", status)
	}
	return func() bool {
		return ceremony("", "sign-in", "get", func(_ answer, client []byte) string {
			signed, sum := append(domain[:], 5, 0, 0, 0, 0), sha256.Sum256(client)
			return fmt.Sprintf(`"authenticatorData":%q,"userHandle":%q,"signature":%q`, text(signed), handle, text(ed25519.Sign(key, slices.Concat(signed, sum[:]))))
		}) == 201
	}
}

// The kinds of users.
const (
	account = "account"
	openID  = "corp"
	local   = "quinto" // whoever has a link of `quinto admin`
)

// user is somebody whose credentials a thief has.
type user struct {
	*world
	kind, name, id string
	own            string // the header with the user's own credentials, as they are now
	resets         int    // mails with a key for a new password
}

// newUser returns a user. With an account and mails, the user has a confirmed address.
func (w *world) newUser(kind string) *user {
	w.t.Helper()
	w.users++
	u := &user{world: w, kind: kind, name: fmt.Sprint("ann", w.users)}
	switch kind {
	case local:
		u.name = "admin"
	case openID:
		u.own = w.token(u.name)
	default:
		if u.own = w.createUser(u.name, "the stolen password"); w.smtp != nil {
			w.do(200, u.own, u.askToConfirm(u.address()), "")
		}
	}
	u.id = kind + ":" + u.name
	return u
}

func (u *user) address() string { return u.name + "@example.org" }

// askToConfirm makes an address the pending one, and returns the request that confirms it.
func (u *user) askToConfirm(address string) string {
	u.t.Helper()
	request := "PATCH people/me"
	if u.kind == account {
		request = "PATCH accounts/" + u.name
	}
	u.do(200, u.own, request, data(`"email":"`+address+`"`))
	name, key := u.smtp.Await(address, "#quinto=validate:").Link()
	return "POST accounts/" + name + "/validate/" + key
}

// askToReset returns the header with a key for a new password.
func (u *user) askToReset() string {
	u.t.Helper()
	u.do(200, "", "POST accounts/"+u.name+"/reset-password", "")
	u.resets++
	return basic(u.smtp.AwaitNth(u.resets, u.address(), "#quinto=reset:").Link())
}

// setPassword changes the password with the credentials in a header.
func (u *user) setPassword(header string) {
	u.t.Helper()
	u.do(200, header, "PATCH accounts/"+u.name, data(`"password":"a new password"`))
	u.own = basic(u.name, "a new password")
}

// beginCodes asks for the secret of an authenticator. The function confirms it.
func (u *user) beginCodes() (confirm func() answer) {
	secret := u.do(201, u.own, "POST totp", "").text("data.secret")
	return func() answer {
		code, _ := totp.GenerateCode(secret, time.Now())
		return u.do(0, u.own, "POST totp/confirm", data(fmt.Sprintf(`"secret":%q,"code":%q`, secret, code)))
	}
}

// comeBack creates the account again, if the user had one.
func (u *user) comeBack() {
	if u.kind == account {
		u.own = u.createUser(u.name, "the stolen password")
	}
}
