package plan

import (
	"bytes"
	"errors"
	"math"
	"slices"

	"quinto/api/query"
	"quinto/api/query/words"
	"quinto/fsm"
)

// source yields the candidates of a query. It may yield too many, but never too few, and none twice:
// permissions and filters decide about each.
type source struct {
	name    string // for the header Quinto-Query
	ordered bool   // the candidates come in the order of the query
	// each calls f until it returns false. The object is only valid during the call.
	each func(f func(*fsm.Object) bool) error
}

// The names of the sources that are not indexes.
const (
	byIDs    = "ids"
	byShares = "shares"
	byScan   = "scan"
	byTotal  = "total" // the count that each list keeps
)

// choose returns the cheapest source of the matches within bounds. paged says that only one page of
// them is wanted, after the token. Otherwise all are, in any order.
func (l *listing) choose(bounds fsm.ScanOptions, paged bool) (*source, error) {
	if s := l.named(bounds); s != nil {
		return s, nil
	}
	if s, err := l.indexed(bounds, paged); s != nil || err != nil {
		return s, err
	}
	return l.unindexed(bounds, paged)
}

// unindexed is choose for the sources that have the order of the list.
func (l *listing) unindexed(bounds fsm.ScanOptions, paged bool) (*source, error) {
	if l.shared != nil {
		return l.ofPart(bounds, paged)
	}
	if needle := l.q.Needle(); needle != nil && l.Kind.Show == nil {
		bounds.Keep = func(row []byte) bool { return bytes.Contains(row, needle) }
	}
	ordered := l.q.ScanRange().Ordered
	long := len(l.q.Filters()) > 0 || !ordered || l.q.Group != nil // it may read far more than it shows
	if bounds.Skipped = &l.rows; long && l.Kind.Show == nil && len(l.Kind.Hidden) == 0 {
		bounds.Parallel = l.matcher
	}
	return &source{name: byScan, ordered: ordered, each: func(f func(*fsm.Object) bool) error {
		if done, err := l.scanAbout(bounds, f); done || err != nil {
			l.how = "index=uri"
			return err
		}
		return l.state.Scan(l.List, bounds, f)
	}}, nil
}

// matcher returns a test for one goroutine of a scan: the filters, and the end of the page so far.
func (l *listing) matcher(w *fsm.Work) func(*fsm.Object) bool {
	q := l.q.Spending(func(bytes int) bool { return w.Spend(bytes) == nil })
	var text words.Text
	return func(o *fsm.Object) bool {
		v := QueryObject(o)
		text.Reset()
		v.Words = &text
		return q.Match(v) && (l.filling == nil || !q.Beyond(l.filling, v))
	}
}

// ofPart is unindexed for a sender who may only read a part of the list: his shares, or a plain scan.
// The work for either does not depend on the values in the rest.
func (l *listing) ofPart(bounds fsm.ScanOptions, paged bool) (*source, error) {
	if s, err := l.shares(bounds, fewShares); s != nil || err != nil {
		return s, err
	}
	if s, err := l.manyShares(bounds, paged); s != nil || err != nil {
		return s, err
	}
	return &source{name: byScan, ordered: l.q.ScanRange().Ordered, each: func(f func(*fsm.Object) bool) error {
		return l.state.Scan(l.List, bounds, f)
	}}, nil
}

// named returns the objects that the query or the scope names by id; nil: they name none.
func (l *listing) named(bounds fsm.ScanOptions) *source {
	ids, named := l.q.IDs()
	switch {
	case l.shared != nil && l.shared.Nothing, l.scoped() && named && !slices.Contains(ids, l.scope.ID):
		ids = nil
	case l.scoped():
		ids = []string{l.scope.ID}
	case !named:
		return nil
	}
	return &source{name: byIDs, each: func(f func(*fsm.Object) bool) error {
		for _, id := range ids {
			if !l.Kind.ValidID(id) {
				continue // an id with a slash would name another object
			}
			o, err := l.state.Get(l.List.Child(id))
			if err != nil || o.Revision != 0 && (!o.Deleted || bounds.Tombstones) && !f(&o) {
				return err
			}
		}
		return nil
	}}
}

