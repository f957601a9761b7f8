package index

import (
	"context"
	"errors"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"quinto/fsm"
)

// Manager keeps the indexes of one state machine. It is safe for concurrent use.
type Manager struct {
	maintenance
	state   *fsm.FSM
	log     *slog.Logger
	hasRoom func() bool
	sizes   sizes
	lists   listSet
	uses    uses
	queues  [workers]queue

	epoch     atomic.Uint64 // counts adopted states: work on an earlier one is void
	batches   atomic.Uint64 // that Apply has written
	resurvey  atomic.Bool   // all lists have to be looked at
	renewUpTo atomic.Uint64 // segments up to this number have to be made again

	faults, overloads, built atomic.Uint64 // see Stats

	stop    context.CancelFunc // nil: not started
	stopped chan struct{}
}

// sizes are the thresholds of building and reading. No answer depends on them. Tests make them so
// small that a few records reach each.
type sizes struct {
	step      int // rows that a worker writes at once while there are writers
	work      int // rows beyond ordinaryRows that one transaction may cost Apply: some milliseconds
	pending   int // pending rows up to which the indexes of values are used
	history   int // entries from which a history gets indexes
	segment   int // cost of a full segment of a text index
	tail      int // records without postings that are worth a segment
	marks     int // marks that are worth looking for a segment to renew
	merged    int // tuples whose rows are read side by side
	glance    int // rows that are read to see whether there are only few
	collected int // times or hits that one query keeps
	run       int // rows with equal values that are left to the page to sort
}

var realSizes = sizes{step: 128, work: 2048, pending: 32, history: 1000, segment: 2 << 20, tail: 16, marks: 256,
	merged: 16, glance: 256, collected: 512 << 10, run: 16}

// Options are the options of Open. The zero value works.
type Options struct {
	Log *slog.Logger
	// HasRoom reports whether the disk has room for more. Otherwise nothing is built.
	HasRoom func() bool
}

// Open makes a state machine keep its indexes up to date. Call it before the machine is used.
// Errors are those of fsm.FSM.SetDeriver.
func Open(state *fsm.FSM, o Options) (*Manager, error) {
	k := &Manager{state: state, log: o.Log, hasRoom: o.HasRoom, sizes: realSizes}
	if k.log == nil {
		k.log = slog.New(slog.DiscardHandler)
	}
	if k.hasRoom == nil {
		k.hasRoom = func() bool { return true }
	}
	for i := range k.queues {
		k.queues[i].wake, k.queues[i].has = make(chan struct{}, 1), map[task]bool{}
	}
	return k, state.SetDeriver(k)
}

// Start begins to build and to check indexes in the background, until Close.
func (k *Manager) Start() {
	ctx, stop := context.WithCancel(context.Background())
	k.stop, k.stopped = stop, make(chan struct{})
	go func() {
		defer close(k.stopped)
		var all sync.WaitGroup
		for role := range workers {
			all.Go(func() { k.run(ctx, role) })
		}
		all.Wait()
	}()
}

// Close ends the work in the background. It waits for that until ctx ends, as a disk may hang.
func (k *Manager) Close(ctx context.Context) {
	if k.stop == nil {
		return
	}
	k.stop()
	select {
	case <-k.stopped:
	case <-ctx.Done():
	}
}

// Stats are numbers for metrics. All but Waiting count from Open.
type Stats struct {
	Faults    uint64 // indexes that differed from their records
	Overloads uint64 // times that the indexes of a list fell behind, because a transaction took too much
	Built     uint64 // objects that were read to build indexes
	Waiting   int    // lists that wait for a worker
}

// Stats returns the current metrics.
func (k *Manager) Stats() Stats {
	return Stats{k.faults.Load(), k.overloads.Load(), k.built.Load(), k.queues[bulk].len() + k.queues[fresh].len()}
}

// The roles of the workers. There are two, so that a long build does not keep new records out of
// the text indexes that are in use.
const (
	bulk  = iota // builds, tidies and checks
	fresh        // adds new records to text indexes
	workers
)

// restFactor is, for each role, how many times as long as a step a worker rests while there are
// writers. Without writers it does not rest.
var restFactor = [workers]int{bulk: 9, fresh: 2}

