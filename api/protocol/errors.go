package protocol

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"quinto/fsm/canon"
)

// The errnos of Kinto's errors that this server sends (kinto/core/errors.py).
const (
	ErrnoMissingAuth       = 104
	ErrnoInvalidAuth       = 105 // the credentials are right, but not enough
	ErrnoInvalidParameters = 107
	ErrnoInvalidPostedData = 109
	ErrnoInvalidID         = 110 // the object is unknown
	ErrnoMissingResource   = 111 // the URL is unknown, or the parent is missing
	ErrnoTooLarge          = 113
	ErrnoModifiedMeanwhile = 114
	ErrnoMethodNotAllowed  = 115
	ErrnoVersion           = 116
	ErrnoForbidden         = 121
	ErrnoConstraint        = 122
	ErrnoBackend           = 201
	ErrnoServiceDeprecated = 202
	ErrnoUndefined         = 999
)

// Error is an answer with a status of 400 or more.
type Error struct {
	Status  int
	Errno   int
	Title   string // member "error" of the body; empty: the text of the status
	Message string // left out if empty
	Info    string // left out if empty
	Details []byte // JSON, left out if empty
	Header  []HeaderField

	// Returned says that Kinto's view returns this error. It raises all others, which makes a
	// difference inside a batch: there a raised error has no security headers.
	Returned bool
	// FromView says that a 401 is not about permissions. Kinto then sends the headers of CORS too.
	FromView bool
}

// Error implements error.
func (e *Error) Error() string {
	return fmt.Sprintf("%d (errno %d) %s", e.Status, e.Errno, e.Message)
}

// Response returns the answer, without a revision.
func (e *Error) Response() *Response {
	return &Response{Status: e.Status, Header: append([]HeaderField{ContentTypeJSON}, e.Header...), Body: e.Body()}
}

// Body returns the body, in the form of Kinto's errors.
func (e *Error) Body() []byte {
	title := cmp.Or(e.Title, http.StatusText(e.Status))
	b := make([]byte, 0, 96+len(e.Message)+len(e.Details))
	b = strconv.AppendInt(append(b, `{"code":`...), int64(e.Status), 10)
	b = strconv.AppendInt(append(b, `,"errno":`...), int64(e.Errno), 10)
	b = canon.AppendString(append(b, `,"error":`...), title)
	if e.Message != "" {
		b = canon.AppendString(append(b, `,"message":`...), e.Message)
	}
	if e.Info != "" {
		b = canon.AppendString(append(b, `,"info":`...), e.Info)
	}
	if len(e.Details) > 0 {
		b = append(append(b, `,"details":`...), e.Details...)
	}
	return lowerEscapes(append(b, '}'))
}

// lowerEscapes writes the digits of \uXXXX in lower case, and escapes U+007F. Kinto serializes the
// bodies of errors differently from all others.
func lowerEscapes(b []byte) []byte {
	b = bytes.ReplaceAll(b, []byte{0x7f}, []byte(`\u007f`))
	for i := 0; i+1 < len(b); i++ {
		if b[i] != '\\' {
			continue
		}
		i++
		if b[i] == 'u' && i+4 < len(b) {
			copy(b[i+1:i+5], bytes.ToLower(b[i+1:i+5]))
		}
	}
	return b
}

// FieldError is one thing that is wrong with a request: an entry in the details of a 400.
type FieldError struct {
	Location    string // "body", "header", "querystring", "path"
	Name        string
	NoName      bool        // the name is null
	Value       canon.Value // the name, if it is no string; name then has its text
	Description string
	Errno       int // left out if 0
}

// key is what Kinto sorts by: Python's str() of the name.
func (p *FieldError) key() string {
	if p.NoName {
		return "None"
	}
	return p.Name
}

func (p *FieldError) append(b []byte) []byte {
	b = canon.AppendString(append(b, `{"location":`...), p.Location)
	b = append(b, `,"name":`...)
	switch {
	case p.NoName:
		b = append(b, "null"...)
	case p.Value != nil:
		b = append(b, p.Value...)
	default:
		b = canon.AppendString(b, p.Name)
	}
	b = canon.AppendString(append(b, `,"description":`...), p.Description)
	if p.Errno != 0 {
		b = strconv.AppendInt(append(b, `,"errno":`...), int64(p.Errno), 10)
	}
	return append(b, '}')
}

// Kinto repeats in an error whatever the client sent. These limits keep such answers short.
const (
	maxFieldErrors = 200
	maxDescription = 4 << 10
)

