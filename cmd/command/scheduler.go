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
	if cores := runtime.NumCPU(); cores <= fewCores && os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(fairqueue.SlotsPerProcessor*cores + 1)
	}
}
