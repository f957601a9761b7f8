package raftlog

import (
	"errors"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
)

// earlyRig is a leader's log on a disk that writes when the test lets it.
type earlyRig struct {
	raft.LogStore
	log     *Log
	results chan error // of the next appends
	failed  chan error
	alone   atomic.Bool
}

func newEarlyRig(t *testing.T) *earlyRig {
	r := &earlyRig{LogStore: raft.NewInmemStore(), results: make(chan error, 8), failed: make(chan error, 8)}
	r.log = newLog(r, &Options{Early: r})
	t.Cleanup(r.log.writers.Wait)
	return r
}

func (r *earlyRig) NeedsFollower() bool   { return !r.alone.Load() }
func (r *earlyRig) WriteFailed(err error) { r.failed <- err }

func (r *earlyRig) StoreLogs(logs []*raft.Log) error {
	if err := <-r.results; err != nil {
		return err
	}
	return r.LogStore.StoreLogs(logs)
}

func (r *earlyRig) onDisk() uint64 {
	last, _ := r.LastIndex()
	return last
}

func command(index uint64) *raft.Log {
	return &raft.Log{Index: index, Term: 1, Type: raft.LogCommand, Data: []byte("data")}
}

func TestEntryCanBeSentBeforeItIsWritten(t *testing.T) {
	r := newEarlyRig(t)
	var got raft.Log
	if err := errors.Join(r.log.StoreLog(command(1)), r.log.GetLog(1, &got), r.log.Sync(0)); err != nil || got.Index != 1 {
		t.Errorf("%+v %v", got, err)
	}
	if last, err := r.log.LastIndex(); last != 1 || err != nil || r.onDisk() != 0 {
		t.Errorf("the log ends at %d, the disk at %d: %v", last, r.onDisk(), err)
	}
	r.results <- nil
	if err := r.log.Sync(1); err != nil || r.onDisk() != 1 {
		t.Errorf("after Sync the disk ends at %d: %v", r.onDisk(), err)
	}
}

func TestWhatNeedsNoFollowerIsWrittenAtOnce(t *testing.T) {
	r := newEarlyRig(t)
	for i, kind := range []raft.LogType{raft.LogConfiguration, raft.LogNoop, raft.LogCommand} {
		r.alone.Store(kind == raft.LogCommand)
		r.results <- nil
		l := &raft.Log{Index: uint64(i + 1), Type: kind}
		if r.log.storesEarly([]*raft.Log{l}) {
			t.Errorf("%s is written in the background", kind)
		}
		if err := r.log.StoreLog(l); err != nil || r.onDisk() != l.Index {
			t.Errorf("%s: the disk ends at %d: %v", kind, r.onDisk(), err)
		}
	}
}

func TestNothingChangesUntilAFailedEntryIsWritten(t *testing.T) {
	r := newEarlyRig(t)
	r.results <- syscall.ENOSPC
	if err := r.log.StoreLog(command(1)); err != nil {
		t.Fatal(err)
	}
	if err := <-r.failed; !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("the node was told %v", err)
	}
	for name, call := range map[string]func() error{
		"Sync":        func() error { return r.log.Sync(All) },
		"StoreLog":    func() error { return r.log.StoreLog(command(2)) },
		"DeleteRange": func() error { return r.log.DeleteRange(1, 1) },
	} {
		r.results <- syscall.ENOSPC
		if err := call(); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("%s: %v", name, err)
		}
	}
	r.results <- nil
	r.results <- nil
	if err := errors.Join(r.log.StoreLog(command(2)), r.log.Sync(All), r.log.Verify(0)); err != nil || r.onDisk() != 2 {
		t.Errorf("the disk ends at %d: %v", r.onDisk(), err)
	}
}

// Raft removes the beginning up to an entry that it takes for one in the middle. For the disk it is
// the last one.
func TestTruncationKeepsAnEntryThatIsBeingWritten(t *testing.T) {
	r := newEarlyRig(t)
	r.results <- nil
	if err := errors.Join(r.log.StoreLogs([]*raft.Log{command(1), command(2)}), r.log.StoreLog(command(3)), r.log.DeleteRange(1, 2)); err != nil {
		t.Error(err)
	}
	r.results <- nil
	if err := errors.Join(r.log.Sync(All), r.log.Verify(2)); err != nil || r.onDisk() != 3 || r.log.headless {
		t.Errorf("the disk ends at %d: %v", r.onDisk(), err)
	}
}
