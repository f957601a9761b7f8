package cluster

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/membership"
)

// A node that begins with an empty log goes through the configurations of the past, which can name it as a
// voter. Alone, or with other such nodes or removed folders, it could be a majority of one of them, and
// acknowledge writes beside the real cluster. So it abstains until its log has left the past: it gives no
// vote, and has no election timeout, since an only voter needs no message to elect itself.

// never is a timeout that does not end.
const never = 100 * 365 * 24 * time.Hour

// candidacy says whether this node stands for election.
type candidacy struct {
	mu   sync.Mutex  // for changes of Raft's reloadable settings
	free atomic.Bool // it has its timeouts, and keeps them
}

// inThePast reports whether the log may end at a configuration that another folder has acted on.
func (n *Node) inThePast(d membership.IdentityData) bool {
	if d.Rebuilding || d.Admitted == 0 {
		return d.Rebuilding
	}
	index, term, err := n.logEnd()
	return err != nil || index < d.Admitted || term < d.NoVote
}

// abstains reports whether the node is inThePast, and stops or starts its election timeout accordingly.
func (n *Node) abstains() (past bool) {
	if n.candidacy.free.Load() {
		return false
	}
	if n.trans.raft.Load() == nil { // it is starting
		return true
	}
	n.reload(func(rc *raft.ReloadableConfig) {
		d := n.ident.Get()
		past = !n.candidacy.free.Load() && n.inThePast(d)
		rc.HeartbeatTimeout, rc.ElectionTimeout = n.timeouts(past)
		n.candidacy.free.Store(!past && d.Stage != membership.StageNew) // which may still be admitted
	})
	return past
}

// hearCandidate makes Raft consider a request for a vote from a node with a newer log. The library only
// votes for the voters that it knows, so a node that has missed a promotion could keep a running majority
// from electing anybody. The algorithm has no such rule (Ongaro's thesis, 4.1). The library uses the id
// for nothing else, because it notes a vote by the candidate's address.
func (n *Node) hearCandidate(request any) {
	var h *raft.RPCHeader
	var index, term uint64
	switch r := request.(type) {
	case *raft.RequestVoteRequest:
		h, index, term = &r.RPCHeader, r.LastLogIndex, r.LastLogTerm
	case *raft.RequestPreVoteRequest:
		h, index, term = &r.RPCHeader, r.LastLogIndex, r.LastLogTerm
	default:
		return
	}
	voters, _ := n.MemberNames()
	if len(voters) == 0 || slices.Contains(voters, string(h.ID)) {
		return
	}
	if own, ownTerm, err := n.logEnd(); err == nil && (term > ownTerm || term == ownTerm && index > own) {
		h.ID = []byte(voters[0])
	}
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
