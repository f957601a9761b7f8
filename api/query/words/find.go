package words

import (
	"bytes"
	"slices"

	"quinto/fsm/canon"
)

// maxSpans bounds how often one word of a search is shown in one text.
const maxSpans = 200

// MatchAll is Match for a record without a text index: it looks at the id and at all strings and
// numbers, however long. t only saves allocations.
func (q *Query) MatchAll(t *Text, id string, data canon.Value) bool {
	return q.Len() > 0 && q.walk(t, id, data, func(canon.Place, string, [][]byte) bool { return true })
}

// Possible returns false for most records that MatchAll would refuse, and is many times faster. It
// looks at the JSON as it is stored, which is all ASCII if it has no backslash.
func (q *Query) Possible(t *Text, id string, data canon.Value) bool {
	if bytes.IndexByte(data, '\\') >= 0 {
		return true
	}
	*t = Text{words: t.words[:0], unlimited: true, uncut: true}
	t.add(id, nil)
	for _, c := range data {
		t.words = append(t.words, lowerASCII(c))
	}
	return !slices.ContainsFunc(q.terms, func(term Term) bool { return !bytes.Contains(t.words, []byte(term.Text)) })
}

// Highlight calls fn for each text of a record that has a word of the search which the texts before
// it lack, until fn returns false. The place of the id is nil. found is sorted, without overlaps, and
// not empty.
func (q *Query) Highlight(id string, data canon.Value, fn func(at canon.Place, text string, found []Span) bool) {
	var t Text
	q.walk(&t, id, data, func(at canon.Place, text string, patterns [][]byte) bool {
		return fn(at, text, t.locate(text, patterns))
	})
}

// walk reads one text of a record after the other into t, and calls fn for those with a pattern that
// was not seen before. It reports whether all were seen.
func (q *Query) walk(t *Text, id string, data canon.Value, fn func(at canon.Place, text string, patterns [][]byte) bool) bool {
	var seen [MaxWords]bool
	left := q.Len()
	look := func(at canon.Place, text string, patterns [][]byte) bool {
		*t = Text{words: t.words[:0], unlimited: true, uncut: q.reach == parts}
		t.add(text, nil)
		before := left
		for i, p := range patterns {
			if !seen[i] && t.has(p) {
				seen[i] = true
				left--
			}
		}
		return (left == before || fn(at, text, patterns)) && left > 0
	}
	if look(nil, id, q.patterns) {
		data.Leaves(func(at canon.Place, leaf canon.Value) bool {
			if leaf.Kind() == canon.Number {
				return look(at, string(leaf), q.numbers)
			}
			text, ok := leaf.String()
			return !ok || look(at, text, q.patterns)
		})
	}
	return left == 0
}

// locate returns where patterns are in a text, which is all that t has read.
func (t *Text) locate(text string, patterns [][]byte) []Span {
	var inWords []Span
	for _, p := range patterns {
		for from, n := 0, 0; n < maxSpans; n++ {
			i := bytes.Index(t.words[from:], p)
			if i < 0 {
				break
			}
			end := from + i + len(bytes.TrimRight(p, " "))
			inWords, from = append(inWords, Span{end - len(bytes.Trim(p, " ")), end}), end
		}
	}
	inWords = joined(inWords)
	found, i := make([]Span, len(inWords)), 0
	t.words = t.words[:0]
	t.add(text, func(at int, source Span) {
		for i < len(inWords) && at >= inWords[i].To {
			i++
		}
		if i < len(inWords) && at >= inWords[i].From {
			if found[i].To == 0 {
				found[i].From = source.From
			}
			found[i].To = source.To
		}
	})
	return joined(found)
}

// joined sorts spans, and makes one of those that overlap or touch.
func joined(spans []Span) (all []Span) {
	slices.SortFunc(spans, func(a, b Span) int { return a.From - b.From })
	for _, s := range spans {
		if last := len(all) - 1; last >= 0 && s.From <= all[last].To {
			all[last].To = max(all[last].To, s.To)
		} else {
			all = append(all, s)
		}
	}
	return all
}
