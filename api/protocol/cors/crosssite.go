package cors

import (
	"net/http"
	"slices"
	"strings"

	"quinto/api/protocol"
)

const formData = "multipart/form-data"

// preflighted are headers of our clients that a page can only send after a preflight.
var preflighted = []string{"x-requested-with", "if-match", "if-none-match", "idempotency-key", "tus-resumable", "quinto-permissions"}

var errRemembered = &protocol.Error{Status: http.StatusForbidden, Errno: protocol.ErrnoForbidden,
	Message: "A page of another site sent this with a password that the browser may have added. " +
		"Send JSON, a session token, or the header X-Requested-With. For uploads, the site can also be named in cors_origins."}

// Screen keeps pages of other origins from using a password that the browser remembers. socket says
// that r opens a WebSocket. Screen refuses such a write, and removes the password from such a read.
//
// No answer has Access-Control-Allow-Credentials. So a browser adds no password to a request that
// needs a preflight, and shows no page the answer to one with it. That leaves WebSockets, POSTs that
// a form could send, and what a page embeds. Tokens are never added by a browser.
func (c *Policy) Screen(r *protocol.Request, socket bool) *protocol.Error {
	if !protocol.IsForeign(r) || !HasPassword(r) {
		return nil
	}
	switch {
	case r.Method == http.MethodPost && !c.wasAllowed(r):
		return errRemembered
	case r.Safe() && (socket || showsCredentials(r) && r.Header["sec-fetch-dest"] != "document"): // a user may follow a link
		delete(r.Header, "authorization")
	}
	return nil
}

// HasPassword reports whether a request has credentials of the kind that browsers remember.
func HasPassword(r *protocol.Request) bool {
	scheme, _, _ := strings.Cut(r.Header["authorization"], " ")
	return strings.EqualFold(scheme, "basic")
}

// wasAllowed reports whether a POST needed a preflight, or is an upload by a script of a site that
// the settings name. Kinto's clients upload with nothing that a stranger's page could not send.
// As Kinto, it lets all pass that the browser does not give away.
func (c *Policy) wasAllowed(r *protocol.Request) bool {
	media := strings.ToLower(protocol.MediaType(r.Header["content-type"]))
	if media != "" && protocol.IsJSON(media) || slices.ContainsFunc(preflighted, func(name string) bool { return r.Header[name] != "" }) {
		return true
	}
	allowed := c.Allowed(r.Header["origin"], Nothing)
	return !showsCredentials(r) && (c.asKinto || media == formData && allowed != "" && allowed != "*")
}

// showsCredentials reports whether the browser shows that it adds its credentials. Not all do.
func showsCredentials(r *protocol.Request) bool {
	mode := r.Header["sec-fetch-mode"]
	return mode != "" && mode != "cors" || // the page could not set a header
		mode == "" && r.Header["upgrade-insecure-requests"] != "" || // the same without TLS
		r.Header["sec-fetch-storage-access"] != "" // credentials: "include"
}
