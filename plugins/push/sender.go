package push

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"quinto/fsm"
	"quinto/plugins/kit/fairqueue"
)

const (
	maxRequests = 256                    // to push services at a time; each user has one at most
	userPause   = 50 * time.Millisecond  // between two messages to one user
	roundPause  = 250 * time.Millisecond // between two looks at the news of a collection
	firstRetry  = 500 * time.Millisecond // then each pause is doubled
	lastRetry   = time.Hour
	maxOnly     = 1000 // devices that a notice names; with more, a new leader serves all again
)

// sender takes news to devices while this node leads. It has a goroutine for each collection with
// news, which makes a task for each device, and one for each user with tasks that are due. All of it
// may be lost: the news stay in the state until no task is left.
type sender struct {
	*Push
	ctx      context.Context
	wg       sync.WaitGroup
	requests *fairqueue.Queue

	mu       sync.Mutex          // also guards all rounds and tasks
	rounds   map[fsm.Path]*round // by the path of their news
	due      map[string][]*task  // by user
	refusals map[device]int      // in a row
	warned   time.Time
}

// round is the work on the news of one collection.
type round struct {
	at      fsm.Path
	changed chan struct{} // holds one value: the news or the tasks have changed
	news    *news         // for which tasks were made; it is replaced, and never changed
	tasks   map[device]*task
	served  map[device]fsm.Revision
}

// task says that a device needs a notice. It gets the one that is the latest when it is its turn.
type task struct {
	round    *round
	device   device
	failures int
	retry    *time.Timer
}

// Lead implements plugins.LeaderTask.
func (p *Push) Lead(ctx context.Context) {
	s := &sender{Push: p, ctx: ctx, requests: fairqueue.New(maxRequests), rounds: map[fsm.Path]*round{}, due: map[string][]*task{}, refusals: map[device]int{}}
	p.sending.Store(s)
	defer p.sending.Store(nil)
	for s.resume() != nil && s.pause(roundPause) {
	}
	for s.sweep(); s.pause(sweepEvery); {
		s.sweep()
	}
	s.mu.Lock() // after this, no goroutine begins
	for _, r := range s.rounds {
		for _, t := range r.tasks {
			if t.retry != nil {
				t.retry.Stop()
			}
		}
	}
	s.mu.Unlock()
	s.wg.Wait()
}

// pause waits, and reports whether this node still leads.
func (s *sender) pause(d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-s.ctx.Done():
	}
	return s.ctx.Err() == nil
}

// resume goes on with the news that earlier leaders have left.
func (s *sender) resume() error {
	return s.host.Read(func(v *fsm.View) error {
		all, err := paths(v, allNews.List())
		for _, at := range all {
			s.wake(at)
		}
		return err
	})
}

// wake says that there may be news at a path.
func (s *sender) wake(at fsm.Path) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return
	}
	if s.rounds[at] == nil {
		r := &round{at: at, changed: make(chan struct{}, 1), tasks: map[device]*task{}, served: map[device]fsm.Revision{}}
		s.rounds[at] = r
		s.wg.Go(func() { s.follow(r) })
	}
	s.rounds[at].signal()
}

func (r *round) signal() {
	select {
	case r.changed <- struct{}{}:
	default:
	}
}

// follow does a round until nothing is left of it.
func (s *sender) follow(r *round) {
	for over := false; !over; {
		select {
		case <-r.changed:
		case <-s.ctx.Done():
			return
		}
		err := s.compute(s.ctx, string(r.at), func(v *fsm.View) error { return s.assign(v, r) })
		if err == nil {
			err = s.record(r)
		}
		if err != nil {
			s.log.Debug("push: the news of a collection have to wait", "error", err)
			r.signal()
		}
		s.pause(roundPause)
		s.mu.Lock()
		if over = len(r.tasks) == 0 && len(r.changed) == 0; over {
			delete(s.rounds, r.at)
		}
		s.mu.Unlock()
	}
}

