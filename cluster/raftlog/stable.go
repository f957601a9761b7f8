package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cespare/xxhash/v2"

	"quinto/fsm"
)

// Raft's keys in the stable store. TermKey has the current term, and LastVoteKey the term in which
// the node last voted.
const (
	TermKey     = "CurrentTerm"
	LastVoteKey = "LastVoteTerm"
	votedForKey = "LastVoteCand"
)

// ErrNotSet is the error for a key that was never set. Raft recognises it by its text.
var ErrNotSet = errors.New("not found")

// keyValues is the part of raft.StableStore that Stable builds on.
type keyValues interface {
	Set(key, val []byte) error
	Get(key []byte) ([]byte, error)
}

// Stable stores Raft's term and vote, with a checksum for each key.
type Stable struct {
	inner keyValues
	// noVote returns the last term in which this node must not vote. nil: it can always vote.
	noVote func() uint64
	exit   func(error) // see Options
}

// Set is part of raft.StableStore.
func (s *Stable) Set(key, val []byte) error {
	return s.inner.Set(key, binary.BigEndian.AppendUint64(append([]byte(nil), val...), stableChecksum(key, val)))
}

// Get is part of raft.StableStore. For a missing key it returns ErrNotSet.
func (s *Stable) Get(key []byte) ([]byte, error) {
	v, err := s.inner.Get(key)
	if err != nil && err.Error() == ErrNotSet.Error() {
		return nil, ErrNotSet
	}
	if err != nil {
		return nil, err
	}
	n := len(v) - checksumSize
	if n < 0 || binary.BigEndian.Uint64(v[n:]) != stableChecksum(key, v[:n]) {
		return nil, fmt.Errorf("%w: checksum of %q in the Raft log", fsm.ErrCorrupt, key)
	}
	return v[:n:n], nil
}

// SetUint64 is part of raft.StableStore.
func (s *Stable) SetUint64(key []byte, val uint64) error {
	err := s.Set(key, binary.BigEndian.AppendUint64(nil, val))
	if err != nil && s.exit != nil && string(key) == TermKey {
		s.exit(fmt.Errorf("the Raft log cannot store the term: %w", err))
	}
	return err
}

// GetUint64 is part of raft.StableStore. Before Raft votes, it asks for the term of its last vote,
// and does not vote if there is an error.
func (s *Stable) GetUint64(key []byte) (uint64, error) {
	if string(key) == LastVoteKey {
		if err := s.voted(); err != nil {
			return 0, err
		}
	}
	v, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	if len(v) != 8 {
		return 0, fmt.Errorf("%w: %q in the Raft log has %d bytes", fsm.ErrCorrupt, key, len(v))
	}
	return binary.BigEndian.Uint64(v), nil
}

func stableChecksum(key, val []byte) uint64 {
	var d xxhash.Digest
	d.Reset()
	_, _ = d.Write(binary.BigEndian.AppendUint64(nil, uint64(len(key))))
	_, _ = d.Write(key)
	_, _ = d.Write(val)
	return d.Sum64()
}

var errVoted = errors.New("an earlier folder of this node may have voted in this term")

// voted returns errVoted if this node must not vote in the current term. A new node that took the
// name of a lost one does not know how that one voted. A candidate that still has the old
// configuration may ask it to vote again.
func (s *Stable) voted() error {
	if s.noVote == nil || s.noVote() == 0 {
		return nil
	}
	if term, err := s.GetUint64([]byte(TermKey)); err != nil || term > s.noVote() {
		return err
	}
	return errVoted
}

// CopyVote copies the term and the vote from old to made, because a node that has forgotten its
// vote could vote twice. It returns ErrDamaged when old has no term.
func CopyVote(old, made *Stable) (err error) {
	for _, key := range stableKeys {
		v, getErr := old.Get([]byte(key))
		switch {
		case getErr == nil:
			err = errors.Join(err, made.Set([]byte(key), v))
		case !errors.Is(getErr, ErrNotSet) || key == TermKey:
			err = errors.Join(err, fmt.Errorf("%w: %s: %w", ErrDamaged, key, getErr))
		}
	}
	return err
}
