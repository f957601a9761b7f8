package live

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync/atomic"

	"github.com/gobwas/ws"

	"quinto/api/live/watch"
	"quinto/fsm"
	"quinto/fsm/canon"
)

// The names of events.
const (
	eventStart    = "start"    // the stream begins here
	eventSnapshot = "snapshot" // an object as it is now
	eventReady    = "ready"    // the client has caught up, by a snapshot or a replay
	eventChange   = "change"
	eventBeat     = "heartbeat"
	eventReset    = "reset"   // start over: what the client knows may be wrong
	eventEnd      = "end"     // the server ends the stream
	eventRefused  = "refused" // a list of a Mux does not begin
)

// frame is a piece of output that any number of streams share.
type frame struct {
	b      []byte
	queues atomic.Int32 // how many queues have it
}

// sseEvent returns an event in the format of Server-Sent Events (HTML Living Standard 9.2). Without
// an id, the client keeps the last one.
func sseEvent(event, id string, data []byte) []byte {
	b := make([]byte, 0, len(event)+len(id)+len(data)+32)
	if id != "" {
		b = append(append(append(b, "id: "...), id...), '\n')
	}
	b = append(append(append(b, "event: "...), event...), "\ndata: "...)
	return append(append(b, data...), "\n\n"...)
}

// socketEvent returns an event as a text message of a WebSocket.
func socketEvent(event, id string, data []byte) []byte {
	b := append(append(make([]byte, 0, len(event)+len(id)+len(data)+40), `{"event":"`...), event...)
	b = append(b, '"')
	if id != "" {
		b = canon.AppendString(append(b, `,"id":`...), id)
	}
	b = append(append(append(b, `,"data":`...), data...), '}')
	return frameBytes(ws.NewTextFrame(b))
}

// frameBytes encodes a frame of a WebSocket. Servers do not mask frames.
func frameBytes(f ws.Frame) []byte {
	var b bytes.Buffer
	b.Grow(len(f.Payload) + ws.MaxHeaderSize)
	_ = ws.WriteFrame(&b, f) // writing to a buffer cannot fail
	return b.Bytes()
}

// heartbeats has the heartbeats of one moment, so that streams share them.
type heartbeats map[heartbeatKey]*frame

type heartbeatKey struct {
	readers       string
	hasID, framed bool
}

// of returns the heartbeat of a stream. It gives the client a newer event id, so that the log still
// has the events after it when the client reconnects. It also pings the client of a WebSocket. The
// caller holds the hub's lock.
func (beats heartbeats) of(st *Stream) *frame {
	id, hasID := st.hub.idFor(st.user, st.hub.handled), st.skip <= st.hub.handled.Revision
	if st.mux != nil {
		id.Readers, hasID = st.mux.inStep()
	}
	key, text := heartbeatKey{id.Readers, hasID, st.framed()}, ""
	if f := beats[key]; f != nil {
		return f
	}
	if hasID {
		text = id.String()
	}
	f := &frame{b: sseEvent(eventBeat, text, []byte("{}"))}
	if key.framed {
		f.b = append(socketEvent(eventBeat, text, []byte("{}")), frameBytes(ws.NewPingFrame(nil))...)
	}
	beats[key] = f
	return f
}

// ending says why the server ends a stream.
type ending struct {
	reason string
	status int // what a GET would answer now; 0: not known
}

// Close codes of RFC 6455 §7.4 and of its registry.
const (
	closeRestart ws.StatusCode = 1012
	closeLater   ws.StatusCode = 1013
	closePolicy  ws.StatusCode = 1008
)

func (e ending) frame(socket bool) *frame {
	data := []byte(`{"reason":"` + e.reason + `"`)
	if e.status != 0 {
		data = strconv.AppendInt(append(data, `,"status":`...), int64(e.status), 10)
	}
	data = append(data, '}')
	if !socket {
		pause := retryAfter.Milliseconds()/2 + rand.Int64N(retryAfter.Milliseconds()) // so that not all clients reconnect at once
		return &frame{b: append(fmt.Appendf(nil, "retry: %d\n", pause), sseEvent(eventEnd, "", data)...)}
	}
	code := closeLater
	switch {
	case e.reason == "shutdown":
		code = closeRestart
	case e.status != 0:
		code = closePolicy
	}
	return &frame{b: append(socketEvent(eventEnd, "", data), frameBytes(ws.NewCloseFrame(ws.NewCloseFrameBody(code, e.reason)))...)}
}

// delivery is one change on its way to the streams. It makes the bytes once for each format.
type delivery struct {
	*watch.Change
	hub  *Hub
	view *fsm.View
	*pass
	bodies map[frameKey][]byte
	frames map[frameKey]*frame
}

// frameKey distinguishes the formats of a change.
type frameKey struct {
	form    string
	verdict watch.Verdict
	socket  bool
	readers string // see EventID
}

// sendTo sends the change to a set of streams that follow the object.
func (d *delivery) sendTo(set map[*Stream]struct{}) {
	d.each(set, func(st *Stream) {
		if st.review(d); !st.joined || d.Event.Revision <= st.skip {
			return
		}
		unshares := st.watch.Unshares(d.Change)
		st.skip = d.Event.Revision
		if d.send(st); unshares && st.joined {
			st.recheck(d.view) // after the event that says that the object left
		}
	})
}

// send sends the change to a stream if its user may see it.
func (d *delivery) send(st *Stream) {
	verdict, err := st.watch.Evaluate(d.hub.base, d.Change)
	lost := false
	if err == nil && verdict == watch.Ignore {
		if lost, err = st.watch.Loses(d.hub.base, d.Change); err == nil && !lost {
			return
		}
	}
	switch {
	case errors.Is(err, watch.ErrHurried):
		st.skip = d.Event.Revision - 1
		st.putAside(d)
		return
	case err == nil && lost:
		st.reset(d.view, "deleted")
		return
	case err == nil && verdict == watch.Reset:
		st.reset(d.view, "permissions")
		return
	}
	if st.wake != nil {
		st.wakeFeed()
		return
	}
	var f *frame
	if err == nil {
		f, err = d.frame(st, verdict)
	}
	if err != nil {
		d.hub.log.Error("a change could not be shown to a stream", "path", d.Event.Path, "revision", d.Event.Revision, "error", err)
		st.end(ending{reason: "error", status: 500})
		return
	}
	st.send(f)
}

func (d *delivery) frame(st *Stream, verdict watch.Verdict) (*frame, error) {
	id := d.hub.idFor(st.user, d.hub.handled.Of(d.Event))
	key := frameKey{st.watch.Form(), verdict, st.socket, id.Readers}
	if f := d.frames[key]; f != nil {
		return f, nil
	}
	if d.frames == nil {
		d.frames, d.bodies = map[frameKey]*frame{}, map[frameKey][]byte{}
	}
	shared := frameKey{form: key.form, verdict: verdict}
	body := d.bodies[shared]
	if body == nil {
		var err error
		if body, err = st.watch.AppendChange(nil, d.Change, verdict); err != nil {
			return nil, err
		}
		d.bodies[shared] = body
	}
	f := &frame{b: st.event(eventChange, id.String(), body)}
	d.frames[key] = f
	return f, nil
}
