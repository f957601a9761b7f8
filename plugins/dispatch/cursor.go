package dispatch

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"quinto/fsm"
)

// progress is what the log stores about a notifier.
type progress struct {
	cursor     fsm.Revision
	partitions []fsm.Partition
}

func (p progress) equal(o progress) bool {
	return p.cursor == o.cursor && slices.Equal(p.partitions, o.partitions)
}

// progress returns the highest cursor that the table of partitions allows. The partitions that are
// furthest behind go into the table. If it is full, the cursor waits for the first partition that
// has no place. Apply never lowers a cursor, so a partition that is behind any cursor ever proposed
// keeps its place, even if another leader had a longer table.
func (r *runner) progress() progress {
	p := progress{cursor: r.frontier}
	for _, l := range r.partitions {
		if at := l.position(r.frontier); at < r.frontier {
			p.partitions = append(p.partitions, fsm.Partition{Key: l.key, Revision: at})
		}
	}
	slices.SortFunc(p.partitions, func(a, b fsm.Partition) int {
		return cmp.Or(cmp.Compare(a.Revision, b.Revision), cmp.Compare(a.Key, b.Key))
	})
	most := r.d.o.Partitions
	for most < len(p.partitions) && p.partitions[most].Revision < r.proposed {
		most++
	}
	if len(p.partitions) > most {
		p.cursor = p.partitions[most].Revision
		p.partitions = p.partitions[:most]
		for len(p.partitions) > 0 && p.partitions[len(p.partitions)-1].Revision >= p.cursor {
			p.partitions = p.partitions[:len(p.partitions)-1]
		}
	}
	return p
}

// saveRest logs the progress as soon as there is nothing left to deliver, at most once per
// interval. So a rare change is noted at once, and a leader also leaves its progress behind if
// it leads for less than an interval.
func (r *runner) saveRest(ctx context.Context) {
	if r.unsaved && r.busy == 0 && len(r.ready) == 0 && time.Since(r.looked) >= r.d.o.CursorInterval {
		r.save(ctx)
	}
}

// save starts to log the progress, unless it is already logged or another entry is in progress.
func (r *runner) save(ctx context.Context) {
	if r.saving {
		return
	}
	r.unsaved, r.looked = false, time.Now()
	p := r.progress()
	if p.equal(r.logged) || r.hint != nil && !r.moved && time.Since(r.idle) < declaredSave {
		return
	}
	r.moved, r.idle = false, time.Now()
	r.saving, r.pending, r.proposed = true, p, p.cursor
	go func() { r.saved <- r.logProgress(ctx, p) }()
}

func (r *runner) logProgress(ctx context.Context, p progress) error {
	_, err := r.d.propose(ctx, r.term, fsm.Txn{Now: r.d.o.Leader.Now(), Ops: []fsm.Op{
		{Type: fsm.OpAdvanceCursor, Name: r.name, Revision: p.cursor, Partitions: p.partitions},
	}})
	return err
}

func (r *runner) noteSaved(err error) {
	r.saving = false
	if err == nil {
		r.logged = r.pending
		return
	}
	r.moved = true // not yet written down
	if !errors.Is(err, fsm.ErrNotLeader) && !errors.Is(err, context.Canceled) {
		r.log.Warn("the cursor could not be logged; it is tried again", "error", err)
	}
}

// saveNow logs the progress and waits for it.
func (r *runner) saveNow(ctx context.Context) error {
	p := r.progress()
	if p.equal(r.logged) {
		return nil
	}
	r.saving, r.pending, r.proposed = true, p, p.cursor
	err := r.logProgress(ctx, p)
	r.noteSaved(err)
	return err
}

// flush stops sending for a while, waits for deliveries in progress, and logs the progress.
func (r *runner) flush(ctx context.Context) error {
	r.paused = time.Now().Add(flushPause)
	grace := time.NewTimer(r.d.o.Grace)
	defer grace.Stop()
	for waiting := true; r.busy > 0 && waiting; {
		select {
		case res := <-r.results:
			r.settle(res)
		case <-grace.C:
			waiting = false
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if r.saving {
		r.noteSaved(<-r.saved)
	}
	return r.saveNow(ctx)
}
