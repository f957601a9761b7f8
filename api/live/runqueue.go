package live

import "sync"

// runQueue starts goroutines one after another: the next one when the last has begun to run. One
// change can be for thousands of streams. If all their goroutines were ready at once, Go would run
// them before it looks at the network again, and all requests and Raft would wait. A goroutine that
// blocks holds up no other. The zero value is ready to use.
type runQueue struct {
	mu      sync.Mutex
	waiting []func() // a goroutine has been started for the first one
}

// start calls f in a goroutine of its own, soon.
func (q *runQueue) start(f func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.waiting = append(q.waiting, f); len(q.waiting) == 1 {
		go q.runFirst()
	}
}

func (q *runQueue) runFirst() {
	q.mu.Lock()
	f := q.waiting[0]
	q.waiting[0] = nil
	if q.waiting = q.waiting[1:]; len(q.waiting) > 0 {
		go q.runFirst()
	}
	q.mu.Unlock()
	f()
}
