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
// continues. dependencies is what e's partition must wait for if the groups of the request have
// several partitions. Errors: those of bodies.
func (r *runner) group(e *fsm.Event) (all []plugins.Impacted, dependencies []dependency, err error) {
	v, err := r.d.view(r.term)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", errFenced, err)
	}
	defer v.Close()
	// Each operation of a transaction has at most one revision.
	from := e.Revision - min(e.Revision, fsm.Revision(min(e.Position, plugins.MaxImpacted))+1)
	own := r.n.Partition(e)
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
		case other.Revision != e.Revision && string(other.RequestID) != string(e.RequestID), !r.n.Match(other):
			return true
		}
		partition, first := r.n.Partition(other), other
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
				wait(dependency{r.n.Partition(first), first.Revision})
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
