package command

import (
	"runtime"
	"testing"

	"quinto/plugins/kit/fairqueue"
)

func TestMoreThreadsAreNotMoreProcessors(t *testing.T) {
	cores := runtime.NumCPU()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(cores))
	for _, chosen := range []string{"2", ""} {
		t.Setenv("GOMAXPROCS", chosen)
		tuneScheduler()
		spare := runtime.GOMAXPROCS(0) > fairqueue.SlotsPerProcessor*cores
		if spare != (chosen == "" && cores <= fewCores) || fairqueue.Processors() != cores {
			t.Errorf("GOMAXPROCS=%s: %d threads and %d processors on %d cores", chosen, runtime.GOMAXPROCS(0), fairqueue.Processors(), cores)
		}
	}
}
