package cluster

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"quinto/cluster/health"
	"quinto/fsm"
	"quinto/internal/wait"
)

// Failed returns a channel that is closed when this node goes out of service for good. Err then
// says why, and the process should end.
func (n *Node) Failed() <-chan struct{} { return n.health.Failed() }

// Err returns why this node is out of service, either for good or until its disk answers again. It
// returns nil when the node is in service.
func (n *Node) Err() error { return n.health.Err() }

// WriteError returns why writes are refused for now (fsm.ErrNoSpace), or nil.
func (n *Node) WriteError() error { return n.health.WriteError() }

// LacksSpace reports whether writes are refused because disks are nearly full.
func (n *Node) LacksSpace() bool {
	return errors.Is(n.health.WriteError(), fsm.ErrNoSpace) || n.monitor.PeerSpaceError() != nil
}

func (n *Node) exchangeLoop() {
	for range wait.Ticks(n.ctx, n.cfg.ExchangeInterval) {
		n.mux.CutPeers(n.members.Removed) // they connect again, and learn that they were removed
		n.monitor.Exchange()
	}
}

// alarms returns what is wrong with this node and, on the leader, with other nodes.
func (n *Node) alarms() []health.Alarm {
	var out []health.Alarm
	add := func(node, format string, args ...any) {
		if len(out) < health.MaxAlarms {
			out = append(out, health.Alarm{Node: node, Text: fmt.Sprintf(format, args...)})
		}
	}
	for _, err := range []error{n.health.WriteError(), n.health.Err(), n.monitor.ClockError()} {
		if err != nil {
			add(n.cfg.Name, "%s", err)
		}
	}
	if why := n.members.Waiting(); why != "" {
		add(n.cfg.Name, "not a member of a cluster yet: %s", why)
	}
	if why := n.members.ForeignNodes(); why != "" {
		add(n.cfg.Name, "%s", why)
	}
	if self, err := n.members.Find(n.cfg.Name); err == nil && n.cfg.Replica && self.Suffrage == raft.Voter {
		add(n.cfg.Name, "has a vote although quinto.replica is set: run `quinto cluster demote %s`, or remove the setting", n.cfg.Name)
	}
	if n.files != nil {
		for _, text := range n.files.Alarms() {
			add(n.cfg.Name, "%s", text)
		}
	}
	if n.IsLeader() {
		n.monitor.Alarms(add)
	}
	return out
}

// leaderStatus returns the leader's newest answer to this node, or nil.
func (n *Node) leaderStatus() *health.Status {
	_, id := n.raft.LeaderWithID()
	return n.monitor.Status(string(id))
}

// behind returns how many entries this node still has to apply to reach what the leader had applied
// a moment ago.
func (n *Node) behind() uint64 {
	st := n.leaderStatus()
	if st == nil {
		return 0
	}
	applied := n.fsm.Applied()
	return max(st.Applied, applied) - applied
}
