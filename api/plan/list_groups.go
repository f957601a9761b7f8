package plan

import (
	"errors"
	"slices"

	"quinto/api/admission"
	"quinto/api/protocol/reply"
	"quinto/api/query"
	"quinto/fsm"
)

// seesAll reports whether the sender may read the whole list. Only then may an answer come from
// numbers that are kept for the whole list.
func (l *listing) seesAll() bool { return l.shared == nil && !l.scoped() }

// count returns how many objects match, on all pages together.
func (l *listing) count(info *fsm.ListInfo) (n int64, err error) {
	if l.seesAll() {
		if l.q.Unfiltered() {
			l.how = byTotal
			return info.Count, nil
		}
		if n, ok, err := l.countIndexed(); ok || err != nil {
			return n, err
		}
	}
	err = l.eachMatch(func(query.Object) bool { n++; return true })
	return n, err
}

// groups makes the body of a GET with _group or _sum.
func (l *listing) groups(out *reply.Reply) (err error) {
	groups, done := l.q.NewGroups(l.bytesLeft()), false
	grow := func() error { return admission.Grow(l.ctx, l.listed+groups.Bytes()) }
	if l.seesAll() {
		done, err = l.groupIndexed(groups)
	}
	var noPlace error
	if done {
		noPlace = grow()
	} else if err == nil {
		groups = l.q.NewGroups(l.bytesLeft()) // an index may have given up half way
		err = l.eachMatch(func(v query.Object) bool {
			noPlace = grow()
			return noPlace == nil && groups.Add(v)
		})
	}
	if err = errors.Join(err, noPlace); err != nil {
		return err
	}
	rows, err := groups.Rows()
	if err != nil {
		return QueryError(err)
	}
	if err := l.view.Work().Spend(0); err != nil { // without time left, they are not in order
		return err
	}
	l.listed += len(rows)
	out.Literal(slices.Concat([]byte(`{"data":`), rows, []byte{'}'}))
	return nil
}
