package api

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/valyala/fasthttp"

	"quinto/api/attach"
	"quinto/api/protocol"
	"quinto/internal/openfiles"
	"quinto/plugins/kit/fairqueue"
)

// fakeFiles does what the query says. Without one, it answers with the length of the body.
type fakeFiles struct{ limiter *fairqueue.Limiter }

func withFiles(o *Options) {
	o.Files = &fakeFiles{fairqueue.NewLimiter("uploads", 4, 0)}
	o.Config.Limits.BodyBytes = 1 << 20
}

func (*fakeFiles) Endpoint(_, path string) string {
	if path == "/attachment" {
		return "attachment"
	}
	return ""
}

func (f *fakeFiles) Limiters() []*fairqueue.Limiter { return []*fairqueue.Limiter{f.limiter} }

func (f *fakeFiles) Begin(_ context.Context, r *protocol.Request, c attach.Client) (*protocol.Response, attach.Transfer) {
	if e, ok := errors.AsType[*protocol.Error](c.Hold(f.limiter, fairqueue.By("", "user"))); ok {
		return e.Response(), nil
	}
	switch r.Query {
	case "refuse":
		return errForbidden.Response(), nil
	case "panic":
		panic("on purpose")
	}
	return nil, func() (*protocol.Response, io.ReadCloser) {
		switch r.Query {
		case "midway":
			_, _ = c.Read(make([]byte, 1))
			return errForbidden.Response(), nil
		case "broken": // the error comes together with the last bytes
			content := iotest.DataErrReader(io.MultiReader(strings.NewReader(filled(100_000, 'a')), iotest.ErrReader(io.ErrNoProgress)))
			return &protocol.Response{Status: 200, Header: []protocol.HeaderField{protocol.Field("Content-Length", "100000")}}, io.NopCloser(content)
		}
		n, err := io.Copy(io.Discard, c)
		if e, ok := errors.AsType[*protocol.Error](err); ok {
			return e.Response(), nil
		}
		return jsonResponse(200, fmt.Append(nil, n)), nil
	}
}

// framings returns a POST with its body in each way that HTTP has.
func framings(path, body string) map[string]string {
	length := fmt.Sprintf("Content-Length: %d\r\n", len(body))
	return map[string]string{
		"length":   post(path, length, body),
		"chunks":   post(path, "Transfer-Encoding: chunked\r\n", fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", len(body), body)),
		"expect":   post(path, length+"Expect: 100-continue\r\n", body),
		"HTTP/1.0": strings.Replace(post(path, length+"Connection: keep-alive\r\n", body), "1.1", "1.0", 1),
	}
}

// final returns the answers without "100 Continue".
func final(all []answer) []answer {
	if len(all) > 0 && all[0].StatusCode == http.StatusContinue {
		return all[1:]
	}
	return all
}

const hiddenRequest = "DELETE /v1/buckets HTTP/1.1\r\nHost: h\r\n\r\n"

func TestTheRestOfARefusedUploadIsNoRequest(t *testing.T) {
	for _, s := range []*testServer{start(t, withFiles), start(t, func(o *Options) { withFiles(o); overTLS(o) })} {
		for query, status := range map[string]int{"refuse": 403, "midway": 403, "panic": 500, "%ff": 400} {
			for _, before := range []int{0, 1, 8 << 10, 256 << 10, 1<<20 + 1} { // where fasthttp or the handler stop reading
				for name, sent := range framings("/v1/attachment?"+query, filled(before, '\n')+hiddenRequest) {
					got := final(s.raw(t, sent+hiddenRequest, true))
					if len(got) != 1 || got[0].StatusCode != status || !got[0].Close || len(s.service.requests()) > 0 {
						t.Fatalf("%s, %s, after %d bytes: %v, and the service got %v", query, name, before, got, s.service.requests())
					}
				}
			}
		}
	}
}

func TestOnlyFilesPassTheLimitOnBodies(t *testing.T) {
	s, body := start(t, withFiles), filled(1<<20+1, 'a')
	for _, path := range []string{"/v1/attachment", "/v1/%61ttachment", "http://h/v1/attachment"} {
		for name, sent := range framings(path, body) {
			if got := final(s.raw(t, sent+hiddenRequest, true)); len(got) != 2 || string(got[0].body) != "1048577" {
				t.Errorf("%s, %s: want the length, and the answer to the next request: %v", path, name, got)
			}
		}
	}
	for _, path := range []string{"/v1/batch", "/v1/batch?/attachment", "/v1/x/../attachment", "/attachment", "/v1/attachment/", "/v1/%2561ttachment"} {
		for name, sent := range framings(path, body) {
			if got := s.raw(t, sent, true); len(got) != 1 || got[0].StatusCode != http.StatusRequestEntityTooLarge {
				t.Errorf("%s, %s: %v", path, name, got)
			}
		}
	}
}

// announce sends the head of an upload, and returns the status that the client gets for it.
func announce(t *testing.T, c net.Conn, query string) int {
	t.Helper()
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	_, _ = io.WriteString(c, post("/v1/attachment?"+query, "Content-Length: 2000000000\r\nExpect: 100-continue\r\n", ""))
	got, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	_ = got.Body.Close()
	return got.StatusCode
}

func TestUploadsAreRefusedBeforeTheirBody(t *testing.T) {
	s := start(t, withFiles)
	var open []net.Conn
	for _, step := range []struct {
		query string
		want  int
	}{{"refuse", 403}, {"", 100}, {"", 100}, {"", 503}} {
		c, err := s.dial()
		if err != nil {
			t.Fatal(err)
		}
		open = append(open, c)
		if got := announce(t, c, step.query); got != step.want {
			t.Errorf("%v: %d", step, got)
		}
	}
	for _, c := range open {
		_ = c.Close()
	}
	for end := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		if taken, _ := s.options.Files.Limiters()[0].Counts(); taken == 0 {
			return
		} else if time.Now().After(end) {
			t.Fatalf("clients that have left hold %d slots", taken)
		}
	}
}

