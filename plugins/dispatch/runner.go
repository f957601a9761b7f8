package dispatch

import (
	"cmp"
	"container/heap"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"quinto/fsm"
	"quinto/plugins"
)

// Pauses of a runner.
const (
	errorPause = time.Second     // after a read that failed
	flushPause = 3 * time.Second // without deliveries after Flush
)

// runner delivers to one notifier in one term. One goroutine owns everything in it, except for
// the channels and the status.
type runner struct {
	d       *Dispatcher
	n       plugins.Notifier
	name    string
	metric  string // name of the metric for the duration of deliveries
	log     *slog.Logger
	term    uint64
	cluster string

	bounds bounds
	hint   *hint        // where the events of a declared notifier are; nil: it reads all events
	readTo fsm.Revision // for a declared notifier: nothing to read when the frontier is above it
	moved  bool         // something was delivered, or failed, since the last cursor entry
	idle   time.Time    // time of the last cursor entry

	frontier   fsm.Revision // events up to it are delivered, in a partition's queue, or in a partition that is behind
	partitions map[string]*partition
	queued     int          // number of events in all queues
	ready      []*partition // heads that were never tried
	retry      []*partition // heads that failed and are due now
	needy      []*partition // behind, with room in the queue
	waiting    waiting
	blocked    []*partition // waiting for other partitions
	passes     uint64
	catchUp    bool // whose turn it is, if there is something to read beyond the frontier and for partitions behind it

	busy, retrying int // workers in use, and those of them with a retry
	jobs           chan job
	results        chan result
	flushes        chan chan error
	done           chan struct{}

	logged   progress     // what the last cursor entry said
	saved    chan error   // result of the cursor entry in progress
	saving   bool         // a cursor entry is in progress
	pending  progress     // what it says
	proposed fsm.Revision // highest cursor in any entry
	unsaved  bool         // a job ended since the last check of the progress
	looked   time.Time    // time of the last check
	paused   time.Time    // no deliveries before this time
	broken   time.Time    // no reading before this time, because it failed
	counts   counts       // for Status
	status   atomic.Pointer[Status]
	changed  <-chan struct{}
	stopped  bool // closing, so nothing new is sent

	held    bool           // paused by the operator, or by a receiver that is gone
	gone    string         // what the receiver said, until that is logged
	side    sync.WaitGroup // goroutines that send dead letters again, or tell about a loss
	letters atomic.Bool    // dead letters are being sent again

	telling      atomic.Bool  // the receiver is being told about a loss
	lossDue      atomic.Int64 // next attempt to tell it, in ns
	lossFailures int          // failed attempts in a row
	history      []Attempt    // oldest first
	recent       atomic.Pointer[[]Attempt]
}

type counts struct{ delivered, failed, dead, lost uint64 }

// bounds are the limits for one notifier's deliveries.
type bounds struct{ workers, events, partitions int }

func newRunner(d *Dispatcher, n plugins.Notifier, term uint64, cluster string, from fsm.Notifier) *runner {
	return newBoundedRunner(d, n, n.Name(), term, cluster, from, bounds{d.o.Workers, d.o.QueueEvents, MaxActivePartitions})
}

func newBoundedRunner(d *Dispatcher, n plugins.Notifier, name string, term uint64, cluster string, from fsm.Notifier, most bounds) *runner {
	r := &runner{
		d: d, n: n, name: name, bounds: most, metric: "listeners." + name + ".seconds", log: d.log.With("notifier", name), term: term, cluster: cluster,
		frontier: from.Cursor, partitions: map[string]*partition{},
		jobs: make(chan job, most.workers), results: make(chan result, most.workers),
		flushes: make(chan chan error), done: make(chan struct{}), saved: make(chan error, 1),
	}
	r.logged, r.proposed = progress{cursor: from.Cursor, partitions: from.Partitions}, from.Cursor
	// The partitions that are least behind come first. Their few events are found at once, while a
	// partition that is far behind takes long to read.
	lagging := slices.SortedFunc(slices.Values(from.Partitions), func(a, b fsm.Partition) int { return cmp.Compare(b.Revision, a.Revision) })
	for _, l := range lagging {
		if l.Revision < from.Cursor {
			r.want(r.add(l.Key, &partition{behind: true, tail: l.Revision}))
		}
	}
	r.publish()
	return r
}

