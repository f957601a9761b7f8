// Package health finds out whether nodes can serve. A Watchdog watches this node and keeps its
// findings in a State. A Monitor asks the other members how they are. Its API is not stable.
package health

import (
	"time"

	"github.com/hashicorp/raft"

	"quinto/fsm"
)

// Config has the settings of this package. cluster.Config describes them.
type Config struct {
	Name, DataDir                     string
	Memory                            bool
	HeartbeatTimeout, ElectionTimeout time.Duration
	StallTimeout, StallExit           time.Duration
	ExchangeInterval, StuckAfter      time.Duration
	ClockWarn, ClockMax               time.Duration
	MinFreeBytes                      int64
	FreeBytes                         func() (uint64, error)
	Events                            *StoreEvents
}

// Node is the node whose health is watched. Only DataBytes may wait for the disk.
type Node interface {
	// IsLeader reports whether it leads and can decide.
	IsLeader() bool
	// Now returns the time that it puts into log entries.
	Now() fsm.Timestamp
	// Status returns its own status.
	Status() *Status
	// OnStatus is told each status of a member. It must not call the Monitor.
	OnStatus(*Status)
	// OnProgress is told of a member that has received more of the log, or of a snapshot. It must not
	// call the Monitor.
	OnProgress(raft.Server, *Status)
	// Hanging returns for how long an append to the log and a commit have made no progress.
	Hanging() (appending, committing time.Duration)
	// DataBytes returns the size of its database and its log.
	DataBytes() uint64
	// StepDown begins to hand leadership over.
	StepDown(why string, err error)
	// OnStuck is for a voter that gets no entries: it makes Raft's connections anew, and begins
	// to hand leadership over, once per term.
	OnStuck(reconnect, handOver bool)
}

// Members says who belongs to the cluster.
type Members interface {
	// Raft returns the node's Raft.
	Raft() *raft.Raft
	// Servers returns Raft's configuration.
	Servers() []raft.Server
	// PeerAddr returns where to reach a member, for which Raft has the address fallback.
	PeerAddr(name, fallback string) string
	// KnownID returns the id of a member's data directory, or "" if that is not known yet.
	KnownID(name string) (string, error)
}
