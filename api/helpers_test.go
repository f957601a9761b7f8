package api

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/goleak"

	"quinto/api/config"
	"quinto/api/openapi"
	"quinto/api/plan"
	"quinto/api/protocol"
	"quinto/api/search"
	"quinto/fsm"
	"quinto/fsm/store"
	"quinto/plugins/kit/fairqueue"
)

func TestMain(m *testing.M) {
	// fasthttp's clock never stops, and its cleanup goroutine only notices a shutdown after ten
	// seconds.
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.updateServerDate.func1"),
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.(*workerPool).Start.func2"))
}

// fakeService records its requests without copying them: if they point into a buffer of the server,
// they change.
type fakeService struct {
	mu     sync.Mutex
	asked  []*protocol.Request
	answer func(ctx context.Context, r *protocol.Request) *protocol.Response
	search func(r *protocol.Request) (*search.Search, *protocol.Response)
	// compute, if set, is called before each Compute.
	compute func(ctx context.Context)
}

func (f *fakeService) Do(ctx context.Context, r *protocol.Request) *protocol.Response {
	f.mu.Lock()
	f.asked = append(f.asked, r)
	f.mu.Unlock()
	if f.answer != nil {
		return f.answer(ctx, r)
	}
	return &protocol.Response{Status: 200, Body: []byte(`{"data":[]}`), Header: []protocol.HeaderField{
		{Name: "Content-Type", Value: "application/json"}, {Name: "ETag", Value: `"12"`}}}
}

func (f *fakeService) Compute(ctx context.Context, _ *protocol.Request, compute func(context.Context)) error {
	if f.compute != nil {
		f.compute(ctx)
	}
	compute(ctx)
	return nil
}

func (f *fakeService) PaceBody(context.Context, fairqueue.Client) {}

func (f *fakeService) Serves(path string) bool { return path == "/static/" }

func (f *fakeService) Endpoint(path string) plan.Endpoint {
	if path == "/" {
		return plan.Endpoint{Name: "hello"}
	}
	if id, ok := strings.CutPrefix(path, "/buckets/"); ok {
		return plan.Endpoint{Name: "bucket-object", IDs: map[string]string{"bucket_id": id}}
	}
	return plan.Endpoint{}
}

func (f *fakeService) Document() openapi.Document {
	return openapi.Document{Title: "t", Version: "1.23"}
}

func (f *fakeService) Search(_ context.Context, r *protocol.Request) (*search.Search, *protocol.Response) {
	return f.search(r)
}

func (f *fakeService) Parts(*protocol.Request, *protocol.Response) []plan.Part { return nil }

func (f *fakeService) requests() []*protocol.Request {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.asked
}

// fakeNode is a node without peers.
type fakeNode struct {
	state   *fsm.FSM
	broken  error // the error of linearizable views
	full    error
	members []fsm.Member
	spare   error
	urls    []string
	joining bool
}

func (n *fakeNode) View(_ context.Context, f fsm.Freshness) (*fsm.View, error) {
	if f.Level == fsm.Linearizable && n.broken != nil {
		return nil, n.broken
	}
	return n.state.View()
}

func (n *fakeNode) Leader() (fsm.Member, bool)                    { return fsm.Member{Name: "n1"}, n.broken == nil }
func (n *fakeNode) Members(context.Context) ([]fsm.Member, error) { return n.members, nil }
func (n *fakeNode) HasReplicas() bool                             { return false }
func (n *fakeNode) PublicURLs() ([]string, bool)                  { return n.urls, !n.joining }
func (n *fakeNode) Term() uint64                                  { return 7 }
func (n *fakeNode) Ready() error                                  { return n.broken }
func (n *fakeNode) OutOfRotation() error                          { return n.spare }
func (n *fakeNode) WriteError() error                             { return n.full }
func (n *fakeNode) Role() (string, uint64)                        { return "leader", 0 }

func newNode(t testing.TB) *fakeNode {
	t.Helper()
	st, err := store.Open(store.Options{FS: vfs.NewMem(), Dir: "db"})
	if err != nil {
		t.Fatal(err)
	}
	state, err := fsm.Open(st)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := st.Close(); err != nil {
			t.Error(err)
		}
	})
	return &fakeNode{state: state, members: []fsm.Member{{Name: "n1", Role: "leader", Suffrage: "voter", Revision: 3, Ready: true}}}
}

type testServer struct {
	*Server
	addr    string
	service *fakeService
	node    *fakeNode
}

func (s *testServer) url(path string) string { return "http://" + s.addr + path }

// onBothPorts runs a test against a port that speaks HTTP and one that speaks HTTPS.
func onBothPorts(t *testing.T, test func(t *testing.T, s *testServer)) {
	t.Run("HTTP", func(t *testing.T) { test(t, start(t, nil)) })
	t.Run("HTTPS", func(t *testing.T) { test(t, start(t, overTLS)) })
}

