package dispatch

import (
	"context"
	"errors"
	"time"

	"quinto/fsm"
)

// sweepRest is the pause between two passes, as a multiple of the time that the last pass took.
// So the leader spends little time on passes, no matter how much there is to check.
const sweepRest = 4

// sweep removes what deletions of trees left behind in the state, until the term ends.
func (d *Dispatcher) sweep(ctx context.Context, term uint64) {
	var swept fsm.Revision
	var rested time.Time
	for {
		// Deleted trees count for no quota, so they must not pile up during a long pause.
		begun := time.Now()
		onlyTrees := begun.Before(rested)
		at, err := d.pass(ctx, term, swept, onlyTrees)
		switch {
		case err == nil && !onlyTrees:
			swept, rested = at, time.Now().Add(sweepRest*time.Since(begun))
		case err != nil && ctx.Err() == nil && !errors.Is(err, fsm.ErrNotLeader):
			d.log.Warn("rows of deleted objects could not be removed", "error", err)
		}
		if !d.rest(ctx, d.o.Retention.Every) {
			return
		}
	}
}

// pass checks everything that a sweep may remove, in small steps. It does nothing if nothing has
// changed since the revision swept. It returns the revision at which it started.
func (d *Dispatcher) pass(ctx context.Context, term uint64, swept fsm.Revision, onlyTrees bool) (fsm.Revision, error) {
	var at fsm.Revision
	for from := []byte(nil); ; {
		begun := time.Now()
		v, err := d.view(term)
		if err != nil {
			return at, err
		}
		if from == nil {
			at = v.Revision()
		}
		if from == nil && (at == swept || onlyTrees) && !v.HasTrees() { // a full disk may have kept them
			v.Close()
			return swept, nil
		}
		tight := d.o.Leader.LacksSpace()
		garbage, next, err := v.Sweep(from, tight)
		v.Close()
		if err == nil && garbage != nil {
			_, err = d.propose(ctx, term, fsm.Txn{Now: d.o.Leader.Now(), Ops: []fsm.Op{{Type: fsm.OpSweep, Value: garbage, Exact: tight}}})
		}
		if err != nil || next == nil || onlyTrees && !fsm.AmongTrees(next) {
			return at, err
		}
		from = next
		if !d.rest(ctx, min(3*time.Since(begun), maxTrimPause)) {
			return at, ctx.Err()
		}
	}
}
