package search

import (
	"encoding/json"
	"strings"
	"testing"

	"quinto/api/query/words"
	"quinto/fsm/canon"
)

func TestWords(t *testing.T) {
	for _, c := range []struct {
		words, data string
		want        string // "field: text", with the matches in brackets; "": no match
	}{
		{"muller", `{"name":"Eva Müller"}`, "name: Eva [Müller]"},
		{"MÜLLER eva", `{"name":"Eva Muller"}`, "name: [Eva] [Muller]"},
		{"ecole", `{"name":"E\u0301cole"}`, "name: [E\u0301cole]"},
		{"strasse", `{"to":"Lange Straße 3"}`, "to: Lange [Straße] 3"},
		{"tras", `{"to":"Straße"}`, "to: S[traß]e"},
		{"ЕЛКА", `{"a":"ёлка"}`, "a: [ёлка]"},
		{"ΟΔΌΣ", `{"a":"οδος"}`, "a: [οδος]"},
		{"京都", `{"a":"東京都"}`, "a: 東[京都]"},
		{"か", `{"a":"がき"}`, ""},
		{"ab1", `{"a":"ＡＢ１"}`, "a: [ＡＢ１]"},
		{"istanbul", `{"a":"İstanbul"}`, "a: [İstanbul]"},
		{"10045", `{"number":10045}`, "number: [10045]"},
		{"1004", `{"number":10045}`, ""},
		{"number", `{"number":"x"}`, ""},
		{"true", `{"a":true,"b":null}`, ""},
		{"paid eva", `{"status":"paid","to":{"names":["Otto","Eva"]}}`, "status: [paid], to.names.1: [Eva]"},
		{"paid otto", `{"status":"paid"}`, ""},
		{"r-7 paid", `{"status":"paid"}`, "id: the-[r-7], status: [paid]"},
		{`a"b`, `{"a":"a\"b\\"}`, `a: [a]"[b]\`},
		{`"a":`, `{"a":"b"}`, ""},
		{"needle", `{"a":"` + strings.Repeat("ä ", 500) + `needle` + strings.Repeat(" é", 500) + `"}`,
			"a: …" + strings.Repeat("ä ", 20) + "[needle]" + strings.Repeat(" é", 57) + "…"},
		{"<b>", `{"a":"<b>x</b>"}`, "a: <[b]>x</[b]>"},
		{"finance", `{"a":"of ﬁ\u00adnance."}`, "a: of [ﬁ\u00adnance]."},
		{"コーヒー ガ", `{"a":"ｱｲｽｺｰﾋｰとｶﾞﾑ"}`, "a: ｱｲｽ[ｺｰﾋｰ]と[ｶﾞ]ﾑ"},
		{"테", `{"a":"\u1110\u1166스트"}`, "a: [\u1110\u1166]스트"},
		{`"brown fox"`, `{"a":"brown foxes","b":"a brown  fox"}`, "b: a [brown  fox]"},
		{"needle", `{"a":"` + strings.Repeat("a ", 40_000) + strings.Repeat("x", 100) + `needle"}`, "a: …" + strings.Repeat("x", 40) + "[needle]"},
	} {
		data, err := canon.Canonical([]byte(c.data), canon.Limits{})
		if err != nil {
			t.Fatal(err)
		}
		q, _ := words.ParseParts(c.words)
		var text words.Text
		if got := q.Possible(&text, "the-r-7", data) && q.MatchAll(&text, "the-r-7", data); got != (c.want != "") {
			t.Errorf("%q in %.80s: %t", c.words, c.data, got)
		}
		if c.want == "" {
			continue
		}
		var matches []struct {
			Field string
			Text  []string
		}
		if err := json.Unmarshal(appendMatches(nil, q, "the-r-7", data), &matches); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, m := range matches {
			text := m.Field + ": "
			for i, piece := range m.Text {
				if i%2 == 1 {
					piece = "[" + piece + "]"
				}
				text += piece
			}
			got = append(got, text)
		}
		if all := strings.Join(got, ", "); all != c.want {
			t.Errorf("%q in %.80s:\ngot  %s\nwant %s", c.words, c.data, all, c.want)
		}
	}
}

// The time for a record depends on its size, not on its shape.
func TestDeepRecordsAreReadOnce(t *testing.T) {
	deep := canon.Value(strings.Repeat(`{"a\u00E9":[`, 250_000) + `"x"` + strings.Repeat(`]}`, 250_000))
	q, _ := words.ParseParts("x")
	if !q.MatchAll(new(words.Text), "r", deep) {
		t.Error("not found")
	}
	if got := appendMatches(nil, q, "r", deep); len(got) > 2*maxFieldBytes+100 {
		t.Errorf("%d bytes for one match", len(got))
	}
}
