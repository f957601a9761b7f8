package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// The journal has one row for each transaction, under its last revision: its events, without their
// bodies, and what a retry of its request needs (docs/adr/0003-each-body-once.md).

// A large transaction takes several rows, so that a reader of one event decodes few others. A row is
// full with so many events, or so many bytes of their paths and permissions.
const (
	rowEvents     = 64
	rowEventBytes = 32 << 10
)

// journalRow is a row of the journal. The parts that few readers need stay encoded.
type journalRow struct {
	revision  Revision // its key; none of its events is later
	requestID []byte
	time      Timestamp
	user      string
	quiet     bool
	offset    uint64 // meta.eventBytes before its transaction
	events    []byte // see setEvents
	frees     []byte // as varints, the revisions of versions that are deleted when the row is trimmed
	request   []byte // see rememberedRequest; only in the last row of a transaction with a RequestID
	alias     []byte // Txn.RequestAlias; likewise
}

const (
	journalFieldRequestID protowire.Number = 1
	journalFieldTime      protowire.Number = 2
	journalFieldUser      protowire.Number = 3
	journalFieldQuiet     protowire.Number = 4
	journalFieldEvents    protowire.Number = 5
	journalFieldFrees     protowire.Number = 6
	journalFieldRequest   protowire.Number = 7
	journalFieldOffset    protowire.Number = 8
	journalFieldAlias     protowire.Number = 9
)

func (j *journalRow) encode() []byte {
	b := make([]byte, 0, 52+len(j.requestID)+len(j.user)+len(j.events)+len(j.frees)+len(j.request))
	b = appendSome(append(b, rowFormat), journalFieldRequestID, j.requestID)
	b = appendSigned(b, journalFieldTime, j.time)
	b = appendFlag(appendSome(b, journalFieldUser, j.user), journalFieldQuiet, j.quiet)
	b = appendSome(appendSome(b, journalFieldEvents, j.events), journalFieldFrees, j.frees)
	b = appendUint(appendSome(b, journalFieldRequest, j.request), journalFieldOffset, j.offset)
	return appendSome(b, journalFieldAlias, j.alias)
}

// decodeJournal reads the row with the key k. The result points into v.
func decodeJournal(k, v []byte) (j journalRow, err error) {
	if len(v) == 0 || v[0] != rowFormat {
		return j, formatError("row of the journal", v)
	}
	j.revision = lastRevision(k)
	err = EachField(v[1:], func(num protowire.Number, b []byte, n uint64) error {
		switch num {
		case journalFieldRequestID:
			j.requestID = b
		case journalFieldTime:
			j.time = signed(n)
		case journalFieldUser:
			j.user = string(b)
		case journalFieldQuiet:
			j.quiet = n != 0
		case journalFieldEvents:
			j.events = b
		case journalFieldFrees:
			j.frees = b
		case journalFieldRequest:
			j.request = b
		case journalFieldOffset:
			j.offset = n
		case journalFieldAlias:
			j.alias = b
		default:
			return unknownField("row of the journal", num)
		}
		return nil
	})
	return j, err
}

// eachJournal calls f for the rows above the revision after, until f returns false. The row is only
// valid during the call.
func eachJournal(s source, after Revision, f func(j *journalRow, size int) (bool, error)) error {
	var j journalRow
	return eachRow(s, keyRevision(spaceJournal, after+1), []byte{spaceJournal + 1}, func(k, v []byte) (_ bool, err error) {
		if j, err = decodeJournal(k, v); err != nil {
			return false, err
		}
		return f(&j, len(v))
	})
}

// An event only says what differs from its row, and from the event before it.
const (
	evFieldAction          protowire.Number = 1
	evFieldRevision        protowire.Number = 2 // added to that of the event before
	evFieldShared          protowire.Number = 3 // bytes of the path that are as in the event before
	evFieldPath            protowire.Number = 4 // the rest
	evFieldPosition        protowire.Number = 5
	evFieldLastModified    protowire.Number = 6 // added to the time of the row
	evFieldOldRevision     protowire.Number = 7
	evFieldOldLastModified protowire.Number = 8
	evFieldOldACL          protowire.Number = 9  // empty: the last one of the row; at first, OwnACL of its user
	evFieldNewACL          protowire.Number = 10 // likewise
	evFieldUserID          protowire.Number = 11
	evFieldInherited       protowire.Number = 12
	evFieldNamed           protowire.Number = 13
	evFieldAnnotation      protowire.Number = 14

	eventsFieldEvent protowire.Number = 1
)

