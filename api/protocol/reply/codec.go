package reply

import (
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"quinto/api/protocol"
	"quinto/api/protocol/cors"
	"quinto/fsm"
	"quinto/fsm/canon"
)

// maxDepth bounds how deep answers are nested: a batch has answers, but no batches.
const maxDepth = 2

// The numbers of the fields. They are in the log, so they never change.
const (
	replyFieldStatus protowire.Number = 1
	replyFieldHeader protowire.Number = 2
	replyFieldStamp  protowire.Number = 3
	replyFieldRaised protowire.Number = 4
	replyFieldPart   protowire.Number = 5
	replyFieldEntry  protowire.Number = 6
	replyFieldBefore protowire.Number = 7

	rangeFieldFrom protowire.Number = 1
	rangeFieldTo   protowire.Number = 2

	partFieldLiteral protowire.Number = 1
	partFieldOps     protowire.Number = 2
	partFieldStored  protowire.Number = 3
	partFieldTime    protowire.Number = 4

	storedFieldPath         protowire.Number = 1
	storedFieldRevision     protowire.Number = 2
	storedFieldLastModified protowire.Number = 3
	storedFieldDeleted      protowire.Number = 4

	entryFieldPath    protowire.Number = 1
	entryFieldHead    protowire.Number = 2
	entryFieldOut     protowire.Number = 3
	entryFieldExposed protowire.Number = 4
	entryFieldOrigin  protowire.Number = 5
	entryFieldShared  protowire.Number = 6 // before entryFieldPath: bytes of the path that are as in the entry before
	entryFieldShift   protowire.Number = 7 // in place of entryFieldOut: that of the entry before, so many operations later
)

// Long answers to batches are shortened before they are stored, so that nobody can fill the log, or
// the memory for repeated requests, with what he reads.
const (
	// MaxStored is the size in bytes from which on an answer is shortened.
	MaxStored = 4 << 10
	// maxStoredError is the size in bytes from which on an error loses its details then.
	maxStoredError = 512
)

// usualBytes is enough for the stored answer to most writes, and entryBytes for each further one of a
// batch.
const usualBytes, entryBytes = 256, 64

// Encode returns the form in which an answer is stored (fsm.Txn.Reply).
func (o *Reply) Encode() []byte {
	return o.append(append(make([]byte, 0, usualBytes+entryBytes*len(o.Batch)), protocol.EncodingFormat))
}

// EncodeShort is like Encode, but shortens a long answer to a batch: it leaves out the answers to
// parts that only read, which can be made again, and the details of errors. reads reports whether a
// part only reads.
func (o *Reply) EncodeShort(reads func(part int) bool) []byte {
	whole := o.Encode()
	if len(whole) <= MaxStored || !slices.ContainsFunc(o.Batch, func(e Entry) bool { return !e.Out.shows() }) {
		return whole
	}
	short := *o
	short.Batch = slices.Clone(o.Batch)
	for i := range short.Batch {
		out := &short.Batch[i].Out
		switch {
		case (*out).shows():
		case reads(i):
			*out = &Reply{}
		case (*out).Status >= http.StatusBadRequest:
			*out = (*out).withoutDetails()
		}
	}
	return short.Encode()
}

// LeftOut reports whether EncodeShort left out this answer.
func (o *Reply) LeftOut() bool { return o.Status == 0 }

// shows reports whether the answer shows what the transaction made.
func (o *Reply) shows() bool {
	return o.Stamp.From < o.Stamp.To || slices.ContainsFunc(o.Parts, func(p Part) bool { return p.Ops.From < p.Ops.To })
}

// withoutDetails returns a long error without what it repeats of the request or of an object.
func (o *Reply) withoutDetails() *Reply {
	if len(o.Parts) != 1 || len(o.Parts[0].Literal) <= maxStoredError {
		return o
	}
	short, body := *o, canon.Value(o.Parts[0].Literal)
	short.Parts = []Part{{Literal: canon.Set(canon.Delete(body, "details"), "message", canon.Value(`"The details were not kept."`))}}
	return &short
}

