package protocol

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"quinto/fsm"
)

// EncodingFormat is the first byte of an encoded request, answer or stored answer. Fields in
// protobuf's wire format follow. The numbers of fields never change their meaning: new fields get
// new numbers, and golden files pin the encodings.
const EncodingFormat byte = 1

// maxEncodedBytes bounds an encoded request or answer.
const maxEncodedBytes = 16 << 20

// OpenEncoding returns the fields of an encoding. what names it in errors: fsm.ErrCorrupt if its
// length cannot be right, fsm.ErrUnknownType if it has another format.
func OpenEncoding(what string, b []byte) ([]byte, error) {
	if len(b) == 0 || len(b) > maxEncodedBytes {
		return nil, fmt.Errorf("%w: %s of %d bytes", fsm.ErrCorrupt, what, len(b))
	}
	if b[0] != EncodingFormat {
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
