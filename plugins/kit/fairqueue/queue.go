// Package fairqueue divides something scarce, above all the processors, between those who ask for
// it. Only a few have a slot at the same time. Of those who wait, the one who has used least
// lately goes first. The address counts first, and then the user, so many logins from one
// address get no more than one. Nobody is refused, and there is no fixed rate: an idle machine
// serves everybody. Its API is stable.
package fairqueue

import (
	"container/heap"
	"container/list"
	"math"
	"runtime"
	"sync"
	"time"
)

const (
	// MaxNames bounds the users that one Queue remembers. If all of them are waiting, further
	// users count as one user.
	MaxNames = 10_000
	// Slice is how long a turn lasts before others may go first.
	Slice = 5 * time.Millisecond
	// halfLife is the time after which earlier use counts only half.
	halfLife = time.Second
	// oldestEvery: one in so many slots goes to whoever has waited longest, however much they
	// have used. Otherwise somebody who invents a new name for each request would always go
	// first.
	oldestEvery = 4
	// sample is how many users are checked to find one that can be forgotten.
	sample = 8
	// maxUnit is where the unit starts again at 1, far below the limit of a float64.
	maxUnit = 1e100
)

// Queue has a number of slots, and those who wait for them. Several goroutines may use it at
// once.
type Queue struct {
	long *Queue // for turns that last longer than a Slice; nil: they stay here
	now  func() time.Time

	mu        sync.Mutex
	free      int       // above 0 only if nobody is waiting
	all       list.List // of *waiter, the oldest first
	root      flow      // parent of the addresses
	addresses map[uint64]*flow
	users     map[Client]*flow
	given     uint // slots given to somebody who was waiting
	order     uint64
	// unit is what a second of use counts. It doubles in each halfLife, so earlier use counts
	// half without being changed.
	unit float64
	aged time.Time // when unit was doubled
}

// New returns a Queue with this many slots.
func New(slots int) *Queue { return &Queue{free: slots, now: time.Now, unit: 1} }

// SlotsPerProcessor is how many short turns share a processor, because some wait for the disk.
const SlotsPerProcessor = 2

// Processors returns how many processors the program can use at once. Size work by this number:
// GOMAXPROCS can be higher in a node (docs/adr/0052).
func Processors() int { return min(runtime.GOMAXPROCS(0), runtime.NumCPU()) }

// ForProcessors returns a Queue for work that computes. There are two slots for each processor.
// Work that takes longer than a Slice gets half as many slots as there are processors, at
// least one, so that the others stay free for short work.
func ForProcessors() *Queue {
	s := New(SlotsPerProcessor * Processors())
	s.long = New(max(1, Processors()/2))
	return s
}

// flow is an address or one of its users.
type flow struct {
	parent  *flow     // a user's address, or the root for an address
	used    float64   // in units of its time
	order   uint64    // among those with equal use, the lowest goes first
	at      int       // index in parent.waiting; -1: it is not waiting
	waiting flows     // flows below that are waiting
	turns   list.List // of a user: of *waiter, the oldest first
	users   int       // of an address: number of its users
}

// waits reports whether p, or anybody below it, is waiting.
func (p *flow) waits() bool { return p.turns.Len() > 0 || len(p.waiting) > 0 }

// flows is a heap of those who are waiting. The one who has used least comes first.
type flows []*flow

func (h flows) Len() int { return len(h) }
func (h flows) Less(i, j int) bool {
	return h[i].used < h[j].used || h[i].used == h[j].used && h[i].order < h[j].order
}
func (h flows) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].at, h[j].at = i, j
}

// Push implements heap.Interface.
func (h *flows) Push(x any) {
	p := x.(*flow)
	p.at = len(*h)
	*h = append(*h, p)
}

// Pop implements heap.Interface.
func (h *flows) Pop() any {
	last := len(*h) - 1
	p := (*h)[last]
	(*h)[last], p.at = nil, -1
	*h = (*h)[:last]
	return p
}

// waiter is one turn that waits for a slot.
type waiter struct {
	user     *flow
	own, all *list.Element // in user.turns and Queue.all
	ready    chan struct{} // closed when it has a slot
}

