package live

import (
	"net"
	"testing"
	"time"
)

// largestWrite notes the size of the largest write that is not part of shared.
type largestWrite struct {
	net.Conn
	shared  []byte
	private int
}

func (c *largestWrite) SetWriteDeadline(time.Time) error { return nil }

func (c *largestWrite) Write(b []byte) (int, error) {
	if &b[:cap(b)][cap(b)-1] != &c.shared[len(c.shared)-1] {
		c.private = max(c.private, cap(b))
	}
	return len(b), nil
}

// The queues count a shared frame once, so a stream must not wait for its client with a copy.
func TestLargeFramesAreNotCopiedForEachStream(t *testing.T) {
	conn := &largestWrite{shared: make([]byte, 1<<20)}
	f := queued{frame: &frame{b: conn.shared}}
	if err := (&Stream{conn: conn}).write([]queued{f, f, f}); err != nil || conn.private > catchUpBytes {
		t.Errorf("a copy of %d bytes, %v", conn.private, err)
	}
}
