package resource

import (
	"sync"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"quinto/api/protocol"
	"quinto/fsm"
)

// A forwarded request that was given up can still arrive: after a partition, TCP delivers it. If its
// retry has written, it finds that in the state. But a retry that was refused leaves nothing there,
// and its client was told that nothing was done. So the term and the number of retries are a fencing
// token (Kleppmann, Designing Data-Intensive Applications, chapter 8): only the latest attempt writes.

// maxRetried limits the requests whose retries a leader remembers. Above it, the oldest is forgotten.
const maxRetried = 100_000

// retries has the latest attempt of each request that was forwarded more than once. It need not be
// replicated, because an attempt can only write in its own term. The zero value is ready for use.
type retries struct {
	mu     sync.Mutex
	latest *simplelru.LRU[string, uint32] // protocol.Request.Retries, by id
}

// note is called when a forwarded request arrives.
func (f *retries) note(r *protocol.Request) {
	if r.Retries == 0 {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.latest == nil {
		f.latest, _ = simplelru.NewLRU[string, uint32](maxRetried, nil) // only a size below 1 is an error
	}
	latest, _ := f.latest.Peek(string(r.ID))
	f.latest.Add(string(r.ID), max(latest, r.Retries))
}

// overtaken reports whether a later attempt of a request has arrived.
func (f *retries) overtaken(r *protocol.Request) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.latest == nil {
		return false
	}
	latest, _ := f.latest.Peek(string(r.ID))
	return latest > r.Retries
}

// checkFence returns fsm.ErrNotLeader if an attempt may no longer write. A sender that still waits
// for it then sends it again. Apply checks the term once more.
func (s *Service) checkFence(w *write) error {
	if w.Term != 0 && (w.Term != s.node.Term() || s.retries.overtaken(w.Request)) {
		return fsm.ErrNotLeader
	}
	return nil
}
