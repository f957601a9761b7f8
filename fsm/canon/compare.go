package canon

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
)

// Equal reports whether a and b are equal as in Kinto's PostgreSQL: types must match, 1 equals
// 1.0, and the order of members does not matter.
func Equal(a, b Value) bool { return Compare(a, b) == 0 }

// Compare orders any two values like PostgreSQL's jsonb: null < string < number < boolean <
// array < object < missing. Strings are compared by code point, arrays by length and then by
// element, objects by size and then by sorted members. There is one exception: in jsonb, an
// empty array sorts before null.
func Compare(a, b Value) int {
	if bytes.Equal(a, b) {
		return 0
	}
	kind := a.Kind()
	if c := cmp.Compare(kind, b.Kind()); c != 0 {
		return c
	}
	switch kind {
	case String:
		return compareStrings(a, b)
	case Number:
		return compareNumbers(a, b)
	case Bool:
		return bytes.Compare(a[:1], b[:1]) // f < t
	case Array:
		return compareArrays(a, b)
	case Object:
		return compareObjects(a, b)
	}
	return 0
}

// compareStrings compares by code point, which is also the byte order of UTF-8. Escapes sort
// differently, so they are decoded.
func compareStrings(a, b []byte) int {
	if bytes.IndexByte(a, '\\') < 0 && bytes.IndexByte(b, '\\') < 0 {
		return bytes.Compare(a[1:max(1, len(a)-1)], b[1:max(1, len(b)-1)])
	}
	return strings.Compare(unquote(a), unquote(b))
}

func compareArrays(a, b Value) int {
	x, y := elements(a), elements(b)
	if c := cmp.Compare(len(x), len(y)); c != 0 {
		return c
	}
	return slices.CompareFunc(x, y, Compare)
}

func elements(v Value) []Value {
	var all []Value
	v.Elements(func(e Value) bool { all = append(all, e); return true })
	return all
}

func compareObjects(a, b Value) int {
	x, y := sortedMembers(a), sortedMembers(b)
	if c := cmp.Compare(len(x), len(y)); c != 0 {
		return c
	}
	return slices.CompareFunc(x, y, func(m, n sortedMember) int {
		if c := compareKeys(m.key, n.key); c != 0 {
			return c
		}
		return Compare(m.val, n.val)
	})
}

type sortedMember struct {
	key string
	val Value
}

func sortedMembers(v Value) []sortedMember {
	var all []sortedMember
	v.Each(func(key string, val Value) bool {
		all = append(all, sortedMember{key, val})
		return true
	})
	slices.SortFunc(all, func(m, n sortedMember) int { return compareKeys(m.key, n.key) })
	return all
}

// compareKeys returns the order in which jsonb stores the members of an object: shorter keys
// first.
func compareKeys(a, b string) int {
	if c := cmp.Compare(len(a), len(b)); c != 0 {
		return c
	}
	return strings.Compare(a, b)
}

// Contains reports whether a contains b, like PostgreSQL's jsonb operator @> below the top
// level: objects by member, arrays as sets whose containers may contain more, and scalars by
// equality.
func Contains(a, b Value) bool {
	kind := b.Kind()
	if a.Kind() != kind {
		return false
	}
	switch kind {
	case Object:
		all := true
		b.each(func(m rawMember) bool {
			val, ok := a.getRaw(m.key)
			all = ok && Contains(val, m.val)
			return all
		})
		return all
	case Array:
		return containsAll(elements(a), b)
	}
	return Equal(a, b)
}

// containsAll looks for all scalars at once, because there may be many, in a long array.
func containsAll(have []Value, wanted Value) bool {
	var scalars, others []Value
	wanted.Elements(func(v Value) bool {
		if kind := v.Kind(); kind == Array || kind == Object {
			others = append(others, v)
		} else {
			scalars = append(scalars, v)
		}
		return true
	})
	slices.SortFunc(scalars, Compare)
	scalars = slices.CompactFunc(scalars, Equal)
	found, left := make([]bool, len(scalars)), len(scalars)
	for _, v := range have {
		if left == 0 {
			break
		}
		if i, ok := slices.BinarySearchFunc(scalars, v, Compare); ok && !found[i] {
			found[i] = true
			left--
		}
	}
	return left == 0 && !slices.ContainsFunc(others, func(want Value) bool {
		return !slices.ContainsFunc(have, func(v Value) bool { return Contains(v, want) })
	})
}
