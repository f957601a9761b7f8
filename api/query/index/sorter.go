package index

import (
	"bytes"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"quinto/api/query"
	"quinto/fsm"
)

// sorter fills a page from an index that has the order of the query, or at least that of its first
// field. The page sorts what it gets, so rows with equal values can come in any order, as long as
// all of them come. Only long runs of them are worth reading in the order of the next field.
type sorter struct {
	*access
	r     *Reader
	fixed int       // fields of the index before the first one that is sorted by
	by    []sortKey // for the fields after these
	token bool      // by has the values of a token

	page    *query.Page
	it      *pebble.Iterator
	refused int // by the page, before the current rows

	// Other filters may leave so little that it is faster to read all their matches. rival runs
	// through these meanwhile, and wins if it ends first.
	rival    stream
	rivalAt  moment
	patience int // objects that may still be read; then a scan is faster
	skipped  int
	lost     bool
}

type sortKey struct {
	query.Sort
	last []byte // the value of the token, encoded
}

// sorterFor returns a sorter with an index of c, or nil.
func (r *Reader) sorterFor(c catalog) *sorter {
	if r.q.ScanRange().Ordered {
		return nil
	}
	conditions, _ := conditionsOf(r.q.Filters())
	s := &sorter{r: r}
	s.readOrder(conditions)
	// An index that has the second field of the order too is better, if it narrows as well.
	for fields := 1; fields <= min(2, len(s.by)); fields++ {
		a := best(c, conditions, func(a *access) bool {
			n := a.level(s.by[0])
			if n < 0 || !a.once() || a.level(s.by[fields-1]) != n+fields-1 {
				return false
			}
			starts := a.keys(partValues, n)
			return len(starts) <= r.sizes.merged && allSingle(starts)
		})
		if a != nil && (s.access == nil || a.level(s.by[0]) >= s.fixed) {
			s.access, s.fixed = a, a.level(s.by[0])
		}
	}
	if s.access == nil {
		return nil
	}
	return s
}

// level returns after how many values the keys have what is sorted by, or -1.
func (a *access) level(by sortKey) int {
	if by.Field == fieldModified {
		return len(a.Fields)
	}
	if n := slices.Index(a.Fields, by.Field); !by.Score && (n > 0 || !a.Each) {
		return n
	}
	return -1
}

// readOrder takes the order from the query, without the fields in which all matches are equal.
func (s *sorter) readOrder(conditions []*condition) {
	q := s.r.q
	s.token = q.Token != nil
	for i, by := range q.Sort {
		key := sortKey{Sort: by}
		if s.token {
			values, modified, _, _ := q.Token.Last()
			if key.last = encode(values[i]); by.Field == fieldModified {
				key.last = momentOf(fsm.Timestamp(modified)).key(nil)
			} else if by.Field == fieldID && values[i] == nil {
				key.last = nil // a token of Kinto's
			}
		}
		equal := slices.IndexFunc(conditions, func(c *condition) bool {
			return c.field == by.Field && !c.element && len(c.spans) == 1 && c.listed() && !isCut(c.spans[0].from)
		})
		if equal < 0 || by.Score || by.Field == fieldID || by.Field == fieldModified {
			s.by = append(s.by, key)
		} else {
			s.token = s.token && conditions[equal].allows(key.last)
		}
	}
}

// scanFactor is how many objects a scan reads in the time of finding one.
const scanFactor = 16

// fill fills the page. It returns false if it has found that another way is faster.
func (s *sorter) fill(page *query.Page) bool {
	r := s.r
	starts := s.keys(partValues, s.fixed)
	s.page, s.it = page, r.iterate(s.prefix, after(s.prefix))
	s.patience = len(starts)*(r.q.Limit+1) + max(r.sizes.glance, int(r.info.Count/scanFactor))
	s.rivalAt = r.first
	if r.plan.indexes().find(func(x *index) bool { return x != s.index }) != nil || r.plan != nil && (r.bounded() || r.plan.anys != nil) {
		s.rival = r.stream(r.plan)
	} else if r.bounded() {
		s.rival = r.walk(r.info.ObjectPrefix(r.list), 0)
	}
	s.race(min(r.q.Limit, r.sizes.glance))
	r.proposeStaged()
	for _, start := range starts {
		s.refused = page.Refused()
		s.descend(start.from, s.fixed, s.token)
	}
	return !s.lost || r.err != nil
}

