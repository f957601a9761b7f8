package query

import (
	"cmp"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strconv"

	"quinto/api/query/fieldpath"
	"quinto/fsm/canon"
)

// Limits of _group.
const (
	MaxGroupFields = 3
	MaxGroups      = 10_000
)

// Grouping is what _group and _sum ask for.
type Grouping struct {
	Fields []string // none: all matches are one group
	Sum    string   // "": nothing is added up

	paths   []fieldpath.Path
	sumPath fieldpath.Path
	limit   int64 // _limit; 0: none. Groups have no pages, so more of them are an error.
}

// group reads _group and _sum.
func (p *parse) group() error {
	fields, err := p.fieldNames("_group", MaxGroupFields)
	if err != nil {
		return err
	}
	summed, err := p.fieldNames("_sum", 1)
	if err != nil || fields == nil && summed == nil {
		return err
	}
	if name := p.paging(); name != "" {
		return refuse(name, "Not allowed with _group or _sum: all rows come in one answer, in the order of their values")
	}
	g := &Grouping{paths: fields, limit: p.ints["_limit"]}
	for _, path := range fields {
		g.Fields = append(g.Fields, path.Name)
	}
	if summed != nil {
		g.Sum, g.sumPath = summed[0].Name, summed[0]
	}
	p.q.Group = g
	return nil
}

// paging returns a parameter that shapes a page of objects; "": there is none. kinto.js adds
// _sort=-last_modified to each request, which is the default anyway.
func (p *parse) paging() string {
	switch order := p.names("_sort"); {
	case len(order) > 0 && !slices.Equal(order, []string{"-" + fieldModified}):
		return "_sort"
	case p.q.Fields != nil:
		return "_fields"
	case p.q.Token != nil:
		return "_token"
	}
	return ""
}

// fieldNames reads a parameter with up to most fields; nil: it is absent.
func (p *parse) fieldNames(param string, most int) (paths []fieldpath.Path, err error) {
	if p.index(param) < 0 {
		return nil, nil
	}
	names := p.names(param)
	switch {
	case p.Delete:
		return nil, refuse(param, "Not allowed with DELETE")
	case len(names) == 0:
		return nil, refuse(param, "A field is needed")
	case len(names) > most:
		return nil, refuse(param, fmt.Sprintf("Too many fields: the limit is %d", most))
	}
	for _, name := range names {
		path, err := parseField(param, name)
		if err != nil {
			return nil, err
		}
		if !p.known(path) || slices.ContainsFunc(paths, func(o fieldpath.Path) bool { return o.Plain() == path.Plain() }) {
			return nil, refuse(param, fmt.Sprintf("Unknown or repeated field '%s'", name))
		}
		paths = append(paths, path)
	}
	return paths, nil
}

// passes returns how often the data of a match is read for its group.
func (g *Grouping) passes() int {
	if g == nil {
		return 0
	}
	n := len(g.sumPath.Steps)
	for _, path := range g.paths {
		n += len(path.Steps)
	}
	return n
}

// Groups counts matches by their values. The result does not depend on their order. It is for one
// goroutine.
type Groups struct {
	q    *Query
	by   *Grouping
	all  map[string]*group // by id
	size int               // of the answer, in bytes, roughly
	most int
	err  error

	id   []byte // these two only save allocations
	term big.Int
}

type group struct {
	id            string
	values        []canon.Value
	count, summed int64
	sum           sum
}

// groupBytes is the size of a row without its names and values.
const groupBytes = 64

// NewGroups returns empty groups for a query with Group. They may have about so many bytes.
func (q *Query) NewGroups(bytes int) *Groups {
	g := &Groups{q: q, by: q.Group, all: map[string]*group{}, most: bytes}
	if len(g.by.Fields) == 0 {
		g.find(nil) // a total exists even if nothing matches
	}
	return g
}

// Add counts a match. It returns false once a limit is passed.
func (g *Groups) Add(obj Object) bool {
	values := make([]canon.Value, 0, MaxGroupFields)
	for i := range g.by.paths {
		values = append(values, field(&obj, &g.by.paths[i]))
	}
	one := g.find(values)
	one.count++
	if g.by.Sum != "" {
		if v := field(&obj, &g.by.sumPath); v.Kind() == canon.Number {
			one.sum.add(v, &g.term)
			one.summed++
		}
	}
	return g.err == nil
}

// AddCount is Add for n matches with these values of the fields, nil for a missing one. It is for
// queries without a sum.
func (g *Groups) AddCount(values []canon.Value, n int64) bool {
	if n > 0 {
		g.find(values).count += n
	}
	return g.err == nil
}

// find returns the group with these values. It makes one if there is none.
func (g *Groups) find(values []canon.Value) *group {
	g.id = g.id[:0]
	for i, v := range values {
		if i > 0 {
			g.id = append(g.id, ',')
		}
		if g.id = canon.AppendNormal(g.id, v); v == nil {
			g.id = append(g.id, "missing"...)
		}
	}
	if one := g.all[string(g.id)]; one != nil {
		return one
	}
	one := &group{id: string(g.id)}
	for i, v := range values {
		one.values = append(one.values, canon.AppendNormal(nil, v))
		g.size += len(g.by.Fields[i])
	}
	g.all[one.id] = one
	if g.size += groupBytes + 2*len(one.id); len(g.all) > MaxGroups || g.size > g.most {
		g.err = refuse("_group", fmt.Sprintf("More than %d groups, or more than a page of %d bytes", MaxGroups, g.most))
	} else if limit := g.by.limit; limit > 0 && int64(len(g.all)) > limit {
		g.err = refuse("_limit", fmt.Sprintf("There are more than %d groups, and groups have no pages", limit))
	}
	return one
}

// Bytes returns about how large the answer is so far.
func (g *Groups) Bytes() int { return g.size }

// Rows returns the groups as a JSON array, in the order of their values. Each has an id, because
// some clients keep rows by that. The error is an *Error about a limit.
func (g *Groups) Rows() (canon.Value, error) {
	if g.err != nil {
		return nil, g.err
	}
	var rows canon.ArrayBuilder
	byValues := func(a, b *group) int { return slices.CompareFunc(a.values, b.values, g.q.compareValues) }
	for _, one := range slices.SortedFunc(maps.Values(g.all), byValues) {
		var row, values canon.ObjectBuilder
		for i, v := range one.values {
			if v != nil {
				values.Add(g.by.paths[i].Plain(), v)
			}
		}
		row.Add("id", stringValue(cmp.Or(one.id, "all")))
		row.Add("group", values.Value())
		row.Add("count", strconv.AppendInt(nil, one.count, 10))
		if g.by.Sum != "" {
			row.Add("sum", one.sum.value())
			row.Add("summed", strconv.AppendInt(nil, one.summed, 10))
		}
		rows.Add(row.Value())
	}
	return rows.Value(), nil
}
