// Package reply has answers that are decided before the objects in them exist: their times are only
// known once the state machine has applied the transaction. A reply is stored in the log with the
// transaction, so that a repeated request gets the same answer. Its API is not stable.
package reply

import (
	"bytes"
	"fmt"
	"net/http"
	"strconv"

	"quinto/api/protocol"
	"quinto/api/protocol/cors"
	"quinto/fsm"
	"quinto/fsm/canon"
)

// Reply is an answer with references to operations of the transaction, and to stored objects.
// Render makes the complete answer.
type Reply struct {
	Status int
	Header []protocol.HeaderField
	Parts  []Part  // of the body
	Batch  []Entry // the answers of a batch; then there are no parts
	Stamp  Ops     // ETag and Last-Modified have the latest time of what these operations made
	Raised bool    // an error that Kinto raises: inside a batch it has no security headers
	// With Replaces, protocol.ReplacedHeader has Replaced and the time of Stamp.
	Replaces bool
	Replaced fsm.Timestamp

	// These fields are not stored.

	FromView bool   // see protocol.Error.FromView
	HasCORS  bool   // Header has the headers of CORS
	Unstored *Reply // sent instead, when the transaction is committed for the first time
}

// Ops are operations of the transaction: From is the first, and To is behind the last.
type Ops struct{ From, To int }

// Op returns the Ops with one operation.
func Op(i int) Ops { return Ops{i, i + 1} }

// Part is a part of a body. It is one of these: bytes, what operations made (with commas between),
// or a stored version of an object.
type Part struct {
	Literal []byte
	Ops     Ops
	Time    bool        // only the last_modified of what the operations made
	Stored  *fsm.Object // has Path, Revision, LastModified and Deleted, and maybe Data
}

// Entry is one answer in a batch.
type Entry struct {
	Path string // as the batch repeats it: with the version prefix, decoded
	Head bool   // the answer to a HEAD, without a body
	Out  *Reply
	// For the headers of CORS. Origin is the allowed origin, or "".
	Exposed cors.Exposure
	Origin  string
}

// Literal adds bytes to the body.
func (o *Reply) Literal(b []byte) { o.Parts = append(o.Parts, Part{Literal: b}) }

// OfError returns the answer for an error.
func OfError(f *protocol.Error) *Reply {
	r := f.Response()
	return &Reply{Status: r.Status, Header: r.Header, Raised: !f.Returned, FromView: f.FromView, Parts: []Part{{Literal: r.Body}}}
}

// Source has the objects that a Reply refers to.
type Source interface {
	// Made returns what an operation of the transaction made.
	Made(i int) (fsm.Object, error)
	// Version returns a stored version of an object.
	Version(p fsm.Path, r fsm.Revision) (fsm.Object, error)
}

// Applied is the Source after the transaction was applied: what its operations made. For a Reply
// without operations it is nil.
type Applied []fsm.Object

// Made implements Source.
func (r Applied) Made(i int) (fsm.Object, error) {
	if i < 0 || i >= len(r) {
		return fsm.Object{}, fmt.Errorf("reply: answer names op %d of %d", i, len(r))
	}
	return r[i], nil
}

// Version implements Source.
func (r Applied) Version(p fsm.Path, _ fsm.Revision) (fsm.Object, error) {
	return fsm.Object{}, fmt.Errorf("reply: answer names the version of %s", p)
}

// Stored is the Source for a transaction that was applied earlier.
type Stored struct {
	View *fsm.View
	Refs []fsm.Ref // what the operations made
}

// Made implements Source.
func (r *Stored) Made(i int) (fsm.Object, error) {
	if i < 0 || i >= len(r.Refs) {
		return fsm.Object{}, fmt.Errorf("reply: stored answer names op %d of %d", i, len(r.Refs))
	}
	ref := &r.Refs[i]
	if ref.Deleted {
		return fsm.Object{Path: ref.Path, Revision: ref.Revision, LastModified: ref.LastModified, Deleted: true}, nil
	}
	return r.View.Version(ref.Path, ref.Revision)
}

// Version implements Source.
func (r *Stored) Version(p fsm.Path, at fsm.Revision) (fsm.Object, error) {
	return r.View.Version(p, at)
}

// Render makes the answer. The error is that of from.
func (o *Reply) Render(from Source) (*protocol.Response, error) {
	r := &protocol.Response{Status: o.Status, Header: o.Header}
	if o.Stamp.From < o.Stamp.To {
		t, err := o.stampTime(from)
		if err != nil {
			return nil, err
		}
		r.Header = protocol.AppendStamp(r.Header[:len(r.Header):len(r.Header)], t)
		if o.Replaces {
			r.Header = append(r.Header, protocol.Field(protocol.ReplacedHeader, fmt.Sprintf("%d %d", o.Replaced, t)))
		}
	}
	var err error
	switch {
	case o.Batch != nil:
		r.Body, err = renderBatch(o.Batch, from)
	case len(o.Parts) == 1 && o.Parts[0].Stored == nil && o.Parts[0].Ops.To == 0:
		r.Body = o.Parts[0].Literal
	default:
		r.Body, err = o.body(from)
	}
	return r, err
}

