package jsonpatch

import (
	"fmt"
	"strings"
	"testing"

	"quinto/fsm/canon"
)

// The examples in RFC 7396, appendix A, in which the patch is an object.
func TestMergePatchFollowsTheRFC(t *testing.T) {
	for _, c := range []struct{ target, patch, want string }{
		{`{"a":"b"}`, `{"a":"c"}`, `{"a":"c"}`},
		{`{"a":"b"}`, `{"b":"c"}`, `{"a":"b","b":"c"}`},
		{`{"a":"b"}`, `{"a":null}`, `{}`},
		{`{"a":"b","b":"c"}`, `{"a":null}`, `{"b":"c"}`},
		{`{"a":["b"]}`, `{"a":"c"}`, `{"a":"c"}`},
		{`{"a":"c"}`, `{"a":["b"]}`, `{"a":["b"]}`},
		{`{"a":{"b":"c"}}`, `{"a":{"b":"d","c":null}}`, `{"a":{"b":"d"}}`},
		{`{"a":[{"b":"c"}]}`, `{"a":[1]}`, `{"a":[1]}`},
		{`{"e":null}`, `{"a":1}`, `{"e":null,"a":1}`},
		{`[1,2]`, `{"a":"b","c":null}`, `{"a":"b"}`},
		{`{}`, `{"a":{"bb":{"ccc":null}}}`, `{"a":{"bb":{}}}`},
		{`{"n":1.50,"m":1}`, `{"m":{"x":1e30}}`, `{"n":1.50,"m":{"x":1e30}}`},
	} {
		if got := Merge(canon.Value(c.target), canon.Value(c.patch)); string(got) != c.want {
			t.Errorf("%s + %s = %s, want %s", c.target, c.patch, got, c.want)
		}
	}
}

func TestJSONPatchFollowsTheRFC(t *testing.T) {
	for _, c := range []struct{ doc, patch, want string }{
		{`{"foo":"bar"}`, `[{"op":"add","path":"/baz","value":"qux"}]`, `{"foo":"bar","baz":"qux"}`},
		{`{"foo":["bar","baz"]}`, `[{"op":"add","path":"/foo/1","value":"qux"}]`, `{"foo":["bar","qux","baz"]}`},
		{`{"foo":["bar"]}`, `[{"op":"add","path":"/foo/-","value":["abc"]}]`, `{"foo":["bar",["abc"]]}`},
		{`{"foo":[]}`, `[{"op":"add","path":"/foo/0","value":1}]`, `{"foo":[1]}`},
		{`{"foo":["bar","qux","baz"]}`, `[{"op":"remove","path":"/foo/1"}]`, `{"foo":["bar","baz"]}`},
		{`{"foo":1.5,"n":1e+30}`, `[{"op":"replace","path":"/n","value":2.0}]`, `{"foo":1.5,"n":2.0}`},
		{`{"foo":{"bar":"baz","w":"f"},"q":{"c":"g"}}`, `[{"op":"move","from":"/foo/w","path":"/q/t"}]`, `{"foo":{"bar":"baz"},"q":{"c":"g","t":"f"}}`},
		{`{"foo":["a","g","c","e"]}`, `[{"op":"move","from":"/foo/1","path":"/foo/3"}]`, `{"foo":["a","c","e","g"]}`},
		{`{"a":{"b":1}}`, `[{"op":"copy","from":"/a","path":"/a/c"}]`, `{"a":{"b":1,"c":{"b":1}}}`},
		{`{"/":9,"~1":10}`, `[{"op":"test","path":"/~01","value":10},{"op":"test","path":"/~1","value":9.0}]`, `{"/":9,"~1":10}`},
		{`{"a":1}`, `[{"op":"move","from":"/a","path":"/a"}]`, `{"a":1}`},
		{`{"foo":[1,2]}`, `[{"op":"add","path":"/foo/3","value":1}]`, "can't insert outside of list"},
		{`{"foo":[1,2]}`, `[{"op":"remove","path":"/foo/-"}]`, "invalid array index '-'"},
		{`{"foo":[1,2]}`, `[{"op":"remove","path":"/foo/2"}]`, "can't remove a non-existent object '2'"},
		{`{"foo":[1,2]}`, `[{"op":"test","path":"/foo/01","value":1}]`, "'01' is not a valid sequence index"},
		{`{"foo":[1,2]}`, `[{"op":"test","path":"/foo/99999999999999999999","value":1}]`, "out of bounds"},
		{`{"foo":[1,2]}`, `[{"op":"test","path":"/foo/-","value":1}]`, "EndOfList([1, 2])"},
		{`{"foo":"s"}`, `[{"op":"add","path":"/foo/x","value":1}]`, "Cannot apply token 'x'"},
		{`{"foo":1}`, `[{"op":"add","path":"/foo/x","value":1}]`, "does not support indexing"},
		{`{"a":{"b":1}}`, `[{"op":"move","from":"/a","path":"/a/b"}]`, "Cannot move values into their own children"},
		{`{"a":1}`, `[{"op":"test","path":"/a","value":true}]`, "1 (<class 'int'>) is not equal to tested value True (<class 'bool'>)"},
		{`{"a":1}`, `[{"op":"remove","path":"/a"},{"op":"test","path":"/~2","value":1}]`, "Found invalid escape ~2"},
		{`{"a":1}`, `[{"op":"copy","from":"/b","path":"/c"}]`, "'b'"},
	} {
		body, err := canon.Canonical([]byte(c.patch), canon.Limits{})
		if err != nil {
			t.Fatal(err)
		}
		patch, fieldErrors := Parse(body)
		if fieldErrors != nil {
			t.Fatalf("%s: %v", c.patch, fieldErrors)
		}
		got, err := patch.Apply(canon.Value(c.doc), 0, func(int) error { return nil })
		if text := fmt.Sprint(err); err != nil && !strings.Contains(text, c.want) || err == nil && string(got) != c.want {
			t.Errorf("%s on %s: %s, %v, want %s", c.patch, c.doc, got, err, c.want)
		}
	}
}