// setEvents encodes the events of j, into the memory of those that it had.
func (j *journalRow) setEvents(events []Event) {
	last, acl := &Event{}, OwnACL(j.user)
	appendACL := func(b []byte, num protowire.Number, a ACL) []byte {
		if bytes.Equal(a, acl) {
			return appendBytes(b, num, nil)
		}
		if len(a) > 0 {
			acl = a
		}
		return appendSome(b, num, a)
	}
	j.events = j.events[:0]
	for i := range events {
		e := &events[i]
		j.events = AppendNested(j.events, eventsFieldEvent, func(b []byte) []byte {
			shared := sharedBytes(last.Path, e.Path)
			b = appendUint(appendUint(b, evFieldAction, uint64(e.Action)), evFieldRevision, uint64(e.Revision-last.Revision))
			b = appendString(appendUint(b, evFieldShared, uint64(shared)), evFieldPath, string(e.Path[shared:]))
			b = appendSigned(appendUint(b, evFieldPosition, uint64(e.Position)), evFieldLastModified, e.LastModified-j.time)
			if e.OldRevision != 0 {
				b = appendSigned(appendUint(b, evFieldOldRevision, uint64(e.OldRevision)), evFieldOldLastModified, e.OldLastModified)
			}
			b = appendACL(appendACL(b, evFieldOldACL, e.OldACL), evFieldNewACL, e.NewACL)
			if e.UserID != j.user {
				b = appendString(b, evFieldUserID, e.UserID)
			}
			for _, p := range e.Inherited {
				b = appendString(b, evFieldInherited, p)
			}
			return appendSome(appendFlag(b, evFieldNamed, e.Named), evFieldAnnotation, e.Annotation)
		})
		last = e
	}
}

// eachEvent calls f for the events of j, until f returns false. They point into j.
func (j *journalRow) eachEvent(f func(e *Event) bool) error {
	last := &Event{}
	var acl ACL
	readACL := func(b []byte) ACL {
		if len(b) > 0 {
			acl = b[:len(b):len(b)]
		} else if acl == nil {
			acl = OwnACL(j.user)
		}
		return acl
	}
	return EachField(j.events, func(num protowire.Number, v []byte, _ uint64) error {
		if num != eventsFieldEvent {
			return unknownField("list of events", num)
		}
		e := &Event{RequestID: j.requestID, UserID: j.user, Time: j.time, Quiet: j.quiet}
		if err := decodeEvent(v, e, last, readACL); err != nil {
			return err
		}
		// f may change the event that it gets.
		if last.Path, last.Revision = e.Path, e.Revision; !f(e) {
			return errStop
		}
		return nil
	})
}

func decodeEvent(v []byte, e, last *Event, readACL func([]byte) ACL) error {
	return EachField(v, func(num protowire.Number, b []byte, n uint64) error {
		switch num {
		case evFieldAction:
			e.Action = Action(n)
		case evFieldRevision:
			e.Revision = last.Revision + Revision(n)
		case evFieldShared:
			if n > uint64(len(last.Path)) {
				return fmt.Errorf("%w: the path of an event", ErrCorrupt)
			}
			e.Path = last.Path[:n]
		case evFieldPath:
			e.Path = Path(string(e.Path) + string(b))
		case evFieldPosition:
			e.Position = int(n)
		case evFieldLastModified:
			e.LastModified = e.Time + signed(n)
		case evFieldOldRevision:
			e.OldRevision = Revision(n)
		case evFieldOldLastModified:
			e.OldLastModified = signed(n)
		case evFieldOldACL:
			e.OldACL = readACL(b)
		case evFieldNewACL:
			e.NewACL = readACL(b)
		case evFieldUserID:
			e.UserID = string(b)
		case evFieldInherited:
			e.Inherited = append(e.Inherited, string(b))
		case evFieldAnnotation:
			e.Annotation = string(b)
		case evFieldNamed:
			e.Named = n != 0
		default:
			return unknownField("event", num)
		}
		return nil
	})
}

// event adds the event of operation i, which has made o of old.
func (a *applier) event(t *Txn, i int, o, old *Object, e Event) {
	e.Revision, e.Path, e.Position, e.UserID, e.LastModified = o.Revision, o.Path, i, t.UserOf(i), o.LastModified
	e.Annotation = t.Ops[i].Annotation
	if old.Exists() && old.Of == nil { // a system row has no version to refer to
		e.OldRevision, e.OldLastModified, e.OldACL = old.Revision, old.LastModified, old.ACL
	}
	a.meta.EventCount++
	a.bodies += max(len(old.Data)+len(old.ACL), len(o.Data)+len(o.ACL))
	a.events = append(a.events, e)
}

