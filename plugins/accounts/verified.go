package accounts

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"quinto/plugins"
)

// metFor is how long a user who logged in may use the extra place (see welcome).
const metFor = 24 * time.Hour

// maxVerified limits the remembered pairs of hash and password. It applies separately to pairs
// that match and to pairs that do not.
const maxVerified = 10_000

// pair identifies a stored hash and a password by an HMAC with a key that only this process has.
// A changed password has another hash, and so another pair. A change therefore takes effect at
// once, and nothing has to be forgotten for it.
type pair [sha256.Size]byte

// verifier verifies each pair at most once within the time to live, no matter how many requests
// need it and how they end. Its results stay on this node, because every node can compute them.
type verifier struct {
	key   []byte
	keep  time.Duration // how long a match is remembered after its last use
	clock func() time.Time

	guesses guesses

	mu      sync.Mutex
	right   recent // pairs that match
	wrong   recent // pairs that do not
	met     recent // pairs that matched within metFor; they do not wait behind guesses
	flights map[pair]*flight
}

// flight is a verification in progress.
type flight struct {
	done  chan struct{}
	match bool
	err   error
}

func newVerifier(keep time.Duration) *verifier {
	v := &verifier{key: make([]byte, sha256.Size), keep: keep, clock: time.Now, flights: map[pair]*flight{}}
	rand.Read(v.key) // never fails: crypto/rand would end the program
	return v
}

// pairOf returns the pair. It includes user, because all accounts that do not exist share one
// hash, and must take as many pairs as existing ones.
func (v *verifier) pairOf(user, hash, password string) (p pair) {
	mac := hmac.New(sha256.New, v.key)
	for _, part := range []string{user, hash, password} {
		mac.Write(binary.BigEndian.AppendUint32(nil, uint32(len(part))))
		mac.Write([]byte(part))
	}
	mac.Sum(p[:0])
	return p
}

// mayGuess refuses a client that has sent too many wrong passwords for user. It refuses the right
// one too: otherwise the client could go on guessing, without even waiting for a hash.
func (v *verifier) mayGuess(ctx context.Context, p pair, user string) error {
	if _, verified := plugins.Recall(ctx, p); verified {
		return nil
	}
	return v.guesses.check(ctx, user)
}

// known returns the remembered result for a pair.
func (v *verifier) known(ctx context.Context, p pair) (match, ok bool) {
	if found, kept := plugins.Recall(ctx, p); kept {
		match, ok = found.(bool)
		return match, ok
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	now := v.clock()
	if v.right.use(p, now, v.keep) {
		return true, true
	}
	return false, v.wrong.use(p, now, v.keep)
}

// verify finds out whether password matches the hash of user, and remembers the result. The
// error means that ctx has ended, or that there were too many guesses.
func (v *verifier) verify(ctx context.Context, p pair, user, hash, password string) error {
	for {
		v.mu.Lock()
		f, running := v.flights[p]
		if !running {
			f = &flight{done: make(chan struct{})}
			v.flights[p] = f
			v.mu.Unlock()
			v.run(ctx, p, f, user, hash, password)
		} else {
			v.mu.Unlock()
			select {
			case <-f.done:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		if running && f.err != nil && ctx.Err() == nil {
			continue // the request that was verifying it gave up
		}
		if f.err == nil {
			plugins.Remember(ctx, p, f.match)
		}
		return f.err
	}
}

func (v *verifier) run(ctx context.Context, p pair, f *flight, user, hash, password string) {
	v.mu.Lock()
	met := v.met.use(p, v.clock(), metFor)
	v.mu.Unlock()
	f.err = v.guesses.try(ctx, user, p, func() (bool, error) {
		err := inTurn(ctx, user, met, func() { f.match = matches(hash, password) })
		return f.match, err
	})
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.flights, p)
	close(f.done)
	if f.err == nil {
		v.add(p, f.match)
	}
}

// learn remembers a result that was found in another way.
func (v *verifier) learn(p pair, match bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.add(p, match)
}

// add remembers whether a pair matches. The caller holds the lock.
func (v *verifier) add(p pair, match bool) {
	if match {
		v.met.add(p, v.clock().Add(metFor))
	}
	switch {
	case v.keep <= 0:
	case match:
		v.right.add(p, v.clock().Add(v.keep))
	default:
		v.wrong.add(p, v.clock().Add(v.keep))
	}
}

// recent is a set of pairs with a time to live. When it is full, it forgets the least recently
// used pair. The zero value is empty.
type recent struct {
	until *simplelru.LRU[pair, time.Time]
}

// use reports whether p is in the set, and extends its time by keep.
func (r *recent) use(p pair, now time.Time, keep time.Duration) bool {
	if r.until == nil {
		return false
	}
	if until, ok := r.until.Peek(p); !ok || !now.Before(until) {
		r.until.Remove(p)
		return false
	}
	r.until.Add(p, now.Add(keep))
	return true
}

func (r *recent) add(p pair, until time.Time) {
	if r.until == nil {
		r.until, _ = simplelru.NewLRU[pair, time.Time](maxVerified, nil) // fails only for a size below 1
	}
	r.until.Add(p, until)
}
