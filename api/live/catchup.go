package live

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"quinto/api/protocol"
	"quinto/api/watch"
	"quinto/fsm"
	"quinto/internal/shares"
)

// catchUp writes head and all that the client has missed, and then joins the streams that the
// reader serves. A reason says that the client has to start over.
func (st *Stream) catchUp(head []byte, reason string) {
	if st.isList() {
		st.mux.catchUp(st, reason)
		return
	}
	h := st.hub
	st.writing.Lock()
	defer st.writing.Unlock()
	w := newCatchUpWriter(st)
	w.add(head)
	for _, f := range st.take() { // queued before a reset
		w.add(f.b)
		h.unqueue(f)
	}
	err := st.becomeLive(w, reason)
	if err == nil {
		return
	}
	var refused *endedError
	switch {
	case errors.As(err, &refused):
		w.add(refused.frame(st.socket).b)
		err = w.flush()
	case errors.Is(err, errStopping):
		w.add(ending{reason: "shutdown"}.frame(st.socket).b)
		err = w.flush()
	}
	if err != nil && !errors.Is(err, net.ErrClosed) {
		h.log.Debug("a stream ended before it was live", "error", err)
	}
	st.close()
}

// becomeLive is the work of catchUp. Without an error, the stream has joined.
func (st *Stream) becomeLive(w *catchUpWriter, reason string) error {
	h := st.hub
	if turn, err := h.catchUps.Enter(h.base, st.who); err == nil { // otherwise the hub is closing, and each step below returns an error
		defer turn.Leave()
		w.turn = turn
	}
	at, err := st.writeStart(w, reason)
	for err == nil {
		var again bool
		if at, again, err = st.replay(w, at); err != nil {
			break
		}
		if w.behind && !again {
			w.ready(at)
		}
		if err = w.flush(); err != nil || again {
			continue
		}
		if again, err = st.join(at); err == nil && !again {
			return nil
		}
	}
	w.turn = nil
	return err
}

var errStopping = errors.New("live: the node stops")

// endedError ends a stream during the catch-up.
type endedError struct{ ending }

// Error implements error.
func (e *endedError) Error() string { return "live: " + e.reason }

// resetError says that the client has to start over.
type resetError struct{ reason string }

// Error implements error.
func (e *resetError) Error() string { return "live: " + e.reason }

// resetReason returns why an error means that the client has to start over; ok is false if it does
// not.
func resetReason(err error) (reason string, is bool) {
	var again *resetError
	switch {
	case errors.As(err, &again):
		return again.reason, true
	case errors.Is(err, fsm.ErrTrimmed):
		return "trimmed", true
	}
	return "", false
}

// writeStart tells the client at which event the stream begins, and first sends a snapshot if the
// client wants one.
func (st *Stream) writeStart(w *catchUpWriter, reason string) (fsm.Revision, error) {
	v, err := st.hub.options.State.View()
	if err != nil {
		return 0, err
	}
	defer v.Close()
	if err := st.checkAccess(v); err != nil {
		return 0, err
	}
	now := NewestID(v)
	w.history, w.count, w.behind = now.History, 0, w.behind || st.resumes
	if st.resumes && reason == "" {
		if reason = st.since.Gap(v); reason == "" {
			w.add(st.event(eventStart, EventID{st.since.Revision, now.History}.String(), started(v, st.since.Revision, true)))
			return st.since.Revision, nil
		}
	}
	st.resumes = false
	if reason != "" {
		w.add(st.resetEvent(v, reason))
	} else if !st.snapshot {
		w.add(st.event(eventStart, now.String(), started(v, now.Revision, false)))
	} else {
		w.add(st.event(eventStart, "", started(v, now.Revision, false)))
	}
	if !st.snapshot {
		return now.Revision, nil
	}
	err = st.watch.Snapshot(st.hub.base, v, func(object []byte) error {
		w.count++
		w.add(st.event(eventSnapshot, "", object))
		return w.spill()
	})
	if err != nil {
		return 0, err
	}
	w.ready(now.Revision)
	return now.Revision, nil
}

func started(v *fsm.View, at fsm.Revision, resumed bool) []byte {
	return fmt.Appendf(nil, `{"revision":%d,"resumed":%t,"history":%q}`, at, resumed, histories(v))
}

// resetEvent tells the client to start over. If a snapshot follows, the client forgets its event
// id, and gets a new one at the end of the snapshot.
func (st *Stream) resetEvent(v *fsm.View, reason string) []byte {
	data := fmt.Appendf(nil, `{"reason":%q,"revision":%d,"history":%q}`, reason, v.Revision(), histories(v))
	if !st.snapshot {
		return st.event(eventReset, NewestID(v).String(), data)
	}
	b := st.event(eventReset, "", data)
	if !st.socket {
		b = append([]byte("id\n"), b...)
	}
	return b
}