// writeJournal writes the rows of the transaction t, which has done what r says.
func (a *applier) writeJournal(t *Txn, r *Result) error {
	if err := a.freeEarlier(); err != nil {
		return err
	}
	remembers := len(t.RequestID) > 0 && len(t.Ops) > 0
	if !remembers && len(a.events) == 0 && len(a.frees) == 0 {
		return nil
	}
	if a.meta.Revision == a.before { // no two transactions share a key
		a.meta.Revision++
	}
	j := &a.row
	*j = journalRow{requestID: t.RequestID, time: t.Now, user: t.UserID, quiet: t.Quiet, offset: a.meta.eventBytes(), events: j.events}
	a.meta.BodyBytes += uint64(a.bodies)
	events := a.events
	for n := rowFull(events); n < len(events); n = rowFull(events) {
		j.setEvents(events[:n])
		if err := a.appendJournal(events[n-1].Revision); err != nil {
			return err
		}
		events = events[n:]
	}
	j.setEvents(events)
	j.revision, j.frees = a.meta.Revision, a.frees
	if remembers {
		return a.remember(t, r, events)
	}
	return a.appendJournal(j.revision)
}

// appendJournal writes a.row under a revision. Every row counts for the window of requests, because
// none is deleted before the requests that precede it.
func (a *applier) appendJournal(at Revision) error {
	row := a.row.encode()
	a.meta.RequestBytes += uint64(len(row))
	return a.set(keyRevision(spaceJournal, at), row)
}

// rowFull returns how many of the first events fill a row.
func rowFull(events []Event) (n int) {
	for size := 0; n < min(len(events), rowEvents) && size < rowEventBytes; n++ {
		size += len(events[n].Path) + len(events[n].OldACL) + len(events[n].NewACL)
	}
	return n
}

// Events calls f for each event above from, in order, until f returns false. ErrTrimmed: some
// of these events are trimmed, and the reader has to start again from the state.
func (v *View) Events(from Revision, f func(*Event) bool) error {
	if from < v.meta.EventFloor {
		return fmt.Errorf("%w: events up to %d are gone, asked for those after %d", ErrTrimmed, v.meta.EventFloor, from)
	}
	more := true
	return eachJournal(v.source(), from, func(j *journalRow, _ int) (bool, error) {
		j.requestID, j.events = bytes.Clone(j.requestID), bytes.Clone(j.events) // f may keep the events
		spent := v.work.spendRow(len(j.events))
		err := j.eachEvent(func(e *Event) bool {
			if spent == nil && e.Revision > from {
				more, spent = f(e), v.work.Spend(seekWork)
			}
			return more && spent == nil
		})
		if !more {
			spent = nil // f has all that it wants
		}
		return more, errors.Join(err, spent)
	})
}

// LastEvent returns the revision and the time of the newest event up to the revision r, or zeros if
// none is kept. Some revisions have no event, such as those of system rows. Errors are those of the
// store.
func (v *View) LastEvent(r Revision) (last Revision, at Timestamp, err error) {
	if r <= v.meta.EventFloor {
		return 0, 0, nil
	}
	it, err := v.source().newIter(keyRevision(spaceJournal, v.meta.EventFloor+1), []byte{spaceJournal + 1})
	if err != nil {
		return 0, 0, err
	}
	ok := it.SeekGE(keyRevision(spaceJournal, r)) || it.Error() == nil && it.Last()
	for ; ok && last == 0 && err == nil; ok = it.Prev() {
		var j journalRow
		if j, err = decodeJournal(it.Key(), it.Value()); err == nil {
			err = j.eachEvent(func(e *Event) bool {
				if e.Revision <= r && e.Revision > v.meta.EventFloor {
					last, at = e.Revision, e.Time
				}
				return true
			})
		}
	}
	return last, at, errors.Join(err, it.Close())
}

// free has the version r deleted once the event until is trimmed.
func (a *applier) free(r, until Revision) {
	a.frees, a.needed = binary.AppendUvarint(a.frees, uint64(r)), max(a.needed, until)
}

// freeEarlier moves the frees of the transaction to the row of the last event that needs them, if that
// is an earlier one. Otherwise what a sweep has kept would outlast the event of its cascade, by which an
// erasure finds it.
func (a *applier) freeEarlier() error {
	if len(a.frees) == 0 || a.needed > a.before {
		return nil
	}
	var k, row []byte
	err := eachJournal(a.writes, max(a.needed-1, a.meta.EventFloor), func(j *journalRow, _ int) (bool, error) {
		j.frees = slices.Concat(j.frees, a.frees)
		k, row = keyRevision(spaceJournal, j.revision), j.encode()
		return false, nil
	})
	if err != nil || k == nil {
		return err
	}
	a.frees, a.needed, a.rewritten = a.frees[:0], 0, a.rewritten+len(row)
	return a.set(k, row)
}