func (r *runner) add(key string, l *partition) *partition {
	l.key = key
	r.partitions[key] = l
	return l
}

// run delivers until ctx ends or the dispatcher closes.
func (r *runner) run(ctx context.Context) {
	defer close(r.done)
	side, endSide := context.WithCancel(ctx)
	defer r.side.Wait()
	defer endSide()
	ended := r.startWorkers(ctx)
	r.control(side)
	tick := time.NewTicker(r.d.o.CursorInterval)
	defer tick.Stop()
	alarm := time.NewTimer(time.Hour)
	defer alarm.Stop()
	for ctx.Err() == nil {
		more := r.work()
		r.noteTried()
		if r.stopped && r.busy == 0 {
			break
		}
		if !more {
			r.saveRest(ctx)
		}
		alarm.Reset(r.nextAlarm())
		if !r.await(ctx, side, tick.C, alarm.C, more) {
			break
		}
	}
	r.finish(ctx, ended)
}

// work does everything that needs no waiting, and reports whether there may be more.
func (r *runner) work() bool {
	if r.stopped {
		return false
	}
	r.wake(time.Now())
	more := false
	if time.Now().After(r.broken) {
		more = r.read()
	}
	r.release()
	if time.Now().After(r.paused) && !r.held {
		r.assign()
	}
	return more
}

// take processes the results that have arrived, without waiting.
func (r *runner) take() {
	for {
		select {
		case res := <-r.results:
			r.settle(res)
		default:
			return
		}
	}
}

// await waits until there is something to do. With more, it only checks and does not wait. It
// returns false when the runner must end.
func (r *runner) await(ctx, side context.Context, tick, alarm <-chan time.Time, more bool) bool {
	closing, goOn := r.d.ending, (<-chan struct{})(nil)
	if r.stopped {
		closing = nil
	}
	if more {
		goOn = always
	}
	select {
	case res := <-r.results:
		r.settle(res)
		r.take()
	case <-r.news():
		r.changed = nil
	case <-goOn:
		r.take()
	case <-alarm:
	case <-tick:
		r.control(side)
		if time.Since(r.looked) >= r.d.o.CursorInterval/2 { // otherwise saveRest ran just now
			r.save(ctx)
		}
		r.publish()
	case err := <-r.saved:
		r.noteSaved(err)
	case reply := <-r.flushes:
		reply <- r.flush(ctx)
	case <-closing:
		r.stopped = true
	case <-ctx.Done():
		return false
	}
	return true
}

// always is closed, so a select with it does not wait.
var always = func() <-chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// news returns a channel that is closed when there are events beyond the frontier. While the
// memory is full, nothing can be read, so the runner waits for results instead.
func (r *runner) news() <-chan struct{} {
	if r.full() || r.stopped || time.Now().Before(r.broken) {
		return nil
	}
	if r.hint != nil {
		return r.hint.wake
	}
	if r.changed == nil {
		r.changed = r.d.o.State.Changed(r.frontier)
	}
	return r.changed
}

func (r *runner) nextAlarm() time.Duration {
	next := time.Hour
	now := time.Now()
	if len(r.waiting) > 0 {
		next = min(next, r.waiting[0].due.Sub(now))
	}
	for _, t := range []time.Time{r.paused, r.broken} {
		if t.After(now) {
			next = min(next, t.Sub(now))
		}
	}
	return max(next, time.Millisecond)
}

// wake moves the partitions whose pause is over to the retries.
func (r *runner) wake(now time.Time) {
	for len(r.waiting) > 0 && !r.waiting[0].due.After(now) {
		l := heap.Pop(&r.waiting).(*partition)
		l.state = partitionReady
		r.retry = append(r.retry, l)
	}
}

// assign gives heads to idle workers. At most half of the workers get retries, so a receiver
// that hangs in some partitions leaves room for the others.
func (r *runner) assign() {
	for r.busy < r.bounds.workers {
		switch {
		case len(r.ready) > 0:
			r.send(pop(&r.ready), false)
		case len(r.retry) > 0 && r.retrying < max(1, r.bounds.workers/2):
			r.send(pop(&r.retry), true)
		default:
			return
		}
	}
}

func pop(list *[]*partition) *partition {
	l := (*list)[0]
	(*list)[0] = nil
	*list = (*list)[1:]
	return l
}

