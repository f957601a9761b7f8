package plan

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"quinto/api/kinds"
	"quinto/api/protocol"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// body is the body of a request: a canonical document, or what is wrong with it.
type body struct {
	done  bool
	empty bool
	value canon.Value
	fault *protocol.FieldError // the body is not JSON, or a scalar
	err   *protocol.Error      // the body is beyond a limit
}

// parse parses the body once. The caller decides whether it counts: Kinto looks for data.id in any
// body, even before it looks at the Content-Type.
func (b *body) parse(text []byte, limits canon.Limits) {
	if b.done {
		return
	}
	b.done, b.empty = true, len(text) == 0
	if b.empty {
		return
	}
	document, err := canon.Canonical(text, limits)
	v := canon.Value(document)
	var limit *canon.LimitError
	switch {
	case errors.As(err, &limit):
		b.err = protocol.Invalid(protocol.FieldError{Location: "body", Description: limit.Error()})
	case err != nil:
		b.fault = &protocol.FieldError{Location: "body", Description: err.Error()}
	case v.Kind() != canon.Object && v.Kind() != canon.Array:
		b.fault = &protocol.FieldError{Location: "body", Description: "Should be a JSON object or an array"}
	default:
		b.value = v
	}
}

// payload is the valid body of a write.
type payload struct {
	empty       bool                // it has neither data nor permissions
	hasData     bool                // it has data
	data        canon.Value         // without id and last_modified
	id          canon.Value         // data.id; Missing if absent
	modified    canon.Value         // data.last_modified; Missing if absent
	permissions map[string][]string // without those that are null
	add         canon.Value         // what a PATCH of a record adds to its fields; Missing if absent
	nulls       []string            // permissions that are null: a merge patch removes them
}

// inBody makes problems of field errors in the body. prefix stands before their names.
func inBody(prefix string, fieldErrors []plugins.FieldError) (problems []protocol.FieldError) {
	for _, f := range fieldErrors {
		problems = append(problems, protocol.FieldError{Location: "body", Name: prefix + f.Name, Description: f.Description})
	}
	return problems
}

// validate checks the body of a PUT, POST or PATCH for a kind, as Kinto does.
// patch says that it is a PATCH.
func (b *body) validate(k *kinds.Kind, patch bool) (pl payload, problems []protocol.FieldError) {
	add := func(name, description string) {
		problems = append(problems, protocol.FieldError{Location: "body", Name: name, Description: description})
	}
	if b.fault != nil {
		return pl, []protocol.FieldError{*b.fault, {Location: "body", Description: protocol.Required}}
	}
	if b.empty {
		pl.empty = true
		if k.NeedsData && !patch {
			add("data", protocol.Required)
		}
		return pl, problems
	}
	if b.value.Kind() != canon.Object {
		add("", protocol.NotMapping(b.value))
		return pl, problems
	}
	known := []string{"data", "permissions"}
	if patch && k.Name == "record" {
		known = append(known, "add")
		pl.add, _ = b.value.Get("add")
	}
	if unknown := protocol.UnknownKeys(b.value, known...); unknown != "" {
		add("", unknown)
		return pl, problems
	}
	data, hasData := b.value.Get("data")
	given, hasPermissions := b.value.Get("permissions")
	pl.empty, pl.hasData = !hasData && !hasPermissions && pl.add == nil, hasData
	if !hasData && k.NeedsData && !patch {
		add("data", protocol.Required)
	}
	if hasData && data.Kind() != canon.Object {
		add("data", protocol.NotMapping(data))
	} else if hasData {
		if !patch && k.Check != nil {
			var fieldErrors []plugins.FieldError
			data, fieldErrors = k.Check(data)
			problems = append(problems, inBody("data.", fieldErrors)...)
		}
		pl.setData(data)
	}
	if hasPermissions {
		var found []protocol.FieldError
		pl.permissions, found = readPermissions(k, given)
		problems = append(problems, found...)
		for _, name := range slices.Concat(k.Permissions, k.Extensions) {
			if v, ok := given.Get(name); ok && v.Kind() == canon.Null {
				pl.nulls = append(pl.nulls, name)
			}
		}
	}
	return pl, problems
}

// setData takes id and last_modified out of the data.
func (pl *payload) setData(data canon.Value) {
	var ok bool
	if pl.id, ok = data.Get("id"); ok {
		data = canon.Delete(data, "id")
	}
	if pl.modified, ok = data.Get("last_modified"); ok {
		data = canon.Delete(data, "last_modified")
	}
	pl.data = data
}

// readPermissions checks an object of permissions: the names have to be known, the values arrays of
// strings. Like Kinto's PATCH and PUT, it leaves out a permission that is null.
func readPermissions(k *kinds.Kind, v canon.Value) (map[string][]string, []protocol.FieldError) {
	wrong := func(description string) []protocol.FieldError {
		return []protocol.FieldError{{Location: "body", Name: "permissions", Description: description}}
	}
	if v.Kind() != canon.Object {
		return nil, wrong(protocol.NotMapping(v))
	}
	out := map[string][]string{}
	var problems []protocol.FieldError
	v.Each(func(name string, principals canon.Value) bool {
		if principals.Kind() == canon.Null {
			return true
		}
		if !k.HasPermission(name) {
			problems = wrong(fmt.Sprintf(`"%s" is not one of %s`, name, strings.Join(k.Permissions, ", ")))
			return false
		}
		list, fieldErrors := protocol.TextArray("permissions."+name, principals, kinds.CheckPrincipal)
		problems = append(problems, inBody("", fieldErrors)...)
		out[name] = list
		return true
	})
	return out, problems
}
