package webhook_test

import (
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"quinto/fsm"
	"quinto/internal/logging"
	"quinto/node"
	"quinto/node/nodetest"
	"quinto/plugins"
	_ "quinto/plugins/flush"
	_ "quinto/plugins/history"
	"quinto/plugins/webhook"
)

func secretOf(n byte) string {
	key := make([]byte, 32)
	key[31] = n
	return "whsec_" + base64.StdEncoding.EncodeToString(key)
}

// taken is one accepted delivery.
type taken struct {
	id, uri, action string
	keys            []byte // the secrets that verify it
}

// receiver is an HTTPS server that verifies what it gets.
type receiver struct {
	*httptest.Server
	status atomic.Int32
	delay  atomic.Int64 // before each answer
	asked  atomic.Int32

	mu  sync.Mutex
	got []taken
}

func newReceiver(t *testing.T) *receiver {
	r := &receiver{}
	r.status.Store(204)
	r.Server = httptest.NewTLSServer(r)
	t.Cleanup(r.Close)
	return r
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	body, _ := io.ReadAll(q.Body)
	r.asked.Add(1)
	select {
	case <-time.After(time.Duration(r.delay.Load())):
	case <-q.Context().Done():
		return
	}
	status := int(r.status.Load())
	if status <= 299 {
		var m struct{ URI, Action string }
		_ = json.Unmarshal(body, &m)
		one := taken{id: q.Header.Get("webhook-id"), uri: m.URI, action: m.Action}
		for n := range byte(4) {
			if v, err := standardwebhooks.NewWebhook(secretOf(n)); err == nil && v.Verify(body, q.Header) == nil {
				one.keys = append(one.keys, n)
			}
		}
		r.mu.Lock()
		r.got = append(r.got, one)
		r.mu.Unlock()
	}
	w.WriteHeader(status)
}

func (r *receiver) all() []taken {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.got)
}

func (r *receiver) uris() (all []string) {
	for _, g := range r.all() {
		all = append(all, g.action+" "+g.uri)
	}
	return all
}

func port(s *httptest.Server) string {
	u, _ := url.Parse(s.URL)
	return u.Port()
}

const metadataINI = `[server:main]
host = 127.0.0.1
[app:main]
kinto.userid_hmac_secret = s3cr3t
kinto.multiauth.policies = basicauth
kinto.bucket_create_principals = system.Authenticated
kinto.storage_backend = kinto.core.storage.memory
quinto.cluster_status_principals = system.Authenticated
kinto.experimental_collection_schema_validation = true
kinto.includes = kinto.plugins.history quinto.webhooks kinto.plugins.flush
`

// testNode is a node of one and a client of it.
type testNode struct {
	t    *testing.T
	node *node.Node
}

func open(t *testing.T, more string) *testNode {
	t.Helper()
	log := logging.New(quiet{t}, logging.Options{Level: slog.LevelDebug})
	return &testNode{t, nodetest.Start(t, nodetest.INI(metadataINI+more), nodetest.Logger(log), nodetest.RequestLog(quiet{t})).Nodes[0]}
}

// trusting opens a node that may call the receivers.
func trusting(t *testing.T, more string, to ...*receiver) *testNode {
	t.Helper()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	text, ports := []byte{}, ""
	for _, r := range to {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: r.Certificate().Raw})...)
		ports += " " + port(r.Server)
	}
	if err := os.WriteFile(ca, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return open(t, "webhooks.allow_networks = 127.0.0.0/8\nwebhooks.ca_file = "+ca+"\nwebhooks.ports ="+ports+"\n"+more)
}

// ask sends a request; no answer ever has a secret.
func (h *testNode) ask(want int, method, path, body string) string {
	h.t.Helper()
	return h.askAs("a", want, method, path, body)
}

// askAs is ask of a user, or of nobody.
func (h *testNode) askAs(user string, want int, method, path, body string) string {
	h.t.Helper()
	status, answer := h.send(user, method, path, body)
	if status != want {
		h.t.Errorf("%s %s: %d %s, want %d", method, path, status, answer, want)
	}
	return answer
}

// send is askAs without an expectation.
func (h *testNode) send(user, method, path, body string) (status int, answer string) {
	r, err := http.NewRequest(method, strings.TrimSuffix(h.node.URL(), "/")+path, strings.NewReader(body))
	if err != nil {
		h.t.Error(err)
		return 0, ""
	}
	r.Header.Set("Content-Type", "application/json")
	if user != "" {
		r.SetBasicAuth(user, "b")
	}
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		h.t.Error(err)
		return 0, ""
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil || shows(string(text)) {
		h.t.Errorf("%s %s shows a secret, or ends early: %s %v", method, path, text, err)
	}
	return res.StatusCode, string(text)
}

