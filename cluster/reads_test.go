package cluster

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/transport"
	"quinto/cluster/wire"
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

// The message of tellCommit can overtake the one with the entry. A follower refused the first, and
// found an older commit index in the second, so its read waited for the next CommitTimeout.
func TestCommitThatOvertakesItsEntryIsNotForgotten(t *testing.T) {
	t.Parallel()
	l, _, rest := faultyLeader(t)
	f, before := rest[0], rest[0].raft.CommitIndex()
	isolate(l, rest[:1], true)
	mustPut(t, l, "a")
	commit := l.raft.CommitIndex()
	send := func(previous uint64, entries []*raft.Log) bool {
		r := heartbeatOf(l, l.Term())
		r.PrevLogEntry, r.PrevLogTerm, r.LeaderCommitIndex, r.Entries = previous, r.Term, previous, entries
		var answer raft.AppendEntriesResponse
		if err := rest[1].trans.NetworkTransport.AppendEntries(raft.ServerID(f.cfg.Name), "", r, &answer); err != nil {
			t.Fatal(err)
		}
		return answer.Success
	}
	entries := make([]*raft.Log, commit-before)
	for i := range entries {
		entries[i] = new(raft.Log)
		if err := l.logs.GetLog(before+1+uint64(i), entries[i]); err != nil {
			t.Fatal(err)
		}
	}
	if send(commit, nil) {
		t.Fatal("the follower has the entry already")
	}
	if !send(before, entries) || f.raft.CommitIndex() != commit {
		t.Errorf("the follower has entry %d, and has committed %d of %d", f.raft.LastIndex(), f.raft.CommitIndex(), commit)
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

func TestOnlyAVoterThatHasEverythingIsAnsweredAtOnce(t *testing.T) {
	t.Parallel()
	l, _, rest := faultyLeader(t)
	term, commit, voter := l.Term(), l.raft.CommitIndex(), rest[0].cfg.Name
	const ahead = 1 << 20 // of whatever the leader writes by itself meanwhile
	for name, c := range map[string]struct {
		from    string
		request readIndexRequest
		want    bool
	}{
		"has everything":  {voter, readIndexRequest{commit + ahead, term}, true},
		"lags":            {voter, readIndexRequest{commit - 1, term}, false},
		"in a later term": {voter, readIndexRequest{commit + ahead, term + 1}, false},
		"without a term":  {voter, readIndexRequest{commit + ahead, 0}, false},
		"no voter":        {"stranger", readIndexRequest{commit + ahead, term}, false},
	} {
		ctx := transport.WithCaller(t.Context(), &transport.Hello{From: c.from})
		if _, ok := l.readIndexAtOnce(ctx, wire.Encode(&c.request)); ok != c.want {
			t.Errorf("%s: %v", name, ok)
		}
	}
}

func TestLeaderAsksAllWhenTheNearestVoterIsSilent(t *testing.T) {
	t.Parallel()
	l, _, rest := faultyLeader(t)
	prove := func(nearest *testNode) error {
		s, err := l.members.Find(nearest.cfg.Name)
		term := l.lead.now.Load()
		if err != nil || term == nil {
			return errors.Join(err, fsm.ErrNotLeader)
		}
		term.nearest.Store(&s)
		return l.proveTerm(t.Context(), term)
	}
	isolate(l, rest[:1], true)
	if err := prove(rest[0]); err != nil {
		t.Errorf("with the other voter: %v", err)
	}
	isolate(l, rest, true)
	if prove(rest[1]) == nil {
		t.Error("a leader that is cut off has proved that it leads")
	}
}

// The first caller runs a round by itself. Those who come meanwhile get neither its result, which is
// too old for them, nor its end.
func TestCallerWhoGivesUpEndsOnlyItsOwnRound(t *testing.T) {
	t.Parallel()
	begun, count := make(chan struct{}), 0
	r := rounds[int]{ctx: t.Context(), run: func(ctx context.Context) (int, error) {
		if count++; count == 1 {
			close(begun)
			<-ctx.Done()
			return 0, errNoMajority
		}
		return count, ctx.Err()
	}}
	defer r.close()
	ctx, giveUp := context.WithCancel(t.Context())
	first := make(chan error, 1)
	go func() {
		_, err := r.do(ctx)
		first <- err
	}()
	<-begun
	next, err := r.join()
	if giveUp(); err != nil || next == nil {
		t.Fatalf("%v %v", next, err)
	}
	if err := <-first; !errors.Is(err, context.Canceled) {
		t.Errorf("the first caller: %v", err)
	}
	if <-next.done; next.value != 2 || next.err != nil {
		t.Errorf("the second caller: %d, %v", next.value, next.err)
	}
}
