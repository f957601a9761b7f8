package words

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// Limits of a search. A phrase counts as one word.
const (
	MaxWords      = 10
	MaxQueryBytes = 500
)

// The errors of Parse, in words for the client.
var (
	ErrManyWords = fmt.Errorf("more than %d words", MaxWords)
	ErrLong      = fmt.Errorf("longer than %d bytes", MaxQueryBytes)
)

// Query is a search: words, prefixes (fo*) and phrases ("brown fox"), all of which must occur. It
// never changes.
type Query struct {
	// patterns are looked for in Text.words. That of a prefix has no space at its end, and that of a
	// part of a word has none at all. numbers has the same ones, for the numbers of a record.
	patterns, numbers [][]byte
	terms             []Term
	reach             reach
}

// reach says what a word outside of quotes finds.
type reach uint8

const (
	wholeWords reach = iota
	prefixes
	parts
)

// Term is a word that each match has.
type Term struct {
	Text   string
	Prefix bool // the word of the record begins with Text
}

// Parse reads what somebody typed. There are no syntax errors: an open quote ends with the text, and
// words with signs between them, such as an address, are a phrase. It returns ErrLong and
// ErrManyWords.
func Parse(text string) (*Query, error) { return parse(text, wholeWords) }

// ParsePrefixes is Parse with a star after each word outside of quotes.
func ParsePrefixes(text string) (*Query, error) { return parse(text, prefixes) }

// ParseParts is Parse for MatchAll: a word outside of quotes is found anywhere in a word of a string.
// A number has to be whole, or each short one would find all records with a time. No index can help.
func ParseParts(text string) (*Query, error) { return parse(text, parts) }

func parse(text string, r reach) (*Query, error) {
	if len(text) > MaxQueryBytes {
		return nil, ErrLong
	}
	q := &Query{reach: r}
	for i, piece := range strings.Split(foldString(text), `"`) { // phones type other quotes
		if i%2 == 1 {
			q.add(piece, wholeWords)
			continue
		}
		for word := range strings.FieldsSeq(piece) {
			q.add(word, r)
		}
	}
	if q.Len() > MaxWords {
		return nil, ErrManyWords
	}
	q.terms = q.findTerms()
	return q, nil
}

func (q *Query) add(phrase string, r reach) {
	t := Text{uncut: q.reach == parts}
	if t.add(phrase, nil); t.count == 0 {
		return
	}
	pattern := t.words
	open := pattern[:len(pattern)-1]
	last, size := utf8.DecodeLastRune(open)
	switch {
	case classOf(last) == paired:
		// The record may go on after the last letter. If a pair ends with it, the pair is enough.
		pattern = open
		if rest := open[:len(open)-size]; bytes.HasSuffix(rest, []byte(string(last)+" ")) {
			pattern = rest
		}
	case r != wholeWords || strings.HasSuffix(phrase, "*"):
		pattern = open
	}
	number := pattern
	if r == parts {
		pattern, number = pattern[1:], t.words
	}
	if !slices.ContainsFunc(q.patterns, func(p []byte) bool { return bytes.Equal(p, pattern) }) {
		q.patterns, q.numbers = append(q.patterns, pattern), append(q.numbers, number)
	}
}

// Len returns the number of words, prefixes and phrases. Without any, nothing matches.
func (q *Query) Len() int { return len(q.patterns) }

// Terms returns up to MaxWords words that each match has, the longest first.
func (q *Query) Terms() []Term { return slices.Clone(q.terms) }

func (q *Query) findTerms() (terms []Term) {
	for _, p := range q.patterns {
		all := strings.Fields(string(p))
		for i, word := range all {
			if t := (Term{word, i == len(all)-1 && p[len(p)-1] != ' '}); !slices.Contains(terms, t) {
				terms = append(terms, t)
			}
		}
	}
	slices.SortStableFunc(terms, func(a, b Term) int { return len(b.Text) - len(a.Text) })
	return terms[:min(len(terms), MaxWords)]
}

// Exact reports whether each record with all Terms matches. That is so without phrases.
func (q *Query) Exact() bool {
	return !slices.ContainsFunc(q.patterns, func(p []byte) bool { return bytes.ContainsRune(bytes.Trim(p, " "), ' ') })
}

// Match reports whether a record has everything that is searched for.
func (q *Query) Match(t *Text) bool {
	return q.Len() > 0 && !slices.ContainsFunc(q.patterns, func(p []byte) bool { return !t.has(p) })
}
