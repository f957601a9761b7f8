package accounts

import (
	"context"
	"crypto/sha256"
	"sync"
	"time"

	"quinto/plugins"
	"quinto/plugins/kit/rate"
)

const (
	// widerTimes is how much more an address may guess for all names, and all addresses for one name,
	// than one address for one name.
	widerTimes = 10
	// familiarFor is how long a node remembers that a user has signed in from an address.
	familiarFor = 30 * 24 * time.Hour
)

// guesses limits wrong passwords: for a name from an address, for the address, and for the name.
// Strangers can use up the last two, so these do not hold where the user has signed in before. The
// zero value has no limits.
type guesses struct {
	both, byAddress, byName *rate.Limit

	mu       sync.Mutex
	familiar recent // hashes of address and name
}

// limit sets the rate for a name from an address.
func (g *guesses) limit(l *rate.Limit) {
	g.both, g.byAddress, g.byName = l, l.Times(widerTimes), l.Times(widerTimes)
}

// count is one of the counts that a guess is in.
type count struct {
	limit *rate.Limit
	key   string
}

// counts returns the counts for a password of user from the client of ctx, the narrowest first.
func (g *guesses) counts(ctx context.Context, user string) []count {
	address, shared := g.both.AnyAddress(plugins.Client(ctx))
	if address == "" {
		return nil
	}
	all := []count{{g.both, address + " " + user}, {g.byName, user}, {g.byAddress, address}}
	if shared { // one client behind an unknown proxy must not lock out all names
		all = all[:2]
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.familiar.use(sha256.Sum256([]byte(all[0].key)), time.Now(), familiarFor) {
		return all[:1]
	}
	return all
}

// check refuses a client that may not guess now.
func (g *guesses) check(ctx context.Context, user string) error {
	for _, c := range g.counts(ctx, user) {
		if err := c.limit.Check(c.key); err != nil {
			return err
		}
	}
	return nil
}

// try calls right unless there were too many guesses. It counts first, because guesses may come all
// at once.
func (g *guesses) try(ctx context.Context, user string, p pair, right func() (bool, error)) (err error) {
	var taken []count
	for _, c := range g.counts(ctx, user) {
		if err = c.limit.Take(ctx, c.key, string(p[:])); err != nil {
			break
		}
		taken = append(taken, c)
	}
	if err == nil {
		if match, err := right(); !match {
			return err
		}
	}
	for _, c := range taken {
		c.limit.Return(c.key)
	}
	return err
}

// welcome notes that the client of ctx has sent the right password of user.
func (g *guesses) welcome(ctx context.Context, user string) {
	if address, _ := g.both.AnyAddress(plugins.Client(ctx)); address != "" {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.familiar.add(sha256.Sum256([]byte(address+" "+user)), time.Now().Add(familiarFor))
	}
}
