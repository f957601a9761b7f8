package api

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"
	"github.com/valyala/fasthttp"

	"quinto/api/protocol"
)

// edgeError is the answer to a request that never reaches the service.
type edgeError struct {
	*protocol.Error
	// close says that the connection is closed after the answer, because what follows on it cannot
	// be trusted.
	close bool
}

// limitIs stands before the name of the setting that a client has exceeded.
const limitIs = " The limit is "

// The errors of this package. Where Kinto has an errno for the case, it is Kinto's.
var (
	errMalformed    = &edgeError{invalid(400, "The request could not be understood."), true}
	errPath         = &edgeError{invalid(400, "Invalid URL path."), false}
	errForbidden    = &edgeError{protocol.Denied(false, nil), false}
	errNotFound     = &edgeError{protocol.NoRoute(), false}
	errVersion      = &edgeError{&protocol.Error{Status: 404, Errno: protocol.ErrnoVersion, Message: "The requested API version is not available on this server."}, false}
	errMethod       = &edgeError{protocol.ReadOnly(), false}
	errSlow         = &edgeError{invalid(408, "The request did not arrive in time."+limitIs+"quinto.read_timeout_seconds."), true}
	errGone         = &edgeError{&protocol.Error{Status: 410, Errno: protocol.ErrnoServiceDeprecated, Message: "The service you are trying to connect no longer exists at this location."}, false}
	errBodyTooLarge = &edgeError{protocol.TooLarge("The request body is too large." + limitIs + "quinto.limit_body_bytes."), true}
	errURITooLong   = &edgeError{invalid(414, "The URL is too long."+limitIs+"quinto.limit_query_bytes."), true}
	errAnswerHead   = &edgeError{invalid(414, "The headers of the answer would be too large, as they repeat the URL or headers."+limitIs+"quinto.limit_query_bytes."), false}
	errEncoding     = &edgeError{invalid(415, "Content-Encoding is not supported: send the body as it is, or with gzip."), false}
	errFileEncoding = &edgeError{invalid(415, "Content-Encoding is not supported for files: send the body as it is."), false}
	errEndsEarly    = malformed("The body ends early.")
	errHeaders      = &edgeError{invalid(431, "The request headers are too large."+limitIs+"quinto.limit_header_bytes."), true}
	errLines        = &edgeError{invalid(431, fmt.Sprintf("More than %d header lines.", MaxHeaderLines)), true}
	errInternal     = &edgeError{protocol.Internal(""), true}
	errSpare        = unavailable("Other nodes can answer now, and this one cannot.")
	errNodesUnknown = unavailable("This node does not know all others yet.")
	errBehind       = unavailable("No leader confirms that this node is up to date.")
	errUnanswered   = unavailable(protocol.UnknownOutcome)
	errBusy         = busy("")
)

func invalid(status int, message string) *protocol.Error {
	return &protocol.Error{Status: status, Errno: protocol.ErrnoInvalidParameters, Message: message}
}

func malformed(why string) *edgeError {
	return &edgeError{invalid(errMalformed.Status, errMalformed.Message+" "+why), true}
}

// unavailable returns a 503, to which problem adds Retry-After.
func unavailable(message string) *edgeError {
	return &edgeError{&protocol.Error{Status: 503, Errno: protocol.ErrnoBackend, Message: message}, true}
}

// busy returns the 503 for a limit that is reached; "": none in particular.
func busy(limit string) *edgeError { return unavailable(protocol.Overloaded(limit)) }

func badQuery(raw string) *edgeError {
	return &edgeError{protocol.QueryEncoding(strings.ToValidUTF8(raw, "\uFFFD")), false}
}

// fail sends e as the answer.
func (s *Server) fail(ctx *fasthttp.RequestCtx, e *edgeError) {
	answer := s.problem(e)
	answer.Header = append(answer.Header, s.cors.Unrouted(string(ctx.Request.Header.Peek(fasthttp.HeaderOrigin)))...)
	s.render(ctx, answer)
	if e.close {
		ctx.SetConnectionClose()
		if e != errSlow { // a slow client sends nothing more
			counted(ctx.Conn()).lingerFor(lingerBodies * s.limits().BodyBytes)
		}
	}
}

// problem returns e as an answer.
func (s *Server) problem(e *edgeError) *protocol.Response {
	answer := *e.Error
	switch {
	case e == errInternal:
		answer.Info = s.options.Config.Project.ErrorInfoLink
	case e.Status == fasthttp.StatusServiceUnavailable:
		seconds := int(s.options.Config.Timeouts.RetryAfter.Seconds())
		answer.Header = []protocol.HeaderField{{Name: "Retry-After", Value: strconv.Itoa(seconds)}}
	}
	return answer.Response()
}

func jsonResponse(status int, body []byte) *protocol.Response {
	return &protocol.Response{Status: status, Body: body, Header: []protocol.HeaderField{protocol.ContentTypeJSON}}
}

// parseError is the hook of fasthttp for requests that it cannot read. The connection is closed
// after the answer.
func (s *Server) parseError(ctx *fasthttp.RequestCtx, err error) {
	s.renewWrite(ctx)
	var small *fasthttp.ErrSmallBuffer
	var timeout net.Error
	switch {
	case errors.As(err, &small):
		s.fail(ctx, errHeaders)
	case counted(ctx.Conn()).cutOff.Load(): // an upload has lost its place before its first bytes
		s.fail(ctx, errBusy)
	case errors.As(err, &timeout) && timeout.Timeout():
		s.fail(ctx, errSlow)
	default:
		s.fail(ctx, errMalformed)
	}
}

// fiberError answers errors of Fiber and of the routes of plugins.
func (s *Server) fiberError(c *fiber.Ctx, err error) error {
	e := errInternal
	if f, ok := errors.AsType[*fiber.Error](err); ok {
		switch {
		case f.Code == fiber.StatusNotFound:
			e = errNotFound
		case f.Code == fiber.StatusMethodNotAllowed:
			e = errMethod
		case f.Code < fiber.StatusInternalServerError:
			e = &edgeError{invalid(f.Code, f.Message), false}
		}
	}
	if e == errInternal {
		s.logger.Error("route failed", "method", c.Method(), "path", c.Path(), "error", err)
	}
	allow := string(c.Response().Header.Peek(fiber.HeaderAllow))
	s.fail(c.Context(), e)
	if allow != "" {
		c.Set(fiber.HeaderAllow, allow)
	}
	return nil
}

// refusal returns the complete answer to a connection beyond the limit, as it is sent.
func refusal(retryAfter time.Duration) []byte {
	body := busy(connectionsLimit).Body()
	return fmt.Appendf(nil, "HTTP/1.1 503 Service Unavailable\r\nContent-Type: application/json\r\nContent-Length: %d\r\n"+
		"Retry-After: %d\r\nConnection: close\r\nX-Content-Type-Options: %s\r\nContent-Security-Policy: %s\r\n\r\n%s",
		len(body), int(retryAfter.Seconds()), contentTypeOptions, contentSecurityPolicy, body)
}
