package cluster

import (
	"errors"
	"os"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// settleRounds is how often the replication to a follower has to come round after a failed transfer.
// In each round it takes what the transfer has left with a chance of at least a half. Without writes,
// a round takes one or two CommitTimeouts.
const settleRounds = 16

var errUnsettled = errors.New("an earlier transfer to it is running, or has failed and it has not caught up since")

// transfers keeps Raft from a deadlock (hashicorp/raft, issue 696). A transfer that fails can leave a
// request for the follower's replication, which has room for one. The next transfer then blocks, and
// Raft refuses all writes. If the term ends meanwhile, it does so whenever this node leads again.
// The zero value is ready.
type transfers struct {
	mu sync.Mutex
	to map[raft.ServerID]*successor
}

// successor is a follower as the target of a transfer.
type successor struct {
	match   uint64 // the last entry that it has confirmed
	running bool
	rounds  int // that are missing until it is safe
}

func (s *successor) settled() bool { return !s.running && s.rounds == 0 }

// with calls f for a follower, with the lock.
func (t *transfers) with(id raft.ServerID, f func(*successor)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.to == nil {
		t.to = map[raft.ServerID]*successor{}
	}
	if t.to[id] == nil {
		t.to[id] = &successor{}
	}
	f(t.to[id])
}

// accepted notes a message of Raft's replication that a follower has taken. last says that it ends a
// round.
func (t *transfers) accepted(id raft.ServerID, r *raft.AppendEntriesRequest, last bool) {
	match := r.PrevLogEntry + uint64(len(r.Entries))
	if match == 0 { // a heartbeat, which another goroutine sends
		return
	}
	t.with(id, func(s *successor) {
		if s.match = match; last {
			s.rounds = max(s.rounds-1, 0)
		}
	})
}

// run calls transfer, unless that could block. Then it returns errUnsettled.
func (t *transfers) run(id raft.ServerID, transfer func() error) error {
	var safe bool
	t.with(id, func(s *successor) {
		if safe = s.settled(); safe {
			s.running = true
		}
	})
	if !safe {
		return errUnsettled
	}
	err := transfer()
	begun := !errors.Is(err, raft.ErrLeadershipTransferInProgress) && !errors.Is(err, raft.ErrNotLeader) && !errors.Is(err, raft.ErrEnqueueTimeout)
	t.with(id, func(s *successor) {
		if s.running = false; err != nil && begun {
			s.rounds = settleRounds
		}
	})
	return err
}

// best returns the voter that has most of the log of the leader, among those that are safe. Raft must
// not choose, because it does not say whom it has tried.
func (t *transfers) best(servers []raft.Server, leader raft.ServerID) (best raft.Server, ok bool) {
	var most uint64
	for _, server := range servers {
		t.with(server.ID, func(s *successor) {
			if server.Suffrage == raft.Voter && server.ID != leader && s.settled() && s.match >= most {
				best, most, ok = server, s.match, true
			}
		})
	}
	return best, ok
}

// TimeoutNow is part of raft.Transport. Raft gives a transfer up after ElectionTimeout, but refuses
// all writes until this call returns. So it waits no longer than that either.
func (t *raftTransport) TimeoutNow(id raft.ServerID, target raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	var answer raft.TimeoutNowResponse
	done := make(chan error, 1)
	go func() { done <- t.NetworkTransport.TimeoutNow(id, target, args, &answer) }() // for up to RaftTimeout
	select {
	case err := <-done:
		*resp = answer
		return err
	case <-time.After(t.n.cfg.ElectionTimeout):
		return os.ErrDeadlineExceeded
	}
}
