// Package rate limits how often something may happen, for the server and for plugins.
//
// A Limit has a token bucket for each key, in the memory of one node. Counting writes nothing to the
// log. So a client that uses all nodes of a cluster gets the rate from each of them.
//
// The API of this package is stable.
package rate

import (
	"context"
	"fmt"
	"hash/maphash"
	"net/http"
	"net/netip"
	"strconv"
	"sync"
	"time"

	"quinto/plugins"
)

const (
	// MaxKeys is how many keys a Limit remembers. Beyond that it forgets those that have used little.
	MaxKeys = 100_000
	// sample is how many keys are compared to find one to forget.
	sample = 16
	// sitePrefix is how many bits of an IPv6 address count. Whoever has one address of a site has all.
	sitePrefix = 64
	// errnoCapacity is Kinto's CLIENT_REACHED_CAPACITY.
	errnoCapacity = 117
)

// seed is random, so that nobody can find a key that shares its bucket with somebody else's.
var seed = maphash.MakeSeed()

// Limit is one rate limit. It is safe for concurrent use. A nil Limit allows everything, and so does
// the key "".
type Limit struct {
	name    string
	rate    func() plugins.Rate // a reload can change it
	private bool                // private addresses count
	warn    func()              // of a private address; nil: nobody is told
	begun   time.Time

	mu   sync.Mutex
	used plugins.Rate             // that full was counted with
	full map[uint64]time.Duration // by hash of the key: how long after begun its bucket is full again
}

// New returns a Limit, or nil if the rate has none. Refusals contain the name.
func New(name string, r plugins.Rate) *Limit {
	if r.Count == 0 {
		return nil
	}
	return Follow(name, func() plugins.Rate { return r })
}

// Follow returns a Limit that asks for its rate at each use. When the rate changes, all keys begin
// anew.
func Follow(name string, rate func() plugins.Rate) *Limit {
	return &Limit{name: name, rate: rate, begun: time.Now(), full: map[uint64]time.Duration{}}
}

// Open returns the Limit of a setting that has a DefaultRate. The error is about its value.
func Open(s *plugins.Settings, setting plugins.Setting) (*Limit, error) {
	if _, err := s.Rate(setting); err != nil {
		return nil, err
	}
	l := Follow(setting.Name, func() plugins.Rate {
		r, _ := s.Rate(setting) // a reload has checked it
		return r
	})
	_, l.private = s.Lookup("quinto.trusted_proxies")
	if log := s.Log; log != nil {
		l.warn = sync.OnceFunc(func() {
			log.Warn("rate limits cannot tell clients with private addresses apart: set quinto.trusted_proxies to your proxies, or to 127.0.0.1 if there are none", "limit", setting.Name)
		})
	}
	return l, nil
}

// Rate returns how much l allows.
func (l *Limit) Rate() plugins.Rate {
	if l == nil {
		return plugins.Rate{}
	}
	return l.rate()
}

// Times returns a new Limit that allows n times as much. n must be positive.
func (l *Limit) Times(n int) *Limit {
	if l == nil {
		return nil
	}
	more := Follow(l.name, func() plugins.Rate {
		r := l.rate()
		r.Count *= n
		return r
	})
	more.private = l.private
	return more
}

// Address returns the key for the address of a client. It is "" for an address that may be a
// proxy's, because one client could then lock out all others: this machine, and private networks
// until the operator has named the proxies. The first of those is a warning in the log.
func (l *Limit) Address(client string) string {
	if key, shared := l.AnyAddress(client); !shared {
		return key
	}
	return ""
}

// AnyAddress is like Address, but also has a key for a private address. shared says that all clients
// may have it.
func (l *Limit) AnyAddress(client string) (key string, shared bool) {
	ip, err := netip.ParseAddr(client)
	if ip = ip.Unmap(); l == nil || err != nil || ip.IsLoopback() {
		return "", false
	}
	if shared = ip.IsPrivate() && !l.private; shared && l.warn != nil {
		l.warn()
	}
	if ip.Is6() {
		return netip.PrefixFrom(ip, sitePrefix).Masked().String(), shared
	}
	return ip.String(), shared
}

// taken is what a request remembers of a token.
type taken struct {
	limit     *Limit
	key, what string
}

// Take takes a token of key, or returns a Refusal. A request can be decided several times, so it
// pays only once for each value of what.
func (l *Limit) Take(ctx context.Context, key, what string) error {
	if key == "" || l.Rate().Count == 0 {
		return nil
	}
	if _, paid := plugins.Recall(ctx, taken{l, key, what}); paid {
		return nil
	}
	err := l.use(key, 1)
	if err == nil {
		plugins.Remember(ctx, taken{l, key, what}, true)
	}
	return err
}

// Check returns a Refusal if key has no token left. It takes none.
func (l *Limit) Check(key string) error { return l.use(key, 0) }

// Return gives a token back.
func (l *Limit) Return(key string) { _ = l.use(key, -1) } // cannot be refused

// use takes 1, 0 or -1 tokens.
func (l *Limit) use(key string, tokens int64) error {
	r := l.Rate()
	if key == "" || r.Count == 0 {
		return nil
	}
	hash, each := maphash.String(seed, key), int64(r.Per)/int64(r.Count)
	l.mu.Lock()
	defer l.mu.Unlock()
	if r != l.used {
		l.used = r
		clear(l.full)
	}
	now := time.Since(l.begun)
	full := max(l.full[hash], now)
	if wait := full + time.Duration(each) - now - r.Per; wait > 0 && tokens >= 0 {
		return l.Refusal(wait)
	}
	delete(l.full, hash)
	if full += time.Duration(tokens * each); full > now {
		if len(l.full) >= MaxKeys {
			l.forgetOne()
		}
		l.full[hash] = full
	}
	return nil
}

// forgetOne forgets the fullest of some buckets. So a flood of new keys does not refill an empty one.
func (l *Limit) forgetOne() {
	var fullest uint64
	seen := 0
	for hash, full := range l.full {
		if seen == 0 || full < l.full[fullest] {
			fullest = hash
		}
		if seen++; seen == sample {
			break
		}
	}
	delete(l.full, fullest)
}

// Refusal returns the *plugins.Error, a 429, for a client that has to wait. l must not be nil.
func (l *Limit) Refusal(wait time.Duration) error {
	seconds := strconv.FormatInt(int64(max(wait-1, 0)/time.Second)+1, 10)
	return &plugins.Error{Status: http.StatusTooManyRequests, Errno: errnoCapacity,
		Message: fmt.Sprintf("Too many requests (%s). Try again in %s s.", l.name, seconds),
		Header: map[string]string{"Retry-After": seconds, "RateLimit-Limit": strconv.Itoa(l.rate().Count),
			"RateLimit-Remaining": "0", "RateLimit-Reset": seconds}}
}