func (r *runner) send(l *partition, again bool) {
	l.state = partitionSending
	r.busy++
	if again {
		r.retrying++
	}
	r.jobs <- job{partition: l, event: l.queue[0], attempt: l.failures + 1, again: again, free: l.free == l.queue[0].Revision, bury: l.bury, cause: l.lastErr}
}

// settle processes the result of one job.
func (r *runner) settle(res result) {
	l := res.partition
	r.unsaved = true
	r.busy--
	r.moved = true
	if res.again {
		r.retrying--
	}
	r.note(&res)
	var blocked *blockedError
	switch {
	case l.rewound:
		r.restart(l, min(l.back, l.queue[0].Revision-1))
	case errors.As(res.err, &blocked):
		r.block(l, blocked.dependencies)
	case errors.Is(res.err, errFenced):
		// Not delivered, but not because of the receiver: the term ends, or the state could not
		// be read for a moment.
		r.delay(l, errorPause/10)
	case errors.Is(res.err, errGone):
		r.counts.lost++
		r.log.Error("an event was trimmed before it was delivered", "revision", res.event.Revision, "path", res.event.Path)
		r.advance(l)
	case errors.Is(res.err, errUnwanted):
		r.advance(l)
	case res.bury && res.err != nil:
		r.log.Warn("a dead letter could not be recorded yet", "revision", res.event.Revision, "error", res.err)
		r.delay(l, errorPause)
	case res.bury:
		r.buried(l, res)
	case res.err == nil:
		r.counts.delivered++
		l.failures, l.lastErr = 0, nil
		r.advance(l)
	default:
		r.failed(l, res)
	}
}

// advance drops the head, which is finished, and makes the next one ready.
func (r *runner) advance(l *partition) {
	l.queue[0] = nil
	l.queue = l.queue[1:]
	r.queued--
	l.state = partitionEmpty
	if len(l.queue) > 0 {
		l.state = partitionReady
		r.ready = append(r.ready, l)
	}
	if l.behind {
		if len(l.queue) <= r.room(l)/2 {
			r.want(l)
		}
	} else if len(l.queue) == 0 {
		delete(r.partitions, l.key)
	}
}

// failed keeps the head for another attempt, and leaves the rest of the partition in the store.
func (r *runner) failed(l *partition, res result) {
	now := time.Now()
	r.counts.failed++
	if l.failures == 0 {
		l.since = now
	}
	l.failures++
	l.lastErr = res.err
	r.keepHead(l)
	retry := r.d.o.Retry
	age := time.Duration(r.d.o.Leader.Now()-res.event.Time) * time.Millisecond
	if plugins.IsPermanent(res.err) || age >= retry.GiveUp && now.Sub(l.since) >= retry.Patience {
		l.bury = true
		l.state = partitionReady
		r.retry = append(r.retry, l)
		return
	}
	if plugins.IsGone(res.err) && !r.held {
		r.held, r.gone = true, shorten(res.err)
		r.log.Error("the receiver wants no more: deliveries are paused until they are resumed (quinto hooks resume)", "error", res.err)
	}
	pause := retry.pause(l.failures)
	if after, ok := errors.AsType[*plugins.RetryAfter](res.err); ok {
		pause = max(pause, min(after.After, retry.Max))
	}
	if l.failures == 1 {
		r.log.Warn("a delivery failed and will be tried again", "partition", l.key, "revision", res.event.Revision, "pause", pause, "error", res.err)
	}
	r.delay(l, pause)
}

// keepHead drops everything except the head of a waiting partition from memory.
func (r *runner) keepHead(l *partition) {
	if len(l.queue) > 1 {
		l.behind, l.tail = true, l.queue[0].Revision
		r.queued -= len(l.queue) - 1
		l.queue = []*fsm.Event{l.queue[0]}
	}
}

// buried continues a partition after its head became a dead letter.
func (r *runner) buried(l *partition, res result) {
	r.counts.dead++
	r.log.Error("a change was given up and recorded as a dead letter", "partition", l.key, "revision", res.event.Revision, "path", res.event.Path, "error", l.lastErr)
	l.bury = false
	if plugins.IsPermanent(l.lastErr) {
		l.failures, l.lastErr = 0, nil
	}
	r.advance(l)
}

func (r *runner) delay(l *partition, pause time.Duration) {
	l.state = partitionWaiting
	l.due = time.Now().Add(pause)
	heap.Push(&r.waiting, l)
}