func (h *testNode) wait(what string, ok func() bool) {
	h.t.Helper()
	for end := time.Now().Add(time.Minute); !ok(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			h.t.Fatal(what)
		}
	}
}

// shows reports whether a text contains one of the secrets that the tests send.
func shows(text string) bool {
	return strings.Contains(text, "whsec_A") || strings.Contains(text, "whsec_short")
}

// quiet is a log that is searched for secrets.
type quiet struct {
	t *testing.T
}

func (q quiet) Write(line []byte) (int, error) {
	if shows(string(line)) || strings.Contains(string(line), "token=1") {
		q.t.Errorf("the log shows a secret: %s", line)
	}
	return len(line), nil
}

func hookBody(name, members string) string {
	return fmt.Sprintf(`{"data":{"quinto":{"webhooks":{"%s":{%s}}}}}`, name, members)
}

func (h *testNode) reports() (all []report) {
	var a struct{ Listeners []report }
	if err := json.Unmarshal([]byte(h.ask(200, "GET", "/__hooks__", "")), &a); err != nil {
		h.t.Error(err)
	}
	return a.Listeners
}

type report struct {
	Name, State string
	Delivered   int
	DeadLetters int `json:"dead_letters"`
	Declared    struct{ Of, Hook, URL string }
}

// A hook gets every change after its declaration, within its scope and filters, until it is
// removed. The changes are signed with the current secrets. Nobody ever sees a secret.
func TestMetadataWebhook(t *testing.T) {
	r, second := newReceiver(t), newReceiver(t)
	h := trusting(t, "", r, second)
	member := func(url, secret, more string) string {
		return fmt.Sprintf(`"url":"%s/in?token=1","secret":"%s"%s`, url, secret, more)
	}
	h.ask(201, "PUT", "/buckets/b", `{"permissions":{"read":["system.Everyone"]}}`)
	h.ask(201, "PUT", "/buckets/b/collections/c", hookBody("n", member(r.URL, secretOf(1), `,"resources":["record"],"actions":["create","delete"],"ids":["r*"]`)))
	h.ask(201, "PUT", "/buckets/b/collections/other", "")
	for _, path := range []string{"c/records/r1", "c/records/x", "other/records/r9"} {
		h.ask(201, "PUT", "/buckets/b/collections/"+path, `{"data":{"a":1}}`)
	}
	h.ask(200, "PATCH", "/buckets/b/collections/c/records/r1", `{"data":{"a":2}}`)
	h.ask(200, "DELETE", "/buckets/b/collections/c/records/r1", "")
	const c = "/buckets/b/collections/c"
	want := []string{"create " + c + "/records/r1", "delete " + c + "/records/r1"}
	h.wait("deliveries", func() bool { return len(r.all()) >= 2 })
	if got := r.uris(); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	if k := r.all()[0].keys; !slices.Equal(k, []byte{1}) {
		t.Errorf("verified by %v", k)
	}

	// Other writes keep the hook. During a rotation, both secrets sign.
	h.ask(200, "PATCH", c, `{"data":{"title":"t"}}`)
	h.ask(200, "PATCH", c, hookBody("n", member(r.URL, secretOf(2)+" "+secretOf(1), "")))
	h.wait("the rotation", func() bool {
		h.ask(201, "POST", c+"/records", `{"data":{}}`)
		got := r.all()
		return slices.Equal(got[len(got)-1].keys, []byte{1, 2})
	})

	// The address changes while the receiver is down, and nothing is lost.
	r.status.Store(500)
	h.ask(201, "PUT", c+"/records/late", `{}`)
	h.wait("an attempt", func() bool { return h.reports()[0].State == "delivering" && r.asked.Load() > 0 })
	h.ask(200, "PUT", c, hookBody("n", fmt.Sprintf(`"url":"%s"`, second.URL)))
	h.wait("the new address", func() bool { return slices.Contains(second.uris(), "create "+c+"/records/late") })
	if got := h.reports(); len(got) != 1 || got[0].Declared.Of != c || got[0].Declared.Hook != "n" || got[0].Declared.URL != second.URL || !strings.HasPrefix(got[0].Name, "meta-") {
		t.Errorf("%+v", got)
	}
	for _, path := range []string{c, "/buckets/b/collections", "/buckets/b/history?_limit=50", "/buckets/b/collections?_sort=quinto", "/changes", "/"} {
		h.ask(map[bool]int{true: 200}[true], "GET", path, "")
	}

	// A hook that is declared again is a new one, and starts there.
	name := h.reports()[0].Name
	h.ask(200, "PUT", c, `{"data":{}}`)
	h.wait("the end", func() bool { return len(h.reports()) == 0 })
	h.ask(400, "PUT", c, hookBody("n", fmt.Sprintf(`"url":"%s"`, second.URL)))
	h.ask(200, "PUT", c, hookBody("n", member(second.URL, secretOf(3), "")))
	h.wait("a new one", func() bool { l := h.reports(); return len(l) == 1 && l[0].Name != name })

	// It ends when its bucket is deleted.
	h.ask(200, "DELETE", "/buckets/b", "")
	h.wait("the end with the bucket", func() bool { return len(h.reports()) == 0 })
}

