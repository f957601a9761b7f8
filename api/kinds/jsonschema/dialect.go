package jsonschema

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"strconv"
	"strings"
	"sync"
)

// Python's meaning of \d, \s and \w, as RE2 writes it in a class. Each begins and ends with
// something that cannot end a range, so that [+-\w] is an error, as in Python.
const (
	digits = `\p{Nd}`
	blanks = `\p{Zs}\t-\r\x1c-\x1f\x{85}\p{Zl}\p{Zp}`
	word   = `\p{L}_\p{N}`
)

const (
	// maxTranslated bounds a pattern after the translation to RE2, in bytes: \W in a class
	// takes 12 KB.
	maxTranslated = 256 << 10
	// maxCounts bounds the number of counts in a pattern that has one above 1,000, because they
	// are written as nested groups.
	maxCounts = 200
)

// sets are the classes of characters by the letter of their escape. A capital letter stands for
// the complement.
var sets = map[byte]string{'d': digits, 's': blanks, 'w': word}

// classes are the same for use inside a class, with the complements.
var classes = sync.OnceValue(func() map[byte]string {
	all := map[byte]string{'d': digits, 's': blanks, 'w': word}
	for letter, set := range sets {
		tree, err := syntax.Parse("[^"+set+"]", syntax.Perl)
		if err != nil {
			panic(err) // cannot happen: they are constants
		}
		var b strings.Builder
		for i := 0; i < len(tree.Rune); i += 2 {
			fmt.Fprintf(&b, `\x{%x}-\x{%x}`, tree.Rune[i], tree.Rune[i+1])
		}
		all[letter-'a'+'A'] = b.String()
	}
	return all
})

var (
	manyLines = regexp.MustCompile(`^\(\?[a-zA-Z]*m`)
	anyCase   = regexp.MustCompile(`^\(\?[a-zA-Z]*i`)
	verbose   = regexp.MustCompile(`^(?:\(\?[a-z]+\))*\(\?[a-z]*x[a-z]*\)`)
	braces    = regexp.MustCompile(`^\{([0-9]*)(?:(,)([0-9]*))?\}`)
)

// countName begins the names of groups that stand for a count; see translation.
const countName = "quinto_count_"

// translation translates a Python pattern, as Kinto's schemas have it, to RE2.
type translation struct {
	source string
	end    string // what $ becomes
	// nameCounts writes each X{m,n} as a group whose name contains m and n, because RE2 does
	// not accept counts above 1,000.
	nameCounts bool
	// lookaround writes \b and \B as lookaround, because regexp2's own only know ASCII.
	lookaround bool

	out   []byte
	atom  int   // offset in out of the last thing that can be repeated
	open  []int // offsets in out of the open groups
	words bool  // there is a \b or \B
	count int   // number of named counts

	classes  int  // number of character classes
	caseless bool // (?i): RE2 then looks at each letter of each class
}

// foldedClass is the cost of a class under (?i), in bytes of an ordinary pattern.
const foldedClass = 32 << 10

// cost returns how many bytes of an ordinary pattern take about as long to parse.
func (t *translation) cost() int {
	if t.caseless {
		return len(t.out) + t.classes*foldedClass
	}
	return len(t.out)
}

// inRE2 translates the pattern. It returns false if the result would be too long or wrong. It does not
// change what it does not know.
func (t *translation) inRE2() (string, bool) {
	if t.end == "" {
		t.end = `(?:\n?\z)` // Python's $ also matches before a newline at the end
	}
	comments := t.lookaround && verbose.MatchString(t.source) && !strings.Contains(t.source, "-x:")
	for i := 0; i < len(t.source); {
		if len(t.out) > maxTranslated || t.count > maxCounts {
			return "", false
		}
		if comments && t.source[i] == '#' {
			comment, _, _ := strings.Cut(t.source[i:], "\n")
			i += len(comment)
			continue
		}
		if t.lookaround && strings.HasPrefix(t.source[i:], "(?#") {
			comment, _, closed := strings.Cut(t.source[i:], ")")
			if !closed {
				return "", false
			}
			t.out = append(t.out, "(?#)"...)
			i += len(comment) + 1
			continue
		}
		switch c := t.source[i]; c {
		case '{':
			i += t.repeat(t.source[i:])
			continue
		case '[':
			t.atom = len(t.out)
			i += t.class(t.source[i:])
			continue
		case '\\':
			t.atom = len(t.out)
			i += t.escape(t.source[i:], false)
			continue
		case '(':
			if manyLines.MatchString(t.source[i:]) {
				t.end = "$"
			}
			t.caseless = t.caseless || anyCase.MatchString(t.source[i:])
			t.open = append(t.open, len(t.out))
			t.out = append(t.out, c)
		case ')':
			if n := len(t.open); n > 0 {
				t.atom, t.open = t.open[n-1], t.open[:n-1]
			} else if t.lookaround {
				return "", false // it would close the group that Backtrack puts around the pattern
			}
			t.out = append(t.out, c)
		case '$':
			t.atom = len(t.out)
			t.out = append(t.out, t.end...)
		case '*', '+', '?':
			t.out = append(t.out, c)
		default:
			if c < 0x80 || c >= 0xc0 { // otherwise it is a part of a letter
				t.atom = len(t.out)
			}
			t.out = append(t.out, c)
		}
		i++
	}
	return string(t.out), true
}

