package node_test

import (
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	otlp "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"quinto/node"
	"quinto/node/nodetest"
	_ "quinto/plugins/prometheus"
)

// monitored returns the body of a 200 from the port for metrics and health.
func monitored(t *testing.T, n *node.Node, path string) string {
	t.Helper()
	a, err := http.Get(n.MetricsURL() + path)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Body.Close()
	body, err := io.ReadAll(a.Body)
	if err != nil || a.StatusCode != http.StatusOK {
		t.Fatalf("%s: %d %s %v", path, a.StatusCode, body, err)
	}
	return string(body)
}

// 200 silent connections once kept a liveness probe waiting for 12 s.
func TestSilentConnectionsDoNotBlockProbes(t *testing.T) {
	n, _ := reloading(t, "")
	address := strings.Trim(strings.TrimPrefix(n.MetricsURL(), "http:"), "/")
	for range 1000 { // 128 of them would time out every 5 s
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
	}
	a, err := (&http.Client{Timeout: 20 * time.Second}).Get(n.MetricsURL() + "live")
	if err != nil {
		t.Fatal(err)
	}
	_ = a.Body.Close()
	hasMetrics(t, n, `kinto_limiter_slots_taken{of="outbound connections"}`)
}

func hasMetrics(t *testing.T, n *node.Node, want ...string) {
	t.Helper()
	for _, line := range want {
		until(t, "the metrics have "+line, func() bool { return strings.Contains(monitored(t, n, "metrics"), "\n"+line) })
	}
}

func projectFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// The table has each metric of a node, and the dashboard and the alerts use no others.
func TestMetricsAreDocumented(t *testing.T) {
	n, _ := reloading(t, "project_name = other\nincludes = kinto_attachment\nquinto.backup_to = %(here)s/archives\nquinto.archive_log = true\n"+
		"event_listeners = NAME\n"+hookINI("NAME", "webhook", "http://127.0.0.1:9"))
	ask(t, n, 201, "PUT", "/buckets/private-id", "{}", nil)
	hasMetrics(t, n, "kinto_dispatch_lag", "kinto_ready 1", "kinto_writable 1", "kinto_raft_may_lead 1", "kinto_streams 0")
	for _, path := range []string{"live", "ready", "health"} {
		monitored(t, n, path)
	}
	text, page := strings.ReplaceAll(monitored(t, n, "metrics"), "basicauth", "NAME"), projectFile(t, "docs/reference/metrics.md")
	if strings.Contains(text, "private-id") {
		t.Error("an id is in the metrics")
	}
	for _, m := range regexp.MustCompile(`# TYPE kinto_(\w+) (\w+)`).FindAllStringSubmatch(text, -1) {
		if row := fmt.Sprintf("| `%s` | %s |", m[1], m[2]); !strings.Contains(page, row) {
			t.Errorf("docs/reference/metrics.md has no row %s", row)
		}
	}
	text += "\nkinto_tls_certificate_expiry_seconds " // this node has no certificate
	rules := projectFile(t, "deploy/monitoring/alerts.yml")
	for _, name := range regexp.MustCompile(`\bkinto_\w+`).FindAllString(rules+projectFile(t, "deploy/monitoring/dashboard.json"), -1) {
		if !strings.Contains(text, "\n"+name+" ") && !strings.Contains(text, "\n"+name+"{") {
			t.Errorf("the dashboard or an alert uses %s, which a node does not have", name)
		}
	}
}

// The cursor passes a partition that fails, so it must not be the measure of the lag.
func TestLagCountsFailingPartitions(t *testing.T) {
	n, reload := reloading(t, "")
	reload("event_listeners = a\n"+hookINI("a", "webhook", "http://127.0.0.1:9"), "<nil>")
	var written struct{ Revision int }
	for i := range 3 {
		ask(t, n, 201, "PUT", fmt.Sprint("/buckets/b", i), "{}", nil)
	}
	ask(t, n, 200, "GET", "/__heartbeat__", "", &written)
	hasMetrics(t, n, fmt.Sprint(`kinto_dispatch_cursor{notifier="a"} `, written.Revision), `kinto_dispatch_lag{notifier="a"} 3`)
}

// spans is a collector. It keeps spans by their ids.
type spans struct{ sync.Map }

// ServeHTTP implements http.Handler.
func (c *spans) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	var got otlp.TracesData
	if body, err := io.ReadAll(r.Body); err == nil && proto.Unmarshal(body, &got) == nil {
		for _, s := range got.ResourceSpans[0].ScopeSpans[0].Spans {
			c.Store(string(s.SpanId), s)
		}
	}
}

// paths returns the names of the spans, each after those of its parents.
func (c *spans) paths() (all []string) {
	for _, s := range c.Range {
		path := ""
		for found := true; found; {
			span := s.(*otlp.Span)
			path = "/" + span.Name + path
			if s, found = c.Load(string(span.ParentSpanId)); !found {
				all = append(all, "00-"+hex.EncodeToString(span.TraceId)+"-"+hex.EncodeToString(span.ParentSpanId)+"-01"+path)
			}
		}
	}
	return all
}

func TestWatchedCluster(t *testing.T) {
	const parent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	t.Setenv("OTEL_BSP_SCHEDULE_DELAY", "100")
	var got spans
	server := httptest.NewServer(&got)
	t.Cleanup(server.Close)
	nodes := nodetest.Start(t, nodetest.Nodes(3), nodetest.INI(watchedINI+"includes = kinto.plugins.prometheus\n"+
		"quinto.backup_to = %(here)s/archives\nquinto.traces_one_in = 0\nquinto.traces_url = "+server.URL)).Nodes
	for i, n := range nodes {
		ask(t, n, 404, "GET", "/__metrics__", "", nil)
		ask(t, n, 201, "POST", "/buckets", "{}", nil, "Quinto-Trace", strings.ReplaceAll(parent, "a", "b"))
		ask(t, n, 201, "PUT", fmt.Sprint("/buckets/b", i), "{}", nil, "traceparent", parent)
		ask(t, n, 200, "GET", "/buckets/b0", "", nil, "traceparent", parent)
	}
	const write = "/PUT bucket-object/forward/forwarded write"
	for _, want := range []string{write + "/plan", write + "/propose/replicate", write + "/propose/apply", "/GET bucket-object/view", "/GET bucket-object/read"} {
		until(t, "the trace has "+want, func() bool { return slices.Contains(got.paths(), parent+want) })
	}
	for _, n := range nodes { // also those that make no archives
		until(t, "all know the newest archive", func() bool {
			return regexp.MustCompile(`\nkinto_backup_last_time_seconds [1-9]`).MatchString(monitored(t, n, "metrics"))
		})
	}
	for _, path := range got.paths() {
		if !strings.HasPrefix(path, parent[:35]) {
			t.Errorf("nobody may ask for %s", path)
		}
	}
}
