package dispatch

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

var (
	// errFenced: the delivery was not started, or this node cut it off.
	errFenced = errors.New("dispatch: not delivered by this leader")
	// errGone: the event was trimmed before it could be delivered.
	errGone = errors.New("dispatch: beyond the retention")
)

// job is the first event of a partition, for a worker.
type job struct {
	partition *partition // for the result; workers do not read it
	event     *fsm.Event
	attempt   int
	again     bool  // counts as a retry
	free      bool  // it has waited for the other partitions of its group
	bury      bool  // record it as a dead letter
	cause     error // why it is buried
}

type result struct {
	job
	err error
}

// startWorkers starts the workers. The channel is closed when all have ended, after r.jobs was
// closed.
func (r *runner) startWorkers(ctx context.Context) <-chan struct{} {
	var wg sync.WaitGroup
	var bury sync.Mutex
	for range r.bounds.workers {
		wg.Go(func() {
			for j := range r.jobs {
				res := result{job: j}
				if j.bury {
					bury.Lock()
					res.err = r.buryDeadLetter(ctx, j)
					bury.Unlock()
				} else {
					res.err = r.deliver(ctx, j)
				}
				r.results <- res
			}
		})
	}
	ended := make(chan struct{})
	go func() {
		wg.Wait()
		close(ended)
	}()
	return ended
}

var errUnwanted = errors.New("the filter of the listener no longer accepts this change")

// deliver sends one event. The check of the leadership and the bodies use the same view.
func (r *runner) deliver(ctx context.Context, j job) (err error) {
	if ctx.Err() != nil {
		return errFenced
	}
	own, wanted, err := route(r.n, j.event)
	if err != nil || !wanted {
		return cmp.Or(err, errUnwanted)
	}
	d := plugins.Delivery{Notifier: r.name, Cluster: r.cluster, Event: j.event, Attempt: j.attempt,
		ID: plugins.DeliveryID(r.cluster, r.name, j.event.Revision)}
	inGroups, err := grouped(r.n)
	if err != nil {
		return err
	}
	if inGroups {
		var dependencies []dependency
		d.Impacted, dependencies, err = r.group(j.event, own)
		if err == nil && len(dependencies) > 0 && !j.free {
			err = &blockedError{dependencies}
		}
		if err != nil || d.Impacted == nil {
			return err
		}
		d.Event = d.Impacted[0].Event // another one, if the first of the group was erased
	} else if d.Old, d.New, err = r.bodies(j.event); errors.Is(err, errErased) {
		return nil
	} else if err != nil {
		return err
	}
	r.conceal(&d)
	if err = r.look(&d); err != nil {
		return err
	}
	inner, cancel := context.WithTimeout(ctx, r.d.o.DeliverTimeout)
	defer cancel()
	defer guard(&err)
	defer r.d.o.Meter.Since(r.d.o.Meter.Now(), r.metric)
	if err = r.n.Deliver(inner, d); err != nil && ctx.Err() != nil {
		return errFenced // this node cut it off
	}
	return err
}

// conceal removes the fields that the kinds of the objects hide.
func (r *runner) conceal(d *plugins.Delivery) {
	without := func(o *fsm.Object) *fsm.Object {
		if o == nil || len(r.d.o.Hidden[o.Path.List().ID()]) == 0 {
			return o
		}
		shown := *o
		for _, field := range r.d.o.Hidden[o.Path.List().ID()] {
			shown.Data = canon.Delete(shown.Data, field)
		}
		return &shown
	}
	for i := range d.Impacted {
		d.Impacted[i].Old, d.Impacted[i].New = without(d.Impacted[i].Old), without(d.Impacted[i].New)
	}
	if d.Impacted != nil {
		d.Old, d.New = d.Impacted[0].Old, d.Impacted[0].New
		return
	}
	d.Old, d.New = without(d.Old), without(d.New)
}

