package fsm

import (
	"errors"
	"slices"
)

// pastVersions has the revisions of one object, as far back as they were looked up.
type pastVersions struct {
	revisions []Revision // newest first; a 0 at the end says that the object did not exist before
	at        Object     // the version that was returned last
}

// AsOf returns the object at p as it was after revision r, which must not be below EventFloor.
// Only its permissions and members are complete; its data may be missing. It returns a zero
// Object if there was none, or if that is no longer known because a parent was deleted. An
// object that was deleted and created again has no past before that.
//
// AsOf reads one event for each change since r. The View remembers them, so a caller that
// follows the events from r on pays for them only once.
func (v *View) AsOf(p Path, r Revision) (Object, error) {
	if !p.IsObject() {
		return Object{}, nil
	}
	now, err := v.index(p)
	if err != nil || now.Revision <= r {
		if err != nil || now.Deleted || now.Revision == 0 {
			return Object{}, err
		}
		return v.Get(p)
	}
	w := v.past[p]
	if w == nil {
		w = &pastVersions{revisions: []Revision{now.Revision}}
		if v.past == nil {
			v.past = map[Path]*pastVersions{}
		}
		v.past[p] = w
	}
	for last := w.revisions[len(w.revisions)-1]; last > r; {
		if last, err = v.replaced(p, last); err != nil {
			return Object{}, err
		}
		w.revisions = append(w.revisions, last)
	}
	i, _ := slices.BinarySearchFunc(w.revisions, r, func(have, want Revision) int {
		if have > want {
			return -1
		}
		return 1
	})
	had := w.revisions[i]
	switch had {
	case 0:
		return Object{}, nil
	case w.at.Revision:
		return w.at, nil
	}
	o, err := v.version(p, had)
	if errors.Is(err, ErrTrimmed) {
		return Object{}, nil
	}
	if err == nil {
		o.Data = nil // up to 1 MiB, which would stay in memory until the View is closed
		w.at = o
	}
	return o, err
}

// replaced returns the revision of p that the event r replaced, or 0 if there was none.
func (v *View) replaced(p Path, r Revision) (old Revision, err error) {
	if r <= v.meta.EventFloor {
		return 0, nil
	}
	err = v.Events(r-1, func(e *Event) bool {
		if e.Revision == r && e.Path == p {
			old = e.OldRevision
		}
		return false
	})
	return old, err
}
