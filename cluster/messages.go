package cluster

import (
	"github.com/hashicorp/raft"

	"quinto/cluster/health"
)

// A follower gets one message for each round trip, and Raft counts only its entries. That is too
// little for a far node if they are small, and too much for a slow link if they are large.
const (
	// MaxMessageBytes limits the entries of one message to a follower. A single entry can be larger.
	MaxMessageBytes = 2 << 20
	// entryOverhead is about what an entry takes in a message besides its data.
	entryOverhead = 80
)

// fill makes the entries of a message as many as fit MaxMessageBytes. It reports whether Raft has
// nothing more to send in this round. Raft goes on after the last entry that the message has when it is
// answered, which TestRaftGoesOnAfterTheEntriesSent pins.
func fill(r *raft.AppendEntriesRequest, log raft.LogStore) (last bool) {
	size := 0
	for i, e := range r.Entries {
		if size += len(e.Data) + entryOverhead; size > MaxMessageBytes && i > 0 {
			r.Entries = r.Entries[:i]
			return false
		}
	}
	if len(r.Entries) < MaxAppendEntries {
		return true
	}
	// Only committed entries are added, because no other leader can have replaced them.
	for index := r.Entries[len(r.Entries)-1].Index + 1; index <= r.LeaderCommitIndex; index++ {
		e := new(raft.Log)
		err := log.GetLog(index, e) // Raft meets the error itself, with the next message
		if size += len(e.Data) + entryOverhead; err != nil || size > MaxMessageBytes {
			return false
		}
		r.Entries = append(r.Entries, e)
	}
	return true
}

// noteProgress gives more time to what is on its way to a member, which has received some of it. So
// the timeouts are for a link that is dead, not for one that is slow.
func (n *Node) noteProgress(s raft.Server, st *health.Status) {
	n.mux.Extend(string(s.ID), n.cfg.RaftTimeout)
	if s.Suffrage == raft.Voter && st.LastIndex < n.raft.LastIndex() {
		n.prop.track(0)
	}
}
