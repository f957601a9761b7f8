package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/membership"
	"quinto/cluster/transport"
	"quinto/fsm"
	"quinto/internal/wait"
)

// A second transfer to a follower that did not answer left Raft "in transfer": the leader refused
// all writes, and after a change of leader in each of its later terms too.
func TestFailedTransfersDoNotStopWrites(t *testing.T) {
	t.Parallel()
	l, _, rest := faultyLeader(t, func(c *Config) { c.RaftTimeout = time.Hour })
	away := raft.Server{ID: raft.ServerID(rest[0].cfg.Name), Address: raft.ServerAddress(rest[0].addr)}
	l.net.block(rest[0].ClusterAddr(), true)
	defer l.net.block(rest[0].ClusterAddr(), false)
	mustPut(t, l, "missed")
	for range 2 {
		if l.transferTo(away) == nil {
			t.Fatal("a follower that hears nothing took over")
		}
		waitFor(t, "the end of the transfer", func() bool {
			_, err := l.Propose(t.Context(), put("after"))
			return err == nil
		})
	}
	l.net.block(rest[0].ClusterAddr(), false)
	waitFor(t, "a transfer once it answers again", func() bool { return rest[0].IsLeader() || l.transferTo(away) == nil })
}

// A follower that had the whole log and then froze stopped all writes until its connection timed out.
func TestTransferToAFrozenFollowerEnds(t *testing.T) {
	t.Parallel()
	l, _, rest := faultyLeader(t, func(c *Config) { c.RaftTimeout = time.Hour })
	l.net.frozen.Store(true)
	l.net.block(rest[0].ClusterAddr(), true)
	defer l.net.block(rest[0].ClusterAddr(), false)
	err := l.trans.TimeoutNow(raft.ServerID(rest[0].cfg.Name), "", &raft.TimeoutNowRequest{}, &raft.TimeoutNowResponse{})
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the call did not end by its deadline: %v", err)
	}
}

// The operator was told that the transfer had failed, although another node was leading by then.
func TestTransferThatEndsLateSucceeds(t *testing.T) {
	t.Parallel()
	l, _, rest := faultyLeader(t, func(c *Config) { c.ElectionTimeout = 6 * time.Second })
	for _, n := range rest { // so the first attempt fails
		l.transfers.with(raft.ServerID(n.cfg.Name), func(s *successor) { s.running = true })
	}
	defer time.AfterFunc(time.Second/2, func() { l.raft.LeadershipTransfer() }).Stop()
	if err := l.TransferLeadership("a test"); err != nil {
		t.Error(err)
	}
}

// stalledVotes is a stable store whose writes end no sooner than a given time.
type stalledVotes struct {
	raft.StableStore
	until atomic.Int64 // ns since 1970
}

func (s *stalledVotes) Set(key, val []byte) error {
	time.Sleep(time.Until(time.Unix(0, s.until.Load())))
	return s.StableStore.Set(key, val)
}

// slowVoter returns a leader that stores its next vote only after Raft has given a transfer up.
func slowVoter(t *testing.T) (*testNode, []*testNode) {
	t.Helper()
	votes := map[string]*stalledVotes{}
	l, _, rest := faultyLeader(t, func(c *Config) {
		store := raft.NewInmemStore()
		stable := &stalledVotes{StableStore: store}
		votes[c.Name] = stable
		c.OpenLog = func() (raft.LogStore, raft.StableStore, func() error, error) {
			return store, stable, func() error { return nil }, nil
		}
	})
	votes[l.cfg.Name].until.Store(time.Now().Add(l.cfg.ElectionTimeout * 5 / 4).UnixNano())
	return l, rest
}

// With 70 ms for each sync, transfers had an unknown outcome, although they took place.
func TestTransferWaitsForASlowVote(t *testing.T) {
	t.Parallel()
	for kind, named := range map[string]bool{"to any node": false, "to a given node": true} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			l, rest := slowVoter(t)
			c := membership.Change{Action: membership.ActionTransfer}
			if named {
				c.Name = rest[0].cfg.Name
			}
			done, err := l.members.Change(t.Context(), &c)
			if err != nil || !strings.HasPrefix(done, leaderOf(t, rest...).cfg.Name+" leads") {
				t.Errorf("%q, %v", done, err)
			}
		})
	}
}

