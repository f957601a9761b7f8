package live

import (
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"quinto/plugins/kit/fairqueue"
)

func socketOf(h *Hub, user string) *Mux { return &Mux{carrier: &Stream{hub: h}, authorization: user} }

// A node that finished fewer than 512 lists a second used to admit that many all the same, until
// tens of thousands were half open and none became live.
func TestSlowNodeAdmitsListsAtItsOwnPace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &Hub{base: t.Context(), openings: fairqueue.New(maxOpening)}
		processor := make(chan struct{}, 1)
		var halfOpen, most atomic.Int64
		var clients sync.WaitGroup
		for user := range 5000 {
			clients.Go(func() {
				defer socketOf(h, strconv.Itoa(user)).admit()()
				halfOpen.Add(1)
				processor <- struct{}{}
				time.Sleep(10 * time.Millisecond)
				most.Store(max(most.Load(), halfOpen.Add(-1)))
				<-processor
			})
		}
		clients.Wait()
		if most.Load() > 8*maxOpening || h.overdue.Load() != 0 {
			t.Errorf("%d lists were half open, and %d are still overdue", most.Load(), h.overdue.Load())
		}
	})
}

// Somebody takes all turns at the same moment, with lists that he stalls.
func TestStalledListsHardlyDelayOthers(t *testing.T) {
	for sockets, limit := range map[int]time.Duration{2: 100 * time.Millisecond, 100 * maxOpening: time.Second} {
		synctest.Test(t, func(t *testing.T) {
			h := &Hub{base: t.Context(), openings: fairqueue.New(maxOpening)}
			his := make([]*Mux, sockets)
			for i := range his {
				his[i] = socketOf(h, "mallory")
			}
			for i := range 100 * maxOpening {
				his[i%sockets].admit()
			}
			time.Sleep(2 * maxOpeningTime)
			for range maxOpening {
				his[0].admit()
			}
			begun := time.Now()
			socketOf(h, "ann").admit()()
			if waited, overdue := time.Since(begun), h.overdue.Load(); waited > limit || overdue != int64(sockets) {
				t.Errorf("%v behind %d sockets, of which %d count", waited, sockets, overdue)
			}
		})
	}
}
