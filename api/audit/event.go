// Package audit writes and searches the audit log of a node: one JSON line for each event that
// concerns security (docs/reference/audit-log.md).
//
// Whoever can cause lines cheaply must not be able to push others out. So events are of several
// classes, and each class has its own files and its own room. The files of the two important classes
// are only deleted by age (files.go). In the others, floods are summed up (sums.go).
//
// The API of this package is not stable.
package audit

import (
	"bytes"
	"encoding/json"
	"net/http"
	"regexp"
	"strings"
	"time"
	"unicode"
)

// Event is one line of the log. Its JSON is stable.
type Event struct {
	// Time is set by Log.Record, like Node.
	Time time.Time `json:"time"`
	Node string    `json:"node"`
	// User has the prefix of the policy; empty: anonymous, or not known.
	User string `json:"user"`
	// Session is the id of the session, API key or link whose token was sent.
	Session string `json:"session"`
	// Address is that of the client. For a command it names the user of the operating system.
	Address string `json:"address"`
	// Action must not come from a client: there has to be a fixed number of actions.
	Action string `json:"action"`
	Object string `json:"object"`
	// Result is OK, Refused, Failed or Unknown.
	Result string `json:"result"`
	Detail string `json:"detail,omitempty"`
	// Admin says that only a setting has allowed it, or that it is a command.
	Admin bool `json:"admin,omitempty"`
	// Count is not 0 if the line stands for so many events that have no line of their own.
	Count int `json:"count,omitempty"`

	Class Class `json:"-"`
	// Once, unless it is 0, is a Key. The event is left out if one with that key was recorded in
	// this hour.
	Once uint64 `json:"-"`
}

// The results of events.
const (
	OK      = "ok"
	Refused = "refused"
	Failed  = "failed"
	Unknown = "unknown" // a write was proposed, but the node has not learned what became of it
)

// ResultOf returns the result for the status of an HTTP answer.
func ResultOf(status int) string {
	switch {
	case status == http.StatusUnauthorized, status == http.StatusForbidden, status == http.StatusTooManyRequests:
		return Refused
	case status >= http.StatusBadRequest:
		return Failed
	}
	return OK
}

// Class says in which files an event is kept.
type Class uint8

// The classes.
const (
	Access     Class = iota // sign-ins
	Refusals                // Log.Record puts all refused events here
	moreUsers               // what Users has no room for today
	moreAdmins              // the same for Admins
	Users                   // changes of credentials and deletions, by ordinary users
	Admins                  // what administrators and the node itself do
	classes
)

var classNames = [classes]string{"access", "refusals", "moreusers", "moreadmins", "users", "admins"}

// Limits of the fields of a line, in bytes. Clients choose most of them.
const (
	maxUserBytes = 600 // the longest name of an account fits
	maxTextBytes = 300
)

// Hidden replaces a secret.
const Hidden = "hidden"

// token matches the token of a session, which a client may put anywhere by mistake. Its start is no
// secret. It stays, so that nobody can hide an object by naming it like a token.
var token = regexp.MustCompile(`(qs_[\w-]{32})[\w-]{1,43}`)

// withoutTokens hides the secrets of tokens.
func withoutTokens(text string) string {
	if !strings.Contains(text, "qs_") {
		return text
	}
	return token.ReplaceAllString(text, "${1}"+Hidden)
}

// clean cuts a text off, and replaces what a terminal would not show as it is.
func clean(text string, most int) string {
	if len(text) > most {
		text = text[:most] + "…"
	}
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return unicode.ReplacementChar
	}, text)
}

// line returns the line of an event, with its line end.
func (e *Event) line() []byte {
	var b bytes.Buffer
	lines := json.NewEncoder(&b)
	lines.SetEscapeHTML(false) // Search looks for words in the lines as they are
	_ = lines.Encode(e)        // a buffer takes everything
	return b.Bytes()
}
