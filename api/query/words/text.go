// Package words turns the texts of a record into words, and finds a search in them. The rows of a
// text index, the test of a single record and the search without an index all come from here, so they
// cannot differ.
//
// A word is a run of letters, digits and marks, in its folded form. Scripts without spaces between
// their words become pairs of letters: 東京都 is 東京, 京都 and 都. So each letter begins a word.
// A pictograph, such as an emoji, is a word of its own. Its API is not stable.
package words

import (
	"bytes"
	"slices"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"quinto/api/query/fieldpath"
	"quinto/fsm/canon"
)

// Version changes whenever a text may give other words or weights than before.
const Version = "2/" + unicode.Version + "/" + norm.Version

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
	paths []fieldpath.Path
}

// NewFields returns the fields with these names, which may have dots as in filters.
func NewFields(names []string) *Fields {
	f := &Fields{names: names}
	for _, name := range names[:min(len(names), MaxFields)] {
		f.paths = append(f.paths, fieldpath.Of(name))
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
		n += len(path.Steps)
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

	unlimited, uncut bool // MaxTextWords and MaxWordBytes do not apply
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
		path.In(data).Leaves(func(_ canon.Place, leaf canon.Value) bool {
			text, _ := leaf.String()
			if leaf.Kind() == canon.Number {
				text = string(leaf)
			}
			if text = text[:min(len(text), left)]; text != "" {
				left -= len(text)
				t.add(text, nil)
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
	single              // is a word
)

var unspaced = []*unicode.RangeTable{unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Thai, unicode.Lao,
	unicode.Khmer, unicode.Myanmar}

const (
	firstUnspaced     = '\u0E00'           // Thai
	firstPictograph   = '\u2300'           // the symbols before it, such as ° and ®, stand between words
	firstBox, lastBox = '\u2500', '\u259F' // so do the lines of tables
	longVowel         = 'ー'                // Japanese, though Unicode gives it to no script
)

// classOf returns the class of a folded character.
func classOf(r rune) class {
	switch {
	case r >= 'a' && r <= 'z', r >= '0' && r <= '9':
		return letter
	case r < utf8.RuneSelf:
		return gap
	case !unicode.In(r, unicode.L, unicode.N, unicode.M):
		if r >= firstPictograph && (r < firstBox || r > lastBox) && r != utf8.RuneError && unicode.Is(unicode.So, r) {
			return single
		}
		return gap
	case r >= firstUnspaced && (r == longVowel || unicode.In(r, unspaced...)):
		return paired
	}
	return letter
}

// add appends the words of one string. note, unless it is nil, learns where in t.words each letter
// is put, and where in text it comes from.
func (t *Text) add(text string, note func(at int, source Span)) {
	t.words = append(t.words, ' ')
	start, last, cut := len(t.words), gap, false
	put := func(r rune, source Span) {
		if cut = cut || !t.uncut && len(t.words)-start+utf8.RuneLen(r) > MaxWordBytes; cut {
			return
		}
		if note != nil {
			note(len(t.words), source)
		}
		t.words = utf8.AppendRune(t.words, r)
	}
	full := func() bool { return t.count >= MaxTextWords && !t.unlimited }
	var size int
	for from := 0; from < len(text) && !full(); from += size {
		if size = 1; last <= letter && standsAlone(text[from:]) { // most of most texts, and it needs no table
			switch c := lowerASCII(text[from]); {
			case (c < 'a' || c > 'z') && (c < '0' || c > '9'):
				start, last, cut = t.endWord(start), gap, false
			case note == nil && !cut && len(t.words)-start < MaxWordBytes:
				t.words, last = append(t.words, c), letter
			default:
				put(rune(c), Span{from, from + 1})
				last = letter
			}
			continue
		}
		var letters string
		letters, size = foldFirst(text[from:])
		for _, r := range letters {
			c, source := classOf(r), Span{from, from + size}
			if c == paired && last == paired {
				put(r, source)
			}
			if c != last || c != letter {
				start, cut = t.endWord(start), false
			}
			if full() {
				return
			}
			if last = c; c != gap {
				put(r, source)
			}
		}
	}
	t.endWord(start)
}

// endWord ends the word that begins at start, unless it is empty, and returns where the next begins.
func (t *Text) endWord(start int) int {
	if len(t.words) > start {
		t.words = append(t.words, ' ')
		t.count++
	}
	return len(t.words)
}

// has reports whether the words have a pattern of a Query. Every search ends here.
func (t *Text) has(pattern []byte) bool { return bytes.Contains(t.words, pattern) }
