package sheet

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"quinto/fsm/canon"
)

var (
	head   = regexp.MustCompile(`(?s)^[ \t]*(.*?)(?::(string|json))?[ \t]*$`)
	dotted = regexp.MustCompile(`^[\pL_][\pL\pM\pN_-]*(\.[\pL_][\pL\pM\pN_-]*)+$`)
)

// headOf returns the name and the type in the head of a column, such as "zip:string".
func headOf(column string) (name, kind string) {
	found := head.FindStringSubmatch(unescaped(column))
	if found[2] != "" {
		return unguarded(found[1]), found[2]
	}
	return found[1], ""
}

// matchFields returns the field of each column: the one with its name or title, or a new one.
func matchFields(columns []string, s schema) []string {
	names := make([]string, len(columns))
	for i, column := range columns {
		name, _ := headOf(column)
		names[i] = cmp.Or(name, fmt.Sprintf("column_%d", i+1))
	}
	fields := slices.Clone(names)
	for i, name := range names {
		if name == "id" || s.property(name) != nil {
			continue
		}
		like := s.like[strings.ToLower(name)]
		if found := slices.IndexFunc(like, func(field string) bool { return !slices.Contains(names, field) }); found >= 0 {
			fields[i] = like[found]
		}
	}
	return fields
}

// pathOf returns where a field goes: address.city nests, No. and "example.com" do not.
func pathOf(field string, fields []string, s schema) []string {
	var name string
	if strings.HasPrefix(field, `"`) && json.Unmarshal([]byte(field), &name) == nil {
		return []string{name}
	}
	parts := strings.Split(field, ".")
	covers := func(other string) bool { return strings.HasPrefix(field, other+".") }
	if len(parts) > 1 && s.property(field) == nil && !slices.ContainsFunc(fields, covers) &&
		(dotted.MatchString(field) || s.at(parts[0]).keyword("properties") != nil) {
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
