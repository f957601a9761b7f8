package signer

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"quinto/fsm"
	"quinto/fsm/canon"
)

// payload returns what is signed for records that are sorted by id, and the time of their list. It is the
// canonical JSON of Mozilla's canonicaljson-rs, which is not that of RFC 8785: it is ASCII, and keys are in
// the order of their code points. The error is that of work.
func payload(records []record, at fsm.Timestamp, work *fsm.Work) ([]byte, error) {
	size := 2 * recordOverhead
	for _, r := range records {
		size += len(r.id) + len(r.data) + recordOverhead
	}
	e := encoder{out: append(make([]byte, 0, size), `{"data":[`...), work: work}
	var whole []byte
	for _, r := range records {
		whole = canon.Splice(whole[:0], r.id, int64(r.time), r.data)
		e.value(whole)
		e.out = append(e.out, ',')
	}
	e.end(']')
	return append(strconv.AppendInt(append(e.out, `,"last_modified":"`...), int64(at), 10), `"}`...), work.Spend(0)
}

type encoder struct {
	out     []byte
	work    *fsm.Work
	members []pair // of all objects that are open
	key     []byte
}

type pair struct {
	key   string
	value canon.Value
}

func (e *encoder) value(v canon.Value) {
	if e.work.Spend(len(v)) != nil { // each level reads all that is beneath it
		return
	}
	switch kind := v.Kind(); {
	case kind == canon.Object:
		e.object(v)
	case kind == canon.Array:
		e.out = append(e.out, '[')
		for element := range v.Elements {
			e.value(element)
			e.out = append(e.out, ',')
		}
		e.end(']')
	case kind == canon.String:
		e.string(v)
	case kind == canon.Number && !v.IsInt(): // as Rust writes it: 4.1E1
		f, _ := v.Float()
		digits, exponent, _ := strings.Cut(strconv.FormatFloat(f, 'E', -1, 64), "E")
		n, _ := strconv.ParseInt(exponent, 10, 64)
		e.out = strconv.AppendInt(append(append(e.out, digits...), 'E'), n, 10)
	default:
		e.out = append(e.out, v...)
	}
}

func (e *encoder) object(v canon.Value) {
	first := len(e.members)
	for key, value := range v.Each {
		e.members = append(e.members, pair{key, value})
	}
	own := e.members[first:]
	slices.SortFunc(own, func(a, b pair) int { return strings.Compare(a.key, b.key) })
	e.out = append(e.out, '{')
	for _, m := range own {
		e.key = canon.AppendString(e.key[:0], m.key)
		e.string(e.key)
		e.out = append(e.out, ':')
		e.value(m.value)
		e.out = append(e.out, ',')
	}
	e.end('}')
	e.members = e.members[:first]
}

// end closes an object or an array, in place of its last comma.
func (e *encoder) end(bracket byte) { e.out = append(bytes.TrimSuffix(e.out, []byte(",")), bracket) }

// string appends a stored string. That is ASCII already, but has capitals in its escapes, and a plain DEL.
func (e *encoder) string(v []byte) {
	const del, lowerCase = 0x7f, 0x20
	if bytes.IndexByte(v, '\\') < 0 && bytes.IndexByte(v, del) < 0 {
		e.out = append(e.out, v...)
		return
	}
	for i := 0; i < len(v); i++ {
		switch {
		case v[i] == del:
			e.out = append(e.out, `\u007f`...)
		case v[i] != '\\':
			e.out = append(e.out, v[i])
		case v[i+1] == 'u':
			e.out = append(e.out, '\\', 'u', v[i+2]|lowerCase, v[i+3]|lowerCase, v[i+4]|lowerCase, v[i+5]|lowerCase)
			i += 5
		default:
			e.out = append(e.out, v[i], v[i+1])
			i++
		}
	}
}