// Invalid returns the 400 for one or more problems. The order of the details and the message are
// Kinto's (json_error_handler).
func Invalid(problems ...FieldError) *Error {
	problems = problems[:min(len(problems), maxFieldErrors)]
	for i := range problems {
		if d := problems[i].Description; len(d) > maxDescription {
			problems[i].Description = strings.ToValidUTF8(d[:maxDescription], "") + "…"
		}
	}
	slices.SortStableFunc(problems, func(a, b FieldError) int { return strings.Compare(a.key(), b.key()) })
	first := &problems[0]
	message := first.Name + " in " + first.Location + ": " + first.Description
	if first.NoName {
		message = first.Location + ": " + first.Description
	} else if strings.Contains(first.Description, first.Name) {
		message = first.Description
	}
	details := []byte{'['}
	for i := range problems {
		if i > 0 {
			details = append(details, ',')
		}
		details = problems[i].append(details)
	}
	return &Error{Status: 400, Errno: ErrnoInvalidParameters, Title: "Invalid parameters", Message: message, Details: append(details, ']')}
}

// InvalidSchema is like Invalid, for problems that the schema of the request finds. Kinto's views
// return these errors.
func InvalidSchema(problems ...FieldError) *Error {
	f := Invalid(problems...)
	f.Returned = true
	return f
}

// InvalidID is the 400 of an id that no object can have.
func InvalidID() *Error {
	return Invalid(FieldError{Location: "path", NoName: true, Description: "Invalid object id"})
}

// NoRoute is the 404 of an unknown URL.
func NoRoute() *Error {
	return &Error{Status: 404, Errno: ErrnoMissingResource, Message: "The resource you are looking for could not be found."}
}

// NoParent is the 404 of a parent that is missing or cannot exist.
func NoParent(kind, id string) *Error {
	return &Error{Status: 404, Errno: ErrnoMissingResource, Details: objectDetails(kind, id)}
}

// NoObject is the 404 of an object that is missing.
func NoObject(kind, id string) *Error {
	return &Error{Status: 404, Errno: ErrnoInvalidID, Details: objectDetails(kind, id)}
}

func objectDetails(kind, id string) []byte {
	b := canon.AppendString([]byte(`{"id":`), id)
	return append(canon.AppendString(append(b, `,"resource_name":`...), kind), '}')
}

// MethodNotAllowed is the 405 of an endpoint. allow is its Allow header.
func MethodNotAllowed(allow string) *Error {
	f := ReadOnly()
	f.Header = []HeaderField{{"Allow", allow}}
	return f
}

// ReadOnly is the 405 of every write on a read-only server.
func ReadOnly() *Error {
	return &Error{Status: 405, Errno: ErrnoMethodNotAllowed, Message: "Method not allowed on this endpoint."}
}

// Denied is a 401 for anonymous users, with the challenges that say how to authenticate, and a 403
// for others.
func Denied(anonymous bool, challenges []HeaderField) *Error {
	if anonymous {
		return &Error{Status: 401, Errno: ErrnoMissingAuth, Message: "Please authenticate yourself to use this endpoint.", Header: challenges}
	}
	return &Error{Status: 403, Errno: ErrnoForbidden, Message: "This user cannot access this resource."}
}

// TooLarge is a 413.
func TooLarge(message string) *Error {
	return &Error{Status: 413, Errno: ErrnoTooLarge, Message: message}
}

// Unavailable is a 503. The client can try again after so many seconds.
func Unavailable(message string, retryAfter int) *Error {
	return &Error{Status: 503, Errno: ErrnoBackend, Message: message,
		Header: []HeaderField{{"Retry-After", strconv.Itoa(retryAfter)}}}
}

// QueryEncoding is the 400 of a query string that is not UTF-8.
func QueryEncoding(raw string) *Error {
	return &Error{Status: 400, Errno: ErrnoInvalidParameters,
		Message: "A request with an incorrect encoding in the querystring was" + // Kinto's text has no blank here either
			"received. Please make sure your requests are encoded in UTF-8: " + raw}
}

// InsufficientStorage is the 507 of a write while the disk has less space than its reserve.
func InsufficientStorage(retryAfter int) *Error {
	f := Unavailable("No space left for writes, reads and deletions go on. The limit is quinto.min_free_bytes.", retryAfter)
	f.Status, f.Title = http.StatusInsufficientStorage, "Insufficient Storage"
	return f
}

// Internal is a 500. info is a link for the client; "": none.
func Internal(info string) *Error {
	return &Error{Status: 500, Errno: ErrnoUndefined, Info: info,
		Message: "A programmatic error occurred, developers have been informed."}
}

// UnknownOutcome is the message for a client that does not get the answer to a write.
const UnknownOutcome = "The outcome of the request is unknown: it may have been done. Retry it with the same Idempotency-Key, which does it at most once."

// Overloaded returns the message of a 503. limit is the name of the limit that was reached; "":
// Kinto's message alone.
func Overloaded(limit string) string {
	const message = "Service temporary unavailable due to overloading or maintenance, please retry later."
	if limit == "" {
		return message
	}
	return message + " The limit is " + limit + "."
}
