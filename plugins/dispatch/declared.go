package dispatch

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"quinto/fsm"
	"quinto/plugins"
)

// scanner reads the event log once for all declared notifiers, in one term. It tells each of them
// where its events are, starts new notifiers, and ends those that are no longer declared. So
// hundreds of notifiers that have nothing to do read nothing.
type scanner struct {
	d       *Dispatcher
	log     interface{ Warn(string, ...any) }
	term    uint64
	cluster string

	at         fsm.Revision  // events up to it are sorted
	sorted     atomic.Uint64 // the same, for the runners
	stale      bool          // the declarations may have changed
	again      bool          // something is not finished, and needs another look
	incomplete bool          // a Declarer has failed, and is asked again after a pause
	synced     fsm.Revision  // the declarations at this revision are known
	running    map[string]*declaredRunner
	scopes     map[fsm.Path][]*runner
	wg         sync.WaitGroup
}

type declaredRunner struct {
	*runner
	scope  fsm.Path
	end    context.CancelFunc
	ending bool // end was called
}

// hint is what the scanner told one runner.
type hint struct {
	scanner *scanner
	wake    chan struct{} // has a value when there is something new

	mu          sync.Mutex
	first, last fsm.Revision // of the events found since take; 0: none
}

// note records that the event at revision r is for this runner.
func (a *hint) note(r fsm.Revision) {
	a.mu.Lock()
	if a.first == 0 {
		a.first = r
	}
	a.last = r
	a.mu.Unlock()
}

func (a *hint) ring() {
	select {
	case a.wake <- struct{}{}:
	default:
	}
}

// take returns the range of the noted events, and the revision up to which there are no others.
func (a *hint) take() (first, last, sorted fsm.Revision) {
	sorted = fsm.Revision(a.scanner.sorted.Load()) // read first: all events up to it were noted
	a.mu.Lock()
	defer a.mu.Unlock()
	first, last = a.first, a.last
	a.first, a.last = 0, 0
	return first, last, sorted
}

// skip moves the frontier of a declared notifier over events that are not for it, once it has
// read all that were noted.
func (r *runner) skip() {
	if r.hint == nil || r.frontier < r.readTo {
		return
	}
	first, last, sorted := r.hint.take()
	if last <= r.frontier {
		r.frontier = max(r.frontier, sorted)
		return
	}
	r.frontier, r.readTo = max(r.frontier, first-1), last
}

// declares reports whether a name belongs to a Declarer.
func (d *Dispatcher) declares(name string) bool {
	return slices.ContainsFunc(d.o.Declarers, func(p plugins.Declarer) bool { return strings.HasPrefix(name, p.Prefix()) })
}

// declarations is what the Declarers have found in one state.
type declarations struct {
	notifiers map[string]*declaredNotifier
	tidy      []fsm.Op // operations that clean up
	failed    []string // prefixes of the Declarers that gave no answer
}

