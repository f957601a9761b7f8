package canon

import (
	"bytes"
	"strconv"
)

// Set returns a new object with val as the member key: in its place if the key exists,
// otherwise at the end. A value that is not an object counts as {}.
func Set(obj Value, key string, val Value) Value {
	return Merge(obj, member1(key, val))
}

// member1 returns an object with one member.
func member1(key string, val Value) Value {
	m := append(make([]byte, 0, len(key)+len(val)+8), '{')
	m = append(AppendString(m, key), ':')
	return append(append(m, val...), '}')
}

// Delete returns a new object without the member key. A value that is not an object counts as
// {}.
func Delete(obj Value, key string) Value {
	var buf [64]byte
	drop := AppendString(buf[:0], key)
	out := append(make([]byte, 0, len(obj)+2), '{')
	obj.each(func(m rawMember) bool {
		if !bytes.Equal(m.key, drop) {
			out = appendMember(out, m)
		}
		return true
	})
	return append(out, '}')
}

// Merge returns a new object with the members of obj, replaced or extended by those of patch.
// It does not merge nested objects. This is Kinto's PATCH with application/json, where null is
// an ordinary value. Existing keys keep their place, and new ones follow. A value that is not
// an object counts as {}.
func Merge(obj, patch Value) Value {
	changes := collect(patch)
	out := append(make([]byte, 0, len(obj)+len(patch)+2), '{')
	obj.each(func(m rawMember) bool {
		if i := changes.find(m.key); i >= 0 {
			m.val = changes.members[i].val
			changes.used[i] = true
		}
		out = appendMember(out, m)
		return true
	})
	for i, m := range changes.members {
		if !changes.used[i] {
			out = appendMember(out, m)
		}
	}
	return append(out, '}')
}

// memberSet finds the members of a patch by key: one by one if they are few, otherwise with a
// map, so that merging takes linear time.
type memberSet struct {
	members []rawMember
	used    []bool
	index   map[string]int
}

func collect(v Value) memberSet {
	var s memberSet
	v.each(func(m rawMember) bool { s.members = append(s.members, m); return true })
	s.used = make([]bool, len(s.members))
	if len(s.members) > smallObject {
		s.index = make(map[string]int, len(s.members))
		for i, m := range s.members {
			s.index[string(m.key)] = i
		}
	}
	return s
}

func (s *memberSet) find(key []byte) int {
	if s.index != nil {
		if i, ok := s.index[string(key)]; ok {
			return i
		}
		return -1
	}
	for i := range s.members {
		if bytes.Equal(s.members[i].key, key) {
			return i
		}
	}
	return -1
}

// appendMember appends a member to an unfinished object, which ends with { or with a member.
func appendMember(out []byte, m rawMember) []byte {
	if out[len(out)-1] != '{' {
		out = append(out, ',')
	}
	out = append(append(out, m.key...), ':')
	return append(out, m.val...)
}

// Splice appends obj to dst, with id and last_modified (in ms) added at its end, like Kinto's
// PostgreSQL backend. It copies the bytes of obj unchanged. obj must be an object that has
// neither of the two members.
func Splice(dst []byte, id string, lastModified int64, obj Value) []byte {
	if len(obj) > 2 {
		dst = append(append(dst, obj[:len(obj)-1]...), ',')
	} else {
		dst = append(dst, '{')
	}
	dst = append(dst, `"id":`...)
	dst = AppendString(dst, id)
	dst = append(dst, `,"last_modified":`...)
	dst = strconv.AppendInt(dst, lastModified, 10)
	return append(dst, '}')
}
