package canon

import (
	"bytes"
	"math"
	"strconv"
	"strings"
)

// Value is one canonical JSON value. Its methods expect bytes that come from Canonical,
// AppendString, AppendFloat or the edits of this package. For other bytes they return some
// answer, and never panic. Keys are compared exactly, without case folding.
type Value []byte

// Kind is the JSON type of a Value. The numbers follow the order in which Kinto's PostgreSQL
// (jsonb) sorts values of different types.
type Kind uint8

// The kinds, smallest first. Missing is an empty Value, for an absent member. It sorts after
// all others.
const (
	Null Kind = iota
	String
	Number
	Bool
	Array
	Object
	Missing
)

// Kind returns the JSON type of v, according to its first byte.
func (v Value) Kind() Kind {
	if len(v) == 0 {
		return Missing
	}
	switch v[0] {
	case 'n':
		return Null
	case '"':
		return String
	case 't', 'f':
		return Bool
	case '[':
		return Array
	case '{':
		return Object
	}
	return Number
}

// String returns the text of a string, and false for other kinds.
func (v Value) String() (string, bool) {
	if v.Kind() != String {
		return "", false
	}
	return unquote(v), true
}

// Int returns a number that was written as an integer and fits int64. It returns false for
// everything else, including 1.0.
func (v Value) Int() (int64, bool) {
	if v.Kind() != Number {
		return 0, false
	}
	i, err := strconv.ParseInt(string(v), 10, 64)
	return i, err == nil
}

// IsInt reports whether v is a number without a fraction and an exponent, which Kinto reads as
// a Python int.
func (v Value) IsInt() bool { return v.Kind() == Number && !bytes.ContainsAny(v, ".e") }

// Float returns any number as a double, and false for other kinds.
func (v Value) Float() (float64, bool) {
	if v.Kind() != Number {
		return 0, false
	}
	f, err := strconv.ParseFloat(string(v), 64)
	return f, err == nil && !math.IsInf(f, 0) && !math.IsNaN(f)
}

// Bool returns a boolean. The second result is false for other kinds.
func (v Value) Bool() (value, ok bool) {
	return len(v) > 0 && v[0] == 't', v.Kind() == Bool
}

// Each calls fn for each member of an object, in order, until fn returns false. Other kinds have no
// members.
func (v Value) Each(fn func(key string, val Value) bool) {
	v.each(func(m rawMember) bool { return fn(unquote(m.key), m.val) })
}

// Elements calls fn for each element of an array, in order, until fn returns false. Other kinds
// have no elements.
func (v Value) Elements(fn func(val Value) bool) {
	if v.Kind() != Array {
		return
	}
	for i := 1; i < len(v) && v[i] != ']'; {
		end := skip(v, i)
		if !fn(v[i:end:end]) {
			return
		}
		if i = end; i < len(v) && v[i] == ',' {
			i++
		}
	}
}

// Len returns the number of members of an object or elements of an array, and 0 for other
// kinds.
func (v Value) Len() int {
	n := 0
	switch v.Kind() {
	case Object:
		v.each(func(rawMember) bool { n++; return true })
	case Array:
		v.Elements(func(Value) bool { n++; return true })
	}
	return n
}

// Get returns the member of an object with exactly this key.
func (v Value) Get(key string) (Value, bool) {
	if v.Kind() != Object {
		return nil, false
	}
	var buf [64]byte
	return v.getRaw(AppendString(buf[:0], key))
}

func (v Value) getRaw(key []byte) (found Value, ok bool) {
	v.each(func(m rawMember) bool {
		if bytes.Equal(m.key, key) {
			found, ok = m.val, true
		}
		return !ok
	})
	return found, ok
}

// GetPath follows a path through nested objects. An empty path returns v itself.
func (v Value) GetPath(path ...string) (Value, bool) {
	for _, key := range path {
		var ok bool
		if v, ok = v.Get(key); !ok {
			return nil, false
		}
	}
	return v, true
}

// Nested returns the field with a dotted name, split at its dots; nil: it is missing. It
// follows the path as PostgreSQL does. Where PostgreSQL finds nothing, it searches as
// Kinto's memory backend does: there a key may contain dots, and longer keys are tried first.
func (v Value) Nested(path []string) Value {
	missing := false // nothing is at the plain path
	for len(path) > 0 {
		if !missing {
			if found, ok := v.GetPath(path...); ok || len(path) == 1 {
				return found
			}
		}
		next, steps := v.GetLongest(path)
		if steps == 0 {
			return nil
		}
		v, path, missing = next, path[steps:], steps == 1
	}
	return v
}

// GetLongest returns the member whose key has the most steps of a path, joined by dots, and the
// number of these steps. For a, b, c the key may be "a.b.c", "a.b" or "a". With zero steps,
// there is no such member.
func (v Value) GetLongest(path []string) (found Value, steps int) {
	whole := AppendString(nil, strings.Join(path, "."))
	whole[len(whole)-1] = '.' // instead of the closing quote, because a dot must follow each key that counts
	longest := 0
	v.each(func(m rawMember) bool {
		n := len(m.key) - 1
		if n > longest && n < len(whole) && whole[n] == '.' && bytes.Equal(m.key[:n], whole[:n]) {
			found, longest = m.val, n
		}
		return true
	})
	if longest == 0 {
		return nil, 0
	}
	return found, 1 + bytes.Count(whole[:longest], []byte{'.'})
}

// rawMember is one member of an object: its key with the quotes, its value, and the offset of
// the key in the object.
type rawMember struct {
	key []byte
	val Value
	at  int
}

func (v Value) each(fn func(rawMember) bool) {
	if v.Kind() != Object {
		return
	}
	for i := 1; i < len(v) && v[i] == '"'; {
		key := skip(v, i)
		if key >= len(v) {
			return
		}
		end := skip(v, key+1)
		if !fn(rawMember{key: v[i:key], val: v[key+1 : end : end], at: i}) {
			return
		}
		if i = end; i < len(v) && v[i] == ',' {
			i++
		}
	}
}

// skip returns the offset after the canonical value that begins at b[i]. It always advances,
// but never beyond len(b).
func skip(b []byte, i int) int {
	depth := 0
	for start := i; i < len(b); {
		switch b[i] {
		case '"':
			i = skipString(b, i)
		case '{', '[':
			depth++
			i++
			continue
		case '}', ']':
			depth--
			i++
		case ',', ':':
			if depth == 0 {
				return max(i, start+1)
			}
			i++
			continue
		default:
			i = skipWord(b, i)
		}
		if depth <= 0 {
			return i
		}
	}
	return min(max(i, 0), len(b))
}

// skipString jumps from quote to quote, because texts are most of the bytes of most records. A quote
// ends the string if an even number of backslashes is before it.
func skipString(b []byte, i int) int {
	for i++; ; i++ {
		next := bytes.IndexByte(b[i:], '"')
		if next < 0 {
			return len(b)
		}
		i += next
		plain := i - 1
		for b[plain] == '\\' { // the opening quote ends this
			plain--
		}
		if (i-plain)%2 == 1 {
			return i + 1
		}
	}
}

// skipWord skips a number or a literal.
func skipWord(b []byte, i int) int {
	for i < len(b) && b[i] != ',' && b[i] != '}' && b[i] != ']' && b[i] != ':' {
		i++
	}
	return i
}
