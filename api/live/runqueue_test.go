package live

import (
	"sync/atomic"
	"testing"
)

// A client that reads nothing must not keep the frames of others waiting.
func TestRunQueueGoesOnBehindThoseThatBlock(t *testing.T) {
	const starters, each = 4, 250
	var q runQueue
	var begun atomic.Int32
	for range starters {
		go func() {
			for range each {
				q.start(func() {
					begun.Add(1)
					<-t.Context().Done()
				})
			}
		}()
	}
	eventually(t, "some have not begun", func() bool { return begun.Load() == starters*each })
}
