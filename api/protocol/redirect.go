package protocol

import (
	"fmt"
	"html"
	"slices"
	"strings"

	"quinto/fsm/canon"
)

// RedirectPage returns the body of a 307 as Kinto's framework writes it, in a type that an Accept
// header includes.
func RedirectPage(accept, location string) (contentType, body string) {
	const text = "The resource has been moved to %s; you should be redirected automatically."
	has := func(parts ...string) bool {
		return slices.ContainsFunc(parts, func(p string) bool { return strings.Contains(accept, p) })
	}
	switch {
	case has("text/html", "text/*", "*/*"):
		return "text/html; charset=UTF-8", fmt.Sprintf("<html>\n <head>\n  <title>307 Temporary Redirect</title>\n </head>\n <body>\n"+
			"  <h1>307 Temporary Redirect</h1>\n  "+text+"\n\n\n </body>\n</html>", html.EscapeString(location))
	case has("application/json", "application/*"):
		message := canon.AppendString(nil, fmt.Sprintf(text, location)+"\n\n")
		return "application/json", fmt.Sprintf(`{"message": %s, "code": "307 Temporary Redirect", "title": "Temporary Redirect"}`, message)
	default:
		return "text/plain; charset=UTF-8", "307 Temporary Redirect\n\n" + fmt.Sprintf(text, location) + "\n\n"
	}
}

// StraySlash is the answer where following Kinto's redirect would let a request for one object
// reach many.
func StraySlash() *Error {
	return &Error{Status: 400, Errno: ErrnoInvalidParameters, Message: "An id is empty or has a slash. Send the path without a slash at its end."}
}
