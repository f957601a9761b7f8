package admission

import (
	"context"
	"strings"
	"sync"
	"time"

	"quinto/plugins/kit/fairqueue"
)

// LockTime is how long a request can keep others from planning a write of the same object. After
// that they go on, and one of them may have to plan again.
const LockTime = 100 * time.Millisecond

// Locks has a lock for each key in use. Its zero value is ready.
type Locks struct {
	mu sync.Mutex
	m  map[string]*lock
}

type lock struct {
	queue *fairqueue.Queue // one slot: the request whose sender had it least goes next
	users int
}

// Held are the locks that a request has.
type Held []heldLock

type heldLock struct {
	free  func()      // can be called more than once
	lease *time.Timer // calls free after LockTime; nil: the lock is held until it is freed
}

// Hold takes the locks of keys. All requests have to take them in the same order: sort the keys. A
// key that begins with a slash is the path of an object: its lock ends after LockTime, unless Keep
// is called. The error is the context's. The locks have to be freed even then.
func (l *Locks) Hold(ctx context.Context, who fairqueue.Client, keys []string) (held Held, err error) {
	for _, key := range keys {
		free, err := l.lock(ctx, who, key)
		if err != nil {
			return held, err
		}
		one := heldLock{free: free}
		if strings.HasPrefix(key, "/") {
			one.lease = time.AfterFunc(LockTime, free)
		}
		held = append(held, one)
	}
	return held, nil
}

// Keep holds the locks until Free: the plan is ready, and the sender cannot help how long the log
// takes. It reports whether none of them has ended before.
func (h Held) Keep() bool {
	all := true
	for _, one := range h {
		if one.lease != nil && !one.lease.Stop() {
			all = false
		}
	}
	return all
}

// Free frees the locks.
func (h Held) Free() {
	for _, one := range h {
		if one.lease != nil {
			one.lease.Stop()
		}
		one.free()
	}
}

// lock waits for the lock of a key, and returns what frees it. The error is the context's.
func (l *Locks) lock(ctx context.Context, who fairqueue.Client, key string) (free func(), err error) {
	l.mu.Lock()
	if l.m == nil {
		l.m = map[string]*lock{}
	}
	k := l.m[key]
	if k == nil {
		k = &lock{queue: fairqueue.New(1)}
		l.m[key] = k
	}
	k.users++
	l.mu.Unlock()
	leave := func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if k.users--; k.users == 0 {
			delete(l.m, key)
		}
	}
	turn, err := k.queue.Enter(ctx, who)
	if err != nil {
		leave()
		return nil, err
	}
	return sync.OnceFunc(func() {
		turn.Leave()
		leave()
	}), nil
}