// For the same reason the leader refused its own removal, right after it had handed over for it.
func TestRemovalOfTheLeaderWaitsForASlowVote(t *testing.T) {
	t.Parallel()
	l, _ := slowVoter(t)
	done, err := l.members.Change(t.Context(), &membership.Change{Action: membership.ActionRemove, Name: l.cfg.Name})
	if !errors.Is(err, fsm.ErrNotLeader) || errors.Is(err, transport.ErrRefused) {
		t.Errorf("%q, %v", done, err)
	}
}

// The call to the old leader was closed a second after the change, before that one could answer.
func TestTransferThroughAFollowerNeedsNoAnswer(t *testing.T) {
	t.Parallel()
	_, rest := slowVoter(t)
	if done := change(t, rest[1], membership.ActionTransfer, rest[0].cfg.Name); !strings.HasPrefix(done, rest[0].cfg.Name+" leads") {
		t.Error(done)
	}
}

// A transfer that had waited for another one said that the former leader "already leads".
func TestQueuedTransferIsLeftToTheNewLeader(t *testing.T) {
	t.Parallel()
	l, rest := slowVoter(t)
	first := make(chan error, 1)
	go func() {
		_, err := l.members.Change(t.Context(), &membership.Change{Action: membership.ActionTransfer, Name: rest[0].cfg.Name})
		first <- err
	}()
	waitFor(t, "the first transfer", func() (begun bool) {
		l.transfers.with(raft.ServerID(rest[0].cfg.Name), func(s *successor) { begun = s.running })
		return begun || l.raft.State() != raft.Leader
	})
	done, err := l.members.Change(t.Context(), &membership.Change{Action: membership.ActionTransfer, Name: l.cfg.Name})
	if !errors.Is(err, fsm.ErrNotLeader) {
		t.Errorf("%q, %v", done, err)
	}
	if err := <-first; err != nil {
		t.Error(err)
	}
}

// The operator asked for one node, and the command succeeded because another one was leading.
func TestTransferThatEndsElsewhereDoesNotSucceed(t *testing.T) {
	t.Parallel()
	l, _, rest := faultyLeader(t)
	asked, other := rest[0], rest[1]
	l.net.block(asked.ClusterAddr(), true)
	defer l.net.block(asked.ClusterAddr(), false)
	mustPut(t, l, "missed")
	sameState(t, l, other)
	defer time.AfterFunc(time.Second/2, func() { forceElection(l, other) }).Stop()
	done, err := l.members.Change(t.Context(), &membership.Change{Action: membership.ActionTransfer, Name: asked.cfg.Name})
	if !errors.Is(err, fsm.ErrUnknownOutcome) {
		t.Errorf("%q, %v", done, err)
	}
}

// A leader that steps down and wins again knows a leader, but that is no successor.
func TestTransferThatEndsWhereItBeganDoesNotSucceed(t *testing.T) {
	t.Parallel()
	l, _, rest := faultyLeader(t)
	asked := rest[0]
	l.net.block(asked.ClusterAddr(), true)
	defer l.net.block(asked.ClusterAddr(), false)
	mustPut(t, l, "missed") // so the asked one cannot win
	defer time.AfterFunc(time.Second/2, func() { forceElection(l, l) }).Stop()
	done, err := l.members.Change(t.Context(), &membership.Change{Action: membership.ActionTransfer, Name: asked.cfg.Name})
	if !errors.Is(err, fsm.ErrUnknownOutcome) || strings.Contains(err.Error(), fmt.Sprintf("%q leads instead", l.cfg.Name)) {
		t.Errorf("%q, %v", done, err)
	}
}

// forceElection has the leader tell a node to stand for election at once.
func forceElection(leader, candidate *testNode) {
	request := raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	_ = leader.trans.TimeoutNow(raft.ServerID(candidate.cfg.Name), raft.ServerAddress(candidate.addr), &request, &raft.TimeoutNowResponse{})
}

// A follower that does not answer may still take over, so that is neither done nor refused.
func TestTransferToASilentFollowerHasAnUnknownOutcome(t *testing.T) {
	t.Parallel()
	l, _, rest := faultyLeader(t)
	isolate(l, rest, true)
	defer isolate(l, rest, false)
	done, err := l.members.Change(t.Context(), &membership.Change{Action: membership.ActionTransfer, Name: rest[0].cfg.Name})
	if !errors.Is(err, fsm.ErrUnknownOutcome) {
		t.Errorf("%q, %v", done, err)
	}
}

