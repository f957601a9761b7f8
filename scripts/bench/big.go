package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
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

	// The aims are for so many records, or for the most if there are fewer.
	bigAimed     = 10_000_000
	bigStartAim  = 3 * time.Second
	bigScanAim   = 6 * time.Second
	bigMemoryAim = 1000 // MB
	bigWritesAim = 1.5  // KB for a record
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

// bigSize is what was measured with one number of records.
type bigSize struct {
	records      int
	load, writes float64 // records/s and KB of the store for each, since the size before
	starts       spread  // s
	scan         time.Duration
	memory, disk int64 // MB
	paces        []profiled
}

// measureBig fills one node in steps. At each size it kills the node while it writes, and measures how
// it recovers, and how fast it is.
func measureBig(ctx context.Context, o options, dir string) (_ *part, err error) {
	c, err := startQuinto(ctx, testcluster.Options{Binary: o.quinto, Dir: filepath.Join(dir, "quinto"), Settings: []string{
		fmt.Sprintf("kinto.batch_max_requests = %d", bigBatch), "kinto.includes = kinto.plugins.prometheus",
		fmt.Sprintf("quinto.request_timeout_seconds = %.0f", callTimeout.Seconds())}})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.stop()) }()
	most := bigShare * o.records
	sizes := slices.DeleteFunc([]int{bigAimed / 10, bigAimed}, func(n int) bool { return n >= most })
	all, from := []bigSize(nil), 0
	for _, records := range slices.Concat([]int{bigFirst}, sizes, []int{most}) {
		size, err := c.growTo(ctx, o, from, records)
		if err != nil {
			return nil, err
		}
		progress("%d records: %.2f KB of writes for each, a scan of %.1f s, %d MB of memory", records, size.writes, size.scan.Seconds(), size.memory)
		all, from = append(all, size), records
	}
	p := &part{title: fmt.Sprintf("One node with up to %d records", most), how: fmt.Sprintf("Records of 300 B with random ids, put in batches of %d "+
		"over %d connections, with metrics and without a history. At each size the node is killed right after a batch, %d times, and has all records at its "+
		"first linearizable read. The rest is measured once the node has used less than a tenth of a processor for %d seconds in a row. "+
		"The paces are those of %d connections under the profiler. The scan looks for a number that no record has.", bigBatch, fillConns, o.rounds, bigQuiet, bigConns)}
	p.sizes(all)
	p.bigAims(&all[0], &all[slices.IndexFunc(all, func(s bigSize) bool { return s.records == min(most, bigAimed) })])
	return p, nil
}

// growTo adds records to those that c has, and measures.
func (c *contender) growTo(ctx context.Context, o options, from, records int) (s bigSize, err error) {
	tail := min(bigTail, (records-from)/(2*o.rounds))
	before, err := c.storeWrites(ctx)
	begun, first := time.Now(), records-o.rounds*tail
	if err = errors.Join(err, c.put(ctx, from, first, bigBatch, seedRecord)); err != nil {
		return s, err
	}
	s = bigSize{records: records, load: float64(first-from) / time.Since(begun).Seconds()}
	after, err := c.storeWrites(ctx)
	if s.writes = (after - before) / 1000 / float64(first-from); err == nil {
		s.starts, err = c.restarts(ctx, o.rounds, first, tail)
	}
	if err = errors.Join(err, c.rest(ctx)); err != nil {
		return s, err
	}
	begun = time.Now()
	if _, _, err := c.call(ctx, http.MethodGet, seedPath+"/records?rank=-1", nil); err != nil {
		return s, err
	}
	s.scan = time.Since(begun)
	s.paces, err = c.paces(ctx, o, records)
	s.memory, s.disk = servers.Memory(c.Nodes[0].PID(), "VmRSS")/1e6, servers.FileBytes(c.Nodes[0].Dir)/1e6
	return s, err
}

// storeMetrics finds the bytes that flushes and compactions have written.
var storeMetrics = regexp.MustCompile(`(?m)^\w+_store_(?:flushed|compacted)_bytes_total (\S+)$`)

// storeWrites returns the bytes that the store has written since the node's start.
func (c *contender) storeWrites(ctx context.Context) (sum float64, err error) {
	_, body, err := c.call(ctx, http.MethodGet, "/__metrics__", nil)
	for _, m := range storeMetrics.FindAllSubmatch(body, -1) {
		bytes, failed := strconv.ParseFloat(string(m[1]), 64)
		sum, err = sum+bytes, errors.Join(err, failed)
	}
	return sum, err
}

// sizes shows how the costs grow.
func (p *part) sizes(all []bigSize) {
	p.table("records", "load, records/s", "writes to the store, KB a record", "start after kill -9, s", "scan, s", "memory, MB", "disk, MB")
	for _, s := range all {
		p.row(s.records, rounded(s.load), rounded(s.writes), s.starts, rounded(s.scan.Seconds()), s.memory, s.disk)
	}
	p.chart("seconds", 1, 3, 4)
	p.chart("memory, MB", 1, 5)
	head, columns := []any{"records"}, []int(nil)
	for i, w := range bigWorkloads {
		head, columns = append(head, w.what), append(columns, i+1)
	}
	p.table(head...)
	for _, s := range all {
		row := []any{s.records}
		for _, measured := range s.paces {
			row = append(row, fmt.Sprintf("%s /s, %s ms", rounded(measured.cell.Rate), latencies(measured.cell)))
		}
		p.row(row...)
	}
	p.chart("operations a second", 1, columns...)
	few, many := all[0].paces, all[len(all)-1].paces
	p.profiles([]profiled{few[0], many[0], few[len(few)-1], many[len(many)-1]})
}

// bigAims compares the size that the aims are for with the smallest.
func (p *part) bigAims(few, s *bigSize) {
	for i, w := range bigWorkloads {
		kept := s.paces[i].cell.Rate / max(few.paces[i].cell.Rate, 1)
		p.aim(kept >= bigPaceAim, rounded(kept), "%d records, %s: ≥ %.1f of the pace at %d", s.records, w.what, bigPaceAim, few.records)
	}
	p.aim(s.writes <= bigWritesAim && s.writes > 0, rounded(s.writes)+" KB", "%d records: ≤ %v KB of writes to the store for each", s.records, bigWritesAim)
	p.aim(s.starts.most <= bigStartAim.Seconds(), s.starts.String()+" s", "%d records: each start after kill -9 to the first linearizable read ≤ %s", s.records, bigStartAim)
	p.aim(s.scan <= bigScanAim, rounded(s.scan.Seconds())+" s", "%d records: a scan ≤ %s", s.records, bigScanAim)
	p.aim(s.memory <= bigMemoryAim && s.memory > 0, fmt.Sprintf("%d MB", s.memory), "%d records: memory ≤ %d MB", s.records, bigMemoryAim)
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
func (c *contender) restarts(ctx context.Context, times, written, tail int) (spread, error) {
	var took []float64
	node := c.Nodes[0]
	for range times {
		if err := errors.Join(c.put(ctx, written, written+tail, bigBatch, seedRecord), node.Kill()); err != nil {
			return spread{}, err
		}
		written += tail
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
