package index

import (
	"cmp"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"quinto/api/query"
	"quinto/api/query/words"
	"quinto/fsm"
)

// hit is a time whose record had all terms when its segment was made.
type hit struct {
	at    moment
	score int64
}

// unscored is the score of a time that several objects share.
const unscored = -1

func hitTime(h hit, at moment) int { return cmp.Compare(h.at, at) }

// search is the stream of the records that may have some terms.
type search struct {
	r        *Reader
	x        *index
	terms    []words.Term
	it       *pebble.Iterator
	segments []segment // that are still to be read, in the Reader's order
	hits     []hit     // that are left of the last one
	unknown  anyOf     // records whose words are in no segment
	scored   bool      // the time that next has returned is that of hits[0], and its score is right
}

func (r *Reader) search(x *index, terms []words.Term) *search {
	s := &search{r: r, x: x, terms: slices.Clone(terms)}
	if len(terms) == 0 {
		return s
	}
	all, tail, err := x.segments(r.view)
	r.fail(err)
	first, last := r.stored()
	if s.segments = slices.DeleteFunc(all, func(g segment) bool { return g.last < first || g.first > last }); r.flip != 0 {
		slices.Reverse(s.segments)
	}
	s.it = r.iterate(x.key(partWords), x.key(partWords+1))
	s.unknown = anyOf{r.walk(r.info.ObjectPrefix(x.list), tail), r.walk(x.key(partLate), 0)}
	return s
}

func (s *search) next(at moment) (moment, bool) {
	for s.r.err == nil {
		for len(s.hits) > 0 && s.hits[0].at < at {
			s.hits = s.hits[1:]
		}
		if len(s.hits) > 0 || len(s.segments) == 0 {
			break
		}
		if g := &s.segments[0]; max(g.first^s.r.flip, g.last^s.r.flip) >= at {
			s.hits = s.read(g)
		}
		s.segments = s.segments[1:]
	}
	other, ok := s.unknown.next(at)
	if s.scored = false; len(s.hits) == 0 || ok && other <= s.hits[0].at {
		return other, ok
	}
	s.scored = s.hits[0].score != unscored
	return s.hits[0].at, s.hits[0].at <= s.r.last && s.r.err == nil
}

// read returns the hits of a segment in the Reader's order.
func (s *search) read(g *segment) []hit {
	hits := s.lookUp(g, s.terms[0])
	for i := 1; i < len(s.terms) && len(hits) > 0; i++ {
		if hits = s.narrow(g, hits, s.terms[i]); len(hits) == 0 {
			s.terms[0], s.terms[i] = s.terms[i], s.terms[0] // perhaps it is rarer
		}
	}
	if g.shared > 0 {
		s.postings(g, words.Term{Text: sharedTime}, func(at moment, _ int64) { hits = append(hits, hit{at, unscored}) })
		slices.SortFunc(hits, func(a, b hit) int { return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.score, b.score)) })
		hits = slices.CompactFunc(hits, func(a, b hit) bool { return a.at == b.at })
	}
	if s.r.flip != 0 {
		slices.Reverse(hits)
		for i := range hits {
			hits[i].at ^= s.r.flip
		}
	}
	return hits
}

// postings calls f for the postings of each word that fits a term.
func (s *search) postings(g *segment, t words.Term, f func(at moment, weight int64)) {
	from := s.x.wordKey(g.number, t.Text)
	to := append(slices.Clip(from), 0)
	if t.Prefix {
		to = after(from)
	}
	s.it.SetBounds(from, to)
	for ok := s.it.First(); s.r.moved(s.it, ok, seekWork) && s.r.spend(4*len(s.it.Value())); ok = s.it.Next() {
		eachPosting(s.it.Value(), func(at moment, weight int64) {
			if at >= g.first {
				f(at, weight)
			}
		})
	}
}

