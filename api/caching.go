package api

import (
	"strings"

	"github.com/valyala/fasthttp"

	"quinto/api/protocol"
)

// The headers of a request that an answer can depend on. nginx keeps no answer whose Vary has more
// than 128 bytes. Its default key leaves out the host, which is in Location and Next-Page.
const (
	// varyFile is for the files of an application. More would keep its service worker from finding
	// them in its cache.
	varyFile = "Accept-Encoding, Host"
	// varyPage is for its pages, which also stand in for files that do not exist.
	varyPage = "Accept, " + varyFile
	// varyAPI is for all else. Accept and Upgrade ask for a stream at the URL of a read.
	varyAPI = varyPage + ", Authorization, Origin, Upgrade, " + protocol.ConsistencyHeader + ", " +
		protocol.RevisionHeader + ", " + protocol.SyncHeader
)

// caching returns Cache-Control and Vary of an answer; "": none. Endpoints only say for how long an
// answer is good. This is the one place that decides who may keep it (RFC 9111):
//
//   - Nobody keeps an answer that says nothing. Caches would guess a time.
//   - No shared cache keeps an answer to a user.
//   - What may be kept names each header that it can depend on.
//
// control and vary are what the endpoint has said. With quinto.accounts_as_kinto, a time from the settings
// stays as it is, and only Vary and RFC 9111, 3.5 keep the answer from others.
func (s *Server) caching(ctx *fasthttp.RequestCtx, r *protocol.Response, control, vary string) (string, string) {
	if !ctx.IsGet() && !ctx.IsHead() || strings.Contains(control, "no-store") {
		return control, vary
	}
	authorized := len(ctx.Request.Header.Peek(fasthttp.HeaderAuthorization)) > 0
	switch personal := r.UserID != "" || authorized; {
	case authorized && s.options.Config.AsKinto && strings.HasPrefix(control, "max-age="):
	case control == "" && (personal || r.Status != fasthttp.StatusNotModified): // a public 304 leaves what is kept as it is
		return protocol.NoStore.Value, vary
	case personal, ctx.Request.Header.Peek(protocol.MaxStalenessHeader) != nil: // Vary has no room for it
		control = private(control)
	}
	if vary != "" { // of a plugin; in one line, because nginx reads only the last
		vary += ", "
	}
	return control, vary + dependsOn(ctx, r)
}

// dependsOn returns the Vary of an answer that may be kept.
func dependsOn(ctx *fasthttp.RequestCtx, r *protocol.Response) string {
	switch {
	case r.Get(fasthttp.HeaderETag) == "" || strings.HasPrefix(wholePath(ctx), prefix+"/"):
		return varyAPI
	case strings.HasPrefix(r.Get(fasthttp.HeaderContentType), "text/html"):
		return varyPage
	}
	return varyFile
}

// private returns a Cache-Control that is only for the cache of one client.
func private(control string) string {
	kept := []string{"private"}
	for directive := range strings.SplitSeq(control, ",") {
		directive = strings.TrimSpace(directive)
		switch name, _, _ := strings.Cut(strings.ToLower(directive), "="); name {
		case "", "private", "public", "s-maxage":
		default:
			kept = append(kept, directive)
		}
	}
	return strings.Join(kept, ", ")
}
