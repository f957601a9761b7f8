package kinds

import (
	"bytes"
	"slices"
	"sync"

	"quinto/api/kinds/jsonschema"
	"quinto/api/protocol"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// CheckSchema checks the schema in a field of data, as Kinto does even if it does not use schemas.
// usable also refuses schemas that SchemaCache cannot use: those with patterns that RE2 does not
// know.
func CheckSchema(data canon.Value, field string, usable bool) []plugins.FieldError {
	schema, ok := data.Get(field)
	if !ok {
		return nil
	}
	if schema.Kind() != canon.Object {
		return []plugins.FieldError{{Name: field, Description: protocol.NotMapping(schema)}}
	}
	problem, err := jsonschema.CheckDefinition(schema, usable)
	if err != nil {
		problem = err.Error()
	}
	if problem != "" {
		return []plugins.FieldError{{Name: field, Description: problem}}
	}
	return nil
}

// maxSchemaValues bounds the values in all compiled schemas that are kept. Each takes about 150
// bytes.
const maxSchemaValues = 400_000

// stepBytes is how many bytes can be read in the time of one step of a validation.
const stepBytes = 100

// SchemaCache checks objects by the JSON Schemas of their buckets and collections (conformance row
// 4.9). It keeps compiled schemas, one for each place. A schema is only used while the place has
// the same text, so it always belongs to the state that is read. The zero value is ready.
type SchemaCache struct {
	// Backtrack allows patterns that RE2 does not know: see jsonschema.Schema.Backtrack.
	Backtrack bool

	mu   sync.Mutex
	size int
	kept map[SchemaSource]*compiledSchema
}

// SchemaSource is a field that has a schema.
type SchemaSource struct {
	Object fsm.Path
	Field  string
}

type compiledSchema struct {
	text   canon.Value
	schema *jsonschema.Schema
	size   int
	err    error // *jsonschema.Unusable
}

// Validate checks data by the schema text, which is in the field at. Kinto hides the members
// ignored from the schema. spend is told how many bytes are read. It returns the first thing that
// is wrong with data, or nil. The error is *jsonschema.Unusable, *jsonschema.Unresolvable, or that
// of spend.
func (c *SchemaCache) Validate(at SchemaSource, text, data canon.Value, ignored []string, spend func(bytes int) error) (*jsonschema.Fault, error) {
	schema, err := c.get(at, text, ignored)
	if err != nil {
		return nil, err
	}
	for _, name := range ignored {
		data = canon.Delete(data, name)
	}
	return schema.Validate(data, func(steps int) error { return spend(steps * stepBytes) })
}

func (c *SchemaCache) get(at SchemaSource, text canon.Value, ignored []string) (*jsonschema.Schema, error) {
	c.mu.Lock()
	s := c.kept[at]
	c.mu.Unlock()
	if s == nil || !bytes.Equal(s.text, text) {
		s = &compiledSchema{text: bytes.Clone(text), size: 1 + len(text)/64}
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

func (c *SchemaCache) keep(at SchemaSource, s *compiledSchema) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.kept == nil {
		c.kept = map[SchemaSource]*compiledSchema{}
	}
	if old := c.kept[at]; old != nil {
		c.size -= old.size
	}
	c.kept[at] = s
	c.size += s.size
	for other, old := range c.kept { // in the order of a map, which is as good as any
		if c.size <= maxSchemaValues {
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
