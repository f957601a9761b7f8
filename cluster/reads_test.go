package cluster

import (
	"errors"
	"testing"
	"time"

	"quinto/cluster/transport"
	"quinto/fsm"
)

// A read on a follower shows a write that was made a moment ago, without waiting for the next entry
// or the next CommitTimeout.
func TestReadOnAFollowerLearnsOfTheCommit(t *testing.T) {
	t.Parallel()
	const late = 10 * time.Second
	nodes := trio(t, func(c *Config) { c.CommitTimeout = late })
	l := leaderOf(t, nodes...)
	begin := time.Now()
	for _, id := range []string{"a", "b", "c"} {
		mustPut(t, l, id)
		for _, n := range nodes {
			if !has(t, n, id) {
				t.Errorf("%s does not show %s", n.cfg.Name, id)
			}
		}
	}
	if d := time.Since(begin); d > late {
		t.Errorf("the reads took %s", d)
	}
}

// In a cluster of three, the leader and the voter that asks are a majority, unless that voter is in
// a later term.
func TestAskingVoterIsPartOfTheProof(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	l := leaderOf(t, nodes...)
	mustPut(t, l, "a")
	_, term, err := leaderView(l)
	if err != nil {
		t.Fatal(err)
	}
	voter := others(l, nodes)[0].cfg.Name
	for name, want := range map[string]bool{voter: true, l.cfg.Name: false, "stranger": false, "": false} {
		if got := l.makesMajority(name); got != want {
			t.Errorf("%q and the leader are a majority: %v", name, got)
		}
	}
	ctx := transport.WithCaller(t.Context(), &transport.Hello{From: voter})
	if c, err := l.confirmFor(ctx, term); err != nil || c.term != term {
		t.Errorf("%+v %v", c, err)
	}
	if _, err := l.confirmFor(ctx, term+1); !errors.Is(err, fsm.ErrNotLeader) {
		t.Errorf("a voter in a later term confirmed the leader: %v", err)
	}
}
