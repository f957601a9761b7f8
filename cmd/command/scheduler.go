package command

import (
	"os"
	"runtime"

	"quinto/plugins/kit/fairqueue"
)

// fewCores is the largest machine that gets more threads than cores. Larger ones were not measured.
const fewCores = 2

// tuneScheduler lets Go run one thread more than requests can have turns. While all its threads
// compute, Go looks at the network only every 10 ms, so a request would wait behind a flood before it
// could be put first (docs/adr/0052). GOMAXPROCS in the environment is left alone.
func tuneScheduler() {
	now := runtime.GOMAXPROCS(0)
	if n := threadsFor(runtime.NumCPU(), now); n != now && os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(n)
	}
}

// threadsFor returns GOMAXPROCS for a machine on which Go has chosen usual. If that is less than its
// cores, the node has a quota. More threads would use it up early, and then all would be stopped.
func threadsFor(cores, usual int) int {
	if usual != cores || cores > fewCores {
		return usual
	}
	return fairqueue.SlotsPerProcessor*cores + 1
}