func (o *Reply) stampTime(from Source) (fsm.Timestamp, error) {
	latest := fsm.Timestamp(-1 << 63)
	for i := o.Stamp.From; i < o.Stamp.To; i++ {
		obj, err := from.Made(i)
		if err != nil {
			return 0, err
		}
		latest = max(latest, obj.LastModified)
	}
	return latest, nil
}

func (o *Reply) body(from Source) ([]byte, error) {
	b := make([]byte, 0, 512)
	for i := range o.Parts {
		p := &o.Parts[i]
		b = append(b, p.Literal...)
		if p.Stored != nil {
			obj, err := p.resolve(from)
			if err != nil {
				return nil, err
			}
			b = AppendObject(b, &obj)
		}
		for n := p.Ops.From; n < p.Ops.To; n++ {
			obj, err := from.Made(n)
			if err != nil {
				return nil, err
			}
			if n > p.Ops.From {
				b = append(b, ',')
			}
			if p.Time {
				b = strconv.AppendInt(b, int64(obj.LastModified), 10)
			} else {
				b = AppendObject(b, &obj)
			}
		}
	}
	return b, nil
}

func (p *Part) resolve(from Source) (fsm.Object, error) {
	if p.Stored.Deleted || p.Stored.Data != nil {
		return *p.Stored, nil
	}
	return from.Version(p.Stored.Path, p.Stored.Revision)
}

// AppendObject appends an object or a tombstone as answers show it.
func AppendObject(b []byte, o *fsm.Object) []byte {
	if o.Deleted {
		b = canon.AppendString(append(b, `{"id":`...), o.Path.ID())
		b = strconv.AppendInt(append(b, `,"last_modified":`...), int64(o.LastModified), 10)
		return append(b, `,"deleted":true}`...)
	}
	return canon.Splice(b, o.Path.ID(), int64(o.LastModified), o.Data)
}

// securityHeader are in every answer of Kinto. Inside a batch, only errors that are raised lack
// them.
var securityHeader = []protocol.HeaderField{
	protocol.Field("X-Content-Type-Options", "nosniff"),
	protocol.Field("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'; base-uri 'none'; "),
}

func renderBatch(entries []Entry, from Source) ([]byte, error) {
	b := append(make([]byte, 0, 1024*len(entries)+16), `{"responses":[`...)
	for i := range entries {
		e := &entries[i]
		r, err := e.Out.Render(from)
		if err != nil {
			return nil, err
		}
		if i > 0 {
			b = append(b, ',')
		}
		b = canon.AppendString(append(b, `{"path":`...), e.Path)
		b = strconv.AppendInt(append(b, `,"status":`...), int64(r.Status), 10)
		b = append(b, `,"headers":{`...)
		for _, f := range r.Header {
			b = appendField(b, f)
		}
		if !e.Out.Raised {
			for _, f := range securityHeader {
				b = appendField(b, f)
			}
		}
		for _, f := range cors.PartHeader(e.Exposed, e.Origin) {
			b = appendField(b, f)
		}
		if r.Status != http.StatusNotModified {
			b = appendField(b, protocol.Field("Content-Length", strconv.Itoa(len(r.Body))))
		}
		if b[len(b)-1] == ',' {
			b = b[:len(b)-1]
		}
		b = append(b, `},"body":`...)
		if e.Head || len(r.Body) == 0 {
			b = append(b, `""`...)
		} else {
			b = appendPart(b, r)
		}
		b = append(b, '}')
	}
	return append(b, `]}`...), nil
}

// appendPart appends the body of a part of a batch. Kinto parses the body of an error, and writes
// it again with its usual serializer. The Content-Length of the part stays that of the original
// body.
func appendPart(b []byte, r *protocol.Response) []byte {
	body := r.Body
	if r.Status < http.StatusBadRequest {
		return append(b, body...)
	}
	for {
		i := bytes.IndexByte(body, '\\')
		if i < 0 || i+1 >= len(body) {
			return append(b, body...)
		}
		end := i + len(`\"`)
		if body[i+1] == 'u' {
			end = min(i+len(`\u0000`), len(body))
		}
		b = append(b, body[:i]...)
		switch escape := body[i:end]; {
		case string(escape) == `\u007f`:
			b = append(b, 0x7f)
		case escape[1] == 'u':
			b = append(append(b, `\u`...), bytes.ToUpper(escape[2:])...)
		default:
			b = append(b, escape...)
		}
		body = body[end:]
	}
}

// appendField appends a header as a member of a JSON object, and a comma.
func appendField(b []byte, f protocol.HeaderField) []byte {
	b = append(canon.AppendString(b, f.Name), ':')
	return append(canon.AppendString(b, f.Value), ',')
}

// HasSecurityHeader reports whether a part of the answer to a batch has the security headers: Kinto
// did not raise it.
func HasSecurityHeader(part canon.Value) bool {
	_, ok := part.GetPath("headers", securityHeader[0].Name)
	return ok
}
