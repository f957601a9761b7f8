package cors

import (
	"net/http"
	"strings"

	"quinto/api/protocol"
)

// fetchSite is the header in which a browser says how the page that sends a request is related to
// this server. Old browsers only send Origin.
const fetchSite = "sec-fetch-site"

// isCommand reports whether a request is a command to the server: it is about no data, and does
// more than read.
func isCommand(r *protocol.Request) bool { return strings.HasPrefix(r.Path, "/__") && !r.Safe() }

// CopySite makes part, a request inside the batch outer, say of its origin what the batch says: a
// page chooses the headers of parts freely.
func CopySite(part, outer *protocol.Request) {
	if isCommand(part) {
		part.Header[fetchSite], part.Header["origin"] = outer.Header[fetchSite], outer.Header["origin"]
	}
}

// CheckSite refuses a command from a page of another site. A browser adds the credentials that it
// remembers to such a request, whoever wrote the page. Requests that come from no browser pass.
func CheckSite(r *protocol.Request) error {
	if isCommand(r) && isForeign(r) {
		return &protocol.Error{Status: http.StatusForbidden, Errno: protocol.ErrnoForbidden, Message: "Orders are not taken from pages of other sites."}
	}
	return nil
}

// isForeign reports whether a browser says that a page of another origin has sent a write.
func isForeign(r *protocol.Request) bool {
	received := &http.Request{Method: r.Method, Host: r.Host, Header: http.Header{"Sec-Fetch-Site": {r.Header[fetchSite]}, "Origin": {r.Header["origin"]}}}
	return new(http.CrossOriginProtection).Check(received) != nil
}

// CheckForm refuses a form from a page of another site, if the browser shows that it has added the
// credentials itself: a form needs no preflight. Applications set Authorization in a script, and pass.
// If cors_origins names the origins, Refuse decides alone.
func (c *Policy) CheckForm(r *protocol.Request) error {
	if r.Header["authorization"] == "" || c.Enabled() && !c.any || !isForeign(r) {
		return nil
	}
	mode := r.Header["sec-fetch-mode"]
	added := mode != "" && mode != "cors" || // the page could not set the header
		mode == "" && r.Header["upgrade-insecure-requests"] != "" || // the same without TLS
		r.Header["sec-fetch-storage-access"] != "" // credentials: "include", which no preflight allows
	if !added {
		return nil
	}
	return &protocol.Error{Status: http.StatusForbidden, Errno: protocol.ErrnoForbidden,
		Message: "A page of another site cannot upload with a password that the browser remembers."}
}
