package attach

import (
	"context"
	"io"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"quinto/fsm"
)

// Every node hashes and syncs every byte of a file, with the processors and the disk that writes
// need too. So uploads are slowed down while the cluster has many writes.

const (
	// busyWrites is the number of changes a second, for each processor, from which a node is busy.
	busyWrites = 400
	// busyWindow is the shortest time over which changes are counted.
	busyWindow = 100 * time.Millisecond
	// busyFor is how long a node stays busy after such a window. Without it, one slow sync would
	// release the uploads, and they would keep the writes below busyWrites from then on.
	busyFor = time.Second
	// throttleStep is how many bytes are read between two waits. Smaller files never wait.
	throttleStep = 128 << 10
)

// throttle is shared by all uploads of a node. A nil throttle does nothing.
type throttle struct {
	revision func() fsm.Revision
	writes   float64 // a second, from which it holds
	bytes    *rate.Limiter

	mu      sync.Mutex
	counted time.Time
	seen    fsm.Revision // at that time
	until   time.Time    // it holds
}

// newThrottle allows so many bytes a second for each processor while the node is busy; 0: all.
func newThrottle(revision func() fsm.Revision, bytes int64, processors int) *throttle {
	if bytes == 0 {
		return nil
	}
	return &throttle{revision: revision, writes: float64(busyWrites * processors),
		bytes: rate.NewLimiter(rate.Limit(bytes*int64(processors)), throttleStep)}
}

func (b *throttle) busy() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if age := time.Since(b.counted); age >= busyWindow {
		at := b.revision()
		if !b.counted.IsZero() && float64(at-b.seen) >= b.writes*age.Seconds() {
			b.until = time.Now().Add(busyFor)
		}
		b.counted, b.seen = time.Now(), at
	}
	return time.Now().Before(b.until)
}

// on returns a reader of r that waits while the node is busy, but not beyond the end of ctx.
func (b *throttle) on(ctx context.Context, r io.Reader) io.Reader {
	if b == nil {
		return r
	}
	return &throttled{throttle: b, ctx: ctx, from: r, left: throttleStep}
}

type throttled struct {
	*throttle
	ctx  context.Context
	from io.Reader
	left int // bytes until the next wait
}

// Read implements io.Reader.
func (b *throttled) Read(p []byte) (int, error) {
	if b.left == 0 {
		if b.left = throttleStep; b.busy() {
			if err := b.bytes.WaitN(b.ctx, throttleStep); err != nil {
				return 0, err
			}
		}
	}
	n, err := b.from.Read(p[:min(len(p), b.left)])
	b.left -= n
	return n, err
}
