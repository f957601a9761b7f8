// Package schema checks objects by the JSON Schemas that buckets and collections have for them
// (conformance row 4.9).
package schema

import (
	"bytes"
	"slices"
	"sync"

	"quinto/api/colander"
	"quinto/api/schema/jsonschema"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// Check checks the schema in a field of data, as Kinto does even if it does not use schemas. usable
// also refuses schemas that Cache cannot use: those with patterns that RE2 does not know.
func Check(data canon.Value, field string, usable bool) []plugins.Flaw {
	schema, ok := data.Get(field)
	if !ok {
		return nil
	}
	if schema.Kind() != canon.Object {
		return []plugins.Flaw{{Name: field, Description: colander.NotMapping(schema)}}
	}
	problem, err := jsonschema.CheckDefinition(schema, usable)
	if err != nil {
		problem = err.Error()
	}
	if problem != "" {
		return []plugins.Flaw{{Name: field, Description: problem}}
	}
	return nil
}

// maxValues bounds the values in all compiled schemas that are kept. Each takes about 150 bytes.
const maxValues = 400_000

// stepBytes is how many bytes can be read in the time of one step of a validation.
const stepBytes = 100

// Cache keeps compiled schemas, one for each place. A schema is only used while the place has the
// same text, so it always belongs to the state that is read. The zero value is ready.
type Cache struct {
	// Backtrack allows patterns that RE2 does not know: see jsonschema.Schema.Backtrack.
	Backtrack bool

	mu   sync.Mutex
	size int
	kept map[Source]*compiled
}

// Source is a field that has a schema.
type Source struct {
	Object fsm.Path
	Field  string
}

type compiled struct {
	text   canon.Value
	schema *jsonschema.Schema
	size   int
	err    error // *jsonschema.Unusable
}

// Validate checks data by the schema text, which is in the field at. Kinto hides the members
// ignored from the schema. spend is told how many bytes are read. It returns the first thing that
// is wrong with data, or nil. The error is *jsonschema.Unusable, *jsonschema.Unresolvable, or that
// of spend.
func (c *Cache) Validate(at Source, text, data canon.Value, ignored []string, spend func(bytes int) error) (*jsonschema.Fault, error) {
	schema, err := c.get(at, text, ignored)
	if err != nil {
		return nil, err
	}
	for _, name := range ignored {
		data = canon.Delete(data, name)
	}
	return schema.Validate(data, func(steps int) error { return spend(steps * stepBytes) })
}

func (c *Cache) get(at Source, text canon.Value, ignored []string) (*jsonschema.Schema, error) {
	c.mu.Lock()
	s := c.kept[at]
	c.mu.Unlock()
	if s == nil || !bytes.Equal(s.text, text) {
		s = &compiled{text: bytes.Clone(text), size: 1 + len(text)/64}
		if s.schema, s.err = jsonschema.Compile(withoutRequired(text, ignored)); s.err == nil {
			if c.Backtrack {
				s.schema.Backtrack()
			}
			s.size += s.schema.Size()
		}
		c.keep(at, s)
	}
	return s.schema, s.err
}

func (c *Cache) keep(at Source, s *compiled) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.kept == nil {
		c.kept = map[Source]*compiled{}
	}
	if old := c.kept[at]; old != nil {
		c.size -= old.size
	}
	c.kept[at] = s
	c.size += s.size
	for other, old := range c.kept { // in the order of a map, which is as good as any
		if c.size <= maxValues {
			return
		}
		c.size -= old.size
		delete(c.kept, other)
	}
}

// withoutRequired returns a schema that does not require the ignored members.
func withoutRequired(schema canon.Value, ignored []string) canon.Value {
	required, ok := schema.Get("required")
	if !ok {
		return schema
	}
	left := canon.Filter(required, func(e canon.Value) bool {
		name, isText := e.String()
		return !isText || !slices.Contains(ignored, name)
	})
	if left.Len() == 0 {
		return canon.Delete(schema, "required")
	}
	return canon.Set(schema, "required", left)
}
