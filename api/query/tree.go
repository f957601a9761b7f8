package query

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"quinto/fsm/canon"
)

// Filters that hold filters. Their names do not begin with "_": a server that does not know them
// takes them for fields, and finds nothing. It would ignore "_any", and DELETE everything.
const (
	wordAny  = "any"
	wordAll  = "all"
	wordNone = "none"
)

func isWord(name string) bool { return name == wordAny || name == wordAll || name == wordNone }

// holdsFilters reports whether the value of any, all or none begins as an array of objects does.
// Other values are compared with the field of that name, as in Kinto.
func holdsFilters(value string) bool {
	rest, ok := strings.CutPrefix(strings.TrimSpace(value), "[")
	return ok && strings.HasPrefix(strings.TrimSpace(rest), "{")
}

// tokens counts the tokens of a JSON text.
func tokens(text string) (n int) {
	d := json.NewDecoder(strings.NewReader(text))
	for d.UseNumber(); ; n++ {
		if _, err := d.Token(); err != nil {
			return n
		}
	}
}

// tree reads any, all or none, and appends the result to filters. level is 1 in the query string.
func (p *parse) tree(filters []Filter, word string, value canon.Value, level int) ([]Filter, error) {
	if level > MaxLevels {
		return nil, refuse(word, fmt.Sprintf("More than %d levels of filters", MaxLevels))
	}
	if value.Kind() != canon.Array {
		return nil, refuse(word, "Invalid JSON")
	}
	if word == wordNone {
		p.negated++
		defer func() { p.negated-- }()
	}
	var branches [][]Filter
	for object := range value.Elements {
		at := fmt.Sprintf("%s[%d]", word, len(branches))
		// JSON.stringify makes {} of {owner: undefined}, which must not match everything.
		if object.Kind() != canon.Object || object.Len() == 0 {
			return nil, refuse(at, "Should be an object with at least one filter")
		}
		var branch []Filter
		for name, v := range object.Each {
			var err error
			if branch, err = p.member(branch, name, v, level); err != nil {
				return nil, within(at, err)
			}
		}
		branches = append(branches, branch)
	}
	switch word {
	case wordAny:
		return append(filters, Filter{Op: OpAny, Branches: branches, name: word}), nil
	case wordNone:
		return append(filters, Filter{Op: OpNone, Branches: branches, name: word}), nil
	}
	return append(filters, slices.Concat(branches...)...), nil
}

// member reads one member of an object in a tree, and appends it to filters.
func (p *parse) member(filters []Filter, name string, value canon.Value, level int) ([]Filter, error) {
	if isWord(name) && holdsFilters(string(value)) {
		return p.tree(filters, name, value, level+1)
	}
	err := cmp.Or(p.count(), p.checkMeaning(name))
	switch {
	case err != nil:
	case strings.HasPrefix(name, "_"):
		err = refuse(name, "Only filters are allowed here")
	case isWord(name) && (value.Kind() == canon.Array || value.Kind() == canon.Object):
		// As a field it would match nothing, and "none" around it would DELETE everything.
		err = refuse(name, "Should be an array of objects, with at least one")
	case name == wordSearch && p.SearchFields == nil:
		err = errNoTextIndex()
	case p.searches(name):
		if text, ok := value.String(); ok {
			return p.search(filters, name, text)
		}
		err = refuse(name, "Should be a string")
	case strings.HasPrefix(name, "contains_"):
		value, err = p.value(&param{name: name, values: []string{string(value)}})
	case strings.HasPrefix(name, "in_"), strings.HasPrefix(name, "exclude_"):
		if value.Kind() != canon.Array || value.Len() > MaxInValues {
			err = refuse(name, fmt.Sprintf("Should be an array of at most %d values", MaxInValues))
		}
	}
	if err != nil {
		return nil, err
	}
	return p.filter(filters, name, value, level)
}

// within puts the place of an object before the name in an error.
func within(at string, err error) error {
	var bad *Error
	if errors.As(err, &bad) && !bad.Details[0].NoName {
		bad.Details[0].Name = at + "." + bad.Details[0].Name
	}
	return err
}

// Filters returns the filters, all of which must hold. Those in "all" are among them. Bounds of
// last_modified in the query string are not: see SinceBound. The caller must not change them.
func (q *Query) Filters() []Filter { return q.filters }

// anywhere reports whether is returns true for a filter at any level.
func anywhere(filters []Filter, is func(*Filter) bool) bool {
	for i := range filters {
		if f := &filters[i]; is(f) || slices.ContainsFunc(f.Branches, func(b []Filter) bool { return anywhere(b, is) }) {
			return true
		}
	}
	return false
}

// onData reports whether f looks at the data alone, and neither at the id nor at the time.
func (f *Filter) onData() bool {
	return !anywhere([]Filter{*f}, func(f *Filter) bool { return f.Field == fieldID || f.Field == fieldModified })
}

// MatchesTombstones is IncludesTombstones, but false if a filter rules out all tombstones.
func (q *Query) MatchesTombstones() bool {
	return q.tombstones && !slices.ContainsFunc(q.filters, func(f Filter) bool {
		return f.onData() && !q.holds(&f, &Object{Deleted: true})
	})
}

// Needle returns bytes that the data of each match contains; nil: none are known. A string has only
// one canonical form, and looking for it is much faster than finding a field.
func (q *Query) Needle() (needle []byte) {
	for i := range q.filters {
		f := &q.filters[i]
		if f.Op == OpEq && f.Value.Kind() == canon.String && f.onData() && len(f.Value) > len(needle) {
			needle = f.Value
		}
	}
	return bytes.TrimPrefix(needle, []byte{'"'}) // a search is slow if its first byte is everywhere
}

// maxShapeBytes is where Shape is cut.
const maxShapeBytes = 200

// Shape returns the query without its values, such as "min_price&status&_sort=-price". It shows
// what an index needs, and nothing that a user has searched for.
func (q *Query) Shape() string {
	parts := shapes(q.filters)
	if s := &q.Sort[0]; q.Group != nil {
		parts = append(parts, "_group="+strings.Join(q.Group.Fields, ","))
	} else if s.Field != fieldModified && s.Desc {
		parts = append(parts, "_sort=-"+s.Field)
	} else if s.Field != fieldModified {
		parts = append(parts, "_sort="+s.Field)
	}
	shape := strings.Join(parts, "&")
	if len(shape) > maxShapeBytes {
		return strings.ToValidUTF8(shape[:maxShapeBytes], "") + "…"
	}
	return shape
}

func shapes(filters []Filter) (names []string) {
	for i := range filters {
		name := filters[i].name
		var branches []string
		for _, b := range filters[i].Branches {
			branches = append(branches, strings.Join(shapes(b), "&"))
		}
		if branches != nil {
			name += "(" + strings.Join(slices.Compact(branches), "|") + ")"
		}
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}
