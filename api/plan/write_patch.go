package plan

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"quinto/api/jsonpatch"
	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/kit/defaults"
)

// patch answers PATCH of an object (conformance row 4.4).
func (w *write) patch(problems []protocol.FieldError) (*reply.Reply, error) {
	behavior := w.r.Header["response-behavior"]
	if !slices.Contains([]string{"", "full", "light", "diff"}, behavior) {
		problems = append(problems, protocol.FieldError{Location: "header", Name: "Response-Behavior", Description: `"` + behavior + `" is not one of full, light, diff`})
	}
	var operations jsonpatch.Patch
	var err error
	if w.isJSONPatch() {
		operations, err = w.readJSONPatch(problems)
	} else {
		err = w.readPayload(true, problems)
	}
	if err != nil {
		return nil, err
	}
	if err := w.checkID(); err != nil {
		return nil, err
	}
	if !w.current.Exists() {
		return nil, w.missing()
	}
	if err := w.checkObject(); err != nil {
		return nil, err
	}
	if w.sent.empty {
		return nil, protocol.Invalid(protocol.FieldError{Location: "body", Name: "data", Description: "Provide at least one of data or permissions"})
	}
	var data canon.Value
	if w.isJSONPatch() {
		data, err = w.applyJSONPatch(operations)
	} else {
		data, err = w.added(w.merged())
	}
	if err != nil {
		return nil, err
	}
	if w.Kind.Check != nil {
		var fieldErrors []plugins.FieldError
		if data, fieldErrors = w.Kind.Check(data); len(fieldErrors) > 0 {
			return nil, protocol.Invalid(protocol.FieldError{Location: "body", Name: fieldErrors[0].Name, Description: fieldErrors[0].Description})
		}
	}
	if err := w.checkSentID(); err != nil {
		return nil, err
	}
	out, err := w.store(data)
	if err == nil && (behavior == "light" || behavior == "diff") {
		w.showChanges(out, behavior == "diff")
	}
	return out, err
}

func (w *write) isJSONPatch() bool {
	return w.r.Method == http.MethodPatch && protocol.MediaType(w.r.Header["content-type"]) == protocol.JSONPatch
}

// merged returns the stored data with that of the body merged into it.
func (w *write) merged() canon.Value {
	stored := canon.Value(w.current.Data)
	if protocol.MediaType(w.r.Header["content-type"]) != protocol.MergePatch {
		if w.sent.hasData {
			return canon.Merge(stored, w.sent.data)
		}
		return stored
	}
	for _, name := range w.sent.nulls {
		w.sent.permissions[name] = nil // null removes a permission
	}
	if w.sent.id.Kind() == canon.Null {
		w.sent.id = nil // null removes the id, which every object has anyway
	}
	if w.sent.hasData {
		return jsonpatch.Merge(stored, w.sent.data)
	}
	return stored
}

// MaxAdded bounds the fields in the "add" of a PATCH.
const MaxAdded = 32

// added returns data with the amounts in the body's "add" added to its fields.
func (w *write) added(data canon.Value) (canon.Value, error) {
	invalid := func(name, why string) error {
		return protocol.Invalid(protocol.FieldError{Location: "body", Name: name, Description: why})
	}
	if add := w.sent.add; add == nil {
		return data, nil
	} else if add.Kind() != canon.Object || add.Len() > MaxAdded {
		return nil, invalid("add", fmt.Sprintf("An object with up to %d fields is needed", MaxAdded))
	}
	data, err := defaults.Of(w.state, w.current.Path, data)
	if err != nil {
		return nil, err
	}
	for field, value := range w.sent.add.Each {
		amount, ok := value.Float()
		switch {
		case !ok:
			return nil, invalid("add."+field, "A number is needed")
		case plugins.CheckDeclaredField("", field) != nil:
			return nil, invalid("add."+field, "A field at the top of the record is needed, and none that the server itself sets")
		}
		if data, ok = canon.Add(data, field, amount); !ok {
			return nil, invalid("add."+field, "The field is not a number, or it would be beyond 2^53")
		}
	}
	return data, w.view.Work().Spend(w.sent.add.Len() * len(data))
}

