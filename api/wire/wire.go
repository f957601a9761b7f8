// Package wire has what the encodings of requests, answers and stored answers have in common: a
// format byte, then fields in protobuf's wire format. The numbers of fields never change their
// meaning: new fields get new numbers, and golden files pin the encodings.
package wire

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"quinto/fsm"
)

// Format is the first byte of an encoding.
const Format byte = 1

// MaxBytes bounds an encoded request or answer.
const MaxBytes = 16 << 20

// Open returns the fields of an encoding. what names it in errors: fsm.ErrCorrupt if its length
// cannot be right, fsm.ErrUnknownType if it has another format.
func Open(what string, b []byte) ([]byte, error) {
	if len(b) == 0 || len(b) > MaxBytes {
		return nil, fmt.Errorf("%w: %s of %d bytes", fsm.ErrCorrupt, what, len(b))
	}
	if b[0] != Format {
		return nil, fmt.Errorf("%w: %s of format %d", fsm.ErrUnknownType, what, b[0])
	}
	return b[1:], nil
}

// AppendBytes appends a field; an empty one is left out.
func AppendBytes(b []byte, num protowire.Number, v []byte) []byte {
	if len(v) == 0 {
		return b
	}
	return protowire.AppendBytes(protowire.AppendTag(b, num, protowire.BytesType), v)
}

// AppendString appends a field; an empty one is left out.
func AppendString(b []byte, num protowire.Number, v string) []byte {
	if v == "" {
		return b
	}
	return protowire.AppendString(protowire.AppendTag(b, num, protowire.BytesType), v)
}

// AppendNested appends a field with the bytes that content appends; an empty one is left out.
func AppendNested(b []byte, num protowire.Number, content func([]byte) []byte) []byte {
	with := fsm.AppendNested(b, num, content)
	if len(with) == len(b)+protowire.SizeTag(num)+protowire.SizeBytes(0) {
		return with[:len(b)]
	}
	return with
}

// AppendUint appends a field; 0 is left out.
func AppendUint(b []byte, num protowire.Number, v uint64) []byte {
	if v == 0 {
		return b
	}
	return protowire.AppendVarint(protowire.AppendTag(b, num, protowire.VarintType), v)
}

// UnknownField is the error about a field that a reader must not skip.
func UnknownField(what string, num protowire.Number) error {
	return fmt.Errorf("%w: field %d of a %s", fsm.ErrUnknownType, num, what)
}