// A hook of a bucket gets the changes in it that match its patterns for collections. A flush
// ends it.
func TestMetadataWebhookOfABucket(t *testing.T) {
	r := newReceiver(t)
	h := trusting(t, "", r)
	body := hookBody("n", fmt.Sprintf(`"url":"%s","secret":"%s","collections":["a*"],"resources":["record"],"fields":["title"]`, r.URL, secretOf(1)))
	batch := fmt.Sprintf(`{"requests":[{"method":"PUT","path":"/buckets/b","body":%s},{"method":"PUT","path":"/buckets/b/collections/a1","body":{}},
		{"method":"PUT","path":"/buckets/b/collections/a1/records/one","body":{"data":{"title":"x"}}},{"method":"PUT","path":"/buckets/b","body":%s}]}`,
		body, strings.Replace(body, `"secret":"`+secretOf(1)+`",`, "", 1))
	h.ask(200, "POST", "/batch", batch)
	h.ask(201, "PUT", "/buckets/b/collections/z", "")
	h.ask(201, "PUT", "/buckets/b/collections/z/records/no", `{"data":{"title":"x"}}`)
	h.ask(201, "PUT", "/buckets/b/collections/a1/records/no", `{"data":{"body":"x"}}`)
	h.ask(201, "PUT", "/buckets/b/collections/a1/records/two", `{"data":{"title":"x"}}`)
	h.wait("deliveries", func() bool { return len(r.all()) >= 2 })
	const c = "create /buckets/b/collections/a1/records/"
	if got := r.uris(); !slices.Equal(got, []string{c + "one", c + "two"}) {
		t.Errorf("%q", got)
	}
	h.ask(202, "POST", "/__flush__", "")
	h.wait("the end by a flush", func() bool { return len(h.reports()) == 0 })
	h.ask(201, "PUT", "/buckets/b", "")
	h.ask(400, "PATCH", "/buckets/b", strings.Replace(body, `"secret":"`+secretOf(1)+`",`, "", 1))
}

// A receiver that is down, and one that hangs, do not delay others. A 410 pauses a hook until
// its address changes.
func TestMetadataWebhooksAreIndependent(t *testing.T) {
	dead, slow, good, gone := newReceiver(t), newReceiver(t), newReceiver(t), newReceiver(t)
	dead.status.Store(500)
	gone.status.Store(410)
	slow.delay.Store(int64(time.Hour))
	h := trusting(t, "webhooks.timeout_seconds = 1\n", dead, slow, good, gone)
	one := func(name string, r *receiver) string {
		return fmt.Sprintf(`"%s":{"url":"%s","secret":"%s"}`, name, r.URL, secretOf(1))
	}
	h.ask(201, "PUT", "/buckets/b", fmt.Sprintf(`{"data":{"quinto":{"webhooks":{%s,%s,%s,%s}}}}`, one("dead", dead), one("slow", slow), one("good", good), one("gone", gone)))
	for i := range 10 {
		h.ask(201, "PUT", fmt.Sprintf("/buckets/b/collections/c%d", i), "")
		h.ask(201, "PUT", fmt.Sprintf("/buckets/b/collections/c%d/records/r", i), "{}")
	}
	h.wait("the healthy receiver", func() bool { return len(good.all()) >= 20 })
	h.wait("the pause", func() bool {
		return slices.ContainsFunc(h.reports(), func(r report) bool { return r.Declared.Hook == "gone" && r.State == "paused" })
	})
	h.ask(200, "PATCH", "/buckets/b", hookBody("gone", fmt.Sprintf(`"url":"%s/moved"`, gone.URL)))
	gone.status.Store(204)
	h.wait("the receiver that moved", func() bool { return len(gone.all()) >= 20 })
	if len(slow.all())+len(dead.all()) > 0 {
		t.Error("the receiver that is down has answered")
	}
}

