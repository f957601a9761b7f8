package index

import (
	"slices"

	"quinto/api/query"
	"quinto/api/query/words"
)

// plan says which indexes narrow some filters that must all hold.
type plan struct {
	values   []*access
	text     *index
	searches []*words.Query
	anys     [][]*plan
}

// maxCombined bounds the indexes of values that one plan intersects.
const maxCombined = 3

// planFor returns a plan with the indexes of c, or nil if none helps. It needs no statistics: it
// takes the index that fits best, and others for the conditions that are left.
func planFor(c catalog, filters []query.Filter) *plan {
	p := &plan{}
	left, _ := conditionsOf(filters)
	for range maxCombined {
		a := best(c, left, func(a *access) bool { return a.on[0] != nil })
		if a == nil {
			break
		}
		p.values, left = append(p.values, a), a.without(left)
	}
	text := c.find((*index).isText)
	for i := range filters {
		switch f := &filters[i]; {
		case f.Op == query.OpSearch && text != nil:
			p.text, p.searches = text, append(p.searches, f.Words)
		case f.Op == query.OpAny:
			var branches []*plan
			for _, b := range f.Branches {
				branches = append(branches, planFor(c, b))
			}
			if branches != nil && !slices.Contains(branches, nil) {
				p.anys = append(p.anys, branches)
			}
		}
	}
	if p.values == nil && p.text == nil && p.anys == nil {
		return nil
	}
	return p
}

// best returns the access with the highest rank among those that fit, or nil.
func best(c catalog, conditions []*condition, fits func(*access) bool) (found *access) {
	for _, x := range c {
		if a := accessOf(x, conditions); fits(a) && (found == nil || a.rank() > found.rank()) {
			found = a
		}
	}
	return found
}

// indexes returns the indexes of a plan, some perhaps more than once.
func (p *plan) indexes() (all catalog) {
	if p == nil {
		return nil
	}
	for _, a := range p.values {
		all = append(all, a.index)
	}
	if p.text != nil {
		all = append(all, p.text)
	}
	for _, branch := range slices.Concat(p.anys...) {
		all = append(all, branch.indexes()...)
	}
	return all
}

// stream returns the times that a plan leaves. A nil plan leaves all.
func (r *Reader) stream(p *plan) stream {
	all := &allOf{}
	if p == nil {
		return all
	}
	for _, a := range p.values {
		all.streams = append(all.streams, r.values(a))
	}
	for _, q := range p.searches {
		all.streams = append(all.streams, r.search(p.text, q.Terms()))
	}
	for _, branches := range p.anys {
		var one anyOf
		for _, b := range branches {
			one = append(one, r.stream(b))
		}
		all.streams = append(all.streams, one)
	}
	return all
}
