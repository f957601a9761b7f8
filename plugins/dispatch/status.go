package dispatch

import (
	"cmp"
	"slices"
	"time"

	"quinto/fsm"
)

// Values of Status.State.
const (
	StateDelivering = "delivering" // this node leads and delivers
	StateStandby    = "standby"    // another node leads, or this one has not started yet
	StatePaused     = "paused"     // by the operator, or by a receiver that wants no more
	StateMissing    = "missing"    // registered, but not configured on this leader: nothing is delivered
)

// Status is the state of a notifier, as this node knows it.
type Status struct {
	Name       string            `json:"name"`
	State      string            `json:"state"`
	Cursor     fsm.Revision      `json:"cursor"`     // everything up to it is delivered, except for lagging partitions
	Frontier   fsm.Revision      `json:"frontier"`   // read up to
	Partitions int               `json:"partitions"` // with undelivered changes
	Failing    int               `json:"failing"`    // partitions whose last delivery failed
	Delivered  uint64            `json:"delivered"`  // counted since this leader was elected
	Failed     uint64            `json:"failed"`
	Dead       uint64            `json:"dead"` // given up and recorded
	Lost       uint64            `json:"lost"` // trimmed before delivery
	Worst      []PartitionStatus `json:"worst,omitempty"`
	Declared   bool              `json:"-"` // by an object, not by the settings
	Slowest    fsm.Revision      `json:"-"` // like Cursor, but of the partition that lags most
}

// PartitionStatus describes a failing partition.
type PartitionStatus struct {
	Partition string       `json:"partition"`
	Revision  fsm.Revision `json:"revision"` // the change that fails
	Failures  int          `json:"failures"`
	Error     string       `json:"error"`
	Next      time.Time    `json:"next"` // next attempt
}

// Status returns the state of all notifiers that are configured on this node or, on a leader,
// registered. They are sorted by name. It is at most a second old.
func (d *Dispatcher) Status() []Status {
	d.mu.Lock()
	runners := slices.Clone(d.runners)
	d.mu.Unlock()
	var out []Status
	for _, r := range runners {
		out = append(out, *r.status.Load())
	}
	if len(runners) == 0 {
		for _, n := range d.notifiers() {
			out = append(out, Status{Name: n.Name(), State: StateStandby})
		}
	}
	if missing := d.missing.Load(); missing != nil {
		if term, _, leads := d.o.Leader.Leading(); leads && len(*missing) > 0 {
			known, _, err := d.registered(term)
			for _, n := range *missing {
				if _, ok := known[n.Name]; !ok && err == nil { // it was forgotten since
					continue
				}
				out = append(out, Status{Name: n.Name, State: StateMissing, Cursor: n.Cursor, Frontier: n.Cursor, Slowest: slowest(n)})
			}
		}
	}
	slices.SortFunc(out, func(a, b Status) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

// publish makes the runner's state available to Status.
func (r *runner) publish() {
	s := &Status{Name: r.name, Declared: r.d.declares(r.name), State: StateDelivering, Cursor: r.logged.cursor, Frontier: r.frontier, Partitions: len(r.partitions),
		Delivered: r.counts.delivered, Failed: r.counts.failed, Dead: r.counts.dead, Lost: r.counts.lost}
	s.Slowest = r.frontier
	for _, l := range r.partitions {
		s.Slowest = min(s.Slowest, l.position(r.frontier))
		if l.failures == 0 || len(l.queue) == 0 {
			continue
		}
		s.Failing++
		s.Worst = append(s.Worst, PartitionStatus{Partition: l.key, Revision: l.queue[0].Revision, Failures: l.failures, Error: shorten(l.lastErr), Next: l.due})
	}
	if r.held {
		s.State = StatePaused
	}
	recent := slices.Clone(r.history)
	r.recent.Store(&recent)
	slices.SortFunc(s.Worst, func(a, b PartitionStatus) int { return cmp.Compare(a.Revision, b.Revision) })
	s.Worst = s.Worst[:min(len(s.Worst), shownFailedPartitions)]
	r.status.Store(s)
}
