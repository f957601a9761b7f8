package cluster

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"quinto/cluster/membership"
	"quinto/cluster/raftlog"
	"quinto/cluster/wire"
	"quinto/fsm"
	"quinto/fsm/store"
)

func TestCompareCheckpoints(t *testing.T) {
	a, b, c := sha256.Sum256([]byte("a")), sha256.Sum256([]byte("b")), sha256.Sum256([]byte("c"))
	type checkpoints = map[uint64][sha256.Size]byte
	own := []fsm.Checkpoint{{Index: 256, Hash: a}, {Index: 512, Hash: a}, {Index: 600, Hash: a}}
	for name, test := range map[string]struct {
		peers  map[string]checkpoints
		voters int
		wrong  bool
		open   bool
	}{
		"alone":                    {nil, 1, false, false},
		"no answers":               {nil, 3, false, false},
		"equal":                    {map[string]checkpoints{"x": {600: a}, "y": {512: a}}, 3, false, false},
		"a majority contradicts":   {map[string]checkpoints{"x": {512: b}, "y": {512: b}}, 3, true, false},
		"also at another position": {map[string]checkpoints{"x": {512: b, 256: a}, "y": {512: b, 256: a}}, 3, true, false},
		"one contradicts":          {map[string]checkpoints{"x": {512: b}, "y": {512: a}}, 3, false, false},
		"one of two contradicts":   {map[string]checkpoints{"x": {600: b}}, 2, false, true},
		"all differ":               {map[string]checkpoints{"x": {600: b}, "y": {600: c}}, 3, false, true},
		"nothing in common":        {map[string]checkpoints{"x": {700: b}, "y": {800: b}}, 3, false, false},
		"two of five contradict":   {map[string]checkpoints{"x": {256: b}, "y": {256: b}}, 5, false, true},
		"three of five contradict": {map[string]checkpoints{"x": {256: b}, "y": {256: b}, "z": {256: b}, "w": {256: a}}, 5, true, false},
	} {
		if v := compareCheckpoints(own, test.peers, test.voters); v.wrong != test.wrong || (v.text != "") != test.open {
			t.Errorf("%s: %+v", name, v)
		}
	}
}

func TestCheckpointsEncoding(t *testing.T) {
	in := []fsm.Checkpoint{{Index: 256, Hash: sha256.Sum256([]byte("x"))}, {Index: 300, Hash: sha256.Sum256(nil)}}
	out, err := decodeStateCheckpoints(encodeStateCheckpoints(in))
	if err != nil || len(out) != 2 || out[256] != in[0].Hash || out[300] != in[1].Hash {
		t.Fatal(out, err)
	}
	for _, bad := range [][]byte{encodeStateCheckpoints(make([]fsm.Checkpoint, fsm.CheckpointsKept+2)), wire.Encode(&stateHashes{{index: 1}}), encodeStateCheckpoints(in)[:20]} {
		if _, err := decodeStateCheckpoints(bad); !errors.Is(err, fsm.ErrCorrupt) {
			t.Errorf("%x: %v", bad, err)
		}
	}
}

// dropRow removes the row of an object from the index of a stopped node, so that the node decides
// differently from the others.
func dropRow(t *testing.T, c Config, path string) {
	t.Helper()
	s, err := store.Open(store.Options{Dir: filepath.Join(c.DataDir, "state")})
	if err != nil {
		t.Fatal(err)
	}
	h := s.Acquire()
	list, id := filepath.Split(path)
	key := append(append([]byte{0x02}, strings.TrimSuffix(list, "/")...), 0)
	it, err := h.DB().NewIter(nil)
	if err != nil || !it.SeekGE(key) || !strings.HasSuffix(string(it.Key()), id) { // behind the number of the list
		t.Fatalf("%s: %v", path, err)
	}
	err = errors.Join(h.DB().Delete(it.Key(), pebble.NoSync), it.Close())
	h.Release()
	if err = errors.Join(err, s.Flush(), s.Close()); err != nil {
		t.Fatal(err)
	}
}

