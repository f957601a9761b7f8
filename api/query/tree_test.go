package query

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"quinto/api/query/words"
)

// fullOptions are those of a list of records with a text index.
func fullOptions() Options {
	o := testOptions
	o.Groups, o.SearchName, o.SearchFields = true, "search", words.NewFields([]string{"a", "b"})
	return o
}

// checkShortcuts checks that what lets a reader skip objects never skips a match, and that groups
// do not depend on the order of reading.
func checkShortcuts(t *testing.T, q *Query, objects []Object) {
	t.Helper()
	matches := slices.DeleteFunc(slices.Clone(objects), func(o Object) bool { return !q.Match(o) })
	for _, o := range matches {
		if !bytes.Contains(o.Data, q.Needle()) || o.Deleted && !q.MatchesTombstones() {
			t.Fatalf("%s: %+v would be skipped", q.Shape(), o)
		}
	}
	if q.Group != nil {
		rows := groupsOf(t, q, matches)
		if slices.Reverse(matches); rows != groupsOf(t, q, matches) {
			t.Fatalf("other groups than %s in the other order", rows)
		}
	}
}

func groupsOf(t *testing.T, q *Query, objects []Object) string {
	t.Helper()
	g := q.NewGroups(1 << 20)
	for _, o := range objects {
		g.Add(o)
	}
	rows, err := g.Rows()
	if err != nil {
		return err.Error()
	}
	return string(mustCanonical(t, string(rows)))
}

// leaves are filters as members of an object, and as parameters that mean the same.
var leaves = [][2]string{{`"a":1`, "a=1"}, {`"a":"x"`, "a=x"}, {`"not_b":null`, "not_b=null"}, {`"min_a":1`, "min_a=1"},
	{`"in_b":[1,"x"]`, "in_b=1,x"}, {`"exclude_id":["r1","r2"]`, "exclude_id=r1,r2"}, {`"has_a":false`, "has_a=false"},
	{`"contains_a":1`, "contains_a=1"}, {`"contains_any_b":[1,2]`, "contains_any_b=[1,2]"}, {`"like_a":"X*"`, "like_a=X*"},
	{`"a.c":1`, "a.c=1"}, {`"lt_last_modified":"9"`, "lt_last_modified=9"}}

// randomTree returns a word, its value, and what it should match, which only uses plain queries.
func randomTree(t *testing.T, r *rand.Rand, levels int) (word, value string, holds func(Object) bool) {
	word = []string{wordAny, wordAll, wordNone}[r.IntN(3)]
	var objects []string
	var tests []func(Object) bool
	for range 1 + r.IntN(3) {
		leaf := leaves[r.IntN(len(leaves))]
		members, plain, inner := leaf[0], mustParse(t, leaf[1]), func(Object) bool { return true }
		if levels > 1 && r.IntN(2) == 0 {
			var w, v string
			w, v, inner = randomTree(t, r, levels-1)
			members += fmt.Sprintf(",%q:%s", w, v)
		}
		objects, tests = append(objects, "{"+members+"}"), append(tests, func(o Object) bool { return plain.Match(o) && inner(o) })
	}
	return word, "[" + strings.Join(objects, ",") + "]", func(o Object) bool {
		n := 0
		for _, test := range tests {
			if test(o) {
				n++
			}
		}
		return word == wordAny && n > 0 || word == wordAll && n == len(tests) || word == wordNone && n == 0
	}
}

func TestTreesMeanWhatTheirPartsMean(t *testing.T) {
	objects := []Object{{ID: "gone", Deleted: true}}
	values := []string{`1`, `1.0`, `"x"`, `null`, `[1,3]`, `{"c":1}`}
	for _, a := range values {
		for _, b := range values {
			for _, first := range []string{"a", "z"} {
				objects = append(objects, Object{ID: fmt.Sprint("r", len(objects)), LastModified: int64(len(objects)), Data: fmt.Appendf(nil, `{%q:%s,"b":%s}`, first, a, b)})
			}
		}
	}
	r := rand.New(rand.NewPCG(1, 1))
	for range 500 {
		word, value, holds := randomTree(t, r, 3)
		q := mustParse(t, word+"="+value)
		for _, o := range objects {
			if want := !o.Deleted && holds(o); q.Match(o) != want {
				t.Fatalf("%s=%s with %s %s: want %v", word, value, o.ID, o.Data, want)
			}
		}
		checkShortcuts(t, mustParse(t, "_before=99&"+word+"="+value), objects)
	}
}