func (o *Reply) append(b []byte) []byte {
	b = protocol.AppendUint(b, replyFieldStatus, uint64(o.Status))
	for _, f := range o.Header {
		b = protocol.AppendHeaderField(b, replyFieldHeader, f)
	}
	b = protocol.AppendNested(b, replyFieldStamp, o.Stamp.append)
	if o.Raised {
		b = protocol.AppendUint(b, replyFieldRaised, 1)
	}
	if o.Replaces { // also if it is 0
		b = protowire.AppendVarint(protowire.AppendTag(b, replyFieldBefore, protowire.VarintType), protowire.EncodeZigZag(int64(o.Replaced)))
	}
	for i := range o.Parts {
		b = protocol.AppendNested(b, replyFieldPart, o.Parts[i].append)
	}
	last := &Entry{Out: &Reply{}}
	for i := range o.Batch {
		b = protocol.AppendNested(b, replyFieldEntry, func(b []byte) []byte { return o.Batch[i].append(b, last) })
		last = &o.Batch[i]
	}
	return b
}

// shift returns n if o is the same as last, except that it is about the operations n later. Otherwise
// it returns 0. Most answers of a batch are like that.
func (o *Reply) shift(last *Reply) int {
	n := o.Stamp.From - last.Stamp.From
	if n <= 0 || o.Stamp != last.Stamp.later(n) || o.Status != last.Status || o.Raised != last.Raised || o.Replaces || last.Replaces ||
		!slices.Equal(o.Header, last.Header) || !slices.EqualFunc(o.Parts, last.Parts, func(p, q Part) bool {
		return p.Stored == nil && q.Stored == nil && p.Time == q.Time && p.Ops == q.Ops.later(n) && bytes.Equal(p.Literal, q.Literal)
	}) {
		return 0
	}
	return n
}

// later undoes shift.
func (o *Reply) later(n int) *Reply {
	next := &Reply{Status: o.Status, Header: o.Header, Parts: slices.Clone(o.Parts), Stamp: o.Stamp.later(n), Raised: o.Raised}
	for i := range next.Parts {
		next.Parts[i].Ops = next.Parts[i].Ops.later(n)
	}
	return next
}

// later returns the operations that are n behind r, or none if r has none.
func (r Ops) later(n int) Ops {
	if r.From >= r.To {
		return r
	}
	return Ops{r.From + n, r.To + n}
}

func (e *Entry) append(b []byte, last *Entry) []byte {
	shared := strings.LastIndexByte(last.Path, '/') + 1
	if !strings.HasPrefix(e.Path, last.Path[:shared]) {
		shared = 0
	}
	b = protocol.AppendString(protocol.AppendUint(b, entryFieldShared, uint64(shared)), entryFieldPath, e.Path[shared:])
	if e.Head {
		b = protocol.AppendUint(b, entryFieldHead, 1)
	}
	if n := e.Out.shift(last.Out); n > 0 {
		b = protocol.AppendUint(b, entryFieldShift, uint64(n))
	} else {
		b = protocol.AppendNested(b, entryFieldOut, e.Out.append)
	}
	b = protocol.AppendUint(b, entryFieldExposed, uint64(e.Exposed))
	return protocol.AppendString(b, entryFieldOrigin, e.Origin)
}

func (p *Part) append(b []byte) []byte {
	b = protocol.AppendBytes(b, partFieldLiteral, p.Literal)
	b = protocol.AppendNested(b, partFieldOps, p.Ops.append)
	if p.Time {
		b = protocol.AppendUint(b, partFieldTime, 1)
	}
	if p.Stored != nil {
		s := protocol.AppendString(nil, storedFieldPath, string(p.Stored.Path))
		s = protocol.AppendUint(s, storedFieldRevision, uint64(p.Stored.Revision))
		s = protocol.AppendUint(s, storedFieldLastModified, protowire.EncodeZigZag(int64(p.Stored.LastModified)))
		if p.Stored.Deleted {
			s = protocol.AppendUint(s, storedFieldDeleted, 1)
		}
		b = protocol.AppendBytes(b, partFieldStored, s)
	}
	return b
}

// Decode reads what Encode wrote. An unknown field is an error: without it, the answer would be
// another one.
func Decode(b []byte) (*Reply, error) {
	b, err := protocol.OpenEncoding("outline", b)
	if err != nil {
		return nil, err
	}
	return decodeReply(b, 1)
}

