package dispatch

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"quinto/fsm"
)

// Lagged is the value of the replicated setting LaggedName. It says that the notifier missed
// events because they could not be kept any longer.
type Lagged struct {
	From fsm.Revision  `json:"from"` // delivered up to
	To   fsm.Revision  `json:"to"`   // trimmed up to
	Time fsm.Timestamp `json:"time"` // ms
	Told bool          `json:"told"` // the receiver was told
}

// LaggedName is the replicated setting that marks a notifier as lagged.
func LaggedName(notifier string) string { return "lagged/" + notifier }

// retain trims events that need not be kept any longer, until the term ends.
func (d *Dispatcher) retain(ctx context.Context, term uint64) {
	tick := time.NewTicker(d.o.Retention.Every)
	defer tick.Stop()
	for {
		step := d.o.Retention.Step
		for more := true; more && ctx.Err() == nil; {
			start, before := time.Now(), d.revision()
			var err error
			if more, err = d.trim(ctx, term, step); err != nil && ctx.Err() == nil && !errors.Is(err, fsm.ErrNotLeader) {
				d.log.Warn("events could not be trimmed", "error", err)
			}
			if more {
				d.giveWay(ctx, time.Since(start))
				step = d.stepAfter(uint64(d.revision() - before))
			}
		}
		select {
		case <-tick.C:
		case <-d.ending:
			return
		case <-ctx.Done():
			return
		}
	}
}

// Between two steps, other writes have the log to themselves for three times as long as the last
// step took, but not for longer than maxTrimPause. On a slow disk, most of the time of a step is
// spent on the disk, and trimming must keep up with the writes.
const maxTrimPause = 100 * time.Millisecond

// trimRests is how many such pauses a trim makes at most while clients write.
const trimRests = 6

// giveWay pauses after a step of trimming that took so long. While clients write, it pauses until
// they have made half as many events as a step trims. So a backlog shrinks, but not at their cost.
func (d *Dispatcher) giveWay(ctx context.Context, took time.Duration) {
	pause, begun := min(3*took, maxTrimPause), d.revision()
	for rests := 1; d.rest(ctx, pause) && rests < trimRests && !d.o.Leader.LacksSpace() && !d.oversized.Load(); rests++ {
		if written := uint64(d.revision() - begun); written == 0 || written >= d.o.Retention.Step/2 {
			return
		}
	}
}

// maxSteps is how many times Retention.Step one step can trim.
const maxSteps = 20

// stepAfter returns how many revisions the next step trims, if clients have written so many during
// the last one and its pause. In a bulk load, each step waits in the log behind thousands of writes.
// Steps of the usual size would never catch up.
func (d *Dispatcher) stepAfter(written uint64) uint64 {
	return min(max(2*written, d.o.Retention.Step), maxSteps*d.o.Retention.Step)
}

// revision returns that of this node's state, or 0 once it is closed.
func (d *Dispatcher) revision() fsm.Revision {
	v, err := d.o.State.View()
	if err != nil {
		return 0
	}
	defer v.Close()
	return v.Revision()
}

// rest waits for pause. It returns false if the dispatcher or its term ended first.
func (d *Dispatcher) rest(ctx context.Context, pause time.Duration) bool {
	select {
	case <-time.After(pause):
		return true
	case <-d.ending:
	case <-ctx.Done():
	}
	return false
}

// trimBytes limits the rows of the journal that one step reads. A single row may be larger. Beyond
// Retention.Bytes, steps are up to oversizedBytes, to keep up with a client that writes large ones.
const trimBytes, oversizedBytes = 4 << 20, 32 << 20

// oversize returns the revision up to which events have to go because they take more than
// Retention.Bytes, or 0. Neither notifiers nor remembered requests hold these back.
func (d *Dispatcher) oversize(v *fsm.View) (upTo fsm.Revision, err error) {
	if d.o.Retention.Bytes > 0 {
		upTo, err = v.EventsWithin(d.o.Retention.Bytes)
	}
	if upTo <= v.EventFloor() {
		upTo = 0
	} else { // a little more, or each write would need a trim
		upTo, err = v.EventsWithin(d.o.Retention.Bytes - d.o.Retention.Bytes/16)
	}
	d.oversized.Store(upTo != 0)
	return upTo, err
}

