package index_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"

	"quinto/api/query/index"
)

// dice draws records, declarations and queries. It uses few fields and values, so that they meet.
type dice struct {
	*rand.Rand
	values []string
}

var (
	long      = strings.Repeat("x", index.MaxValueBytes)
	allValues = []string{`null`, `true`, `false`, `0`, `-0.0`, `1`, `1.0`, `2`, `-1`, `2.5`, `1e30`, `9007199254740993`, `9007199254740992.0`,
		`""`, `"a"`, `"ab"`, `"a\u0001"`, `"é"`, `"\""`, `"` + long[3:] + `"`, `[]`, `[1]`, `[1.0,"a"]`, `{}`, `{"k":1,"l":2}`, `{"l":2,"k":1.0}`, `{"k":1}`}
	cutValues = []string{`"` + long + `a"`, `"` + long + `b"`, `"` + long + `c"`, `[[[[1]]]]`, `[[[[2]]]]`}
	allFields = []string{"a", "a", "b", "b", "c", "d.e", "id", "tags", "deleted"}
	allWords  = strings.Fields("fox Fox foxes fog brown dog Müller 東京都 42")
)

func pick[T any](d *dice, of ...T) T { return of[d.IntN(len(of))] }

func (d *dice) oneIn(n int) bool { return d.IntN(n) == 0 }

func (d *dice) some(n int, between string, one func() string) string {
	all := make([]string, n)
	for i := range all {
		all[i] = one()
	}
	return strings.Join(all, between)
}

func newDice(seed uint64) *dice {
	d := &dice{Rand: rand.New(rand.NewPCG(seed, 1))}
	for range 2 + d.IntN(8) {
		d.values = append(d.values, pick(d, allValues...))
	}
	if d.oneIn(2) {
		d.values = append(d.values, cutValues[:2+d.IntN(4)]...)
	}
	return d
}

func (d *dice) id() string    { return fmt.Sprint("r", d.IntN(60)) }
func (d *dice) value() string { return pick(d, d.values...) }
func (d *dice) word() string  { return pick(d, allWords...) }

func (d *dice) data() map[string]json.RawMessage {
	data := map[string]json.RawMessage{}
	set := func(name, value string) {
		if !d.oneIn(6) {
			data[name] = []byte(value)
		}
	}
	set("a", d.value())
	set("b", d.value())
	set("c", pick(d, allValues...))
	set(pick(d, "d", "d", "d.e", "deleted"), `{"e":`+d.value()+`}`)
	set("title", `"`+d.some(d.IntN(4), " ", d.word)+`"`)
	set("body", `"`+d.some(d.IntN(6), " ", d.word)+`"`)
	set("tags", "["+d.some(d.IntN(4), ",", d.value)+"]")
	if d.oneIn(25) {
		set("tags", pick(d, d.value(), "["+strings.Repeat("7,", index.MaxElements-d.IntN(2))+d.value()+"]"))
	}
	return data
}

func (d *dice) fields(n int, first ...string) []string {
	for len(first) < n {
		if f := pick(d, allFields...); !slices.Contains(first, f) {
			first = append(first, f)
		}
	}
	return first
}

// declarations keeps some of the old ones.
func (d *dice) declarations(old map[string]map[string]any) map[string]map[string]any {
	all := map[string]map[string]any{}
	set := func(name string, declaration map[string]any) {
		if old[name] != nil && !d.oneIn(3) {
			declaration = old[name]
		}
		if !d.oneIn(8) {
			all[name] = declaration
		}
	}
	for i := range 4 {
		set(fmt.Sprint("i", i), map[string]any{"fields": d.fields(pick(d, 1, 1, 2, 2, 3)), "count": d.oneIn(2)})
	}
	set("tagged", map[string]any{"fields": d.fields(1+d.IntN(2), "tags"), "each": true, "count": d.oneIn(2)})
	set("search", map[string]any{"text": strings.Fields(pick(d, "title", "body", "title body", "body title"))})
	return all
}

