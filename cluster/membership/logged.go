package membership

import (
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"quinto/fsm"
)

// Raft goes by the newest configuration in its log, which has only names. The state says which folder
// a name no longer means, but it lags behind the log, and after a crash only a leader moves it on. A
// node would then count the vote of a replaced folder as that of its successor. So removals are also
// read from the log. A successor gets its vote with its second configuration, and with that the log
// itself proves the removal committed.

// Log is the node's Raft log. Its methods are called from many goroutines.
type Log interface {
	// Committed returns an index up to which the entries are committed, by the log's own evidence.
	Committed() uint64
	// GetLog reads an entry.
	GetLog(index uint64, l *raft.Log) error
}

// loggedRemovals has the removals that were committed before the state had them.
type loggedRemovals struct {
	log  Log
	mu   sync.Mutex
	read uint64 // index of the last entry that was looked at
	ids  map[string]bool
}

// has reports whether the log removes the folder with that id. It may miss what f has applied, so ask
// the state afterwards.
func (r *loggedRemovals) has(f *fsm.FSM, id string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for r.read = max(r.read, f.Applied()); r.read < r.log.Committed(); r.read = max(r.read+1, f.Applied()) {
		var l raft.Log
		// If the entry is gone, a snapshot has it. If it is damaged, the node halts when it gets there.
		if r.log.GetLog(r.read+1, &l) == nil && l.Type == raft.LogCommand {
			r.add(l.Data)
		}
	}
	return r.ids[id]
}

func (r *loggedRemovals) add(entry []byte) {
	g, err := fsm.DecodeGroup(entry)
	if err != nil {
		return
	}
	for _, t := range g.Txns {
		for _, op := range t.Ops {
			if id, ok := strings.CutPrefix(op.Name, removedSetting); ok && op.Type == fsm.OpSetSetting && len(op.Value) > 0 {
				r.ids[strings.Clone(id)] = true
			}
		}
	}
}
