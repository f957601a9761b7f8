package plan

import (
	"strings"
	"testing"

	"quinto/fsm"
)

func TestAStarStandsForAPartOfOneID(t *testing.T) {
	long := fsm.Path(strings.Repeat("a", 400))
	for _, c := range []struct {
		pattern, path fsm.Path
		want          bool
	}{
		{"/buckets/a*", "/buckets/ab", true}, {"/buckets/a*", "/buckets/a", false}, {"/buckets/a", "/buckets/ab", false},
		{"/buckets/**", "/buckets/a", false}, {"/buckets/**", "/buckets/ab", true}, {"/buckets/*a*a", "/buckets/aaaa", true},
		{"/buckets/*a*a", "/buckets/aaa", false}, {"/buckets/?*", "/buckets/ab", false}, {"/buckets/*", "/buckets/a/groups/g", false},
		{"/buckets/*/groups/*", "/buckets/a/groups/g", true}, {"/buckets/*/groups/*", "/buckets/groups/collections/c", false},
		{"/buckets/*" + long[:200] + "b/groups/*", "/buckets/" + long + "/groups/g", false},
	} {
		if newWildcard(c.pattern).matches(c.path) != c.want {
			t.Errorf("%s with %s: %v", c.pattern, c.path, !c.want)
		}
	}
}
