package openapi

import (
	"errors"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v4"
)

// object is a JSON object.
type object = map[string]any

// maxDepth bounds the nesting of a file, so that a $ref to itself is an error.
const maxDepth = 100

// load returns a file without any $ref, because Kinto's document has none. No two places of the
// result share a value.
func load(text string) (object, error) {
	var file object
	if err := yaml.Unmarshal([]byte(text), &file); err != nil {
		return nil, err
	}
	return dereference(file)
}

func dereference(file object) (object, error) {
	out, err := inline(file, file, maxDepth)
	whole, _ := out.(object)
	return whole, err
}

// inline returns a copy of node in which each $ref is replaced by that part of the file.
func inline(node any, file object, depth int) (_ any, err error) {
	if depth == 0 {
		return nil, errors.New("a $ref leads to itself")
	}
	switch node := node.(type) {
	case []any:
		out := make([]any, len(node))
		for i, item := range node {
			if out[i], err = inline(item, file, depth-1); err != nil {
				return nil, err
			}
		}
		return out, nil
	case map[any]any: // YAML reads a status without quotes as a number
		named := object{}
		for key, value := range node {
			named[fmt.Sprint(key)] = value
		}
		return inline(named, file, depth)
	case object:
		if ref, ok := node["$ref"].(string); ok {
			target := at(file, strings.Split(strings.TrimPrefix(ref, "#/"), "/")...)
			if target == nil {
				return nil, fmt.Errorf("%s is not in the same file", ref)
			}
			return inline(target, file, depth-1)
		}
		out := object{}
		for key, value := range node {
			if out[key], err = inline(value, file, depth-1); err != nil {
				return nil, err
			}
		}
		return out, nil
	}
	return node, nil
}

// at returns the object that the keys lead to, or nil.
func at(o object, keys ...string) object {
	for _, key := range keys {
		o, _ = o[key].(object)
	}
	return o
}

// list returns the items of an array, and none for any other value.
func list(value any) []any {
	items, _ := value.([]any)
	return items
}
