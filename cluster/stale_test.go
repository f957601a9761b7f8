package cluster

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// A deposed leader has entries at the end of its log that were never acknowledged. When it comes
// back and receives a snapshot that covers later entries, those must be gone: neither the archive
// nor a follower may get them.
func TestSnapshotReplacesAStaleLog(t *testing.T) {
	t.Parallel()
	nodes := trio(t, func(c *Config) {
		c.ArchiveHoldBytes = 1 << 20
		c.SnapshotEntries, c.TrailingEntries, c.SnapshotInterval = 40, 10, 20*time.Millisecond
	})
	l := leaderOf(t, nodes...)
	rest := others(l, nodes)
	mustPut(t, l, "before")
	away := rest[0]
	waitFor(t, "all entries to be applied", func() bool { return away.fsm.Applied() >= l.fsm.Applied() })
	away.stop(t)
	stale := appendStale(t, away.cfg, 3)
	for range 20 {
		for range 20 {
			mustPut(t, l, "after")
		}
		l.Archived(l.fsm.Applied())
		rest[1].Archived(l.fsm.Applied())
		if first, err := l.logs.FirstIndex(); err == nil && first > stale {
			break
		}
		time.Sleep(50 * time.Millisecond)
	}
	if err := l.raft.Snapshot().Error(); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		t.Fatal(err)
	}
	again := startNode(t, away.cfg)
	ready(t, again)
	if first, err := l.logs.FirstIndex(); err != nil || first <= stale {
		t.Fatalf("the leader's log begins at %d, %v", first, err)
	}
	waitFor(t, "the snapshot", func() bool { return again.fsm.Applied() >= l.fsm.Applied() })
	if logs, err := again.ownEntries(stale, stale); !errors.Is(err, ErrCompacted) {
		t.Errorf("it returns entry %d, which was never acknowledged: %v %v", stale, logs, err)
	}
	mustPut(t, l, "more")
	sameState(t, l, again)
	cfg := again.cfg
	again.stop(t)
	last := startNode(t, cfg)
	ready(t, last)
	sameState(t, l, last)
}

// appendStale appends entries to the log of a stopped node that no other node has. It returns the
// index of the first one.
func appendStale(t *testing.T, c Config, count uint64) uint64 {
	t.Helper()
	c = c.withDefaults()
	log, _, err := c.openLog()
	if err != nil {
		t.Fatal(err)
	}
	last, err := log.LastIndex()
	if err != nil {
		t.Fatal(err)
	}
	for i := range count {
		var l raft.Log
		if err := log.GetLog(last+i, &l); err != nil {
			t.Fatal(err)
		}
		l.Index++
		if err := log.StoreLog(&l); err != nil {
			t.Fatal(err)
		}
	}
	if err := log.Close(); err != nil {
		t.Fatal(err)
	}
	return last + 1
}

// fullAfterCut is a disk that fills up when the end of the log was deleted, so that the next
// appends fail.
type fullAfterCut struct {
	raft.LogStore
	fails, failed atomic.Int32
}

func (f *fullAfterCut) DeleteRange(from, to uint64) error {
	last, err := f.LastIndex()
	if err == nil && to >= last {
		f.fails.Store(3)
	}
	return errors.Join(err, f.LogStore.DeleteRange(from, to))
}

func (f *fullAfterCut) StoreLogs(logs []*raft.Log) error {
	if f.fails.Add(-1) >= 0 {
		f.failed.Add(1)
		return syscall.ENOSPC
	}
	return f.LogStore.StoreLogs(logs)
}

// Raft forgets that it has deleted the end of a log when the next append fails. The node then never
// caught up again, and acknowledged entries that it no longer had. Found by scripts/sim.
func TestAppendAfterADeletionIsRetried(t *testing.T) {
	disks := map[string]*fullAfterCut{}
	nodes := trio(t, func(c *Config) {
		disk := &fullAfterCut{}
		disks[c.Name] = disk
		c.WrapLog = func(inner raft.LogStore) raft.LogStore {
			disk.LogStore = inner
			return disk
		}
	})
	old := leaderOf(t, nodes...)
	mustPut(t, old, "before")
	rest := others(old, nodes)
	isolate(old, rest, true)
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	if _, err := old.Propose(ctx, put("lost")); err == nil {
		t.Fatal("a write without a majority was acknowledged")
	}
	l := leaderOf(t, rest...)
	for range 5 {
		mustPut(t, l, "after")
	}
	isolate(old, rest, false)
	waitFor(t, "the failing disk", func() bool { return disks[old.cfg.Name].failed.Load() == 3 })
	mustPut(t, l, "more")
	sameState(t, nodes...)
}

// A leader may send its snapshot twice. By the second time, the node may already have later
// entries. Raft returned to the state and the members at the snapshot, deleted those entries, and
// still acknowledged them. At the next commit the process crashed. Found by scripts/sim.
func TestSnapshotIsNotInstalledTwice(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	l := leaderOf(t, nodes...)
	mustPut(t, l, "a")
	f := others(l, nodes)[0]
	waitFor(t, "the entry", func() bool { return f.fsm.Applied() >= l.fsm.Applied() })
	index, term := l.fsm.Applied(), l.raft.CurrentTerm()
	mustPut(t, l, "b")
	waitFor(t, "the next entry", func() bool { return f.fsm.Applied() > index })
	request := raft.InstallSnapshotRequest{
		RPCHeader:       raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(l.cfg.Name), Addr: []byte(l.addr)},
		SnapshotVersion: raft.SnapshotVersionMax, Term: term, LastLogIndex: index, LastLogTerm: term, Size: 5,
	}
	var answer raft.InstallSnapshotResponse
	err := l.trans.InstallSnapshot(raft.ServerID(f.cfg.Name), raft.ServerAddress(f.addr), &request, &answer, strings.NewReader("never"))
	if err != nil || !answer.Success {
		t.Errorf("%+v %v", answer, err)
	}
	if got := f.fsm.Applied(); got <= index || len(f.members.Servers()) != 3 {
		t.Errorf("at entry %d with %d members", got, len(f.members.Servers()))
	}
	mustPut(t, l, "c")
	sameState(t, nodes...)
}

