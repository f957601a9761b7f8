package cluster

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A node that begins with an empty log goes through the configurations of the past. If its name was once
// the only voter, as that of a cluster's first node is, it would elect itself, and acknowledge
// writes beside the real cluster. That takes no message to another node, so the transport cannot stop
// it. Instead, such a node has no election timeout until its log has left the past.

// never is a timeout that does not end.
const never = 100 * 365 * 24 * time.Hour

// candidacy says whether this node stands for election.
type candidacy struct {
	mu   sync.Mutex  // for changes of Raft's reloadable settings
	free atomic.Bool // it has its timeouts, and keeps them
}

// inThePast reports whether the log may end at a configuration that another folder has acted on.
func (n *Node) inThePast() bool {
	d := n.ident.Get()
	if d.Rebuilding || d.NoVote == 0 {
		return d.Rebuilding
	}
	// With an entry of the leader that has admitted it, it has the configuration that let that one lead.
	_, term, err := n.logEnd()
	return err != nil || term < d.NoVote
}

// checkCandidacy stops or starts the election timeout. Call it before Raft gets entries or a snapshot.
func (n *Node) checkCandidacy() {
	if n.candidacy.free.Load() {
		return
	}
	n.reload(func(rc *raft.ReloadableConfig) {
		past := n.inThePast()
		rc.HeartbeatTimeout, rc.ElectionTimeout = n.timeouts(past)
		n.candidacy.free.Store(!past)
	})
}

func (n *Node) timeouts(past bool) (heartbeat, election time.Duration) {
	if past {
		return never, never
	}
	return n.cfg.HeartbeatTimeout, n.cfg.ElectionTimeout
}

// reload changes settings of Raft while it runs.
func (n *Node) reload(change func(*raft.ReloadableConfig)) {
	n.candidacy.mu.Lock()
	defer n.candidacy.mu.Unlock()
	rc := n.raft.ReloadableConfig()
	change(&rc)
	if err := n.raft.ReloadConfig(rc); err != nil {
		n.log.Error("cannot change the settings of Raft", "error", err)
	}
}
