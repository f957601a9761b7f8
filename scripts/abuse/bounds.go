package main

import (
	"fmt"
	"time"
)

// bounds say what other users may notice, and by how much a node may grow.
type bounds struct {
	tries  int           // a trial fails if every attempt exceeds the bounds
	keep   float64       // minimum share of the writes and reads per second that must remain
	slower float64       // maximum ratio of the p99 during the abuse to the p99 without it
	calm   time.Duration // a p99 below this is never too slow
	// busy is what others noticed during the control, by the number of nodes. All nodes share
	// one machine, so each slows the others down, which would not happen on three machines. A
	// p99 that is less than twice as slow is not quinto's fault.
	busy   map[int]*seen
	gap    time.Duration // longest time without an answer
	grow   int64         // growth of memory, in bytes
	stored int64         // growth on disk, in bytes, beyond the stored copies of what the attackers sent
}

// strict is what quinto promises. wide is for a sample on a machine that also does other things.
var (
	strict = bounds{tries: 3, keep: 0.5, slower: 4, calm: 20 * time.Millisecond, gap: time.Second, grow: 300 << 20, stored: 300 << 20}
	wide   = bounds{tries: 3, keep: 0.1, slower: 50, calm: time.Second, gap: 4 * time.Second, grow: 1 << 30, stored: 1 << 30}
)

// copies is how many copies of a body may be on a disk until it is cleaned up: in the log, in an
// event, in the state, and one more while these are compacted.
const copies = 4

// check returns what exceeds the bounds.
func (b *bounds) check(o *outcome) (faults []string) {
	fault := func(format string, args ...any) { faults = append(faults, fmt.Sprintf(format, args...)) }
	if o.kind.name == control {
		return nil
	}
	busy := b.busy[o.nodes]
	if busy == nil {
		busy = &seen{}
	}
	for _, d := range []struct {
		what                string
		quiet, beside, busy *doing
	}{{"writes", &o.quiet.writes, &o.beside.writes, &busy.writes}, {"reads", &o.quiet.reads, &o.beside.reads, &busy.reads}, {"visits", &o.quiet.visits, &o.beside.visits, &busy.visits}} {
		if n, of := len(d.beside.took), len(d.quiet.took); float64(n) < b.keep*float64(of) {
			fault("%d of %d %s", n, of, d.what)
		}
		if p, q := d.beside.p(99), d.quiet.p(99); p > max(b.calm, 2*d.busy.p(99)) && float64(p) > b.slower*float64(q) {
			fault("p99 of %s %s, %s without", d.what, p, q)
		}
		if d.beside.silence > b.gap {
			fault("no %s for %s", d.what, d.beside.silence)
		}
	}
	if len(o.beside.wrong) > 0 {
		fault("%d wrong answers, the first: %s", len(o.beside.wrong), o.beside.wrong[0])
	}
	if o.grown.memory > b.grow {
		fault("memory grew by %s", megabytes(o.grown.memory))
	}
	if over := o.grown.disk - copies*o.sent; over > b.stored {
		fault("%s more on disk than %d times what was sent", megabytes(over), copies)
	}
	return faults
}

func megabytes(n int64) string { return fmt.Sprintf("%d MB", n/1_000_000) }