// assign makes the tasks for news that it has not seen yet.
func (s *sender) assign(v *fsm.View, r *round) error {
	n, _, err := allNews.Get(v, r.at)
	if err != nil || n.latest() <= r.news.latest() { // only this goroutine replaces r.news
		return err
	}
	members, err := paths(v, audience(n.Notices[0].Record.Parent()))
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	served := r.served // devices that have left are forgotten
	r.news, r.served = &n, map[device]fsm.Revision{}
	for _, member := range members {
		d := device(member.ID())
		r.served[d] = served[d]
		if d.valid() && r.tasks[d] == nil && r.owes(d) != nil {
			r.tasks[d] = &task{round: r, device: d}
			s.enqueue(r.tasks[d])
		}
	}
	return nil
}

// owes returns the notice that a device has not had, or nil. The caller holds the lock.
func (r *round) owes(d device) *notice {
	if one := r.news.to(d); one != nil && one.Revision > r.served[d] {
		return one
	}
	return nil
}

// record logs who is left, once each device has had an attempt. So a new leader does not serve
// everybody again because one device is away.
func (s *sender) record(r *round) error {
	s.mu.Lock()
	var left []device
	tried := len(r.tasks) <= maxOnly
	if tried {
		left = slices.Sorted(maps.Keys(r.tasks))
		tried = !slices.ContainsFunc(left, func(d device) bool { return r.tasks[d].failures == 0 })
	}
	s.mu.Unlock()
	if !tried {
		return nil
	}
	return s.host.Write(s.ctx, func(v *fsm.View) ([]fsm.Op, error) {
		n, found, err := allNews.Get(v, r.at)
		switch {
		case !found || n.latest() > r.news.latest(): // whoever wrote later news signals it
			return nil, err
		case len(left) == 0:
			return []fsm.Op{allNews.Delete(r.at)}, nil
		case n.latest() == 0 || slices.Equal(n.Notices[0].Only, left):
			return nil, nil
		}
		for i := range n.Notices {
			n.Notices[i].Only = left
		}
		op, err := allNews.Put(r.at, n)
		return []fsm.Op{op}, err
	})
}

// enqueue puts a task behind the others of its user. The caller holds the lock.
func (s *sender) enqueue(t *task) {
	if s.ctx.Err() != nil {
		return
	}
	user := t.device.user()
	queue, working := s.due[user]
	if s.due[user] = append(queue, t); !working {
		s.wg.Go(func() { s.serve(user) })
	}
}

// serve does the tasks of a user, one after the other.
func (s *sender) serve(user string) {
	for leads := true; leads; leads = s.pause(userPause) {
		t, one := s.next(user)
		if t == nil {
			return
		}
		var again *retry
		if one != nil {
			again = s.attempt(t.device, one)
		}
		s.settle(t, one, again)
	}
}

// next takes the first task of a user, and returns it with its notice. Without one, the user's
// goroutine has to end.
func (s *sender) next(user string) (*task, *notice) {
	s.mu.Lock()
	defer s.mu.Unlock()
	queue := s.due[user]
	if len(queue) == 0 {
		delete(s.due, user)
		return nil, nil
	}
	t := queue[0]
	s.due[user] = queue[1:]
	return t, t.round.owes(t.device)
}

// settle ends a task after an attempt, or lets it come again.
func (s *sender) settle(t *task, one *notice, again *retry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := t.round
	if s.ctx.Err() != nil {
		return
	}
	r.signal()
	if again != nil {
		pause := firstRetry << min(t.failures, 16)
		t.failures++
		t.retry = time.AfterFunc(min(max(pause+rand.N(pause/4), again.after), lastRetry), func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.enqueue(t)
		})
		return
	}
	if t.failures = 0; one != nil {
		r.served[t.device] = one.Revision
	}
	if r.owes(t.device) != nil { // there have been news meanwhile
		s.enqueue(t)
	} else {
		delete(r.tasks, t.device)
	}
}
