package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
)

// trim deletes events up to floor, and the versions that no other event or system row needs. Unless
// exact, floor never passes the oldest remembered request, because its answer is rendered from
// versions.
//
// The body of revision r is in the event r as long as that event is kept. The event that
// replaced the body, and system rows, may refer to it for longer. For them trim saves the body as a
// version, unless the object is live: then its list has the body. A version is deleted with the
// event that replaced it. A body that was deleted by a cascade has no such event, and its
// version is deleted with the event of the cascade. What a system row holds stays until the system
// row is deleted; see hold.
func (a *applier) trim(floor Revision, exact bool) error {
	limit, err := trimLimit(a.writes, &a.meta, exact)
	if err != nil {
		return err
	}
	floor = min(floor, limit, a.meta.Revision)
	if floor <= a.meta.EventFloor {
		return nil
	}
	trimmed, err := a.readTrimmed(floor)
	for i := range trimmed.events {
		err = errors.Join(err, a.trimVersions(&trimmed.events[i], trimmed))
	}
	err = errors.Join(err, a.writes.deleteRange(keyNumber(spaceEvent, uint64(a.meta.EventFloor)+1), keyNumber(spaceEvent, uint64(floor)+1)))
	a.meta.EventCount -= uint64(len(trimmed.events)) + trimmed.untouched
	a.meta.EventFloor = floor
	a.untouched.trimmed(floor)
	return err
}

// version identifies a body.
type version struct {
	path Path
	at   Revision
}

// trimmedEvents are the events that one trim deletes, and what they say about bodies.
type trimmedEvents struct {
	events    []Event              // all except the untouched
	untouched uint64               // number of untouched ones
	replaced  map[version]struct{} // bodies whose replacing event is deleted too
	trees     map[Path]Revision    // the last cascade of a root; of "": the last flush
	holds     bool                 // there are system rows that hold versions
}

// readTrimmed reads the events up to floor, without the bodies.
func (a *applier) readTrimmed(floor Revision) (*trimmedEvents, error) {
	p := &trimmedEvents{replaced: map[version]struct{}{}, trees: map[Path]Revision{}}
	it, err := a.writes.newIter([]byte{spaceEvent}, []byte{spaceHold + 1})
	if err != nil {
		return p, err
	}
	p.holds = it.SeekGE([]byte{spaceHold})
	// Behind the last event, a seek would pass over everything that was deleted in the next
	// spaces.
	it.SetBounds([]byte{spaceEvent}, keyNumber(spaceEvent, uint64(floor)+1))
	for at := a.meta.EventFloor + 1; at <= floor; at++ {
		if a.untouched.has(at) {
			p.untouched++
			continue
		}
		if !it.SeekGE(keyNumber(spaceEvent, uint64(at))) {
			break
		}
		e := Event{Revision: Revision(binary.BigEndian.Uint64(it.Key()[1:]))}
		if e.Revision > at { // not every revision has an event
			at = e.Revision - 1
			continue
		}
		row, _, err := splitEvent(it.Value())
		if err == nil {
			err = decodeEvent(bytes.Clone(row), &e)
		}
		if err != nil {
			return p, errors.Join(err, it.Close())
		}
		p.add(&e)
	}
	return p, it.Close()
}

func (p *trimmedEvents) add(e *Event) {
	p.events = append(p.events, *e)
	if e.OldRevision != 0 {
		p.replaced[version{e.Path, e.OldRevision}] = struct{}{}
	}
	if e.Action == ActionDeleteTree || e.Action == ActionFlush {
		p.trees[e.Path] = e.Revision
	}
}

// unneeded reports that no event that stays can refer to the body of e.
func (p *trimmedEvents) unneeded(e *Event) bool {
	if _, ok := p.replaced[version{e.Path, e.Revision}]; ok || p.trees[""] > e.Revision {
		return true
	}
	for root := e.Path.Parent(); root != ""; root = root.Parent() {
		if p.trees[root] > e.Revision {
			return true
		}
	}
	return false
}

