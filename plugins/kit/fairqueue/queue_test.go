package fairqueue

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// order notes who gets a slot.
type order struct {
	mu  sync.Mutex
	all []string
}

func (o *order) add(name string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.all = append(o.all, name)
}

// first returns the first n that got a slot, or all if there are fewer.
func (o *order) first(n int) []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.all[:min(n, len(o.all))])
}

// ask waits for a slot in a new goroutine, and keeps it for a while.
func (o *order) ask(t *testing.T, s *Queue, address, user string, keep time.Duration) {
	t.Helper()
	go func() {
		turn, err := s.Enter(context.Background(), By(address, user))
		if err != nil {
			t.Error(err)
			return
		}
		o.add(user)
		time.Sleep(keep)
		turn.Leave()
	}()
	synctest.Wait() // so that they ask in the order of the calls
}

func TestWhoeverUsedLeastGoesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, o := New(1), &order{}
		for range 6 {
			o.ask(t, s, "192.0.2.1", "flooder", 10*time.Millisecond)
		}
		time.Sleep(15 * time.Millisecond) // the flooder has had one turn, and is in the second
		o.ask(t, s, "192.0.2.2", "guest", time.Millisecond)
		time.Sleep(time.Second)
		if got := strings.Join(o.first(4), " "); got != "flooder flooder guest flooder" {
			t.Errorf("order: %s", got)
		}
	})
}

func TestManyLoginsOfOneAddressCountAsOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, o := New(1), &order{}
		for round := range 10 {
			for login := range 10 {
				o.ask(t, s, "192.0.2.1", fmt.Sprint("login", login, "of", round), 10*time.Millisecond)
			}
		}
		for range 10 {
			o.ask(t, s, "192.0.2.2", "guest", 10*time.Millisecond)
		}
		time.Sleep(300 * time.Millisecond) // about thirty turns
		guest, served := 0, o.first(1000)
		for _, name := range served {
			if name == "guest" {
				guest++
			}
		}
		if guest != 10 {
			t.Errorf("%d of 10 turns of the guest in the first %d", guest, len(served))
		}
		time.Sleep(time.Minute)
	})
}

// Somebody who invents a new name for each request has never used anything.
func TestNewNamesStarveNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, o := New(1), &order{}
		s.Charge(By("", "regular"), time.Hour)
		for i := range 10 {
			o.ask(t, s, "", fmt.Sprint("first", i), 10*time.Millisecond)
		}
		o.ask(t, s, "", "regular", 10*time.Millisecond)
		for i := range 100 {
			o.ask(t, s, "", fmt.Sprint("new", i), 10*time.Millisecond)
			time.Sleep(10 * time.Millisecond)
		}
		if !slices.Contains(o.first(oldestEvery*12), "regular") {
			t.Errorf("an old user waits behind all new names: %v", o.first(1000))
		}
		time.Sleep(time.Minute)
	})
}

func TestEarlierUseIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, o := New(1), &order{}
		s.Charge(By("", "yesterday"), 100*time.Millisecond)
		time.Sleep(200 * halfLife) // long enough for the unit to start again
		s.Charge(By("", "today"), time.Millisecond)
		time.Sleep(200 * halfLife)
		s.Charge(By("", "now"), time.Millisecond)
		for _, name := range []string{"holder", "now", "today", "yesterday"} {
			o.ask(t, s, "", name, 10*time.Millisecond)
		}
		time.Sleep(time.Second)
		if got := strings.Join(o.first(1000), " "); got != "holder yesterday today now" {
			t.Errorf("order: %s", got)
		}
	})
}

func TestLongTurnsLeaveSlotsForShortOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(2)
		s.long = New(1)
		done := make(chan struct{})
		var wg sync.WaitGroup
		var computing, most atomic.Int32
		for range 5 {
			wg.Go(func() {
				turn, err := s.Enter(t.Context(), By("", "long"))
				if err != nil {
					t.Error(err)
					return
				}
				defer turn.Leave()
				time.Sleep(Slice)
				for {
					if err := turn.Yield(t.Context()); err != nil {
						t.Error(err)
						return
					}
					most.Store(max(most.Load(), computing.Add(1)))
					time.Sleep(time.Millisecond)
					computing.Add(-1)
					select {
					case <-done:
						return
					default:
					}
				}
			})
		}
		time.Sleep(time.Second) // by now, all of them are long ones
		begun := time.Now()
		turn, err := s.Enter(t.Context(), By("", "short"))
		if err != nil || time.Since(begun) > 0 {
			t.Errorf("a short turn waited for %v: %v", time.Since(begun), err)
		}
		turn.Leave()
		close(done)
		wg.Wait()
		if most.Load() != 1 {
			t.Errorf("%d long ones at a time", most.Load())
		}
		idle(t, s, 2)
		idle(t, s.long, 1)
	})
}

