package jsonpatch

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"quinto/fsm/canon"
)

// pointer is a JSON Pointer (RFC 6901): its steps, unescaped.
type pointer []string

var (
	badEscape    = regexp.MustCompile(`~[^01]|~$`)
	arrayIndex   = regexp.MustCompile(`^(0|[1-9][0-9]*)$`)
	unescapeStep = strings.NewReplacer("~1", "/", "~0", "~")
)

// parsePointer reads a pointer that begins with a slash.
func parsePointer(text string) (pointer, error) {
	if bad := badEscape.FindString(text); bad != "" {
		return nil, Error("Found invalid escape " + bad)
	}
	steps := strings.Split(text, "/")[1:]
	for i := range steps {
		steps[i] = unescapeStep.Replace(steps[i])
	}
	return steps, nil
}

// below reports whether p points into what q points to.
func (p pointer) below(q pointer) bool { return len(p) > len(q) && slices.Equal(p[:len(q)], q) }

// edit returns v with a new container of the last step: f makes it from the old one. v does not
// change.
func (p pointer) edit(v canon.Value, f func(container canon.Value, last string) (canon.Value, error)) (canon.Value, error) {
	if len(p) == 1 {
		if err := checkStep(v, p[0]); err != nil {
			return nil, err
		}
		return f(v, p[0])
	}
	child, err := step(v, p[0])
	if err != nil {
		return nil, err
	}
	if child, err = p[1:].edit(child, f); err != nil {
		return nil, err
	}
	return replace(v, p[0], child), nil
}

// checkStep returns an error if v can have no child of this name.
func checkStep(v canon.Value, name string) error {
	switch v.Kind() {
	case canon.Object:
		return nil
	case canon.String:
		return Error("Cannot apply token '" + name + "' to non-container type <class 'str'>")
	case canon.Array:
		if name != "-" && !arrayIndex.MatchString(name) {
			return Error("'" + name + "' is not a valid sequence index")
		}
		return nil
	}
	return Error("Document '" + canon.PythonType(v) + "' does not support indexing, must be mapping/sequence or support __getitem__")
}

// step returns the child of v.
func step(v canon.Value, name string) (canon.Value, error) {
	if err := checkStep(v, name); err != nil {
		return nil, err
	}
	child, ok := find(v, name)
	switch {
	case ok:
		return child, nil
	case v.Kind() == canon.Object:
		return nil, Error("member '" + name + "' not found in " + canon.Python(v))
	case name == "-":
		return nil, Error("Document '<class 'jsonpointer.EndOfList'>' does not support indexing, must be mapping/sequence or support __getitem__")
	}
	return nil, Error("index '" + name + "' is out of bounds")
}

// The functions below take a name that checkStep accepts.

// find returns the child of v; ok is false if there is none.
func find(v canon.Value, name string) (child canon.Value, ok bool) {
	if v.Kind() == canon.Object {
		return v.Get(name)
	}
	n := index(name)
	v.Elements(func(e canon.Value) bool {
		if n == 0 {
			child, ok = e, true
		}
		n--
		return !ok
	})
	return child, ok
}

// index returns the index of an array element. For "-", and for numbers beyond an int, it is larger
// than that of any element.
func index(name string) int {
	n, err := strconv.Atoi(name)
	if err != nil {
		return math.MaxInt
	}
	return n
}

// replace returns v with another value for a child that exists.
func replace(v canon.Value, name string, val canon.Value) canon.Value {
	if v.Kind() == canon.Object {
		return canon.Set(v, name, val)
	}
	return splice(v, index(name), val, true)
}

// remove returns v without a child that exists.
func remove(v canon.Value, name string) canon.Value {
	if v.Kind() == canon.Object {
		return canon.Delete(v, name)
	}
	return splice(v, index(name), nil, true)
}

// splice returns an array with val inserted before element n, which may be the length. drop leaves
// out the old element n. If val is nil, nothing is inserted.
func splice(v canon.Value, n int, val canon.Value, drop bool) canon.Value {
	var out canon.ArrayBuilder
	i := 0
	insert := func() {
		if i == n && val != nil {
			out.Add(val)
		}
	}
	v.Elements(func(e canon.Value) bool {
		insert()
		if i != n || !drop {
			out.Add(e)
		}
		i++
		return true
	})
	insert()
	return out.Value()
}
