package cluster

import (
	"cmp"
	"context"
	"sync"

	"quinto/fsm"
)

// rounds runs one function for many waiting callers. A caller joins the next round to start, never
// the one in progress, whose answer could be older than the caller's request.
type rounds[T any] struct {
	run func(context.Context) (T, error) // never called in parallel; must not block forever
	ctx context.Context                  // of the rounds that several callers share

	mu      sync.Mutex
	next    *round[T]
	waiting int // for a round that another goroutine runs
	running bool
	closed  bool
	wg      sync.WaitGroup
}

type round[T any] struct {
	done  chan struct{}
	value T
	err   error
}

// do waits for a round that began after the call, and returns its result. If none is running, the
// caller runs one by itself, which saves waking two goroutines. Nobody else waits for that round, so
// it can end with ctx.
func (b *rounds[T]) do(ctx context.Context) (T, error) {
	var none T
	r, err := b.join()
	if err != nil {
		return none, err
	}
	if r == nil {
		defer b.handOver()
		value, err := b.run(ctx)
		if err != nil {
			return none, cmp.Or(ctx.Err(), err)
		}
		return value, nil
	}
	defer b.left()
	select {
	case <-r.done:
		return r.value, r.err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}

// join returns the next round, or nil if the caller has to run one and then call handOver.
func (b *rounds[T]) join() (*round[T], error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.closed:
		return nil, fsm.ErrClosed
	case b.waiting >= MaxWaitingReads:
		return nil, &fsm.Overload{Limit: "reads that wait for the leader"}
	case !b.running:
		b.running = true
		b.wg.Add(1)
		return nil, nil
	case b.next == nil:
		b.next = &round[T]{done: make(chan struct{})}
	}
	b.waiting++
	return b.next, nil
}

// handOver leaves those who have come during a caller's own round to a goroutine.
func (b *rounds[T]) handOver() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.running = b.next != nil; b.running {
		b.wg.Go(b.loop)
	}
	b.wg.Done()
}

func (b *rounds[T]) left() {
	b.mu.Lock()
	b.waiting--
	b.mu.Unlock()
}

// close lets the current rounds end and starts no new ones.
func (b *rounds[T]) close() {
	b.mu.Lock()
	b.closed = true
	b.mu.Unlock()
	b.wg.Wait()
}

func (b *rounds[T]) loop() {
	for {
		b.mu.Lock()
		r := b.next
		b.next = nil
		if r == nil {
			b.running = false
			b.mu.Unlock()
			return
		}
		b.mu.Unlock()
		r.value, r.err = b.run(b.ctx)
		close(r.done)
	}
}
