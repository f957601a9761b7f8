package jsonschema

import (
	"errors"
	"regexp"
	"regexp/syntax"
	"strings"
	"unicode/utf8"

	"github.com/dlclark/regexp2/v2"

	"quinto/fsm/canon"
)

// pattern is a compiled regular expression, or the error why there is none.
type pattern struct {
	re           *regexp.Regexp  // nil: prog matches every text
	prog         *syntax.Prog    // for texts that re does not match like Python; may be nil
	backtracking *regexp2.Regexp // used instead of re, see Backtrack
	size         int             // instructions
	memory       int             // memory, measured in instructions
	parseCost    int             // cost of parsing, in bytes of an ordinary pattern
	err          error
}

// classBytes is how many bytes of a translated pattern count as an instruction: \W in a class
// takes 12 KB.
const classBytes = 64

var errPatterns = errors.New("the patterns of the schema are too large")

// compile returns a pattern of at most limit instructions.
func compile(text string, limit int) *pattern {
	if limit <= 0 || len(text) > limit {
		return &pattern{err: errPatterns}
	}
	t := translation{source: text}
	text, short := t.inRE2()
	if !short {
		return &pattern{err: errPatterns, memory: limit}
	}
	long := t.cost()
	if long/classBytes > limit {
		return &pattern{err: errPatterns, memory: limit}
	}
	text = "(" + text + ")" // a pattern that begins with ^ would get its own tables for each class
	tree, err := syntax.Parse(text, syntax.Perl)
	var wrong *syntax.Error
	beyond := errors.As(err, &wrong) && wrong.Code == syntax.ErrInvalidRepeatSize
	if beyond {
		t = translation{source: t.source, nameCounts: true}
		if text, short = t.inRE2(); !short {
			return &pattern{err: errPatterns, memory: limit}
		}
		if tree, err = syntax.Parse(text, syntax.Perl); err == nil {
			err = counted(tree)
		}
	}
	if err != nil {
		return &pattern{err: err, memory: long / classBytes, parseCost: long}
	}
	n, classes := weigh(tree, limit)
	if classes += long / classBytes; n+classes > limit {
		return &pattern{err: errPatterns, memory: limit, parseCost: long}
	}
	prog, err := syntax.Compile(tree.Simplify())
	if err != nil {
		return &pattern{err: err}
	}
	p := &pattern{size: len(prog.Inst), memory: max(n, len(prog.Inst)) + classes, parseCost: long}
	if p.size > limit {
		p.err = errPatterns
		return p
	}
	if beyond || t.words {
		p.prog = prog
	}
	if !beyond {
		p.re, p.err = regexp.Compile(text)
	}
	return p
}

// wrongAnywhere reports whether a pattern that RE2 refuses is also wrong in Python, not just
// unsupported by RE2.
func wrongAnywhere(err error) bool {
	var e *syntax.Error
	if !errors.As(err, &e) {
		return false
	}
	switch e.Code {
	case syntax.ErrMissingBracket, syntax.ErrMissingParen, syntax.ErrUnexpectedParen, syntax.ErrTrailingBackslash,
		syntax.ErrMissingRepeatArgument, syntax.ErrInvalidCharRange:
		return true
	}
	return false
}

// collect compiles the patterns in a schema. An error is only reported when the pattern is
// used, because it may be ordinary data.
func (s *Schema) collect(n *node, left *int) {
	add := func(text string) {
		if s.patterns[text] == nil {
			p := compile(text, *left)
			s.patterns[text] = p
			*left -= p.memory
		}
	}
	for _, e := range n.elems {
		s.collect(e, left)
	}
	for _, key := range n.keys {
		m := n.members[key]
		switch {
		case key == "pattern" && m.is(canon.String):
			add(m.text)
		case key == "patternProperties":
			for _, text := range m.keys {
				add(text)
			}
		}
		s.collect(m, left)
	}
}

// matches reports whether text contains a match of the pattern.
func (r *run) matches(expression, text string) bool {
	p := r.patterns[expression]
	if p == nil { // from a meta-schema, where patterns are short
		r.spend(lookupSteps)
		p = compile(expression, MaxPatternSize)
	}
	if p.err != nil {
		r.halt(&Unusable{"The pattern " + repr(expression) + " cannot be used: " + p.err.Error()})
		return false
	}
	if p.backtracking != nil {
		return r.matchBacktracking(p, expression, text)
	}
	if p.prog != nil && (p.re == nil || strings.ContainsFunc(text, func(c rune) bool { return c >= utf8.RuneSelf })) {
		m := machine{prog: p.prog}
		return r.spend(1+p.size/machineSpeed) && m.match(text, func(met int) bool { return r.spend(1 + met/machineSpeed) })
	}
	return r.spend(1+len(text)*(1+p.size/8)/4) && p.re.MatchString(text)
}

// machineSpeed is how many instructions a machine follows in one step.
const machineSpeed = 8

// isRegex checks the format "regex", which only counts in definitions.
func (r *run) isRegex(text string) bool {
	if !r.spend(len(text)) {
		return true
	}
	p := compile(text, MaxPatternSize)
	if !r.spend(p.memory + p.parseCost/2) {
		return true
	}
	return p.err == nil || !r.usable && !wrongAnywhere(p.err)
}

// leftOut reports whether the pattern may be valid in Python, but is not supported by RE2.
func leftOut(text string) bool { return !wrongAnywhere(compile(text, MaxPatternSize).err) }
