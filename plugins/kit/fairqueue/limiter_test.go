package fairqueue

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

// use is a Use for tests.
type use struct {
	idle  int64
	ended bool
	slot  *Reservation
}

func (u *use) Idle() int64 { return u.idle }

func (u *use) End() bool {
	u.ended = true
	return true
}

// take takes single slots until there are no more, and returns the uses.
func take(p *Limiter, address, user string) (all []*use) {
	for i := range 1000 {
		u := &use{idle: int64(i + 1)}
		if u.slot = p.Take(By(address, user), 1, u); u.slot == nil {
			break
		}
		all = append(all, u)
	}
	return all
}

func left(all []*use) (n int) {
	for _, u := range all {
		if !u.ended {
			n++
		}
	}
	return n
}

func TestSomebodyAloneGetsHalfOfTheSlots(t *testing.T) {
	p := NewLimiter("test", 100, 0)
	first := take(p, "192.0.2.1", "")
	if len(first) != 50 {
		t.Errorf("%d of 100", len(first))
	}
	if taken, refused := p.Counts(); taken != 50 || refused != 1 {
		t.Errorf("%d taken, %d refused", taken, refused)
	}
	for _, u := range first {
		u.slot.Free()
		u.slot.Free()
	}
	if taken, _ := p.Counts(); taken != 0 || len(p.sites) != 0 {
		t.Errorf("%d taken, %d names", taken, len(p.sites))
	}
	if n := len(take(p, "127.0.0.1", "")); n != 100 {
		t.Errorf("nobody in particular gets %d", n)
	}
}

// However many came first, a newcomer gets as much as each of them keeps.
func TestNewcomerGetsSlots(t *testing.T) {
	p := NewLimiter("test", 210, 0)
	var flood []*use
	for i := range 20 {
		flood = append(flood, take(p, fmt.Sprint("192.0.2.", i), "")...)
	}
	another := take(p, "198.51.100.1", "")
	if len(another) < 9 || left(another) != len(another) {
		t.Errorf("the newcomer gets %d, and keeps %d", len(another), left(another))
	}
	if n := left(flood); n+len(another) > 210 {
		t.Errorf("%d slots in use", n+len(another))
	}
}

// Many users at one address share what one address gets, and divide it among themselves.
func TestSlotsGoToAddressesThenToUsers(t *testing.T) {
	p := NewLimiter("test", 100, 0)
	var flood []*use
	for i := range 40 {
		flood = append(flood, take(p, "192.0.2.1", fmt.Sprint("user", i))...)
	}
	if n := left(flood); n < 99 {
		t.Errorf("users behind one address leave %d slots empty", 100-n)
	}
	if n := left(take(p, "198.51.100.1", "")); n < 49 {
		t.Errorf("another address gets %d", n)
	}
	if n := left(take(p, "192.0.2.1", "colleague")); n == 0 {
		t.Error("a colleague gets nothing")
	}
	if n := left(take(p, "", "somebody here")); n < 30 {
		t.Errorf("a user of this machine gets %d", n)
	}
}

func TestTheIdlestUseEnds(t *testing.T) {
	p := NewLimiter("test", 4, time.Second)
	who := By("192.0.2.1", "")
	busy, idle, newer := &use{}, &use{idle: 5}, &use{idle: 7}
	p.Take(who, 1, busy)
	p.Take(who, 1, idle)
	if p.Take(who, 1, newer) == nil || !idle.ended || busy.ended {
		t.Errorf("the idle one ended: %v, the busy one: %v", idle.ended, busy.ended)
	}
	newer.idle = 0
	if p.Take(who, 1, &use{}) != nil || newer.ended {
		t.Error("a busy use was ended")
	}
}

func TestMoreSlotsForOneUse(t *testing.T) {
	p := NewLimiter("test", 10, 0)
	a, b := &use{idle: 1}, &use{idle: 1}
	first := p.Take(By("192.0.2.1", ""), 1, a)
	if !first.More(4) || first.More(1) || first.More(9) {
		t.Error("somebody who is alone gets half")
	}
	if who := By("192.0.2.2", ""); p.Take(who, 4, b) != nil || p.Take(who, 3, b) == nil || a.ended {
		t.Error("the second gets what the first leaves")
	}
	if p.Take(By("192.0.2.3", ""), 2, &use{}) == nil || a.ended || b.ended {
		t.Error("somebody who holds less than others gets what is free")
	}
	if p.Take(By("192.0.2.4", ""), 1, &use{}) == nil || !a.ended || b.ended {
		t.Error("the one who holds most makes room")
	}
	if first.More(1) {
		t.Error("a use that was ended gets more")
	}
}

// Whatever is taken, ended and freed, the counts are right.
func TestSumsOfSlots(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 50 {
		p := NewLimiter("test", 1+r.IntN(40), time.Duration(r.IntN(2)))
		var all []*use
		for range 400 {
			if u := (&use{idle: r.Int64N(4)}); r.IntN(3) > 0 {
				if u.slot = p.Take(By(fmt.Sprint("192.0.2.", r.IntN(3)), fmt.Sprint(r.IntN(3))), 1+r.IntN(3), u); u.slot != nil {
					all = append(all, u)
				}
			} else if len(all) > 0 {
				i := r.IntN(len(all))
				if r.IntN(2) == 0 {
					all[i].slot.More(1 + r.IntN(3))
				} else {
					all[i].slot.Free()
					all = append(all[:i], all[i+1:]...)
				}
			}
			held := 0
			for _, u := range all {
				if held += u.slot.n; u.ended && u.slot.n > 0 {
					t.Fatal("a use has ended and still holds slots")
				}
			}
			if held != p.taken || held > p.most {
				t.Fatalf("%d slots held, %d counted, of %d", held, p.taken, p.most)
			}
		}
		for _, u := range all {
			u.slot.Free()
		}
		if p.taken != 0 || len(p.sites) != 0 {
			t.Fatalf("%d slots and %d names are left", p.taken, len(p.sites))
		}
	}
}

// A compressed body needs less than what was held for it.
func TestLess(t *testing.T) {
	p := NewLimiter("bytes", 100, 0)
	who := By("", "a")
	pl := p.Take(who, 40, &use{})
	pl.Less(30)
	pl.Less(10) // does not give back all of them
	if taken, _ := p.Counts(); taken != 10 {
		t.Errorf("%d are taken", taken)
	}
	pl.Free()
	pl.Less(5)
	if taken, _ := p.Counts(); taken != 0 {
		t.Errorf("%d are taken at the end", taken)
	}
}