// trim logs one step of up to so many revisions if there is enough to trim, and reports whether there
// may be more.
func (d *Dispatcher) trim(ctx context.Context, term, step uint64) (more bool, err error) {
	d.marks.Lock()
	defer d.marks.Unlock()
	v, err := d.view(term)
	if err != nil {
		return false, err
	}
	defer v.Close()
	tight := d.o.Leader.LacksSpace()
	target, lagging, err := d.target(v, tight)
	if err != nil {
		return false, err
	}
	epochs, err := v.Epochs()
	if err != nil {
		return false, err
	}
	floor := v.EventFloor()
	least := max(1, min(d.o.Retention.Step, d.o.Retention.Keep/100))
	if tight {
		least = 1
	}
	over, err := d.oversize(v)
	if err != nil {
		return false, err
	}
	bytes, exact := trimBytes, tight || over != 0
	if over != 0 {
		target, least, bytes = over, 1, oversizedBytes
		if lagging, err = v.Notifiers(); err != nil {
			return false, err
		}
	}
	if target < epochs.Forward(floor, least) {
		return false, nil
	}
	next, waits, err := v.TrimStep(min(target, epochs.Forward(floor, step)), bytes, exact)
	if err != nil || waits && next < epochs.Forward(floor, least) { // remembered requests need the rest
		return false, err
	}
	t := fsm.Txn{Now: d.o.Leader.Now(), Ops: []fsm.Op{{Type: fsm.OpTrimEvents, Revision: next, Exact: exact}}}
	for _, n := range lagging {
		if at := slowest(n); at < next {
			mark, err := loss(v, n.Name, at, next, t.Now)
			if err != nil {
				return false, err
			}
			t.Ops = append(t.Ops, fsm.Op{Type: fsm.OpSetSetting, Name: LaggedName(n.Name), Value: mark})
			d.log.Error("a notifier is too far behind and loses events", "notifier", n.Name, "delivered", at, "trimmed", next)
		}
	}
	_, err = d.propose(ctx, term, t)
	return err == nil && (next < target && !waits || over != 0), err
}

// loss returns the mark of a notifier that loses the events after at, up to next. It includes an
// older loss if the receiver was not told about it yet.
func loss(v *fsm.View, name string, at, next fsm.Revision, now fsm.Timestamp) ([]byte, error) {
	value, err := v.Setting(LaggedName(name))
	if err != nil {
		return nil, err
	}
	mark, old := Lagged{From: at, To: next, Time: now}, Lagged{}
	if value != nil && json.Unmarshal(value, &old) == nil && !old.Told {
		mark.From = min(mark.From, old.From)
	}
	return json.Marshal(mark)
}

// tightAge is how long delivered events are kept when a disk is full, because deleted data takes
// space until its events are gone. That is enough time for a client that did not get its answer
// to retry.
const tightAge = 10 * time.Second

// target returns the revision up to which events can be removed, and the notifiers that have not
// delivered all of them. tight means that a disk is full.
func (d *Dispatcher) target(v *fsm.View, tight bool) (fsm.Revision, []fsm.Notifier, error) {
	keep := d.o.Retention
	registered, err := v.Notifiers()
	if err != nil {
		return 0, nil, err
	}
	epochs, err := v.Epochs()
	if err != nil {
		return 0, nil, err
	}
	target := epochs.Back(v.Revision(), keep.Keep)
	if tight {
		keep.Age = tightAge
	}
	if keep.Age > 0 {
		old, err := d.aged(v, d.o.Leader.Now()-fsm.Timestamp(keep.Age.Milliseconds()))
		if err != nil {
			return 0, nil, err
		}
		target = max(target, old)
	}
	hard := epochs.Back(v.Revision(), keep.HardCap)
	var lagging []fsm.Notifier
	for _, n := range registered {
		at := slowest(n)
		if at < hard {
			lagging = append(lagging, n)
		}
		target = min(target, max(at, hard))
	}
	return target, lagging, nil
}

// slowest returns the revision up to which everything is delivered to n.
func slowest(n fsm.Notifier) fsm.Revision {
	at := n.Cursor
	for _, l := range n.Partitions {
		at = min(at, l.Revision)
	}
	return at
}

// aged finds the highest revision with an event older than limit, by bisection. The times of
// events rise with the revision, except when a clock was changed.
func (d *Dispatcher) aged(v *fsm.View, limit fsm.Timestamp) (fsm.Revision, error) {
	low, high := v.EventFloor(), v.Revision()
	for low < high {
		middle := low + (high-low)/2
		at, found, young := fsm.Revision(0), false, true
		err := v.Events(middle, func(e *fsm.Event) bool {
			at, found, young = e.Revision, true, e.Time >= limit
			return false
		})
		switch {
		case err != nil:
			return 0, err
		case !found || young:
			high = middle
		default:
			low = at
		}
	}
	return low, nil
}