// Without a name the operator was told "refused", and a moment later another node was leading.
func TestTransferToAnyOfTheSilentFollowersHasAnUnknownOutcome(t *testing.T) {
	t.Parallel()
	l, _, rest := faultyLeader(t)
	isolate(l, rest, true)
	defer isolate(l, rest, false)
	done, err := l.members.Change(t.Context(), &membership.Change{Action: membership.ActionTransfer})
	if !errors.Is(err, fsm.ErrUnknownOutcome) || errors.Is(err, transport.ErrRefused) {
		t.Errorf("%q, %v", done, err)
	}
}

// The leader leaves these changes to its successor, so without one they are certainly not made.
func TestLeaderWithoutASuccessorRefusesToGiveUpItsVote(t *testing.T) {
	t.Parallel()
	for _, action := range []membership.Action{membership.ActionRemove, membership.ActionDemote} {
		t.Run(string(action), func(t *testing.T) {
			t.Parallel()
			l, _, rest := faultyLeader(t)
			for _, n := range rest { // so each attempt fails, while the leader keeps its majority
				l.transfers.with(raft.ServerID(n.cfg.Name), func(s *successor) { s.running = true })
			}
			done, err := l.members.Change(t.Context(), &membership.Change{Action: action, Name: l.cfg.Name})
			if !errors.Is(err, transport.ErrRefused) || errors.Is(err, fsm.ErrUnknownOutcome) {
				t.Errorf("%q, %v", done, err)
			}
			if voters := l.members.Voters(); voters != 3 {
				t.Errorf("%d voters are left", voters)
			}
		})
	}
}

// passLead hands leadership from one node to another, and waits until witness knows of it.
func passLead(t *testing.T, from, to, witness *testNode) {
	t.Helper()
	seen := witness.lead.elections.Load()
	change(t, from, membership.ActionTransfer, to.cfg.Name)
	waitFor(t, "the new leader", func() bool { return to.IsLeader() && witness.lead.elections.Load() > seen })
}

func TestCallThatHangsAtAFormerLeaderFails(t *testing.T) {
	t.Parallel()
	l, _, rest := faultyLeader(t, func(c *Config) { c.ForwardTimeout = time.Hour })
	arrived, failed := make(chan struct{}), make(chan error, 1)
	l.Handle(func(context.Context, []byte) []byte {
		close(arrived)
		<-t.Context().Done()
		return nil
	})
	go func() {
		_, err := rest[1].Forward(t.Context(), []byte("x"))
		failed <- err
	}()
	<-arrived
	passLead(t, l, rest[0], rest[1])
	waitFor(t, "the end of the call", func() bool { return len(failed) > 0 })
	if err := <-failed; !errors.Is(err, fsm.ErrUnknownOutcome) {
		t.Error(err)
	}
}

// A second after a change of leader, all calls to the former one failed, however new they were.
func TestLaterCallToAFormerLeaderIsAnswered(t *testing.T) {
	t.Parallel()
	l, _, rest := faultyLeader(t, func(c *Config) { c.ForwardTimeout = time.Hour })
	l.Handle(func(ctx context.Context, request []byte) []byte {
		wait.Sleep(ctx, 2*oldLeaderGrace)
		return []byte("done")
	})
	passLead(t, l, rest[0], rest[1])
	passLead(t, rest[0], l, rest[1])
	if answer, err := rest[1].Forward(t.Context(), []byte("x")); string(answer) != "done" {
		t.Errorf("%q, %v", answer, err)
	}
}

// Raft takes no transfer while it repeats the append of a list of members, so the stop never ended.
func TestStopEndsWhileTheLeaderHasNoRoomForAMember(t *testing.T) {
	t.Parallel()
	l, log, _ := faultyLeader(t)
	log.full.Store(true)
	defer log.full.Store(false)
	l.raft.AddNonvoter("new", "new@127.0.0.1:1", 0, 0) // returns once Raft has taken it
	waitFor(t, "the append", func() bool { return l.logs.Hanging() > 0 })
	stopped := make(chan error, 1)
	go func() { stopped <- l.Shutdown(t.Context()) }()
	select {
	case err := <-stopped:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(40 * time.Second):
		t.Error("the stop does not end")
	}
}

// Raft holds one transfer, and the refusal of the next one hid the cause.
func TestATransferThatWaitsForTheDiskSaysSo(t *testing.T) {
	t.Parallel()
	l, log, _ := faultyLeader(t)
	log.full.Store(true)
	defer log.full.Store(false)
	l.raft.AddNonvoter("new", "new@127.0.0.1:1", 0, 0)
	waitFor(t, "the append", func() bool { return l.logs.Hanging() > 0 })
	if err := l.TransferLeadership("test"); err == nil || !strings.Contains(err.Error(), "disk") {
		t.Error(err)
	}
}
