package raftlog

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// FileName is the file in the data directory that has the log, the term and the vote.
const FileName = "raft.db"

// ErrDamaged means that the log's file fails its checksums, or that it is missing although other
// files prove that it existed. The node must not start with such a log, because it may have
// forgotten a vote or an acknowledged entry.
var ErrDamaged = errors.New("data directory is damaged")

// Options say where a log is, and what it needs from its node.
type Options struct {
	// Dir is the data directory. It must exist.
	Dir string
	// Memory keeps everything in memory and does not use Dir.
	Memory bool
	// Open returns the stores of a simulation, and a function that closes them. nil: a file in Dir.
	Open func() (raft.LogStore, raft.StableStore, func() error, error)
	// Wrap lets a test inject faults below the log. nil: none.
	Wrap func(raft.LogStore) raft.LogStore

	// Snapshot returns the newest snapshot. nil: the log is opened without a state.
	Snapshot func() (raft.SnapshotMeta, bool)
	// Needed returns the first entry that must stay when the log is truncated from its beginning.
	// nil: none.
	Needed func() uint64
	// Postpone reports whether a truncation that Raft asks for is left to the next one. nil: never.
	Postpone func() bool
	// HeldBytes is the amount of data that HeldFrom looks for. 0: none.
	HeldBytes int64
	// NoVote returns the last term in which the node must not vote. nil: it can always vote.
	NoVote func() uint64
	// Early reports whether an append may return before its entries are on the disk. That needs a
	// leader who can commit nothing without the answer of a follower. Raft counts the copy at once, so
	// the node must call Sync before Raft hears of another copy, and before it acknowledges one of
	// its own. Only Raft's main loop calls Early. nil: each append waits for the disk.
	Early func() bool
	// Failed is told when the open log can no longer be used, so that the node stops. nil: nobody.
	Failed func(error)
	// Exit ends the process when a term cannot be stored. nil: Raft gets the error, and panics.
	Exit func(error)
}

// Open opens the log and its stable store. Log.Close closes both. Call Log.Verify before Raft reads
// the log. Open returns ErrDamaged when the file is in a state that no crash can cause.
func Open(o Options) (*Log, *Stable, error) {
	var (
		inner  raft.LogStore
		values keyValues
		end    func() error
		onDisk *file
		err    error
	)
	switch {
	case o.Open != nil:
		inner, values, end, err = o.Open()
	case o.Memory:
		m := raft.NewInmemStore()
		inner, values, end = m, m, func() error { return nil }
	default:
		onDisk = &file{path: filepath.Join(o.Dir, FileName), failed: o.Failed}
		inner, values, end, err = onDisk, onDisk, onDisk.close, onDisk.open()
	}
	if err != nil {
		return nil, nil, fmt.Errorf("open the Raft log: %w", err)
	}
	log := newLog(inner, &o)
	log.end, log.file = end, onDisk
	return log, &Stable{inner: values, noVote: o.NoVote, exit: o.Exit}, nil
}
