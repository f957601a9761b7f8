package dispatch

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"quinto/fsm"
	"quinto/plugins"
)

// ErrBadNotifier is returned by New for a notifier whose name cannot be stored.
var ErrBadNotifier = errors.New("dispatch: bad notifier")

// Dispatcher delivers to all notifiers of a node while that node leads.
type Dispatcher struct {
	o       Options
	log     *slog.Logger
	closing chan struct{}
	done    chan struct{}
	once    sync.Once
	started atomic.Bool
	handed  string // missing names for which leadership was handed over

	// tried has a revision for each synchronous notifier, by name: see Await. The map never changes.
	tried map[string]*atomic.Uint64

	swaps chan *swap
	// ending is closed when deliveries are to end in order, for Close or Replace. Each lead makes
	// a new one before it starts its goroutines.
	ending chan struct{}

	marks     sync.Mutex  // guards the marks about lost events, from reading to writing one
	oversized atomic.Bool // the events take more than Retention.Bytes

	mu      sync.Mutex
	runners []*runner // of the current term

	missing atomic.Pointer[[]fsm.Notifier]
}

// New returns a dispatcher. ErrBadNotifier: a name is empty, too long or used twice, or has
// characters other than letters, digits, dot, dash and underscore.
func New(o Options) (*Dispatcher, error) {
	o = o.withDefaults()
	d := &Dispatcher{o: o, log: o.Log, closing: make(chan struct{}), done: make(chan struct{}), swaps: make(chan *swap)}
	if err := d.checkNames(o.Notifiers); err != nil {
		return nil, err
	}
	d.tried = synchronous(o.Notifiers)
	return d, nil
}

func (d *Dispatcher) checkNames(all []plugins.Notifier) error {
	if len(all) > MaxNotifiers {
		return fmt.Errorf("%w: %d of them, at most %d", ErrBadNotifier, len(all), MaxNotifiers)
	}
	seen := map[string]bool{}
	for _, n := range all {
		name := n.Name()
		if name == "" || len(name) > MaxNameBytes || strings.Trim(strings.ToLower(name), "abcdefghijklmnopqrstuvwxyz0123456789._-") != "" {
			return fmt.Errorf("%w: name %q", ErrBadNotifier, name)
		}
		if seen[name] || d.declares(name) {
			return fmt.Errorf("%w: %q is used twice", ErrBadNotifier, name)
		}
		seen[name] = true
	}
	return nil
}

// swap asks run to use other notifiers.
type swap struct {
	to   []plugins.Notifier
	done chan struct{}
}

// Replace changes Options.Notifiers after Start. A leader ends its deliveries as for Close, and goes
// on from the cursors as in a new term. When Replace returns, the old notifiers can be closed. After
// ErrBadNotifier and fsm.ErrClosed, nothing has changed.
func (d *Dispatcher) Replace(all []plugins.Notifier) error {
	if err := d.checkNames(all); err != nil {
		return err
	}
	s := &swap{all, make(chan struct{})}
	select {
	case d.swaps <- s:
		<-s.done
		return nil
	case <-d.closing:
		return fsm.ErrClosed
	}
}

// notifiers returns Options.Notifiers, for other goroutines than that of run.
func (d *Dispatcher) notifiers() []plugins.Notifier {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.o.Notifiers
}

// Start begins to follow leadership and to inform the observers. Call it once. Close ends it.
func (d *Dispatcher) Start() {
	d.started.Store(true)
	go d.run()
}

// Close waits for deliveries in progress, up to Options.Grace, and logs the cursors if this node
// still leads. It returns when all goroutines have ended. Call it after Start, and before
// closing the cluster node.
func (d *Dispatcher) Close() {
	d.once.Do(func() { close(d.closing) })
	if d.started.Load() {
		<-d.done
	}
}

