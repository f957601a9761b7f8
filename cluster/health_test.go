package cluster

import (
	"errors"
	"os"
	"testing"
)

// A leader out of service cuts its connections if nobody takes over. If its disk had recovered while
// it tried to hand over, it stayed cut off until somebody restarted it.
func TestALeaderThatHasRecoveredIsNotCutOff(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	l := leaderOf(t, nodes...)
	l.cutOff()
	if l.mux.Severed() {
		t.Fatal("a healthy leader is cut off")
	}
	l.health.Set(nil, errors.New("the disk hangs"))
	l.cutOff()
	waitFor(t, "the watchdog to see that the disk answers", func() bool { return !l.mux.Severed() && l.Err() == nil })
	mustPut(t, leaderOf(t, nodes...), "after")
}

func TestTheSizeOfTheDataIncludesTheLog(t *testing.T) {
	n := startNode(t, testConfig(t, "n1"))
	log, err := os.Stat(n.Node.cfg.logPath())
	if err != nil {
		t.Fatal(err)
	}
	waitFor(t, "a size with the log", func() bool {
		disk := n.watchdog.Disk()
		return disk.Size > 0 && disk.Data >= uint64(log.Size())
	})
}
