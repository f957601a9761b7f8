package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"time"

	"quinto/internal/servers"
	"quinto/scripts/internal/testcluster"
)

const (
	bigShare = 100 // multiple of the records in the comparison with Kinto
	bigBatch = 500 // requests in one batch of the load
	// bigTail records are written before each further kill, so that the log has entries that are
	// not in the state's last flush.
	bigTail  = 20 * bigBatch
	bigConns = 16
	bigFirst = 10_000 // records at the first measurement, for comparison
	bigRest  = 10 * time.Minute
	bigQuiet = 12 // seconds; the leader looks for events to trim every 10

	bigStartAim  = 3 * time.Second
	bigMemoryAim = 1000 // MB
	bigPaceAim   = 0.8  // share of the speed with few records
)

// bigWorkloads are the workloads whose speed must not drop. "same" tells what the size of the
// store costs from what it costs that few records fit into memory. Creates come last, so that their
// compactions do not count as the cost of reading.
var bigWorkloads = []workload{workloadNamed("read"), workloadNamed("since10"), {
	name: "same", what: fmt.Sprintf("read one of the same %d records", bigFirst),
	prepare: func(ctx context.Context, c *contender, _ int) (operation, error) {
		return prepareRead(ctx, c, bigFirst)
	},
}, workloadNamed("create")}

// measureBig fills one node, kills it while it writes, and measures how it recovers.
func measureBig(ctx context.Context, o options, dir string) (_ *part, err error) {
	c, err := startQuinto(ctx, testcluster.Options{
		Binary: o.quinto, Dir: filepath.Join(dir, "quinto"), Settings: []string{fmt.Sprintf("kinto.batch_max_requests = %d", bigBatch)},
	})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.stop()) }()
	records := bigShare * o.records
	p := &part{title: fmt.Sprintf("One node with %d records", records), how: "Records of 300 B, put through batches. The paces were measured under the profiler, " +
		fmt.Sprintf("once the node had used less than a tenth of a processor for %d seconds in a row.", bigQuiet)}
	if err := c.put(ctx, 0, bigFirst, bigBatch, seedRecord); err != nil {
		return nil, err
	}
	few, err := c.paces(ctx, o, bigFirst)
	if err != nil {
		return nil, err
	}
	begun, first := time.Now(), records-o.rounds*bigTail
	if err := c.put(ctx, bigFirst, first, bigBatch, seedRecord); err != nil {
		return nil, err
	}
	pace := float64(first-bigFirst) / time.Since(begun).Seconds()
	starts, err := c.restarts(ctx, o.rounds, first)
	if err != nil {
		return nil, err
	}
	idle, atRest := c.memory(), c.rest(ctx)
	all, err := c.paces(ctx, o, records)
	if err = errors.Join(err, atRest); err != nil {
		return nil, err
	}
	p.say("- load: %s records/s in batches of %d over %d connections; %d MB on disk at the end", rounded(pace), bigBatch, fillConns, servers.FileBytes(c.Nodes[0].Dir)/1e6)
	fmt.Fprintf(&p.text, "- kill -9 right after the last acknowledged batch, %d times; from process start to the first linearizable read: %s s, all records there\n", o.rounds, starts)
	fmt.Fprintf(&p.text, "- memory after the last start: %s\n- memory after the workloads below: %s\n", idle, c.memory())
	p.table(fmt.Sprintf("%d connections", bigConns), fmt.Sprintf("/s with %d records", bigFirst), "p50 / p99 ms", "/s with all", "p50 / p99 ms", "ratio")
	for i, w := range bigWorkloads {
		before, after := few[i].cell, all[i].cell
		what, kept := w.what, after.Rate/max(before.Rate, 1)
		p.row(what, rounded(before.Rate), latencies(before), rounded(after.Rate), latencies(after), "**"+rounded(kept)+"**")
		p.aim(kept >= bigPaceAim, rounded(kept), "%s: ≥ %.1f of the pace at %d records", what, bigPaceAim, bigFirst)
	}
	p.profiles([]profiled{few[0], all[0], few[len(few)-1], all[len(all)-1]})
	p.aim(starts.most <= bigStartAim.Seconds(), starts.String()+" s", "%d records: each start after kill -9 to the first linearizable read ≤ %s", records, bigStartAim)
	most := servers.Memory(c.Nodes[0].PID(), "VmRSS") / 1e6
	p.aim(most <= bigMemoryAim && most > 0, fmt.Sprintf("%d MB", most), "%d records: memory ≤ %d MB", records, bigMemoryAim)
	return p, nil
}

// memory describes the memory of the node.
func (c *contender) memory() string {
	of := func(name string) int64 { return servers.Memory(c.Nodes[0].PID(), name) / 1e6 }
	return fmt.Sprintf("%d MB (%d MB of it anonymous, the rest pages of files; peak since start %d MB)", of("VmRSS"), of("RssAnon"), of("VmHWM"))
}

// rest waits for bigQuiet seconds in which the servers do almost nothing.
func (c *contender) rest(ctx context.Context) error {
	quiet := 0
	for end := time.Now().Add(bigRest); time.Now().Before(end) && ctx.Err() == nil; {
		before := c.cpuTime()
		time.Sleep(time.Second)
		if quiet++; c.cpuTime()-before >= time.Second/10 {
			quiet = 0
		}
		if quiet == bigQuiet {
			return nil
		}
	}
	return errors.Join(ctx.Err(), errors.New("the node did not come to rest"))
}

// paces measures the speed of bigWorkloads.
func (c *contender) paces(ctx context.Context, o options, records int) ([]profiled, error) {
	var out []profiled
	for _, w := range bigWorkloads {
		measured, err := c.profile(ctx, o, w, bigConns, records)
		if err != nil {
			return nil, err
		}
		measured.what += fmt.Sprintf(", %d records", records)
		progress("%s: %s/s", measured.what, rounded(measured.cell.Rate))
		out = append(out, measured)
	}
	return out, nil
}

// restarts writes more records, kills the node after the last acknowledged one, and starts it
// again, several times. It returns the seconds until the first read, and checks that no
// acknowledged record was lost.
func (c *contender) restarts(ctx context.Context, times, written int) (spread, error) {
	var took []float64
	node := c.Nodes[0]
	for range times {
		if err := errors.Join(c.put(ctx, written, written+bigTail, bigBatch, seedRecord), node.Kill()); err != nil {
			return spread{}, err
		}
		written += bigTail
		begun := time.Now()
		if err := node.Start(); err != nil {
			return spread{}, err
		}
		within, cancel := context.WithTimeout(ctx, startLimit)
		err := node.WaitFor(within, func(ctx context.Context) error {
			_, _, err := c.call(ctx, http.MethodGet, seedRecord(written-1), nil)
			return err
		})
		cancel()
		took = append(took, time.Since(begun).Seconds())
		progress("start after kill -9: first read after %.2f s", took[len(took)-1])
		if err := errors.Join(err, c.has(ctx, written)); err != nil {
			return spread{}, err
		}
	}
	return spreadOf(took), nil
}