// overTLS gives the port a certificate that nobody checks.
func overTLS(o *Options) {
	other := httptest.NewTLSServer(nil)
	defer other.Close()
	o.TLS = &tls.Config{Certificates: other.TLS.Certificates, NextProtos: []string{"http/1.1"}, MinVersion: tls.VersionTLS12}
}

// dial opens a connection, with TLS if the port has it.
func (s *testServer) dial() (interface {
	net.Conn
	CloseWrite() error
}, error) {
	c, err := net.Dial("tcp", s.addr)
	if err != nil {
		return nil, err
	}
	if s.options.TLS == nil {
		return c.(*net.TCPConn), nil
	}
	secure := tls.Client(c, &tls.Config{InsecureSkipVerify: true})
	return secure, secure.Handshake() // CloseWrite fails before the handshake
}

// start serves on a free loopback port until the test ends.
func start(t testing.TB, change func(*Options)) *testServer {
	t.Helper()
	c, err := config.Load(config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	s := &testServer{service: &fakeService{}, node: newNode(t)}
	o := Options{Service: s.service, Node: s.node, State: s.node.state, Config: c, Name: "n1", Version: BuildVersion("1.2.3")}
	c.Project.VersionJSONPath = ""
	if change != nil {
		change(&o)
	}
	s.Server = New(o)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s.addr = ln.Addr().String()
	served := make(chan error, 1)
	go func() { served <- s.Serve(ln) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		http.DefaultClient.CloseIdleConnections()
		if err := s.Shutdown(ctx); err != nil {
			t.Error(err)
		}
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	return s
}

// answer is an answer that was read from a raw connection.
type answer struct {
	*http.Response
	body []byte
}

// raw sends bytes as they are, closes the sending side if half is set, and reads answers until the
// server closes the connection, or sends nothing for a moment.
func (s *testServer) raw(t testing.TB, sent string, half bool) []answer {
	t.Helper()
	c, err := s.dial()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	if err := c.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	go func() {
		_, _ = io.WriteString(c, sent) // the server may close the connection first
		if half {
			_ = c.CloseWrite()
		}
	}()
	var all []answer
	r := bufio.NewReader(c)
	for {
		if n := len(all); n > 0 && !half && !all[n-1].Close {
			if err := c.SetReadDeadline(time.Now().Add(300 * time.Millisecond)); err != nil {
				t.Fatal(err)
			}
			if _, err := r.Peek(1); err != nil {
				return all
			}
			if err := c.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
				t.Fatal(err)
			}
		}
		head, err := http.ReadResponse(r, nil)
		if err != nil {
			return all
		}
		body, err := io.ReadAll(head.Body)
		_ = head.Body.Close()
		if err != nil {
			t.Errorf("an answer breaks off: %v", err)
		}
		all = append(all, answer{head, body})
	}
}

// checkError fails the test unless a has Kinto's error body for the status.
func checkError(t testing.TB, a answer, status, errno int) {
	t.Helper()
	var body struct {
		Code    int
		Errno   int
		Error   string
		Message string
	}
	if a.StatusCode != status {
		t.Errorf("status %d, want %d: %s", a.StatusCode, status, a.body)
	}
	if got := a.Header.Get("Content-Type"); got != "application/json" {
		t.Errorf("Content-Type %q", got)
	}
	if err := json.Unmarshal(a.body, &body); err != nil {
		t.Fatalf("%v: %s", err, a.body)
	}
	if body.Code != status || errno != 0 && body.Errno != errno || body.Error != http.StatusText(status) || body.Message == "" {
		t.Errorf("body %s, want code %d, errno %d", a.body, status, errno)
	}
	if a.Header.Get("Quinto-Revision") == "" && a.StatusCode != http.StatusServiceUnavailable { // the answer to a connection beyond the limit is fixed
		t.Errorf("Quinto-Revision is missing: %v", a.Header)
	}
	if a.Header.Get("X-Content-Type-Options") != "nosniff" || a.Header.Get("Content-Security-Policy") != strings.TrimSpace(contentSecurityPolicy) {
		t.Errorf("headers of every answer are missing: %v", a.Header)
	}
}

func (s *testServer) send(t testing.TB, method, path string, header http.Header, body string) answer {
	t.Helper()
	r, err := http.NewRequest(method, s.url(path), strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	maps.Copy(r.Header, header)
	client := http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	got, err := client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(got.Body)
	_ = got.Body.Close()
	if err != nil {
		t.Fatal(err)
	}
	return answer{got, text}
}

func filled(n int, c byte) string { return string(bytes.Repeat([]byte{c}, n)) }

func post(path, more, body string) string {
	return fmt.Sprintf("POST %s HTTP/1.1\r\nHost: h\r\n%s\r\n%s", path, more, body)
}
