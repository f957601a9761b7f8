package live

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"quinto/api/live/watch"
	"quinto/api/protocol"
	"quinto/fsm"
	"quinto/plugins/kit/fairqueue"
)

// catchUp writes head and all that the client has missed, and then joins the streams that the
// reader serves. A reason says that the client has to start over.
func (st *Stream) catchUp(head []byte, reason string) {
	if st.isList() {
		st.mux.catchUp(st, reason)
		return
	}
	h := st.hub
	w := newCatchUpWriter(st)
	defer w.free()
	w.add(head)
	w.head = head
	st.writing.Lock()
	defer st.writing.Unlock()
	err := st.writeQueue() // from before a reset
	if err == nil {
		err = st.becomeLive(w, reason)
	}
	if err == nil {
		return
	}
	var refused *endedError
	switch {
	case errors.Is(err, errSlow): // the client resumes after the last event that it has got
		w.b = slices.Concat(w.head, errSlow.frame(st.socket).b)
		err = w.write()
	case errors.As(err, &refused):
		w.add(refused.frame(st.socket).b)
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
	if turn, err := h.catchUps.Enter(w.ctx, st.who); err == nil { // otherwise the hub is closing, and a step below returns an error
		defer turn.Leave()
		w.turn = turn
	}
	w.begun.Store(fairqueue.Nanos())
	var at fsm.Revision
	var err error
	if st.allowed = 0; st.aside {
		at, st.aside = st.skip, false
	} else {
		at, err = st.writeStart(w, reason)
	}
	for err == nil {
		var again bool
		if at, again, err = st.replay(w, at); err != nil {
			break
		}
		if w.behind && !again {
			if err = w.ready(); err != nil {
				break
			}
		}
		if err = w.flush(); err != nil || again {
			continue
		}
		if again, err = st.join(at); err == nil && !again {
			return nil
		}
	}
	w.turn = nil
	switch {
	case !errors.Is(err, context.Canceled):
		return err
	case h.base.Err() != nil:
		return errStopping
	}
	return errSlow // see End
}

var errStopping = &endedError{ending{reason: "shutdown"}}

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
	now := st.hub.NewestID(v, st.user)
	w.id, w.count, w.behind = now, 0, w.behind || st.resumes
	resumes := st.resumes && reason == ""
	if st.resumes = false; resumes {
		if reason, err = st.hub.Gap(st.watch, v, st.since); err != nil {
			return 0, err
		}
	}
	switch lost, err := st.hasSeenMore(v); {
	case err != nil:
		return 0, err
	case lost:
		reason = "unknown"
	}
	switch {
	case reason != "":
		w.add(st.resetEvent(v, reason))
	case resumes:
		// The time is the client's own, or it could ask when any revision was written.
		from := now
		from.Revision, from.Time, from.Cursor = st.since.Revision, st.since.Time, st.since.Cursor
		w.add(st.event(eventStart, from.String(), started(v, from.Revision, true)))
		if from.Cursor != nil {
			err = st.writeSnapshot(w, v, from)
		}
		return from.Revision, err
	case st.snapshot:
		w.add(st.event(eventStart, "", started(v, now.Revision, false)))
	default:
		w.add(st.event(eventStart, now.String(), started(v, now.Revision, false)))
	}
	if st.snapshot {
		if err = st.writeSnapshot(w, v, now); err == nil {
			err = w.ready()
		}
	}
	return now.Revision, err
}

// hasSeenMore reports, once, whether the client knows of events that this server has lost. A state
// that may lag cannot tell.
func (st *Stream) hasSeenMore(v *fsm.View) (bool, error) {
	seen := st.seen
	if st.seen = nil; st.watch.Behind() || st.watch.MayLag() {
		return false, nil
	}
	for _, id := range seen {
		if lost, err := id.unknownTo(v); err != nil || lost {
			return lost, err
		}
	}
	return false, nil
}

// writeSnapshot writes what a client with an id lacks of the snapshot at its revision. It leaves out
// the objects that have changed since: the replay has them. So the id of each object of a list is a
// place to resume, on any node.
func (st *Stream) writeSnapshot(w *catchUpWriter, v *fsm.View, from EventID) error {
	id := from
	id.Cursor = &fsm.Position{}
	return st.watch.Snapshot(st.hub.base, w.inTurn(v), from.Cursor, func(o *fsm.Object, shown []byte) error {
		if o.Revision > from.Revision {
			return nil
		}
		text := ""
		if st.watch.IsList() {
			*id.Cursor = fsm.Position{LastModified: o.LastModified, ID: o.Path.ID()}
			text = id.String()
		}
		w.count++
		w.add(st.event(eventSnapshot, text, shown))
		return w.spill()
	})
}

func started(v *fsm.View, at fsm.Revision, resumed bool) []byte {
	return fmt.Appendf(nil, `{"revision":%d,"resumed":%t,"history":%q}`, at, resumed, histories(v))
}