func TestErrorsSayWhere(t *testing.T) {
	deep := func(n int) string {
		return `any=[{` + strings.Repeat(`"any":[{`, n-1) + `"a":1` + strings.Repeat("}]", n)
	}
	many := `any=[` + strings.Repeat(`{"a":1},`, MaxFilters-1) + `{"a":1}]`
	mustParse(t, deep(MaxLevels))
	mustParse(t, many)
	for query, want := range map[string]string{
		`any=[{"a":1}`:                                     "any",
		`any=[{"a":1}]&any=[{"a":2}]`:                      "any",
		`any=[{"a":1},2]`:                                  "any[1]",
		`any=[{"a":1},{}]`:                                 "any[1]",
		`all=[{"_since":1}]`:                               "all[0]._since",
		`none=[{"in_a":"1,2"}]`:                            "none[0].in_a",
		`any=[{"a":1},{"none":[{"like_a":1}]}]`:            "any[1].none[0].like_a",
		`any=[{"min_last_modified":"x"}]`:                  "any[0].min_last_modified",
		`any=[{"search":1}]`:                               "any[0].search",
		`search=a b c d e f&none=[{"search":"g h i j k"}]`: "none[0].search",
		`search=a&search=b`:                                "search",
		`_group=a,b,c,d`:                                   "_group",
		`_group=["a","a"]`:                                 "_group",
		`_group=a,a`:                                       "_group",
		`_sum=`:                                            "_sum",
		deep(MaxLevels + 1):                                strings.Repeat("any[0].", MaxLevels) + "any",
		many + "&b=1":                                      "",
	} {
		var bad *Error
		if _, err := Parse(query, fullOptions()); !errors.As(err, &bad) || bad.Details[0].Name != want {
			t.Errorf("%s: %v, want an error at %q", query, err, want)
		}
	}
}

func TestFieldsMayStillHaveTheseNames(t *testing.T) {
	o := Object{Data: []byte(`{"any":true,"all":["x"],"none":[{"a":1}],"search":"y"}`)}
	q, err := Parse(`any=true&all=["x"]&eq_none=[{"a":1}]&eq_search=y`, fullOptions())
	if err != nil || !q.Match(o) || mustParse(t, "none=[]").Match(o) {
		t.Errorf("not compared as fields: %v", err)
	}
}

func TestASearchInATreeNeedsAnIndex(t *testing.T) {
	mustParse(t, `search=x&all=[{"eq_search":"x"}]`)
	if _, err := Parse(`all=[{"search":"x"}]`, testOptions); err == nil {
		t.Error("it is taken for a field")
	}
}

func TestNamesInQuotes(t *testing.T) {
	o := Object{Data: mustCanonical(t, `{"due-day":3,"a b":{"नाम":1},"any_x":[1],"x":[2],"min_due-day":9}`)}
	for query, want := range map[string]bool{
		`min_"due-day"=3`:                 true,
		`min_"due-day"=4`:                 false,
		`min_due-day=9`:                   false,
		`eq_min_due-day=9`:                true,
		`all=[{"eq_\"a b.नाम\"":1}]`:      true,
		`contains_"any_x"=1`:              true,
		`contains_any_x=1`:                false,
		`has_""=true`:                     false,
		`none=[{"in_\"due-day\"":[2,3]}]`: false,
	} {
		if mustParse(t, query).Match(o) != want {
			t.Errorf("%s: want %v", query, want)
		}
	}
	for _, query := range []string{`none=[{"eq_\"s":1}]`, `none=[{"in_\"s\"x":[1]}]`, `none=[{"eq_":1}]`} {
		if _, err := Parse(query, Options{MaxFetch: 10}); err == nil {
			t.Errorf("%s would match everything", query)
		}
	}
	if by := mustParse(t, `_sort=due-day,-"a\u002cb"`).Sort[1]; by.Field != "a,b" || !by.Desc {
		t.Errorf("sorted by %+v", by)
	}
}

