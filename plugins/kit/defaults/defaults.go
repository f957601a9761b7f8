// Package defaults fills in the defaults of a collection's JSON Schema. Its API is not stable.
package defaults

import (
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// Key is the key in data.quinto that turns them on.
const Key = "defaults"

// Schema returns the schema in the data of a collection if its defaults are to be filled in, or nil.
func Schema(collection canon.Value) (schema canon.Value) {
	if on, _ := collection.GetPath("quinto", Key); string(on) == "true" {
		schema, _ = collection.Get("schema")
	}
	return schema
}

// Fill returns a record with the "default" of each of a schema's "properties" that it lacks, and so for
// the objects in it. Arrays are left alone, so the record grows by less than the schema.
func Fill(schema, record canon.Value) canon.Value { return fill(schema, record, true) }

// Of is Fill for the data of the record at a path, by its collection in r. Errors are those of r.
func Of(r fsm.Reader, record fsm.Path, data canon.Value) (canon.Value, error) {
	collection, err := r.Get(record.Parent())
	return Fill(Schema(collection.Data), data), err
}

func fill(schema, object canon.Value, top bool) canon.Value {
	properties, _ := schema.Get("properties")
	if properties.Kind() != canon.Object || object.Kind() != canon.Object {
		return object
	}
	missing := properties.Members()
	var filled canon.ObjectBuilder
	for name, value := range object.Each {
		filled.Add(name, fill(missing[name], value, false))
		delete(missing, name)
	}
	for name := range properties.Each {
		if value, ok := missing[name].Get("default"); ok && !(top && plugins.IsServerField(name)) {
			filled.Add(name, fill(missing[name], value, false))
		}
	}
	return filled.Value()
}
