package cluster

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"quinto/internal/wait"
)

// priority returns how much this node should lead: 0 outside Config.LeaderZones. Each node says that of
// itself, so nodes with different settings cannot pass leadership round in circles.
func (c *Config) priority() uint64 {
	if i := slices.Index(c.LeaderZones, c.Zone); i >= 0 {
		return uint64(len(c.LeaderZones) - i)
	}
	return 0
}

// preferLoop hands leadership over when a better zone has had a healthy voter for Config.PreferAfter. It
// tries that at most once in twice that time.
func (n *Node) preferLoop() {
	since, tried := time.Now(), time.Time{}
	started := map[raft.ServerID]uint64{}
	for range wait.Ticks(n.ctx, n.cfg.ExchangeInterval) {
		s, _ := n.monitor.Successor()
		switch st := n.monitor.Status(string(s.ID)); {
		case !n.IsLeader() || st == nil || st.Priority <= n.cfg.priority():
			since = time.Now()
		case started[s.ID] != st.Started: // a node that keeps crashing can be back before it is missed
			started[s.ID], since = st.Started, time.Now()
		case time.Since(since) >= n.cfg.PreferAfter && time.Since(tried) >= 2*n.cfg.PreferAfter:
			tried = time.Now()
			if err := n.transferTo(s); err != nil {
				n.log.Warn("cannot hand leadership to a better zone", "zone", st.Zone, "error", err)
			}
		}
	}
}

// Neighbours returns the members in this node's zone that answer, including this one. On all of them the
// order is the same: voters first, then by name. It is empty without a zone, and asks nobody.
func (n *Node) Neighbours() []string {
	if n.cfg.Zone == "" {
		return nil
	}
	voters, others := n.MemberNames()
	slices.Sort(voters)
	slices.Sort(others)
	return slices.DeleteFunc(append(voters, others...), func(name string) bool {
		st := n.monitor.Status(name)
		return name != n.cfg.Name && (st == nil || st.Zone != n.cfg.Zone)
	})
}

// HasReplicas reports whether some member is a read replica. It asks nobody.
func (n *Node) HasReplicas() bool { return slices.ContainsFunc(n.members.Servers(), n.isReplica) }

// IsReplica reports whether this node is one.
func (n *Node) IsReplica() bool {
	self, err := n.members.Find(n.cfg.Name)
	return err == nil && n.isReplica(self)
}
