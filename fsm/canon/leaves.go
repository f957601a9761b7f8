package canon

import (
	"strconv"
	"strings"
)

// Leaves calls fn for each string, number and literal in v, at any depth, in order, until fn
// returns false. It reads v once, however deep it is. at is only valid during the call.
func (v Value) Leaves(fn func(at Place, leaf Value) bool) {
	var at Place
	for i := 0; i < len(v); {
		switch v[i] {
		case '{':
			at = append(at, step{})
			i++
			continue
		case '[':
			at = append(at, step{element: true})
			i++
			continue
		case '}', ']':
			at = at[:max(0, len(at)-1)]
			i++
			continue
		case ',':
			if len(at) > 0 {
				at[len(at)-1].index++
			}
			i++
			continue
		}
		end := max(skip(v, i), i+1)
		if end < len(v) && v[end] == ':' {
			if len(at) > 0 {
				at[len(at)-1].key = v[i:end]
			}
			end++
		} else if !fn(at, v[i:end:end]) {
			return
		}
		i = end
	}
}

// Place says where a leaf is: the keys and indexes that lead to it, the outermost first.
type Place []step

type step struct {
	key     []byte // with its quotes
	index   int    // of an element
	element bool
}

// Path returns the keys and indexes with dots between them, as filters write them. It ends after
// about most bytes.
func (p Place) Path(most int) string {
	var b strings.Builder
	for i := range p {
		if b.Len() > most {
			b.WriteString("…")
			break
		}
		if i > 0 {
			b.WriteByte('.')
		}
		if p[i].element {
			b.WriteString(strconv.Itoa(p[i].index))
			continue
		}
		key := unquote(p[i].key)
		if len(key) > most {
			key = strings.ToValidUTF8(key[:most], "") + "…"
		}
		b.WriteString(key)
	}
	return b.String()
}
