package cluster

import (
	"errors"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// catchingUp is a cluster with a follower that has installed a snapshot, and hangs in its first append.
type catchingUp struct {
	t                *testing.T
	leader, follower *testNode
	installed        uint64 // index of that snapshot
	release          func() // lets the follower go on
}

const fewTrailing = 16

// startCatchingUp starts one, whose leader has taken snapshots since. Its disks have so many bytes free.
func startCatchingUp(t *testing.T, free uint64) *catchingUp {
	t.Helper()
	u := justInstalled(t, free)
	u.write(4*fewTrailing, 1)
	return u
}

// justInstalled is like startCatchingUp, but writes nothing after the installation.
func justInstalled(t *testing.T, free uint64) *catchingUp {
	t.Helper()
	nodes := trio(t, func(c *Config) {
		c.SnapshotEntries, c.SnapshotBytes, c.SnapshotInterval = 2*fewTrailing, 128<<10, 10*time.Millisecond
		c.TrailingEntries, c.TrailingBytes = fewTrailing, 64<<10
		c.ExchangeInterval, c.RaftTimeout, c.StallTimeout, c.StuckAfter = 50*time.Millisecond, time.Minute, time.Minute, time.Minute
		// With one follower left, a busy machine could otherwise depose the leader.
		keepLeader(c)
		c.MinFreeBytes, c.FreeBytes = -1, func() (uint64, error) { return free, nil }
	})
	u := &catchingUp{t: t, leader: leaderOf(t, nodes...)}
	away := others(u.leader, nodes)[0]
	away.stop(t)
	left := u.leader.raft.LastIndex()
	u.writeUntil("a log without what the follower needs", 1, func() bool { return u.first() > left+fewTrailing })
	slow := make(chan struct{})
	c := away.cfg
	c.WrapLog = func(s raft.LogStore) raft.LogStore {
		log := &hangingLog{LogStore: s}
		log.hang.Store(&slow)
		return log
	}
	u.follower, u.release = startNode(t, c), sync.OnceFunc(func() { close(slow) })
	t.Cleanup(u.release)
	waitFor(t, "the snapshot", func() bool {
		st := u.leader.monitor.Status(c.Name)
		u.installed = u.follower.raft.LastIndex()
		return u.installed > left && st != nil && st.LastIndex == u.installed
	})
	return u
}

// first returns the first index of the leader's log.
func (u *catchingUp) first() uint64 {
	index, _ := u.leader.logs.FirstIndex()
	return index
}

// writeUntil writes entries of about so many bytes.
func (u *catchingUp) writeUntil(what string, size int, ok func() bool) {
	u.t.Helper()
	waitFor(u.t, what, func() bool {
		txn := put("r")
		txn.Ops[0].Data = []byte(`{"x":"` + strings.Repeat("x", size) + `"}`)
		if _, err := u.leader.Propose(u.t.Context(), txn); err != nil {
			u.t.Fatal(err)
		}
		return ok()
	})
}

// write writes at least so many entries, until a snapshot of the leader covers them.
func (u *catchingUp) write(entries uint64, size int) {
	u.t.Helper()
	goal := u.leader.raft.LastIndex() + entries
	u.writeUntil("the entries", size, func() bool { return u.leader.raft.LastIndex() >= goal })
	u.writeUntil("a snapshot of them", 1, func() bool {
		meta, _ := u.leader.store.SnapshotMeta()
		return meta.Index >= goal
	})
}

// The leader used to truncate what was written meanwhile, so that one snapshot followed another. Found
// by the suite failover.
func TestFollowerNeedsOnlyOneSnapshotWhileWritesGoOn(t *testing.T) {
	t.Parallel()
	u := startCatchingUp(t, 1<<30)
	size := func() int64 {
		info, err := os.Stat(u.leader.cfg.logPath())
		if err != nil {
			t.Fatal(err)
		}
		return info.Size()
	}
	received, _ := u.follower.store.Receiving()
	u.write(32, 128<<10)
	held := size()
	u.release()
	sameState(t, u.leader, u.follower)
	if now, _ := u.follower.store.Receiving(); now != received {
		t.Errorf("%d more bytes of snapshots", now-received)
	}
	u.writeUntil("a small file again", 1, func() bool { return size() < held/2 })
}

// The hold began only with the leader's next snapshot. One that was already under way truncated the log,
// and so did one that Raft took by itself. A planned stop then left no majority that was up to date.
func TestLogIsHeldAsSoonAsASnapshotIsSent(t *testing.T) {
	t.Parallel()
	u := justInstalled(t, 1<<30)
	u.leader.setTrailing(1) // so that few writes are enough, and seldom lead to holdLog
	goal := u.leader.raft.LastIndex() + 2
	u.writeUntil("entries after the snapshot", 1, func() bool { return u.leader.raft.LastIndex() >= goal })
	_ = u.leader.raft.Snapshot().Error() // it has nothing to do if the node has just taken one
	if u.first() > u.installed {
		t.Errorf("the log begins at %d, and the follower has %d", u.first(), u.installed)
	}
}

func TestLogIsHeldWithinAShareOfTheDisk(t *testing.T) {
	t.Parallel()
	u := startCatchingUp(t, 6<<20)
	if u.write(16, 32<<10); u.first() > u.installed {
		t.Fatal("a few large entries have ended the hold")
	}
	u.write(24, 32<<10)
	u.write(2*fewTrailing, 1)
	if u.first() <= u.installed {
		t.Error("the log is held beyond its limit")
	}
}

func TestScrubDoesNotCopyAHeldLog(t *testing.T) {
	t.Parallel()
	u := startCatchingUp(t, 1<<30)
	if err := u.leader.ScrubLog(u.installed, 1, false); !errors.Is(err, ErrLogNeeded) {
		t.Errorf("without force: %v", err)
	}
	if err := u.leader.ScrubLog(u.installed, 1, true); err != nil || u.first()+2*fewTrailing < u.leader.raft.LastIndex() {
		t.Errorf("with force: %v, and the log has the entries from %d to %d", err, u.first(), u.leader.raft.LastIndex())
	}
}
