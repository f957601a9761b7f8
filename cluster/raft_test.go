package cluster

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/raftlog"
)

// A node that stops waits for a heartbeat that it is still handling. The heartbeat may contain a
// new leader's term, which Raft writes to the log, and the library panics if the log is already
// closed.
func TestLogIsNotClosedDuringAHeartbeat(t *testing.T) {
	n := startNode(t, testConfig(t, "solo"))
	ready(t, n)
	begun, goOn, noted := make(chan struct{}), make(chan struct{}), make(chan error, 1)
	n.trans.SetHeartbeatHandler(func(raft.RPC) { // in the goroutine of the connection, as Raft does
		close(begun)
		<-goOn
		noted <- n.stable.SetUint64([]byte(raftlog.TermKey), n.Term()+1)
	})
	go n.trans.heartbeat(raft.RPC{})
	<-begun
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		n.stop(t)
	}()
	waitFor(t, "the end of Raft", func() bool { return n.raft.State() == raft.Shutdown })
	select {
	case <-ended:
		t.Error("the node stopped during a heartbeat")
	case <-time.After(300 * time.Millisecond):
	}
	close(goOn)
	if err := <-noted; err != nil {
		t.Errorf("the log was closed during a heartbeat: %v", err)
	}
	<-ended
	answer := make(chan raft.RPCResponse, 1)
	n.trans.heartbeat(raft.RPC{RespChan: answer})
	if a := <-answer; !errors.Is(a.Error, raft.ErrRaftShutdown) {
		t.Errorf("a heartbeat after the node had stopped: %v", a.Error)
	}
}

// Each message here follows one of term 2 with the commit index 10.
func TestHeardCommitGoesOnlyAsFarAsAMessageShows(t *testing.T) {
	for name, c := range map[string]struct{ term, previous, entries, commit, want uint64 }{
		"brings the entry":       {2, 8, 2, 8, 10},
		"brings more":            {2, 8, 5, 8, 10},
		"ends before it":         {2, 6, 2, 6, 8},
		"a heartbeat":            {2, 0, 0, 0, 0},
		"knows of a later one":   {2, 8, 2, 12, 12},
		"from an earlier leader": {1, 8, 2, 8, 8},
		"from a later leader":    {3, 8, 2, 8, 8},
	} {
		heard := heardCommit{term: 2, index: 10}
		r := raft.AppendEntriesRequest{Term: c.term, PrevLogEntry: c.previous, Entries: make([]*raft.Log, c.entries), LeaderCommitIndex: c.commit}
		if heard.raise(&r); r.LeaderCommitIndex != c.want {
			t.Errorf("%s: %d, want %d", name, r.LeaderCommitIndex, c.want)
		}
	}
}
