package cluster

import (
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"quinto/fsm"
)

// faultyLog is a log whose appends can hang or fail.
type faultyLog struct {
	hangingLog
	full atomic.Bool
}

func (f *faultyLog) StoreLogs(logs []*raft.Log) error {
	if f.full.Load() {
		return syscall.ENOSPC
	}
	return f.hangingLog.StoreLogs(logs)
}

// faultyLeader starts three nodes, and returns the leader, its log and the followers. Unless change
// says so, no watchdog ends a leadership, and a busy machine does not either.
func faultyLeader(t *testing.T, change ...func(*Config)) (*testNode, *faultyLog, []*testNode) {
	t.Helper()
	logs := map[string]*faultyLog{}
	nodes := trio(t, func(c *Config) {
		c.StallTimeout, c.StallExit, c.StuckAfter, c.ApplyTimeout = time.Hour, 2*time.Hour, time.Hour, time.Minute
		keepLeader(c)
		c.WrapLog = func(s raft.LogStore) raft.LogStore {
			logs[c.Name] = &faultyLog{hangingLog: hangingLog{LogStore: s}}
			return logs[c.Name]
		}
		for _, f := range change {
			f(c)
		}
	})
	l := leaderOf(t, nodes...)
	mustPut(t, l, "before")
	sameState(t, nodes...)
	return l, logs[l.cfg.Name], others(l, nodes)
}

func TestFollowersWriteWhileTheLeaderDoes(t *testing.T) {
	t.Parallel()
	l, log, rest := faultyLeader(t)
	last, slow := l.raft.LastIndex(), make(chan struct{})
	log.hang.Store(&slow)
	done := make(chan error, 1)
	go func() {
		_, err := l.Propose(t.Context(), put("a"))
		done <- err
	}()
	waitFor(t, "the followers to have the entry", func() bool { return min(rest[0].raft.LastIndex(), rest[1].raft.LastIndex()) > last })
	time.Sleep(200 * time.Millisecond) // for their answers
	if commit := l.raft.CommitIndex(); commit > last {
		t.Errorf("entry %d is committed, and the leader's disk ends at %d", commit, last)
	}
	close(slow)
	if err := <-done; err != nil || !has(t, rest[0], "a") {
		t.Errorf("the write: %v", err)
	}
}

// heartbeatOf returns an empty message of n in a term.
func heartbeatOf(n *testNode, term uint64) *raft.AppendEntriesRequest {
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.cfg.Name), Addr: []byte(n.addr)}
	return &raft.AppendEntriesRequest{RPCHeader: header, Term: term}
}

// failWrite makes the leader's disk fail, and returns once Raft has an entry that is not written.
func failWrite(t *testing.T, l *testNode, log *faultyLog) (unwritten raft.Log) {
	t.Helper()
	log.full.Store(true)
	go func() { _, _ = l.Propose(t.Context(), put("a")) }()
	waitFor(t, "an entry that is not written", func() bool {
		written, _ := log.LastIndex()
		return l.logs.GetLog(written+1, &unwritten) == nil
	})
	return unwritten
}

// The old leader has the entry in memory, and so does not lack it in Raft's eyes. It must not count
// towards a new leader's majority, and it must not need a restart either.
func TestLeaderWhoseWriteFailsAcknowledgesNothing(t *testing.T) {
	t.Parallel()
	l, log, rest := faultyLeader(t)
	unwritten := failWrite(t, l, log)
	request := heartbeatOf(rest[0], l.Term()+1)
	request.PrevLogEntry, request.PrevLogTerm = unwritten.Index, unwritten.Term
	answered := make(chan error, 1)
	go func() {
		answered <- rest[0].trans.AppendEntries(raft.ServerID(l.cfg.Name), "", request, &raft.AppendEntriesResponse{})
	}()
	select {
	case err := <-answered:
		t.Errorf("the node has answered about an entry which is not on its disk: %v", err)
	case <-time.After(300 * time.Millisecond):
	}
	log.full.Store(false)
	waitFor(t, "the old term to end", func() bool { return l.Term() > unwritten.Term })
	nodes := append(rest, l)
	mustPut(t, leaderOf(t, nodes...), "b")
	sameState(t, nodes...)
}

// Raft cannot be made to forget the entry, so the node would hold up elections with it for ever.
func TestLeaderWhoseWriteKeepsFailingEnds(t *testing.T) {
	t.Parallel()
	l, log, rest := faultyLeader(t, func(c *Config) { c.StallTimeout, c.StallExit = 3*time.Second, 5*time.Second })
	failWrite(t, l, log)
	waitFor(t, "the node to end", func() bool {
		select {
		case <-l.health.Failed():
			return true
		default:
			return false
		}
	})
	mustPut(t, leaderOf(t, rest...), "b")
}

func TestLeaderWithoutSpaceWaitsForItsDisk(t *testing.T) {
	t.Parallel()
	var free atomic.Uint64
	free.Store(1 << 40)
	l, _, rest := faultyLeader(t, func(c *Config) {
		c.MinFreeBytes, c.FreeBytes = 1<<20, func() (uint64, error) { return free.Load(), nil }
	})
	if !l.writesEarly() {
		t.Error("a leader with space does not write in the background")
	}
	free.Store(1 << 10)
	nodes := append(rest, l)
	waitFor(t, "all to lack space", func() bool {
		return !slices.ContainsFunc(nodes, func(n *testNode) bool { return n.health.WriteError() == nil })
	})
	if leaderOf(t, nodes...).writesEarly() {
		t.Error("an entry that does not fit would be tried for ever")
	}
}

// Raft would handle the heartbeat beside its main loop, which then stores one more command as the
// leader, with the other leader's term. That leader's entry at the same index would seem the same.
func TestDeposedLeaderStoresNothingInTheNewTerm(t *testing.T) {
	t.Parallel()
	l, _, rest := faultyLeader(t)
	old, last := l.lead.now.Load(), l.raft.LastIndex()
	if err := rest[0].trans.AppendEntries(raft.ServerID(l.cfg.Name), "", heartbeatOf(rest[0], old.number+1), &raft.AppendEntriesResponse{}); err != nil {
		t.Fatal(err)
	}
	err := l.raft.Apply(fsm.EncodeGroup(old.cluster, nil), time.Second).Error()
	for index := last + 1; index <= l.raft.LastIndex(); index++ {
		var e raft.Log
		if l.logs.GetLog(index, &e) == nil && e.Term == old.number+1 {
			t.Errorf("the leader of term %d has stored entry %d with term %d: %v", old.number, e.Index, e.Term, err)
		}
	}
}
