package search

import (
	"bytes"
	"slices"
	"strings"
	"unicode/utf8"

	"quinto/internal/canon"
	"quinto/internal/words"
)

// Limits of a search, besides its time.
const (
	// MaxWords is how many words a search can have, and MaxTextBytes how long all of them are.
	MaxWords     = words.MaxWords
	MaxTextBytes = words.MaxQueryBytes
	// maxFields is how many fields a hit shows, maxFieldBytes how much of a field's name, and before
	// and after how many letters around a match.
	maxFields     = 3
	maxFieldBytes = 100
	before, after = 40, 120
)

// wanted are the words that a record must contain: each of them somewhere in its texts, its numbers or its id.
type wanted struct {
	all     [][]byte // folded
	scratch []byte
}

// newWords returns the words in a text.
func newWords(text string) (w wanted) {
	for word := range strings.FieldsSeq(text) {
		folded := words.AppendFolded(nil, word)
		if len(folded) > 0 && !slices.ContainsFunc(w.all, func(other []byte) bool { return bytes.Equal(other, folded) }) {
			w.all = append(w.all, folded)
		}
	}
	return w
}

// match reports whether a record has all words.
func (w *wanted) match(id string, data canon.Value) bool {
	if !w.possible(id, data) {
		return false
	}
	var has [MaxWords]bool
	left := len(w.all)
	look := func(leaf canon.Value) {
		for i, word := range w.all {
			if !has[i] && w.contains(leaf, word) {
				has[i] = true
				left--
			}
		}
	}
	w.scratch = words.AppendFolded(w.scratch[:0], id)
	look(nil)
	data.Leaves(func(_ canon.Place, leaf canon.Value) bool {
		if text, ok := leaf.String(); ok {
			w.scratch = words.AppendFolded(w.scratch[:0], text)
		}
		look(leaf)
		return left > 0
	})
	return left == 0
}

// contains reports whether a leaf has a word. The folded text of a string, or of the id if there is
// no leaf, is in w.scratch. A number has to be the word: otherwise each short number would find all
// records with a time.
func (w *wanted) contains(leaf canon.Value, word []byte) bool {
	switch leaf.Kind() {
	case canon.String, canon.Missing:
		return bytes.Contains(w.scratch, word)
	case canon.Number:
		return bytes.Equal(leaf, word)
	}
	return false
}

// possible returns false for most records without all words. It looks at the JSON as it is stored,
// which is many times faster than its single texts. JSON without a backslash is all ASCII.
func (w *wanted) possible(id string, data canon.Value) bool {
	if bytes.IndexByte(data, '\\') >= 0 {
		return true
	}
	w.scratch = append(words.AppendFolded(w.scratch[:0], id), ' ')
	for _, c := range data {
		if c >= 'A' && c <= 'Z' {
			c += 'a' - 'A'
		}
		w.scratch = append(w.scratch, c)
	}
	return !slices.ContainsFunc(w.all, func(word []byte) bool { return !bytes.Contains(w.scratch, word) })
}

// appendMatches appends the fields of a matching record in which the words are, as a JSON array.
func (w *wanted) appendMatches(b []byte, id string, data canon.Value) []byte {
	var has [MaxWords]bool
	shown := 0
	b = append(b, '[')
	show := func(field func() string, text string, leaf canon.Value) {
		fresh := false
		for i, word := range w.all {
			if !has[i] && w.contains(leaf, word) {
				has[i], fresh = true, true
			}
		}
		if !fresh {
			return
		}
		if shown++; shown > 1 {
			b = append(b, ',')
		}
		b = canon.AppendString(append(b, `{"field":`...), field())
		b = append(b, `,"text":`...)
		if leaf.Kind() == canon.Number {
			b = append(canon.AppendString(append(b, `["",`...), text), `,""]`...)
		} else {
			b = w.appendMarked(b, w.excerpt(text))
		}
		b = append(b, '}')
	}
	w.scratch = words.AppendFolded(w.scratch[:0], id)
	show(func() string { return "id" }, id, nil)
	data.Leaves(func(at canon.Place, leaf canon.Value) bool {
		text, ok := leaf.String()
		if w.scratch = words.AppendFolded(w.scratch[:0], text); !ok {
			text = string(leaf)
		}
		show(func() string { return at.Path(maxFieldBytes) }, text, leaf)
		return shown < maxFields
	})
	return append(b, ']')
}

// excerpt returns the part of a text around the first word in it. The folded text is in w.scratch.
func (w *wanted) excerpt(text string) string {
	first := len(w.scratch)
	for _, word := range w.all {
		if i := bytes.Index(w.scratch, word); i >= 0 {
			first = min(first, i)
		}
	}
	at, folded := 0, 0
	var letter [16]byte
	for i, r := range text {
		n := len(words.AppendLetter(letter[:0], r))
		if at = i; folded+n > first {
			break
		}
		folded += n
	}
	begin, end := at, at
	for range before {
		_, n := utf8.DecodeLastRuneInString(text[:begin])
		begin -= n
	}
	for range after {
		_, n := utf8.DecodeRuneInString(text[end:])
		end += n
	}
	cut := text[begin:end]
	if begin > 0 {
		cut = "…" + cut
	}
	if end < len(text) {
		cut += "…"
	}
	return cut
}

// appendMarked appends a text in pieces, as a JSON array: every second one is a match.
func (w *wanted) appendMarked(b []byte, text string) []byte {
	var from []int // where in text each byte of the folded text comes from
	w.scratch = w.scratch[:0]
	for i, r := range text {
		w.scratch = words.AppendLetter(w.scratch, r)
		for len(from) < len(w.scratch) {
			from = append(from, i)
		}
	}
	from = append(from, len(text))
	marked := make([]bool, len(text))
	for _, word := range w.all {
		for i := 0; ; {
			next := bytes.Index(w.scratch[i:], word)
			if next < 0 {
				break
			}
			i += next
			end := i + len(word)
			for end < len(w.scratch) && from[end] == from[end-1] { // a letter that becomes two, such as ß
				end++
			}
			for j := from[i]; j < from[end]; j++ {
				marked[j] = true
			}
			i = end
		}
	}
	b = append(b, '[')
	start, mark := 0, false
	for i := range text {
		if marked[i] != mark {
			b = append(canon.AppendString(b, text[start:i]), ',')
			start, mark = i, !mark
		}
	}
	b = canon.AppendString(b, text[start:])
	if mark { // the last piece is never a match
		b = append(b, `,""`...)
	}
	return append(b, ']')
}
