package live

import (
	"math/rand/v2"
	"time"

	"quinto/plugins/kit/fairqueue"
)

// After a restart all clients come at once. If all their lists were half open, none would find its
// rows in the caches, and the collector would scan thousands of deep stacks. So only maxOpening
// are admitted at a time.
//
// A client can stall its list, so an overdue one makes room for the next. But if the node itself is
// slow, all lists are overdue, and more of them would make it slower still. So each maxOpening
// sockets with an overdue list add another minOpeningTime, until lists come in as fast as they
// become live. These times are means: with jitter, nobody can hold all turns for the whole time.
const (
	maxOpening     = 256
	minOpeningTime = 500 * time.Millisecond
	maxOpeningTime = 5 * time.Second
)

// admit waits until the client may open a list. Call done once, when it is live or has ended.
func (m *Mux) admit() (done func()) {
	h := m.carrier.hub
	turn, err := h.openings.Enter(h.base, fairqueue.By(m.address, m.authorization))
	if err != nil { // the hub is closing, which the next step says
		return func() {}
	}
	mean := minOpeningTime + minOpeningTime*time.Duration(h.overdue.Load())/maxOpening
	late := time.AfterFunc(rand.N(2*min(mean, maxOpeningTime)), func() {
		if m.overdue.Add(1) == 1 {
			h.overdue.Add(1)
		}
		turn.Leave()
	})
	return func() {
		if late.Stop() {
			turn.Leave()
		} else if m.overdue.Add(-1) == 0 {
			h.overdue.Add(-1)
		}
	}
}
