package live

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"quinto/api/protocol"
	"quinto/fsm"
)

// EventID is the id of an event. A client that has it knows all changes up to a revision.
type EventID struct {
	Revision fsm.Revision
	// History is the mark of a protocol.History. After a restore there is a new one, because
	// revisions then stand for other changes. "": the client gave the revision alone.
	History string
}

// NewestID returns the id of the newest event in a state.
func NewestID(v *fsm.View) EventID { return EventID{v.Revision(), history(v)} }

func history(v *fsm.View) string { return protocol.HistoryMark(v) }

// histories returns what start and reset say about the history of a state.
func histories(v *fsm.View) string {
	h, _ := protocol.HistoryOf(v) // without the earlier ones, a client only offers more as lost
	return h.String()
}

// String returns the id as clients see it: "123-0a1b2c3d".
func (id EventID) String() string {
	return strconv.FormatUint(uint64(id.Revision), 10) + "-" + id.History
}

// ErrBadID is returned for a text that is not the id of an event.
var ErrBadID = errors.New("live: not an event id")

// ParseEventID reads the id of an event, or a revision alone. It returns ErrBadID.
func ParseEventID(text string) (EventID, error) {
	digits, history, _ := strings.Cut(text, "-")
	n, err := strconv.ParseUint(digits, 10, 64)
	if err != nil {
		return EventID{}, fmt.Errorf("%w: %q", ErrBadID, text)
	}
	return EventID{fsm.Revision(n), history}, nil
}

// Gap returns why a client that has the id cannot be told all changes since; "": it can.
func (id EventID) Gap(v *fsm.View) (reason string) {
	switch {
	case id.History != "" && id.History != history(v):
		return "restored"
	case id.Revision > v.Revision():
		return "unknown"
	case id.Revision < v.EventFloor():
		return "trimmed"
	}
	return ""
}
