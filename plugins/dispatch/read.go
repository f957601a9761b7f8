package dispatch

import (
	"errors"
	"time"

	"quinto/fsm"
)

// read fills the partitions with a bounded number of events from the log, and reports whether there
// is more to read now.
func (r *runner) read() bool {
	if r.skip(); !r.beyond(r.readTo) && len(r.needy) == 0 && r.hint != nil {
		return false
	}
	v, err := r.d.view(r.term)
	if err != nil {
		r.readFailed(err)
		return false
	}
	defer v.Close()
	beyond := r.beyond(v.Revision())
	if len(r.needy) > 0 && (r.catchUp || !beyond) {
		r.catchUp = false
		err = r.refill(v)
	} else if beyond {
		r.catchUp = true
		err = r.forward(v)
	}
	if err != nil {
		r.readFailed(err)
		return false
	}
	return r.beyond(v.Revision()) || len(r.needy) > 0
}

// beyond reports whether there may be events above the frontier, up to the log's last revision
// end, and room for them.
func (r *runner) beyond(end fsm.Revision) bool {
	if r.hint != nil {
		end = min(end, r.readTo)
	}
	return r.frontier < end && !r.full()
}

func (r *runner) readFailed(err error) {
	r.broken = time.Now().Add(errorPause / 10)
	if !errors.Is(err, fsm.ErrNotLeader) {
		r.log.Error("events could not be read", "error", err)
		r.broken = time.Now().Add(errorPause)
	}
}

// full reports whether reading beyond the frontier must wait for memory.
func (r *runner) full() bool {
	return r.queued >= r.bounds.events || len(r.partitions) >= r.bounds.partitions
}

// room returns how many events a partition may keep in memory. A partition that fails or is blocked
// only keeps its head. While the memory is full, every partition only keeps its head, so that
// failing partitions cannot stop the others.
func (r *runner) room(l *partition) int {
	if l.failures > 0 || l.state == partitionBlocked || r.queued >= r.bounds.events {
		return 1
	}
	return r.d.o.PartitionEvents
}

// want notes that l is behind and has room.
func (r *runner) want(l *partition) {
	if !l.needs {
		l.needs = true
		r.needy = append(r.needy, l)
	}
}

// forward reads beyond the frontier.
func (r *runner) forward(v *fsm.View) error {
	if r.frontier < v.EventFloor() {
		r.lose(r.frontier, v.EventFloor())
		r.frontier = v.EventFloor()
	}
	end, read := v.Revision(), 0
	if r.hint != nil {
		end = min(end, r.readTo)
	}
	last := end
	err := v.Events(r.frontier, func(e *fsm.Event) bool {
		if e.Revision > last {
			return false
		}
		if read++; read > frontierEvents || r.full() {
			end = e.Revision - 1
			return false
		}
		if key, wanted, _ := route(r.n, e); wanted {
			r.place(key, e)
		}
		return true
	})
	if err == nil {
		r.frontier = end
		r.changed = nil
	}
	return err
}

// place puts an event from beyond the frontier into its partition.
func (r *runner) place(key string, e *fsm.Event) {
	l := r.partitions[key]
	switch {
	case l == nil:
		r.push(r.add(key, &partition{}), e)
	case l.behind:
	case len(l.queue) >= r.room(l):
		l.behind, l.tail = true, e.Revision-1
	default:
		r.push(l, e)
	}
}

func (r *runner) push(l *partition, e *fsm.Event) {
	l.queue = append(l.queue, e)
	r.queued++
	switch {
	case l.state != partitionEmpty:
	case l.failures > 0: // after a dead letter: giving up changes must not make the requests to the receiver faster
		r.delay(l, r.d.o.Retry.Bury)
	default:
		l.state = partitionReady
		r.ready = append(r.ready, l)
	}
}

// refill reads events again for which partitions that are behind had no room. One pass serves every
// partition whose tail is at or above its start.
func (r *runner) refill(v *fsm.View) error {
	from := r.passStart()
	if floor := v.EventFloor(); from < floor {
		r.lose(from, floor)
		from = floor
	}
	r.passes++
	open := 0
	for _, l := range r.partitions {
		if !l.behind || len(l.queue) >= r.room(l) {
			continue
		}
		if l.tail = max(l.tail, v.EventFloor()); l.tail >= from {
			l.pass = r.passes
			open++
		}
	}
	end, read := r.frontier, 0
	err := v.Events(from, func(e *fsm.Event) bool {
		if e.Revision > r.frontier {
			return false
		}
		if read++; read > catchUpEvents || open == 0 {
			end = e.Revision - 1
			return false
		}
		key, wanted, _ := route(r.n, e)
		if wanted && !r.again(key, e) {
			open--
		}
		// e may have been left there by an earlier version of the plugin, which panicked.
		if wanted && !r.again(unpartitioned(e), e) {
			open--
		}
		return true
	})
	if err != nil {
		return err
	}
	r.endPass(end)
	return nil
}

// passStart picks the partition that has waited longest, and starts a little earlier if the pass
// can then serve other partitions too.
func (r *runner) passStart() fsm.Revision {
	first := r.needy[0].tail
	from := first
	for _, l := range r.needy[1:] {
		if l.tail < from && first-l.tail <= catchUpEvents/2 {
			from = l.tail
		}
	}
	return from
}

// again puts an event that is read once more into its partition, if the partition belongs to the
// pass and does not have it. It returns false if the partition has no more room.
func (r *runner) again(key string, e *fsm.Event) bool {
	l := r.partitions[key]
	if l == nil || l.pass != r.passes || e.Revision <= l.tail {
		return true
	}
	if len(l.queue) >= r.room(l) {
		l.pass, l.tail = 0, e.Revision-1
		return false
	}
	l.tail = e.Revision
	r.push(l, e)
	return true
}

// endPass records that the partitions of the pass have everything up to end. Partitions that are
// still behind and have room stay in needy.
func (r *runner) endPass(end fsm.Revision) {
	for _, l := range r.partitions {
		if l.pass != r.passes {
			continue
		}
		if l.tail = max(l.tail, end); l.tail >= r.frontier {
			l.behind = false
			if len(l.queue) == 0 && l.state == partitionEmpty {
				delete(r.partitions, l.key)
			}
		}
	}
	old := r.needy
	r.needy = r.needy[:0:0]
	for _, l := range old {
		l.needs = false
		if l.behind && len(l.queue) <= r.room(l)/2 {
			r.want(l)
		}
	}
	// The partition that was served goes to the end of the queue.
	if len(r.needy) > 1 && r.needy[0] == old[0] {
		r.needy = append(r.needy[1:], old[0])
	}
}

// lose records that events were trimmed before this notifier got them.
func (r *runner) lose(from, floor fsm.Revision) {
	r.counts.lost++
	r.log.Error("events were trimmed before they were delivered, because the notifier was too far behind", "after", from, "up_to", floor)
}
