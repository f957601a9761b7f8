package query

import (
	"cmp"
	"container/heap"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"

	"quinto/api/query/fieldpath"
	"quinto/fsm/canon"
)

// Sort is a field to sort by.
type Sort struct {
	Field string // a fieldpath.Path.Name
	Desc  bool
	Score bool // Field names the text index, and the order is that of how well the search fits

	path fieldpath.Path
}

func newSort(field string, desc bool) Sort {
	return Sort{Field: field, Desc: desc, path: fieldpath.Of(field)}
}

// sort reads _sort. As in Kinto, -last_modified comes last. Fields after a unique one are dropped,
// because they have no effect. last_modified is only unique if no client has set it, so id follows
// it in the same direction.
func (p *parse) sort() error {
	items := p.names("_sort")
	if len(items) > MaxSortFields {
		return refuseUnnamed(fmt.Sprintf("More than %d sort fields", MaxSortFields))
	}
	var keys []Sort
	for _, item := range items {
		if item = strings.TrimSpace(item); item == "" { // the "+" of a URL is a blank
			continue
		}
		field := strings.TrimPrefix(item, "-")
		desc := field != item
		if !desc {
			field = strings.TrimPrefix(item, "+")
		}
		path, err := parseField("_sort", field)
		if err != nil {
			return err
		}
		if field = path.Name; !p.known(path) {
			return refuseUnnamed(fmt.Sprintf("Unknown sort field '%s'", field))
		}
		if !slices.ContainsFunc(keys, func(s Sort) bool { return s.Field == field }) {
			s := newSort(field, desc)
			s.Score = p.q.searched != nil && p.searches(field)
			keys = append(keys, s)
		}
	}
	if p.Key != "" {
		keys = slices.DeleteFunc(keys, func(s Sort) bool { return s.Field == fieldModified })
		if !slices.ContainsFunc(keys, func(s Sort) bool { return s.Field == p.Key }) {
			keys = append(keys, newSort(p.Key, true))
		}
		p.q.Sort = keys
		return nil
	}
	keys = append(keys, newSort(fieldModified, true))
	unique := slices.IndexFunc(keys, func(s Sort) bool { return s.Field == fieldID || s.Field == fieldModified })
	keys = keys[:unique+1]
	if keys[unique].Field == fieldModified {
		keys = append(keys, newSort(fieldID, keys[unique].Desc))
	}
	p.q.Sort = keys
	return nil
}

// Spending returns the same query with spend as Options.Spend.
func (q *Query) Spending(spend func(bytes int) bool) *Query {
	c := *q
	c.spend = spend
	return &c
}

// Snapshot returns the same query with the oldest object first, and with spend as Options.Spend.
func (q *Query) Snapshot(spend func(bytes int) bool) *Query {
	c := *q
	c.Sort, c.spend = []Sort{newSort(fieldModified, false), newSort(fieldID, false)}, spend
	return &c
}

// Range is a part of a list in the order of last_modified.
type Range struct {
	Since, Before int64 // exclusive bounds of last_modified in ms; math.MinInt64 and math.MaxInt64: none
	// Ordered says that the range has the matches in the order of the query, if it is read by
	// last_modified and id, and backwards if Descending is set. The reader can then stop as soon as
	// the page is Full.
	Ordered    bool
	Descending bool
}

// ScanRange returns the smallest range that has all objects of the page. To count all matches, use
// SinceBound and BeforeBound instead: the range begins at the page token.
func (q *Query) ScanRange() Range {
	r := Range{Since: q.since, Before: q.before}
	if q.Sort[0].Field != fieldModified {
		return r
	}
	r.Ordered, r.Descending = true, q.Sort[0].Desc
	if t := q.Token; t != nil && r.Descending && t.lastModified < math.MaxInt64 {
		r.Before = min(r.Before, t.lastModified+1) // objects with the same time may follow
	} else if t != nil && !r.Descending && t.lastModified > math.MinInt64 {
		r.Since = max(r.Since, t.lastModified-1)
	}
	return r
}

// row is an object with the values that it is sorted by.
type row struct {
	Object
	keys []canon.Value // nil for id and last_modified
}

func (q *Query) row(obj Object) row {
	r := row{Object: obj}
	if f := q.Sort[0].Field; f != fieldModified && (len(q.Sort) > 1 || f != fieldID) {
		r.keys = make([]canon.Value, len(q.Sort))
	}
	for i := range r.keys {
		if s := &q.Sort[i]; s.Field != fieldID && s.Field != fieldModified {
			r.keys[i] = q.sortValue(&r.Object, s)
		}
	}
	return r
}