// Invalid webhooks are refused. The answer names the place, without quoting the value.
func TestBadMetadataWebhooks(t *testing.T) {
	h := open(t, "webhooks.max_hooks = 12\n")
	h.ask(201, "PUT", "/buckets/b", "")
	good := `"url":"https://example.com/x","secret":"` + secretOf(1) + `"`
	for _, bad := range []struct{ place, members string }{
		{"n.url", `"secret":"` + secretOf(1) + `"`},
		{"n.secret", `"url":"https://example.com/"`},
		{"n.secret", `"url":"https://example.com/","secret":"whsec_short"`},
		{"n.secret", `"url":"https://example.com/","secret":7`},
		{"n.url", `"secret":"","url":"http://example.com/"`},
		{"n.url", `"url":"https://user:pw@example.com/"`},
		{"n.url", `"url":"https://example.com:25/"`},
		{"n.url", `"url":"https://127.0.0.1/"`},
		{"n.url", `"url":"https://[::ffff:10.0.0.1]/"`},
		{"n.url", `"url":"https://169.254.169.254/latest"`},
		{"n.url", `"url":"` + strings.Repeat("x", 3000) + `"`},
		{"n.url", `"url":["https://example.com"]`},
		{"n.actions", good + `,"actions":["read"]`},
		{"n.resources", good + `,"resources":["account"]`},
		{"n.ids", good + `,"ids":["[a"]`},
		{"n.ids", good + `,"ids":["a b"]`},
		{"n.fields", good + `,"fields":"title"`},
		{"n", good + `,"feilds":[]`},
	} {
		var a struct {
			Errno   int
			Details []struct{ Location, Name string }
		}
		answer := h.ask(400, "PATCH", "/buckets/b", hookBody("n", bad.members))
		if err := json.Unmarshal([]byte(answer), &a); err != nil || a.Errno != 107 || len(a.Details) != 1 || a.Details[0].Name != "data.quinto.webhooks."+bad.place || a.Details[0].Location != "body" {
			t.Errorf("%s: %s", bad.members, answer)
		}
	}
	h.ask(400, "PUT", "/buckets/b/collections/c", hookBody("n", good+`,"collections":["a"]`))
	h.ask(400, "PUT", "/buckets/b", `{"data":{"quinto":{"webhooks":[]}}}`)
	h.ask(400, "PUT", "/buckets/b", hookBody("a b", good))
	var many []string
	for i := range 11 {
		many = append(many, fmt.Sprintf(`"n%d":{%s}`, i, good))
	}
	h.ask(400, "PUT", "/buckets/b", `{"data":{"quinto":{"webhooks":{`+strings.Join(many, ",")+`}}}}`)
	h.ask(200, "PUT", "/buckets/b", `{"data":{"quinto":{"webhooks":{`+strings.Join(many[:10], ",")+`}}}}`)
	h.ask(403, "PUT", "/buckets/b2", `{"data":{"quinto":{"webhooks":{`+strings.Join(many[:3], ",")+`}}}}`)
	h.ask(400, "PUT", "/buckets/b3", `{"data":{"quinto":{"webhook":{}}}}`)
	h.ask(201, "PUT", "/buckets/b3", `{"data":{"quinto":{"webhooks":{}}}}`)
}

// One user cannot use up the limit of webhooks, in one request or in many.
func TestRoomForWebhooksIsShared(t *testing.T) {
	h := open(t, "webhooks.max_hooks = 24\n")
	var many []string
	for i := range 10 {
		many = append(many, fmt.Sprintf(`"n%d":{"url":"https://example.com/x","secret":"%s"}`, i, secretOf(1)))
	}
	body := `{"data":{"quinto":{"webhooks":{` + strings.Join(many, ",") + `}}}}`
	var parts []string
	for i := range 3 {
		parts = append(parts, fmt.Sprintf(`{"method":"PUT","path":"/buckets/b%d","body":%s}`, i, body))
	}
	answer := h.askAs("greedy", 200, "POST", "/batch", `{"requests":[`+strings.Join(parts, ",")+`]}`)
	if strings.Count(answer, `"status":201`) != 2 || !strings.Contains(answer, "webhooks.max_hooks") {
		t.Errorf("%s", answer)
	}
	one := `{"data":{"quinto":{"webhooks":{` + many[0] + `}}}}`
	h.askAs("greedy", 403, "PUT", "/buckets/b4", one)
	h.askAs("modest", 201, "PUT", "/buckets/c", one)
}

