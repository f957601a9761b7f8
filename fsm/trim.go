package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// trim raises the floor of the events, and deletes the versions that only the events below it
// needed. It reads no body. Unless exact, the floor stays below the requests of the window, because
// their answers are made from versions.
func (a *applier) trim(floor Revision, exact bool) error {
	from := a.meta.EventFloor
	floor = min(floor, a.before) // the current transaction has no rows yet
	var err error
	if !exact && floor > from {
		floor, _, err = beforeWindow(a.writes, &a.meta, floor)
	}
	if err != nil || floor <= from {
		return err
	}
	var frees []byte
	rows := 0
	err = eachJournal(a.writes, from, func(j *journalRow, _ int) (bool, error) {
		if rows++; j.revision <= floor {
			frees = append(frees, j.frees...)
		}
		return j.revision < floor, j.eachEvent(func(e *Event) bool {
			if e.Revision > from && e.Revision <= floor {
				a.trimEvent(e)
			}
			return true
		})
	})
	for len(frees) > 0 && err == nil {
		r, n := binary.Uvarint(frees)
		if n <= 0 {
			return fmt.Errorf("%w: the versions of a row of the journal", ErrCorrupt)
		}
		frees, err = frees[n:], a.writes.delete(keyRevision(spaceVersion, Revision(r)))
	}
	a.meta.EventFloor = floor
	return errors.Join(err, a.forget(rows+forgetMore))
}

// beforeWindow returns the highest revision up to to that is before all requests of the window, and
// whether there is such a request.
func beforeWindow(s source, m *meta, to Revision) (limit Revision, waits bool, err error) {
	limit, last := to, m.EventFloor
	err = eachJournal(s, last, func(j *journalRow, _ int) (_ bool, err error) {
		if waits, err = j.inWindow(m); waits {
			limit = min(to, last)
		}
		ends := len(j.requestID) == 0 || j.request != nil // only the last row of a transaction tells
		if ends {
			last = j.revision
		}
		return !waits && last < to, err
	})
	return limit, waits, err
}

func (a *applier) trimEvent(e *Event) {
	a.meta.EventCount--
	// Nobody can ask any more what the groups were before e. So sweeps may forget who has left one:
	// otherwise each name that was ever a member would keep a row.
	if e.OldRevision != 0 && isGroup(e.Path) {
		a.meta.MemberFloor = max(a.meta.MemberFloor, e.Revision)
	}
}

// forgetMore is how many rows a trim forgets besides its own, to catch up with exact trims. These
// leave the requests of the window in the journal, so that they are still not done twice.
const forgetMore = 1024

// forget deletes up to so many rows of the journal whose events are trimmed, with their requests.
func (a *applier) forget(rows int) error {
	var keys [][]byte
	from := a.meta.JournalFloor
	err := eachJournal(a.writes, from, func(j *journalRow, _ int) (bool, error) {
		if kept, err := j.inWindow(&a.meta); err != nil || kept || j.revision > a.meta.EventFloor {
			return false, err
		}
		if a.meta.JournalFloor = j.revision; j.request != nil {
			a.meta.RequestFloor, keys = j.revision, append(keys, j.requestKeys()...)
		}
		rows--
		return rows > 0 && j.revision < a.meta.EventFloor, nil
	})
	if err != nil || a.meta.JournalFloor == from {
		return err
	}
	for _, k := range keys {
		err = errors.Join(err, a.writes.delete(k))
	}
	return errors.Join(err, a.writes.deleteRange(keyRevision(spaceJournal, from+1), keyRevision(spaceJournal, a.meta.JournalFloor+1)))
}

// TrimStep returns how far an OpTrimEvents, with exact one that has Exact, can go up to the revision
// to, if it reads at most so many bytes of the journal. The first row may be larger. waits says that
// it cannot go further until requests have left the window. Errors are those of the store.
func (v *View) TrimStep(to Revision, bytes int, exact bool) (next Revision, waits bool, err error) {
	next, last := to, v.meta.EventFloor
	err = eachJournal(v.source(), last, func(j *journalRow, size int) (bool, error) {
		if bytes -= size; bytes < 0 && last > v.meta.EventFloor {
			next = last
			return false, nil
		}
		last = j.revision
		return last < to, nil
	})
	if err != nil || exact {
		return next, false, err
	}
	return beforeWindow(v.source(), &v.meta, next)
}

// EventsWithin returns the lowest revision above which the events take at most so many bytes, each with
// the larger of its bodies. A live body counts too, because a cascade would leave it to its event.
// Errors are those of the store.
func (v *View) EventsWithin(bytes uint64) (Revision, error) {
	low, high := v.meta.EventFloor, v.meta.Revision
	for at := low; low < high; at = low + (high-low)/2 {
		var size uint64
		err := eachJournal(v.source(), at, func(j *journalRow, _ int) (bool, error) {
			size = v.meta.eventBytes() - j.offset
			return false, nil
		})
		if err != nil {
			return 0, err
		}
		if size <= bytes {
			high = at
		} else {
			low = at + 1
		}
	}
	return low, nil
}
