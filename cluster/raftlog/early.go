package raftlog

import (
	"math"
	"slices"

	"github.com/hashicorp/raft"
)

// All is the index that makes Sync wait for every entry.
const All = math.MaxUint64

// Early is the node of a log that takes entries before they are on the disk, so that a leader can
// send them while it syncs (Ongaro's thesis, 10.2.1). Raft counts such a copy at once. So the node
// must call Sync before Raft hears of another copy, and before it acknowledges one of its own.
// docs/adr/0051-send-while-syncing.md has the proof.
type Early interface {
	// NeedsFollower reports whether this node leads, and can commit nothing without the answer of a
	// follower. Only Raft's main loop calls it.
	NeedsFollower() bool
	// WriteFailed is told that entries which Raft takes for stored are not. They stay in memory,
	// and the log fails every change until it can write them.
	WriteFailed(error)
}

// unsynced is one append that has returned before its entries were on the disk.
type unsynced struct {
	logs []*raft.Log
	turn chan struct{} // has one token while nobody writes them, and is closed once they are written
}

func (u *unsynced) first() uint64 { return u.logs[0].Index }
func (u *unsynced) last() uint64  { return u.logs[len(u.logs)-1].Index }

// storesEarly reports whether logs may be written in the background. A list of members may not,
// because it can leave the leader as the only voter.
func (s *Log) storesEarly(logs []*raft.Log) bool {
	other := func(l *raft.Log) bool { return l.Type != raft.LogCommand }
	return s.early != nil && len(logs) > 0 && !slices.ContainsFunc(logs, other) && s.early.NeedsFollower()
}

// storeEarly begins to write logs. All earlier entries must be on the disk.
func (s *Log) storeEarly(logs []*raft.Log) {
	u := &unsynced{logs: logs, turn: make(chan struct{}, 1)}
	u.turn <- struct{}{}
	s.unsynced.Store(u)
	s.writers.Go(func() {
		if err := s.Sync(u.first()); err != nil {
			s.early.WriteFailed(err)
		}
	})
}

// Sync returns nil once the entries up to index are on the disk, as far as the log has them. If an
// earlier attempt has failed, it makes another one, and returns its error. Any goroutine can call it.
func (s *Log) Sync(index uint64) error {
	u := s.unsynced.Load()
	if u == nil || index < u.first() {
		return nil
	}
	if _, unwritten := <-u.turn; !unwritten {
		return nil
	}
	if err := s.store(u.logs); err != nil {
		u.turn <- struct{}{}
		return err
	}
	s.unsynced.Store(nil)
	close(u.turn)
	return nil
}
