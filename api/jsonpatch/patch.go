// Package jsonpatch changes JSON documents by JSON Patch (RFC 6902) and by JSON Merge Patch (RFC
// 7396). Errors are in the words of Kinto and of the Python libraries that it uses, jsonpatch and
// jsonpointer. Its API is not stable.
package jsonpatch

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"quinto/api/protocol"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// MaxOperations bounds the operations of a patch.
const MaxOperations = 100

// Error says why an operation failed.
type Error string

// Error implements error.
func (e Error) Error() string { return string(e) }

// SizeError says that the document has grown beyond the limit.
type SizeError struct {
	Bytes     int // of the document
	Operation int // after which it is too large, from 0
}

// Error implements error.
func (e *SizeError) Error() string {
	return fmt.Sprintf("Document of %d bytes after operation %d", e.Bytes, e.Operation)
}

// Patch is a JSON Patch.
type Patch []operation

type operation struct {
	op       string
	path     pointer
	from     string      // "" if absent
	value    canon.Value // Missing if absent
	pathFail error       // why path cannot be read; reported before anything is applied
}

var operators = []string{"test", "add", "remove", "replace", "move", "copy"}

// Parse reads a patch. The field errors are Kinto's (JsonPatchBodySchema).
func Parse(v canon.Value) (patch Patch, fieldErrors []plugins.FieldError) {
	add := func(name, description string) {
		fieldErrors = append(fieldErrors, plugins.FieldError{Name: name, Description: description})
	}
	if v.Kind() != canon.Array {
		add("", protocol.NotIterable(v))
	} else if v.Len() > MaxOperations {
		add("", fmt.Sprintf("Number of operations is limited to %d", MaxOperations))
	}
	v.Elements(func(e canon.Value) bool {
		if len(patch) == MaxOperations {
			return false
		}
		patch = append(patch, parseOperation(strconv.Itoa(len(patch)), e, add))
		return true
	})
	return patch, fieldErrors
}

func parseOperation(at string, v canon.Value, add func(name, description string)) (o operation) {
	if v.Kind() != canon.Object {
		add(at, protocol.NotMapping(v))
		return o
	}
	if unknown := protocol.UnknownKeys(v, "op", "path", "from", "value"); unknown != "" {
		add(at, unknown)
		return o
	}
	text := func(name string, required bool) string {
		s, problem := protocol.TextMember(v, name, required)
		if problem == "" && name != "op" && s != "" && s[0] != '/' {
			problem = protocol.NoMatch
		}
		if problem != "" {
			add(at+"."+name, problem)
			return ""
		}
		return s
	}
	if o.op = text("op", true); o.op != "" && !slices.Contains(operators, o.op) {
		add(at+".op", `"`+o.op+`" is not one of `+strings.Join(operators, ", "))
	}
	path := text("path", true)
	o.from = text("from", false)
	o.value, _ = v.Get("value")
	if path == "" {
		return o
	}
	o.path, o.pathFail = parsePointer(path)
	if o.pathFail == nil && len(o.path) > 2 && o.path[0] == "permissions" && slices.Contains([]string{"read", "write", "record:write"}, o.path[1]) {
		o.value = canon.AppendString(nil, o.path[len(o.path)-1]) // a principal is its own value
	}
	return o
}

// Apply applies the patch to a document and returns the new one. An operation can double the size
// of the document, so the size is checked after each: limit is the most bytes; 0: no limit. spend
// is told how many bytes each operation is about to look at, and can end the work with an error.
//
// The error is an Error, a *SizeError, or that of spend.
func (patch Patch) Apply(doc canon.Value, limit int, spend func(bytes int) error) (canon.Value, error) {
	for i := range patch {
		if err := patch[i].pathFail; err != nil {
			return nil, err
		}
	}
	for i := range patch {
		err := spend(len(doc) * (4 + len(patch[i].path)))
		if err != nil {
			return nil, err
		}
		if doc, err = patch[i].apply(doc); err != nil {
			return nil, err
		}
		if limit > 0 && len(doc) > limit {
			return nil, &SizeError{len(doc), i}
		}
	}
	return doc, nil
}