// replay writes the changes in the log after a revision, and returns the revision that it has
// reached. again says that the client had to start over, and that more changes may have come since.
func (st *Stream) replay(w *catchUpWriter, from fsm.Revision) (at fsm.Revision, again bool, err error) {
	v, err := st.hub.options.State.View()
	if err != nil {
		return from, false, err
	}
	defer v.Close()
	if err := st.checkAccess(v); err != nil {
		return from, false, err
	}
	var failed error
	err = v.Events(from, func(e *fsm.Event) bool {
		at = e.Revision
		var b []byte
		if b, failed = st.eventFor(v, e); failed == nil && b != nil {
			w.add(b)
			failed = w.spill()
		}
		return failed == nil
	})
	err = errors.Join(err, failed)
	reason, over := resetReason(err)
	if v.Revision() < from {
		reason, over = "restored", true
	}
	switch {
	case over:
		at, err = st.writeStart(w, reason)
		return at, true, err
	case err != nil:
		return from, false, err
	}
	return v.Revision(), false, nil
}

// eventFor returns what the stream shows of an event in the log; nil: nothing.
func (st *Stream) eventFor(v *fsm.View, e *fsm.Event) ([]byte, error) {
	body, err := show(st.hub.base, st.hub.options.Service, st.watch, v, e)
	if err != nil || body == nil {
		return nil, err
	}
	return st.event(eventChange, EventID{e.Revision, history(v)}.String(), body), nil
}

func show(ctx context.Context, s Service, w *watch.Watch, v *fsm.View, e *fsm.Event) ([]byte, error) {
	scope := w.Scope()
	switch {
	case e.Action == fsm.ActionFlush:
		return nil, &resetError{"flushed"}
	case e.Action == fsm.ActionDeleteTree && scope.Under(e.Path):
		return nil, &resetError{"deleted"}
	case e.Action == fsm.ActionUpdate && scope == e.Path.Child("records"):
		if other, err := w.Redefines(s.Change(v, e)); err != nil || !other {
			return nil, err
		}
		return nil, &resetError{"permissions"}
	case !covers(scope, e.Path):
		return nil, nil
	}
	item := s.Change(v, e)
	verdict, err := w.Judge(ctx, item)
	switch {
	case err != nil:
		return nil, err
	case verdict == watch.Reset:
		return nil, &resetError{"permissions"}
	case verdict != watch.Ignore:
		return w.AppendChange(nil, item, verdict)
	}
	lost, err := w.Loses(v, e)
	if lost {
		err = &resetError{"deleted"}
	}
	return nil, err
}

// covers reports whether an object is in a scope.
func covers(scope, p fsm.Path) bool {
	if scope.Depth()%2 == 1 { // a list
		return p.List() == scope
	}
	return scope == "" || p == scope || p.Under(scope)
}

// checkAccess decides again whether the user may see the stream, with a newer state.
func (st *Stream) checkAccess(v *fsm.View) error {
	if st.watch.Revoked(v, st.user) {
		return &endedError{revoked}
	}
	_, refusal, err := st.watch.Recheck(st.hub.base, v)
	if err == nil && refusal != nil {
		return &endedError{refusedWith(refusal)}
	}
	return err
}

func refusedWith(f *protocol.Error) ending {
	if f.Status == http.StatusNotFound {
		return ending{reason: "gone", status: f.Status}
	}
	return ending{reason: "permissions", status: f.Status}
}

// catchUpWriter collects what is written before the stream joins.
type catchUpWriter struct {
	st    *Stream
	b     []byte
	until time.Time
	turn  *shares.Turn // the right to read the log; nil: the hub is closing, or the work is over

	history string // of the events that are written
	count   int    // of the objects that a snapshot has sent
	behind  bool   // the client waits for ready
}

// ready tells the client that it has caught up, and knows all changes up to a revision.
func (w *catchUpWriter) ready(at fsm.Revision) {
	w.behind = false
	w.add(w.st.event(eventReady, EventID{at, w.history}.String(), fmt.Appendf(nil, `{"revision":%d,"count":%d}`, at, w.count)))
}

func newCatchUpWriter(st *Stream) *catchUpWriter {
	return &catchUpWriter{st: st, until: time.Now().Add(catchUpTimeout)}
}

func (w *catchUpWriter) write() error {
	if w.st.isList() {
		return w.st.mux.write(w.st, w.b)
	}
	return w.st.writeAll(w.b)
}

func (w *catchUpWriter) add(b []byte) { w.b = append(w.b, b...) }

func (w *catchUpWriter) spill() error {
	if len(w.b) < catchUpBytes {
		return nil
	}
	return w.flush()
}

func (w *catchUpWriter) flush() error {
	if len(w.b) == 0 {
		return nil
	}
	if time.Now().After(w.until) {
		return &endedError{ending{reason: "slow"}}
	}
	err := w.write()
	w.b = w.b[:0]
	if err == nil && w.turn != nil {
		err = w.turn.Yield(w.st.hub.base) // so that a client that reads slowly does not keep others waiting
	}
	return err
}
