package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"testing"

	"quinto/fsm"
)

// The file of the log alone fills the disk: the state is small, because one record is written again
// and again. The node must write again after any deletion.
func TestLogDoesNotKeepTheDiskFull(t *testing.T) {
	t.Parallel()
	c := testConfig(t, "solo")
	c.MinFreeBytes = 16 << 20
	c.FreeBytes = func() (uint64, error) {
		info, err := os.Stat(c.logPath())
		if err != nil {
			return 0, err
		}
		return uint64(max(44<<20-info.Size(), 8<<20)), nil
	}
	n := startNode(t, c)
	ready(t, n)
	mustPut(t, n, "small")
	large := put("large")
	large.Ops[0].Data = fmt.Appendf(nil, `{"x":"%s"}`, bytes.Repeat([]byte("x"), 100<<10))
	for free, _ := c.FreeBytes(); free >= uint64(c.MinFreeBytes); free, _ = c.FreeBytes() {
		if _, err := n.Propose(t.Context(), large); err != nil && !errors.Is(err, fsm.ErrNoSpace) {
			t.Fatal(err)
		}
	}
	waitFor(t, "writes to be refused", func() bool { return errors.Is(n.WriteError(), fsm.ErrNoSpace) })
	if _, err := n.Propose(t.Context(), fsm.Txn{Now: n.Now(), Ops: []fsm.Op{{Type: fsm.OpDelete, Path: "/buckets/small"}}}); err != nil {
		t.Fatal(err)
	}
	waitFor(t, "writes to be accepted", func() bool { return n.WriteError() == nil })
	mustPut(t, n, "after")
	n.stop(t)
	n = startNode(t, c)
	if ready(t, n); !has(t, n, "large") || !has(t, n, "after") {
		t.Error("a write is lost")
	}
}

// A full disk takes no entries from a member that is away.
func TestReclaimKeepsWhatAMemberLacks(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	l := leaderOf(t, nodes...)
	away := others(l, nodes)[0]
	away.stop(t)
	lacks := l.raft.LastIndex() + 1
	for range 5 {
		mustPut(t, l, "missed")
	}
	waitFor(t, "a snapshot", func() bool {
		_ = l.raft.Snapshot().Error() // its index decides
		meta, _ := l.store.SnapshotMeta()
		return meta.Index > lacks+1
	})
	firstAfterReclaim := func() uint64 {
		reclaimed := l.shrinkLog()
		first, err := l.logs.FirstIndex()
		if err = errors.Join(reclaimed, err); err != nil {
			t.Fatal(err)
		}
		return first
	}
	if first := firstAfterReclaim(); first > lacks {
		t.Errorf("the log begins at %d, but a member lacks %d", first, lacks)
	}
	ready(t, startNode(t, away.cfg))
	waitFor(t, "the entries to go", func() bool { return firstAfterReclaim() > lacks })
}

// Files are refused long before other writes. Small ones are in the log, which kept their space.
func TestLogDoesNotKeepFilesOut(t *testing.T) {
	t.Parallel()
	c := testConfig(t, "solo")
	c.MinFreeBytes, c.FileReserveBytes = 1<<20, 84<<20
	c.FreeBytes = func() (uint64, error) {
		info, err := os.Stat(c.logPath())
		if err != nil {
			return 0, err
		}
		return uint64(90<<20 - info.Size()), nil
	}
	n := startNode(t, c)
	ready(t, n)
	large := put("large")
	large.Ops[0].Data = make([]byte, 100<<10)
	for range 80 {
		if _, err := n.Propose(t.Context(), large); err != nil {
			t.Fatal(err)
		}
	}
	if !n.shortOfSpace() {
		t.Fatal("the log has not taken the room for files")
	}
	mustPut(t, n, "large") // as a record loses its file
	waitFor(t, "room for files", func() bool { return !n.shortOfSpace() })
}

func TestEachNodeKnowsThatPeersLackRoomForFiles(t *testing.T) {
	t.Parallel()
	for _, n := range trio(t, func(c *Config) { c.FileReserveBytes = 1 << 60 }) {
		waitFor(t, "the status of the others", func() bool { return !n.PeersHaveRoom() })
	}
}
