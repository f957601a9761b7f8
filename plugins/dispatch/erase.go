package dispatch

import (
	"encoding/json"
	"errors"
	"fmt"

	"quinto/fsm"
)

// errErased: the change is not delivered, because its data were erased.
var errErased = errors.New("dispatch: erased")

// bodiesOf reads the object before and after an event. If the old one was erased, it has no data, so
// that the receiver still learns of the change. Errors: errErased, errGone, errFenced.
func bodiesOf(v *fsm.View, e *fsm.Event) (before, after *fsm.Object, err error) {
	if e.OldRevision != 0 {
		before, err = body(v, e, e.OldRevision)
		if errors.Is(err, errErased) {
			before, err = &fsm.Object{Path: e.Path, Revision: e.OldRevision, LastModified: e.OldLastModified, ACL: e.OldACL, Data: []byte("{}")}, nil
		}
	}
	if err == nil && (e.Action == fsm.ActionCreate || e.Action == fsm.ActionUpdate) {
		after, err = body(v, e, e.Revision)
	}
	return before, after, err
}

func body(v *fsm.View, e *fsm.Event, revision fsm.Revision) (*fsm.Object, error) {
	o, err := v.Version(e.Path, revision)
	switch {
	case err == nil:
		return &o, nil
	case errors.Is(err, fsm.ErrErased):
		return nil, errErased
	case !errors.Is(err, fsm.ErrTrimmed):
		return nil, fmt.Errorf("%w: %w", errFenced, err)
	case e.Revision <= v.EventFloor():
		return nil, errGone
	}
	kept := false
	if err := v.Events(e.Revision-1, func(next *fsm.Event) bool { kept = next.Revision == e.Revision; return false }); err != nil {
		return nil, fmt.Errorf("%w: %w", errFenced, err)
	}
	if !kept { // a purge has deleted it with its bucket, while it waited in its partition
		return nil, errErased
	}
	return nil, fmt.Errorf("body of %s at revision %d is missing", e.Path, revision)
}

// ErasedDeadLetters returns a transaction that deletes up to MaxDeadLetters dead letters of erased
// changes, because a receiver's refusal may repeat what it got. more says that there may be others.
// Errors are those of v.
func ErasedDeadLetters(v *fsm.View) (t fsm.Txn, more bool, err error) {
	var failed error
	err = v.Settings(deadPrefix, func(name string, value []byte) bool {
		var l DeadLetter
		if json.Unmarshal(value, &l) != nil {
			return true
		}
		var erased bool
		erased, failed = v.Erased(l.Path, l.Revision, nil)
		if _, err := v.Version(l.Path, l.Revision); erased || errors.Is(err, fsm.ErrErased) {
			t.Ops = append(t.Ops, fsm.Op{Type: fsm.OpSetSetting, Name: name})
		}
		return failed == nil && len(t.Ops) < MaxDeadLetters
	})
	return t, len(t.Ops) == MaxDeadLetters, errors.Join(err, failed)
}
