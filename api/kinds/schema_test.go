package kinds

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"quinto/api/kinds/jsonschema"
	"quinto/fsm"
	"quinto/fsm/canon"
)

// TestCacheIsBounded checks that old schemas are forgotten. Kinto keeps all of them.
func TestCacheIsBounded(t *testing.T) {
	var cache SchemaCache
	for i := range 3000 {
		text := canon.Value(fmt.Sprintf(`{"properties":{"a%d":{"enum":[%s1]}}}`, i, strings.Repeat("1,", 300)))
		at := SchemaSource{fsm.Path(fmt.Sprintf("/buckets/b/collections/c%d", i)), "schema"}
		for range 2 {
			if _, err := cache.get(at, text, nil); err != nil {
				t.Fatal(err)
			}
		}
		if cache.size > maxSchemaValues {
			t.Fatalf("%d values of %d schemas", cache.size, len(cache.kept))
		}
	}
	if len(cache.kept) < 100 {
		t.Errorf("%d schemas are kept", len(cache.kept))
	}
	size := 0
	for _, c := range cache.kept {
		size += c.size
	}
	if size != cache.size {
		t.Errorf("counted %d, kept %d", cache.size, size)
	}
}

// TestCacheIsNeverStale checks that a new schema of the same collection replaces the old one.
func TestCacheIsNeverStale(t *testing.T) {
	var cache SchemaCache
	at := SchemaSource{"/buckets/b/collections/c", "schema"}
	for _, want := range []string{"a", "b", "a"} {
		s, err := cache.get(at, canon.Value(`{"required":["`+want+`"]}`), nil)
		if err != nil {
			t.Fatal(err)
		}
		f, err := s.Validate(canon.Value(`{}`), nil)
		if err != nil || f == nil || string(f.Field) != `"`+want+`"` {
			t.Error(f, err)
		}
	}
	var unusable *jsonschema.Unusable
	if _, err := cache.get(at, canon.Value(`{"$schema":"http://json-schema.org/draft-03/schema#"}`), nil); !errors.As(err, &unusable) {
		t.Error(err)
	}
}

func TestWithoutRequired(t *testing.T) {
	for schema, want := range map[string]string{
		`{"required":["a"],"x":1}`:           `{"required":["a"],"x":1}`,
		`{"required":["id","a","id"],"x":1}`: `{"required":["a"],"x":1}`,
		`{"required":["id"],"x":1}`:          `{"x":1}`,
		`{"required":[],"x":1}`:              `{"x":1}`,
		`{"x":1}`:                            `{"x":1}`,
	} {
		if got := withoutRequired(canon.Value(schema), []string{"id"}); string(got) != want {
			t.Errorf("%s: %s, want %s", schema, got, want)
		}
	}
}
