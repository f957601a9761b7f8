package attach_test

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"quinto/node"
	"quinto/node/nodetest"
	_ "quinto/plugins/defaultbucket"
)

const (
	records    = "buckets/b/collections/c/records/"
	attachment = records + "r/attachment"
	formType   = "Content-Type: multipart/form-data; boundary=x"
	nobody     = "Authorization: "
	lastLine   = "--x--\r\n"
)

var alice, bob = "Authorization: Basic " + encode("alice:a"), "Authorization: Basic " + encode("bob:b")

func encode(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

// site is a service in which alice has a collection. Each request goes to the next node.
type site struct {
	*testing.T
	nodes []*node.Node
	dir   string
	sent  int
}

func open(t *testing.T, nodes int, settings ...string) *site {
	t.Helper()
	s := &site{T: t, dir: t.TempDir()}
	s.nodes = nodetest.Start(t, nodetest.Nodes(nodes), nodetest.Dir(s.dir), nodetest.INI(`[app:main]
kinto.includes = kinto_attachment kinto.plugins.default_bucket
kinto.userid_hmac_secret = a secret of the tests
kinto.multiauth.policies = basicauth
`+strings.Join(settings, "\n"))).Nodes
	t.Cleanup(http.DefaultClient.CloseIdleConnections)
	s.do("PUT", "buckets/b", "").want(201)
	s.do("PUT", "buckets/b/collections/c", "").want(201)
	return s
}

// next returns the URL at the next node, for a path or for a URL at any node.
func (s *site) next(path string) string {
	if _, rest, ok := strings.Cut(path, "/v1/"); ok {
		path = rest
	}
	s.sent++
	return s.nodes[s.sent%len(s.nodes)].URL() + path
}

func (s *site) request(method, path string, body io.Reader, header []string) *http.Request {
	r, err := http.NewRequest(method, s.next(path), body)
	s.must(err)
	for _, line := range append([]string{alice}, header...) {
		name, value, _ := strings.Cut(line, ": ")
		r.Header.Set(name, value)
	}
	return r
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

type answer struct {
	*http.Response
	t    *testing.T
	body string
}

func (s *site) read(got *http.Response, err error) answer {
	s.Helper()
	s.must(err)
	defer func() { _ = got.Body.Close() }()
	body, err := io.ReadAll(got.Body)
	s.must(err)
	return answer{got, s.T, string(body)}
}

// do sends a request, as alice unless the header says otherwise.
func (s *site) do(method, path, body string, header ...string) answer {
	s.Helper()
	return s.read(http.DefaultClient.Do(s.request(method, path, strings.NewReader(body), header))) //nolint:bodyclose // read does
}

// want checks the status, and that each text is in a header line or in the body.
func (a answer) want(status int, texts ...string) answer {
	a.t.Helper()
	var all strings.Builder
	_ = a.Header.Write(&all)
	all.WriteString(a.body)
	ok := a.StatusCode == status
	for _, text := range texts {
		ok = ok && strings.Contains(all.String(), text)
	}
	if !ok {
		a.t.Fatalf("want %d with %.200q, got %d\n%.2000s", status, texts, a.StatusCode, &all)
	}
	return a
}

// is checks the status and the whole body.
func (a answer) is(status int, body string) answer {
	a.t.Helper()
	if a.want(status); a.body != body {
		a.t.Fatalf("want %d bytes %.100q, got %d bytes %.100q", len(body), body, len(a.body), a.body)
	}
	return a
}

func (a answer) field(name string) string {
	a.t.Helper()
	var fields map[string]any
	if err := json.Unmarshal([]byte(a.body), &fields); err != nil || fields[name] == nil {
		a.t.Fatalf("no %s in %s", name, a.body)
	}
	return fmt.Sprint(fields[name])
}

// file returns the path of the file that a POST has attached.
func (a answer) file() string {
	a.t.Helper()
	return (&url.URL{Path: "attachments/" + a.field("location")}).EscapedPath()
}

func part(name, more, content string) string {
	return "--x\r\nContent-Disposition: form-data; name=\"" + name + "\"" + more + "\r\n\r\n" + content + "\r\n"
}

func file(name, content string) string { return part("attachment", `; filename="`+name+`"`, content) }

func (s *site) post(parts string, header ...string) answer {
	s.Helper()
	return s.do("POST", attachment, parts+lastLine, append(header, formType)...)
}

// wire is a request whose body is sent by hand.
type wire struct {
	*net.TCPConn
	s       *site
	answers *bufio.Reader
}

// announce sends the head of a request, and asks whether to send its body.
func (s *site) announce(method, path string, length int, header ...string) wire {
	r := s.request(method, path, nil, header)
	c, err := net.Dial("tcp", r.Host)
	s.must(err)
	s.Cleanup(func() { _ = c.Close() })
	s.must(c.SetDeadline(time.Now().Add(time.Minute)))
	var lines strings.Builder
	s.must(r.Header.Write(&lines))
	return wire{c.(*net.TCPConn), s, bufio.NewReader(c)}.send(
		fmt.Sprintf("%s %s HTTP/1.1\r\nHost: h\r\nContent-Length: %d\r\nExpect: 100-continue\r\n%s\r\n", method, r.URL.Path, length, &lines))
}

func (w wire) send(text string) wire {
	_, err := io.WriteString(w, text)
	w.s.must(err)
	return w
}

// want checks the next answer.
func (w wire) want(status int, texts ...string) wire {
	w.s.Helper()
	w.s.read(http.ReadResponse(w.answers, nil)).want(status, texts...) //nolint:bodyclose // read does
	return w
}

// leave ends the body early.
func (w wire) leave() wire {
	w.s.must(w.CloseWrite())
	return w
}
