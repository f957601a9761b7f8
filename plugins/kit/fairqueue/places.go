package fairqueue

import (
	"math"
	"sync"
	"time"
)

// Places is a number of places of one kind that are used for a long time: connections, streams,
// the memory of bodies. Nobody may hold more than what is still free, so somebody who is alone
// gets half. But those who come first cannot shut out others: if not enough is free, the one
// who holds most loses the use that has been idle for longest to somebody who holds less. As
// everywhere in this package, the address counts first, and then the user. Several goroutines
// may call the methods at once.
type Places struct {
	limit string
	renew time.Duration

	mu      sync.Mutex
	most    int
	taken   int
	sites   map[Who]*site
	refused uint64
}

// begun is when this process started; see Nanos.
var begun = time.Now()

// Nanos returns the time in nanoseconds since 1970, from a clock that never jumps. Use.Idle
// needs it. It costs half as much as time.Now, and each request needs it many times.
func Nanos() int64 { return begun.UnixNano() + int64(time.Since(begun)) }

// Use is what somebody does with some places.
type Use interface {
	// Idle returns since when the use has done nothing for its client, as a time of Nanos. 0
	// means that it must not be ended now.
	Idle() int64
	// End ends the use, to give its places to others. It returns false if the use has just
	// begun to do something; Idle then says so. It must neither wait nor call this package.
	End() bool
}

// Place is the places that one use holds. Only the owner of the use calls its methods.
type Place struct {
	of    *Places
	site  *site
	owner *owner
	use   Use
	n     int // number of places, under the lock of of; 0: given back or taken away
}

// site is everything that one address holds. A user without an address is a site too.
type site struct {
	key    Who
	held   int
	owners map[Who]*owner
}

type owner struct {
	who  Who
	held int
	uses map[*Place]struct{} // that were not freed, including those that were taken away
}

// NewPlaces returns a Places with most places. limit names them in answers and metrics: it is
// the name of the setting, if there is one. If renew is not 0, a user who already holds too
// much loses an own use that has been idle for that long, instead of being refused.
func NewPlaces(limit string, most int, renew time.Duration) *Places {
	return &Places{limit: limit, most: most, renew: renew, sites: map[Who]*site{}}
}

// Take takes n places for a use, n > 0, or returns nil if there is no room. For the zero Who,
// only what is free counts, not a share. The caller must Free the Place.
func (p *Places) Take(who Who, n int, use Use) *Place {
	p.mu.Lock()
	defer p.mu.Unlock()
	key := Who{address: who.address}
	if who.address == 0 {
		key = who
	}
	s := p.sites[key]
	if s == nil {
		s = &site{key: key, owners: map[Who]*owner{}}
		p.sites[key] = s
	}
	o := s.owners[who]
	if o == nil {
		o = &owner{who: who, uses: map[*Place]struct{}{}}
		s.owners[who] = o
	}
	pl := &Place{of: p, site: s, owner: o, use: use}
	o.uses[pl] = struct{}{}
	if !p.add(pl, n) {
		p.forget(pl)
		return nil
	}
	return pl
}

// More takes n more places for the same use, and reports whether there was room.
func (pl *Place) More(n int) bool {
	pl.of.mu.Lock()
	defer pl.of.mu.Unlock()
	return pl.n > 0 && pl.of.add(pl, n)
}

// Less gives back n of the places, but not all of them.
func (pl *Place) Less(n int) {
	pl.of.mu.Lock()
	defer pl.of.mu.Unlock()
	if n >= pl.n { // others already have them
		return
	}
	pl.of.taken -= n
	pl.n -= n
	pl.site.held -= n
	pl.owner.held -= n
}

// Free gives back all places of the use. A second Free does nothing.
func (pl *Place) Free() {
	pl.of.mu.Lock()
	defer pl.of.mu.Unlock()
	pl.of.leave(pl)
	pl.of.forget(pl)
}

// Resize changes the number of places. Uses beyond it stay until others need their places.
func (p *Places) Resize(most int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.most = most
}

// Size returns the number of places.
func (p *Places) Size() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.most
}

// Limit returns the name of the limit.
func (p *Places) Limit() string { return p.limit }

// Counts returns how many places are taken, and how many uses were refused or ended for others
// since the start.
func (p *Places) Counts() (taken int, refused uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.taken, p.refused
}

// add makes room for n more places for pl, and takes them. The caller holds the lock.
func (p *Places) add(pl *Place, n int) bool {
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
	p.taken += n
	pl.n += n
	pl.site.held += n
	pl.owner.held += n
	return true
}

// fits reports whether n places are free and the owner of pl may have them: because the owner
// then holds no more than what was free, or because others hold more.
func (p *Places) fits(pl *Place, n int) bool {
	free := p.most - p.taken
	return n <= free && (pl.owner.who == Who{} || pl.owner.held+2*n-1 <= free || p.richer(pl, n) != nil)
}

// richer returns the owner who holds most at the site that holds most, if that site would still
// hold at least as much as the site of pl after giving it n places. If there is none, it looks
// at the other owners at pl's own site in the same way. It returns nil if there is nobody.
func (p *Places) richer(pl *Place, n int) *owner {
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

// idlest returns the use that must end to free places for pl, or nil if there is none.
func (p *Places) idlest(pl *Place, n int) *Place {
	from, since := p.richer(pl, n), int64(math.MaxInt64)
	if from == nil {
		if p.renew == 0 {
			return nil
		}
		from, since = pl.owner, Nanos()-int64(p.renew)
	}
	var idlest *Place
	for other := range from.uses {
		if other == pl || other.n == 0 {
			continue
		}
		if at := other.use.Idle(); at > 0 && at < since {
			idlest, since = other, at
		}
	}
	return idlest
}

// leave frees the places of pl. The caller holds the lock.
func (p *Places) leave(pl *Place) {
	p.taken -= pl.n
	pl.site.held -= pl.n
	pl.owner.held -= pl.n
	pl.n = 0
}

// forget removes pl, and then its owner and its site if they have no other uses.
func (p *Places) forget(pl *Place) {
	delete(pl.owner.uses, pl)
	if len(pl.owner.uses) > 0 || pl.site.owners[pl.owner.who] != pl.owner {
		return
	}
	delete(pl.site.owners, pl.owner.who)
	if len(pl.site.owners) == 0 {
		delete(p.sites, pl.site.key)
	}
}