// resetEvent tells the client to start over. If a snapshot follows, the client forgets its event
// id, and gets new ones with the snapshot.
func (st *Stream) resetEvent(v *fsm.View, reason string) []byte {
	data := fmt.Appendf(nil, `{"reason":%q,"revision":%d,"history":%q}`, reason, v.Revision(), histories(v))
	if !st.snapshot {
		return st.event(eventReset, st.hub.NewestID(v, st.user).String(), data)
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
	shared := w.inTurn(v)
	err = st.events(shared, from, func(e *fsm.Event) bool {
		at = e.Revision
		var b []byte
		if b, failed = st.eventFor(shared, e, false); failed == nil && b != nil {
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
	w.id = st.hub.NewestID(v, st.user)
	return v.Revision(), false, nil
}

// events is Hub.events for this stream. It also returns fsm.ErrTrimmed if an erasure has removed
// events that the stream needs, which can happen between any two views.
func (st *Stream) events(v *fsm.View, after fsm.Revision, f func(*fsm.Event) bool) error {
	if st.needsErased(v, after) {
		return fsm.ErrTrimmed
	}
	return st.hub.events(st.watch, v, after, f)
}

// needsErased is true also if the state cannot tell, since a reset loses nothing.
func (st *Stream) needsErased(v *fsm.View, after fsm.Revision) bool {
	missing, err := st.watch.NeedsErased(v, after)
	return missing || err != nil
}

// eventFor returns what the stream shows of an event in the log; nil: nothing.
func (st *Stream) eventFor(v *fsm.View, e *fsm.Event, hurried bool) ([]byte, error) {
	item := st.hub.options.Service.Change(v, e)
	item.Hurried = hurried
	body, err := show(st.hub.base, st.watch, item)
	if err != nil || body == nil {
		return nil, err
	}
	return st.event(eventChange, st.hub.idFor(st.user, EventID{History: history(v)}.Of(e)).String(), body), nil
}

// upsets returns why a change makes the client start over, whether it is shown or not; "": it does
// not. The reader and the replay both ask here, so a client that comes back is told the same as one
// that has stayed.
func upsets(ctx context.Context, w *watch.Watch, c *watch.Change) (reason string, err error) {
	switch e := c.Event; {
	case e.Action == fsm.ActionFlush:
		return "flushed", nil
	case e.Action == fsm.ActionDeleteTree && w.Scope().Under(e.Path):
		return "deleted", nil
	}
	other, err := w.Redefines(c)
	if err == nil && !other {
		other, err = w.Regrants(ctx, c)
	}
	if err != nil || !other {
		return "", err
	}
	return "permissions", nil
}

func show(ctx context.Context, w *watch.Watch, item *watch.Change) ([]byte, error) {
	switch reason, err := upsets(ctx, w, item); {
	case reason != "":
		return nil, &resetError{reason}
	case err != nil || !w.Covers(item.Event.Path):
		return nil, err
	}
	verdict, err := w.Evaluate(ctx, item)
	switch {
	case err != nil:
		return nil, err
	case verdict == watch.Reset:
		return nil, &resetError{"permissions"}
	case verdict != watch.Ignore:
		return w.AppendChange(nil, item, verdict)
	}
	lost, err := w.Loses(ctx, item)
	if lost {
		err = &resetError{"deleted"}
	}
	return nil, err
}

// checkAccess decides again whether the user may see the stream, with a newer state.
func (st *Stream) checkAccess(v *fsm.View) error {
	if st.allowed != 0 && st.allowed == v.Revision() {
		return nil
	}
	if st.watch.Revoked(v, st.user) {
		return &endedError{revoked}
	}
	refusal, err := st.watch.Recheck(st.hub.base, v)
	if err == nil && refusal != nil {
		return &endedError{refusedWith(refusal)}
	}
	if err == nil {
		st.allowed = v.Revision()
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
	head  []byte       // of the HTTP answer, with which b begins; nil: it is written
	begun atomic.Int64 // when it got its first turn, as fairqueue.Nanos; 0: not yet

	ctx    context.Context // ends with the hub, or by End
	cancel context.CancelFunc
	work   *fsm.Work
	turn   *fairqueue.Permit // the right to read the log; nil: the hub is closing, or the work is over

	memory   *fairqueue.Reservation // see reserve; nil: all was small so far
	reserved int                    // bytes

	id     EventID // up to which the changes are written
	count  int     // of the objects that a snapshot has sent
	behind bool    // the client waits for ready
}

// ready tells the client that it has caught up, and knows all changes up to w.id. A node without
// a leader cannot promise that, and ends the stream.
func (w *catchUpWriter) ready() error {
	if w.st.watch.Behind() {
		return &endedError{lagging}
	}
	w.behind = false
	w.add(w.st.event(eventReady, w.id.String(), fmt.Appendf(nil, `{"revision":%d,"count":%d}`, w.id.Revision, w.count)))
	return nil
}

// newCatchUpWriter returns one that the caller must free.
func newCatchUpWriter(st *Stream) *catchUpWriter {
	w := &catchUpWriter{st: st}
	w.ctx, w.cancel = context.WithCancel(st.hub.base)
	w.work = fsm.NewWork(w.ctx)
	w.work.Yielder = w
	st.hub.catchingUp.Store(w, nil)
	return w
}

func (w *catchUpWriter) free() {
	w.st.hub.catchingUp.Delete(w)
	w.cancel()
	if w.memory != nil {
		w.memory.Free()
	}
}

// inTurn returns v for long work, which lets others go first even if it finds nothing to write.
func (w *catchUpWriter) inTurn(v *fsm.View) *fsm.View { return v.For(w.work) }

func (w *catchUpWriter) write() error {
	b := w.b
	if w.b, w.head = b[:0], nil; w.st.isList() {
		return w.st.mux.write(w.st, b)
	}
	return w.st.writeAll(b)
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
	if !w.reserve() {
		return errSlow
	}
	if w.turn == nil {
		return w.write()
	}
	// A client that reads slowly must not keep others waiting. But most writes are done at once, and
	// their streams should not have to queue again.
	left := make(chan struct{})
	blocked := time.AfterFunc(fairqueue.Slice, func() {
		w.turn.Leave()
		close(left)
	})
	err := w.write()
	if blocked.Stop() {
		if err != nil {
			return err
		}
		return w.turn.Yield(w.ctx)
	}
	if <-left; err != nil {
		return err
	}
	return w.turn.Begin(w.ctx, w.st.hub.catchUps, w.st.who)
}