const errNoValue = Error("The operation does not contain a 'value' member")

func (o *operation) apply(doc canon.Value) (canon.Value, error) {
	switch o.op {
	case "test":
		return doc, o.test(doc)
	case "remove":
		return removeAt(doc, o.path)
	case "move", "copy":
		return o.transfer(doc)
	}
	if o.value == nil {
		return nil, errNoValue
	}
	if o.op == "add" {
		return addAt(doc, o.path, o.value)
	}
	return o.path.edit(doc, func(in canon.Value, last string) (canon.Value, error) {
		_, ok := find(in, last)
		switch {
		case ok:
			return replace(in, last, o.value), nil
		case in.Kind() == canon.Object:
			return nil, Error("can't replace a non-existent object '" + last + "'")
		case last == "-":
			return nil, Error("'path' with '-' can't be applied to 'replace' operation")
		}
		return nil, Error("can't replace outside of list")
	})
}

func (o *operation) test(doc canon.Value) error {
	at := doc
	for i, name := range o.path {
		var err error
		if i == len(o.path)-1 && name == "-" && at.Kind() == canon.Array {
			return o.unequal("EndOfList("+canon.Python(at)+")", "<class 'jsonpointer.EndOfList'>")
		}
		if at, err = step(at, name); err != nil {
			return err
		}
	}
	if o.value == nil {
		return errNoValue
	}
	if !canon.Equal(at, o.value) {
		return o.unequal(canon.PythonStr(at), canon.PythonType(at))
	}
	return nil
}

func (o *operation) unequal(found, kind string) error {
	return Error(fmt.Sprintf("%s (%s) is not equal to tested value %s (%s)", found, kind, canon.PythonStr(o.value), canon.PythonType(o.value)))
}

func addAt(doc canon.Value, path pointer, val canon.Value) (canon.Value, error) {
	return path.edit(doc, func(in canon.Value, last string) (canon.Value, error) {
		if in.Kind() == canon.Object {
			return canon.Set(in, last, val), nil
		}
		n := in.Len()
		if last == "-" {
			last = strconv.Itoa(n)
		}
		if index(last) > n {
			return nil, Error("can't insert outside of list")
		}
		return splice(in, index(last), val, false), nil
	})
}

func removeAt(doc canon.Value, path pointer) (canon.Value, error) {
	return path.edit(doc, func(in canon.Value, last string) (canon.Value, error) {
		if in.Kind() == canon.Array && last == "-" {
			return nil, Error("invalid array index '-'")
		}
		if _, ok := find(in, last); !ok {
			return nil, Error("can't remove a non-existent object '" + last + "'")
		}
		return remove(in, last), nil
	})
}

// transfer does move and copy.
func (o *operation) transfer(doc canon.Value) (canon.Value, error) {
	if o.from == "" {
		return nil, Error("The operation does not contain a 'from' member")
	}
	from, err := parsePointer(o.from)
	if err != nil {
		return nil, err
	}
	if o.op == "move" && o.path.below(from) {
		return nil, Error("Cannot move values into their own children")
	}
	var val canon.Value
	_, err = from.edit(doc, func(in canon.Value, last string) (canon.Value, error) {
		var ok bool
		if val, ok = find(in, last); ok {
			return in, nil
		}
		switch {
		case in.Kind() == canon.Object:
			return nil, Error(canon.Python(canon.AppendString(nil, last)))
		case last == "-":
			return nil, Error("invalid array index '-'")
		}
		return nil, Error("list index out of range")
	})
	if err != nil || o.op == "move" && slices.Equal(o.path, from) {
		return doc, err
	}
	if o.op == "move" {
		if doc, err = removeAt(doc, from); err != nil {
			return nil, err
		}
	}
	return addAt(doc, o.path, val)
}
