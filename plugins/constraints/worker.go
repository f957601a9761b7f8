package constraints

import (
	"context"
	"errors"
	"maps"
	"time"

	"quinto/fsm"
	"quinto/plugins"
)

const (
	// idlePause is the least time between two rounds that found nothing to do. The pause is also idleShare
	// times as long as the round, in case thousands of collections expire.
	idlePause, idleShare = 250 * time.Millisecond, 20
	// failurePause is how long a job waits after an error, such as the refusal of a hook.
	failurePause = 5 * time.Second
	// shrinkBy divides the size of a step each time that it loses to other writes, or is too large.
	shrinkBy = 4
)

// Attach implements plugins.LeaderTask.
func (p *plugin) Attach(h plugins.Host) { p.host = h }

// worker works off the jobs while this node leads. All that it remembers can be lost.
type worker struct {
	*plugin
	resume map[string]string    // by the digest of a bucket: the job after which its next step begins
	failed map[string]time.Time // by job
}

// Lead implements plugins.LeaderTask.
func (p *plugin) Lead(ctx context.Context) {
	w := &worker{plugin: p, failed: map[string]time.Time{}}
	for !p.readOnly && ctx.Err() == nil {
		begun := time.Now()
		worked := w.round(ctx)
		pause := time.Since(begun) // so jobs take at most half of a processor, and of the log's time
		if !worked {
			pause *= idleShare
		}
		if !worked && len(w.resume) == 0 {
			pause = max(pause, idlePause)
		}
		select {
		case <-time.After(min(pause, failurePause)):
		case <-ctx.Done():
		}
	}
}

// round gives each bucket one step, and reports whether a job has come further.
func (w *worker) round(ctx context.Context) (worked bool) {
	maps.DeleteFunc(w.failed, func(_ string, at time.Time) bool { return time.Since(at) > failurePause })
	resume := map[string]string{}
	defer func() { w.resume = resume }()
	for after := ""; ctx.Err() == nil; {
		var next []scanned[job]
		err := w.host.Read(func(v *fsm.View) (err error) {
			next, err = scan(v, jobs, jobs.List(), "", after, 1)
			return err
		})
		if err != nil || len(next) == 0 {
			break
		}
		bucket := next[0].id[:digestLength]
		last, progress := w.step(ctx, bucket)
		if last != "" {
			resume[bucket] = last
		}
		worked, after = worked || progress, bucket+lastChar
	}
	return worked
}

// step runs the next jobs of a bucket in one transaction. last is the last of them, if there are more.
func (w *worker) step(ctx context.Context, bucket string) (last string, worked bool) {
	var s step
	var current scanned[job]
	size, more := stepRows*shrinkBy, false
	run := func(tx plugins.Tx) error {
		size = max(1, size/shrinkBy)
		s = step{tx: tx, now: w.host.Now(), left: size, end: time.Now().Add(stepTime)}
		next, err := scan(tx, jobs, jobs.List(), bucket, w.resume[bucket], size+1)
		ran := 0
		for ; err == nil && ran < min(len(next), size) && s.left > 0; ran++ {
			if current = next[ran]; w.failed[current.id].IsZero() {
				err = s.run(&current)
			}
		}
		more = ran < len(next)
		return err
	}
	err := w.host.Transact(ctx, run)
	for size > 1 && (errors.Is(err, fsm.ErrTooLarge) || errors.Is(err, fsm.ErrTooManyNames)) {
		err = w.host.Transact(ctx, run)
	}
	if err != nil && ctx.Err() == nil && !errors.Is(err, fsm.ErrNotLeader) {
		w.failed[current.id] = time.Now()
		if !errors.As(err, new(*fsm.Frozen)) {
			w.log.Warn("a job of constraints has failed, and is tried again", "job", current.row.Kind, "collection", current.row.Collection, "error", err)
		}
	}
	if more {
		last = current.id
	}
	return last, err == nil && s.worked
}
