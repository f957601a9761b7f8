package sheet

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"quinto/fsm/canon"
)

func load(t *testing.T, name string, into any) {
	t.Helper()
	data, err := os.ReadFile("testdata/" + name)
	if err == nil {
		err = json.Unmarshal(data, into)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// expect compares rows with records. A number stands for the line of a row that is refused.
func expect(t *testing.T, file string, got []Row, want []canon.Value) {
	t.Helper()
	if len(got) != len(want) {
		t.Fatalf("%q has %d rows, want %s", file, len(got), want)
	}
	for i, row := range got {
		v := row.Data
		if row.Err != nil {
			v = fmt.Append(nil, row.Line)
		} else if row.ID != "" {
			v = canon.Set(v, "id", canon.AppendString(nil, row.ID))
		}
		if !canon.Equal(v, want[i]) || len(v) != len(want[i]) { // 1.0 is not 1
			t.Fatalf("%q: %s (%v), want %s", file, v, row.Err, want[i])
		}
	}
}

func written(t *testing.T, records []canon.Value, schema canon.Value, semicolons bool) []byte {
	t.Helper()
	var out bytes.Buffer
	if err := WriteCSV(&out, records, schema, semicolons); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func TestExamples(t *testing.T) {
	var examples []struct {
		Name, File, Separator, Decimal, Written string
		Schema                                  json.RawMessage
		Records                                 []json.RawMessage
	}
	load(t, "examples.json", &examples)
	for _, e := range examples {
		t.Run(e.Name, func(t *testing.T) {
			var want []canon.Value
			for _, record := range e.Records {
				want = append(want, jsonIn(string(record)))
			}
			text, err := Decode([]byte(e.File), "")
			if err != nil {
				t.Fatal(err)
			}
			read := ReadCSV
			if text[0] == '{' {
				read = ReadLines
			}
			o := Options{Separator: e.Separator, Decimal: e.Decimal, Schema: jsonIn(string(e.Schema)), Stamped: e.Schema != nil}
			expect(t, text, read(text, o), want)
			if e.Written != "" {
				if got := written(t, want, nil, e.Written == "semicolons"); string(got) != e.File {
					t.Errorf("%q, want %q", got, e.File)
				}
			}
		})
	}
}

func TestNoByteIsReplaced(t *testing.T) {
	for _, c := range []struct{ file, encoding, want string }{
		{"a\nK\xf6ln \x80", "", "line 2 is not utf-8"},
		{"a\nK\xf6ln \x80", "windows-1252", "a\nKöln €"},
		{"\xff\xfea\x00\xf6\x00", "", "aö"},
		{"\x00a\x00\xf6", "", "aö"},
		{"\xff\xfea\x00\x00\xd8", "", "line 1 is not utf-16le"},
		{"a\uFFFD", "", "a\uFFFD"},
		{"a\x81", "shift_jis", "line 1 is not shift_jis"},
		{"PK\x03\x04\x14\x00", "", "it is not a text"},
		{"\uFEFFKöln", "windows-1252", "Köln"},
		{"\xfe\xff\x00a", "utf-16", "a"},
		{"a", "klingon", `"klingon" is not`},
	} {
		got, err := Decode([]byte(c.file), c.encoding)
		if got != c.want && (err == nil || !strings.HasPrefix(err.Error(), c.want)) {
			t.Errorf("%q: %q, %v, want %q", c.file, got, err, c.want)
		}
	}
}

func TestRandomJSONComesBackEqual(t *testing.T) {
	var pieces struct {
		Texts  []string
		Values []json.RawMessage
	}
	load(t, "pieces.json", &pieces)
	r := rand.New(rand.NewPCG(1, 2))
	text := func() (s string) {
		for range r.IntN(3) {
			s += pieces.Texts[r.IntN(len(pieces.Texts))]
		}
		return s
	}
	var value func(kind int) canon.Value
	value = func(kind int) canon.Value {
		switch kind {
		case 0:
			return canon.AppendString(nil, text())
		case 1:
			return jsonIn(string(pieces.Values[r.IntN(len(pieces.Values))]))
		case 2:
			return fmt.Appendf(nil, "[%s]", value(r.IntN(3)))
		case 3:
			return canon.Set(canon.Value("{}"), text(), value(r.IntN(4)))
		}
		return value(r.IntN(4))
	}
	for range 1000 {
		records, properties := make([]canon.Value, 1+r.IntN(3)), canon.Value("{}")
		for i := range records {
			records[i] = fmt.Appendf(nil, `{"id":"0%d"}`, i)
		}
		for range r.IntN(5) {
			name, kind := text(), r.IntN(5)
			types := []string{"string", "number", "boolean", "array", "object"}
			properties = canon.Set(properties, []string{name, text()}[r.IntN(2)], fmt.Appendf(nil, `{"type":%q,"title":%s}`, types[r.IntN(5)], value(0)))
			for i := range records {
				if r.IntN(5) > 0 {
					records[i] = canon.Set(records[i], name, value(kind))
				}
			}
		}
		schema := canon.Set(canon.Value("{}"), "properties", properties)
		file, err := Decode(written(t, records, schema, r.IntN(2) == 0), "")
		if err != nil {
			t.Fatal(err)
		}
		expect(t, file, ReadCSV(file, Options{}), records)
		expect(t, file, ReadCSV(file, Options{Schema: schema}), records)
		expect(t, "a line", ReadLines(string(records[0]), Options{Schema: schema}), records[:1])
	}
}

func TestShortRowsAndUnclearNumbersGetAWarning(t *testing.T) {
	got := Compare(ReadCSV("id\tn\tx\na\t7\t\nb\t1.234\t\nc\t2.500", Options{}), nil, Keep, Options{}).Warnings
	if len(got) != 2 || !strings.HasPrefix(got[0], "line 3: 1.234 may be") || got[1] != "line 4: it has only 2 of 3 cells" {
		t.Errorf("%q", got)
	}
}

func TestATableHasALimit(t *testing.T) {
	records := make([]canon.Value, 6000)
	for i := range records {
		records[i] = fmt.Appendf(nil, `{"id":"r","f%d":1}`, i)
	}
	if err := WriteCSV(new(bytes.Buffer), records, nil, false); err == nil {
		t.Error("no error")
	}
}

// It took minutes when the schema was merged for each column, and each cell copied its row.
func TestLargeSchemasAndWideRowsTakeLittleTime(t *testing.T) {
	var properties, members []string
	for i := range 4000 {
		properties, members = append(properties, fmt.Sprintf(`"f%d":{"type":"string"}`, i)), append(members, fmt.Sprintf(`"f%d":"7"`, i))
	}
	ref := `{"$ref":"#/definitions/d"}`
	schema := fmt.Appendf(nil, `{"definitions":{"d":{"properties":{%s}}},"allOf":[%s{"$ref":"#"}]}`, strings.Join(properties, ","), strings.Repeat(ref+",", 30))
	records := []canon.Value{fmt.Appendf(nil, `{%s,"id":"a"}`, strings.Join(members, ","))}
	file, _ := Decode(written(t, records, schema, false), "")
	expect(t, "a wide file", ReadCSV(file, Options{Schema: schema}), records)
}

func TestAListIsNotTakenForOneRecord(t *testing.T) {
	for text, want := range map[string]string{`{"data":[{"id":"a"}]}`: "'.data[]'", "[\n{}\n]\n": "'.[]'"} {
		if got := ReadLines(text, Options{}); len(got) != 1 || got[0].Err == nil || !strings.Contains(got[0].Err.Error(), want) {
			t.Errorf("%s: %v", text, got)
		}
	}
}

func TestReplacingNamesAnOldRowAndKeepsTheFile(t *testing.T) {
	stored := map[string]canon.Value{"a": canon.Value(`{"n":0,"attachment":{"hash":"h"},"id":"a","last_modified":6}`)}
	p := Compare(ReadCSV("id,n,last_modified\na,5,5", Options{}), stored, Replace, Options{})
	if len(p.Warnings) != 1 || string(p.Writes[0].Data) != `{"n":5,"attachment":{"hash":"h"}}` {
		t.Errorf("%q, %s", p.Warnings, p.Writes[0].Data)
	}
}
