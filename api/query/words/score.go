package words

import (
	"bytes"
	"slices"

	"quinto/fsm/canon"
)

// A word weighs more in an earlier field, in a shorter field, and when it is repeated. Each
// repetition adds less, as in BM25. Other records play no part, and there are no floats, so pages
// are stable and all machines agree.
const (
	weightUnit  = 1000 // what a word approaches in the last field
	usualLength = 20   // words of a field
)

// Score says how well a record fits: the sum of the weights of the Terms. A prefix has the greatest
// weight of its words.
func (q *Query) Score(t *Text) (score int64) {
	for _, term := range q.terms {
		pattern := append(append(make([]byte, 0, MaxWordBytes+2), ' '), term.Text...)
		if !term.Prefix {
			pattern = append(pattern, ' ')
		}
		best := 0
		t.weigh(pattern, func(_ []byte, weight int) { best = max(best, weight) })
		score += int64(best)
	}
	return score
}

// Weights calls fn for each word of a record once, in sorted order, with a weight between 1 and
// 36,000. No word has a byte below '0'. fn may keep it.
func (f *Fields) Weights(data canon.Value, fn func(word []byte, weight int)) {
	var t Text
	t.Read(f, data)
	t.weigh([]byte{' '}, fn)
}

// occurrence is a word in one of the fields.
type occurrence struct {
	word  []byte
	field int
}

// weigh is Weights for the words at a pattern, which begins with a space.
func (t *Text) weigh(pattern []byte, fn func(word []byte, weight int)) {
	all := make([]occurrence, 0, 64)
	for field, f := range t.fields {
		rest := t.words[f.from:f.to]
		for i := bytes.Index(rest, pattern); i >= 0; i = bytes.Index(rest, pattern) {
			rest = rest[i+1:]
			if n := bytes.IndexByte(rest, ' '); n > 0 {
				all, rest = append(all, occurrence{rest[:n:n], field}), rest[n:]
			}
		}
	}
	slices.SortFunc(all, func(a, b occurrence) int { return bytes.Compare(a.word, b.word) })
	for len(all) > 0 {
		var times [MaxFields]int
		word, weight := all[0].word, 0
		for ; len(all) > 0 && bytes.Equal(all[0].word, word); all = all[1:] {
			times[all[0].field]++
		}
		for i, f := range t.fields {
			n := times[i] * usualLength
			weight += (len(t.fields) - i) * weightUnit * n / (n + usualLength/2 + f.count)
		}
		fn(word, weight)
	}
}
