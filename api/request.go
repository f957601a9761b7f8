package api

import (
	"bytes"
	"crypto/rand"
	"net"
	"strings"
	"unicode/utf8"

	"github.com/valyala/fasthttp"
	"golang.org/x/net/http/httpguts"

	"quinto/api/audit"
	"quinto/api/protocol"
	"quinto/api/query"
	"quinto/fsm"
)

const (
	// MaxHeaderLines limits the header lines of a request. More are answered with 431.
	MaxHeaderLines = 256
	// prefix is the first segment of every path of this API version.
	prefix = "/v1"
	// requestIDBytes is the length of the id that the node gives to each request.
	requestIDBytes = fsm.RandomIDBytes
)

// dropped are headers that only matter to this connection (RFC 9110 §7.6.1), or that a Request has
// in a field of its own.
var dropped = map[string]bool{
	"connection": true, "keep-alive": true, "proxy-connection": true, "te": true, "trailer": true,
	"transfer-encoding": true, "upgrade": true, "content-length": true, "expect": true, "host": true,
}

// ours are the headers with our prefix that clients may send. Others are dropped, so that no client
// can pretend to be a node.
var ours = map[string]bool{"quinto-consistency": true, "quinto-max-staleness": true, "quinto-permissions": true, "quinto-revision": true, "quinto-sync": true}

const ourHeaders = "quinto-"

// lowerNames has the lower-case form of common header names, to save an allocation for each.
var lowerNames = func() map[string]string {
	m := map[string]string{}
	for _, name := range []string{"Accept", "Accept-Encoding", "Accept-Language", "Authorization", "Cache-Control", "Connection",
		"Content-Encoding", "Content-Length", "Content-Type", "Cookie", "Host", "Idempotency-Key", "If-Match",
		"If-None-Match", "Origin", "Quinto-Consistency", "Quinto-Revision", "Quinto-Sync", "Referer", "Response-Behavior",
		"Transfer-Encoding", "User-Agent", "X-Forwarded-For", "X-Request-Id"} {
		m[name] = strings.ToLower(name)
	}
	return m
}()

func lowerName(name string) string {
	if lower, ok := lowerNames[name]; ok {
		return lower
	}
	return strings.ToLower(name)
}

// request returns a copy of what the service needs of the head of a request. The path is empty if it
// is not under this API version.
func (s *Server) request(ctx *fasthttp.RequestCtx) (*protocol.Request, *edgeError) {
	target, e := originForm(string(ctx.Request.Header.RequestURI()))
	if e != nil {
		return nil, e
	}
	rawPath, rawQuery, _ := strings.Cut(target, "?")
	path := query.Unescape(rawPath)
	if !utf8.ValidString(path) {
		return nil, errPath
	}
	if !query.ValidUTF8(rawQuery) {
		return nil, badQuery(rawQuery)
	}
	header := headers(string(ctx.Request.Header.RawHeaders()))
	if encoding := header["content-encoding"]; encoding != "" && !strings.EqualFold(encoding, "identity") && !strings.EqualFold(encoding, bodyEncoding) {
		return nil, errEncoding
	}
	delete(header, "content-encoding") // receive has decompressed it
	r := &protocol.Request{
		ID:     make([]byte, requestIDBytes),
		Method: string(ctx.Method()),
		Query:  rawQuery,
		Header: header,
		Prefix: prefix,
	}
	rand.Read(r.ID) // never fails: crypto/rand ends the program instead
	if addr, ok := ctx.RemoteAddr().(*net.TCPAddr); ok {
		r.Client = s.client(addr.AddrPort().Addr(), header["x-forwarded-for"])
	}
	if rest, ok := strings.CutPrefix(path, prefix); ok && strings.HasPrefix(rest, "/") {
		r.Path = rest
	}
	if x := s.exchange(ctx); x != nil {
		x.request = r
	}
	if e := s.locate(ctx, r); e != nil {
		return nil, e
	}
	if refusal := s.cors.Screen(r, ctx.Request.Header.ConnectionUpgrade()); refusal != nil {
		s.options.Audit.Record(audit.Event{Address: r.Client, Action: "request", Object: r.Path, Result: audit.Refused, Detail: "a password from another site"})
		return nil, &edgeError{refusal, false}
	}
	return r, nil
}

