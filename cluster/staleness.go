package cluster

import (
	"math"
	"sync/atomic"
	"time"

	"quinto/internal/wait"
)

// A node keeps asking for a read index, as a linearizable read does, and notes when it has asked. Once it
// has applied that index, it has all that was acknowledged before that moment. Only its own clock
// counts (docs/adr/0054-replicas-and-cells.md).
const (
	// probesPerExchange is how often it asks in each Config.ExchangeInterval.
	probesPerExchange = 4
	// maxProbes limits the answers that wait to be applied. Without some, the state only seems older.
	maxProbes = 1024
	// readyStaleness is how old the state of a node that is ready can be, unless elections take longer.
	readyStaleness = 5 * time.Second
)

// probe is a read index, and when it was asked for.
type probe struct {
	asked time.Time
	index uint64
}

// moment is a time that only moves forward.
type moment struct{ at atomic.Pointer[time.Time] }

// advance notes a time. If two calls race, the older one can win, which is safe.
func (f *moment) advance(to time.Time) {
	if at := f.at.Load(); at == nil || to.After(*at) {
		f.at.Store(&to)
	}
}

// Staleness returns an age of this node's state: a view that is opened after the call has every write
// that any node acknowledged longer ago than that. Until the node has caught up after its start, it is
// the time since 1970.
func (n *Node) Staleness() time.Duration {
	at, now := n.fresh.at.Load(), time.Now()
	switch {
	case n.leadsAlone():
		return 0
	case at == nil:
		return now.Sub(time.Unix(0, 0))
	}
	return max(now.Sub(*at), now.Round(0).Sub(*at)) // the monotonic clock stands still while a machine sleeps
}

func (n *Node) leadsAlone() bool { return n.IsLeader() && n.members.Voters() == 1 }

// knownStaleness is Staleness in ms, rounded up, or 0 if the node has not caught up since its start.
func (n *Node) knownStaleness() uint64 {
	if n.fresh.at.Load() == nil {
		return 0
	}
	return uint64(n.Staleness().Milliseconds()) + 1
}

// silence returns how long ago this node last heard from the leader. On the leader it is 0.
func (n *Node) silence() time.Duration {
	if n.IsLeader() {
		return 0
	}
	last := n.raft.LastContact()
	if last.IsZero() {
		last = n.started
	}
	return time.Since(last)
}

// probeLoop keeps Staleness up to date. It has rounds of its own, so that no read waits behind it.
func (n *Node) probeLoop() {
	answers := make(chan probe, maxProbes)
	defer close(answers)
	n.goRun(func() {
		for p := range answers {
			if n.fsm.WaitApplied(n.ctx, p.index) == nil {
				n.fresh.advance(p.asked)
			}
		}
	})
	for range wait.Ticks(n.ctx, n.cfg.ExchangeInterval/probesPerExchange) {
		asked := time.Now()
		// It claims to have all entries, so that the leader sends no extra message about them.
		index, err := n.readIndex(n.ctx, math.MaxUint64, n.confirmRound)
		if err == nil && len(answers) < maxProbes {
			answers <- probe{asked, index}
		}
	}
}
