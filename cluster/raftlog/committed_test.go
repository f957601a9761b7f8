package raftlog

import (
	"testing"

	"github.com/hashicorp/raft"
)

func TestAListOfMembersProvesTheOneBeforeIt(t *testing.T) {
	inner := raft.NewInmemStore()
	s := newLog(inner, &Options{})
	for _, step := range []struct {
		index, committed, restarted uint64
		kind                        raft.LogType
	}{
		{1, 0, 0, raft.LogConfiguration}, {2, 0, 0, raft.LogCommand}, {3, 1, 1, raft.LogConfiguration},
		{3, 1, 0, raft.LogCommand}, // a new leader overwrites the list
		{4, 1, 1, raft.LogConfiguration}, {5, 1, 1, raft.LogCommand}, {6, 4, 4, raft.LogConfiguration},
	} {
		if last, _ := s.LastIndex(); last >= step.index {
			if err := s.DeleteRange(step.index, last); err != nil {
				t.Fatal(err)
			}
		}
		reopened := newLog(inner, &Options{})
		if err := s.StoreLog(&raft.Log{Index: step.index, Term: 1, Type: step.kind}); err != nil {
			t.Fatal(err)
		}
		if err := reopened.Verify(0); err != nil || s.Committed() != step.committed || reopened.Committed() != step.restarted {
			t.Errorf("%+v: %d, and after a restart %d, %v", step, s.Committed(), reopened.Committed(), err)
		}
	}
}
