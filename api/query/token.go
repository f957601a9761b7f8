package query

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"

	"quinto/fsm/canon"
)

// MaxTokenBytes is the length of the longest token. It has to fit into a URL with the other
// parameters.
const MaxTokenBytes = 6 << 10

// ErrTokenTooLong says that the values of the sort fields are too long for a token.
var ErrTokenTooLong = fmt.Errorf("values of the sort fields exceed %d bytes", MaxTokenBytes)

// Token is the position after the last object of a page. For clients it is just a string. It has
// Kinto's format, the base64 of {"last_object":{...},"offset":n,"nonce":"..."}, with additions:
// the id in last_object, our revision, the list's time, and for a DELETE a deadline.
type Token struct {
	Offset   int64  // number of objects on the previous pages
	Nonce    string // unique; for DELETE, the caller checks that it is used only once
	Revision uint64 // of the state that the page was read from; 0: the token is from Kinto
	// Timestamp is the last_modified of the list, in milliseconds, when the first page was read. All
	// pages have it as their ETag, so that a client may keep the ETag of any page for its next _since.
	// With a newer one it would miss what was written while it read. 0: not known.
	Timestamp int64
	// Deadline is when a DELETE no longer takes the token, in milliseconds. 0: it is not for a DELETE.
	Deadline int64

	lastModified int64
	hasID        bool // if not, the token is from Kinto, and objects with equal sort values count as seen
	last         row
}

// Last returns the last object of the previous page: its values for Query.Sort, its time and its id.
// A token of Kinto's has no id.
func (t *Token) Last() (keys []canon.Value, lastModified int64, id string, hasID bool) {
	return t.last.keys, t.lastModified, t.last.ID, t.hasID
}

// EncodeToken returns the token of the page after last. It returns ErrTokenTooLong.
func (q *Query) EncodeToken(last Object, t Token) (string, error) {
	out := append([]byte(`{"last_object":`), canon.Splice(nil, last.ID, last.LastModified, q.Lean(last).Data)...)
	out = strconv.AppendInt(append(out, `,"offset":`...), t.Offset, 10)
	out = canon.AppendString(append(out, `,"nonce":`...), t.Nonce)
	out = strconv.AppendUint(append(out, `,"revision":`...), t.Revision, 10)
	out = strconv.AppendInt(append(out, `,"timestamp":`...), t.Timestamp, 10)
	if t.Deadline != 0 {
		out = strconv.AppendInt(append(out, `,"deadline":`...), t.Deadline, 10)
	}
	out = append(out, '}')
	if base64.StdEncoding.EncodedLen(len(out)) > MaxTokenBytes {
		return "", ErrTokenTooLong
	}
	return base64.StdEncoding.EncodeToString(out), nil
}

// Lean returns an object with only the data that is needed to sort it and to make a token.
func (q *Query) Lean(obj Object) Object {
	data := canon.Value("{}")
	for i := range q.Sort {
		s := &q.Sort[i]
		if s.Field == fieldID || s.Field == fieldModified {
			continue
		}
		if value := q.sortValue(&obj, s); value != nil {
			data = canon.Set(data, s.Field, value)
		}
	}
	obj.shed += max(0, len(obj.Data)-len(data))
	obj.Data, obj.lean = data, true
	return obj
}

// token reads _token. p.q.Sort must be set.
func (p *parse) token() error {
	text := p.texts["_token"]
	if text == "" {
		return nil
	}
	t, err := p.q.decodeToken(text)
	if err != nil {
		return refuseUnnamed("_token has invalid content")
	}
	p.q.Token = t
	p.q.seen = max(p.q.seen, t.lastModified)
	return nil
}

var errToken = errors.New("invalid token")

func (q *Query) decodeToken(text string) (*Token, error) {
	raw, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return nil, err
	}
	body, err := canon.Canonical(raw, canon.Limits{})
	if err != nil {
		return nil, err
	}
	v := canon.Value(body)
	lastObject, _ := v.Get("last_object")
	offset, _ := v.Get("offset")
	nonce, hasNonce := v.Get("nonce")
	revision, _ := v.Get("revision")
	timestamp, _ := v.Get("timestamp")
	deadline, _ := v.Get("deadline")
	modified, _ := lastObject.Get(fieldModified)
	t := &Token{}
	var okOffset, okModified bool
	t.Offset, okOffset = offset.Int()
	t.lastModified, okModified = tokenTimestamp(modified)
	if !okOffset || t.Offset < 0 || !okModified || !hasNonce || lastObject.Kind() != canon.Object {
		return nil, errToken
	}
	t.Nonce, _ = nonce.String()
	t.Revision, _ = strconv.ParseUint(string(revision), 10, 64)
	t.Timestamp, _ = timestamp.Int()
	t.Deadline, _ = deadline.Int()
	t.last.LastModified = t.lastModified
	if id, ok := lastObject.Get(fieldID); ok {
		if t.last.ID, t.hasID = id.String(); !t.hasID {
			return nil, errToken
		}
	}
	t.last.keys = make([]canon.Value, len(q.Sort))
	for i := range q.Sort {
		t.last.keys[i], _ = lastObject.Get(q.Sort[i].Field)
	}
	return t, nil
}

// tokenTimestamp reads an integer, or a string with one, as Kinto does. Stored timestamps can be
// negative or far in the future.
func tokenTimestamp(v canon.Value) (int64, bool) {
	return timestampNumber(v).Int()
}

// Began returns the last_modified of the list when its first page was read. now is its value now.
func (q *Query) Began(now int64) int64 {
	if q.Token == nil || q.Token.Timestamp <= 0 {
		return now
	}
	return min(now, q.Token.Timestamp)
}

// After reports whether an object comes after the position of the token. On the first page, all do.
func (q *Query) After(obj Object) bool {
	if q.Token == nil {
		return true
	}
	r := q.row(obj)
	return q.after(&r)
}

func (q *Query) after(r *row) bool {
	if q.Token == nil {
		return true
	}
	last := q.Token.last
	if !q.Token.hasID {
		last.ID = r.ID
	}
	return q.compare(r, &last) > 0
}