// A leader that does not know what a node has, for example because it never heard that its snapshot
// was installed, sends entries that the node's snapshot covers. Raft refused them, and the node had
// the leader's snapshot already, so neither of them ever got further.
func TestEntriesThatASnapshotCoversAreAccepted(t *testing.T) {
	t.Parallel()
	l, away, _ := behind(t)
	f := startNode(t, away.cfg)
	ready(t, f)
	mustPut(t, l, "later")
	waitFor(t, "the later entry", func() bool { return f.fsm.Applied() >= l.fsm.Applied() })
	first, err := f.logs.FirstIndex()
	if err != nil || first < 10 || !f.logs.Covers(first-1) {
		t.Fatalf("its log begins at %d, %v", first, err)
	}
	applied, term := f.fsm.Applied(), l.raft.CurrentTerm()
	request := raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(l.cfg.Name), Addr: []byte(l.addr)},
		Term:      term, PrevLogEntry: first - 3, PrevLogTerm: term,
	}
	for i := first - 2; i <= first; i++ {
		var entry raft.Log
		if err := l.logs.GetLog(i, &entry); err != nil {
			t.Fatal(err)
		}
		request.Entries = append(request.Entries, &entry)
	}
	var answer raft.AppendEntriesResponse
	err = l.trans.AppendEntries(raft.ServerID(f.cfg.Name), raft.ServerAddress(f.addr), &request, &answer)
	if err != nil || !answer.Success {
		t.Errorf("%+v %v", answer, err)
	}
	if got := f.fsm.Applied(); got < applied {
		t.Errorf("it went back from entry %d to %d", applied, got)
	}
	mustPut(t, l, "last")
	sameState(t, l, f)
}

// silent is a reader that returns nothing until it is closed, like a machine that has lost power.
type silent chan struct{}

func (s silent) Read([]byte) (int, error) {
	<-s
	return 0, errors.New("over")
}

// While Raft receives a snapshot, it neither votes nor answers. If the sender's machine was gone, it
// waited for minutes, until the operating system gave up the connection.
func TestSnapshotFromASilentLeaderIsGivenUp(t *testing.T) {
	t.Parallel()
	nodes := trio(t, func(c *Config) { c.StallTimeout = 300 * time.Millisecond })
	l := leaderOf(t, nodes...)
	mustPut(t, l, "a")
	f := others(l, nodes)[0]
	waitFor(t, "the entry", func() bool { return f.fsm.Applied() >= l.fsm.Applied() })
	request := raft.InstallSnapshotRequest{
		RPCHeader:       raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(l.cfg.Name), Addr: []byte(l.addr)},
		SnapshotVersion: raft.SnapshotVersionMax, Term: l.raft.CurrentTerm(), LastLogIndex: l.fsm.Applied() + 1000, LastLogTerm: l.raft.CurrentTerm(), Size: 5,
		Configuration: raft.EncodeConfiguration(raft.Configuration{Servers: l.members.Servers()}),
	}
	rest, sent := make(silent), make(chan error, 1)
	go func() {
		var answer raft.InstallSnapshotResponse
		sent <- l.trans.InstallSnapshot(raft.ServerID(f.cfg.Name), raft.ServerAddress(f.addr), &request, &answer, rest)
	}()
	defer func() {
		close(rest)
		if err := <-sent; err == nil {
			t.Error("half a snapshot was installed")
		}
	}()
	time.Sleep(50 * time.Millisecond) // so that the snapshot is on its way, most of the time
	mustPut(t, leaderOf(t, nodes...), "b")
	sameState(t, nodes...)
}

// A leader that is cut off appends entries that never commit. The next leader replaces them. The
// log must open after that, with all that was acknowledged and nothing else.
func TestLeaderLosesUncommittedEntriesAndRestarts(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	mustPut(t, leaderOf(t, nodes...), "before")
	var old *testNode
	var lost raft.Log
	waitFor(t, "a leader with an entry of its own", func() bool {
		old = leaderOf(t, nodes...)
		isolate(old, others(old, nodes), true)
		_, err := old.Propose(t.Context(), put("lost"))
		if err == nil {
			t.Fatal("a leader committed alone")
		}
		if old.logs.GetLog(old.raft.LastIndex(), &lost) == nil && bytes.Contains(lost.Data, []byte("/buckets/lost")) {
			return true
		}
		isolate(old, others(old, nodes), false) // it had stepped down already
		return false
	})
	rest := others(old, nodes)
	mustPut(t, leaderOf(t, rest...), "after")
	isolate(old, rest, false)
	waitFor(t, "its entry to be replaced", func() bool {
		var l raft.Log
		return old.logs.GetLog(lost.Index, &l) == nil && l.Term > lost.Term
	})
	old.crash(t)
	again := startNode(t, old.cfg)
	ready(t, again)
	if !has(t, again, "before") || !has(t, again, "after") || has(t, again, "lost") {
		t.Error("the node does not have exactly the acknowledged writes")
	}
	sameState(t, append(rest, again)...)
}