func TestShapeHasNoValues(t *testing.T) {
	q := mustParse(t, `status=secret&any=[{"a":1,"min_b":2},{"c":3},{"c":4}]&_sort=-price&_limit=3`)
	if got := q.Shape(); got != "any(a&min_b|c)&status&_sort=-price" {
		t.Error(got)
	}
}

func TestGroupsAndSums(t *testing.T) {
	many := make([]string, MaxGroups+1)
	for i := range many {
		many[i] = fmt.Sprint(i)
	}
	for _, c := range []struct{ query, values, want string }{
		{"_sum=a", ``, `[{"id":"all","group":{},"count":0,"sum":0,"summed":0}]`},
		{"_sum=a", `0.1 0.2 "3" null`, `"count":4,"sum":0.3,"summed":2`},
		{"_sum=a", `1e300 -0.25 -1e300 5e-324`, `"sum":-0.25,`},
		{"_sum=a", `18446744073709551615 -1.0`, `"sum":18446744073709551614,`},
		{"_sum=a", `1e308 1e308`, `"sum":null,`},
		{"_group=a", ``, `[]`},
		{"_group=a&_limit=2", `1 2 2`, `"count":2`},
		{"_group=a&_limit=2", `1 2 3`, "more than 2 groups"},
		{"_group=b,+a", `1`, `"group":{"a":1}`},
		{"_group=a", `1.0 "1" 1`, `[{"id":"\"1\"","group":{"a":"1"},"count":1},{"id":"1","group":{"a":1},"count":2}]`},
		{"_group=a", `{"y":[-0.0],"x":1} {"x":1,"y":[0]}`, `"group":{"a":{"x":1,"y":[0]}},"count":2`},
		{"_group=b,a", `null`, `[{"id":"missing,null","group":{"a":null},"count":1}]`},
		{"_group=a", strings.Join(many, " "), "More than 10000 groups"},
		{"_group=a", `"` + strings.Repeat("x", 1<<20) + `"`, "more than a page"},
	} {
		var objects []Object
		for v := range strings.FieldsSeq(c.values) {
			objects = append(objects, Object{Data: mustCanonical(t, `{"a":`+v+`}`)})
		}
		q, err := Parse(c.query, fullOptions())
		if err != nil {
			t.Fatal(err)
		}
		if got := groupsOf(t, q, objects); !strings.Contains(got, c.want) {
			t.Errorf("%s of %.80s: %.200s, want %s", c.query, c.values, got, c.want)
		}
		checkShortcuts(t, q, objects)
	}
}

func TestAMistakeInsideNoneDoesNotMatchEverything(t *testing.T) {
	for _, member := range []string{`"any":[null,{"keep":true}]`, `"any":{"keep":true}`, `"all":[]`} {
		if _, err := Parse("none="+escape("[{"+member+"}]"), fullOptions()); err == nil {
			t.Errorf("%s is accepted", member)
		}
	}
}

func TestSortingAsksForTime(t *testing.T) {
	o, spent := fullOptions(), 0
	o.Spend = func(n int) bool { spent += n; return true }
	grouped, err := Parse("_group=a", o)
	sorted, failed := Parse("_sort=a", o)
	if err != nil || failed != nil {
		t.Fatal(err, failed)
	}
	groups, page := grouped.NewGroups(1<<20), sorted.NewPage(0)
	for i := range 3 {
		obj := Object{Data: fmt.Appendf(nil, `{"a":[[%d]]}`, i)}
		groups.Add(obj)
		page.Add(obj)
	}
	spent = 0
	if _, err := groups.Rows(); err != nil || spent == 0 {
		t.Errorf("groups: spent %d, error %v", spent, err)
	}
	spent = 0
	if page.Objects(); spent == 0 {
		t.Error("a page is sorted without asking for time")
	}
}
