package dispatch

import (
	"time"

	"quinto/fsm"
)

// partitionState is where the head of a partition is.
type partitionState uint8

const (
	partitionEmpty   partitionState = iota // nothing in memory to send
	partitionReady                         // in runner.ready or runner.retry
	partitionSending                       // with a worker
	partitionWaiting                       // in runner.waiting until due
	partitionBlocked                       // in runner.blocked until other partitions have caught up
)

// partition is a sequence of events that must be delivered in order. The runner forgets a partition
// when it is empty and not behind.
type partition struct {
	key   string
	queue []*fsm.Event // in order; the head stays until it is delivered
	state partitionState

	// behind means that the partition's events above tail are only in the store. Otherwise queue has,
	// or had, all its events up to the runner's frontier.
	behind bool
	tail   fsm.Revision
	pass   uint64 // number of the catch-up pass that includes the partition

	failures int // in a row
	since    time.Time
	due      time.Time
	lastErr  error
	bury     bool // the head is given up, but not yet recorded
	rewound  bool // a replay was asked for while a worker had the partition: it starts again after back
	back     fsm.Revision
	needs    bool // is in runner.needy

	dependencies []dependency // what it waits for
	free         fsm.Revision // revision of the head, once it has waited for its dependencies
}

// position returns the revision up to which everything in the partition is delivered.
func (l *partition) position(frontier fsm.Revision) fsm.Revision {
	switch {
	case l.rewound:
		return min(l.back, l.queue[0].Revision-1)
	case len(l.queue) > 0:
		return l.queue[0].Revision - 1
	case l.behind:
		return l.tail
	default:
		return frontier
	}
}

// waiting is a heap of partitions, sorted by due (container/heap).
type waiting []*partition

func (w waiting) Len() int           { return len(w) }
func (w waiting) Less(i, j int) bool { return w[i].due.Before(w[j].due) }
func (w waiting) Swap(i, j int)      { w[i], w[j] = w[j], w[i] }

// Push implements heap.Interface.
func (w *waiting) Push(x any) { *w = append(*w, x.(*partition)) }

// Pop implements heap.Interface.
func (w *waiting) Pop() any {
	old := *w
	l := old[len(old)-1]
	old[len(old)-1] = nil
	*w = old[:len(old)-1]
	return l
}
