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
	alone   atomic.Bool
}

func newEarlyRig(t *testing.T) *earlyRig {
	r := &earlyRig{LogStore: raft.NewInmemStore(), results: make(chan error, 8)}
	r.log = newLog(r, &Options{Early: func() bool { return !r.alone.Load() }})
	t.Cleanup(func() { _ = r.log.Sync(All) })
	return r
}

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

// An error would make Raft go by a list of members that is in no log.
func TestNextAppendWaitsUntilAFailedEntryIsWritten(t *testing.T) {
	r := newEarlyRig(t)
	for _, err := range []error{syscall.ENOSPC, syscall.ENOSPC, syscall.EIO, nil, nil} {
		r.results <- err
	}
	members := &raft.Log{Index: 2, Term: 1, Type: raft.LogConfiguration}
	if err := errors.Join(r.log.StoreLog(command(1)), r.log.StoreLog(members), r.log.Verify(0)); err != nil || r.onDisk() != 2 {
		t.Errorf("the disk ends at %d: %v", r.onDisk(), err)
	}
}

func TestStopEndsTheWaitForAnEntryThatFails(t *testing.T) {
	r := newEarlyRig(t)
	r.results <- syscall.ENOSPC
	r.log.Stop()
	if err := r.log.StoreLog(command(1)); err != nil {
		t.Fatal(err)
	}
	for name, err := range map[string]error{"Sync": r.log.Sync(All), "StoreLog": r.log.StoreLog(command(2)), "DeleteRange": r.log.DeleteRange(1, 1)} {
		if !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("%s: %v", name, err)
		}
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
