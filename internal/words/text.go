// Package words turns the texts of a record into words, and finds a search in them. The rows of a
// text index and the test of a single record both come from here, so they cannot differ.
//
// A word is a run of letters, digits and marks, in its folded form. Scripts without spaces between
// their words become pairs of letters: 東京都 is 東京, 京都 and 都. So each letter begins a word.
package words

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"quinto/internal/canon"
)

// Version changes whenever a text may give other words or weights than before.
const Version = "1/" + unicode.Version + "/" + norm.Version

// Limits of what is searched in one record. The rest of it is not found.
const (
	MaxFields    = 8
	MaxTextBytes = 64 << 10
	MaxTextWords = 2000
	// MaxWordBytes is where a word is cut, in records and in searches.
	MaxWordBytes = 64
)

// Fields are the fields of records that are searched, the most important first. They never change.
type Fields struct {
	names []string
	paths [][]string
}

// NewFields returns the fields with these names, which may have dots as in filters.
func NewFields(names []string) *Fields {
	f := &Fields{names: names}
	for _, name := range names[:min(len(names), MaxFields)] {
		f.paths = append(f.paths, strings.Split(name, "."))
	}
	return f
}

// Equal reports whether f and o are the same fields in the same order. Either may be nil.
func (f *Fields) Equal(o *Fields) bool {
	return f == o || f != nil && o != nil && slices.Equal(f.names, o.names)
}

// Passes returns about how many plain readings of a record it costs to find its words.
func (f *Fields) Passes() int {
	n := 8
	for _, path := range f.paths {
		n += len(path)
	}
	return n
}

// Text is the words of one record. The zero value is ready for Read. It is for one goroutine.
type Text struct {
	of *Fields // nil: nothing was read
	// words has a space before and after each word. Two strings have two spaces between them, so
	// no phrase runs from one into the other.
	words  []byte
	count  int
	fields []span
}

// span is the part of a Text that comes from one field.
type span struct{ from, to, count int }

// Reset makes t ready for another record, and keeps its memory.
func (t *Text) Reset() { t.of = nil }

// Read finds the words in the strings and numbers of some fields, at any depth. It does nothing if
// t has read the same fields since its last Reset.
func (t *Text) Read(f *Fields, data canon.Value) {
	if f.Equal(t.of) {
		return
	}
	*t = Text{of: f, words: t.words[:0], fields: t.fields[:0]}
	left := MaxTextBytes
	for _, path := range f.paths {
		from, before := len(t.words), t.count
		data.Nested(path).Leaves(func(_ canon.Place, leaf canon.Value) bool {
			text, _ := leaf.String()
			if leaf.Kind() == canon.Number {
				text = string(leaf)
			}
			if text = text[:min(len(text), left)]; text != "" {
				left -= len(text)
				t.add(text)
			}
			return left > 0 && t.count < MaxTextWords
		})
		t.fields = append(t.fields, span{from, len(t.words), t.count - before})
	}
}

// class says what a character is to a word.
type class uint8

const (
	gap    class = iota // ends a word
	letter              // is part of a word
	paired              // makes a word with the next one
)

var unspaced = []*unicode.RangeTable{unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Thai, unicode.Lao,
	unicode.Khmer, unicode.Myanmar}

const (
	firstUnspaced = '\u0E00' // Thai
	longVowel     = 'ー'      // Japanese, though Unicode gives it to no script
)

func classOf(r rune) class {
	switch {
	case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9':
		return letter
	case r < utf8.RuneSelf, !unicode.In(r, unicode.L, unicode.N, unicode.M), unicode.Is(unicode.Variation_Selector, r):
		return gap
	case r >= firstUnspaced && (r == longVowel || unicode.In(r, unspaced...)):
		return paired
	}
	return letter
}

// add appends the words of one string.
func (t *Text) add(text string) {
	t.words = append(t.words, ' ')
	start, last := len(t.words), gap
	for _, r := range norm.NFC.String(text) {
		c := classOf(r)
		if c == paired && last == paired {
			t.words = utf8.AppendRune(t.words, r)
		}
		if c != last || c == paired {
			start = t.endWord(start)
		}
		if t.count >= MaxTextWords {
			return
		}
		if last = c; c != gap {
			t.words = AppendLetter(t.words, r)
		}
	}
	t.endWord(start)
}

// endWord ends the word that begins at start, unless it is empty, and returns where the next begins.
func (t *Text) endWord(start int) int {
	if len(t.words) == start {
		return start
	}
	if end := start + MaxWordBytes; len(t.words) > end {
		for !utf8.RuneStart(t.words[end]) {
			end--
		}
		t.words = t.words[:end]
	}
	t.words = append(t.words, ' ')
	t.count++
	return len(t.words)
}
