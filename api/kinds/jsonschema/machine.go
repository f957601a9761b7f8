package jsonschema

import (
	"regexp/syntax"
	"unicode"
	"unicode/utf8"
)

// machine runs the program of a pattern that Go's regexp cannot run: with \b next to letters
// beyond ASCII, or with counts above 1,000. It follows all paths through the program at the
// same time, so it takes linear time (Pike's algorithm).
type machine struct {
	prog    *syntax.Prog
	seen    []int // for each instruction: the position at which it was last reached, plus 1
	stack   []uint32
	waiting []uint32 // instructions after the letter that was read
}

// match reports whether text contains a match. It calls spend at each position, with the number
// of instructions that were reached.
func (m *machine) match(text string, spend func(n int) bool) bool {
	m.seen = make([]int, len(m.prog.Inst))
	before := rune(-1)
	for position := 1; ; position++ {
		next, size := rune(-1), 0
		if len(text) > 0 {
			next, size = utf8.DecodeRuneInString(text)
		}
		met, found := m.step(position, next, between(before, next))
		if found || size == 0 || !spend(met) {
			return found
		}
		before, text = next, text[size:]
	}
}

// step follows all paths up to the next letter, and past it.
func (m *machine) step(position int, next rune, here syntax.EmptyOp) (met int, found bool) {
	m.stack = append(append(m.stack[:0], m.waiting...), uint32(m.prog.Start))
	m.waiting = m.waiting[:0]
	for len(m.stack) > 0 {
		at := m.stack[len(m.stack)-1]
		m.stack = m.stack[:len(m.stack)-1]
		if m.seen[at] == position {
			continue
		}
		m.seen[at] = position
		met++
		switch i := &m.prog.Inst[at]; i.Op {
		case syntax.InstMatch:
			return met, true
		case syntax.InstAlt, syntax.InstAltMatch:
			m.stack = append(m.stack, i.Out, i.Arg)
		case syntax.InstCapture, syntax.InstNop:
			m.stack = append(m.stack, i.Out)
		case syntax.InstEmptyWidth:
			if syntax.EmptyOp(i.Arg)&^here == 0 {
				m.stack = append(m.stack, i.Out)
			}
		case syntax.InstRune, syntax.InstRune1, syntax.InstRuneAny, syntax.InstRuneAnyNotNL:
			if next >= 0 && i.MatchRune(next) {
				m.waiting = append(m.waiting, i.Out)
			}
		}
	}
	return met, false
}

// between returns the conditions that hold between two letters. -1 is an end of the text.
func between(before, next rune) syntax.EmptyOp {
	here := syntax.EmptyOpContext(before, next) &^ (syntax.EmptyWordBoundary | syntax.EmptyNoWordBoundary)
	if isWord(before) != isWord(next) {
		return here | syntax.EmptyWordBoundary
	}
	return here | syntax.EmptyNoWordBoundary
}

func isWord(r rune) bool { return r == '_' || unicode.IsLetter(r) || unicode.IsNumber(r) }