// showChanges makes the answer what Response-Behavior asks for (conformance row 4.5). It shows the
// fields in the body that have changed; after a JSON patch, all fields that have. diff leaves out
// those that have the value in the body.
func (w *write) showChanges(out *reply.Reply, diff bool) {
	op := &w.ops[out.Stamp.From]
	before, after := canon.Value(w.current.Data).Members(), canon.Value(op.Data).Members()
	var shown canon.ObjectBuilder
	for key := range w.sent.add.Each { // the sender cannot know a sum
		if now, ok := after[key]; ok {
			shown.Add(key, now)
		}
	}
	w.sent.data.Each(func(key string, sent canon.Value) bool {
		now, ok := after[key]
		if _, added := w.sent.add.Get(key); ok && !added && !slices.Contains(w.Kind.Hidden, key) && differs(before[key], now) && (!diff || differs(sent, now)) {
			shown.Add(key, now)
		}
		return true
	})
	out.Parts = nil
	b := append([]byte(`{"data":`), shown.Value()...)
	if w.sent.modified == nil || diff && op.HasTime {
		out.Literal(append(b, '}'))
		return
	}
	// A last_modified in the body always changes the time. The new one is known once the operation
	// is applied.
	if b = b[:len(b)-1]; b[len(b)-1] != '{' {
		b = append(b, ',')
	}
	out.Literal(append(b, `"last_modified":`...))
	out.Parts = append(out.Parts, reply.Part{Ops: out.Stamp, Time: true})
	out.Literal([]byte("}}"))
}

// differs compares as Kinto does for Response-Behavior: a field that was missing equals null, and in
// Python, true equals 1 and false equals 0.
func differs(was, is canon.Value) bool {
	if was == nil {
		return is.Kind() != canon.Null
	}
	return !canon.Equal(withoutBooleans(was), withoutBooleans(is))
}

// withoutBooleans returns a copy of v with 1 for each true and 0 for each false, at any depth.
func withoutBooleans(v canon.Value) (out canon.Value) {
	quoted := false
	for i := 0; i < len(v); i++ {
		switch c := v[i]; {
		case c == '\\':
			out, i = append(out, c, v[i+1]), i+1
		case c == 't' && !quoted:
			out, i = append(out, '1'), i+len("true")-1
		case c == 'f' && !quoted:
			out, i = append(out, '0'), i+len("false")-1
		default:
			out, quoted = append(out, c), quoted != (c == '"')
		}
	}
	return out
}

// readJSONPatch checks the body of a JSON patch together with the headers, whose problems it gets.
func (w *write) readJSONPatch(problems []protocol.FieldError) (jsonpatch.Patch, error) {
	w.body.parse(w.r.Body, w.jsonLimits())
	found := slices.Clip(w.foreign)
	switch {
	case w.body.err != nil:
		return nil, w.body.err
	case w.body.fault != nil:
		return nil, protocol.InvalidSchema(append(found, *w.body.fault, protocol.FieldError{Location: "body", Description: protocol.Required})...)
	case w.body.empty:
		w.body.value = canon.Value("{}")
	}
	patch, fieldErrors := jsonpatch.Parse(w.body.value)
	if found = append(append(found, inBody("", fieldErrors)...), problems...); len(found) > 0 {
		return nil, protocol.InvalidSchema(found...)
	}
	return patch, nil
}