// idle checks that all slots are free and nobody is waiting.
func idle(t *testing.T, s *Queue, slots int) {
	t.Helper()
	if s.free != slots || s.all.Len() > 0 || s.root.waits() {
		t.Errorf("%d of %d slots free, %d waiting", s.free, slots, s.all.Len())
	}
	for _, u := range s.users {
		if u.at >= 0 || u.waits() {
			t.Error("a user waits without a turn")
		}
	}
}

// Whoever gives up waiting, and when: no slot is lost, and none is given twice.
func TestGivingUpLosesNoSlot(t *testing.T) {
	const slots = 3
	s := New(slots)
	s.long = New(1)
	var inside atomic.Int32
	var wg sync.WaitGroup
	for worker := range 32 {
		wg.Go(func() {
			random := rand.New(rand.NewPCG(1, uint64(worker)))
			for range 500 {
				ctx, cancel := context.WithCancel(context.Background())
				if random.IntN(2) == 0 {
					go cancel()
				}
				turn, err := s.Enter(ctx, By("", fmt.Sprint(random.IntN(8))))
				if err == nil {
					if n := inside.Add(1); n > slots {
						t.Errorf("%d have one of %d slots", n, slots)
					}
					inside.Add(-1)
					turn.since = turn.since.Add(-time.Duration(random.IntN(2)) * Slice)
					_ = turn.Yield(ctx)
					turn.Leave()
					turn.Leave()
				}
				cancel()
			}
		})
	}
	wg.Wait()
	idle(t, s, slots)
	idle(t, s.long, 1)
}

func TestNamesAreBounded(t *testing.T) {
	s := New(0)
	for i := range 3 * MaxNames {
		s.Charge(By(fmt.Sprintf("10.0.%d.%d", i>>8&255, i&255), fmt.Sprint(i)), time.Millisecond)
	}
	for i := range 2 * MaxNames {
		s.wait(By("", fmt.Sprint("waits", i)))
	}
	if len(s.users) > MaxNames+1 || len(s.addresses) > MaxNames+1 {
		t.Errorf("%d users, %d addresses", len(s.users), len(s.addresses))
	}
	for range 2 * MaxNames {
		s.pass()
	}
	idle(t, s, 0)
}

func TestBy(t *testing.T) {
	one := By("192.0.2.1", "a")
	for _, c := range []struct {
		address, user string
		same          bool
	}{
		{"192.0.2.1", "a", true}, {"::ffff:192.0.2.1", "a", true}, {"192.0.2.1", "b", false}, {"192.0.2.2", "a", false}, {"", "a", false},
	} {
		if By(c.address, c.user) == one != c.same {
			t.Errorf("%+v", c)
		}
	}
	if By("2001:db8::1", "") != By("2001:db8::ffff:1", "") || By("2001:db8::1", "") == By("2001:db8:0:1::1", "") {
		t.Error("a site is 64 bits")
	}
	for _, here := range []string{"127.0.0.1", "127.8.0.1", "::1", "::ffff:127.0.0.1", "", "nonsense"} {
		if By(here, "") != (Client{}) {
			t.Errorf("%q is an address", here)
		}
	}
}

func BenchmarkFreeSlot(b *testing.B) {
	s := ForProcessors()
	for b.Loop() {
		turn, err := s.Enter(context.Background(), By("192.0.2.1", "Basic YWxpY2U6c2VjcmV0"))
		if err != nil {
			b.Fatal(err)
		}
		turn.Leave()
	}
}

func BenchmarkThousandsWait(b *testing.B) {
	s := New(0)
	for i := range 8192 {
		s.wait(By("", fmt.Sprint(i)))
	}
	for i := 0; b.Loop(); i++ {
		who := By("", fmt.Sprint(i%8192))
		s.wait(who)
		s.Charge(who, time.Microsecond)
		s.pass()
	}
}
