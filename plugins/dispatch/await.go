package dispatch

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"quinto/fsm"
	"quinto/plugins"
)

// synchronous returns Dispatcher.tried for these notifiers.
func synchronous(all []plugins.Notifier) map[string]*atomic.Uint64 {
	tried := map[string]*atomic.Uint64{}
	for _, n := range all {
		p, ok := n.(plugins.CapabilityProvider)
		if ok && slices.ContainsFunc(p.Capabilities(), func(c plugins.Capability) bool { return c.Synchronous }) {
			tried[n.Name()] = new(atomic.Uint64)
		}
	}
	return tried
}

// Await returns when no synchronous notifier has anything up to a revision that it could deliver
// now, or after plugins.MaxSynchronousWait, or when ctx ends. Call it on the leader.
func (d *Dispatcher) Await(ctx context.Context, revision fsm.Revision) {
	if len(d.tried) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, plugins.MaxSynchronousWait)
	defer cancel()
	for _, tried := range d.tried {
		for fsm.Revision(tried.Load()) < revision && ctx.Err() == nil {
			time.Sleep(time.Millisecond)
		}
	}
}

// noteTried tells Await how far the runner is. Nobody waits for a receiver that fails or is paused.
func (r *runner) noteTried() {
	tried := r.d.tried[r.name]
	if tried == nil {
		return
	}
	upTo := r.frontier
	for _, l := range r.partitions {
		if l.failures == 0 && !r.held {
			upTo = min(upTo, l.position(r.frontier))
		}
	}
	tried.Store(uint64(upTo))
}
