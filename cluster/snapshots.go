package cluster

import (
	"errors"
	"io"
	"log/slog"
	"math"
	"math/rand/v2"
	"net"
	"time"

	"github.com/hashicorp/raft"
)

// fullPause is the time between two snapshots of a node whose disk is full.
const fullPause = 5 * time.Second

// minTrailing is how many entries are kept behind a snapshot, however large they are.
const minTrailing = 64

// snapshotLoop takes a snapshot when the log has grown by enough bytes or entries. Raft itself only
// counts entries, which can have 100 bytes or 7 MiB. A local snapshot copies nothing, so it can be
// frequent.
func (n *Node) snapshotLoop() {
	entries, bytes := n.logs.Found()
	entries, bytes = -entries, -bytes // Appended at the last snapshot, which was before the start
	var last time.Time
	grown := n.logGrown(entries, bytes)
	tick := time.NewTicker(n.cfg.SnapshotInterval)
	defer tick.Stop()
	for due := false; ; {
		select {
		case <-grown: // a bulk load writes several times SnapshotBytes in one tick
			grown, due = nil, true
		case <-tick.C:
		case <-n.ctx.Done():
			return
		}
		nowEntries, nowBytes := n.logs.Appended()
		newBytes, newEntries := nowBytes-bytes, nowEntries-entries
		// On a full disk, the space of deleted data becomes free only with the next snapshot.
		short := time.Since(last) > fullPause && n.shortOfSpace()
		if newEntries == 0 || !short && !due {
			continue
		}
		last = time.Now()
		keep := n.trailing(newBytes / newEntries)
		released := n.holdLog(keep, newEntries, newBytes, short && n.full())
		n.setTrailing(keep)
		err := n.raft.Snapshot().Error()
		if errors.Is(err, raft.ErrNothingNewToSnapshot) { // after a start the entries are not applied yet
			continue
		}
		if err != nil {
			n.log.Warn("snapshot failed, so the log is not truncated", "error", err)
			continue
		}
		bytes, entries, due, grown = nowBytes, nowEntries, false, n.logGrown(nowEntries, nowBytes)
		if released <= n.cfg.TrailingBytes {
			continue
		}
		if err := n.logs.Shrink(n.room()); err != nil {
			n.log.Warn("cannot free the space of the log that a follower needed", "error", err)
		}
	}
}

// logGrown returns a channel that is closed when it is time for the snapshot after the one at so many
// entries and bytes. All nodes receive the same log. Without a random share they would all flush and
// compact at the same moment, and the whole cluster would be slow.
func (n *Node) logGrown(entries, bytes int64) <-chan struct{} {
	share := 0.5 + rand.Float64()/2
	more := func(most float64) int64 { return int64(min(math.Ceil(share*most), 1<<60)) }
	return n.logs.Reaches(entries+more(float64(n.cfg.SnapshotEntries)), bytes+more(float64(n.cfg.SnapshotBytes)))
}

// trailing returns how many entries are usually kept behind a snapshot. mean is the mean size of the
// latest entries.
func (n *Node) trailing(mean int64) uint64 {
	return min(max(uint64(n.cfg.TrailingBytes/max(mean, 1)), minTrailing), n.cfg.TrailingEntries)
}

// setTrailing tells Raft how many entries to keep behind its next snapshots.
func (n *Node) setTrailing(entries uint64) {
	n.reload(func(rc *raft.ReloadableConfig) { rc.TrailingLogs = entries })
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
