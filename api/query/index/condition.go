package index

import (
	"bytes"
	"slices"
	"sort"

	"quinto/api/query"
	"quinto/fsm/canon"
)

// span is the encodings, or the keys, of [from, to).
type span struct {
	from, to []byte
	single   bool // they are those of one value, or of one tuple
}

func spanOf(prefix []byte) span { return span{prefix, after(prefix), true} }

var allValues = []span{{from: belowValues, to: aboveValues}}

// condition is what the filters allow in one field.
type condition struct {
	field   string
	element bool   // it is about some element of an array
	spans   []span // in order, and apart from each other
	wide    bool   // the spans also have values that do not match
}

// conditionsOf returns what an index of values can test of some filters. whole says that the
// conditions say exactly what the filters do.
func conditionsOf(filters []query.Filter) (all []*condition, whole bool) {
	whole = true
	for i := range filters {
		found := translate(&filters[i])
		whole = whole && found != nil
		for _, c := range found {
			whole = whole && !c.wide
			same := slices.IndexFunc(all, func(d *condition) bool { return d.field == c.field && !d.element && !c.element })
			if same < 0 {
				all = append(all, c)
			} else {
				all[same].spans = overlap(all[same].spans, c.spans)
			}
		}
	}
	return all, whole
}

// translate returns conditions that each match of f meets.
func translate(f *query.Filter) []*condition {
	c := &condition{field: f.Field}
	switch f.Op {
	case query.OpEq:
		c.oneOf(f.Value)
	case query.OpIn:
		c.oneOf(f.List...)
	case query.OpNot:
		c.noneOf(f.Value)
	case query.OpExclude:
		c.noneOf(f.List...)
	case query.OpHas:
		if missing := canon.Value(nil); canon.Falsy(f.Value) {
			c.oneOf(missing)
		} else {
			c.noneOf(missing)
		}
	case query.OpMin, query.OpGt, query.OpMax, query.OpLt:
		c.compare(f.Op, encode(f.Value))
	case query.OpContainsAny:
		c.hasOneOf(f.List...)
	case query.OpContains:
		return containsAll(f)
	default:
		return nil
	}
	return []*condition{c}
}

func (c *condition) oneOf(sorted ...canon.Value) {
	for _, v := range sorted {
		e := encode(v)
		c.spans, c.wide = append(c.spans, spanOf(e)), c.wide || isCut(e)
	}
	c.spans = slices.CompactFunc(c.spans, func(a, b span) bool { return bytes.Equal(a.from, b.from) })
}

func (c *condition) noneOf(sorted ...canon.Value) {
	c.oneOf(sorted...)
	var between []span
	from := belowValues
	for _, s := range c.spans {
		if !isCut(s.from) { // other values have the same bytes
			between, from = append(between, span{from: from, to: s.from}), s.to
		}
	}
	c.spans = overlap(append(between, span{from: from, to: aboveValues}), allValues)
}

func (c *condition) hasOneOf(sorted ...canon.Value) {
	c.oneOf(sorted...)
	c.element, c.spans = true, append(c.spans, spanOf(tooMany))
}

func (c *condition) compare(op query.Op, e []byte) {
	s := allValues[0]
	switch c.wide = isCut(e); {
	case op == query.OpMin, op == query.OpGt && c.wide:
		s.from = e
	case op == query.OpGt:
		s.from = after(e)
	case op == query.OpMax, c.wide:
		s.to = after(e)
	default:
		s.to = e
	}
	c.spans = []span{s}
}

// containsAll leaves out arrays and objects, because an element may have more than is asked for.
func containsAll(f *query.Filter) (all []*condition) {
	f.Value.Elements(func(e canon.Value) bool {
		if e.Kind() < canon.Array {
			c := &condition{field: f.Field}
			c.hasOneOf(e)
			all = append(all, c)
		}
		return true
	})
	if all != nil && len(all) < f.Value.Len() {
		all[0].wide = true
	}
	return all
}

// overlap returns what two lists of spans have in common, without empty spans.
func overlap(a, b []span) (both []span) {
	for len(a) > 0 && len(b) > 0 {
		if bytes.Compare(a[0].to, b[0].to) > 0 {
			a, b = b, a
		}
		s := span{a[0].from, a[0].to, a[0].single || b[0].single}
		if bytes.Compare(b[0].from, s.from) > 0 {
			s.from = b[0].from
		}
		if bytes.Compare(s.from, s.to) < 0 {
			both = append(both, s)
		}
		a = a[1:]
	}
	return both
}

// allowed returns the spans of c. A nil condition allows everything.
func (c *condition) allowed() []span {
	if c == nil {
		return allValues
	}
	return c.spans
}

func (c *condition) allows(e []byte) bool {
	if c == nil {
		return true
	}
	i := sort.Search(len(c.spans), func(i int) bool { return bytes.Compare(e, c.spans[i].to) < 0 })
	return i < len(c.spans) && bytes.Compare(c.spans[i].from, e) <= 0
}

// listed reports whether c names its values one by one.
func (c *condition) listed() bool {
	return c != nil && !slices.ContainsFunc(c.spans, func(s span) bool { return !s.single })
}

// access is an index of values with a condition for each of its fields; nil: there is none.
type access struct {
	*index
	on [MaxFields]*condition
}

func accessOf(x *index, all []*condition) *access {
	a := &access{index: x}
	for i, field := range x.Fields {
		if j := slices.IndexFunc(all, func(c *condition) bool { return c.field == field && c.element == (x.Each && i == 0) }); j >= 0 {
			a.on[i] = all[j]
		}
	}
	return a
}

// without returns the conditions that a does not test.
func (a *access) without(all []*condition) []*condition {
	return slices.DeleteFunc(slices.Clone(all), func(c *condition) bool { return slices.Contains(a.on[:], c) })
}

// once reports whether a has exactly one row for each match.
func (a *access) once() bool {
	return !a.isText() && (!a.Each || a.on[0] != nil && len(a.on[0].spans) <= 2) // one element, and tooMany
}

// rank says how well a narrows a query: by the listed fields in front, then by a range after them,
// then by having few fields.
func (a *access) rank() int {
	n := 0
	for n < MaxFields && a.on[n].listed() {
		n++
	}
	rank := 2 * n
	if n < MaxFields && a.on[n] != nil {
		rank++
	}
	return rank*(MaxFields+1) - len(a.Fields)
}

func (a *access) allows(r *row) bool {
	return a.on[0].allows(r.values[0]) && a.on[1].allows(r.values[1]) && a.on[2].allows(r.values[2])
}

// maxSpans bounds the ranges of keys that the lists of several fields are multiplied to.
const maxSpans = query.MaxInValues + 1

// keys returns the ranges of keys in a part that the conditions on the first n fields allow. They
// are single if these fields are all listed, and not too many.
func (a *access) keys(part byte, n int) []span {
	all := []span{spanOf(a.key(part))}
	for i := range n {
		values := a.on[i].allowed()
		if len(all)*len(values) > maxSpans {
			values = []span{{from: values[0].from, to: values[len(values)-1].to}}
		}
		var next []span
		goOn := true
		for _, outer := range all {
			for _, s := range values {
				next = append(next, span{slices.Concat(outer.from, s.from), slices.Concat(outer.from, s.to), s.single && i == n-1})
				goOn = goOn && s.single
			}
		}
		if all = next; !goOn {
			break
		}
	}
	return all
}

func allSingle(spans []span) bool { return (&condition{spans: spans}).listed() }
