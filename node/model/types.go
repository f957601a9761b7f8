package model

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"quinto/fsm/canon"
	"quinto/plugins/kit/defaults"
)

const anyRecord = "Record<string, any>"

// maxReferences bounds how many $ref of one schema are written out. Further ones become unknown.
const maxReferences = 1000

var identifier = regexp.MustCompile(`^[A-Za-z_$][\w$]*$`)

// TypeScript returns the interface Model, which has the type of the records of each collection. A field
// that the server fills in is optional, because a record lacks it until it has been sent.
func (m *Model) TypeScript() string {
	var b strings.Builder
	b.WriteString("// Written by `quinto types`. Do not edit.\nexport interface Model {\n")
	for _, id := range slices.Sorted(maps.Keys(m.Collections)) {
		data := canon.Value(m.Collections[id].Data)
		t := typer{defaults: defaults.Schema(data) != nil}
		t.set, _ = data.GetPath("quinto", "rules", "set")
		if t.root, _ = data.Get("schema"); t.root.Len() == 0 {
			t.root, _ = canon.Value(m.Data).Get("record:schema")
		}
		record := t.of(t.root, "  ")
		if record == "unknown" {
			record = anyRecord
		}
		b.WriteString("  " + propertyName(id) + ": " + record + ";\n")
	}
	return b.String() + "}\n"
}

func propertyName(name string) string {
	if identifier.MatchString(name) {
		return name
	}
	return string(canon.AppendString(nil, name))
}

// typer writes the type of one JSON Schema. What TypeScript cannot say is left out, so the type is wider.
type typer struct {
	root, set canon.Value
	defaults  bool
	within    []string // the $ref that are being written
	followed  int
}

func (t *typer) of(schema canon.Value, indent string) string {
	keywords := schema.Members()
	each := func(list canon.Value, f func(canon.Value) string) (all []string) {
		for e := range list.Elements {
			all = append(all, f(e))
		}
		return all
	}
	inner := func(e canon.Value) string { return t.withoutDefaults(e, indent) }
	switch {
	case string(schema) == "false":
		return "never"
	case keywords["$ref"] != nil:
		return t.reference(keywords["$ref"], indent)
	case keywords["const"] != nil:
		return string(keywords["const"])
	case keywords["enum"].Len() > 0:
		return strings.Join(each(keywords["enum"], func(e canon.Value) string { return string(e) }), " | ")
	}
	own := t.named(keywords["type"], keywords, indent)
	if keywords["type"].Kind() == canon.Array {
		own = strings.Join(each(keywords["type"], func(e canon.Value) string { return t.named(e, keywords, indent) }), " | ")
	}
	all := append(each(keywords["allOf"], inner), own, strings.Join(each(keywords["anyOf"], inner), " | "), strings.Join(each(keywords["oneOf"], inner), " | "))
	if all = slices.DeleteFunc(all, func(one string) bool { return one == "" }); len(all) > 1 {
		return "(" + strings.Join(all, ") & (") + ")"
	}
	return cmp.Or(strings.Join(all, ""), "unknown")
}

// withoutDefaults is for a part of the schema whose defaults the server does not fill in.
func (t *typer) withoutDefaults(schema canon.Value, indent string) string {
	defer func(were bool) { t.defaults = were }(t.defaults)
	t.defaults = false
	return t.of(schema, indent)
}

func (t *typer) reference(v canon.Value, indent string) string {
	ref, _ := v.String()
	pointer, local := strings.CutPrefix(ref, "#/")
	if t.followed++; !local || slices.Contains(t.within, ref) || t.followed > maxReferences {
		return "unknown"
	}
	target, _ := t.root.GetPath(strings.Split(pointer, "/")...)
	t.within = append(t.within, ref)
	defer func() { t.within = t.within[:len(t.within)-1] }()
	return t.withoutDefaults(target, indent)
}

// named returns the type for one value of the keyword "type", or "".
func (t *typer) named(v canon.Value, keywords map[string]canon.Value, indent string) string {
	switch name, _ := v.String(); {
	case name == "string", name == "number", name == "boolean", name == "null":
		return name
	case name == "integer":
		return "number"
	case name == "array" && keywords["prefixItems"] != nil:
		return "Array<unknown>"
	case name == "array":
		return "Array<" + t.withoutDefaults(keywords["items"], indent) + ">"
	case (name == "object" || v == nil) && keywords["properties"].Len() > 0:
		return t.object(keywords, indent)
	case name == "object" && keywords["additionalProperties"].Len() > 0 && keywords["patternProperties"] == nil:
		return "Record<string, " + t.withoutDefaults(keywords["additionalProperties"], indent) + ">"
	case name == "object":
		return anyRecord
	}
	return ""
}

func (t *typer) object(keywords map[string]canon.Value, indent string) string {
	top, required, lines := indent == "  ", map[string]bool{}, []string{"{"}
	for e := range keywords["required"].Elements {
		name, _ := e.String()
		required[name] = true
	}
	properties, named := keywords["properties"], slices.Sorted(maps.Keys(required))
	if top {
		named = append(named, slices.Sorted(maps.Keys(t.set.Members()))...)
	}
	for _, name := range named {
		if _, described := properties.Get(name); !described {
			properties = canon.Set(properties, name, canon.Value("true"))
		}
	}
	if more := keywords["additionalProperties"]; more != nil && string(more) != "false" || keywords["patternProperties"] != nil {
		lines = append(lines, "  [other: string]: unknown;")
	}
	for name, schema := range properties.Each {
		if top && (name == "id" || name == "last_modified") { // every Row has them
			continue
		}
		_, isSet := t.set.Get(name)
		_, hasDefault := schema.Get("default")
		colon := "?: "
		if required[name] && !(top && isSet) && !(t.defaults && hasDefault) {
			colon = ": "
		}
		lines = append(lines, "  "+propertyName(name)+colon+t.of(schema, indent+"  ")+";")
	}
	return strings.Join(append(lines, "}"), "\n"+indent)
}
