package jsonschema

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/dlclark/regexp2/v2"
)

// MaxBacktrack bounds one match of a pattern that needs backtracking. A longer one is
// *Unusable. MaxSteps bounds all matches of a validation together. The library only looks at its
// clock every 100 ms, so a match can take about 0.2 s.
const MaxBacktrack = 20 * time.Millisecond

// maxBacktrackSlots bounds the memory of one such match, in words of 8 bytes. It is more than a
// match needs that ends in time.
const maxBacktrackSlots = 4 << 20

// maxBacktrackDepth bounds how deep the groups of such a pattern are nested. The time to compile it
// grows with the square of that.
const maxBacktrackDepth = 100

// The time to compile such a pattern grows with the cube of its length, and cannot be interrupted.
// These bound one pattern and all of a schema, in bytes.
const (
	maxBacktrackBytes    = 2000
	maxAllBacktrackBytes = 10_000
)

// stepTime is how long a step takes.
const stepTime = 100 * time.Nanosecond

// Backtrack lets the schema use patterns that RE2 does not support (lookaround, back
// references), with backtracking, like Python. Call it before the schema is used by others.
// Whether a validation finishes then depends on the speed of the machine, so only the node that
// decides may use it.
func (s *Schema) Backtrack() {
	left := maxAllBacktrackBytes
	for _, text := range slices.Sorted(maps.Keys(s.patterns)) { // the same ones are left out every time
		p := s.patterns[text]
		if p.err == nil || errors.Is(p.err, errPatterns) || wrongAnywhere(p.err) {
			continue
		}
		if len(text) > min(left, maxBacktrackBytes) {
			p.err = errPatterns
			continue
		}
		left -= len(text)
		t := translation{source: text, end: `(?=\n?\z)`, lookaround: true}
		translated, short := t.inRE2()
		if !short {
			continue
		}
		// The library's own search for where a match can begin ignores the time, so the pattern searches.
		re, err := regexp2.Compile(`\A(?s:.*?)(?:`+translated+`)`, regexp2.OptionMaxNestingDepth(maxBacktrackDepth),
			regexp2.OptionMaxBacktrackingStackSize(maxBacktrackSlots), regexp2.OptionMaintainCaptureOrder(), regexp2.RE2) // with the named groups of Python
		if err != nil {
			continue // p.err says why the pattern cannot be used
		}
		re.MatchTimeout = MaxBacktrack
		s.patterns[text] = &pattern{backtracking: re, size: p.size, memory: p.memory}
	}
}

// matchBacktracking matches with backtracking, and counts the time that it takes as steps.
func (r *run) matchBacktracking(p *pattern, expression, text string) bool {
	if !r.spend(1 + len(text)/4) {
		return false
	}
	begun := time.Now()
	match, err := p.backtracking.MatchString(text)
	if err != nil {
		r.halt(&Unusable{"The pattern " + repr(expression) + " takes too long"})
		return false
	}
	return r.spend(int(time.Since(begun)/stepTime)) && match
}
