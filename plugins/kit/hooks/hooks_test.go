package hooks

import (
	"strings"
	"testing"

	"quinto/fsm/canon"
)

func filters(pattern string) (Filters, string) {
	return ReadFilters(canon.Set([]byte("{}"), "id", quoted(pattern)))
}

// Each event compiles up to 600 patterns of one object, and that cannot be interrupted.
func TestPatternThatIsSlowToCompileIsRefused(t *testing.T) {
	for pattern, refused := range map[string]bool{
		"^" + strings.Repeat("a?", maxOperators):                            false,
		"^(" + strings.Repeat("name|", 150) + "last)$":                      false,
		"^" + strings.Repeat("a?", maxOperators+1):                          true,
		"^" + strings.Repeat("(a)|(", 100) + "^" + strings.Repeat(")", 100): true,
	} {
		if _, why := filters(pattern); (why != "") != refused {
			t.Errorf("%.20s…: %q", pattern, why)
		}
	}
}

func TestGroupsAreNumberedAsInPython(t *testing.T) {
	f, why := filters(`^(?P<x>a)(b)\2$`)
	if ok, err := f.Match(Values{"id": quoted("abb")}); why != "" || !ok || err != nil {
		t.Error(why, ok, err)
	}
}