// A node whose state differs from the others' goes out of service, and stays out of service after a
// restart. One command lets it get everything from the others again.
func TestNodeWithAWrongStateStopsAndIsRebuilt(t *testing.T) {
	t.Parallel()
	nodes := trio(t, func(c *Config) { c.CompareInterval = 100 * time.Millisecond })
	l := leaderOf(t, nodes...)
	mustPut(t, l, "first")
	victim, witness := others(l, nodes)[0], others(l, nodes)[1]
	sameState(t, nodes...)
	time.Sleep(300 * time.Millisecond) // some comparisons of nodes with the same state
	for _, n := range nodes {
		if err := n.Err(); err != nil {
			t.Fatal(err)
		}
	}
	if err := victim.store.Flush(); err != nil {
		t.Fatal(err)
	}
	victim.stop(t)
	dropRow(t, victim.cfg, string(put("first").Ops[0].Path))
	bad := startNode(t, victim.cfg)
	v, err := witness.fsm.View()
	if err != nil {
		t.Fatal(err)
	}
	o, err := v.Get(put("first").Ops[0].Path)
	v.Close()
	if err != nil {
		t.Fatal(err)
	}
	// The write is only valid if the object is unchanged. The damaged node does not find the
	// object.
	again := put("first")
	again.Compares = []fsm.Compare{{Kind: fsm.CompareObject, Key: string(again.Ops[0].Path), Revision: o.Revision}}
	waitFor(t, "a leader that accepts the write", func() bool {
		_, err := leaderOf(t, l, witness).Propose(t.Context(), again)
		return err == nil
	})
	select {
	case <-bad.Failed():
	case <-time.After(time.Minute):
		t.Fatal("the damaged node is still in service")
	}
	if err := bad.Err(); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "quinto cluster rebuild") {
		t.Fatal(err)
	}
	for _, n := range []*testNode{l, witness} {
		if err := n.Err(); err != nil {
			t.Errorf("an undamaged node: %v", err)
		}
	}
	bad.stop(t)
	if _, err := tryNode(t, victim.cfg); !errors.Is(err, ErrDamaged) {
		t.Fatalf("it starts again: %v", err)
	}
	before, err := membership.NameOf(victim.cfg.DataDir)
	if err != nil || before != victim.cfg.Name {
		t.Fatal(before, err)
	}
	if err := Rebuild(victim.cfg, filepath.Join(victim.cfg.DataDir, "state"), nil); err != nil {
		t.Fatal(err)
	}
	id, err := victim.cfg.openIdentity()
	if err != nil || !id.Get().Rebuilding || id.Get().Damaged != "" || id.Get().Stage != membership.StageMember {
		t.Fatalf("%+v %v", id.Get(), err)
	}
	for i := range 20 {
		mustPut(t, leaderOf(t, l, witness), fmt.Sprint("later", i))
	}
	back := startNode(t, victim.cfg)
	ready(t, back)
	sameState(t, l, witness, back)
	waitFor(t, "the end of the rebuild", func() bool { return !back.ident.Get().Rebuilding })
	if !has(t, back, "first") || !has(t, back, "later19") {
		t.Error("the rebuilt node lacks a write")
	}
	// It is a voter again: together with one other node it is a majority.
	witness.stop(t)
	mustPut(t, leaderOf(t, l, back), "with two")
}

// A rebuild that was interrupted at any point can be run again.
func TestRebuildAfterACrash(t *testing.T) {
	n := startNode(t, testConfig(t, "n1"))
	ready(t, n)
	mustPut(t, n, "x")
	term := n.Term()
	n.stop(t)
	state := filepath.Join(n.cfg.DataDir, "state")
	for range 3 {
		half := filepath.Join(n.cfg.DataDir, rebuildFolder, raftlog.FileName) // what a crash leaves
		if err := errors.Join(os.MkdirAll(filepath.Dir(half), 0o700), os.WriteFile(half, []byte("half"), 0o600), Rebuild(n.cfg, state, nil)); err != nil {
			t.Fatal(err)
		}
	}
	c := n.cfg.withDefaults()
	logs, stable, err := c.openLog()
	if err != nil {
		t.Fatal(err)
	}
	got, err := stable.GetUint64([]byte(raftlog.TermKey))
	if err = errors.Join(err, logs.Close()); err != nil || got != term {
		t.Errorf("term %d, was %d: %v", got, term, err)
	}
	if err := Rebuild(testConfig(t, "n2"), t.TempDir(), nil); !errors.Is(err, ErrDamaged) {
		t.Errorf("a folder that does not belong to a member: %v", err)
	}
}
