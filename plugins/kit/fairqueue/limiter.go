package fairqueue

import (
	"math"
	"sync"
	"time"
)

// Limiter has a number of slots of one kind that are used for a long time: connections, streams,
// the memory of bodies. Nobody may hold more than what is still free, so somebody who is alone
// gets half. But those who come first cannot shut out others: if not enough is free, the one
// who holds most loses the use that has been idle for longest to somebody who holds less. As
// everywhere in this package, the address counts first, and then the user. Several goroutines
// may call the methods at once.
type Limiter struct {
	limit string
	renew time.Duration

	mu      sync.Mutex
	most    int
	ceiling int // see Cap
	taken   int
	sites   map[Client]*site
	refused uint64
}

// begun is when this process started; see Nanos.
var begun = time.Now()

// Nanos returns the time in nanoseconds since 1970, from a clock that never jumps. Use.Idle
// needs it. It costs half as much as time.Now, and each request needs it many times.
func Nanos() int64 { return begun.UnixNano() + int64(time.Since(begun)) }

// Use is what somebody does with some slots.
type Use interface {
	// Idle returns since when the use has done nothing for its client, as a time of Nanos. 0
	// means that it must not be ended now.
	Idle() int64
	// End ends the use, to give its slots to others. It returns false if the use has just
	// begun to do something; Idle then says so. It must neither wait nor call this package.
	End() bool
}

// Reservation has the slots that one use holds. Only the owner of the use calls its methods.
type Reservation struct {
	of    *Limiter
	site  *site
	owner *owner
	use   Use
	n     int // number of slots, under the lock of of; 0: given back or taken away
}

// site is everything that one address holds. A user without an address is a site too.
type site struct {
	key    Client
	held   int
	owners map[Client]*owner
}

type owner struct {
	who  Client
	held int
	uses map[*Reservation]struct{} // that were not freed, including those that were taken away
}

// NewLimiter returns a Limiter with most slots. limit names them in answers and metrics: it is
// the name of the setting, if there is one. If renew is not 0, a user who already holds too
// much loses an own use that has been idle for that long, instead of being refused.
func NewLimiter(limit string, most int, renew time.Duration) *Limiter {
	return &Limiter{limit: limit, most: most, ceiling: math.MaxInt, renew: renew, sites: map[Client]*site{}}
}

// Take takes n slots for a use, n > 0, or returns nil if there is no room. For the zero Client,
// only what is free counts, not a share. The caller must Free the Reservation.
func (p *Limiter) Take(who Client, n int, use Use) *Reservation {
	p.mu.Lock()
	defer p.mu.Unlock()
	pl := &Reservation{of: p, use: use}
	if p.assign(pl, who); !p.add(pl, n) {
		p.forget(pl)
		return nil
	}
	return pl
}

// assign gives a Reservation without slots to its owner. The caller holds the lock.
func (p *Limiter) assign(pl *Reservation, who Client) {
	key := Client{address: who.address}
	if who.address == 0 {
		key = who
	}
	s := p.sites[key]
	if s == nil {
		s = &site{key: key, owners: map[Client]*owner{}}
		p.sites[key] = s
	}
	o := s.owners[who]
	if o == nil {
		o = &owner{who: who, uses: map[*Reservation]struct{}{}}
		s.owners[who] = o
	}
	pl.site, pl.owner, o.uses[pl] = s, o, struct{}{}
}

// Move lets the slots count for who from now on, because the client has said who he is.
func (pl *Reservation) Move(who Client) {
	p := pl.of
	p.mu.Lock()
	defer p.mu.Unlock()
	if n := pl.n; n > 0 {
		p.leave(pl)
		p.forget(pl)
		p.assign(pl, who)
		p.count(pl, n)
	}
}

// More takes n more slots for the same use, and reports whether there was room.
func (pl *Reservation) More(n int) bool {
	pl.of.mu.Lock()
	defer pl.of.mu.Unlock()
	return pl.n > 0 && pl.of.add(pl, n)
}

// Less gives back n of the slots, but not all of them.
func (pl *Reservation) Less(n int) {
	pl.of.mu.Lock()
	defer pl.of.mu.Unlock()
	if n >= pl.n { // others already have them
		return
	}
	pl.of.count(pl, -n)
}

// Free gives back all slots of the use. A second Free does nothing.
func (pl *Reservation) Free() {
	pl.of.mu.Lock()
	defer pl.of.mu.Unlock()
	pl.of.leave(pl)
	pl.of.forget(pl)
}

