// Package admission decides which request goes next when requests compete for processor time, for
// the memory of large answers, for the log, or for an object.
//
// The user and address that had least lately go first (package shares). While a request waits for
// the log, for another node or for a lock, it does not take part in the competition for processor
// time. Its API is not stable.
package admission

import (
	"errors"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/fairqueue"
)

// turnsLimit is the name of the limit that a request meets if its time ends before its turn comes.
const turnsLimit = "turns"

// rowCost is what the sender of a write is charged for each unit of its weight: all nodes work on
// it while others wait.
const rowCost = 10 * time.Microsecond

// Control has the slots that requests compete for. It is safe for concurrent use.
type Control struct {
	// Processors has the turns to compute, LargeAnswers the slots for large answers that are being
	// made, LargeWrites and Batches the slots for writes on their way into the log. Tests replace
	// them.
	Processors, LargeAnswers, LargeWrites, Batches *fairqueue.Queue

	meter           *plugins.Meter
	largeBodies     *fairqueue.Queue
	small, requests lastSenders // of small writes, and of any requests without a large body

	mu      sync.Mutex
	refused map[string]int // by the name of the limit

	begun, ended atomic.Int64 // calls of Compute
}

// New returns a Control. It measures with meter how long requests wait.
func New(meter *plugins.Meter) *Control {
	return &Control{Processors: fairqueue.ForProcessors(), LargeAnswers: fairqueue.New(max(2, fairqueue.Processors())),
		LargeWrites: fairqueue.New(1), Batches: fairqueue.New(batchSlots), largeBodies: fairqueue.New(1), meter: meter}
}

// Charge counts a write as processor time that who has had.
func (c *Control) Charge(who fairqueue.Client, t *fsm.Txn) {
	c.Processors.Charge(who, time.Duration(t.Weight())*rowCost)
}

// Refused counts err if it names a limit, and returns it.
func (c *Control) Refused(err error) error {
	if full, ok := errors.AsType[*fsm.Overload](err); ok {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.refused == nil {
			c.refused = map[string]int{}
		}
		c.refused[full.Limit]++
	}
	return err
}

// late is the refusal of a request whose time ended before its turn came.
func (c *Control) late() error { return c.Refused(&fsm.Overload{Limit: turnsLimit}) }

// Counts returns how many requests wait, by what they wait for, and how many each limit has refused
// since the start.
func (c *Control) Counts() (waiting, refused map[string]int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return map[string]int{"compute": c.Processors.Waiting(), "large answer": c.LargeAnswers.Waiting(), "large write": c.LargeWrites.Waiting(),
		"batch": c.Batches.Waiting()}, maps.Clone(c.refused)
}
