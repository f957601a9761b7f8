package cluster

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/health"
	"quinto/cluster/transport"
	"quinto/cluster/wire"
	"quinto/fsm"
)

// Entries that are not archived yet stay in the log when it is truncated, up to a limit. They are
// deleted once they are archived.
func TestLogIsKeptForTheArchive(t *testing.T) {
	t.Parallel()
	c := testConfig(t, "solo")
	c.ArchiveHoldBytes, c.SnapshotEntries, c.TrailingEntries, c.SnapshotInterval = 1<<20, 50, 10, 20*time.Millisecond
	n := startNode(t, c)
	ready(t, n)
	writes := 0
	cut := func(to uint64) {
		t.Helper()
		waitFor(t, "a snapshot", func() bool {
			writes++
			mustPut(t, n, fmt.Sprint("w", writes))
			meta, ok := n.store.SnapshotMeta()
			return ok && meta.Index >= to
		})
	}
	all := func(from uint64) (count uint64, err error) {
		err = n.Entries(t.Context(), from, n.fsm.Applied(), func(l *raft.Log) bool {
			if l.Index != from+count {
				t.Errorf("entry %d after entry %d", l.Index, from+count-1)
			}
			count++
			return true
		})
		return count, err
	}
	cut(100)
	if count, err := all(2); err != nil || count < 99 {
		t.Fatalf("before it learns how far the archive is, a node that has just started keeps %d entries, %v", count, err)
	}
	n.Archived(4)
	cut(200)
	if count, err := all(5); err != nil || count < 195 {
		t.Fatalf("%d entries, %v", count, err)
	}
	for range 40 {
		txn := put("large")
		txn.Ops[0].Data = []byte(`{"x":"` + strings.Repeat("x", 1<<15) + `"}`)
		if _, err := n.Propose(t.Context(), txn); err != nil {
			t.Fatal(err)
		}
	}
	if held := n.fsm.Applied() + 1 - n.neededByArchive(); held < 30 || held > 32 {
		t.Errorf("of 40 entries of 32 KiB, %d are kept with a limit of 1 MiB", held)
	}
	n.Archived(n.fsm.Applied())
	cut(n.fsm.Applied() + 200)
	if _, err := all(5); !errors.Is(err, ErrCompacted) {
		t.Errorf("archived entries are still in the log: %v", err)
	}
	if count, err := all(n.fsm.Applied() + 1); err != nil || count != 0 {
		t.Errorf("got %d entries that do not exist, %v", count, err)
	}
}

// Entries that a node lacks, because it received a snapshot instead, come from the other nodes,
// byte for byte. If no node has them, there is an error.
func TestMissingEntriesComeFromOtherNodes(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	l := leaderOf(t, nodes...)
	rest := others(l, nodes)
	for i := range 30 {
		mustPut(t, l, fmt.Sprint("w", i))
	}
	end := l.fsm.Applied()
	waitFor(t, "all entries to be applied", func() bool { return rest[0].fsm.Applied() >= end && rest[1].fsm.Applied() >= end })
	read := func(n *testNode) (logs []raft.Log, err error) {
		err = n.Entries(t.Context(), 2, end, func(l *raft.Log) bool {
			logs = append(logs, raft.Log{Index: l.Index, Term: l.Term, Type: l.Type, Data: l.Data})
			return true
		})
		return logs, err
	}
	want, err := read(l)
	if err != nil || uint64(len(want)) != end-1 {
		t.Fatal(len(want), err)
	}
	if err := rest[0].logs.DeleteRange(1, end-5); err != nil {
		t.Fatal(err)
	}
	if err := rest[1].logs.DeleteRange(1, end-20); err != nil {
		t.Fatal(err)
	}
	got, err := read(rest[0])
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("%d entries, %v", len(got), err)
	}
	if err := l.logs.DeleteRange(1, end-10); err != nil {
		t.Fatal(err)
	}
	if got, err := read(rest[0]); !errors.Is(err, ErrCompacted) || errors.Is(err, ErrNotAsked) || len(got) > 0 {
		t.Errorf("got %d entries that no node has, %v", len(got), err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := rest[0].Entries(ctx, 2, end, func(*raft.Log) bool { return true }); errors.Is(err, ErrCompacted) || !errors.Is(err, context.Canceled) {
		t.Errorf("a node that stops reports a gap in the log: %v", err)
	}
	rest[1].stop(t)
	if got, err := read(rest[0]); !errors.Is(err, ErrCompacted) || !errors.Is(err, ErrNotAsked) || len(got) > 0 {
		t.Errorf("got %d entries although a member does not answer, %v", len(got), err)
	}
}

// An answer with other entries than the requested ones is refused. So is a request for entries that
// this node has not applied.
func TestWrongEntriesAreRefused(t *testing.T) {
	t.Parallel()
	good := []*raft.Log{{Index: 7, Term: 1, Data: []byte("x")}, {Index: 8, Term: 2, Data: []byte("y")}}
	if logs, err := decodeEntries(encodeEntries(good), 7, 9); err != nil || len(logs) != 2 || string(logs[1].Data) != "y" {
		t.Fatal(logs, err)
	}
	for what, b := range map[string][]byte{
		"another beginning": encodeEntries([]*raft.Log{{Index: 6}}), "a gap": encodeEntries([]*raft.Log{{Index: 7}, {Index: 9}}),
		"too many": encodeEntries(append(good, &raft.Log{Index: 9}, &raft.Log{Index: 10})), "too few": encodeEntries(good)[:8],
	} {
		if logs, err := decodeEntries(b, 7, 9); !errors.Is(err, fsm.ErrCorrupt) {
			t.Errorf("%s: %v %v", what, logs, err)
		}
	}
	n := startNode(t, testConfig(t, "solo"))
	ready(t, n)
	for _, q := range [][]byte{nil, wire.Encode(&entriesRequest{0, 1}), wire.Encode(&entriesRequest{200, 201}), wire.Encode(&entriesRequest{2, 1}), {0xff}} {
		if status, _ := n.serveEntries(t.Context(), q); status != transport.StatusRefused {
			t.Errorf("%v: status %d", q, status)
		}
	}
}

// All nodes learn how far the archive is from the node that writes it, whether or not that node
// leads. A node that begins to write the archive itself no longer listens to others.
func TestArchiverNeedNotLead(t *testing.T) {
	t.Parallel()
	nodes := trio(t, func(c *Config) { c.ArchiveHoldBytes, c.ExchangeInterval = 1<<20, 50*time.Millisecond })
	l := leaderOf(t, nodes...)
	rest := others(l, nodes)
	heard := func(n *testNode, index uint64) func() bool {
		return func() bool { return n.archived.Load() == index }
	}
	rest[0].Archived(3)
	waitFor(t, "the leader to hear it", heard(l, 3))
	waitFor(t, "the follower to hear it", heard(rest[1], 3))
	rest[0].ArchivedElsewhere()
	l.Archived(2)
	waitFor(t, "the first to hear it", heard(rest[0], 2))
	waitFor(t, "the other to hear it", heard(rest[1], 2))
	rest[1].Archived(1)
	rest[1].hearArchived(&health.Status{Archived: 2, Archives: true})
	if at := rest[1].archived.Load(); at != 1 {
		t.Errorf("the archiving node accepted index %d from another node", at)
	}
}
