package sheet

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"quinto/fsm/canon"
)

// maxParts bounds the schemas that are read for one value. Whoever may write a collection chooses them.
const maxParts = 100

var pointer = strings.NewReplacer("~1", "/", "~0", "~")

// shape is what a schema says about one value.
type shape struct {
	root  any
	parts []map[string]any // all that apply, by $ref and allOf; later ones count more
}

// of returns the shape that these parts of the same schema give.
func (s shape) of(parts ...any) shape {
	found, left := shape{root: s.root}, maxParts
	var add func(any)
	add = func(one any) {
		part, ok := one.(map[string]any)
		if left--; !ok || left < 0 {
			return
		}
		if ref, _ := part["$ref"].(string); strings.HasPrefix(ref, "#") {
			target := s.root
			for _, name := range strings.Split(ref, "/")[1:] {
				target = member(target, pointer.Replace(name))
			}
			add(target)
		}
		all, _ := part["allOf"].([]any)
		for _, inner := range all[:min(len(all), maxParts)] {
			add(inner)
		}
		found.parts = append(found.parts, part)
	}
	for _, one := range parts {
		add(one)
	}
	return found
}

func member(v any, name string) any {
	members, _ := v.(map[string]any)
	return members[name]
}

// keyword returns nil if no part has it.
func (s shape) keyword(name string) any {
	for _, part := range slices.Backward(s.parts) {
		if v, ok := part[name]; ok {
			return v
		}
	}
	return nil
}

// property returns the schemas that the parts have for a member.
func (s shape) property(name string) (all []any) {
	for _, part := range s.parts {
		if one := member(part["properties"], name); one != nil {
			all = append(all, one)
		}
	}
	return all
}

// at returns the shape of the member at a path.
func (s shape) at(path ...string) shape {
	for _, name := range path {
		s = s.of(s.property(name)...)
	}
	return s
}

// mainType returns the type that is required besides null; "" if there are several or none.
func (s shape) mainType() string {
	listed, ok := s.keyword("type").([]any)
	if !ok {
		listed = []any{s.keyword("type")}
	}
	var types []string
	for _, one := range listed {
		if name, _ := one.(string); name != "" && name != "null" {
			types = append(types, name)
		}
	}
	switch {
	case len(types) == 1:
		return types[0]
	case len(types) == 0 && s.keyword("properties") != nil:
		return "object"
	case len(types) == 0 && s.keyword("items") != nil:
		return "array"
	}
	return ""
}

// onlyTexts reports whether the choices in enum or anyOf are all texts or null.
func (s shape) onlyTexts() bool {
	values, _ := s.keyword("enum").([]any)
	options, _ := s.keyword("anyOf").([]any)
	only := len(values)+len(options) > 0
	for _, value := range values {
		_, text := value.(string)
		only = only && (text || value == nil)
	}
	for _, one := range options {
		only = only && (member(one, "type") == "string" || member(one, "type") == "null")
	}
	return only
}

// reading returns how the cells for this value are to be read.
func (s shape) reading(mark string) reading {
	kind := s.mainType()
	if kind == "" && s.onlyTexts() {
		kind = "string"
	}
	return reading{kind: kind, items: s.of(s.keyword("items")).mainType(), mark: mark}
}

// schema is that of the records, read once for all columns.
type schema struct {
	shape
	like map[string][]string // fields by their names and titles, in small letters
}

// readSchema takes nil for no schema.
func readSchema(text canon.Value) schema {
	var root any
	_ = json.Unmarshal(text, &root) // there may be none
	s := schema{shape{root: root}.of(root), map[string][]string{"id": {"id"}}}
	all := map[string]any{}
	for _, part := range s.parts {
		properties, _ := part["properties"].(map[string]any)
		maps.Copy(all, properties)
	}
	for _, field := range slices.Sorted(maps.Keys(all)) {
		title, _ := member(all[field], "title").(string)
		for _, name := range []string{strings.ToLower(field), strings.ToLower(title)} {
			s.like[name] = append(s.like[name], field)
		}
	}
	return s
}