// mayHave reports whether a name is declared, or may be.
func (d declarations) mayHave(name string) bool {
	return d.notifiers[name] != nil || slices.ContainsFunc(d.failed, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// declared returns the declarations of v. After an error, it still has those of the other Declarers.
func (d *Dispatcher) declared(v *fsm.View) (all declarations, err error) {
	all.notifiers = map[string]*declaredNotifier{}
	for _, p := range d.o.Declarers {
		list, stale, failed := declaredBy(p, v)
		if failed != nil {
			all.failed, err = append(all.failed, p.Prefix()), errors.Join(err, failed)
			continue
		}
		all.tidy = append(all.tidy, stale...)
		for _, n := range list {
			all.notifiers[n.name] = n
		}
	}
	return all, err
}

// follow runs a scanner until ctx ends or the dispatcher closes.
func (d *Dispatcher) follow(ctx context.Context, term uint64, cluster string) {
	s := &scanner{d: d, log: d.log, term: term, cluster: cluster, stale: true, running: map[string]*declaredRunner{}, scopes: map[fsm.Path][]*runner{}}
	defer s.wg.Wait()
	retry := time.NewTicker(errorPause)
	defer retry.Stop()
	for ctx.Err() == nil {
		changed := (<-chan struct{})(nil)
		more, err := s.look(ctx)
		switch {
		case err != nil && ctx.Err() == nil && !errors.Is(err, fsm.ErrNotLeader):
			s.log.Warn("declared notifiers: the state could not be read", "error", err)
		case err == nil && more:
			changed = always
		case err == nil:
			changed = d.o.State.Changed(s.at)
		}
		select {
		case <-changed:
		case <-retry.C:
			s.again = s.again || s.incomplete
		case <-d.ending:
			return
		case <-ctx.Done():
			return
		}
	}
}

// look sorts a part of the log, and checks the declarations if they may have changed. more means
// that there is more to sort now.
func (s *scanner) look(ctx context.Context) (more bool, err error) {
	v, err := s.d.view(s.term)
	if err != nil {
		return false, err
	}
	defer v.Close()
	if s.stale || s.again {
		if err := s.sync(ctx, v); err != nil {
			return false, err
		}
	}
	if err := s.sort(v); err != nil {
		return false, err
	}
	// If this part changed declarations, they are checked before the next part is sorted.
	return s.at < v.Revision() || s.stale, nil
}

// sort tells the runners about a part of the log. It stops after a change of declarations,
// because later events may be for a new notifier.
func (s *scanner) sort(v *fsm.View) error {
	end, read := v.Revision(), 0
	found := map[*runner]bool{}
	err := v.Events(max(s.at, v.EventFloor()), func(e *fsm.Event) bool {
		if read++; read > catchUpEvents || s.stale {
			end = e.Revision - 1
			return false
		}
		s.spot(e, found)
		s.stale = e.Revision > s.synced && slices.ContainsFunc(s.d.o.Declarers, func(p plugins.Declarer) bool { return !unaffected(p, e) })
		return true
	})
	if err != nil {
		return err
	}
	s.at = max(s.at, end)
	s.sorted.Store(uint64(s.at))
	for r := range found {
		r.hint.ring()
	}
	return nil
}

// spot notes e for the runners whose notifiers match it.
func (s *scanner) spot(e *fsm.Event, found map[*runner]bool) {
	at := fsm.Path("")
	plugins.Segments(e.Path, func(plural, id string) bool {
		at = at.Child(plural).Child(id)
		for _, r := range s.scopes[at] {
			if _, wanted, _ := route(r.n, e); wanted {
				r.hint.note(e.Revision)
				found[r] = true
			}
		}
		return at.Depth() < 4
	})
}

// sync starts and ends runners, so that there is one for each notifier that v declares.
func (s *scanner) sync(ctx context.Context, v *fsm.View) error {
	v.Record() // the operations that clean up depend on what is read here
	found, err := s.d.declared(v)
	if s.incomplete = err != nil; s.incomplete {
		s.log.Warn("the listeners of a plugin wait, because it cannot say which are declared", "error", err)
	}
	wanted, reads := found.notifiers, v.Reads()
	registered, err := v.Notifiers()
	if err != nil {
		return err
	}
	s.stale, s.again, s.synced = false, false, v.Revision()
	if s.sorted.Load() == 0 {
		s.at = v.Revision() // start lowers it
	}
	known := map[string]fsm.Notifier{}
	forget := fsm.Txn{}
	for _, n := range registered {
		known[n.Name] = n
		if found.mayHave(n.Name) || !s.d.declares(n.Name) {
			continue
		}
		if !s.ended(n.Name) {
			continue // it may still log something
		}
		ops, err := forgetOps(v, n.Name)
		if err != nil {
			return err
		}
		forget.Ops = append(forget.Ops, ops...)
	}
	var register fsm.Txn
	for name, n := range wanted {
		from, ok := known[name]
		if !ok { // it was forgotten
			register.Ops = append(register.Ops, fsm.Op{Type: fsm.OpRegisterNotifier, Name: name, Value: n.hash})
			s.again = true
			continue
		}
		s.start(ctx, n, from)
	}
	for name := range s.running {
		if _, ok := wanted[name]; !ok {
			s.ended(name)
		}
	}
	s.index()
	for _, t := range []fsm.Txn{forget, register, {Ops: found.tidy, Compares: reads}} {
		if len(t.Ops) == 0 {
			continue
		}
		t.Now = s.d.o.Leader.Now()
		if res, err := s.d.propose(ctx, s.term, t); err != nil {
			s.again = true
			return fmt.Errorf("cleaning up: %w", err)
		} else if res.Conflict != nil {
			s.again = true
		}
	}
	return nil
}

// start begins to deliver to n, unless a runner already does.
func (s *scanner) start(ctx context.Context, n *declaredNotifier, from fsm.Notifier) {
	if r := s.running[n.name]; r != nil {
		r.scope = n.scope
		if r.ending { // its Declarer had failed; the next look has the cursor that it leaves
			s.ended(n.name)
			s.again = true
		}
		return
	}
	if s.sorted.Load() == 0 { // start at the notifier that is furthest behind
		s.at = min(s.at, from.Cursor)
	}
	r := newBoundedRunner(s.d, n.plugin, n.name, s.term, s.cluster, from, bounds{min(declaredWorkers, s.d.o.Workers), min(declaredEvents, s.d.o.QueueEvents), declaredPartitions})
	r.metric = "listeners.declared.seconds" // one metric for all, because names come and go
	r.hint = &hint{scanner: s, wake: make(chan struct{}, 1)}
	r.idle = time.Now().Add(-rand.N(declaredSave)) // so that they do not all save at the same time
	r.readTo = fsm.Revision(s.sorted.Load())       // it reads earlier events itself
	r.hint.ring()
	inner, end := context.WithCancel(ctx)
	s.running[n.name] = &declaredRunner{runner: r, scope: n.scope, end: end}
	s.d.addRunner(r)
	s.wg.Go(func() {
		defer end()
		r.run(inner)
		s.d.dropRunner(r)
	})
}

// ended stops a runner, and reports whether it has ended.
func (s *scanner) ended(name string) bool {
	r := s.running[name]
	if r == nil {
		return true
	}
	r.end()
	r.ending = true
	select {
	case <-r.done:
		delete(s.running, name)
		return true
	default:
		s.again = true
		return false
	}
}

func (s *scanner) index() {
	clear(s.scopes)
	for _, r := range s.running {
		s.scopes[r.scope] = append(s.scopes[r.scope], r.runner)
	}
}

func (d *Dispatcher) addRunner(r *runner) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.runners = append(slices.Clone(d.runners), r)
}

func (d *Dispatcher) dropRunner(r *runner) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.runners = slices.DeleteFunc(slices.Clone(d.runners), func(x *runner) bool { return x == r })
}
