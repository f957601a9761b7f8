package attach

import (
	"bytes"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"quinto/fsm"
)

func TestUploadsGiveWayToManyWrites(t *testing.T) {
	for name, c := range map[string]struct {
		writes, size int
		setting      int64
		want         time.Duration
	}{
		"busy":       {2 * busyWrites * 2, 8 << 20, 1 << 20, 4 * time.Second},
		"few writes": {busyWrites, 8 << 20, 1 << 20, 0},
		"small file": {2 * busyWrites * 2, throttleStep - 1, 1, 0},
		"turned off": {2 * busyWrites * 2, 8 << 20, 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			b := newThrottle(func() fsm.Revision { return fsm.Revision(time.Since(start).Seconds() * float64(c.writes)) }, c.setting, 2)
			var took time.Duration
			for range 2 { // the first upload begins the count
				time.Sleep(time.Second)
				begun := time.Now()
				if n, err := io.Copy(io.Discard, b.on(t.Context(), bytes.NewReader(make([]byte, c.size)))); err != nil || n != int64(c.size) {
					t.Fatal(name, n, err)
				}
				took = time.Since(begun)
			}
			if took.Round(time.Second/2) != c.want {
				t.Errorf("%s: took %s, want %s", name, took, c.want)
			}
		})
	}
}

func TestShortStallOfWritesDoesNotReleaseUploads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var at fsm.Revision
		b := newThrottle(func() fsm.Revision { return at }, 1<<20, 1)
		for i, step := range []struct {
			writes fsm.Revision
			in     time.Duration
			busy   bool
		}{{0, 0, false}, {busyWrites, busyWindow, true}, {0, 2 * busyWindow, true}, {0, busyFor, false}} {
			time.Sleep(step.in)
			if at += step.writes; b.busy() != step.busy {
				t.Errorf("step %d: busy is not %v", i, step.busy)
			}
		}
	})
}