// A regression: many simultaneous writes all saw the same free places, and one user took all of
// them.
func TestRoomForWebhooksIsSharedAtOnce(t *testing.T) {
	h := open(t, "webhooks.max_hooks = 24\n")
	one := `{"data":{"quinto":{"webhooks":{"n":{"url":"https://example.com/x","secret":"` + secretOf(1) + `"}}}}}`
	var made atomic.Int64
	var wg sync.WaitGroup
	for i := range 40 {
		wg.Go(func() {
			if status, _ := h.send("greedy", "PUT", fmt.Sprintf("/buckets/b%d", i), one); status == 201 {
				made.Add(1)
			}
		})
	}
	wg.Wait()
	if n := made.Load(); n != 12 {
		t.Errorf("one user has declared %d of 24", n)
	}
}

// A host name that resolves to an internal address is not called.
func TestMetadataWebhookGuard(t *testing.T) {
	r := newReceiver(t)
	h := open(t, "webhooks.ports = "+port(r.Server)+"\n")
	h.ask(201, "PUT", "/buckets/b", hookBody("n", fmt.Sprintf(`"url":"https://localhost:%s/","secret":"%s"`, port(r.Server), secretOf(1))))
	h.ask(201, "PUT", "/buckets/b/collections/c", "")
	h.wait("a refusal", func() bool {
		for _, l := range h.reports() {
			if strings.Contains(h.ask(200, "GET", "/__hooks__/"+l.Name, ""), "the address is not public") {
				return true
			}
		}
		return false
	})
	if r.asked.Load() > 0 {
		t.Error("it was called")
	}
}

// A request for the status, with the state from a moment ago, used to bring the old address back.
func TestOlderStateDoesNotChangeAWebhook(t *testing.T) {
	h, m := open(t, ""), new(webhook.Metadata)
	if err := m.Provision(t.Context(), plugins.Settings{Lookup: func(string) (string, bool) { return "", false }}); err != nil {
		t.Fatal(err)
	}
	at := func(host string) string {
		return hookBody("n", `"url":"https://`+host+`.invalid/","secret":"`+secretOf(1)+`","actions":["delete"]`)
	}
	h.ask(201, "PUT", "/buckets/b", at("old"))
	err := h.node.View(t.Context(), func(old fsm.Reader) error {
		h.ask(200, "PUT", "/buckets/b", at("new"))
		return h.node.View(t.Context(), func(now fsm.Reader) error {
			running, _, err := m.Declared(now.(*fsm.View))
			if err == nil {
				_, _, err = m.Declared(old.(*fsm.View))
			}
			if err == nil && !strings.Contains(running[0].Describe().URL, "new") {
				t.Error(running[0].Describe().URL)
			}
			return err
		})
	})
	if err != nil {
		t.Fatal(err)
	}
}

// The dispatcher takes its view, and a request for the status takes a newer one but asks first.
func TestWebhookFromAnOlderStateFollowsLaterChanges(t *testing.T) {
	h, m := open(t, ""), new(webhook.Metadata)
	if err := m.Provision(t.Context(), plugins.Settings{Lookup: func(string) (string, bool) { return "", false }}); err != nil {
		t.Fatal(err)
	}
	at := func(host string) string {
		return hookBody("n", `"url":"https://`+host+`.invalid/","secret":"`+secretOf(1)+`","actions":["delete"]`)
	}
	declared := func(meanwhile func()) (all []plugins.ScopedNotifier) {
		if err := h.node.View(t.Context(), func(v fsm.Reader) (err error) {
			meanwhile()
			all, _, err = m.Declared(v.(*fsm.View))
			return err
		}); err != nil {
			t.Fatal(err)
		}
		return all
	}
	h.ask(201, "PUT", "/buckets/b", at("old"))
	running := declared(func() {
		h.ask(201, "PUT", "/buckets/unrelated", "{}")
		declared(func() {})
	})
	h.ask(200, "PUT", "/buckets/b", at("new"))
	declared(func() {})
	if url := running[0].Describe().URL; !strings.Contains(url, "new") {
		t.Errorf("it sends to %s", url)
	}
}
