package search

import (
	"unicode/utf8"

	"quinto/api/query/words"
	"quinto/fsm/canon"
)

// Limits of what a hit shows: how many fields, how much of a field's name, and how many letters
// before and after the beginning of a match.
const (
	maxFields     = 3
	maxFieldBytes = 100
	before, after = 40, 120
)

// appendMatches appends the fields of a matching record in which the words are, as a JSON array.
func appendMatches(b []byte, q *words.Query, id string, data canon.Value) []byte {
	shown := 0
	b = append(b, '[')
	q.Highlight(id, data, func(at canon.Place, text string, found []words.Span) bool {
		if shown++; shown > 1 {
			b = append(b, ',')
		}
		field := "id"
		if at != nil {
			field = at.Path(maxFieldBytes)
		}
		b = canon.AppendString(append(b, `{"field":`...), field)
		b = append(appendExcerpt(append(b, `,"text":`...), text, found), '}')
		return shown < maxFields
	})
	return append(b, ']')
}

// appendExcerpt appends the part of a text around its first match, as a JSON array of pieces: every
// second one is a match, and the last one is none.
func appendExcerpt(b []byte, text string, found []words.Span) []byte {
	begin, end := found[0].From, found[0].From
	for range before {
		_, n := utf8.DecodeLastRuneInString(text[:begin])
		begin -= n
	}
	for range after {
		_, n := utf8.DecodeRuneInString(text[end:])
		end += n
	}
	var head, tail string
	if begin > 0 {
		head = "…"
	}
	if end < len(text) {
		tail = "…"
	}
	b = append(b, '[')
	for _, s := range found {
		if s.From >= end {
			break
		}
		b = append(canon.AppendString(b, head+text[begin:s.From]), ',')
		head, begin = "", min(s.To, end)
		b = append(canon.AppendString(b, text[s.From:begin]), ',')
	}
	return append(canon.AppendString(b, text[begin:end]+tail), ']')
}
