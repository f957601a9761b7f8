package canon

import "testing"

func TestBuilders(t *testing.T) {
	var o ObjectBuilder
	var a ArrayBuilder
	if string(o.Value()) != "{}" || string(a.Value()) != "[]" {
		t.Errorf("empty: %s %s", o.Value(), a.Value())
	}
	for _, v := range []string{"1", `"x"`, "null"} {
		a.Add(Value(v))
	}
	o.Add(`a"b`, Filter(a.Value(), func(e Value) bool { return e.Kind() != Null }))
	o.Add("n", Value("2"))
	got := o.Value()
	if want := `{"a\"b":[1,"x"],"n":2}`; string(got) != want {
		t.Errorf("%s, want %s", got, want)
	}
	if m := got.Members(); len(m) != 2 || string(m["n"]) != "2" {
		t.Errorf("members %v", m)
	}
}

func TestWordsOfPython(t *testing.T) {
	for _, c := range []struct {
		v, str, kind string
		falsy        bool
	}{
		{`""`, "", "<class 'str'>", true}, {`"a"`, "a", "<class 'str'>", false}, {"0.0", "0.0", "<class 'float'>", true}, {"3", "3", "<class 'int'>", false},
		{"null", "None", "<class 'NoneType'>", true}, {"false", "False", "<class 'bool'>", true}, {"[]", "[]", "<class 'list'>", true}, {`{"a":1}`, "{'a': 1}", "<class 'dict'>", false},
	} {
		if v := Value(c.v); PythonStr(v) != c.str || PythonType(v) != c.kind || Falsy(v) != c.falsy {
			t.Errorf("%s: %s, %s, %v", v, PythonStr(v), PythonType(v), Falsy(v))
		}
	}
}
