package command

import (
	"runtime"
	"testing"

	"quinto/plugins/kit/fairqueue"
)

func TestOnlySmallMachinesWithoutAQuotaGetMoreThreads(t *testing.T) {
	for _, c := range []struct{ cores, usual, want int }{{1, 1, 3}, {2, 2, 5}, {2, 5, 5}, {64, 2, 2}, {64, 64, 64}} {
		if got := threadsFor(c.cores, c.usual); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestMoreThreadsAreNotMoreProcessors(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(runtime.NumCPU() + 1))
	if got := fairqueue.Processors(); got != runtime.NumCPU() {
		t.Errorf("%d processors on %d cores", got, runtime.NumCPU())
	}
}
