package plan

import (
	"bytes"
	"errors"
	"net/http"
	"strconv"

	"quinto/api/kinds"
	"quinto/api/kinds/jsonschema"
	"quinto/api/protocol"
	"quinto/fsm"
	"quinto/fsm/canon"
)

// checkSchemas checks data by the JSON Schemas for it (conformance row 4.9): that of the collection
// for a record, and that of the bucket for everything in it. It returns the data to store: a record
// gets the time of its collection's schema.
func (w *write) checkSchemas(data canon.Value) (canon.Value, error) {
	switch w.Kind.Name {
	case "record":
		collection, err := w.load(len(w.path) - 2)
		if err != nil {
			return nil, err
		}
		if _, ok := canon.Value(collection.Data).Get(kinds.SchemaField); ok {
			if err := w.checkBy(collection, kinds.SchemaField, data); err != nil {
				return nil, err
			}
			data = canon.Set(data, kinds.SchemaField, strconv.AppendInt(nil, int64(collection.LastModified), 10))
		}
		return data, w.checkByBucket(data)
	case "collection", "group":
		if err := w.checkByBucket(data); err != nil {
			return nil, err
		}
		return data, w.checkUsable(data, kinds.SchemaField)
	case "bucket":
		return data, w.checkUsable(data, kinds.BucketSchemas...)
	}
	return data, nil
}

// checkUsable refuses new schemas that this server cannot use.
func (w *write) checkUsable(data canon.Value, fields ...string) error {
	for _, field := range fields {
		v, ok := data.Get(field)
		if old, _ := canon.Value(w.current.Data).Get(field); !ok || bytes.Equal(v, old) {
			continue
		}
		if fieldErrors := kinds.CheckSchema(data, field, !w.cfg.SchemaBacktracking); len(fieldErrors) > 0 {
			return protocol.Invalid(protocol.FieldError{Location: "body", Name: field, Description: fieldErrors[0].Description})
		}
	}
	return nil
}

func (w *write) checkByBucket(data canon.Value) error {
	bucket, err := w.load(0)
	if err != nil {
		return err
	}
	if !bucket.Exists() {
		return protocol.NoParent(w.path[0].Kind.Name, w.path[0].ID)
	}
	return w.checkBy(bucket, w.Kind.Name+":schema", data)
}

// checkBy checks data by the schema in a field of holder, if there is one.
func (w *write) checkBy(holder *fsm.Object, field string, data canon.Value) error {
	text, ok := canon.Value(holder.Data).Get(field)
	if !ok || text.Kind() != canon.Object {
		return nil
	}
	// Kinto hides its own fields from the schema, and the id unless the schema has a property for
	// it.
	ignored := []string{"last_modified", "__permissions__"}
	if w.Kind.Name == "record" {
		ignored = append(ignored, kinds.SchemaField)
	}
	if _, ok := text.GetPath("properties", "id"); !ok {
		ignored = append(ignored, "id")
	} else if w.r.Method != http.MethodPost || w.sent.id != nil {
		data = canon.Set(data, "id", canon.AppendString(nil, w.last().ID))
	}
	fault, err := w.schemas.Validate(kinds.SchemaSource{Object: holder.Path, Field: field}, text, data, ignored, w.view.Work().Spend)
	var unusable *jsonschema.Unusable
	var lost *jsonschema.Unresolvable
	switch {
	case errors.As(err, &unusable), errors.As(err, &lost):
		return protocol.Invalid(protocol.FieldError{Location: "body", Name: kinds.SchemaField, Description: err.Error()})
	case err != nil || fault == nil:
		return err
	}
	problem := protocol.FieldError{Location: "body", Name: canon.PythonStr(fault.Field), Description: fault.Message}
	if fault.Field.Kind() != canon.String {
		problem.Value = fault.Field
	}
	return protocol.Invalid(problem)
}

// checkTriggered is checkData for a change that a trigger makes. If the record did not fit its schemas
// before, only the fields that change are checked: whoever has caused the change could not mend the others.
func (w *write) checkTriggered(data canon.Value) (canon.Value, error) {
	checked, err := w.checkData(data)
	if err == nil {
		return checked, nil
	}
	if _, earlier := w.checkData(w.current.Data); earlier == nil {
		return nil, err
	}
	var changed canon.ObjectBuilder
	old := canon.Value(w.current.Data).Members()
	for name, value := range data.Each {
		if !bytes.Equal(value, old[name]) {
			changed.Add(name, value)
		}
	}
	fields := changed.Value()
	for i, field := range []string{"record:schema", kinds.SchemaField} {
		holder, err := w.load(i)
		if err != nil {
			return nil, err
		}
		var lenient canon.ObjectBuilder
		schema, _ := canon.Value(holder.Data).Get(field)
		for keyword, value := range schema.Each {
			if keyword != "required" {
				lenient.Add(keyword, value)
			}
		}
		const place = "fields" // in the cache of schemas
		if err := w.checkBy(&fsm.Object{Path: holder.Path, Data: canon.Set(canon.Value("{}"), place, lenient.Value())}, place, fields); err != nil {
			return nil, err
		}
	}
	return data, nil
}
