package index

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"strconv"

	"quinto/fsm/canon"
)

// A value is encoded so that the bytes sort as canon.Compare does, and equal values have equal
// bytes. No encoding is the beginning of another one, so values can follow each other in a key.
// An encoding of MaxValueBytes is cut: it stands for all values that begin like this.
const (
	// MaxValueBytes is the length at which the encoding of a value is cut.
	MaxValueBytes = 256
	// Values are also cut where they are nested deeper, and at an object with more members, so
	// that encoding reads a value only a few times.
	maxValueDepth   = 3
	maxValueMembers = 64
)

// An encoding begins with 1 + the canon.Kind. These stand where a value stands in a key.
var (
	belowValues = []byte{0x01}
	aboveValues = []byte{0x08}
	// tooMany stands for the elements of an array that has more than MaxElements.
	tooMany = []byte{0x09}
)

// encode returns the encoding of v. nil is a missing value.
func encode(v canon.Value) []byte {
	b := appendValue(make([]byte, 0, min(len(v), MaxValueBytes)+12), v, 0)
	return b[:min(len(b), MaxValueBytes)]
}

func isCut(encoded []byte) bool { return len(encoded) >= MaxValueBytes }

func appendValue(b []byte, v canon.Value, depth int) []byte {
	if isCut(b) {
		return b
	}
	kind := v.Kind()
	b = append(b, 1+byte(kind))
	switch kind {
	case canon.String:
		return appendText(b, v)
	case canon.Number:
		return appendNumber(b, v)
	case canon.Bool:
		return append(b, v[0]) // f < t
	case canon.Array, canon.Object:
		n := v.Len()
		b = binary.BigEndian.AppendUint32(b, uint32(n))
		if depth == maxValueDepth || kind == canon.Object && n > maxValueMembers {
			return append(b, make([]byte, MaxValueBytes)...)
		}
		if kind == canon.Object {
			return appendMembers(b, v, depth+1)
		}
		v.Elements(func(e canon.Value) bool {
			b = appendValue(b, e, depth+1)
			return !isCut(b)
		})
	}
	return b
}

// appendText ends a text with 00, and writes 00 and 01 in it as 01 01 and 01 02.
func appendText(b []byte, v canon.Value) []byte {
	text := []byte(v[1:max(1, len(v)-1)])
	if bytes.IndexByte(text[:min(len(text), MaxValueBytes)], '\\') >= 0 {
		s, _ := v.String()
		text = []byte(s)
	}
	for _, c := range text[:min(len(text), MaxValueBytes)] {
		if c <= 1 {
			b, c = append(b, 1), c+1
		}
		b = append(b, c)
	}
	return append(b, 0)
}

// appendNumber writes the nearest double, and how far an integer of 64 bits is from it.
func appendNumber(b []byte, v canon.Value) []byte {
	digits, negative := bytes.CutPrefix(v, []byte{'-'})
	f, _ := strconv.ParseFloat(string(digits), 64)
	var rest uint16
	if f >= 1<<53 {
		if n, err := strconv.ParseUint(string(digits), 10, 64); err == nil {
			rest = uint16(n) - uint16(math.Mod(f, 1<<16)) // at most 1,024 to either side
		}
	}
	bits := math.Float64bits(f) | 1<<63
	if negative && f != 0 {
		bits, rest = ^bits, -rest
	}
	return binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint64(b, bits), rest+1<<15)
}

// appendMembers writes the members of an object with the shorter names first.
func appendMembers(b []byte, v canon.Value, depth int) []byte {
	type member struct {
		name  string
		value canon.Value
	}
	var all []member
	v.Each(func(name string, value canon.Value) bool {
		all = append(all, member{name, value})
		return true
	})
	slices.SortFunc(all, func(m, n member) int {
		return cmp.Or(cmp.Compare(len(m.name), len(n.name)), cmp.Compare(m.name, n.name))
	})
	for _, m := range all {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(m.name))), m.name...)
		if b = appendValue(b, m.value, depth); isCut(b) {
			break
		}
	}
	return b
}