func (a *applier) trimVersions(e *Event, trimmed *trimmedEvents) error {
	if err := a.saveTrimmed(e, trimmed); err != nil {
		return err
	}
	// Nobody can ask any more what the groups were before e. So sweeps may forget who has left one:
	// otherwise each name that was ever a member would keep a row.
	if e.OldRevision != 0 && isGroup(e.Path) {
		a.meta.MemberFloor = max(a.meta.MemberFloor, e.Revision)
	}
	// Only a body whose event an earlier trim has deleted can have a version.
	if e.OldRevision != 0 && e.OldRevision <= a.meta.EventFloor {
		if err := a.writes.delete(versionKey(e.Path, e.OldRevision)); err != nil {
			return err
		}
	}
	if e.Action == ActionDeleteTree || e.Action == ActionFlush {
		return a.trimOlder(e)
	}
	return nil
}

// saveTrimmed saves the body of the event e, which is deleted, for the events and system rows that
// need it.
func (a *applier) saveTrimmed(e *Event, trimmed *trimmedEvents) error {
	if !e.hasBody() {
		return nil
	}
	version, held := !trimmed.unneeded(e), false
	if trimmed.holds {
		var err error
		if _, held, err = a.readHold(&Ref{Path: e.Path, Revision: e.Revision}); err != nil {
			return err
		}
	}
	if version { // not if it is live: then its list has the body
		live, err := a.isLive(e)
		if err != nil {
			return err
		}
		version = !live
	}
	if !version && !held {
		return nil
	}
	row, _, err := a.get(keyNumber(spaceEvent, uint64(e.Revision)))
	if err != nil {
		return err
	}
	_, o, err := decodeEventBody(row, e.Revision)
	if err != nil {
		return err
	}
	body := encodeVersion(&o)
	if version {
		err = a.set(versionKey(e.Path, e.Revision), body)
	}
	if held {
		err = errors.Join(err, a.set(heldKey(e.Path, e.Revision), body))
	}
	return err
}

// isLive reports whether the list still has the body that e wrote. It reads the row of the object,
// not that of its id: objects are stored by time, like events, so a trim needs few blocks.
func (a *applier) isLive(e *Event) (bool, error) {
	row, found, err := a.get(objectKey(e.Path.List(), e.LastModified, e.Path.ID()))
	if err != nil || !found {
		return false, err
	}
	var o Object
	err = decodeObject(row, &o)
	return o.Revision == e.Revision, err
}

// trimOlder deletes the versions below the root of a cascade, or all versions after a flush,
// that are older than its event.
func (a *applier) trimOlder(e *Event) error {
	start, end := treeSpan(spaceVersion, e.Path)
	if e.Action == ActionFlush {
		start, end = []byte{spaceVersion}, []byte{spaceVersion + 1}
	}
	return a.writes.deleteRange(start, end) // versions of later events do not exist yet
}

// TrimStep returns how far a trim can go, up to the revision to, if it deletes at most this
// many bytes of events. The first event may be larger.
func (v *View) TrimStep(to Revision, bytes int) (Revision, error) {
	last, full := v.meta.EventFloor, false
	err := v.each(keyNumber(spaceEvent, uint64(last)+1), keyNumber(spaceEvent, uint64(to)+1), func(k, row []byte) (bool, error) {
		bytes -= len(row)
		if full = bytes < 0 && last > v.meta.EventFloor; !full {
			last = Revision(binary.BigEndian.Uint64(k[1:]))
		}
		return !full, nil
	})
	if !full {
		last = to
	}
	return last, err
}

// EventsWithin returns the lowest revision above which the events take at most so many bytes of the
// disk. It is an estimate, without the events that are only in memory, and differs between nodes.
func (v *View) EventsWithin(bytes uint64) (Revision, error) {
	low, high := v.meta.EventFloor, v.meta.Revision
	for at := low; low < high; at = low + (high-low)/2 {
		size, err := v.DiskBytes(keyNumber(spaceEvent, uint64(at)+1), keyNumber(spaceEvent, uint64(v.meta.Revision)+1))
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

// trimLimit returns the highest revision that trim may reach. Unless exact, remembered requests
// need everything above it.
func trimLimit(r getter, m *meta, exact bool) (Revision, error) {
	if exact || m.RequestFirst == m.RequestNext {
		return m.Revision, nil
	}
	stored, err := readRemembered(r, m.RequestFirst)
	if stored == nil || err != nil {
		return 0, err
	}
	oldest := stored.Revision
	for _, ref := range stored.Refs {
		if ref.Revision != 0 {
			oldest = min(oldest, ref.Revision)
		}
	}
	return oldest - min(oldest, 1), nil
}
