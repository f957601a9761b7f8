package api

import (
	"net/http"
	"net/url"
	"strings"
	"time"
	"unicode"

	"github.com/valyala/fasthttp"

	"quinto/api/protocol"
	"quinto/api/query"
	"quinto/fsm"
	"quinto/plugins"
)

// outside answers requests for paths that are not under /v1. Like Kinto, it redirects paths without
// a version and answers 404 for other versions.
func (s *Server) outside(ctx *fasthttp.RequestCtx, r *protocol.Request) *protocol.Response {
	path := wholePath(ctx)
	redirects := s.options.Config.Redirects
	switch {
	case path == "/" && s.browsed(r):
		return s.home(prefix[1:] + plugins.AdminPath)
	case path == prefix && redirects.Slash:
		return s.redirect(r, prefix+"/", redirects.SlashSeconds)
	case strings.HasPrefix(path, prefix) && strings.HasSuffix(path, "/") && redirects.Slash: // "/v10/", "/v1x/"
		return s.redirect(r, strings.TrimRight(path, "/"), redirects.SlashSeconds)
	case strings.HasPrefix(path, prefix):
		return s.unrouted(r, s.problem(errNotFound))
	case versioned(path), !redirects.Version:
		return s.unrouted(r, s.problem(errVersion))
	case r.Method == fasthttp.MethodOptions: // "CORS responses should always have status 200"
		return s.unrouted(r, &protocol.Response{Status: fasthttp.StatusOK,
			Header: []protocol.HeaderField{{Name: "Content-Type", Value: "text/html; charset=UTF-8"}}})
	default:
		return s.redirect(r, prefix+"/"+strings.TrimLeft(path, "/"), redirects.VersionSeconds)
	}
}

// wholePath returns the decoded path of a request, with its version prefix if it has one.
func wholePath(ctx *fasthttp.RequestCtx) string {
	raw, _, _ := strings.Cut(string(ctx.Request.Header.RequestURI()), "?")
	if target, e := originForm(raw); e == nil {
		raw = target
	}
	return query.Unescape(raw)
}

// browsed reports whether somebody has opened the address in a browser, and there is a page to show.
// API clients accept JSON or anything, but not explicitly HTML.
func (s *Server) browsed(r *protocol.Request) bool {
	c := &s.options.Config.HTTP
	return r.Safe() && strings.Contains(r.Header["accept"], "text/html") && s.options.Service.Serves(plugins.AdminPath) && (!c.AdminApart() || c.IsAdminHost(r.Host))
}

// home redirects to a page. The path is relative, because a proxy can put another path before ours.
func (s *Server) home(relative string) *protocol.Response {
	return &protocol.Response{Status: fasthttp.StatusSeeOther, Header: []protocol.HeaderField{{Name: "Location", Value: relative},
		{Name: "Cache-Control", Value: "no-store"}}}
}

// versioned reports whether path begins with "/v" and a digit.
func versioned(path string) bool {
	return len(path) > 2 && path[:2] == "/v" && '0' <= path[2] && path[2] <= '9'
}

// slashRedirect returns where a path that ends with slashes leads. Except for the root, no path of
// the API ends with one.
func slashRedirect(r *protocol.Request) (string, bool) {
	if !strings.HasSuffix(r.Path, "/") {
		return "", false
	}
	path := strings.TrimRight(r.Path, "/")
	return prefix + path, path != ""
}

// unrouted adds the CORS headers for paths without an endpoint to an answer.
func (s *Server) unrouted(r *protocol.Request, answer *protocol.Response) *protocol.Response {
	answer.Header = append(answer.Header, s.cors.Unrouted(r.Header["origin"])...)
	return answer
}

// redirect returns a 307 to path, with the query of r and the page that Kinto's framework makes for
// it. Clients may cache it for some seconds; if seconds is negative, they may not.
// It refuses what would turn a write of one object into a write of more.
func (s *Server) redirect(r *protocol.Request, path string, seconds int) *protocol.Response {
	if strings.ContainsFunc(path, unicode.IsControl) { // no endpoint has such a path
		return s.unrouted(r, s.problem(errNotFound))
	}
	// A client would resolve the dots, and so write to a parent.
	if !r.Safe() && (strings.Contains(path+"/", "/./") || strings.Contains(path+"/", "/../")) {
		return s.unrouted(r, s.problem(errNotFound))
	}
	// That is what clients make of the ids "", "." and "..", and it would lead to the whole list or
	// to its parent.
	if r.Method == fasthttp.MethodDelete && strings.HasSuffix(r.Path, "/") {
		return s.unrouted(r, protocol.StraySlash().Response())
	}
	location := (&url.URL{Path: path}).EscapedPath()
	if r.Query != "" {
		location += "?" + r.Query
	}
	contentType, body := protocol.RedirectPage(r.Header["accept"], location)
	answer := &protocol.Response{Status: fasthttp.StatusTemporaryRedirect, Body: []byte(body), Header: []protocol.HeaderField{
		{Name: "Content-Type", Value: contentType},
		{Name: "Location", Value: r.Scheme + "://" + r.Host + location},
	}}
	if seconds >= 0 {
		now := time.Now()
		answer.Header = append(answer.Header, protocol.CacheFor(int64(seconds), fsm.Timestamp(now.UnixMilli()))...)
		if seconds == 0 {
			answer.Header = append(answer.Header, protocol.HeaderField{Name: "Last-Modified", Value: now.UTC().Format(http.TimeFormat)})
		}
	}
	return s.unrouted(r, answer)
}