func (d *dice) search() string {
	return d.some(pick(d, 1, 1, 2), " ", func() string {
		return pick(d, d.word(), d.word(), d.word(), d.word(), "fo*", "fox*", "京都", `"`+d.word()+" "+d.word()+`"`)
	})
}

func toJSON(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(b)
}

// filter adds a condition on a field.
func (d *dice) filter(to map[string]json.RawMessage, field string) {
	value := d.value
	op := pick(d, "", "", "", "", "in_", "in_", "not_", "exclude_", "min_", "max_", "lt_", "gt_", "has_")
	switch {
	case field == "id":
		value = func() string { return toJSON(d.id()) }
	case field == "tags" && !d.oneIn(8):
		op = pick(d, "contains_", "contains_any_")
	}
	switch op {
	case "has_":
		to[op+field] = []byte(pick(d, "true", "false"))
	case "in_", "exclude_", "contains_", "contains_any_":
		to[op+field] = []byte("[" + d.some(pick(d, 1, 1, 2, 4), ",", value) + "]")
	default:
		to[op+field] = []byte(value())
	}
}

func (d *dice) filters(n, depth int) map[string]json.RawMessage {
	all := map[string]json.RawMessage{}
	for range n {
		switch {
		case d.oneIn(6):
			all["search"] = []byte(toJSON(d.search()))
		case depth < 2 && d.oneIn(4):
			branch := func() string { return toJSON(d.filters(pick(d, 1, 1, 2), depth+1)) }
			all[pick(d, "any", "any", "any", "all", "none")] = []byte("[" + d.some(1+d.IntN(3), ",", branch) + "]")
		default:
			d.filter(all, pick(d, allFields...))
		}
	}
	return all
}

// query draws filters and an order, mostly near one of the declarations. It also returns some
// fields to group by.
func (d *dice) query(declared map[string]map[string]any) (q url.Values, group string) {
	q = url.Values{}
	filters := d.filters(pick(d, 0, 0, 0, 1, 1, 2), 0)
	name := pick(d, "i0", "i1", "i2", "i3", "tagged", "search", "search", "")
	fields, _ := declared[name]["fields"].([]string)
	n := d.IntN(len(fields) + 1)
	for _, field := range fields[:n] {
		d.filter(filters, field)
	}
	order := slices.Clone(fields[max(0, n-pick(d, 0, 0, 1)):])
	group = strings.Join(d.fields(1, order...), ",")
	if name == "search" {
		q.Set("search", d.search())
		order = []string{"search"}
	}
	order = append(order, pick(d, "last_modified", "last_modified", pick(d, allFields...)))
	for i := range order {
		order[i] = pick(d, "", "-") + order[i]
	}
	if n := d.IntN(len(order) + 1); n > 0 {
		q.Set("_sort", strings.Join(order[:n], ","))
	}
	for _, name := range slices.Sorted(maps.Keys(filters)) {
		if name != "search" && !strings.HasPrefix(name, "in_") && !strings.HasPrefix(name, "exclude_") && name != "all" {
			q.Set(name, string(filters[name]))
			delete(filters, name)
		}
	}
	if len(filters) > 0 { // a query string cannot have lists of any values
		q.Set("all", "["+toJSON(filters)+"]")
	}
	return q, group
}

func (d *dice) historyQuery() url.Values {
	one := func() string {
		return pick(d, "resource_name=collection", "exclude_resource_name=record", "in_resource_name=group,bucket", "collection_id=c", "collection_id=c2",
			"has_collection_id=false", "record_id="+d.id(), "uri=/buckets/b/collections/c", "uri=/buckets/b/collections/c/records/"+d.id(), "action=delete", "_sort=uri")
	}
	q, _ := url.ParseQuery(d.some(1+d.IntN(2), "&", one))
	return q
}
