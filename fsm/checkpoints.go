package fsm

import (
	"crypto/sha256"
	"slices"
)

// Nodes compare their rolling hashes at the same places of the log. Each node remembers its
// hash at the multiples of CheckpointInterval, so that there are such places although nodes apply
// at different speeds.
const (
	// CheckpointInterval is the distance between two checkpoints, in entries of the log.
	CheckpointInterval = 256
	// CheckpointsKept is how many checkpoints a node remembers. A node that is further behind is
	// compared once it has caught up.
	CheckpointsKept = 64
)

// Checkpoint is the rolling hash of the state after all entries below Index.
type Checkpoint struct {
	Index uint64
	Hash  [sha256.Size]byte
}

// checkpoint notes the hash before the entry at index, if there is a multiple of CheckpointInterval
// between it and the entry before.
func (a *applier) checkpoint(index uint64) {
	if at := index / CheckpointInterval * CheckpointInterval; at > a.meta.Index {
		a.checkpoints = append(a.checkpoints, Checkpoint{at, a.meta.StateHash})
	}
}

// Checkpoints returns the checkpoints that this node remembers, the oldest first, and after them
// one for the current state: the hash after the entries below its Index.
func (f *FSM) Checkpoints() []Checkpoint {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := slices.Clone(f.checkpoints)
	if f.meta.ClusterID != "" {
		out = append(out, Checkpoint{f.meta.Index + 1, f.meta.StateHash})
	}
	return out
}

// keepCheckpoints adds checkpoints that were committed. The caller holds f.mu.
func (f *FSM) keepCheckpoints(checkpoints []Checkpoint) {
	f.checkpoints = append(f.checkpoints, checkpoints...)
	if n := len(f.checkpoints) - CheckpointsKept; n > 0 {
		f.checkpoints = slices.Delete(f.checkpoints, 0, n)
	}
}
