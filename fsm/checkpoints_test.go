package fsm

import (
	"math/rand"
	"slices"
	"testing"
)

// Nodes have the same checkpoints, however the log is cut into batches. A node that began with a
// snapshot has the checkpoints behind it.
func TestCheckpointsAreEqual(t *testing.T) {
	log := randomLog(rand.New(rand.NewSource(7)), 4*CheckpointInterval+10)
	one, other := newNode(t), newNode(t)
	for _, l := range log {
		one.ApplyBatch(slices.Clip(log[l.Index-1 : l.Index]))
	}
	for at := 0; at < len(log); at += 100 {
		other.ApplyBatch(log[at:min(at+100, len(log))])
	}
	a, b := one.Checkpoints(), other.Checkpoints()
	if !slices.Equal(a, b) || len(a) != 5 || a[0].Index != CheckpointInterval || a[4].Index != uint64(len(log))+1 {
		t.Fatalf("%d and %d checkpoints: %v", len(a), len(b), a)
	}
	if a[0].Hash == a[1].Hash {
		t.Error("the hash does not move")
	}
	one.keepCheckpoints(make([]Checkpoint, 2*CheckpointsKept))
	if n := len(one.Checkpoints()); n != CheckpointsKept+1 {
		t.Errorf("%d checkpoints are kept", n)
	}
}
