package sheet

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"quinto/internal/canon"
)

// maxReferences bounds the references that are followed for one part of a schema. More are a loop.
const maxReferences = 30

var (
	head    = regexp.MustCompile(`(?s)^[ \t]*(.*?)(?::(string|json))?[ \t]*$`)
	dotted  = regexp.MustCompile(`^[\pL_][\pL\pM\pN_-]*(\.[\pL_][\pL\pM\pN_-]*)+$`)
	pointer = strings.NewReplacer("~1", "/", "~0", "~")
)

// headOf returns the name and the type in the head of a column, such as "zip:string".
func headOf(column string) (name, kind string) {
	found := head.FindStringSubmatch(unescaped(column))
	if found[2] != "" {
		return unguarded(found[1]), found[2]
	}
	return found[1], ""
}

func textAt(v canon.Value, key string) string {
	member, _ := v.Get(key)
	text, _ := member.String()
	return text
}

// resolve returns a part of a schema with its references resolved and allOf merged.
func resolve(part, root canon.Value) canon.Value {
	whole, left := canon.Value("{}"), maxReferences
	var add func(canon.Value) bool
	add = func(one canon.Value) bool {
		if ref := textAt(one, "$ref"); strings.HasPrefix(ref, "#") && left > 0 {
			left--
			target := root
			for _, name := range strings.Split(ref, "/")[1:] {
				target, _ = target.Get(pointer.Replace(name))
			}
			add(target)
		}
		if all, ok := one.Get("allOf"); ok {
			all.Elements(add)
		}
		if isObject(one) {
			whole = joined(whole, one)
		}
		return true
	}
	add(part)
	return whole
}

// schemaAt returns the schema of the member at a path.
func schemaAt(schema canon.Value, path ...string) canon.Value {
	part := resolve(schema, schema)
	for _, name := range path {
		inner, _ := part.GetPath("properties", name)
		part = resolve(inner, schema)
	}
	return part
}

// mainType returns the type that a schema requires besides null; "" if there are several or none.
func mainType(schema canon.Value) string {
	if one := textAt(schema, "type"); one != "" && one != "null" {
		return one
	}
	var types []string
	listed, _ := schema.Get("type")
	_ = json.Unmarshal(listed, &types) // there may be none
	types = slices.DeleteFunc(types, func(one string) bool { return one == "null" })
	_, properties := schema.Get("properties")
	_, items := schema.Get("items")
	switch {
	case len(types) == 1:
		return types[0]
	case len(types) == 0 && properties:
		return "object"
	case len(types) == 0 && items:
		return "array"
	}
	return ""
}

// onlyTexts reports whether the choices in enum or anyOf are all texts or null.
func onlyTexts(property canon.Value) bool {
	var choices struct {
		Enum  []any
		AnyOf []struct{ Type any }
	}
	_ = json.Unmarshal(property, &choices) // there may be none
	only := len(choices.Enum)+len(choices.AnyOf) > 0
	for _, value := range choices.Enum {
		_, text := value.(string)
		only = only && (text || value == nil)
	}
	for _, one := range choices.AnyOf {
		only = only && (one.Type == "string" || one.Type == "null")
	}
	return only
}

// declared returns how the schema wants the cells for a path to be read.
func declared(schema canon.Value, path []string, mark string) reading {
	property := schemaAt(schema, path...)
	items, _ := property.Get("items")
	kind := mainType(property)
	if kind == "" && onlyTexts(property) {
		kind = "string"
	}
	return reading{kind: kind, items: mainType(resolve(items, schema)), mark: mark}
}

// matchFields returns the field of each column: the one with its name or title, or a new one.
func matchFields(columns []string, schema canon.Value) []string {
	known, titles := []string{"id"}, map[string]string{}
	properties, _ := schemaAt(schema).Get("properties")
	properties.Each(func(name string, property canon.Value) bool {
		known, titles[name] = append(known, name), textAt(property, "title")
		return true
	})
	names := make([]string, len(columns))
	for i, column := range columns {
		name, _ := headOf(column)
		names[i] = cmp.Or(name, fmt.Sprintf("column_%d", i+1))
	}
	fields := slices.Clone(names)
	for i, name := range names {
		found := slices.IndexFunc(known, func(field string) bool {
			return (strings.EqualFold(field, name) || strings.EqualFold(titles[field], name)) && !slices.Contains(names, field)
		})
		if found >= 0 && !slices.Contains(known, name) {
			fields[i] = known[found]
		}
	}
	return fields
}

// pathOf returns where a field goes: address.city nests, No. and "example.com" do not.
func pathOf(field string, fields []string, schema canon.Value) []string {
	var name string
	if strings.HasPrefix(field, `"`) && json.Unmarshal([]byte(field), &name) == nil {
		return []string{name}
	}
	parts := strings.Split(field, ".")
	_, whole := schemaAt(schema).GetPath("properties", field)
	_, outer := schemaAt(schema, parts[0]).Get("properties")
	covered := slices.ContainsFunc(fields, func(other string) bool { return strings.HasPrefix(field, other+".") })
	if !whole && !covered && (outer || dotted.MatchString(field)) {
		return parts
	}
	return []string{field}
}

func isObject(v canon.Value) bool { return len(v) > 0 && v[0] == '{' }

// joined puts the members of one object into another, at any depth. Unlike in a merge patch, null is
// a value.
func joined(old, data canon.Value) canon.Value {
	data.Each(func(name string, v canon.Value) bool {
		if before, _ := old.Get(name); isObject(before) && isObject(v) {
			v = joined(before, v)
		}
		old = canon.Set(old, name, v)
		return true
	})
	return old
}

// placed puts a value where there is none yet. It returns nil if there is one.
func placed(data canon.Value, path []string, v canon.Value) canon.Value {
	inner, there := data.Get(path[0])
	if !there {
		inner = canon.Value("{}")
	}
	if there && (len(path) == 1 || !isObject(inner)) {
		return nil
	}
	if len(path) > 1 {
		if v = placed(inner, path[1:], v); v == nil {
			return nil
		}
	}
	return canon.Set(data, path[0], v)
}
