package cluster

import (
	"bytes"
	"context"
	"errors"
	"io"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/membership"
	"quinto/cluster/transport"
	"quinto/fsm"
	"quinto/fsm/store"
)

// A disk that was replaced is found again while the leader is down, and the third node lacks a write.
func TestAReplacedFolderElectsNobody(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T) []*testNode{
		"plaintext": func(t *testing.T) []*testNode { return trio(t, nil) },
		"TLS":       func(t *testing.T) []*testNode { return secureTrio(t, newSecret(t), io.Discard) },
	} {
		t.Run(name, func(t *testing.T) {
			nodes := start(t)
			l := leaderOf(t, nodes...)
			behind, victim := others(l, nodes)[0], others(l, nodes)[1]
			sameState(t, nodes...)
			victim.stop(t)
			flushes := behind.store.Stats().Flushes
			old, fresh := victim.cfg, victim.cfg
			fresh.DataDir = t.TempDir()
			change(t, l, membership.ActionReplace, old.Name)
			successor := startNode(t, fresh)
			ready(t, successor)
			waitFor(t, "three voters", func() bool { return behind.members.Voters() == 3 && behind.members.Removed(victim.ident.Get().ID) })
			sameState(t, l, behind, successor)
			within(10*time.Second, func() bool { return behind.store.Stats().Flushes > flushes })
			behind.stop(t) // which loses what was not flushed
			know([]*testNode{l, successor})
			mustPut(t, leaderOf(t, l, successor), "acknowledged")
			successor.crash(t)
			l.crash(t)

			behind = startNode(t, behind.cfg)
			// Its own first call would tell it of the removal.
			old.ExchangeInterval, old.HeartbeatTimeout, old.ElectionTimeout = time.Minute, time.Minute, time.Minute
			found := startNode(t, old)
			if within(3*time.Second, behind.IsLeader) {
				t.Error("the replaced folder has elected a leader")
			}
			found.stop(t)
			l = startNode(t, l.cfg)
			ready(t, l, behind)
			if !has(t, l, "acknowledged") {
				t.Error("an acknowledged write is lost")
			}
		})
	}
}

// A node that is only silent can be replaced by force. It must not acknowledge entries for its successor.
func TestAConnectionToAReplacedFolderIsClosed(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	l := leaderOf(t, nodes...)
	victim := others(l, nodes)[0]
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	conn, err := l.mux.Dial(ctx, transport.ChannelRPC, victim.cfg.Name, victim.ClusterAddr())
	if err != nil {
		t.Fatal(err)
	}
	l.mux.CutPeers(func(id string) bool { return id == victim.ident.Get().ID })
	if conn.Close() == nil {
		t.Error("it is still open")
	}
}

// A node has lost its disk and waits to be replaced. Without the third one, nobody could be elected.
func TestAnEmptyFolderIsNoLivingVoter(t *testing.T) {
	t.Parallel()
	nodes := trio(t, func(c *Config) { c.LostAfter = time.Hour })
	l := leaderOf(t, nodes...)
	third, victim := others(l, nodes)[0], others(l, nodes)[1]
	waitFor(t, "its id", func() bool { id, _ := l.members.KnownID(victim.cfg.Name); return id != "" })
	victim.stop(t)
	c := victim.cfg
	c.DataDir = t.TempDir()
	startNode(t, c)
	waitFor(t, "its answer", func() bool { _, err := l.monitor.Ask(t.Context(), c.Name, c.ClusterAddr); return err == nil })
	for _, action := range []membership.Action{membership.ActionRemove, membership.ActionDemote} {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		if _, err := l.ChangeMember(ctx, membership.Change{Action: action, Name: third.cfg.Name}, nil); !errors.Is(err, membership.ErrQuorum) {
			t.Fatalf("%s: %v", action, err)
		}
	}
}

// A crash can end a removal after any entry. Of two voters, the other one could then elect nobody.
func TestAFolderHasNoVoteWhenItsRemovalIsRecorded(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	l := leaderOf(t, nodes...)
	victim := others(l, nodes)[0]
	change(t, l, membership.ActionRemove, others(l, nodes)[1].cfg.Name)
	change(t, l, membership.ActionRemove, victim.cfg.Name)
	votes := true
	for i := uint64(1); i <= l.raft.LastIndex(); i++ {
		var e raft.Log
		if err := l.logs.GetLog(i, &e); err != nil {
			t.Fatal(err)
		}
		if e.Type == raft.LogConfiguration {
			votes = slices.ContainsFunc(raft.DecodeConfiguration(e.Data).Servers, func(s raft.Server) bool {
				return string(s.ID) == victim.cfg.Name && s.Suffrage == raft.Voter
			})
		} else if bytes.Contains(e.Data, []byte("removed/"+victim.ident.Get().ID)) {
			if votes {
				t.Errorf("entry %d removes the folder of a voter", i)
			}
			return
		}
	}
	t.Error("the log has no removal")
}

// Without the removed node there is no majority that could take its vote first.
func TestAForcedRemovalIsRecordedWithoutAMajorityOfTheRest(t *testing.T) {
	t.Parallel()
	nodes := trio(t, keepLeader)
	l := leaderOf(t, nodes...)
	down, victim := others(l, nodes)[0], others(l, nodes)[1]
	sameState(t, nodes...)
	down.crash(t)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	_, err := l.ChangeMember(ctx, membership.Change{Action: membership.ActionRemove, Name: victim.cfg.Name, Force: true}, nil)
	if !l.members.Removed(victim.ident.Get().ID) {
		t.Errorf("it is not recorded: %v", err)
	}
}

