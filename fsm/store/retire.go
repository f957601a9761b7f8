package store

import (
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// retireAfter is how long a snapshot can stay open after its last use.
const retireAfter = 20 * time.Millisecond

// retired has the snapshots that wait to be closed, about in the order of their age.
type retired struct {
	mu    sync.Mutex
	snaps []*pebble.Snapshot
}

// Retire closes a snapshot of the database soon, in the background. The caller still needs its
// reference to h during the call, and must not use the snapshot again.
//
// Whenever its oldest snapshot is closed, Pebble looks through all tables for something to compact.
// That takes longer than a read, and waits for the disk if a flush or a compaction is just ending.
// So requests leave it to others, and it happens once for many snapshots.
func (h *Handle) Retire(snap *pebble.Snapshot) {
	h.retired.mu.Lock()
	defer h.retired.mu.Unlock()
	if h.retired.snaps = append(h.retired.snaps, snap); len(h.retired.snaps) == 1 {
		time.AfterFunc(retireAfter, func() {
			if h.tryRetain() { // otherwise the last Release has closed them
				defer h.Release()
				h.retired.close()
			}
		})
	}
}

// close closes all, and the oldest one last.
func (r *retired) close() {
	r.mu.Lock()
	snaps := r.snaps
	r.snaps = nil
	r.mu.Unlock()
	for _, snap := range slices.Backward(snaps) {
		_ = snap.Close() // cannot fail
	}
}
