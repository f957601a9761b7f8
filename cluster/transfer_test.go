package cluster

import (
	"errors"
	"os"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/membership"
	"quinto/cluster/transport"
	"quinto/fsm"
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