// applyJSONPatch applies a JSON patch to the object in the form in which Kinto shows it to the
// user: {"data": {…}, "permissions": {"read": {principal: principal}, …}}. It returns the new data,
// and sets w.sent.
func (w *write) applyJSONPatch(patch jsonpatch.Patch) (canon.Value, error) {
	var shown fsm.ACL
	if w.seesPermissions(w.current.ACL) {
		shown = w.current.ACL
	}
	before := permissionsDocument(shown)
	for _, name := range w.Kind.Extensions { // only if the patch needs it, because Kinto's errors quote the document
		if _, has := before.Get(name); !has && bytes.Contains(w.body.value, []byte(name)) {
			before = canon.Set(before, name, canon.Value("{}"))
		}
	}
	visible := w.Visible(w.current)
	doc := reply.AppendObject([]byte(`{"data":`), &visible)
	doc = append(append(append(doc, `,"permissions":`...), before...), '}')
	after, err := w.applyWithin(patch, doc)
	if err != nil {
		return nil, err
	}
	data, _ := after.Get("data")
	permissions, _ := after.Get("permissions")
	if data.Kind() != canon.Object || permissions.Kind() != canon.Object {
		return nil, patchError("/data and /permissions must remain objects")
	}
	var limit *canon.LimitError
	if _, err := canon.Canonical(data, w.jsonLimits()); errors.As(err, &limit) {
		return nil, protocol.Invalid(protocol.FieldError{Location: "body", Description: limit.Error()})
	}
	w.sent.setData(data)
	w.sent.hasData = true
	if w.sent.permissions, err = w.changedPermissions(before, permissions); err != nil {
		return nil, err
	}
	return w.restoreHidden(w.sent.data), nil
}

// applyWithin applies a patch. No operation may make the document larger than the limit for an
// object.
func (w *write) applyWithin(patch jsonpatch.Patch, doc canon.Value) (canon.Value, error) {
	limit := w.cfg.Current().Limits.RecordBytes + len(doc)
	after, err := patch.Apply(doc, limit, w.view.Work().Spend)
	var size *jsonpatch.SizeError
	var failed jsonpatch.Error
	switch {
	case errors.As(err, &size):
		return nil, protocol.TooLarge(fmt.Sprintf("%s: the limit is %d, by quinto.limit_record_bytes", size, limit))
	case errors.As(err, &failed):
		return nil, patchError(failed)
	}
	return after, err
}

func patchError(err jsonpatch.Error) error {
	return protocol.Invalid(protocol.FieldError{Location: "body", NoName: true, Description: "JSON Patch operation failed: " + string(err)})
}

// permissionsDocument returns permissions as JSON patches see them: principals are keys, and read
// and write always exist.
func permissionsDocument(acl fsm.ACL) canon.Value {
	all := acl.Map()
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool { return name == "read" || name == "write" })
	var doc canon.ObjectBuilder
	for _, name := range append([]string{"read", "write"}, others...) {
		var principals canon.ObjectBuilder
		for _, p := range all[name] {
			principals.Add(p, canon.AppendString(nil, p))
		}
		doc.Add(name, principals.Value())
	}
	return doc.Value()
}

// changedPermissions returns the permissions that a patch changes. Principals that the user did not
// see stay. Kinto replaces all principals by those that the user saw, and so loses the others.
func (w *write) changedPermissions(before, after canon.Value) (map[string][]string, error) {
	stored := w.current.ACL.Map()
	changed := map[string][]string{}
	var problems []protocol.FieldError
	after.Each(func(name string, now canon.Value) bool {
		was, _ := before.Get(name)
		if canon.Equal(was, now) {
			return true
		}
		if now.Kind() == canon.Object {
			now = keysOf(now)
		}
		var one canon.ObjectBuilder
		one.Add(name, now)
		given, found := readPermissions(w.Kind, one.Value())
		problems = append(problems, found...)
		kept := slices.DeleteFunc(stored[name], func(p string) bool {
			_, shown := was.Get(p)
			return shown
		})
		changed[name] = append(slices.Clip(kept), given[name]...)
		return len(problems) == 0
	})
	if len(problems) > 0 {
		return nil, protocol.Invalid(problems...)
	}
	return changed, nil
}

// keysOf returns the keys of an object as an array.
func keysOf(v canon.Value) canon.Value {
	var keys canon.ArrayBuilder
	v.Each(func(key string, _ canon.Value) bool {
		keys.Add(canon.AppendString(nil, key))
		return true
	})
	return keys.Value()
}
