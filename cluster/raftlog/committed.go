package raftlog

import (
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// configurations has the indexes of the two newest lists of members in the log. 0: there is none.
type configurations struct{ previous, newest atomic.Uint64 }

// add is called with each entry, in the order of the log.
func (c *configurations) add(l *raft.Log) {
	if l.Type != raft.LogConfiguration {
		return
	}
	if previous := c.newest.Swap(l.Index); previous != 0 {
		c.previous.Store(previous)
	}
}

// drop is called before entries are removed: other entries can take the place of the newest list.
func (c *configurations) drop(from, to uint64) {
	if newest := c.newest.Load(); from <= newest && newest <= to {
		c.newest.CompareAndSwap(newest, 0)
	}
}

// Committed returns an index up to which the log itself proves its entries committed, or 0. A leader
// only appends a list of members once the one before it is committed (Ongaro's thesis, 4.1). Unlike
// Raft's commit index, this is known after a crash. Any goroutine can call it.
func (s *Log) Committed() uint64 { return s.configurations.previous.Load() }
