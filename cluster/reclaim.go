package cluster

import (
	"errors"
	"math"

	"quinto/fsm"
	"quinto/internal/wait"
)

// reclaimLoop frees space while the disk is full. The file of the log never shrinks by itself, and
// the store only while it is written to. They could otherwise hold the space that is missing,
// however much is deleted.
//
// The log only gives its space back after a deletion. New records would otherwise take it, and the
// store would lack the room to compact when something is deleted later.
func (n *Node) reclaimLoop() {
	seen := n.fsm.Position().Revision
	wasFull, deleted := false, false
	for range wait.Ticks(n.ctx, fullPause) {
		full, now := errors.Is(n.health.WriteError(), fsm.ErrNoSpace), n.fsm.Position().Revision
		deleted = full && (deleted || n.deletedAfter(seen))
		if full && wasFull { // by now there is a snapshot of the last writes
			var err error
			if deleted {
				err = n.shrinkLog()
			}
			if err = errors.Join(err, n.store.Shrink(n.ctx, n.room())); err != nil && n.ctx.Err() == nil {
				n.log.Warn("cannot free space", "error", err)
			}
		}
		wasFull, seen = full, now
	}
}

// deletedAfter reports whether something was deleted after this revision, or may have been.
func (n *Node) deletedAfter(revision fsm.Revision) (deleted bool) {
	v, err := n.fsm.View()
	if err != nil {
		return true
	}
	defer v.Close()
	err = v.Events(revision, func(e *fsm.Event) bool {
		deleted = e.Action == fsm.ActionDelete || e.Action == fsm.ActionDeleteTree || e.Action == fsm.ActionFlush
		return !deleted
	})
	return deleted || err != nil
}

// shrinkLog removes the entries that every member has applied, and frees their space. It keeps what
// a member lacks, because that one would need a snapshot instead, and may have no room for it.
func (n *Node) shrinkLog() error {
	if err := n.truncateLog(n.appliedByOthers(0)); err != nil {
		return err
	}
	return n.logs.Shrink(n.room())
}

// appliedByOthers returns the last entry that all other members have applied. One that is further
// behind than least, or does not answer, counts as being there.
func (n *Node) appliedByOthers(least uint64) uint64 {
	applied := uint64(math.MaxUint64)
	for _, s := range n.members.Servers() {
		if string(s.ID) == n.cfg.Name {
			continue
		}
		if st := n.monitor.Status(string(s.ID)); st != nil {
			applied = min(applied, st.Applied)
		} else {
			applied = 0
		}
	}
	return max(applied, least)
}

// truncateLog removes the entries before index, as far as the snapshot covers them. The entry index
// stays, because an append names the entry before it.
func (n *Node) truncateLog(index uint64) error {
	snapshot, _ := n.store.SnapshotMeta()
	if index = min(index, snapshot.Index); index == 0 {
		return nil
	}
	return n.logs.Truncate(index - 1)
}

// room returns the free space of the disk in bytes, or 0 if it is not known.
func (n *Node) room() int64 {
	free, err := n.watchdog.FreeBytes()
	if err != nil {
		return 0
	}
	return int64(free)
}
