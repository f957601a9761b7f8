package raftlog

import (
	"math"
	"slices"

	"github.com/hashicorp/raft"
)

// All is the index that makes Sync wait for every entry.
const All = math.MaxUint64

// unsynced is one append that has returned before its entries were on the disk, so that a leader can
// send them while it syncs (Ongaro's thesis, 10.2.1). docs/adr/0051-send-while-syncing.md has the
// proof.
type unsynced struct {
	logs []*raft.Log
	done chan struct{} // is closed when they are written, or when err is set
	err  error
}

func (u *unsynced) first() uint64 { return u.logs[0].Index }
func (u *unsynced) last() uint64  { return u.logs[len(u.logs)-1].Index }

// storesEarly reports whether logs may be written in the background. A list of members may not,
// because it can leave the leader as the only voter.
func (s *Log) storesEarly(logs []*raft.Log) bool {
	other := func(l *raft.Log) bool { return l.Type != raft.LogCommand }
	return s.early != nil && len(logs) > 0 && !slices.ContainsFunc(logs, other) && s.early()
}

// storeEarly begins to write logs. All earlier entries must be on the disk.
func (s *Log) storeEarly(logs []*raft.Log) {
	u := &unsynced{logs: logs, done: make(chan struct{})}
	s.unsynced.Store(u)
	go func() {
		defer close(u.done)
		if u.err = s.store(logs, true); u.err == nil {
			s.unsynced.Store(nil)
		}
	}()
}

// Sync waits until the entries up to index are on the disk, as far as the log has them. It fails
// only after Stop. Any goroutine can call it.
func (s *Log) Sync(index uint64) error {
	u := s.unsynced.Load()
	if u == nil || index < u.first() {
		return nil
	}
	<-u.done
	return u.err
}
