package cluster

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

// Metrics has this node's numbers for the metrics.
type Metrics struct {
	Term        uint64
	FirstIndex  uint64 // of the log that is still kept
	LastIndex   uint64
	CommitIndex uint64
	Applied     uint64 // index of the last applied entry
	Leads       bool
	LeaderKnown bool
	MayLead     bool   // a voter in service, with room on its disk and a right clock
	TermsLed    uint64 // since the node started
	Elections   uint64 // new leaders that it has seen, including itself
	LogBytes    int64  // written to the log since the node started
	LogEntries  int64
	Voters      int
	Replica     bool
	Staleness   time.Duration // 0: the node has not caught up since its start
	// SnapshotBytes is the size of the snapshot that the node is getting. SnapshotReceived have come.
	SnapshotBytes, SnapshotReceived uint64

	// From the exchange with the other members.
	ClockSkew      time.Duration // largest difference to another member's clock
	StuckFollowers uint64        // followers that answer but receive no entries; on the leader only
	Silent         uint64        // members that have not answered recently
	Behind         uint64        // entries that the leader has applied and this node has not
	PendingWrites  int           // transactions that wait for the log
	ServedCalls    int64         // calls from other nodes in progress
	FreeBytes      uint64        // on the disk; 0: unknown
	DiskBytes      uint64        // size of the disk; 0: unknown
}

// Metrics returns this node's numbers. It does not ask other nodes and does not block.
func (n *Node) Metrics() Metrics {
	f := Metrics{
		Term: n.raft.CurrentTerm(), LastIndex: n.raft.LastIndex(), CommitIndex: n.raft.CommitIndex(), Applied: n.fsm.Applied(),
		Leads: n.IsLeader(), TermsLed: n.lead.won.Load(), Elections: n.lead.elections.Load(),
		Voters: n.members.Voters(),
	}
	f.LogEntries, f.LogBytes = n.logs.Appended()
	n.exchangeMetrics(&f)
	self, err := n.members.Find(n.cfg.Name)
	f.MayLead = err == nil && self.Suffrage == raft.Voter && errors.Join(n.Err(), n.WriteError(), n.monitor.ClockError()) == nil
	f.Replica, f.Staleness = n.IsReplica(), time.Duration(n.knownStaleness())*time.Millisecond
	f.SnapshotReceived, f.SnapshotBytes = n.snapshotProgress()
	_, f.LeaderKnown = n.members.CurrentLeader()
	f.FirstIndex, _ = n.logs.FirstIndex() // 0 if the log cannot be read
	return f
}

func (n *Node) exchangeMetrics(f *Metrics) {
	f.Behind, f.PendingWrites, f.ServedCalls = n.behind(), len(n.prop.queue), n.server.Calls()
	if free, err := n.watchdog.FreeBytes(); err == nil && !n.cfg.Memory {
		f.FreeBytes = free
	}
	f.DiskBytes = n.watchdog.Disk().Size
	f.ClockSkew, f.StuckFollowers, f.Silent = n.monitor.Summary()
}
