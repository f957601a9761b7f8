package cluster

import (
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A follower that installs a snapshot then needs all entries that were written meanwhile. If they were
// gone it would need the next snapshot, and would never catch up while writes go on. So the leader does
// not truncate its log until the follower has them, as etcd does not.
const (
	// maxHeldBytes limits how much the file of the log grows for that. So does the disk: heldShare
	// times as much must stay free.
	maxHeldBytes = 1 << 30
	heldShare    = 3
	// heldSilence is how long such a follower can be silent.
	heldSilence = time.Minute
	// In bolt's file an entry takes about fileFactor times its data, and fileOverhead bytes more.
	fileFactor   = 2
	fileOverhead = 256
)

// logHold is the state of that.
type logHold struct {
	followers sync.Map      // by the name of a member: decisions, when it was sent a snapshot
	decisions atomic.Uint64 // calls of holdLog
	opening   atomic.Int32  // snapshots whose index is chosen, and whose follower is not known yet
	trailing  atomic.Uint64 // how many entries would be kept without the hold; 0: there is no hold
	bytes     int64         // of the file, since the hold began; only snapshotLoop uses it
}

// active reports whether the log must stay. Raft truncates some time after holdLog, or without it. So a
// snapshot that is on its way counts until holdLog has seen it.
func (h *logHold) active() bool {
	found := h.trailing.Load() > 0 || h.opening.Load() > 0
	for _, sent := range h.followers.Range {
		found = found || sent == h.decisions.Load()
	}
	return found
}

// heldSnapshots counts the snapshots that Raft is opening. That takes as long as a checkpoint.
type heldSnapshots struct {
	raft.SnapshotStore
	hold *logHold
}

// Open is part of raft.SnapshotStore.
func (s heldSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.hold.opening.Add(1)
	defer s.hold.opening.Add(-1)
	return s.SnapshotStore.Open(id)
}

// holdLog decides how many entries to keep behind the next snapshot: usual, or all. entries and bytes
// were appended since the last one. released is the size of a hold that ends now, in bytes.
func (n *Node) holdLog(usual uint64, entries, bytes int64, full bool) (released int64) {
	h := &n.hold
	h.decisions.Add(1)
	held := h.bytes + fileFactor*bytes + fileOverhead*entries
	limit := int64(maxHeldBytes)
	if room := n.room(); room > 0 {
		limit = min(limit, room/heldShare)
	}
	if !full && held <= limit && n.followerCatchesUp(usual/2) {
		h.bytes = held
		h.trailing.Store(usual)
		return 0
	}
	released, h.bytes = h.bytes, 0
	h.trailing.Store(0)
	return released
}

// followerCatchesUp reports whether a member that was sent a snapshot answers, and is still more than
// lag entries behind this node. It forgets the others.
func (n *Node) followerCatchesUp(lag uint64) (found bool) {
	for _, s := range n.members.Servers() {
		name := string(s.ID)
		if _, sent := n.hold.followers.Load(name); !sent {
			continue
		}
		// The last exchange may be from before its start, or more than lag entries ago.
		st, err := n.monitor.Ask(n.ctx, name, n.members.PeerAddr(name, string(s.Address)))
		if err != nil {
			st = n.monitor.StatusWithin(name, heldSilence)
		}
		if st != nil && st.LastIndex+lag < n.raft.LastIndex() {
			found = true
		} else {
			n.hold.followers.Delete(name)
		}
	}
	return found
}

// heldBefore returns the first entry that would be kept without the hold, or 0 if there is no hold.
func (n *Node) heldBefore() uint64 {
	trailing, last := n.hold.trailing.Load(), n.raft.LastIndex()
	if trailing == 0 {
		return 0
	}
	return last - min(last, trailing)
}