// look lets a notifier read the state if it is a plugins.Enricher. Errors: errFenced, and those of
// the notifier.
func (r *runner) look(d *plugins.Delivery) (err error) {
	n, ok := r.n.(plugins.Enricher)
	if !ok {
		return nil
	}
	v, err := r.d.view(r.term)
	if err != nil {
		return fmt.Errorf("%w: %w", errFenced, err)
	}
	defer v.Close()
	defer guard(&err)
	d.Extra, err = n.Enrich(v, d)
	return err
}

// bodies reads the object at the event's path before and after the event. Errors: errFenced,
// errGone, errErased.
func (r *runner) bodies(e *fsm.Event) (before, after *fsm.Object, err error) {
	v, err := r.d.view(r.term)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", errFenced, err)
	}
	defer v.Close()
	return bodiesOf(v, e)
}

// DeadLetter describes a change that was given up. It is the value of the replicated setting
// DeadLetterName.
type DeadLetter struct {
	ID       string        `json:"id"` // of the delivery
	Revision fsm.Revision  `json:"revision"`
	Action   string        `json:"action"`
	Path     fsm.Path      `json:"path"`
	Time     fsm.Timestamp `json:"time"` // of the change, ms
	Buried   fsm.Timestamp `json:"buried"`
	Attempts int           `json:"attempts"` // by the last leader
	Error    string        `json:"error"`
}

const deadPrefix = "dead/"

// DeadLetterPrefix begins the names of a notifier's dead letters.
func DeadLetterPrefix(notifier string) string { return deadPrefix + notifier + "/" }

// DeadLetterName returns the name of the replicated setting with one dead letter. The names sort
// by revision.
func DeadLetterName(notifier string, revision fsm.Revision) string {
	return fmt.Sprintf("%s%020d", DeadLetterPrefix(notifier), revision)
}

// buryDeadLetter records j as a dead letter, and drops the oldest ones above MaxDeadLetters. Only
// one goroutine may call it at a time.
func (r *runner) buryDeadLetter(ctx context.Context, j job) error {
	v, err := r.d.view(r.term)
	if err != nil {
		return err
	}
	var names []string
	err = v.Settings(DeadLetterPrefix(r.name), func(name string, _ []byte) bool {
		names = append(names, name)
		return true
	})
	v.Close()
	if err != nil {
		return err
	}
	now := r.d.o.Leader.Now()
	value, err := json.Marshal(DeadLetter{
		ID: plugins.DeliveryID(r.cluster, r.name, j.event.Revision), Revision: j.event.Revision, Action: j.event.Action.String(),
		Path: j.event.Path, Time: j.event.Time, Buried: now, Attempts: j.attempt - 1, Error: shorten(j.cause),
	})
	if err != nil {
		return err
	}
	t := fsm.Txn{Now: now}
	for len(names) >= MaxDeadLetters {
		r.log.Error("the table of dead letters is full; the oldest one is dropped", "name", names[0])
		t.Ops = append(t.Ops, fsm.Op{Type: fsm.OpSetSetting, Name: names[0]})
		names = names[1:]
	}
	t.Ops = append(t.Ops, fsm.Op{Type: fsm.OpSetSetting, Name: DeadLetterName(r.name, j.event.Revision), Value: value})
	_, err = r.d.propose(ctx, r.term, t)
	return err
}

func shorten(err error) string {
	if err == nil {
		return ""
	}
	s := err.Error()
	if len(s) > MaxErrorBytes {
		s = strings.ToValidUTF8(s[:MaxErrorBytes], "")
	}
	return s
}

// finish ends the workers, and logs the cursor a last time if this node still leads.
func (r *runner) finish(ctx context.Context, ended <-chan struct{}) {
	close(r.jobs)
	select {
	case <-ended:
	case <-ctx.Done():
		select {
		case <-ended:
		case <-time.After(abandonAfter):
			r.log.Error("a delivery ignores the end of its context and is abandoned", "workers", r.busy)
		}
	}
	r.take()
	if r.saving {
		r.noteSaved(<-r.saved)
	}
	if term, _, ok := r.d.o.Leader.Leading(); ok && term == r.term {
		last, cancel := context.WithTimeout(context.Background(), r.d.o.Grace)
		defer cancel()
		_ = r.saveNow(last) // noteSaved logs the error; the next leader then repeats some deliveries
	}
	r.publish()
}
