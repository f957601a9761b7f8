package protocol

import (
	"net/http"
	"strings"
)

// fetchSite is the header in which a browser says how the page that sends a request is related to
// this server. Browsers only send it to secure origins.
const fetchSite = "sec-fetch-site"

// IsForeign reports whether a browser says that a page of another origin has sent a request. It
// compares with the host that the browser asked for, because passwords are remembered for that one.
func IsForeign(r *Request) bool {
	if site := r.Header[fetchSite]; site != "" {
		return site != "same-origin" && site != "none"
	}
	origin := r.Header["origin"]
	// A node behind a proxy may not know that its clients use HTTPS.
	return origin != "" && !strings.EqualFold(origin, "https://"+r.Host) && !strings.EqualFold(origin, r.Scheme+"://"+r.Host)
}

// isCommand reports whether a request is a command to the server: it is about no data, and does
// more than read.
func isCommand(r *Request) bool { return strings.HasPrefix(r.Path, "/__") && !r.Safe() }

// copySite makes part, a request inside the batch outer, say of its origin what the batch says: a
// page chooses the headers of parts freely.
func copySite(part, outer *Request) {
	if isCommand(part) {
		part.Header[fetchSite], part.Header["origin"] = outer.Header[fetchSite], outer.Header["origin"]
	}
}

// CheckSite refuses a command from a page of another site. cors.Policy.Screen is not enough for
// commands: some need no credentials, such as /__flush__, and a browser reaches servers that its
// pages' authors cannot. Requests that come from no browser pass.
func CheckSite(r *Request) error {
	if isCommand(r) && IsForeign(r) {
		return &Error{Status: http.StatusForbidden, Errno: ErrnoForbidden, Message: "Commands are not taken from pages of other sites."}
	}
	return nil
}
