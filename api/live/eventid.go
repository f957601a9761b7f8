package live

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"quinto/api/live/watch"
	"quinto/api/protocol"
	"quinto/fsm"
)

// EventID is the id of an event. A client that has it knows all changes up to a revision.
type EventID struct {
	Revision fsm.Revision
	// History is the fingerprint of a protocol.History. After a restore there is a new one, because
	// revisions then stand for other changes. "": the client gave the revision alone.
	History string
	// Time is that of the newest event up to Revision. A server whose disk was set back uses revisions
	// a second time, in the same history, but at other times. 0: it is not known, and is not checked.
	Time fsm.Timestamp
	// Cursor is the last object that the client has of a snapshot at Revision; nil: it has all.
	Cursor *fsm.Position
	// Readers is the user's entry in Service.ReadersFingerprints. Settings change without an event, so
	// only the id can tell.
	Readers string
}

// NewestID returns the id of the newest event in a state, as a user gets it.
func (h *Hub) NewestID(v *fsm.View, user string) EventID { return h.idFor(user, idAt(v, v.Revision())) }

// idAt returns the id of a revision that a state has reached, without Readers.
func idAt(v *fsm.View, r fsm.Revision) EventID {
	_, at, _ := v.LastEvent(r) // an id is valid without it
	return EventID{Revision: r, History: history(v), Time: at}
}

// idFor returns an id as a user gets it.
func (h *Hub) idFor(user string, id EventID) EventID {
	id.Readers = h.readersOf(user)
	return id
}

func (h *Hub) readersOf(user string) string { return cmp.Or(h.readers[user], h.readers[""]) }

// Of returns the id of an event of the same history.
func (id EventID) Of(e *fsm.Event) EventID {
	id.Revision, id.Time = e.Revision, e.Time
	return id
}

func history(v *fsm.View) string { return protocol.HistoryFingerprint(v) }

// histories returns what start and reset say about the history of a state.
func histories(v *fsm.View) string {
	h, _ := protocol.HistoryOf(v) // without the earlier ones, a client only offers more as lost
	return h.String()
}

// String returns the id as clients see it: "123-0a1b2c3d", then ".TIME" in base 36, "-TIME.ID" of a
// cursor, and "~READERS". A URL can have it as it is.
func (id EventID) String() string {
	b := strconv.AppendUint(make([]byte, 0, 96), uint64(id.Revision), 10)
	b = append(append(b, '-'), id.History...)
	if id.Time > 0 {
		b = strconv.AppendInt(append(b, '.'), int64(id.Time), 36)
	}
	if c := id.Cursor; c != nil {
		b = append(strconv.AppendInt(append(b, '-'), int64(c.LastModified), 10), '.')
		b = base64.RawURLEncoding.AppendEncode(b, []byte(c.ID))
	}
	if id.Readers != "" {
		b = append(append(b, '~'), id.Readers...)
	}
	return string(b)
}

// ErrBadID is returned for a text that is not the id of an event.
var ErrBadID = errors.New("live: not an event id")

// ParseEventID reads the id of an event, or a revision alone. It returns ErrBadID.
func ParseEventID(text string) (EventID, error) {
	rest, readers, _ := strings.Cut(text, "~")
	digits, rest, _ := strings.Cut(rest, "-")
	history, cursor, partial := strings.Cut(rest, "-")
	history, written, timed := strings.Cut(history, ".")
	n, err := strconv.ParseUint(digits, 10, 64)
	id := EventID{Revision: fsm.Revision(n), History: history, Readers: readers}
	if timed {
		at, bad := strconv.ParseInt(written, 36, 64)
		id.Time, err = fsm.Timestamp(at), errors.Join(err, bad)
	}
	if partial {
		digits, name, _ := strings.Cut(cursor, ".")
		at, badTime := strconv.ParseInt(digits, 10, 64)
		object, badName := base64.RawURLEncoding.DecodeString(name)
		id.Cursor = &fsm.Position{LastModified: fsm.Timestamp(at), ID: string(object)}
		err = errors.Join(err, badTime, badName)
	}
	if err != nil || partial && id.Cursor.ID == "" {
		return EventID{}, fmt.Errorf("%w: %q", ErrBadID, text)
	}
	return id, nil
}

// ParseSeen reads Request.Seen. It returns ErrBadID, also for more than MaxSeen.
func ParseSeen(texts []string) (ids []EventID, err error) {
	if len(texts) > MaxSeen {
		return nil, ErrBadID
	}
	for _, text := range texts {
		id, bad := ParseEventID(text)
		ids, err = append(ids, id), errors.Join(err, bad)
	}
	return ids, err
}

// unknownTo reports whether an id is of the history of a state that does not have its event, as
// after the disk was set back. Of an event that is trimmed or erased that cannot be told.
func (id EventID) unknownTo(v *fsm.View) (bool, error) {
	switch {
	case id.History != "" && id.History != history(v):
		return false, nil
	case id.Revision > v.Revision():
		return true, nil
	case id.Time == 0, id.Revision <= v.EventFloor():
		return false, nil
	}
	last, at, err := v.LastEvent(id.Revision)
	erased, _ := v.Erasures()
	certain := last == id.Revision || last > erased // a purge may have removed a later one
	return certain && at != id.Time, err
}

// Gap returns why a client that has an id cannot be told all changes since; "": it can.
func (h *Hub) Gap(w *watch.Watch, v *fsm.View, id EventID) (reason string, err error) {
	switch unknown, err := id.unknownTo(v); {
	case err != nil:
		return "", err
	case id.History != "" && id.History != history(v):
		return "restored", nil
	case unknown, id.Cursor != nil && !w.IsList():
		return "unknown", nil
	case id.Revision < v.EventFloor(), id.Revision == v.EventFloor() && id.Time != 0:
		return "trimmed", nil
	}
	if missing, err := w.NeedsErased(v, id.Revision); err != nil || missing {
		return "trimmed", err
	}
	if id.History != "" && id.Readers != h.readersOf(w.User()) {
		if same, err := w.NeedsNoSettings(v, id.Revision); !same {
			return "permissions", err
		}
	}
	return "", nil
}
