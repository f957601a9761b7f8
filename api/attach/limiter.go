package attach

import (
	"context"
	"sync"

	"quinto/fsm"
	"quinto/plugins/kit/fairqueue"
)

// userLimiter limits the uploads of each user. Further ones wait, because a page that sends an
// album sends all its pictures at once.
type userLimiter struct {
	most  int
	mu    sync.Mutex
	users map[fairqueue.Client]*queue
}

type queue struct {
	running chan struct{}
	calls   int // that run or wait
}

// maxWaiting bounds the uploads of one user that wait.
const maxWaiting = 256

// enter waits for a turn until ctx ends. The error is an *fsm.Overload.
func (t *userLimiter) enter(ctx context.Context, who fairqueue.Client) (leave func(), err error) {
	if q, calls := t.count(who, 1); calls <= t.most+maxWaiting {
		select {
		case q.running <- struct{}{}:
			return func() { <-q.running; t.count(who, -1) }, nil
		case <-ctx.Done():
		}
	}
	t.count(who, -1)
	return nil, &fsm.Overload{Limit: userUploadsLimit}
}

// count adds to the calls of a user, and returns how many there are.
func (t *userLimiter) count(who fairqueue.Client, more int) (q *queue, calls int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if q = t.users[who]; q == nil {
		q = &queue{running: make(chan struct{}, t.most)}
		t.users[who] = q
	}
	if q.calls += more; q.calls == 0 {
		delete(t.users, who)
	}
	return q, q.calls
}
