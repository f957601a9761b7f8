package api

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"quinto/api/protocol"
	"quinto/api/session"
)

// Kinto sends these headers with every answer (kinto.core.initialization).
const (
	contentTypeOptions = "nosniff"
	// backoffHeader asks clients to wait some seconds between requests (conformance row 8.3).
	backoffHeader         = "Backoff"
	contentSecurityPolicy = "default-src 'none'; frame-ancestors 'none'; base-uri 'none'; "
)

// exposedForSync are the headers by which a client with a copy orders answers and events.
const exposedForSync = protocol.RevisionHeader + ", " + protocol.HistoryHeader + ", " + protocol.ReplacedHeader + ", " +
	protocol.FailedRequestHeader + ", ETag"

// render makes r the answer. For HEAD it sends the headers of a GET; r has either the body or its
// length in a Content-Length header.
func (s *Server) render(ctx *fasthttp.RequestCtx, r *protocol.Response) {
	ctx.Response.SetStatusCode(r.Status)
	if x := s.exchange(ctx); x != nil {
		x.answer = r
	}
	h := &ctx.Response.Header
	h.DisableNormalizing() // names are sent as they are written: ETag, not Etag
	for _, f := range r.Header {
		switch {
		case strings.EqualFold(f.Name, fasthttp.HeaderContentType):
			h.SetContentType(f.Value)
		case strings.EqualFold(f.Name, fasthttp.HeaderContentLength):
			if n, err := strconv.Atoi(f.Value); err == nil && ctx.IsHead() {
				h.SetContentLength(n)
			}
		default:
			h.Add(f.Name, f.Value) // the same name can occur twice, such as WWW-Authenticate
		}
	}
	if len(h.Peek(fasthttp.HeaderXContentTypeOptions)) == 0 && r.Status != fasthttp.StatusGone { // as Kinto does
		h.Set(fasthttp.HeaderXContentTypeOptions, contentTypeOptions)
	}
	if len(h.Peek(fasthttp.HeaderContentSecurityPolicy)) == 0 {
		h.Set(fasthttp.HeaderContentSecurityPolicy, contentSecurityPolicy)
	}
	s.strictTransport(ctx)
	if len(h.Peek(protocol.RevisionHeader)) == 0 { // the answer is not from the service
		h.Set(protocol.RevisionHeader, strconv.FormatUint(uint64(s.options.State.Revision()), 10))
	}
	if len(ctx.Request.Header.Peek(fasthttp.HeaderOrigin)) > 0 { // Kinto's clients see no change
		switch sent := &ctx.Request.Header; {
		case len(sent.Peek(protocol.SyncHeader)) > 0:
			h.Add(fasthttp.HeaderAccessControlExposeHeaders, exposedForSync)
		case session.IsToken(string(sent.Peek(fasthttp.HeaderAuthorization))):
			h.Add(fasthttp.HeaderAccessControlExposeHeaders, protocol.RevisionHeader)
		}
	}
	if c := s.options.Config.Current(); c.Backoff > 0 && rand.IntN(100) < c.BackoffPercentage {
		h.Set(backoffHeader, strconv.Itoa(c.Backoff))
	}
	if text := s.alerts.header(time.Now()); text != "" {
		h.Set(alertHeader, text)
	}
	ctx.Response.SetBodyRaw(r.Body) // without a copy, because answers are never changed
}
