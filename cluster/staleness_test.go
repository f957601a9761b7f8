package cluster

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"quinto/fsm"
)

// It hears the leader all the time, but stores nothing.
func TestNodeThatIsBehindSaysItsAge(t *testing.T) {
	t.Parallel()
	log, stuck := new(hangingLog), make(chan struct{})
	l, replica := withReplica(t, func(c *Config) {
		c.StallTimeout, c.WrapLog = time.Minute, func(s raft.LogStore) raft.LogStore { log.LogStore = s; return log }
	})
	log.hang.Store(&stuck)
	mustPut(t, l, "a")
	written := time.Now()
	waitFor(t, "it to leave the rotation", func() bool {
		if behind, said := time.Since(written), replica.Staleness(); said < behind {
			t.Errorf("%s behind, and says %s", behind, said)
		}
		return t.Failed() || replica.OutOfRotation() != nil
	})
	if _, err := replica.View(t.Context(), fsm.Freshness{}); !errors.Is(err, fsm.ErrNoLeader) {
		t.Errorf("a read: %v", err)
	}
	log.hang.Store(nil)
	close(stuck)
	waitFor(t, "it to be fresh", func() bool { return replica.Staleness() < time.Second && replica.OutOfRotation() == nil })
}

func TestLeaderThatIsCutOffGetsOld(t *testing.T) {
	t.Parallel()
	nodes := trio(t, func(c *Config) { c.ExchangeInterval = 100 * time.Millisecond })
	l := leaderOf(t, nodes...)
	isolate(l, others(l, nodes), true)
	cut := time.Now()
	waitFor(t, "it to step down", func() bool {
		if since, said := time.Since(cut), l.Staleness(); said < since {
			t.Fatalf("cut off for %s, and says %s", since, said)
		}
		return !l.IsLeader()
	})
}