func (s *sorter) race(steps int) {
	for ; s.rival != nil && steps > 0 && !s.lost; steps-- {
		at, ok := s.rival.next(s.rivalAt)
		s.rivalAt, s.lost = at+1, !ok || at >= s.r.last
	}
}

func (s *sorter) failed() bool { return s.lost || s.r.err != nil }

// done reports whether the page has refused an object. Then it wants no later values.
func (s *sorter) done() bool { return s.failed() || s.page.Refused() > s.refused }

// descend reads the rows with a prefix, which has so many values. token says that these are the
// values of the token, so that the page begins somewhere among these rows.
func (s *sorter) descend(prefix []byte, level int, token bool) {
	if level-s.fixed == len(s.by) || s.level(s.by[level-s.fixed]) != level {
		s.readAll(prefix)
		return
	}
	by := s.by[level-s.fixed]
	spans := []span{spanOf(prefix)}
	if level < len(s.Fields) {
		spans = nil
		for _, v := range s.on[level].allowed() {
			spans = append(spans, span{from: slices.Concat(prefix, v.from), to: slices.Concat(prefix, v.to)})
		}
	}
	if token && by.Desc {
		spans = overlap(spans, []span{{from: prefix, to: after(slices.Concat(prefix, by.last))}})
	} else if token {
		spans = overlap(spans, []span{{from: slices.Concat(prefix, by.last), to: after(prefix)}})
	}
	if by.Desc {
		slices.Reverse(spans)
	}
	for _, keys := range spans {
		for long := s.readRuns(keys, level, by.Desc); long != nil; long = s.readRuns(keys, level, by.Desc) {
			run := slices.Concat(prefix, long)
			if isCut(long) {
				s.readAll(run)
			} else {
				s.descend(run, level+1, token && bytes.Equal(long, by.last))
			}
			if by.Desc {
				keys.to = run
			} else {
				keys.from = after(run)
			}
		}
	}
}

// readRuns reads rows until the page is done. It stops before a long run of rows with the same
// value at this level, and returns that value.
func (s *sorter) readRuns(keys span, level int, backwards bool) (long []byte) {
	if s.done() || bytes.Compare(keys.from, keys.to) >= 0 {
		return nil
	}
	s.it.SetBounds(keys.from, keys.to)
	start := s.it.First
	if backwards {
		start = s.it.Last
	}
	var value []byte
	var run [][]byte
	for ok := s.r.moved(s.it, start(), seekWork); ok; ok = s.r.moved(s.it, step(s.it, backwards), rowWork) {
		row := s.split(s.it.Key(), s.it.Value())
		v := row.place
		if level < len(s.Fields) {
			v = row.values[level]
		}
		if !bytes.Equal(v, value) {
			if s.propose(run...); s.done() {
				return nil
			}
			value, run = append(value[:0], v...), run[:0]
		}
		if run = append(run, s.wanted(&row)); len(run) > s.r.sizes.run {
			return value
		}
	}
	s.propose(run...)
	return nil
}

// readAll reads rows whose order the index does not know.
func (s *sorter) readAll(prefix []byte) {
	s.it.SetBounds(prefix, after(prefix))
	for ok := s.it.First(); s.r.moved(s.it, ok, rowWork) && !s.failed(); ok = s.it.Next() {
		row := s.split(s.it.Key(), s.it.Value())
		s.propose(s.wanted(&row))
	}
}

// wanted returns a copy of the place of a row, or nil if its object cannot match.
func (s *sorter) wanted(r *row) []byte {
	if !s.allows(r) || !s.r.within(r.place) {
		return nil
	}
	return bytes.Clone(r.place)
}

func (s *sorter) propose(places ...[]byte) {
	for _, place := range places {
		if place != nil {
			s.r.proposeAt(place)
			s.patience--
			s.lost = s.lost || s.patience < 0
			s.race(2)
		} else if s.skipped++; s.skipped%rowsPerObject == 0 {
			s.race(1)
		}
	}
}
