package api

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/valyala/fasthttp"

	"quinto/plugins/kit/fairqueue"
)

const (
	// paddingHeader has a random length, up to maxPadding. Otherwise an attacker could guess a
	// secret letter by letter (BREACH): by making a user's browser request a text next to the
	// secret and watching the size of the compressed answers.
	paddingHeader = "Quinto-Padding"
	maxPadding    = 64
	// zstdWindow is the memory that each side needs. Clients accept up to 8 MiB (RFC 9659).
	zstdWindow = 1 << 20
	// largeAnswer is the size in bytes above which answers wait for a processor to be compressed.
	// At most half of the processors do that, and the clients that have used least go first.
	largeAnswer = 64 << 10
	// decompressBytes is roughly the memory that decompressing takes, besides the body.
	decompressBytes = 48 << 10
	// bodyEncoding is the only Content-Encoding that a request body may have.
	bodyEncoding = "gzip"
)

// writers has gzip writers, because a new one is expensive.
var writers = sync.Pool{New: func() any {
	w, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed) // the level is valid
	return w
}}

// encoder compresses all answers with zstd.
var encoder = sync.OnceValue(func() *zstd.Encoder {
	e, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(fairqueue.Processors()), zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(zstdWindow))
	if err != nil {
		panic(err) // the options are constants
	}
	return e
})

// compressAnswer compresses the answer if the client accepts that, and keeps its ETag. A proxy that
// compresses makes the ETag weak, and kinto.js cannot read a weak ETag: it would never again ask
// only for changes, and would keep deleted records.
func (s *Server) compressAnswer(ctx *fasthttp.RequestCtx) {
	h, body := &ctx.Response.Header, ctx.Response.Body()
	accepted, least := string(ctx.Request.Header.Peek(fasthttp.HeaderAcceptEncoding)), s.options.Config.HTTP.CompressFrom
	if accepted == "" || least == 0 || len(body) == 0 || ctx.IsHead() || len(h.ContentEncoding()) > 0 || !isText(string(h.ContentType())) {
		return
	}
	name := ""
	switch {
	case len(body) < least:
	case accepts(accepted, "zstd"):
		name = "zstd"
	case accepts(accepted, "gzip"):
		name = "gzip"
	}
	if name == "" {
		h.SetContentEncoding("identity") // proxies do not compress an answer that has an encoding
		return
	}
	h.SetContentEncoding(name)
	h.Set(paddingHeader, strings.Repeat("-", 1+rand.IntN(maxPadding)))
	if len(body) > largeAnswer {
		turn, err := s.compressing.Enter(context.Background(), s.sender(ctx)) // no timeout is needed: the memory for answers limits how many wait
		if err == nil {
			defer turn.Leave()
		}
	}
	ctx.Response.SetBodyRaw(compress(name, body))
}

// compress returns the body in this encoding.
func compress(encoding string, body []byte) []byte {
	room := make([]byte, 0, len(body)/4)
	if encoding == "zstd" {
		return encoder().EncodeAll(body, room)
	}
	out := bytes.NewBuffer(room)
	w := writers.Get().(*gzip.Writer)
	w.Reset(out)
	_, _ = w.Write(body) // writing to a buffer cannot fail
	_ = w.Close()
	writers.Put(w)
	return out.Bytes()
}

// accepts reports whether an Accept-Encoding header includes the encoding with a weight above 0.
func accepts(header, encoding string) bool {
	for one := range strings.SplitSeq(header, ",") {
		name, weight, _ := strings.Cut(one, ";")
		if strings.EqualFold(strings.TrimSpace(name), encoding) {
			_, q, weighed := strings.Cut(weight, "=")
			return !weighed || strings.Trim(q, " 0.") != ""
		}
	}
	return false
}

// isText reports whether bodies of this content type compress well.
func isText(contentType string) bool {
	return strings.HasPrefix(contentType, "text/") || strings.Contains(contentType, "json") || strings.Contains(contentType, "javascript") || strings.Contains(contentType, "svg")
}

// decompress returns a reader for a compressed body. It reads no more than a body may have.
func (s *Server) decompress(ctx *fasthttp.RequestCtx, packed io.Reader) (io.Reader, *edgeError) {
	if !counted(ctx.Conn()).takeMemory(s.bodies, s.sender(ctx), decompressBytes) {
		return nil, busy(bodiesLimit)
	}
	// With io.EOF, as io.LimitReader returns it, gzip could take the limit for the end of the body.
	r, err := gzip.NewReader(http.MaxBytesReader(nil, io.NopCloser(packed), int64(s.limits().BodyBytes)))
	if err != nil {
		return nil, readError(counted(ctx.Conn()), err)
	}
	return r, nil
}
