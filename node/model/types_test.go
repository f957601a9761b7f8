package model

import (
	"strings"
	"testing"
)

func TestTypeScript(t *testing.T) {
	for schema, want := range map[string]string{
		`{}`: `Record<string, any>`,
		`{"required":["a","b","c","at"],"properties":{"a":{"enum":["x",1]},"b":{"type":["integer","null"],"default":1}}}`: `{ a: "x" | 1; b?: number | null; at?: unknown; c: unknown; }`,
		`{"type":"array","items":{"$ref":"#/$defs/n"},"$defs":{"n":{"type":"array","items":{"$ref":"#/$defs/n"}}}}`:       `Array<Array<unknown>>`,
		`{"allOf":[{"required":["a b"],"properties":{"a b":{"const":2,"default":2}},"additionalProperties":true}]}`:       `{ [other: string]: unknown; "a b": 2; at?: unknown; }`,
	} {
		m, err := Parse([]byte(`{"collections":{"c":{"data":{"quinto":{"defaults":true,"rules":{"set":{"at":"now"}}},"schema":` + schema + `}}}}`))
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(strings.Fields(m.TypeScript()), " "); !strings.HasSuffix(got, "{ c: "+want+"; }") {
			t.Errorf("%s: %s", schema, got)
		}
	}
}
