package api

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"quinto/api/auth/session"
	"quinto/api/protocol"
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

// spareAnswerHead is how many bytes the headers of an answer can have beyond quinto.limit_query_bytes,
// as Next-Page and Location repeat the URL. By default the sum fits the buffers of HAProxy and of the
// documented nginx, with the headers that render adds.
const spareAnswerHead = 6 << 10

// fitting returns r, or an error if its headers are too large. nginx takes such an answer for a
// failure of the node, so whoever could ask for one could take all nodes out of use.
func (s *Server) fitting(ctx *fasthttp.RequestCtx, r *protocol.Response) *protocol.Response {
	size := 0
	for _, f := range r.Header {
		size += len(f.Name) + len(f.Value) + len(": \r\n")
	}
	if size <= spareAnswerHead || size <= spareAnswerHead+s.limits().QueryBytes {
		return r
	}
	e := errAnswerHead
	if r.Status < fasthttp.StatusMultipleChoices && !ctx.IsGet() && !ctx.IsHead() && !ctx.IsOptions() {
		e = errUnanswered // the write is done
	}
	answer := s.problem(e)
	answer.Header = append(answer.Header, s.cors.Unrouted(string(ctx.Request.Header.Peek(fasthttp.HeaderOrigin)))...)
	return answer
}

// render makes r the answer. For HEAD it sends the headers of a GET; r has either the body or its
// length in a Content-Length header.
func (s *Server) render(ctx *fasthttp.RequestCtx, r *protocol.Response) {
	r = s.fitting(ctx, r)
	ctx.Response.SetStatusCode(r.Status)
	if x := s.exchange(ctx); x != nil {
		x.answer = r
	}
	h := &ctx.Response.Header
	h.DisableNormalizing() // names are sent as they are written: ETag, not Etag
	var control, vary string
	for _, f := range r.Header {
		switch {
		case strings.EqualFold(f.Name, fasthttp.HeaderCacheControl):
			control = f.Value
		case strings.EqualFold(f.Name, fasthttp.HeaderVary):
			vary = f.Value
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
	if control, vary = s.caching(ctx, r, control, vary); control != "" {
		h.Add(fasthttp.HeaderCacheControl, control)
	}
	if vary != "" {
		h.Add(fasthttp.HeaderVary, vary)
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
		if len(ctx.Request.Header.Peek(protocol.MaxStalenessHeader)) > 0 {
			h.Add(fasthttp.HeaderAccessControlExposeHeaders, protocol.StalenessHeader)
		}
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