// headers reads the header lines, which checkHead has checked. It joins repeated headers as RFC
// 9110 §5.3 says and as WSGI servers do.
func headers(raw string) protocol.Header {
	h := make(protocol.Header, 8)
	for line := range strings.SplitSeq(raw, "\r\n") {
		name, value, _ := strings.Cut(line, ":")
		name = lowerName(name)
		if name == "" || dropped[name] || strings.HasPrefix(name, ourHeaders) && !ours[name] {
			continue
		}
		value = strings.Trim(value, " \t")
		if first, twice := h[name]; twice {
			value = first + ", " + value
		}
		h[name] = value
	}
	return h
}

// originForm reduces a request target to path and query.
func originForm(target string) (string, *edgeError) {
	if strings.ContainsRune(target, '#') {
		return "", malformed("The URL has a fragment.")
	}
	if strings.HasPrefix(target, "/") {
		return target, nil
	}
	_, rest, ok := strings.Cut(target, "://") // absolute form, as sent to proxies (RFC 9112 §3.2.2)
	if !ok {
		return "", malformed("The URL is not a path.")
	}
	if i := strings.IndexByte(rest, '/'); i >= 0 {
		return rest[i:], nil
	}
	return "", malformed("The URL has no path.")
}

// checkHead refuses headers that are too large, and headers that two HTTP parsers could read
// differently: that is how requests are smuggled past a proxy. fasthttp accepts a Content-Length
// besides chunks, chunks in HTTP/1.0, folded lines, and lines that end with LF alone.
func (s *Server) checkHead(h *fasthttp.RequestHeader) *edgeError {
	if len(h.RequestURI()) > s.limits().QueryBytes {
		return errURITooLong
	}
	raw := h.RawHeaders()
	if len(raw) > s.limits().HeaderBytes {
		return errHeaders
	}
	lengths, encodings, hosts, lines := 0, 0, 0, 0
	for len(raw) > 0 {
		end := bytes.IndexByte(raw, '\n')
		if end < 1 || raw[end-1] != '\r' {
			return malformed("A header line does not end with CRLF.")
		}
		line := raw[:end-1]
		raw = raw[end+1:]
		if len(line) == 0 {
			break
		}
		if lines++; lines > MaxHeaderLines {
			return errLines
		}
		name, value, ok := bytes.Cut(line, []byte{':'})
		if !ok || !httpguts.ValidHeaderFieldName(string(name)) || bytes.IndexByte(value, '\r') >= 0 {
			return malformed("A header line is not well formed.") // folded lines end here too
		}
		switch {
		case equalFold(name, "content-length"):
			lengths++
		case equalFold(name, "transfer-encoding"):
			encodings++
			if !equalFold(bytes.Trim(value, " \t"), "chunked") {
				return malformed("Transfer-Encoding can only be chunked.")
			}
		case equalFold(name, "host"):
			hosts++
			if !validHost(bytes.Trim(value, " \t")) {
				return malformed("Host is not well formed.")
			}
		}
	}
	// If the target is a full URL, its host counts and not that of the header (RFC 9112 §3.2.2).
	if host := h.Host(); len(host) > 0 && !validHost(host) {
		return malformed("The host in the URL is not well formed.")
	}
	return framing(string(h.Protocol()), lengths, encodings, hosts)
}

func framing(protocol string, lengths, encodings, hosts int) *edgeError {
	switch {
	case protocol != "HTTP/1.1" && protocol != "HTTP/1.0":
		return malformed("Only HTTP/1.1 and HTTP/1.0 are spoken here.")
	case encodings > 0 && (lengths > 0 || encodings > 1 || protocol == "HTTP/1.0"):
		return malformed("The length of the body is ambiguous.")
	case lengths > 1:
		return malformed("Content-Length is given twice.")
	case hosts > 1 || hosts == 0 && protocol == "HTTP/1.1":
		return malformed("One Host is needed.")
	}
	return nil
}

func equalFold(a []byte, lower string) bool {
	return len(a) == len(lower) && strings.EqualFold(string(a), lower)
}

// validHost reports whether b can be the host and port of a URL. It is copied into Location and
// Next-Page.
func validHost(b []byte) bool {
	for _, c := range b {
		if !('a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || strings.IndexByte("-._~:[]%", c) >= 0) {
			return false
		}
	}
	return len(b) > 0
}