// EndIdle ends the use that has been idle for longest, whoever has it, if that is at least as long
// as NewLimiter's renew. It reports whether it has ended one. It is for uses that are only a cache.
func (p *Limiter) EndIdle() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	var idlest *Reservation
	since := Nanos() - int64(p.renew)
	for _, s := range p.sites {
		for _, o := range s.owners {
			if found, at := o.idlest(nil, since); found != nil {
				idlest, since = found, at
			}
		}
	}
	if idlest == nil || !idlest.use.End() {
		return false
	}
	p.leave(idlest)
	return true
}

// Resize changes the number of slots. Uses beyond it stay until others need their slots.
func (p *Limiter) Resize(most int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.most = most
}

// Cap says how many of the slots the system has room for. Unlike with Resize, shares do not shrink.
func (p *Limiter) Cap(room int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ceiling = room
}

// Size returns the number of slots that can be taken.
func (p *Limiter) Size() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return min(p.most, p.ceiling)
}

// Limit returns the name of the limit.
func (p *Limiter) Limit() string { return p.limit }

// Counts returns how many slots are taken, and how many uses were refused or ended for others
// since the start.
func (p *Limiter) Counts() (taken int, refused uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.taken, p.refused
}

// add makes room for n more slots for pl, and takes them. The caller holds the lock.
func (p *Limiter) add(pl *Reservation, n int) bool {
	for !p.fits(pl, n) {
		idlest := p.idlest(pl, n)
		if idlest == nil {
			p.refused++
			return false
		}
		if idlest.use.End() {
			p.refused++
			p.leave(idlest)
		}
	}
	p.count(pl, n)
	return true
}

// count gives pl n more slots. The caller holds the lock.
func (p *Limiter) count(pl *Reservation, n int) {
	p.taken += n
	pl.n += n
	pl.site.held += n
	pl.owner.held += n
}

// fits reports whether n slots are free and the owner of pl may have them: because the owner
// then holds no more than what was free, or because others hold more.
func (p *Limiter) fits(pl *Reservation, n int) bool {
	free := p.most - p.taken
	return n <= min(free, p.ceiling-p.taken) && (pl.owner.who == Client{} || pl.owner.held+2*n-1 <= free || p.richer(pl, n) != nil)
}

// richer returns the owner who holds most at the site that holds most, if that site would still
// hold at least as much as the site of pl after giving it n slots. If there is none, it looks
// at the other owners at pl's own site in the same way. It returns nil if there is nobody.
func (p *Limiter) richer(pl *Reservation, n int) *owner {
	var first *site
	for _, s := range p.sites {
		if s != pl.site && s.held-n >= pl.site.held+n && (first == nil || s.held > first.held) {
			first = s
		}
	}
	least := 0
	if first == nil {
		first, least = pl.site, pl.owner.held+2*n
	}
	var most *owner
	for _, o := range first.owners {
		if o != pl.owner && o.held >= least && (most == nil || o.held > most.held) {
			most = o
		}
	}
	return most
}

// idlest returns the use that must end to free slots for pl, or nil if there is none.
func (p *Limiter) idlest(pl *Reservation, n int) *Reservation {
	from, since := p.richer(pl, n), int64(math.MaxInt64)
	if from == nil {
		if p.renew == 0 {
			return nil
		}
		from, since = pl.owner, Nanos()-int64(p.renew)
	}
	idlest, _ := from.idlest(pl, since)
	return idlest
}

// idlest returns the use of o that has been idle for longest, and since when. It returns nil if
// none has been idle from before since.
func (o *owner) idlest(except *Reservation, since int64) (*Reservation, int64) {
	var idlest *Reservation
	for other := range o.uses {
		if other == except || other.n == 0 {
			continue
		}
		if at := other.use.Idle(); at > 0 && at < since {
			idlest, since = other, at
		}
	}
	return idlest, since
}

// leave frees the slots of pl. The caller holds the lock.
func (p *Limiter) leave(pl *Reservation) { p.count(pl, -pl.n) }

// forget removes pl, and then its owner and its site if they have no other uses.
func (p *Limiter) forget(pl *Reservation) {
	delete(pl.owner.uses, pl)
	if len(pl.owner.uses) > 0 || pl.site.owners[pl.owner.who] != pl.owner {
		return
	}
	delete(pl.site.owners, pl.owner.who)
	if len(pl.site.owners) == 0 {
		delete(p.sites, pl.site.key)
	}
}
