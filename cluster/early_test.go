package cluster

import (
	"errors"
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

// faultyLeader starts three nodes, and returns the leader, its log and the followers. No watchdog
// ends a leadership, and a busy machine does not either.
func faultyLeader(t *testing.T) (*testNode, *faultyLog, []*testNode) {
	t.Helper()
	logs := map[string]*faultyLog{}
	nodes := trio(t, func(c *Config) {
		c.StallTimeout, c.StallExit, c.StuckAfter, c.ApplyTimeout = time.Hour, 2*time.Hour, time.Hour, time.Minute
		c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLease = 2*time.Second, 2*time.Second, 2*time.Second
		c.WrapLog = func(s raft.LogStore) raft.LogStore {
			logs[c.Name] = &faultyLog{hangingLog: hangingLog{LogStore: s}}
			return logs[c.Name]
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

// The old leader has the entry in memory, and so does not lack it in Raft's eyes. It must not count
// towards the new leader's majority, and it must not need a restart either.
func TestLeaderWhoseWriteFailsStepsDownAndAcknowledgesNothing(t *testing.T) {
	t.Parallel()
	l, log, rest := faultyLeader(t)
	last := l.raft.LastIndex()
	log.full.Store(true)
	if _, err := l.Propose(t.Context(), put("a")); !errors.Is(err, fsm.ErrUnknownOutcome) {
		t.Fatalf("a write on a full disk: %v", err)
	}
	next := leaderOf(t, rest...)
	mustPut(t, next, "b")
	var unwritten raft.Log
	if err := l.logs.GetLog(last+1, &unwritten); err != nil {
		t.Fatal(err)
	}
	request := raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(next.cfg.Name), Addr: []byte(next.addr)},
		Term:      next.raft.CurrentTerm(), PrevLogEntry: unwritten.Index, PrevLogTerm: unwritten.Term,
	}
	var answer raft.AppendEntriesResponse
	if err := next.trans.AppendEntries(raft.ServerID(l.cfg.Name), "", &request, &answer); err == nil && answer.Success {
		t.Error("the node says that it has an entry which is not on its disk")
	}
	log.full.Store(false)
	waitFor(t, "the old leader to catch up", func() bool { return l.fsm.Applied() >= next.fsm.Applied() })
	sameState(t, append(rest, l)...)
}
