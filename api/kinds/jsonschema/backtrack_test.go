package jsonschema

import (
	"errors"
	"strings"
	"testing"
	"time"
)

// Patterns that RE2 does not support work after Backtrack, and only then.
func TestBacktrack(t *testing.T) {
	for _, c := range []struct {
		pattern, text string
		valid         bool
	}{
		{`^(?!draft).*$`, "post", true}, {`^(?!draft).*$`, "draft-1", false},
		{`^(?=.*\\d)(?=.*[a-z]).{4,}$`, "a1bc", true}, {`^(?=.*\\d)(?=.*[a-z]).{4,}$`, "abcd", false},
		{`^(a|b)\\1$`, "aa", true}, {`^(a|b)\\1$`, "ab", false}, {`^(?P<x>é)\\1$`, "éé", true}, {`(?<=a)b`, "ab", true},
		{`^(?!.*\\bété\\b)`, "un été chaud", false}, {`^(?!.*\\bété\\b)`, "sociétés", true},
		{`^(?=.*\\bпривет\\b)`, "привет мир", true}, {`(?=é\\Bt)`, "été", true}, {`(?=é\\B)`, "é é", false},
	} {
		s, err := Compile(value(t, `{"properties":{"a":{"pattern":"`+c.pattern+`"}}}`))
		if err != nil {
			t.Fatal(err)
		}
		object := value(t, `{"a":"`+c.text+`"}`)
		var unusable *Unusable
		if _, err := s.Validate(object, nil); !errors.As(err, &unusable) {
			t.Errorf("%s without being asked: %v", c.pattern, err)
		}
		s.Backtrack()
		if f, err := s.Validate(object, nil); err != nil || (f == nil) != c.valid {
			t.Errorf("%s of %q: %v, %v", c.pattern, c.text, f, err)
		}
	}
}

// A pattern that would never finish is stopped, and so are many slow ones together.
func TestBacktrackIsBounded(t *testing.T) {
	s, err := Compile(value(t, `{"properties":{"a":{"items":{"pattern":"^(?!x)(a+)+$"}}}}`))
	if err != nil {
		t.Fatal(err)
	}
	s.Backtrack()
	begun := time.Now()
	var unusable *Unusable
	slow := `"` + strings.Repeat("a", 60) + `!"`
	if _, err := s.Validate(value(t, `{"a":[`+slow+strings.Repeat(","+slow, 200)+`]}`), nil); !errors.As(err, &unusable) || !strings.Contains(err.Error(), "takes") {
		t.Error(err)
	}
	if took := time.Since(begun); took > 20*time.Second {
		t.Errorf("took %v", took)
	}
}

// The library's own limit of memory would refuse a text of a few pages.
func TestBacktrackHasRoomForALongText(t *testing.T) {
	s, err := Compile(value(t, `{"pattern":"^((?!<script).)*$"}`))
	if err != nil {
		t.Fatal(err)
	}
	s.Backtrack()
	re := s.patterns["^((?!<script).)*$"].backtracking
	re.MatchTimeout = time.Minute // this test is not about the speed of the machine
	if match, err := re.MatchString(strings.Repeat("word ", 20_000)); !match || err != nil {
		t.Errorf("%v, %v", match, err)
	}
}

// The library's own search for the start of a pattern would take seconds here, without a timeout.
func TestBacktrackLooksAtTheTimeWhileItSearches(t *testing.T) {
	pattern := "(?i)" + strings.Repeat("a", 1900) + "b(?!z)"
	s, err := Compile(value(t, `{"pattern":"`+pattern+`"}`))
	if err != nil {
		t.Fatal(err)
	}
	s.Backtrack()
	if _, err := s.patterns[pattern].backtracking.MatchString(strings.Repeat("a", 1_000_000)); err == nil {
		t.Error("the search was not stopped")
	}
}

// Compiling cannot be interrupted. The numbers are those of docs/reference/limits.md.
func TestBacktrackOnlyCompilesWithinItsLimits(t *testing.T) {
	deep := func(n int) string { return "(?!z)" + strings.Repeat("(", n) + "a" + strings.Repeat(")", n) }
	long := func(letter string, n int) string { return "(?!z)" + strings.Repeat(letter, n-len("(?!z)")) }
	five := []string{long("a", 2000), long("b", 2000), long("c", 2000), long("d", 2000), long("e", 2000)}
	for name, c := range map[string]struct {
		patterns []string
		compiled int
	}{
		"99 groups": {[]string{deep(99)}, 1}, "100 groups": {[]string{deep(100)}, 0},
		"2,000 bytes": {five[:1], 1}, "2,001 bytes": {[]string{long("a", 2001)}, 0},
		"10,000 bytes in all": {five, 5}, "more in all": {append(five[:5:5], long("f", 6)), 5},
	} {
		s, err := Compile(value(t, `{"allOf":[{"pattern":"`+strings.Join(c.patterns, `"},{"pattern":"`)+`"}]}`))
		if err != nil {
			t.Fatal(err)
		}
		s.Backtrack()
		compiled := 0
		for _, p := range s.patterns {
			if p.backtracking != nil {
				compiled++
			}
		}
		if compiled != c.compiled {
			t.Errorf("%s: %d patterns are compiled, want %d", name, compiled, c.compiled)
		}
	}
}

func TestBacktrackReadsGroupsAndCommentsLikePython(t *testing.T) {
	for _, c := range []struct {
		pattern, text string
		valid         bool
	}{
		{`^(?P<x>a)(b)\\2$`, "abb", true}, {`^(?P<x>a)(b)\\1$`, "abb", false},
		{`(?x) ^a b $ # letters`, "ab", true}, {`(?x) ^a # 1) first\n b`, "ab", true}, {`(?#[)^\\w$`, "é", true},
	} {
		s, err := Compile(value(t, `{"pattern":"`+c.pattern+`"}`))
		if err != nil {
			t.Fatal(err)
		}
		s.Backtrack()
		if f, err := s.Validate(value(t, `"`+c.text+`"`), nil); err != nil || (f == nil) != c.valid {
			t.Errorf("%s of %q: %v, %v", c.pattern, c.text, f, err)
		}
	}
}
