package command

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

const (
	// gcPercent is how much the heap may grow before garbage is collected, in percent of the live
	// data. With Go's default of 100, collecting took a fifteenth of the time of a create. The live
	// data is only 20 to 30 MB, because the store's cache is not on the heap, so this costs about
	// as much memory.
	gcPercent = 200
	// garbage limits this growth in bytes, but not below leastPercent. Otherwise the garbage of
	// many large answers could be half of the memory that a node needs.
	garbage      = 48 << 20
	leastPercent = 50
)

// livingBytes returns the live data at the last collection, and the stacks. Go's limit counts those too, so
// without them thousands of goroutines would keep the collector running.
func livingBytes() int64 {
	s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
	metrics.Read(s)
	return int64(s[0].Value.Uint64() + s[1].Value.Uint64())
}

// spare is how much memory Go may keep in addition to what the heap needs. Up to the size calm, Go
// may keep everything, because it returns memory slowly by itself.
const (
	spare = 32 << 20
	calm  = 160 << 20
)

// tuneCollector sets these limits. If GOGC is set in the environment, Go uses that instead. With
// GOMEMLIMIT, the percentage stays the same, and Go keeps to that limit.
func tuneCollector() {
	if os.Getenv("GOGC") != "" {
		return
	}
	debug.SetGCPercent(gcPercent)
	if os.Getenv("GOMEMLIMIT") == "" {
		followCollector(gcPercent, calm)
	}
}

// followCollector adjusts the limits to the live data after each collection. If a limit is too low
// for what comes next, the next collection only comes early, and raises it.
func followCollector(percent int, limit int64) {
	runtime.SetFinalizer(new([16]byte), func(*[16]byte) {
		nextPercent, nextLimit := heapFor(livingBytes())
		if nextPercent != percent {
			debug.SetGCPercent(nextPercent)
		}
		if d := nextLimit - limit; d > 0 || -d > limit/8 {
			debug.SetMemoryLimit(nextLimit)
		} else {
			nextLimit = limit
		}
		followCollector(nextPercent, nextLimit)
	})
}

// heapFor returns by how many percent a heap with this much live data may grow, and how much memory
// Go may then have.
func heapFor(living int64) (percent int, limit int64) {
	percent = int(min(gcPercent, max(leastPercent, garbage*100/max(living, 1))))
	return percent, max(calm, living+living*int64(percent)/100+spare)
}
