package cluster

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"quinto/fsm"
	"quinto/internal/trace"
)

// timedEntries is for how many entries a timedFSM remembers. Far fewer are in flight.
const timedEntries = 256

// timedFSM notes when entries were applied, for traces. The state machine itself has no clock, and
// the log knows nothing of traces.
type timedFSM struct {
	*fsm.FSM
	mu    sync.Mutex
	times [timedEntries]applyTime
}

type applyTime struct {
	index        uint64
	begun, ended time.Time
}

// stateMachine returns what Raft applies entries to.
func (n *Node) stateMachine() raft.BatchingFSM {
	if n.cfg.Tracer == nil {
		return n.fsm
	}
	n.timed = &timedFSM{FSM: n.fsm}
	return n.timed
}

// ApplyBatch implements raft.BatchingFSM.
func (t *timedFSM) ApplyBatch(logs []*raft.Log) []any {
	begun := time.Now()
	out := t.FSM.ApplyBatch(logs)
	ended := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, l := range logs {
		t.times[l.Index%timedEntries] = applyTime{l.Index, begun, ended}
	}
	return out
}

// describe adds the way of a proposal that has succeeded to its span.
func (t *timedFSM) describe(span *trace.Span, p *proposal) {
	span.Number("quinto.revision", int64(p.result.Revision))
	span.Number("quinto.log_index", int64(p.index))
	t.mu.Lock()
	at := t.times[p.index%timedEntries]
	t.mu.Unlock()
	if p.index != 0 && at.index == p.index {
		span.Past("replicate", p.sent, at.begun)
		span.Past("apply", at.begun, at.ended)
	}
}