// compare returns a negative number if a comes before b. Every two objects have an order: values of
// different types are compared as canon.Compare does, and missing fields come last.
func (q *Query) compare(a, b *row) int {
	for i := range q.Sort {
		s := &q.Sort[i]
		var c int
		switch s.Field {
		case fieldID:
			c = cmp.Compare(a.ID, b.ID)
		case fieldModified:
			c = cmp.Compare(a.LastModified, b.LastModified)
		default:
			c = q.compareValues(a.keys[i], b.keys[i])
		}
		if c != 0 {
			if s.Desc {
				return -c
			}
			return c
		}
	}
	return 0
}

// compareValues is canon.Compare for sorting. Nested values are read once for each level, so a page
// of them can take very long. Once Options.Spend has returned false, the order is of no use.
func (q *Query) compareValues(a, b canon.Value) int {
	if q.spend != nil && !q.spend(len(a)+len(b)) {
		return 0
	}
	return canon.Compare(a, b)
}

// Page collects the matches of a page, and never keeps more than a page. It is for one goroutine.
type Page struct {
	q    *Query
	heap rows
	size int  // the sum of Object.Size in heap
	held int  // bytes of the data in heap
	most int  // the object that reaches this size is the last one
	more bool // there was an object that belongs after the page

	refused int
	last    atomic.Pointer[row] // of the page so far, once more is set; for Beyond
}

// NewPage returns an empty page. The object with which its size reaches this many bytes is the last
// one; 0: there is no limit.
func (q *Query) NewPage(bytes int) *Page {
	return &Page{q: q, heap: rows{q: q}, most: cmp.Or(bytes, math.MaxInt)}
}

// Add adds a match if it belongs to the page. The matches can come in any order. The page copies
// the Data.
func (p *Page) Add(obj Object) {
	r := p.q.row(obj)
	if !p.q.after(&r) {
		return
	}
	if p.ends(len(p.heap.rows), p.size) && p.q.compare(&r, &p.heap.rows[0]) > 0 {
		if p.refused++; !p.more {
			p.overflow()
		}
		return
	}
	obj.Data, obj.Words, obj.score = slices.Clone(obj.Data), nil, r.score
	heap.Push(&p.heap, p.q.row(obj))
	p.size, p.held = p.size+obj.Size(), p.held+len(obj.Data)
	for p.ends(len(p.heap.rows)-1, p.size-p.heap.rows[0].Size()) { // is the page complete without its last object?
		p.size, p.held = p.size-p.heap.rows[0].Size(), p.held-len(p.heap.rows[0].Data)
		heap.Pop(&p.heap)
		p.overflow()
	}
}

// overflow notes that a match belongs after the page.
func (p *Page) overflow() {
	last := p.heap.rows[0]
	p.more = true
	p.last.Store(&last)
}

// Beyond reports whether adding a match to p would change nothing, now or later. q is the query of p,
// or a result of its Spending. Other goroutines may call it while one adds to p.
func (q *Query) Beyond(p *Page, obj Object) bool {
	last := p.last.Load()
	if last == nil {
		return false
	}
	r := q.row(obj)
	return q.compare(&r, last) > 0
}

// ends reports whether a page with so many objects and bytes is complete.
func (p *Page) ends(objects, size int) bool { return objects >= p.q.Limit || size >= p.most }

// Bytes returns the size of the data in the page so far.
func (p *Page) Bytes() int { return p.held }

// Full reports whether no further object of an ordered scan can belong to the page.
func (p *Page) Full() bool { return p.more }

// Refused counts the matches that came after all objects of a complete page. Whatever comes after
// one of them in the order of the query cannot belong to the page either.
func (p *Page) Refused() int { return p.refused }

// Reset empties the page.
func (p *Page) Reset() { *p = Page{q: p.q, heap: rows{q: p.q}, most: p.most} }

// Objects returns the objects of the page in order. more says whether another page follows. Call it
// once, at the end.
func (p *Page) Objects() (objects []Object, more bool) {
	rows := p.heap.rows
	slices.SortFunc(rows, func(a, b row) int { return p.q.compare(&a, &b) })
	objects = make([]Object, len(rows))
	for i := range rows {
		objects[i] = rows[i].Object
	}
	return objects, p.more
}

// rows is a heap. Its first element is the last row in the order of the query.
type rows struct {
	q    *Query
	rows []row
}

func (h *rows) Len() int           { return len(h.rows) }
func (h *rows) Less(i, j int) bool { return h.q.compare(&h.rows[i], &h.rows[j]) > 0 }
func (h *rows) Swap(i, j int)      { h.rows[i], h.rows[j] = h.rows[j], h.rows[i] }
func (h *rows) Push(x any)         { h.rows = append(h.rows, x.(row)) }
func (h *rows) Pop() any {
	last := h.rows[len(h.rows)-1]
	h.rows = h.rows[:len(h.rows)-1]
	return last
}
