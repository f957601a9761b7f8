package cluster

import (
	"errors"
	"math"
	"time"

	"quinto/fsm"
	"quinto/internal/wait"
)

// reclaimPause is the least time between two rounds of reclaimLoop while writes go on, which wait for it.
const reclaimPause = time.Minute

// reclaimLoop frees space while the node is short of it. The file of the log never shrinks by itself,
// and the store only while it is written to. They could otherwise hold the space that is missing,
// however much is deleted.
//
// The log only gives its space back after a deletion. New records would otherwise take it, and the
// store would lack the room to compact when something is deleted later.
func (n *Node) reclaimLoop() {
	seen := n.fsm.Position().Revision
	wasShort, deleted := false, false
	var last time.Time
	for range wait.Ticks(n.ctx, fullPause) {
		short, now := n.shortOfSpace(), n.fsm.Position().Revision
		deleted = short && (deleted || n.deletedAfter(seen))
		// By now there is a snapshot of the last writes.
		if short && wasShort && (n.full() || deleted && time.Since(last) > reclaimPause) {
			var err error
			if deleted {
				err = n.shrinkLog()
			}
			if err = errors.Join(err, n.store.Shrink(n.ctx, n.roomToShrink())); err != nil && n.ctx.Err() == nil {
				n.log.Warn("cannot free space", "error", err)
			}
			last = time.Now()
		}
		wasShort, seen = short, now
	}
}

// full reports whether this node refuses writes for want of space.
func (n *Node) full() bool { return errors.Is(n.health.WriteError(), fsm.ErrNoSpace) }

// shortOfSpace reports whether this node refuses writes or files for want of space.
func (n *Node) shortOfSpace() bool {
	if full := n.full(); full || n.cfg.FileReserveBytes <= 0 || n.cfg.Memory {
		return full
	}
	free, err := n.watchdog.FreeBytes()
	return err == nil && int64(free) < n.cfg.FileReserveBytes
}

// PeersHaveRoom reports whether no other member has said that it has less free space than its
// Config.FileReserveBytes.
func (n *Node) PeersHaveRoom() bool {
	for _, s := range n.members.Servers() {
		if st := n.monitor.Status(string(s.ID)); st != nil && st.Disk.Size > 0 && st.Disk.Free < st.FileReserve {
			return false
		}
	}
	return true
}

// roomToShrink returns the bytes that a copy may take. It must not stop writes that still pass.
func (n *Node) roomToShrink() int64 {
	if n.full() {
		return n.room()
	}
	return n.room() - n.cfg.MinFreeBytes
}

// deletedAfter reports whether something was deleted after this revision, or may have been. While
// only files are refused, updates count too, because that is how the file of a record is deleted.
func (n *Node) deletedAfter(revision fsm.Revision) (deleted bool) {
	v, err := n.fsm.View()
	if err != nil {
		return true
	}
	defer v.Close()
	err = v.Events(revision, func(e *fsm.Event) bool {
		deleted = e.Action != fsm.ActionCreate && (e.Action != fsm.ActionUpdate || !n.full())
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
	return n.logs.Shrink(n.roomToShrink())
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
