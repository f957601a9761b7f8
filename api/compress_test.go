package api

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"quinto/api/protocol"
)

func gzipped(t testing.TB, text string) string {
	t.Helper()
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	if _, err := io.WriteString(w, text); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// A proxy compresses answers without a Content-Encoding and makes their ETag weak, which kinto.js
// does not understand. So every answer to a client that accepts compression has a Content-Encoding,
// and keeps its ETag.
func TestAnswersAreCompressedAndKeepTheirETag(t *testing.T) {
	large := `{"data":"` + filled(10_000, 'a') + `"}`
	s := start(t, nil)
	s.service.answer = func(_ context.Context, r *protocol.Request) *protocol.Response {
		body := `{"data":[]}`
		if r.Path == "/large" {
			body = large
		}
		return &protocol.Response{Status: 200, Body: []byte(body), Header: []protocol.HeaderField{{Name: "Content-Type", Value: "application/json"}, {Name: "ETag", Value: `"12"`}}}
	}
	for _, c := range []struct{ accepted, path, encoding string }{
		{"gzip, deflate", "/v1/large", "gzip"}, {"gzip, deflate, br, zstd", "/v1/large", "zstd"}, {"zstd;q=0, GZIP;q=0.5", "/v1/large", "gzip"},
		{"br", "/v1/large", "identity"}, {"gzip;q=0", "/v1/large", "identity"}, {"", "/v1/large", ""}, {"gzip", "/v1/small", "identity"}, {"", "/v1/small", ""},
	} {
		header := http.Header{"Accept-Encoding": {c.accepted}}
		got := s.send(t, "GET", c.path, header, "")
		if got.Header.Get("ETag") != `"12"` || got.Header.Get("Content-Encoding") != c.encoding {
			t.Errorf("%+v: %v", c, got.Header)
		}
		if text := unpacked(t, got); c.path == "/v1/large" && text != large {
			t.Errorf("%+v: another body, of %d bytes", c, len(text))
		}
		if head := s.send(t, "HEAD", c.path, header, ""); c.path == "/v1/large" && head.ContentLength != int64(len(large)) {
			t.Errorf("%+v: HEAD tells %d bytes", c, head.ContentLength)
		}
	}
}

func unpacked(t *testing.T, a answer) string {
	t.Helper()
	var r io.Reader = bytes.NewReader(a.body)
	var err error
	switch a.Header.Get("Content-Encoding") {
	case "gzip":
		r, err = gzip.NewReader(r)
	case "zstd":
		var d *zstd.Decoder
		if d, err = zstd.NewReader(r); err == nil {
			defer d.Close()
			r = d
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// A compressed body is accepted like any other, up to the same limit after decompression.
func TestCompressedBodies(t *testing.T) {
	s := start(t, nil)
	sent := func(encoding, body string) answer {
		got := s.raw(t, post("/v1/b", fmt.Sprintf("Content-Encoding: %s\r\nContent-Length: %d\r\n", encoding, len(body)), body), true)
		if len(got) != 1 {
			t.Fatalf("%s: %d answers", encoding, len(got))
		}
		return got[0]
	}
	text := strings.Repeat(`{"data":1} `, 10_000)
	if got := sent("gzip", gzipped(t, text)); got.StatusCode != http.StatusOK {
		t.Fatalf("%d %s", got.StatusCode, got.body)
	}
	if r := s.service.requests()[0]; string(r.Body) != text || r.Header["content-encoding"] != "" {
		t.Errorf("the service got %d bytes with %v", len(r.Body), r.Header)
	}
	checkError(t, sent("gzip", "no gzip at all"), 400, 107)
	checkError(t, sent("gzip", gzipped(t, text)[:100]), 400, 107)

	// With small gzip members, the limit falls between two of them, which once looked like the end
	// of the body.
	member := gzipped(t, "1 ")
	many := strings.Repeat(member, s.limits().BodyBytes/len(member)+2)
	got := s.raw(t, post("/v1/b", "Content-Encoding: gzip\r\nTransfer-Encoding: chunked\r\n", fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", len(many), many)), true)
	checkError(t, got[0], 413, 113)

	// A body of 987 bytes took 512 MiB of memory with Ctx.Body (E9).
	bomb := gzipped(t, filled(64<<20, 0))
	double := gzipped(t, bomb)
	runtime.GC()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	checkError(t, sent("gzip", bomb), 413, 113)
	for _, encoding := range []string{"gzip, gzip", "br", "deflate", "zstd", "x"} {
		checkError(t, sent(encoding, double), 415, 107)
	}
	runtime.ReadMemStats(&after)
	if grown := after.TotalAlloc - before.TotalAlloc; grown > 5*uint64(s.limits().BodyBytes) {
		t.Errorf("%d bytes were allocated for %d bytes of body", grown, len(bomb))
	}
}
