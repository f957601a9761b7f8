package jsonschema

import (
	"embed"
	"fmt"
	"strings"
	"sync"

	"quinto/fsm/canon"
)

// draft is one version of the specification: its keywords, where a schema contains other
// schemas, and how a schema names itself.
type draft struct {
	uri        string // of its meta-schema
	id         string // the member with the name of a schema: "$id", before draft 6 "id"
	legacy     bool   // up to draft 7: $ref hides the other keywords, and an id "#x" is an anchor
	itemArrays bool   // up to 2019-09: "items" may be an array of schemas
	strict     bool   // draft 4: 1.0 is not an integer
	keywords   map[string]keyword
	// members that contain schemas: as their value, in an array, in an object
	inValue, inArray, inObject []string
}

var (
	draft04 = &draft{uri: "http://json-schema.org/draft-04/schema", id: "id", legacy: true, itemArrays: true, strict: true,
		inValue: []string{"not"}, inArray: arraysOld, inObject: objectsOld}
	draft06 = &draft{uri: "http://json-schema.org/draft-06/schema", id: "$id", legacy: true, itemArrays: true,
		inValue: valuesOld, inArray: arraysOld, inObject: objectsOld}
	draft07 = &draft{uri: "http://json-schema.org/draft-07/schema", id: "$id", legacy: true, itemArrays: true,
		inValue: append([]string{"if", "then", "else"}, valuesOld...), inArray: arraysOld, inObject: objectsOld}
	draft2019 = &draft{uri: "https://json-schema.org/draft/2019-09/schema", id: "$id", itemArrays: true,
		inValue: append([]string{"additionalItems"}, valuesNew...), inArray: arraysOld, inObject: objectsNew}
	draft2020 = &draft{uri: "https://json-schema.org/draft/2020-12/schema", id: "$id",
		inValue: append([]string{"items"}, valuesNew...), inArray: append([]string{"prefixItems"}, arraysOld...), inObject: objectsNew}

	valuesOld  = []string{"additionalItems", "additionalProperties", "contains", "not", "propertyNames"}
	valuesNew  = []string{"additionalProperties", "contains", "contentSchema", "else", "if", "not", "propertyNames", "then", "unevaluatedItems", "unevaluatedProperties"}
	arraysOld  = []string{"allOf", "anyOf", "oneOf"}
	objectsOld = []string{"definitions", "patternProperties", "properties"}
	objectsNew = []string{"$defs", "definitions", "dependentSchemas", "patternProperties", "properties"}
)

func drafts() []*draft { return []*draft{draft04, draft06, draft07, draft2019, draft2020} }

// draft03 is known only to be refused. Draft 7 refuses most of its schemas when they are
// defined.
const draft03 = "http://json-schema.org/draft-03/schema"

// draftOf returns the draft that a schema names with $schema, or otherwise the given one.
func draftOf(schema *node, otherwise *draft) *draft {
	name := schema.get("$schema")
	if name == nil {
		return otherwise
	}
	uri := strings.TrimSuffix(name.text, "#")
	for _, d := range drafts() {
		if d.uri == uri {
			return d
		}
	}
	return otherwise
}

func init() {
	for _, d := range drafts() {
		d.keywords = keywordsOf(d)
	}
}

//go:embed meta/*.json
var metaFiles embed.FS

// metaSchemas has the meta-schemas of all drafts. Every schema may refer to them.
var metaSchemas = sync.OnceValues(func() (*registry, error) {
	reg := newRegistry(nil)
	for _, d := range drafts() {
		name := "meta/" + d.uri[strings.Index(d.uri, "draft"):]
		name = strings.Replace(strings.TrimSuffix(name, "/schema"), "draft/", "", 1) + ".json"
		text, err := metaFiles.ReadFile(name)
		if err != nil {
			return nil, err
		}
		v, err := canon.Canonical(text, canon.Limits{})
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		all, _, err := tree(v)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		for _, doc := range all.elems {
			reg.add(doc, d)
		}
	}
	return reg, nil
})
