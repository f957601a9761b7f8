package node_test

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"quinto/cluster/certs"
	"quinto/node"
	"quinto/node/nodetest"
	_ "quinto/plugins/gatekeeper"
	_ "quinto/plugins/webhook"
)

const watchedINI = `[app:main]
kinto.userid_hmac_secret = a
multiauth.policies = basicauth
quinto.metrics_address = 127.0.0.1:0
`

func hookINI(name, use, url string) string {
	return fmt.Sprintf("event_listeners.%[1]s.use = quinto.%[2]s\nevent_listeners.%[1]s.url = %[3]s\n"+
		"event_listeners.%[1]s.secret = whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw\n", name, use, url)
}

// reloading returns a node, and a function that reloads it with other settings. want is a part of
// the changes, or of the error.
func reloading(t *testing.T, settings string) (n *node.Node, reload func(settings, want string)) {
	dir := t.TempDir()
	n = nodetest.Start(t, nodetest.Dir(dir), nodetest.INI(watchedINI+settings)).Nodes[0]
	return n, func(settings, want string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, "quinto.ini"), []byte(watchedINI+settings), 0o600); err != nil {
			t.Fatal(err)
		}
		changes, err := n.Reload(t.Context())
		if got := fmt.Sprintf("%+v %v", changes, err); !strings.Contains(got, want) {
			t.Fatalf("%q: %s, want %s", settings, got, want)
		}
	}
}

func TestReloadChangesLimits(t *testing.T) {
	n, reload := reloading(t, "quinto.limit_body_bytes = 2000\nquinto.limit_record_bytes = 2000\n")
	large := `{"data":{"text":"` + strings.Repeat("a", 20_000) + `"}}`
	ask(t, n, 413, "PUT", "/buckets/b", large, nil)
	for range 2 { // a restart is still needed after a second reload
		reload("quinto.limit_streams = 7\nreadonly = true\nquinto.typo = 1\n", "Restart:[readonly] Ignored:[quinto.typo]} <nil>")
	}
	ask(t, n, 201, "PUT", "/buckets/b", large, nil)
	hasMetrics(t, n, `kinto_limiter_slots{of="quinto.limit_streams"} 7`, "kinto_settings_need_restart 1")

	const slow = "quinto.rate_user = 1/3600\n"
	reload(slow+"paginate_by = many\n", "not a whole number")
	reload(slow+"event_listeners = a\n"+hookINI("a", "webhook", "nowhere"), `plugin "a"`)
	reload(slow+"event_listeners = a+\n"+hookINI("a+", "webhook", "http://127.0.0.1:9"), "bad notifier")
	hasMetrics(t, n, `kinto_limiter_slots{of="quinto.limit_streams"} 7`, "kinto_settings_reload_failed 1")
	ask(t, n, 200, "GET", "/buckets/b", "", nil)
	ask(t, n, 200, "GET", "/buckets/b", "", nil)

	reload(slow, "Applied:[quinto.limit_streams quinto.rate_user] Restart:[]")
	hasMetrics(t, n, "kinto_settings_reload_failed 0", "kinto_settings_need_restart 0")
	ask(t, n, 200, "GET", "/buckets/b", "", nil)
	ask(t, n, 429, "GET", "/buckets/b", "", nil)
	reload("event_listeners = g\n"+hookINI("g", "gatekeeper", "http://127.0.0.1:9"), "Applied:[quinto.rate_user] Restart:[event_listeners ")
	ask(t, n, 201, "PUT", "/buckets/c", "{}", nil)
}

// Reloads lose no change, while clients write and metrics are read.
func TestReloadReplacesWebhooks(t *testing.T) {
	var got lines
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		fmt.Fprintf(&got, "%s %s\n", r.URL.Path, body)
	}))
	t.Cleanup(receiver.Close)
	hook := func(url string) string { return "event_listeners = a\n" + hookINI("a", "webhook", url) }
	n, reload := reloading(t, "")
	reload(hook("http://127.0.0.1:9"), "Applied:[event_listeners ")
	var written atomic.Int64
	write := func() {
		ask(t, n, 201, "PUT", fmt.Sprint("/buckets/b", written.Load()), "{}", nil)
		written.Add(1)
	}
	write() // at once: it must wait for a receiver that works

	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() {
		for range 30 {
			write()
			monitored(t, n, "metrics")
		}
	})
	for i := range 6 {
		until(t, "more is written", func() bool { return written.Load() > int64(4*i) })
		reload(hook(fmt.Sprint(receiver.URL, "/url", i))+fmt.Sprintf("quinto.limit_connections = %d\nquinto.rate_user = %[1]d/1\n", 5000+i), "<nil>")
	}
	wg.Wait()
	write()
	for i := range written.Load() {
		until(t, fmt.Sprint("b", i, " is delivered"), func() bool { return got.count(fmt.Sprintf(`"b%d"`, i)) > 0 })
	}
	if got.count("/url5 ") == 0 {
		t.Error("nothing went to the newest URL")
	}
	reload("", "Applied:[event_listeners ")
	write()
}

func TestReloadReadsOtherCertificates(t *testing.T) {
	dir, roots := t.TempDir(), x509.NewCertPool()
	ca, err := certs.InitCA(dir, 10)
	if err != nil {
		t.Fatal(err)
	}
	roots.AddCert(ca)
	for _, name := range []string{"old", "new"} {
		if _, err := certs.IssueNode(dir, certs.NodeRequest{Name: name, Addresses: []string{"127.0.0.1"}, Days: 5}); err != nil {
			t.Fatal(err)
		}
	}
	files := func(cert, key string) string {
		return fmt.Sprintf("quinto.http_tls_cert = %[1]s/%[2]s.pem\nquinto.http_tls_key = %[1]s/%[3]s.key\n", dir, cert, key)
	}
	n, reload := reloading(t, files("old", "old"))
	address, _ := url.Parse(n.URL())
	for _, step := range []struct{ settings, says, serves string }{
		{files("new", "old"), "does not match", "old"},
		{files("new", "new"), "Applied:[quinto.http_tls_cert quinto.http_tls_key]", "new"},
		{"", "Restart:[quinto.http_tls_cert quinto.http_tls_key]", "new"},
	} {
		reload(step.settings, step.says)
		conn, err := tls.Dial("tcp", address.Host, &tls.Config{RootCAs: roots})
		if err != nil {
			t.Fatal(err)
		}
		if got := certs.NodeNames(conn.ConnectionState().PeerCertificates[0]); got[0] != step.serves {
			t.Errorf("%q: serves %v", step.settings, got)
		}
		conn.Close()
	}
}
