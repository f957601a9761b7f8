// Package fieldpath reads the names of fields, in the same way for filters, orders, groups and
// indexes. Each key that an object can have has such a name.
//
// A name is written as it is, or as a JSON string. Its dots lead into objects, and where that finds
// nothing, keys with dots count (canon.Value.Nested). In a JSON string, \u002e is a dot that only
// belongs to a key. It tells the two fields of {"a.b": 1, "a": {"b": 2}} apart.
//
// The API of this package is not stable.
package fieldpath

import (
	"encoding/json"
	"strings"

	"quinto/fsm/canon"
)

// Path is a field of an object.
type Path struct {
	// Name is the same for all ways to write the field, and Parse reads it. It only has quotes if
	// it needs them.
	Name string
	// Steps are the keys that lead to the field.
	Steps []string

	exact bool // a step has a dot, so no other dot can belong to a key
}

// Parse reads a name. ok is false if it is empty, or begins with a quote and is no JSON string.
func Parse(name string) (p Path, ok bool) {
	inner, quoted := strings.CutPrefix(name, `"`)
	if !quoted {
		return Path{Name: name, Steps: strings.Split(name, ".")}, name != ""
	}
	if inner, ok = strings.CutSuffix(inner, `"`); !ok {
		return Path{}, false
	}
	p.Steps = strings.Split(inner, ".")
	written := make([]string, len(p.Steps))
	for i, step := range p.Steps {
		if json.Unmarshal([]byte(`"`+step+`"`), &p.Steps[i]) != nil {
			return Path{}, false
		}
		text := canon.AppendString(nil, p.Steps[i])
		written[i] = strings.ReplaceAll(string(text[1:len(text)-1]), ".", `\u002e`)
		p.exact = p.exact || strings.Contains(p.Steps[i], ".")
	}
	if p.Name = p.Plain(); p.exact || p.Name == "" || p.Name[0] == '"' {
		p.Name = `"` + strings.Join(written, ".") + `"`
	}
	return p, true
}

// Of returns the field with a Name that Parse has made.
func Of(name string) Path {
	p, _ := Parse(name)
	return p
}

// Plain returns the name without quotes and escapes.
func (p Path) Plain() string { return strings.Join(p.Steps, ".") }

// In returns the value of the field in an object; nil: it is missing.
func (p Path) In(data canon.Value) canon.Value {
	if !p.exact {
		return data.Nested(p.Steps)
	}
	found, _ := data.GetPath(p.Steps...)
	return found
}
