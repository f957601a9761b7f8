package cluster

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"quinto/cluster/membership"
	"quinto/cluster/transport"
	"quinto/fsm"
)

// testFileStore is the FileStore of all nodes. A block is its request's one byte, repeated.
type testFileStore struct {
	lacking  sync.Map // names of members
	refusals atomic.Int64
}

func (*testFileStore) Answer(_ context.Context, request []byte) ([]byte, error) { return request, nil }
func (*testFileStore) Alarms() []string                                         { return nil }

func (*testFileStore) Block(request, into []byte) (bool, error) {
	if len(request) > 1 {
		return false, errors.New("the disk fails")
	}
	return copy(into, bytes.Repeat(request, len(into))) > 0, nil
}

func (k *testFileStore) Complete(_ context.Context, member string) error {
	if _, lacks := k.lacking.Load(member); lacks {
		k.refusals.Add(1)
		return errors.New("lacks files")
	}
	return nil
}

// keeping starts a node that joins first, or a cluster. k can be nil.
func keeping(t *testing.T, name string, k FileStore, first *testNode) *testNode {
	c := testConfig(t, name)
	if c.GossipAddr = freeAddr(t); first != nil {
		c.Join = []string{first.GossipAddr()}
	}
	n, err := openNode(&c)
	if err == nil {
		n.SetFileStore(k)
		err = n.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.stop(t) })
	return n
}

func TestFilesBetweenNodes(t *testing.T) {
	t.Parallel()
	a := keeping(t, "a", new(testFileStore), nil)
	b := keeping(t, "b", nil, a)
	ready(t, a, b)
	const blockConns = 8 // connections to one peer
	ctx, block := t.Context(), make([]byte, transport.MaxBlockBytes)
	for i := range byte(3 * blockConns) {
		if i == 2*blockConns {
			a.mux.CloseConns() // as after a restart
		}
		if found, err := b.ReadBlock(ctx, "a", []byte{i}, block); !found || bytes.Count(block, []byte{i}) != len(block) {
			t.Fatalf("block %d: %v", i, err)
		}
	}
	if found, err := b.ReadBlock(ctx, "a", nil, block); found || err != nil {
		t.Errorf("an unknown file: %v %v", found, err)
	}
	_, failing := b.ReadBlock(ctx, "a", []byte("??"), block)
	_, large := b.ReadBlock(ctx, "a", []byte{1}, make([]byte, len(block)+1))
	_, old := a.ReadBlock(ctx, "b", []byte{1}, block)
	_, call := a.CallFiles(ctx, "b", nil)
	if all := []error{failing, large, old, call}; slices.Contains(all, nil) {
		t.Errorf("each has to be an error: %v", all)
	}
	waitFor(t, "calls", func() bool {
		answer, _ := b.CallFiles(ctx, "a", []byte("x"))
		return string(answer) == "x" && b.Barrier(ctx) == nil
	})
}

func TestBlocksAreAskedForAhead(t *testing.T) {
	t.Parallel()
	a := keeping(t, "a", new(testFileStore), nil)
	b := keeping(t, "b", nil, a)
	ready(t, a, b)
	const size = 1<<20 + 5
	for i := range 20 { // more than there can be at a time
		var asked atomic.Int64
		var r io.ReadCloser
		waitFor(t, "a stream", func() bool {
			r, _ = b.StreamBlocks(t.Context(), "a", size, func(offset int64) []byte {
				asked.Store(offset)
				return []byte{byte(offset >> 16)}[:i%2]
			})
			return r != nil
		})
		waitFor(t, "the last request, before the first read", func() bool { return asked.Load() == 1<<20 })
		got, err := io.ReadAll(r)
		if i%2 == 0 && !errors.Is(err, fs.ErrNotExist) || i%2 == 1 && (len(got) != size || !slices.IsSorted(got) || got[size-1] != 16) {
			t.Fatalf("stream %d: %d bytes, %v", i, len(got), err)
		}
		_ = r.Close()
	}
}

func TestVotersChangeOnlyWithTheirFiles(t *testing.T) {
	t.Parallel()
	k := new(testFileStore)
	k.lacking.Store("c", true)
	a := keeping(t, "a", k, nil)
	b, c := keeping(t, "b", k, a), keeping(t, "c", k, a)
	refused := func(action membership.Action, name string) {
		t.Helper()
		waitFor(t, "a refusal", func() bool {
			_, err := a.ChangeMember(t.Context(), membership.Change{Action: action, Name: name}, nil)
			if err == nil {
				t.Fatalf("%s %s was done although c lacks files", action, name)
			}
			return errors.Is(err, transport.ErrRefused) && strings.Contains(err.Error(), "lacks files")
		})
	}
	waitFor(t, "the leader to ask c", func() bool { return k.refusals.Load() > 0 })
	refused(membership.ActionPromote, "c")
	k.lacking.Clear()
	ready(t, a, b, c)

	// An upload that one follower misses is between count and result when the other is to be
	// removed.
	var l *testNode
	var release func()
	waitFor(t, "a count", func() bool {
		l = leaderOf(t, a, b, c)
		_, _, release, _ = l.LockVoters(t.Context())
		return release != nil
	})
	rest := others(l, []*testNode{a, b, c})
	done := make(chan error, 1)
	go func() {
		_, err := l.members.Change(t.Context(), &membership.Change{Action: membership.ActionRemove, Name: rest[0].Name()})
		done <- err
	}()
	waitFor(t, "the change to wait", func() bool { return len(done) > 0 || !l.gate.TryAcquire(0) })
	k.lacking.Store(rest[1].Name(), true)
	release()
	if err := <-done; err == nil {
		t.Fatal("a holder was removed between the count and the result")
	}
	refused(membership.ActionDemote, rest[0].Name())
	if _, err := l.ChangeMember(t.Context(), membership.Change{Action: membership.ActionDemote, Name: rest[0].Name(), Force: true}, nil); err != nil {
		t.Errorf("with force: %v", err)
	}
}

func TestCountsDoNotOutliveATerm(t *testing.T) {
	t.Parallel()
	n := keeping(t, "a", new(testFileStore), nil)
	ready(t, n)
	_, lost, release, err := n.LockVoters(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	n.lead.set(nil) // as if it had lost one election, and won the next
	n.lead.poke()
	<-lost
	time.Sleep(2 * leaderTick)
	if _, err := n.Propose(t.Context(), put("x")); !errors.Is(err, fsm.ErrNotLeader) {
		t.Errorf("proposed with the count of an earlier term: %v", err)
	}
	release()
	leaderOf(t, n)
}