// pageSource returns the source for one page.
func (l *listing) pageSource(tombstones bool) (*source, error) {
	r := l.q.ScanRange()
	bounds := fsm.ScanOptions{Reverse: r.Descending, Tombstones: tombstones, Borrow: true}
	setBounds(&bounds, r.Since, r.Before)
	return l.choose(bounds, true)
}

// eachMatch calls f for the matches of all pages, without tombstones, in any order.
func (l *listing) eachMatch(f func(v query.Object) bool) error {
	bounds := fsm.ScanOptions{Borrow: true}
	since, _ := l.q.SinceBound()
	before, _ := l.q.BeforeBound()
	setBounds(&bounds, since, before)
	from, err := l.choose(bounds, false)
	if err != nil {
		return err
	}
	return l.scanShown(from, func(o *fsm.Object, v query.Object) bool { return o.Deleted || f(v) })
}

// scan calls f for the candidates that the sender may see.
func (l *listing) scan(from *source, f func(o *fsm.Object) bool) error {
	l.how = from.name
	return from.each(func(o *fsm.Object) bool {
		if l.rows++; !l.shared.Includes(o) {
			return true
		}
		if len(l.Kind.Hidden) == 0 {
			return f(o)
		}
		visible := l.Visible(*o)
		return f(&visible)
	})
}

// setBounds sets the bounds of a scan from exclusive bounds of last_modified.
func setBounds(o *fsm.ScanOptions, since, before int64) {
	if since != math.MinInt64 {
		if since == math.MaxInt64 {
			since-- // no object is later, and the bound below excludes all others
		}
		o.Start = &fsm.Position{LastModified: fsm.Timestamp(since + 1)}
	}
	if before != math.MaxInt64 {
		o.End = &fsm.Position{LastModified: fsm.Timestamp(before)}
	}
}

// QueryObject returns an object in the form that package query reads.
func QueryObject(o *fsm.Object) query.Object {
	return query.Object{ID: o.Path.ID(), LastModified: int64(o.LastModified), Deleted: o.Deleted, Data: o.Data}
}

// scanAbout is Scan for a query that only matches entries about one object, as of a history. done
// is false if it is another query.
func (l *listing) scanAbout(bounds fsm.ScanOptions, f func(o *fsm.Object) bool) (done bool, err error) {
	v, isView := l.state.(*fsm.View)
	if l.Kind.About == nil || !isView {
		return false, nil
	}
	target := l.Kind.About(l.List, l.q.Text)
	if target == "" {
		return false, nil
	}
	return v.HistoryOf(l.List, target, bounds, f)
}

// scanShown calls f for the objects that match, with the data that clients see. If the kind makes
// that data, the part of it that costs time is only made for matches, unless the query looks at it.
func (l *listing) scanShown(from *source, f func(o *fsm.Object, v query.Object) bool) error {
	show := l.Kind.Show
	early := show != nil && l.q.Uses(l.Kind.Late)
	var failed error
	shown := func(o *fsm.Object, whole bool) (v query.Object) {
		if v = QueryObject(o); show != nil && !o.Deleted && failed == nil {
			v.Data, failed = show(l.state, o, whole)
			l.spend(len(v.Data))
		}
		return v
	}
	var text words.Text
	err := l.scan(from, func(o *fsm.Object) bool {
		v := shown(o, early)
		text.Reset()
		v.Words = &text
		if failed != nil || !l.q.Match(v) {
			return failed == nil
		}
		if show != nil && !early {
			v = shown(o, true)
		}
		return failed == nil && f(o, v)
	})
	return errors.Join(err, failed, l.view.Work().Spend(0)) // without time left, Match misses objects
}
