package protocol

import (
	"slices"
	"strconv"

	"quinto/fsm/canon"
	"quinto/plugins"
)

// This file checks JSON values as Kinto checks bodies. The descriptions of problems are Kinto's.

// maxUnknown bounds the bytes of unknown keys that a description repeats.
const maxUnknown = 4 << 10

const (
	// Required describes a member that is missing.
	Required = "Required"
	// NoMatch describes a string that does not match the pattern of its member.
	NoMatch = "String does not match expected pattern"
)

// NotMapping describes a value that should be an object.
func NotMapping(v canon.Value) string {
	return `"` + canon.PythonStr(v) + `" is not a mapping type: Does not implement dict-like functionality.`
}

// NotIterable describes a value that should be an array.
func NotIterable(v canon.Value) string { return `"` + canon.PythonStr(v) + `" is not iterable` }

// UnknownKeys describes the members of an object whose keys are not among known; "": there are
// none.
func UnknownKeys(v canon.Value, known ...string) string {
	var unknown canon.ObjectBuilder
	v.Each(func(key string, val canon.Value) bool {
		if !slices.Contains(known, key) && unknown.Len() < maxUnknown {
			unknown.Add(key, val)
		}
		return true
	})
	if unknown.Len() == 0 {
		return ""
	}
	return `Unrecognized keys in mapping: "` + canon.Python(unknown.Value()) + `"`
}

// TextMember returns the member key of v as a text. problem describes what is wrong with it;
// "": nothing.
func TextMember(v canon.Value, key string, required bool) (text, problem string) {
	value, _ := v.Get(key)
	return textOf(value, key, required)
}

// textOf is TextMember for the value of the member; nil: it is missing.
func textOf(value canon.Value, key string, required bool) (text, problem string) {
	if value == nil || canon.Falsy(value) {
		if required {
			problem = Required
		}
		return "", problem
	}
	text, ok := value.String()
	if !ok {
		problem = notString(value, key)
	}
	return text, problem
}

func notString(v canon.Value, name string) string {
	return canon.Python(v) + " is not a string: {'" + name + "': ''}"
}

// TextArray reads an array of strings that are not empty. check describes what is wrong with one of
// them; "": nothing. The names of field errors begin with name.
func TextArray(name string, v canon.Value, check func(string) string) (texts []string, fieldErrors []plugins.FieldError) {
	if v.Kind() != canon.Array {
		return nil, []plugins.FieldError{{Name: name, Description: NotIterable(v)}}
	}
	i := 0
	v.Elements(func(e canon.Value) bool {
		s, ok := e.String()
		var problem string
		switch {
		case canon.Falsy(e):
			problem = Required
		case !ok:
			problem = notString(e, "")
		default:
			problem = check(s)
			texts = append(texts, s)
		}
		if problem != "" {
			fieldErrors = append(fieldErrors, plugins.FieldError{Name: name + "." + strconv.Itoa(i), Description: problem})
		}
		i++
		return true
	})
	return texts, fieldErrors
}
