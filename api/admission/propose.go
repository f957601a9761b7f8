package admission

import (
	"context"
	"sync"
	"time"

	"quinto/fsm"
	"quinto/plugins/kit/fairqueue"
)

// All writes go through one log, one after another, and a small write waits for those before it. So
// large writes and batches have to wait for a slot before they may enter the log.
const (
	// LargeWrite is the size in bytes from which on a write is a large one. largeWeight is the same
	// for fsm.Txn.Weight.
	LargeWrite  = 64 << 10
	largeWeight = 1000
	// BatchWeight is the weight from which on a write is not small: a batch, or an object with many
	// members.
	BatchWeight = 10
	// batchSlots is how many batches can enter the log at a time while others send small writes.
	// It halves what a flood of batches can write, and makes the small writes three times faster.
	batchSlots = 2
	// largePause is how long the next large write waits after one, as a multiple of the time that
	// this one took, and at most recently. It applies while others send small writes, and leaves
	// them two thirds of the log.
	largePause = 2
	// recently is how long a sender counts.
	recently = time.Second
)

// Size says what a write has to wait for before it enters the log.
type Size uint8

// The sizes.
const (
	Small Size = iota // nothing
	Batch             // a slot, while others send small writes
	Large             // the only slot for large writes
)

// SizeOf returns the size of a write.
func SizeOf(t *fsm.Txn) Size {
	switch weight := t.Weight(); {
	case weight > largeWeight || t.Bytes() > LargeWrite:
		return Large
	case weight > BatchWeight:
		return Batch
	}
	return Small
}

// EnterLog calls f, which proposes a write of who, when a write of this size may enter the log. The
// error is that of f, or f was not called.
func (c *Control) EnterLog(ctx context.Context, who fairqueue.Client, size Size, f func() error) error {
	queue := c.LargeWrites
	switch size {
	case Small:
		c.small.add(who, time.Now())
		return f()
	case Batch:
		if !c.small.ofOthers(who, time.Now()) {
			return f()
		}
		queue = c.Batches
	}
	turn, err := queue.Enter(ctx, who)
	if err != nil {
		return c.late()
	}
	begun := time.Now()
	defer func() { // also if f panics
		if size == Large && c.small.ofOthers(who, begun) {
			time.AfterFunc(min(largePause*time.Since(begun), recently), turn.Leave)
			return
		}
		turn.Leave()
	}()
	return f()
}

// lastSenders has the last two senders of some kind of request. That is enough to tell each
// sender whether there are others.
type lastSenders struct {
	mu           sync.Mutex
	last, before lastSender
}

type lastSender struct {
	who fairqueue.Client
	at  time.Time
}

func (s *lastSenders) add(who fairqueue.Client, at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last.who != who {
		s.before = s.last
	}
	s.last = lastSender{who, at}
}

// ofOthers reports whether anybody but who has sent one recently.
func (s *lastSenders) ofOthers(who fairqueue.Client, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	other := s.last
	if other.who == who {
		other = s.before
	}
	return now.Sub(other.at) < recently
}
