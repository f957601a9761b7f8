package cluster

import (
	"crypto/rand"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestMessagesAreFilledByBytes(t *testing.T) {
	for name, c := range map[string]struct {
		size, committed, want int
		last                  bool
	}{
		"small entries":     {10, 900, 900, true},
		"none is committed": {10, 0, MaxAppendEntries, true},
		"more than fit":     {4096 - entryOverhead, 900, 512, false},
		"large entries":     {500_000, 900, 4, false},
		"one is too large":  {7 << 20, 900, 1, false},
	} {
		log, data := raft.NewInmemStore(), make([]byte, c.size)
		var all []*raft.Log
		for i := range uint64(1000) {
			all = append(all, &raft.Log{Index: i + 1, Data: data})
		}
		if err := log.StoreLogs(all); err != nil {
			t.Fatal(err)
		}
		r := &raft.AppendEntriesRequest{Entries: all[:MaxAppendEntries], LeaderCommitIndex: uint64(c.committed)}
		if last := fill(r, log); last != c.last || len(r.Entries) != c.want || r.Entries[c.want-1].Index != uint64(c.want) {
			t.Errorf("%s: %d entries, last %v", name, len(r.Entries), last)
		}
	}
}

// resizing makes messages shorter and longer in turn, and expects the next to begin where one has ended.
type resizing struct {
	raft.Transport
	t           *testing.T
	log         raft.LogStore
	sent, count atomic.Uint64
}

func (*resizing) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func (z *resizing) AppendEntries(_ raft.ServerID, _ raft.ServerAddress, r *raft.AppendEntriesRequest, answer *raft.AppendEntriesResponse) error {
	answer.Term, answer.NoRetryBackoff = r.Term, true
	if answer.Success = z.sent.Load() > 0 || r.PrevLogEntry == 0; !answer.Success || len(r.Entries) == 0 {
		return nil
	}
	if r.PrevLogEntry != z.sent.Load() {
		z.t.Errorf("Raft goes on after %d, but %d was sent", r.PrevLogEntry, z.sent.Load())
	}
	if fill(r, z.log); z.count.Add(1)%2 == 1 {
		r.Entries = r.Entries[:1]
	}
	z.sent.Store(r.PrevLogEntry + uint64(len(r.Entries)))
	return nil
}

// A release of hashicorp/raft that fails this test would count entries that a follower does not have.
func TestRaftGoesOnAfterTheEntriesSent(t *testing.T) {
	t.Parallel()
	c, log := raft.DefaultConfig(), raft.NewInmemStore()
	c.LocalID, c.MaxAppendEntries, c.LogLevel = "a", MaxAppendEntries, "off"
	_, inner := raft.NewInmemTransport("a")
	z := &resizing{Transport: inner, t: t, log: log}
	r, err := raft.NewRaft(c, new(raft.MockFSM), log, log, raft.NewDiscardSnapshotStore(), z)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = r.Shutdown().Error() }()
	r.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "a", Address: "a"}}})
	for range 2000 {
		waitFor(t, "a write", func() bool { return r.Apply(make([]byte, 3000), 0).Error() == nil })
	}
	r.AddNonvoter("b", "b", 0, 0)
	if waitFor(t, "all entries", func() bool { return z.sent.Load() > 2000 }); z.count.Load() > 10 {
		t.Errorf("%d messages", z.count.Load())
	}
}

func TestEntryThatTakesLongerThanTheTimeoutArrives(t *testing.T) {
	t.Parallel()
	l, replica := withReplica(t, nil)
	l.net.lines.Store(replica.cfg.ClusterAddr, 3*time.Millisecond)
	large, random := put("large"), make([]byte, 500_000)
	rand.Read(random)
	large.Ops[0].Data = fmt.Appendf(nil, `{"x":"%x"}`, random)
	r, err := l.Propose(t.Context(), large)
	if err != nil {
		t.Fatal(err)
	}
	waitFor(t, "the entry", func() bool { return replica.Revision() >= r.Revision })
}
