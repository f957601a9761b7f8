package cluster

import (
	"errors"
	"os"
	"testing"
	"time"
)

// A node that was stopped for minutes in the middle of an append, by a signal or together with its
// machine, continues afterwards: the disk did not hang.
func TestPausedProcessIsNotAHungDisk(t *testing.T) {
	t.Parallel()
	begin := time.Now()
	h := hang{looked: begin, since: begin}
	for _, look := range []struct {
		at      time.Duration
		hangs   bool
		lasts   time.Duration
		stopped bool
	}{
		{100 * time.Millisecond, false, 0, false},
		{time.Second, true, 900 * time.Millisecond, false},
		{4 * time.Second, true, 3900 * time.Millisecond, false},
		{90 * time.Second, true, 0, true}, // paused during an append
		{90*time.Second + 100*time.Millisecond, false, 0, false},
		{91 * time.Second, true, 900 * time.Millisecond, false},
		{180 * time.Second, true, 0, true},
		{182 * time.Second, true, 2 * time.Second, false}, // and now the disk really hangs
		{185 * time.Second, true, 5 * time.Second, false},
	} {
		if lasts, stopped := h.look(begin.Add(look.at), look.hangs, 4*time.Second); lasts != look.lasts || stopped != look.stopped {
			t.Errorf("after %s: hangs for %s, stopped %v; want %s, %v", look.at, lasts, stopped, look.lasts, look.stopped)
		}
	}
}

// A leader out of service cuts its connections if nobody takes over. If its disk had recovered while
// it tried to hand over, it stayed cut off until somebody restarted it.
func TestALeaderThatHasRecoveredIsNotCutOff(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	l := leaderOf(t, nodes...)
	l.cutOff()
	if l.mux.cut() {
		t.Fatal("a healthy leader is cut off")
	}
	l.health.set(nil, errors.New("the disk hangs"))
	l.cutOff()
	waitFor(t, "the watchdog to see that the disk answers", func() bool { return !l.mux.cut() && l.Err() == nil })
	mustPut(t, leaderOf(t, nodes...), "after")
}

func TestTheSizeOfTheDataIncludesTheLog(t *testing.T) {
	n := startNode(t, testConfig(t, "n1"))
	log, err := os.Stat(n.Node.cfg.logPath())
	if err != nil {
		t.Fatal(err)
	}
	waitFor(t, "a size with the log", func() bool {
		disk := n.disk.Load()
		return disk != nil && disk.Data >= uint64(log.Size())
	})
}
