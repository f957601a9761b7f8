package cluster

import (
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"quinto/fsm"
	"quinto/internal/wait"
)

// fullPause is the time between two snapshots of a node whose disk is full.
const fullPause = 5 * time.Second

// minTrailing is how many entries are kept behind a snapshot, however large they are.
const minTrailing = 64

// maxCatchUpBytes limits how much more of the log is kept for a follower that has needed a snapshot.
// It is also never more than one in catchUpShare of the free bytes of the disk.
const (
	maxCatchUpBytes = 1 << 30
	catchUpShare    = 4
)

// snapshotLoop takes a snapshot when the log has grown by enough bytes or entries. Raft itself only
// counts entries, which can have 100 bytes or 7 MiB. A local snapshot copies nothing, so it can be
// frequent.
func (n *Node) snapshotLoop() {
	var bytes, entries int64 // at the last snapshot
	var last time.Time
	share := snapshotShare()
	for range wait.Ticks(n.ctx, n.cfg.SnapshotInterval) {
		nowEntries, nowBytes := n.logs.Appended()
		newBytes, newEntries := nowBytes-bytes, nowEntries-entries
		// On a full disk, the space of deleted data becomes free only with the next snapshot.
		full := errors.Is(n.health.WriteError(), fsm.ErrNoSpace) && time.Since(last) > fullPause
		if newEntries == 0 || !full && float64(newBytes) < share*float64(n.cfg.SnapshotBytes) && float64(newEntries) < share*float64(n.cfg.SnapshotEntries) {
			continue
		}
		last = time.Now()
		n.setTrailing(max(newBytes/newEntries, 1), full)
		err := n.raft.Snapshot().Error()
		if err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
			n.log.Warn("snapshot failed, so the log is not truncated", "error", err)
			continue
		}
		bytes, entries, share = nowBytes, nowEntries, snapshotShare()
	}
}

// snapshotShare returns which share of SnapshotBytes and SnapshotEntries leads to the next
// snapshot. All nodes receive the same log. Without a random share they would all flush and compact
// at the same moment, and the whole cluster would be slow.
func snapshotShare() float64 { return 0.5 + rand.Float64()/2 }

// setTrailing limits the bytes that are kept behind a snapshot. mean is the mean size of the latest
// entries.
//
// A follower that installs a snapshot then needs all entries that were written meanwhile. If they
// were gone it would need the next snapshot, and would never catch up while writes go on. So more is
// kept until it has them, unless the disk is full.
func (n *Node) setTrailing(mean int64, full bool) {
	rc := n.raft.ReloadableConfig()
	rc.TrailingLogs = min(max(uint64(n.cfg.TrailingBytes/mean), minTrailing), n.cfg.TrailingEntries)
	if !full && n.followerCatchesUp(rc.TrailingLogs/2) {
		limit := n.cfg.TrailingBytes + min(maxCatchUpBytes, n.room()/catchUpShare)
		rc.TrailingLogs = max(rc.TrailingLogs, uint64(limit/mean))
	}
	if err := n.raft.ReloadConfig(rc); err != nil {
		n.log.Warn("cannot change how many entries are kept behind a snapshot", "error", err)
	}
}

// followerCatchesUp reports whether a member that was sent a snapshot answers, and is still more than
// lag entries behind this node. It forgets the others.
func (n *Node) followerCatchesUp(lag uint64) (found bool) {
	for _, s := range n.members.Servers() {
		name := string(s.ID)
		if _, sent := n.trans.snapshotted.Load(name); !sent {
			continue
		}
		// The last exchange may be from before its start, or more than lag entries ago.
		st, err := n.monitor.Ask(n.ctx, name, n.members.PeerAddr(name, string(s.Address)))
		if err != nil {
			st = n.monitor.Status(name)
		}
		if st != nil && st.LastIndex+lag < n.raft.LastIndex() {
			found = true
		} else {
			n.trans.snapshotted.Delete(name)
		}
	}
	return found
}

// isBenign finds errors and warnings of Raft that are none: after a start, and after a snapshot was
// installed, Raft finds nothing to snapshot and calls that an error; a connection that this node
// closed itself is not an error; and a follower that is told of a commit may not have the entry yet
// (see tellCommit).
func isBenign(level slog.Level, message string, args []any) bool {
	if level < slog.LevelError {
		return message == "failed to get previous log"
	}
	for _, a := range args {
		if err, ok := a.(error); ok && (errors.Is(err, raft.ErrNothingNewToSnapshot) || errors.Is(err, net.ErrClosed) || errors.Is(err, io.ErrClosedPipe)) {
			return true
		}
	}
	return false
}