// Flush pauses deliveries for a few seconds and logs the cursors. Call it before a transfer of
// leadership, so that the next leader repeats nothing. On a node that does not lead, it does
// nothing.
func (d *Dispatcher) Flush(ctx context.Context) error {
	d.mu.Lock()
	runners := slices.Clone(d.runners)
	d.mu.Unlock()
	replies := make([]chan error, len(runners))
	for i, r := range runners {
		replies[i] = make(chan error, 1)
		select {
		case r.flushes <- replies[i]:
		case <-r.done:
			replies[i] <- nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	var errs []error
	for i, r := range runners {
		select {
		case err := <-replies[i]:
			errs = append(errs, err)
		case <-r.done:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return errors.Join(errs...)
}

func (d *Dispatcher) run() {
	defer close(d.done)
	var observing sync.WaitGroup
	if len(d.o.Observers) > 0 {
		observing.Go(d.observe)
	}
	defer observing.Wait()
	for {
		changed := d.o.Leader.LeadershipChanged()
		var next *swap
		if term, lost, ok := d.o.Leader.Leading(); ok {
			next = d.lead(term, lost)
		}
		if next == nil {
			select {
			case next = <-d.swaps:
			case <-changed:
				continue
			case <-d.closing:
				return
			}
		}
		d.mu.Lock()
		d.o.Notifiers = next.to
		d.mu.Unlock()
		d.missing.Store(nil)
		if term, _, ok := d.o.Leader.Leading(); ok { // so that a new notifier gets every write after Replace
			_, _, _ = d.register(context.Background(), term) // lead tries again, and logs the error
		}
		close(next.done)
	}
}

// lead delivers for one term. It returns when the term ends, when the dispatcher closes, or with
// a swap that was asked for.
func (d *Dispatcher) lead(term uint64, lost <-chan struct{}) (next *swap) {
	d.ending = make(chan struct{})
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var wg sync.WaitGroup
	wg.Go(func() { next = d.guard(ctx, cancel, lost) })
	registered, cluster, err := d.prepare(ctx, term)
	if err != nil {
		cancel()
		wg.Wait()
		return next
	}
	runners := make([]*runner, 0, len(d.o.Notifiers))
	for _, n := range d.o.Notifiers {
		r := newRunner(d, n, term, cluster, registered[n.Name()])
		runners = append(runners, r)
	}
	d.setRunners(runners)
	defer d.setRunners(nil)
	var running sync.WaitGroup
	for _, r := range runners {
		running.Go(func() { r.run(ctx) })
	}
	if len(d.o.Declarers) > 0 {
		running.Go(func() { d.follow(ctx, term, cluster) })
	}
	wg.Go(func() { d.retain(ctx, term) })
	wg.Go(func() { d.sweep(ctx, term) })
	running.Wait()
	if len(runners) == 0 && len(d.o.Declarers) == 0 {
		select {
		case <-ctx.Done():
		case <-d.ending:
		}
	}
	cancel()
	wg.Wait()
	return next
}

// guard ends the term's context when leadership is lost, or when the time that Close and Replace
// grant is over.
func (d *Dispatcher) guard(ctx context.Context, cancel context.CancelFunc, lost <-chan struct{}) (next *swap) {
	defer cancel()
	select {
	case <-lost:
		return nil
	case <-ctx.Done():
		return nil
	case <-d.closing:
	case next = <-d.swaps:
	}
	close(d.ending)
	grace := time.NewTimer(d.o.Grace)
	defer grace.Stop()
	select {
	case <-lost:
	case <-ctx.Done():
	case <-grace.C:
	}
	return next
}

func (d *Dispatcher) setRunners(r []*runner) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.runners = r
}

// view returns the leader's view, and fails if this node no longer leads in this term.
// Everything that the dispatcher does depends on this check.
func (d *Dispatcher) view(term uint64) (*fsm.View, error) {
	v, now, err := d.o.Leader.LeaderView()
	if err != nil {
		return nil, err
	}
	if now != term {
		v.Close()
		return nil, fmt.Errorf("%w: of term %d", fsm.ErrNotLeader, term)
	}
	return v, nil
}

// prepare waits until this leader can read and write, and registers new notifiers. It returns
// all registered notifiers by name, and the cluster id. It tries until it succeeds, the term
// ends or the dispatcher closes.
func (d *Dispatcher) prepare(ctx context.Context, term uint64) (map[string]fsm.Notifier, string, error) {
	const first, longest = 10 * time.Millisecond, time.Second
	for pause := first; ; pause = min(2*pause, longest) {
		registered, cluster, err := d.register(ctx, term)
		if err == nil {
			return registered, cluster, nil
		}
		if pause == longest {
			d.log.Error("notifiers cannot be prepared; nothing is delivered", "term", term, "error", err)
		}
		select {
		case <-ctx.Done():
			return nil, "", ctx.Err()
		case <-d.ending:
			return nil, "", fsm.ErrClosed
		case <-time.After(pause):
		}
	}
}

// register logs new notifiers. A new one starts at the revision of its registration. If a filter
// changed, its notifier continues from its cursor, and this leader's filter chooses the later
// events. That is logged as a warning, because otherwise nobody would notice that nodes have
// different settings.
func (d *Dispatcher) register(ctx context.Context, term uint64) (map[string]fsm.Notifier, string, error) {
	known, cluster, err := d.registered(term)
	if err != nil {
		return nil, "", err
	}
	t := fsm.Txn{Now: d.o.Leader.Now()}
	for _, n := range d.o.Notifiers {
		old, ok := known[n.Name()]
		if ok && bytes.Equal(old.Hash, n.FilterHash()) {
			continue
		}
		if ok {
			d.log.Warn("the filter of a notifier changed; events after the cursor are chosen by the new one",
				"notifier", n.Name(), "cursor", old.Cursor, "old", fmt.Sprintf("%x", old.Hash), "new", fmt.Sprintf("%x", n.FilterHash()))
		}
		t.Ops = append(t.Ops, fsm.Op{Type: fsm.OpRegisterNotifier, Name: n.Name(), Value: n.FilterHash()})
	}
	d.reportMissing(known)
	if len(t.Ops) == 0 {
		return known, cluster, nil
	}
	if _, err := d.propose(ctx, term, t); err != nil {
		return nil, "", err
	}
	return d.registered(term)
}

func (d *Dispatcher) registered(term uint64) (known map[string]fsm.Notifier, cluster string, err error) {
	v, err := d.view(term)
	if err != nil {
		return nil, "", err
	}
	defer v.Close()
	list, err := v.Notifiers()
	known = make(map[string]fsm.Notifier, len(list))
	for _, n := range list {
		known[n.Name] = n
	}
	return known, v.ClusterID(), err
}

// reportMissing logs which registered notifiers this leader is not configured with. While it
// leads, nothing is delivered to them, and the events that they still need are kept up to the
// hard cap.
func (d *Dispatcher) reportMissing(known map[string]fsm.Notifier) {
	var missing []fsm.Notifier
	var names []string
	for name, n := range known {
		if !d.declares(name) && !slices.ContainsFunc(d.o.Notifiers, func(c plugins.Notifier) bool { return c.Name() == name }) {
			missing = append(missing, n)
			names = append(names, name)
		}
	}
	slices.SortFunc(missing, func(a, b fsm.Notifier) int { return strings.Compare(a.Name, b.Name) })
	slices.Sort(names)
	d.missing.Store(&missing)
	if len(names) == 0 {
		return
	}
	list := strings.Join(names, " ")
	d.log.Error("registered notifiers are not configured on this leader; nothing is delivered to them", "notifiers", list)
	if d.o.HandOver == nil || d.handed == list {
		return
	}
	d.handed = list
	if err := d.o.HandOver("notifiers not configured here: " + list); err != nil {
		d.log.Warn("leadership could not be handed over", "error", err)
	}
}

// propose logs a transaction of the dispatcher within proposeTimeout, and only in this term,
// because a proposal from an earlier term would be out of date.
func (d *Dispatcher) propose(ctx context.Context, term uint64, t fsm.Txn) (fsm.Result, error) {
	if now, _, ok := d.o.Leader.Leading(); !ok || now != term || ctx.Err() != nil {
		return fsm.Result{}, fmt.Errorf("%w: in term %d", fsm.ErrNotLeader, term)
	}
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	return d.o.Leader.Propose(ctx, t)
}