// escape translates an escape sequence, and returns its length.
func (t *translation) escape(s string, inClass bool) int {
	t.classes++
	if len(s) == 1 {
		t.out = append(t.out, s...)
		return 1
	}
	lower := s[1] | 0x20
	hexadecimal := map[byte]int{'x': 2, 'u': 4, 'U': 8}[s[1]]
	switch {
	case sets[lower] != "" && inClass:
		t.out = append(t.out, classes()[s[1]]...)
	case sets[s[1]] != "":
		t.out = append(append(append(t.out, '['), sets[s[1]]...), ']')
	case sets[lower] != "":
		t.out = append(append(append(t.out, "[^"...), sets[lower]...), ']')
	case s[1] == '0':
		n := 2
		for n < len(s) && n < 4 && s[n] >= '0' && s[n] <= '7' {
			n++
		}
		t.out = append(append(append(t.out, `\x{`...), octal(s[1:n])...), '}')
		return n
	case hexadecimal > 0 && len(s) >= 2+hexadecimal:
		t.out = append(append(append(t.out, `\x{`...), s[2:2+hexadecimal]...), '}')
		return 2 + hexadecimal
	case s[1] == 'b' && inClass:
		t.out = append(t.out, `\x08`...)
	case s[1] == 'b' && t.lookaround:
		t.out = append(t.out, `(?:(?<=[`+word+`])(?![`+word+`])|(?<![`+word+`])(?=[`+word+`]))`...)
	case s[1] == 'B' && t.lookaround && !inClass:
		t.out = append(t.out, `(?:(?<=[`+word+`])(?=[`+word+`])|(?<![`+word+`])(?![`+word+`]))`...)
	case s[1] == 'Z':
		t.out = append(t.out, `\z`...)
	default:
		t.words = t.words || s[1] == 'b' || s[1] == 'B'
		t.out = append(t.out, s[:2]...)
	}
	return 2
}

// octal converts an octal number to hexadecimal.
func octal(digits string) string {
	n, _ := strconv.ParseUint(digits, 8, 16) // the digits are octal
	return strconv.FormatUint(n, 16)
}

// class translates a set in brackets, and returns its length.
func (t *translation) class(s string) int {
	t.classes++
	i := 1
	if strings.HasPrefix(s[i:], "^") {
		i++
	}
	if strings.HasPrefix(s[i:], "]") { // it belongs to the set
		i++
	}
	t.out = append(t.out, s[:i]...)
	for i < len(s) {
		switch s[i] {
		case '\\':
			i += t.escape(s[i:], true)
			continue
		case '[': // RE2 knows [:alpha:], Python does not
			t.out = append(t.out, '\\')
		case ']':
			t.out = append(t.out, ']')
			return i + 1
		}
		t.out = append(t.out, s[i])
		i++
	}
	return i
}

// repeat translates {m,n}, and returns its length. Without m it begins at 0.
func (t *translation) repeat(s string) int {
	m := braces.FindStringSubmatch(s)
	if m == nil || m[0] == "{}" {
		t.atom = len(t.out)
		t.out = append(t.out, '{')
		return 1
	}
	least, most := m[1], m[3]
	if least == "" {
		least = "0"
	}
	if m[2] == "" {
		most = least
	}
	if !t.nameCounts {
		t.out = fmt.Appendf(t.out, "{%s,%s}", least, most)
		return len(m[0])
	}
	t.count++
	counted := string(t.out[t.atom:]) // the name ends with a number, because names must be unique
	t.out = fmt.Appendf(t.out[:t.atom], "(?P<%s%s_%s_%d>%s)", countName, least, most, len(t.out), counted)
	if strings.HasPrefix(s[len(m[0]):], "?") { // greedy or not makes no difference here
		return len(m[0]) + 1
	}
	return len(m[0])
}

// counted replaces the groups that stand for counts by repetitions.
func counted(tree *syntax.Regexp) error {
	for _, sub := range tree.Sub {
		if err := counted(sub); err != nil {
			return err
		}
	}
	bounds, found := strings.CutPrefix(tree.Name, countName)
	if !found {
		return nil
	}
	least, rest, _ := strings.Cut(bounds, "_")
	most, _, _ := strings.Cut(rest, "_")
	var err error
	tree.Op, tree.Name, tree.Cap, tree.Max = syntax.OpRepeat, "", 0, -1
	if tree.Min, err = strconv.Atoi(least); err == nil && most != "" {
		tree.Max, err = strconv.Atoi(most)
	}
	if err != nil || tree.Max >= 0 && tree.Max < tree.Min {
		return &syntax.Error{Code: syntax.ErrInvalidRepeatSize, Expr: "{" + least + "," + most + "}"}
	}
	return nil
}

// weigh returns roughly how many instructions a pattern needs, or more than limit. classes is
// the memory of its character classes, measured in instructions. It counts them once, because
// repetitions share them.
func weigh(tree *syntax.Regexp, limit int) (instructions, classes int) {
	n := 1
	if tree.Op == syntax.OpLiteral {
		n = len(tree.Rune)
	} else {
		classes = len(tree.Rune) / classRunes
	}
	for _, sub := range tree.Sub {
		more, room := weigh(sub, limit)
		if n, classes = n+more, classes+room; n > limit || classes > limit {
			return limit + 1, classes
		}
	}
	if times := max(tree.Min, tree.Max, 1); tree.Op == syntax.OpRepeat && times > limit/max(n, 1) {
		return limit + 1, classes
	} else if tree.Op == syntax.OpRepeat {
		return n * times, classes
	}
	return n, classes
}

// classRunes is how many runes of a class take as much memory as an instruction. \w has about
// 1,500.
const classRunes = 32