func TestARemovalThatAFullDiskRefusesLeavesTheVote(t *testing.T) {
	t.Parallel()
	var free atomic.Uint64
	free.Store(1 << 40)
	nodes := trio(t, func(c *Config) { c.FreeBytes = func() (uint64, error) { return free.Load(), nil } })
	l := leaderOf(t, nodes...)
	other := others(l, nodes)[0]
	change(t, l, membership.ActionRemove, others(l, nodes)[1].cfg.Name)
	know([]*testNode{l, other})
	free.Store(1 << 20)
	waitFor(t, "full disks", func() bool { return l.WriteError() != nil && other.WriteError() != nil })
	waitFor(t, "a refusal", func() bool {
		l = leaderOf(t, l.peers...)
		_, err := l.members.Change(t.Context(), &membership.Change{Action: membership.ActionRemove, Name: others(l, l.peers)[0].cfg.Name})
		return errors.Is(err, fsm.ErrNoSpace)
	})
	if l.members.Voters() != 2 {
		t.Error(memberList(l))
	}
}

// Without a configuration it has nobody to call, and the others call no folder that was removed.
func TestAnEmptiedNodeLearnsOfItsRemoval(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	l := leaderOf(t, nodes...)
	victim := others(l, nodes)[0]
	waitFor(t, "the cluster's id in its folder", func() bool { return victim.ident.Get().Cluster != "" })
	c := rebuild(t, victim)
	change(t, l, membership.ActionRemove, c.Name)
	expectFailed(t, startNode(t, c), transport.ErrRemoved)
}

// An initial member has no cluster id until its first leader. A node that has joined shows their hash.
func TestAnInitialMemberOfAnotherClusterHasNoVote(t *testing.T) {
	t.Parallel()
	nodes := grown(t, func(*Config) {})
	dials, victim := nodes[1], nodes[2]
	sameState(t, nodes...)
	victim.stop(t)
	c := testConfig(t, victim.cfg.Name)
	c.GossipAddr = freeAddr(t)
	c.Join = []string{c.GossipAddr}
	foreign := startNode(t, c)
	if err := foreign.members.Bootstrap([]membership.InitialMember{foreign.members.InitialMember(), {Name: "absent", ID: "x", Addr: freeAddr(t)}}); err != nil {
		t.Fatal(err)
	}
	if _, err := dials.mux.Dial(t.Context(), transport.ChannelRaft, c.Name, foreign.ClusterAddr()); !errors.Is(err, transport.ErrForeignCluster) {
		t.Errorf("a connection for Raft: %v", err)
	}
	h := dials.members.Hello(c.Name)
	if h.InitialMembers = 0; foreign.members.Admit(transport.ChannelRaft, h) != transport.RefuseCluster {
		t.Error("a hello without initial members is not refused")
	}
}

// The third node has the whole replacement in its log, but crashes before its state has it.
func TestAReplacementThatIsOnlyInTheLogCounts(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	l := leaderOf(t, nodes...)
	behind, victim := others(l, nodes)[0], others(l, nodes)[1]
	sameState(t, nodes...)
	victim.stop(t)
	old, fresh := victim.cfg, victim.cfg
	fresh.DataDir = t.TempDir()
	change(t, l, membership.ActionReplace, old.Name)
	successor := startNode(t, fresh)
	ready(t, successor)
	waitFor(t, "three voters", func() bool { return behind.members.Voters() == 3 && behind.members.Removed(victim.ident.Get().ID) })
	loseState(t, behind)
	know([]*testNode{l, successor})
	mustPut(t, leaderOf(t, l, successor), "acknowledged")
	successor.crash(t)
	l.crash(t)

	behind = startNode(t, behind.cfg)
	old.ExchangeInterval, old.HeartbeatTimeout, old.ElectionTimeout = time.Minute, time.Minute, time.Minute
	found := startNode(t, old)
	if within(3*time.Second, behind.IsLeader) {
		t.Error("the replaced folder has elected a leader")
	}
	found.stop(t)
	l = startNode(t, l.cfg)
	ready(t, l, behind)
	if !has(t, l, "acknowledged") {
		t.Error("an acknowledged write is lost")
	}
}

// loseState stops a node that has made no snapshot, as if it had crashed before its first flush.
func loseState(t *testing.T, n *testNode) {
	n.crash(t)
	if err := store.Discard(filepath.Join(n.cfg.DataDir, "state")); err != nil {
		t.Fatal(err)
	}
}

// The third initial member has never seen a leader, and a crash has taken its id from the one that joined.
func TestAnInitialMemberVotesForANodeThatJoined(t *testing.T) {
	t.Parallel()
	var initial []membership.InitialMember
	var nodes []*testNode
	for _, name := range []string{"a", "b", "late"} {
		c := testConfig(t, name)
		c.GossipAddr = freeAddr(t)
		c.Join = []string{c.GossipAddr}
		nodes = append(nodes, startNode(t, c))
		initial = append(initial, nodes[len(nodes)-1].members.InitialMember())
	}
	for _, n := range slices.Backward(nodes) {
		if err := n.members.Bootstrap(initial); err != nil {
			t.Fatal(err)
		}
		if n.cfg.Name == "late" {
			n.stop(t)
		}
	}
	c := testConfig(t, "joined")
	c.GossipAddr, c.Join = freeAddr(t), []string{nodes[0].cfg.GossipAddr, nodes[1].cfg.GossipAddr}
	joined := startNode(t, c)
	ready(t, joined)
	change(t, joined, membership.ActionRemove, "a")
	waitFor(t, "three voters", func() bool { return joined.members.Voters() == 3 })
	loseState(t, joined)
	nodes[0].crash(t)
	nodes[1].crash(t)
	elects(t, startNode(t, c), startNode(t, nodes[2].cfg))
}
