package index

import (
	"bytes"
	"maps"
	"slices"

	"quinto/api/query"
	"quinto/fsm"
	"quinto/fsm/canon"
)

// Counts trust an index alone. So they are only made where its keys say exactly what the filters
// say, and the caller must be allowed to read the whole list.

// Count returns the number of live objects that match. ok is false if no index can tell.
func (r *Reader) Count(q *query.Query) (n int64, ok bool, err error) {
	r.q = q
	text, filters := r.ready.find((*index).isText), q.Filters()
	if text != nil && len(r.staged) == 0 && len(filters) == 1 && filters[0].Op == query.OpSearch && filters[0].Words.Exact() {
		return r.countHits(r.search(text, filters[0].Words.Terms())), true, r.finish()
	}
	a := r.counter(nil)
	ok = a != nil && r.tally(a, func(_ *row, count int64) bool { n += count; return true })
	return n, ok, r.finish()
}

// countHits reads only the records that may have changed since their segments were made.
func (r *Reader) countHits(s *search) (n int64) {
	r.used = catalog{s.x}
	r.propose = func(o *fsm.Object) bool {
		if r.q.Match(query.Object{ID: o.Path.ID(), LastModified: int64(o.LastModified), Data: o.Data}) {
			n++
		}
		return r.spend(0)
	}
	gone := r.walk(s.x.key(partGone), 0)
	for at := range r.times(s) {
		if r.rows++; s.scored && !gone.has(at) {
			n++
		} else {
			r.proposeAt(at.key(nil))
		}
	}
	return n
}

// counter returns an index that has all filters and some more fields, or nil.
func (r *Reader) counter(fields []string) *access {
	conditions, whole := conditionsOf(r.q.Filters())
	if !whole || len(r.staged) > 0 || r.all.behind() {
		return nil
	}
	narrowed := r.bounded() || planFor(r.ready, r.q.Filters()) != nil
	fits := func(a *access) bool {
		return a.once() && len(a.without(conditions)) == 0 && (a.on[0] != nil || !narrowed) &&
			!slices.ContainsFunc(fields, func(f string) bool { return !slices.Contains(a.Fields, f) || a.Each && a.Fields[0] == f })
	}
	if a := best(r.ready, conditions, func(a *access) bool { return a.Count && !r.bounded() && fits(a) }); a != nil {
		return a
	}
	return best(r.ready, conditions, fits)
}

// tally calls add for the rows or the kept counts that a allows. It returns false if add does, or
// if it meets a record whose elements are not known.
func (r *Reader) tally(a *access, add func(r *row, count int64) bool) bool {
	part := partValues
	if a.Count && !r.bounded() {
		part = partCounts
	}
	spans := a.keys(part, len(a.Fields))
	if r.bounded() {
		if !allSingle(spans) {
			return false // few objects may be within the bounds, and Each finds that out
		}
		for i, s := range spans {
			spans[i] = span{from: r.first.key(s.from), to: after(r.last.key(s.from))}
		}
	}
	r.used = catalog{a.index}
	var row row
	for c := r.cursor(a.index, spans); c.next(); r.rows++ {
		count := int64(1)
		if row = a.split(c.it.Key(), c.it.Value()); part == partCounts {
			count = countIn(c.it.Value())
		}
		if a.allows(&row) && (bytes.Equal(row.values[0], tooMany) || !add(&row, count)) {
			return false
		}
	}
	return true
}

// Groups adds the live objects that match to the groups of a query. It reads one object of each
// group, for its values. ok is false if no index can tell.
func (r *Reader) Groups(q *query.Query, groups *query.Groups) (ok bool, err error) {
	r.q = q
	a := r.counter(q.Group.Fields)
	if a == nil || q.Group.Sum != "" {
		return false, nil
	}
	var levels []int
	for _, field := range q.Group.Fields {
		levels = append(levels, slices.Index(a.Fields, field))
	}
	found, ok := r.tallyGroups(a, levels)
	for c := r.cursor(a.index, nil); ok && len(found) > 0; found = found[1:] {
		r.propose = func(o *fsm.Object) bool {
			values := make([]canon.Value, len(levels))
			for i, level := range levels {
				values[i] = a.value(o, level)
			}
			return groups.AddCount(values, found[0].count)
		}
		if c.spans, c.inside = []span{spanOf(found[0].sample)}, false; c.next() {
			r.proposeAt(a.split(c.it.Key(), c.it.Value()).place)
		}
	}
	return ok, r.finish()
}

// group is the rows that have the same values in some fields.
type group struct {
	sample []byte // how the key of one of them begins
	count  int64
}

// tallyGroups stops with one group more than are allowed. ok is false if a value is cut.
func (r *Reader) tallyGroups(a *access, levels []int) (found []*group, ok bool) {
	all := map[string]*group{}
	var values []byte
	ok = r.tally(a, func(row *row, count int64) bool {
		values = values[:0]
		for _, level := range levels {
			if values = append(values, row.values[level]...); isCut(row.values[level]) {
				return false
			}
		}
		g := all[string(values)]
		if g == nil {
			g = &group{sample: a.key(partValues, row.tuple, row.place)}
			all[string(values)] = g
		}
		g.count += count
		return len(all) <= query.MaxGroups
	})
	found = slices.SortedFunc(maps.Values(all), func(g, h *group) int { return bytes.Compare(g.sample, h.sample) })
	return found, ok || len(all) > query.MaxGroups
}
