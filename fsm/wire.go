package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// The encodings are protobuf's wire format, written by hand. Fields have numbers. New ones are
// appended, and numbers are never reused. An unknown field is an error, because a node that
// skipped it would differ from those that know it.

var errStop = errors.New("stop")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func appendUint(b []byte, num protowire.Number, v uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(b, num, protowire.VarintType), v)
}

func appendBytes(b []byte, num protowire.Number, v []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(b, num, protowire.BytesType), v)
}

func appendString(b []byte, num protowire.Number, v string) []byte {
	return protowire.AppendString(protowire.AppendTag(b, num, protowire.BytesType), v)
}

// appendSome appends a field unless it is empty.
func appendSome[T ~string | ~[]byte](b []byte, num protowire.Number, v T) []byte {
	if len(v) == 0 {
		return b
	}
	return append(protowire.AppendVarint(protowire.AppendTag(b, num, protowire.BytesType), uint64(len(v))), v...)
}

func appendSigned(b []byte, num protowire.Number, t Timestamp) []byte {
	return appendUint(b, num, protowire.EncodeZigZag(int64(t)))
}

// signed returns the time that appendSigned has written.
func signed(n uint64) Timestamp { return Timestamp(protowire.DecodeZigZag(n)) }

// sharedBytes returns the length of what two paths begin with.
func sharedBytes(a, b Path) (n int) {
	if list := len(a.List()); len(b) >= list && a[:list] == b[:list] { // the usual case, many bytes at a time
		n = list
	}
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

// AppendNested appends a field with the bytes that content appends, also if there are none. It
// saves the buffer and the copy that encoding them first would need.
func AppendNested(b []byte, num protowire.Number, content func([]byte) []byte) []byte {
	b = append(protowire.AppendTag(b, num, protowire.BytesType), 0) // room for a short length
	start := len(b)
	b = content(b)
	size := uint64(len(b) - start)
	var room [binary.MaxVarintLen64]byte
	return slices.Replace(b, start-1, start, protowire.AppendVarint(room[:0], size)...)
}

// countFields returns how many fields of b have the number num, as far as b can be read.
func countFields(b []byte, num protowire.Number) (count int) {
	_ = EachField(b, func(other protowire.Number, _ []byte, _ uint64) error { // the caller reads b again
		if other == num {
			count++
		}
		return nil
	})
	return count
}

// EachField calls f for each field of b, in protobuf's wire format, with the bytes of a
// length-delimited field or the number of a varint. It returns the first error of f, ErrCorrupt, or
// ErrUnknownType for a field of another kind. Package api/protocol reads with it too.
func EachField(b []byte, f func(num protowire.Number, data []byte, n uint64) error) error {
	for len(b) > 0 {
		num, typ, n := protowire.ConsumeTag(b)
		if n < 0 {
			return fmt.Errorf("%w: %w", ErrCorrupt, protowire.ParseError(n))
		}
		b = b[n:]
		var data []byte
		var v uint64
		switch typ {
		case protowire.VarintType:
			v, n = protowire.ConsumeVarint(b)
		case protowire.BytesType:
			data, n = protowire.ConsumeBytes(b)
		default:
			return fmt.Errorf("%w: wire type %d", ErrUnknownType, typ)
		}
		if n < 0 {
			return fmt.Errorf("%w: %w", ErrCorrupt, protowire.ParseError(n))
		}
		b = b[n:]
		if err := f(num, data, v); err != nil {
			if errors.Is(err, errStop) {
				return nil
			}
			return err
		}
	}
	return nil
}

func formatError(what string, v []byte) error {
	if len(v) == 0 {
		return fmt.Errorf("%w: empty %s", ErrCorrupt, what)
	}
	return fmt.Errorf("%w: %s of format %d", ErrUnknownType, what, v[0])
}

func unknownField(what string, num protowire.Number) error {
	return fmt.Errorf("%w: field %d of a %s", ErrUnknownType, num, what)
}