const (
	quietAfter = 50 * time.Millisecond // without a write
	maxRest    = 100 * time.Millisecond
	gatherFor  = 50 * time.Millisecond // records that arrive in this time share a segment
	retryAfter = 10 * time.Second
	checkEvery = time.Minute
)

func (k *Manager) run(ctx context.Context, role int) {
	p := &pace{ctx: ctx, batches: &k.batches, factor: restFactor[role]}
	w := &worker{Manager: k, role: role, rest: p.rest}
	var check <-chan time.Time
	for ctx.Err() == nil {
		if check == nil && role == bulk && !k.lists.empty() {
			check = time.After(checkEvery)
		}
		var err error
		select {
		case <-ctx.Done():
		case <-check:
			p.began = time.Now()
			check, err = nil, w.checkSome(uint64(time.Now().UnixNano()))
		case <-k.queues[role].wake:
			if role == fresh {
				sleep(ctx, gatherFor)
			}
			p.began = time.Now()
			err = w.round()
		}
		if ctx.Err() != nil || errors.Is(err, fsm.ErrClosed) || errors.Is(err, fsm.ErrHalted) {
			return
		}
		if err != nil {
			k.log.Warn("indexes cannot be built now", "error", err)
			sleep(ctx, retryAfter)
		}
	}
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// pace makes a worker give way to writers.
type pace struct {
	ctx     context.Context
	batches *atomic.Uint64
	factor  int

	began   time.Time // of the step
	owed    time.Duration
	seen    uint64
	written time.Time // when batches last differed from seen
}

func (p *pace) rest() (idle bool, err error) {
	now := time.Now()
	if n := p.batches.Load(); n != p.seen {
		p.seen, p.written = n, now
	}
	if idle = now.Sub(p.written) > quietAfter; !idle {
		p.owed += time.Duration(p.factor) * now.Sub(p.began)
	}
	if p.owed >= time.Millisecond { // no sleep is shorter
		sleep(p.ctx, min(p.owed, maxRest))
		p.owed = 0
	} else {
		runtime.Gosched()
	}
	p.began = time.Now()
	return idle, p.ctx.Err()
}

// task is a list whose indexes may need work.
type task struct {
	list fsm.Path
	want string // for a history: the name of an index that a query has missed
}

// maxQueued bounds the tasks of a worker. A survey finds those that had no room.
const maxQueued = 16384

// queue has the tasks of a worker, each once.
type queue struct {
	wake  chan struct{}
	mu    sync.Mutex
	tasks []task
	has   map[task]bool
}

func (k *Manager) ask(role int, list fsm.Path) {
	if !k.queues[role].push(task{list: list}) {
		k.survey()
	}
}

func (k *Manager) survey() {
	k.resurvey.Store(true)
	k.queues[bulk].signal()
}

func (q *queue) signal() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// push returns false if there is no room.
func (q *queue) push(t task) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.has[t] {
		if len(q.tasks) == maxQueued {
			return false
		}
		q.tasks, q.has[t] = append(q.tasks, t), true
		q.signal()
	}
	return true
}

// pop must only be called by the worker, after len.
func (q *queue) pop() task {
	q.mu.Lock()
	defer q.mu.Unlock()
	t := q.tasks[0]
	q.tasks = q.tasks[1:]
	delete(q.has, t)
	return t
}

func (q *queue) len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.tasks)
}

// listSet has every list with a catalog, and perhaps some more. It spares all other lists a look
// into the store. Paths can be long, so it counts the lists for each hash.
type listSet struct {
	mu     sync.RWMutex
	hashes map[uint64]int32
}

func (s *listSet) has(list fsm.Path) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.hashes) > 0 && s.hashes[xxhash.Sum64String(string(list))] > 0
}

func (s *listSet) empty() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.hashes) == 0
}

// count notes that a list has got a catalog (+1) or lost it (-1).
func (s *listSet) count(list fsm.Path, by int32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := xxhash.Sum64String(string(list))
	if s.hashes[h] += by; s.hashes[h] == 0 {
		delete(s.hashes, h)
	}
}

func (s *listSet) clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hashes = map[uint64]int32{}
}