// lookUp returns the hits of one term. Of several words with a prefix, the heaviest counts.
func (s *search) lookUp(g *segment, t words.Term) (hits []hit) {
	if !t.Prefix {
		s.postings(g, t, func(at moment, weight int64) { hits = append(hits, hit{at, weight}) })
		return hits
	}
	heaviest := map[moment]int64{}
	s.postings(g, t, func(at moment, weight int64) { heaviest[at] = max(heaviest[at], weight) })
	for at, weight := range heaviest {
		hits = append(hits, hit{at, weight})
	}
	slices.SortFunc(hits, func(a, b hit) int { return hitTime(a, b.at) })
	return hits
}

// narrow keeps the hits that have another term too, and adds its weight.
func (s *search) narrow(g *segment, hits []hit, t words.Term) []hit {
	weights := slices.Repeat([]int64{unscored}, len(hits))
	s.postings(g, t, func(at moment, weight int64) {
		if i, ok := slices.BinarySearchFunc(hits, at, hitTime); ok {
			weights[i] = max(weights[i], weight)
		}
	})
	kept := hits[:0]
	for i, h := range hits {
		if weights[i] != unscored {
			kept = append(kept, hit{h.at, h.score + weights[i]})
		}
	}
	return kept
}

// ranked returns the search whose postings have the order of the query, or nil.
func (r *Reader) ranked() *words.Query {
	var all []*words.Query
	for _, f := range r.q.Filters() {
		if f.Op == query.OpSearch {
			all = append(all, f.Words)
		}
	}
	if by := r.q.Sort; !by[0].Score || by[1].Field != fieldModified || len(all) != 1 || searches(r.q.Filters()) != 1 {
		return nil
	}
	return all[0]
}

func searches(filters []query.Filter) (n int) {
	for i := range filters {
		if filters[i].Op == query.OpSearch {
			n++
		}
		for _, branch := range filters[i].Branches {
			n += searches(branch)
		}
	}
	return n
}

// byScore proposes the hits of a search in the order of the query, without reading the records of
// the others. It keeps only the first hits, and searches again if these do not fill the page.
func (r *Reader) byScore(x *index, q *words.Query, others *plan, page *query.Page) {
	var done *hit // the last one that is not wanted, or was proposed
	if r.q.Token != nil {
		keys, modified, _, _ := r.q.Token.Last()
		if score, ok := keys[0].Int(); ok {
			done = &hit{momentOf(fsm.Timestamp(modified)), score}
		}
	}
	r.proposeStaged()
	for most, first := r.q.Limit+r.sizes.glance, true; r.err == nil; most, first = max(most, min(8*most, r.sizes.collected/4)), false {
		best := r.bestHits(r.search(x, q.Terms()), r.stream(others), done, most, first)
		for i, refused := 0, page.Refused(); i < len(best) && r.err == nil; i++ {
			if r.proposeAt(best[i].at.key(nil)); page.Refused() > refused {
				return
			}
		}
		if len(best) < most {
			return
		}
		done = &best[most-1]
		r.release()
	}
}

// bestHits returns the first hits after done in the order of the query. The first time, it
// proposes the candidates whose place in that order is not known.
func (r *Reader) bestHits(s *search, others stream, done *hit, most int, first bool) (best []hit) {
	sign := map[bool]int{false: 1, true: -1}
	scores, times := sign[r.q.Sort[0].Desc], sign[r.q.Sort[1].Desc]
	order := func(a, b hit) int { return cmp.Or(scores*cmp.Compare(a.score, b.score), times*cmp.Compare(a.at, b.at)) }
	var worst *hit
	trim := func() {
		if slices.SortFunc(best, order); len(best) > most {
			best, worst = best[:most], new(best[most-1])
		}
	}
	for at := range r.times(&allOf{streams: []stream{s, others}}) {
		switch {
		case !s.scored || done != nil && s.hits[0] == *done: // after a token, the id decides
			if first {
				r.proposeAt(at.key(nil))
			}
		case (done == nil || order(s.hits[0], *done) > 0) && (worst == nil || order(s.hits[0], *worst) < 0):
			if best = append(best, s.hits[0]); len(best) == 2*most {
				trim()
			}
		}
	}
	trim()
	return best
}
