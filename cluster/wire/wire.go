// Package wire encodes the messages between nodes in the same way as the log and forwarded
// requests: a format byte, then fields in protobuf's wire format. A missing field is zero, and an
// unknown one is skipped, so neighbouring versions understand each other. A new field gets a new
// number, and no number is used again. The files testdata/formats.golden pin the encodings.
//
// The API of this package is not stable.
package wire

import (
	"fmt"
	"iter"
	"math"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"quinto/fsm"
)

// format is the first byte of a message.
const format byte = 1

// Limits on what messages can hold.
const (
	MaxMembers   = 16 // nodes in a cluster
	MaxNameBytes = 63 // of a node's name, as in a DNS label
)

// Message is something that nodes send each other.
type Message interface{ Fields() Fields }

// Fields has a pointer to each field of a message, at the index that is its number:
// Fields{1: &m.Name, 2: &m.Term}. A field is a string, []byte, bool, uint8, uint32 or uint64. In
// place of a pointer there can be the Fields of a nested message, or a List. All else panics.
type Fields []any

// Encode returns the encoding of m. Numbers and texts that are zero are left out.
func Encode(m Message) []byte { return m.Fields().append([]byte{format}) }

// Decode reads b into m, which must be zero. Fields of bytes share memory with b. Errors:
// fsm.ErrCorrupt, and fsm.ErrUnknownType for another format.
func Decode(b []byte, m Message) error {
	if len(b) == 0 {
		return fmt.Errorf("%w: an empty message between nodes", fsm.ErrCorrupt)
	}
	if b[0] != format {
		return fmt.Errorf("%w: a message of format %d between nodes", fsm.ErrUnknownType, b[0])
	}
	return m.Fields().decode(b[1:])
}

// Repeated is a field that a message can have many times. List makes one.
type Repeated struct {
	items iter.Seq[Fields]
	add   func() (_ Fields, ok bool)
}

// List returns the field for items, each of which is a nested message. Decode refuses more than
// limit of them.
func List[T any](items *[]T, limit int, fields func(*T) Fields) Repeated {
	return Repeated{
		items: func(yield func(Fields) bool) {
			for i := range *items {
				if !yield(fields(&(*items)[i])) {
					return
				}
			}
		},
		add: func() (Fields, bool) {
			if len(*items) >= limit {
				return nil, false
			}
			*items = append(*items, *new(T))
			return fields(&(*items)[len(*items)-1]), true
		},
	}
}

func (f Fields) append(b []byte) []byte {
	for i, field := range f {
		num := protowire.Number(i)
		switch v := field.(type) {
		case nil: // the number is not in use
		case *string:
			b = appendBytes(b, num, []byte(*v))
		case *[]byte:
			b = appendBytes(b, num, *v)
		case *bool:
			b = appendNumber(b, num, protowire.EncodeBool(*v))
		case *uint8:
			b = appendNumber(b, num, uint64(*v))
		case *uint32:
			b = appendNumber(b, num, uint64(*v))
		case *uint64:
			b = appendNumber(b, num, *v)
		case Fields:
			b = fsm.AppendNested(b, num, v.append)
		case Repeated:
			for item := range v.items {
				b = fsm.AppendNested(b, num, item.append)
			}
		default:
			panic(fmt.Sprintf("wire: field %d is a %T", num, v))
		}
	}
	return b
}

func appendBytes(b []byte, num protowire.Number, v []byte) []byte {
	if len(v) == 0 {
		return b
	}
	return protowire.AppendBytes(protowire.AppendTag(b, num, protowire.BytesType), v)
}

func appendNumber(b []byte, num protowire.Number, v uint64) []byte {
	if v == 0 {
		return b
	}
	return protowire.AppendVarint(protowire.AppendTag(b, num, protowire.VarintType), v)
}

func (f Fields) decode(b []byte) error {
	return fsm.EachField(b, func(num protowire.Number, data []byte, n uint64) error {
		if int(num) >= len(f) {
			return nil
		}
		switch v := f[num].(type) {
		case *string:
			*v = string(data)
		case *[]byte:
			*v = slices.Clip(data)
		case *bool:
			*v = n != 0
		case *uint8:
			*v = uint8(min(n, math.MaxUint8))
		case *uint32:
			*v = uint32(min(n, math.MaxUint32))
		case *uint64:
			*v = n
		case Fields:
			return v.decode(data)
		case Repeated:
			item, ok := v.add()
			if !ok {
				return fmt.Errorf("%w: too many of field %d between nodes", fsm.ErrCorrupt, num)
			}
			return item.decode(data)
		}
		return nil
	})
}
