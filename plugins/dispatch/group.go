package dispatch

import (
	"errors"
	"fmt"
	"slices"

	"quinto/fsm"
	"quinto/plugins"
)

// group returns what a GroupNotifier gets for e: all objects of its group, beginning with e's.
// It returns nil if e belongs to the group of an earlier event. Only the log decides this, and
// it always has whole transactions. So every leader forms the same groups, wherever it
// continues. dependencies is what own, the partition of e, must wait for if the groups of the
// request have several partitions. Errors: those of bodies and route.
func (r *runner) group(e *fsm.Event, own string) (all []plugins.Impacted, dependencies []dependency, err error) {
	v, err := r.d.view(r.term)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", errFenced, err)
	}
	defer v.Close()
	// Each operation of a transaction has at most one revision.
	from := e.Revision - min(e.Revision, fsm.Revision(min(e.Position, plugins.MaxImpacted))+1)
	var firsts []*fsm.Event // the first event of each group of the request
	wait := func(one dependency) {
		if one.key != own && !slices.Contains(dependencies, one) {
			dependencies = append(dependencies, one)
		}
	}
	var failed error
	err = v.Events(max(from, v.EventFloor()), func(other *fsm.Event) bool {
		switch {
		case other.Revision > e.Revision && (len(e.RequestID) == 0 || string(other.RequestID) != string(e.RequestID)):
			return false
		case other.Revision != e.Revision && string(other.RequestID) != string(e.RequestID):
			return true
		}
		partition, wanted, err := route(r.n, other)
		if err != nil && plugins.SameGroup(e, other) {
			failed = err
		}
		if err != nil || !wanted {
			return failed == nil
		}
		first := other
		if i := slices.IndexFunc(firsts, func(f *fsm.Event) bool { return plugins.SameGroup(f, other) }); i >= 0 {
			first = firsts[i]
		} else {
			firsts = append(firsts, other)
		}
		switch {
		case other.Revision < e.Revision:
			return true
		case first.Revision < e.Revision:
			if other.Revision == e.Revision || partition == own { // a group of another partition that has an object in this one
				theirs, _, _ := route(r.n, first) // which has passed above
				wait(dependency{theirs, first.Revision})
			}
			return other.Revision != e.Revision
		case first.Revision != e.Revision:
			return true
		}
		wait(dependency{partition, e.Revision - 1})
		one := plugins.Impacted{Event: other}
		if one.Old, one.New, failed = bodiesOf(v, other); failed == nil {
			all = append(all, one)
		} else if errors.Is(failed, errErased) {
			failed = nil
		}
		return failed == nil
	})
	if errors.Is(err, fsm.ErrTrimmed) || e.Revision <= v.EventFloor() {
		return nil, nil, errGone
	}
	return all, dependencies, errors.Join(err, failed)
}
