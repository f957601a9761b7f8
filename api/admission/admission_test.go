package admission

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"quinto/fsm"
	"quinto/plugins/kit/fairqueue"
)

// A request that plans for too long loses its locks on objects, but keeps the lock on its id. A
// request that is already in the log keeps all of them.
func TestLocksOfObjectsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Locks
		slow, err := l.Hold(t.Context(), fairqueue.Client{}, []string{"\x00id\x001", "/a", "/b"})
		if err != nil {
			t.Fatal(err)
		}
		begun := time.Now()
		next, err := l.Hold(t.Context(), fairqueue.Client{}, []string{"/a"})
		if took := time.Since(begun); err != nil || took != LockTime {
			t.Errorf("waited %v for a slow one: %v", took, err)
		}
		if slow.Keep() || !next.Keep() {
			t.Error("a lock that was lost is kept, or the other way round")
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		for _, key := range []string{"/a", "\x00id\x001"} { // the write of the first request is still in the log
			if none, err := l.Hold(ctx, fairqueue.Client{}, []string{key}); err == nil {
				t.Errorf("two have %q", key)
				none.Free()
			}
		}
		next.Free()
		slow.Free()
		if len(l.m) > 0 {
			t.Errorf("%d locks are left", len(l.m))
		}
	})
}

// Batches that create 500 records each, on twenty connections, took away more than half of the
// writes of other clients, because each of these waited for all batches before it.
func TestBatchesLetSmallWritesGoFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(nil)
		batch := fsm.Txn{Ops: make([]fsm.Op, BatchWeight+1)}
		if size := SizeOf(&batch); size != Batch {
			t.Fatalf("size %d", size)
		}
		alice, bob := fairqueue.By("", "alice"), fairqueue.By("", "bob")
		nothing := func() error { return nil }
		taken, err := c.Batches.Enter(t.Context(), alice)
		for range batchSlots - 1 {
			_, err = c.Batches.Enter(t.Context(), alice)
		}
		if err = errors.Join(err, c.EnterLog(t.Context(), alice, Batch, nothing)); err != nil {
			t.Errorf("alone: %v", err)
		}
		err = c.EnterLog(t.Context(), bob, Small, nothing)
		done := make(chan error, 1)
		go func() { done <- c.EnterLog(t.Context(), alice, Batch, nothing) }()
		synctest.Wait()
		if c.Batches.Waiting() != 1 {
			t.Error("the batch does not wait")
		}
		taken.Leave()
		if err = errors.Join(err, <-done); err != nil {
			t.Error(err)
		}
	})
}

func TestSmallWritesOfOthers(t *testing.T) {
	var s lastSenders
	now := time.Now()
	a, b := fairqueue.By("", "a"), fairqueue.By("", "b")
	alone := func(who fairqueue.Client, want bool, at time.Duration) {
		t.Helper()
		if s.ofOthers(who, now.Add(at)) == want {
			t.Errorf("alone: %t", !want)
		}
	}
	alone(a, true, 0)
	s.add(a, now)
	alone(a, true, 0)
	alone(b, false, 0)
	s.add(b, now)
	s.add(b, now.Add(recently/2))
	alone(a, false, recently)
	alone(b, true, recently)
	s.add(a, now.Add(recently))
	alone(b, false, recently)
}

// Bodies of 4 MB from nobody left other users a third of their speed.
func TestLargeBodiesLeaveRoomForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(nil)
		alice, bob := fairqueue.By("", "alice"), fairqueue.By("", "bob")
		waits := func(what string, want time.Duration) {
			t.Helper()
			begun := time.Now()
			c.PaceBody(t.Context(), alice)
			c.PaceBody(t.Context(), alice)
			if took := time.Since(begun); took != want {
				t.Errorf("%s: waited %v", what, took)
			}
		}
		c.Received(alice, 0)
		c.Received(bob, BodyPiece+1)
		waits("beside other large bodies", 0)
		c.Received(bob, 0)
		waits("beside small requests", pieceTime())
		if _, err := c.largeBodies.Enter(t.Context(), bob); err != nil {
			t.Fatal(err)
		}
		waits("without a turn", 2*maxPieceWait)
		time.Sleep(recently)
		waits("after the others have left", 0)
	})
}
