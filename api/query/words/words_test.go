package words

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"quinto/fsm/canon"
)

var titleAndBody = NewFields([]string{"title", "body"})

func record(title, body string) canon.Value {
	var b canon.ObjectBuilder
	b.Add("title", canon.AppendString(nil, title))
	b.Add("body", canon.AppendString(nil, body))
	return b.Value()
}

func read(data canon.Value) *Text {
	var t Text
	t.Read(titleAndBody, data)
	return &t
}

func mustParse(t *testing.T, search string) *Query {
	t.Helper()
	q, err := Parse(search)
	if err != nil {
		t.Fatal(err)
	}
	return q
}

// Indexes store these words. If this test has to change, so has Version.
func TestWords(t *testing.T) {
	for text, want := range map[string]string{
		"The quick, QUICK fox!":   "the quick quick fox",
		"Müller Mu\u0308ller ＡＢ":  "muller muller ab",
		"Straße Ελλάς Ёж":         "strasse ελλασ еж",
		"ann.lee@example.org 3.5": "ann lee example org 3 5",
		"東京都 2020年":               "東京 京都 都 2020 年",
		"で て\u3099 て":             "で で て",
		"हिन्दी 한국어":              "हिन्दी 한국어",
		"a\x00b ❤️ \u0301":        "a b ❤",
		"Acme™ 1½ №5 20°C 👍🏽🍕":    "acme tm 1 1 2 no 5 20 c 👍 🍕",
		strings.Repeat("한", 30):   strings.Repeat("한", 21),
	} {
		if got := strings.TrimSpace(string(read(record(text, "")).words)); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

func TestMatch(t *testing.T) {
	data, _ := canon.Canonical([]byte(`{"title":"The brown fox of 東京都","body":["jumps",{"key":"over e-mail"},42,true],"other":"dog"}`), canon.Limits{})
	for want, searches := range map[bool][]string{
		true:  {"FOX brown", "fox jumps", "fo*", `"brown fox"`, `"brown f*"`, `"the brown`, "e-mail", "mail", "42", "東京", "京都", "京", "都", "東京都", "of東"},
		false: {"", "*", `""`, "fo", "ox*", "fox dog", `"fox brown"`, `"jumps over"`, `"都 jumps"`, "key", "true", "東都", "東京京"},
	} {
		for _, search := range searches {
			if mustParse(t, search).Match(read(data)) != want {
				t.Errorf("%q: want %v", search, want)
			}
		}
	}
}

func TestLimits(t *testing.T) {
	for filler, most := range map[string]int{"a ": MaxTextWords - 1, " ": MaxTextBytes - len("fox")} {
		for _, n := range []int{most, most + 1} {
			if found := mustParse(t, "fox").Match(read(record(strings.Repeat(filler, n), "fox"))); found != (n == most) {
				t.Errorf("after %d times %q: found is %v", n, filler, found)
			}
		}
	}
	for search, want := range map[string]error{"a b c d e f g h i j k": ErrManyWords, strings.Repeat("a", MaxQueryBytes+1): ErrLong} {
		if _, err := Parse(search); !errors.Is(err, want) {
			t.Errorf("%v, want %v", err, want)
		}
	}
}

func TestScore(t *testing.T) {
	var scores []int64
	for _, r := range [][2]string{{"dog", "a fox in a long text"}, {"dog", "a fox"}, {"dog", "fox fox"}, {"a fox", "dog"}, {"a fox", "fox"}} {
		scores = append(scores, mustParse(t, "fox").Score(read(record(r[0], r[1]))))
	}
	if want := []int64{555, 625, 769, 1250, 1895}; !slices.Equal(scores, want) { // indexes store these too
		t.Errorf("%v, want %v", scores, want)
	}
}

// FuzzTerms checks what an index relies on: that Weights and Terms tell the same as Match and Score.
func FuzzTerms(f *testing.F) {
	f.Add("The brown fox", "forest, fox", "fo* brown")
	f.Add("東京都", "Straße", `"京都" 京 STRASSE`)
	f.Add("a b", "b a", `"a b" c`)
	f.Fuzz(func(t *testing.T, title, body, search string) {
		q, err := Parse(search)
		if err != nil {
			return
		}
		data, hasAll, score := record(title, body), q.Len() > 0, 0
		for _, term := range q.Terms() {
			best := 0
			titleAndBody.Weights(data, func(word []byte, weight int) {
				if len(word) > MaxWordBytes || slices.Min(word) < '0' || weight < 1 {
					t.Fatalf("the word %q with the weight %d", word, weight)
				}
				if string(word) == term.Text || term.Prefix && strings.HasPrefix(string(word), term.Text) {
					best = max(best, weight)
				}
			})
			hasAll, score = hasAll && best > 0, score+best
		}
		text := read(data)
		if anywhere, err := ParseParts(search); err == nil && q.Match(text) && len(title+body) < MaxWordBytes/maxExpansion {
			if !anywhere.Possible(new(Text), "", data) || !anywhere.MatchAll(new(Text), "", data) {
				t.Fatal("only found with an index")
			}
		}
		q.Highlight("", data, func(_ canon.Place, text string, found []Span) bool {
			if len(found) == 0 || found[0].From >= found[0].To || found[len(found)-1].To > len(text) {
				t.Fatalf("%v in %q", found, text)
			}
			return true
		})
		if match := q.Match(text); match != hasAll && (match || q.Exact()) || q.Score(text) != int64(score) {
			t.Fatalf("match %v with %d, but by its words %v with %d", match, q.Score(text), hasAll, score)
		}
	})
}
