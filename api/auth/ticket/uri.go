package ticket

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"unicode/utf8"

	"quinto/api/protocol"
)

// maxBodyBytes limits the body of a request for a ticket.
const maxBodyBytes = 8 << 10

// A ticket for one URI ends with uriMark and a hash of the URI. Nobody can change that end, because
// the stored hash is of the whole ticket.
const uriMark = "."

var (
	errBody = protocol.Invalid(protocol.FieldError{Location: "body", Name: "uri",
		Description: `no body is needed, or one like {"uri": "/buckets/b/collections/c/records"}, of up to 8 KiB`})
	errElsewhere = &protocol.Error{Status: http.StatusForbidden, Errno: protocol.ErrnoForbidden, Message: "The ticket is for another URI."}
)

// readURI returns the URI in the body of a request for a ticket; nil: there is none. It refuses what
// it does not know: a client that asks for a narrow ticket must not get one for everything.
func readURI(body []byte) (*url.URL, error) {
	if len(body) == 0 {
		return nil, nil
	}
	var asked struct{ URI json.RawMessage }
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if len(body) > maxBodyBytes || d.Decode(&asked) != nil || d.More() || bytes.TrimSpace(body)[0] != '{' {
		return nil, errBody
	}
	if asked.URI == nil {
		return nil, nil
	}
	var text string
	_ = json.Unmarshal(asked.URI, &text) // another value leaves it empty, which is refused
	u, err := url.ParseRequestURI(text)
	if err != nil || !strings.HasPrefix(text, "/") || !utf8.ValidString(u.Path) {
		return nil, errBody
	}
	if _, err := url.ParseQuery(u.RawQuery); err != nil {
		return nil, errBody
	}
	return u, nil
}

// ending returns the end of a ticket for a URI. Where and how a stream begins does not count.
func ending(path, query string) string {
	values, _ := url.ParseQuery(query) // a stream with invalid pairs is refused
	for _, name := range []string{Param, "_since_revision", "_seen", "_snapshot"} {
		values.Del(name)
	}
	sum := sha256.Sum256([]byte(url.PathEscape(path) + "?" + values.Encode()))
	return uriMark + base64.RawURLEncoding.EncodeToString(sum[:16])
}

// Stream returns the GET of the stream for which r asks for a ticket. It is nil if r is another
// request, or names no valid URI.
func Stream(r *protocol.Request) *protocol.Request {
	if r.Method != http.MethodPost || r.Path != Path {
		return nil
	}
	u, _ := readURI(r.Body) // the route refuses it
	if u == nil {
		return nil
	}
	get := &protocol.Request{ID: make([]byte, len(r.ID)), Method: http.MethodGet, Path: u.Path, Query: u.RawQuery,
		Header: protocol.Header{"authorization": r.Header["authorization"]}, Scheme: r.Scheme, Host: r.Host, Prefix: r.Prefix, Client: r.Client}
	rand.Read(get.ID) // an id of its own, because the GET of an alias can write
	return get
}

// CheckURI refuses a ticket that was given for another URI than that of r.
func CheckURI(r *protocol.Request, ticket string) error {
	if strings.Contains(ticket, uriMark) && !strings.HasSuffix(ticket, ending(r.Path, r.Query)) {
		return errElsewhere
	}
	return nil
}