func decodeReply(b []byte, depth int) (*Reply, error) {
	if depth > maxDepth {
		return nil, fmt.Errorf("%w: answers inside answers", fsm.ErrCorrupt)
	}
	o, last := &Reply{}, Entry{Out: &Reply{}}
	return o, fsm.EachField(b, func(num protowire.Number, data []byte, n uint64) (err error) {
		switch num {
		case replyFieldStatus:
			o.Status = int(min(n, 999))
		case replyFieldHeader:
			var f protocol.HeaderField
			f, err = protocol.DecodeHeaderField(data)
			o.Header = append(o.Header, f)
		case replyFieldStamp:
			o.Stamp, err = decodeRange(data)
		case replyFieldRaised:
			o.Raised = n != 0
		case replyFieldBefore:
			o.Replaces, o.Replaced = true, fsm.Timestamp(protowire.DecodeZigZag(n))
		case replyFieldPart:
			var p Part
			p, err = decodePart(data)
			o.Parts = append(o.Parts, p)
		case replyFieldEntry:
			last, err = decodeEntry(data, last, depth)
			o.Batch = append(o.Batch, last)
		default:
			err = protocol.UnknownField("outline", num)
		}
		return err
	})
}

func decodeEntry(b []byte, last Entry, depth int) (e Entry, err error) {
	e.Out = &Reply{}
	err = fsm.EachField(b, func(num protowire.Number, data []byte, n uint64) (err error) {
		switch num {
		case entryFieldShared:
			e.Path = last.Path[:min(n, uint64(len(last.Path)))]
		case entryFieldPath:
			e.Path += string(data)
		case entryFieldShift:
			e.Out = last.Out.later(int(min(n, fsm.MaxOps)))
		case entryFieldHead:
			e.Head = n != 0
		case entryFieldOut:
			e.Out, err = decodeReply(data, depth+1)
		case entryFieldExposed:
			if n >= uint64(cors.Exposures) {
				return protocol.UnknownField("exposure", num)
			}
			e.Exposed = cors.Exposure(n)
		case entryFieldOrigin:
			e.Origin = string(data)
		default:
			err = protocol.UnknownField("entry", num)
		}
		return err
	})
	return e, err
}

func decodePart(b []byte) (p Part, err error) {
	err = fsm.EachField(b, func(num protowire.Number, data []byte, n uint64) (err error) {
		switch num {
		case partFieldTime:
			p.Time = n != 0
		case partFieldLiteral:
			p.Literal = data
		case partFieldOps:
			p.Ops, err = decodeRange(data)
		case partFieldStored:
			p.Stored, err = decodeStored(data)
		default:
			err = protocol.UnknownField("part", num)
		}
		return err
	})
	return p, err
}

func decodeStored(b []byte) (*fsm.Object, error) {
	o := &fsm.Object{}
	return o, fsm.EachField(b, func(num protowire.Number, data []byte, n uint64) error {
		switch num {
		case storedFieldPath:
			o.Path = fsm.Path(data)
		case storedFieldRevision:
			o.Revision = fsm.Revision(n)
		case storedFieldLastModified:
			o.LastModified = fsm.Timestamp(protowire.DecodeZigZag(n))
		case storedFieldDeleted:
			o.Deleted = n != 0
		default:
			return protocol.UnknownField("stored object", num)
		}
		return nil
	})
}

func (r Ops) append(b []byte) []byte {
	return protocol.AppendUint(protocol.AppendUint(b, rangeFieldFrom, uint64(r.From)), rangeFieldTo, uint64(r.To))
}

func decodeRange(b []byte) (r Ops, err error) {
	err = fsm.EachField(b, func(num protowire.Number, _ []byte, n uint64) error {
		if n > fsm.MaxOps {
			return fmt.Errorf("%w: op %d", fsm.ErrCorrupt, n)
		}
		switch num {
		case rangeFieldFrom:
			r.From = int(n)
		case rangeFieldTo:
			r.To = int(n)
		default:
			return protocol.UnknownField("range", num)
		}
		return nil
	})
	return r, err
}