func TestUploadsThatThePortRefuses(t *testing.T) {
	s := start(t, withFiles)
	for sent, status := range map[string]int{
		post("/v1/attachment", "Content-Length: 20000\r\n", filled(10000, 'a')):                    400,
		post("/v1/attachment", "Transfer-Encoding: chunked\r\n", "1\r\na\r\n"):                     400,
		post("/v1/attachment", "Transfer-Encoding: chunked\r\nContent-Length: 5\r\n", "0\r\n\r\n"): 400,
		post("/v1/attachment", "Content-Length: 1\r\nContent-Encoding: gzip\r\n", "a"):             415,
	} {
		checkError(t, s.raw(t, sent, true)[0], status, 107)
	}
	s = start(t, func(o *Options) { withFiles(o); o.Config.ReadOnly = true })
	checkError(t, s.send(t, "POST", "/v1/attachment", nil, "a"), 405, 115)
}

func TestADownloadThatFailsBreaksOff(t *testing.T) {
	got, err := http.Get(start(t, withFiles).url("/v1/attachment?broken"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = got.Body.Close() }()
	if n, err := io.Copy(io.Discard, got.Body); err == nil {
		t.Errorf("%d bytes and no error", n)
	}
}

func TestOtherRequestsAllocateNothingForFiles(t *testing.T) {
	s := &Server{options: Options{Files: &fakeFiles{}}}
	var h fasthttp.RequestHeader
	h.SetRequestURI("/v1/buckets/b/collections/c/records?_since=%22123%22")
	if n := testing.AllocsPerRun(1000, func() { s.fileEndpoint(&h) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// One user's stalled downloads once took every descriptor of a node that had 1,024.
func TestTransfersLeaveFilesForTheStore(t *testing.T) {
	for all, want := range map[openfiles.Limit]int{1024: 128, 4096: 512, 1 << 19: attach.MaxDownloads} {
		downloads := fairqueue.NewLimiter("downloads", attach.MaxDownloads, 0)
		s := &Server{options: Options{Files: &fakeFiles{downloads}}, openFiles: all}
		s.capClients()
		if room := s.connectionRoom(); room+want != all.Clients() || downloads.Size() != want {
			t.Errorf("of %d files, downloads may take %d, and connections %d", all, downloads.Size(), room)
		}
	}
}