// Waiting returns how many wait for a slot, including long turns.
func (s *Queue) Waiting() int {
	s.mu.Lock()
	n := s.all.Len()
	s.mu.Unlock()
	if s.long != nil {
		n += s.long.Waiting()
	}
	return n
}

// Charge adds a cost to what who has used, such as the work that a change makes for all nodes.
func (s *Queue) Charge(who Client, cost time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.charge(s.user(who), cost)
}

func (s *Queue) charge(u *flow, cost time.Duration) {
	s.age()
	for p := u; p.parent != nil; p = p.parent {
		p.used += cost.Seconds() * s.unit
		if p.at >= 0 {
			heap.Fix(&p.parent.waiting, p.at)
		}
	}
}

// age makes earlier use count less. The order of those who wait does not change.
func (s *Queue) age() {
	n := int(s.now().Sub(s.aged) / halfLife)
	if n <= 0 {
		return
	}
	s.aged = s.now()
	s.unit = math.Ldexp(s.unit, min(n, 64)) // after a minute nothing is left anyway
	if s.unit < maxUnit {
		return
	}
	for _, p := range s.addresses {
		p.used /= s.unit
	}
	for _, p := range s.users {
		p.used /= s.unit
	}
	s.unit = 1
}

// user returns the flow for who. It makes one if there is none.
func (s *Queue) user(who Client) *flow {
	u := s.users[who]
	if u == nil && len(s.users) >= MaxNames && !s.forget() {
		who = Client{}
		u = s.users[who]
	}
	if u != nil {
		return u
	}
	if s.users == nil {
		s.users, s.addresses = map[Client]*flow{}, map[uint64]*flow{}
	}
	a := s.addresses[who.site()]
	if a == nil {
		a = &flow{parent: &s.root, at: -1}
		s.addresses[who.site()] = a
	}
	a.users++
	u = &flow{parent: a, at: -1}
	s.users[who] = u
	return u
}

// forget makes room for a new name. Of a few users that are not waiting, it removes the one who
// has used least, who loses nothing by that. It returns false if there is none.
func (s *Queue) forget() bool {
	var least Client
	var found *flow
	seen := 0
	for who, u := range s.users {
		if u.at < 0 && (found == nil || u.used < found.used) {
			least, found = who, u
		}
		if seen++; seen == sample {
			break
		}
	}
	if found == nil {
		return false
	}
	delete(s.users, least)
	if found.parent.users--; found.parent.users == 0 {
		delete(s.addresses, least.site())
	}
	return true
}

// wait puts a turn of who at the end of the queue.
func (s *Queue) wait(who Client) *waiter {
	u := s.user(who)
	w := &waiter{user: u, ready: make(chan struct{})}
	w.own, w.all = u.turns.PushBack(w), s.all.PushBack(w)
	for p := u; p.parent != nil && p.at < 0; p = p.parent {
		s.order++
		p.order = s.order
		heap.Push(&p.parent.waiting, p)
	}
	return w
}

// take removes w from the queue. It returns false if w already has its slot. The user of w
// then comes after others who have used as much.
func (s *Queue) take(w *waiter) bool {
	if w.own == nil {
		return false
	}
	w.user.turns.Remove(w.own)
	s.all.Remove(w.all)
	w.own = nil
	for p := w.user; p.parent != nil; p = p.parent {
		if !p.waits() {
			heap.Remove(&p.parent.waiting, p.at)
			continue
		}
		s.order++
		p.order = s.order
		heap.Fix(&p.parent.waiting, p.at)
	}
	return true
}

// pass gives a free slot to the next one.
func (s *Queue) pass() {
	if s.all.Len() == 0 {
		s.free++
		return
	}
	s.given++
	next := s.all.Front()
	if s.given%oldestEvery != 0 {
		p := &s.root
		for len(p.waiting) > 0 {
			p = p.waiting[0]
		}
		next = p.turns.Front()
	}
	w := next.Value.(*waiter)
	s.take(w)
	close(w.ready)
}
