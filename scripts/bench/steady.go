package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"quinto/internal/servers"
)

const (
	steadyConns = 16  // connections that create, and as many that read
	steadyCells = 180 // multiple of the time of other cells
	slowSeconds = 8   // that are listed
	// steadyAim is the maximum ratio of the time for an operation in the worst second to that in
	// the median second.
	steadyAim = 2.0
)

// measureSteady puts a long load on three nodes with the first settings, and looks at each second. It
// includes flushes, compactions, snapshots, and trimming, which starts when requests are ten minutes
// old. Then it compares the same nodes with etcd.
func measureSteady(ctx context.Context, o options, dir string) (_ *part, err error) {
	c, err := startFirst(ctx, o.quinto, filepath.Join(dir, "first"))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.stop()) }()
	if err := c.put(ctx, 0, o.records, batchSize, seedRecord); err != nil {
		return nil, err
	}
	span := steadyCells * o.time
	if o.small {
		span = 5 * o.time
	}
	p := &part{title: "A long load", how: fmt.Sprintf("%s of creates and reads on three nodes with the first settings, %d connections each, at the same time. The middle second is the median of all seconds' operations, the worst one has fewest.", span, steadyConns)}
	p.table("", "/s", "p50 / p99 ms", "middle second", "worst second", "errors", "a second, by tenths of the time", "the slowest seconds (operations)")
	group, loading := errgroup.WithContext(ctx)
	cells := make([]cell, 2)
	names := []string{"create", "read"}
	for i, name := range names {
		group.Go(func() (err error) {
			cells[i], err = c.measure(loading, workloadNamed(name), steadyConns, span, o.records)
			return err
		})
	}
	machine := c.watch(loading, span)
	if err := group.Wait(); err != nil {
		return nil, err
	}
	for i, c := range cells {
		what, order := workloadNamed(names[i]).what, slices.Sorted(slices.Values(c.Seconds))
		middle, worst := order[len(order)/2], order[0]
		p.row(what, rounded(c.Rate), latencies(c), middle, worst, c.Errors, tenths(c.Seconds), slowest(c.Seconds))
		times := float64(middle) / float64(max(worst, 1))
		p.aim(times <= steadyAim, rounded(times)+" times", "%s: the worst second of %.0f takes ≤ %.0f times as long for each as the middle one", what, span.Seconds(), steadyAim)
	}
	p.chart("operations in a second", 1, 3, 4)
	p.explain(cells[0].Seconds, cells[1].Seconds, machine)
	return p, p.afterLoad(ctx, o, c, dir)
}

// afterLoad compares c, which has the records of the long load and trims their events, with a new etcd.
func (p *part) afterLoad(ctx context.Context, o options, c *contender, dir string) (err error) {
	program, err := servers.Tool(ctx, ".", "etcd")
	if err != nil {
		return err
	}
	etcd, err := startEtcd(ctx, program, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, etcd.stop()) }()
	if err := etcd.fill(ctx, rivalRecords(o)); err != nil {
		return err
	}
	rows, err := sideBySide(ctx, o, []*contender{c, etcd}, rivalWorkloads)
	if err != nil {
		return err
	}
	p.say("Right after that load, beside a new etcd that has only the records for reading. %s"+
		"quinto trims all the time, also while etcd is measured.", roundsOf(o))
	p.table("workload", "connections", "etcd /s", "quinto /s", "ratio")
	for i, r := range rows {
		times := ratio(r.cells[0], r.cells[1], rate)
		p.row(r.what, r.conns, over(r.cells[1], rate), over(r.cells[0], rate), fmt.Sprintf("**%s**", times))
		p.aim(times.median >= firstShare*rivalAims[i], times, "after the load: %s, at %d: ≥ %.2f times etcd", r.what, r.conns, firstShare*rivalAims[i])
	}
	p.chart("times etcd", 2, 4)
	return nil
}

// explain shows what the machine did in the slowest seconds, and in the middle one.
func (p *part) explain(creates, reads []int, machine []usage) {
	order := make([]int, min(len(creates), len(machine)))
	for i := range order {
		order[i] = i
	}
	if len(order) == 0 {
		return
	}
	slices.SortFunc(order, func(a, b int) int { return creates[a] - creates[b] })
	p.table("second", "creates", "reads", "processors: nodes, ms", "idle or waiting for the disk", "taken by the host", "other programs", "disk: MB written", "read")
	row := func(name any, i int) {
		u := machine[i]
		p.row(name, creates[i], reads[i], rounded(u.nodes), rounded(u.idle), rounded(u.stolen), rounded(u.others), rounded(u.written/1e6), rounded(u.read/1e6))
	}
	row("the middle one", order[len(order)/2])
	for _, i := range order[:min(len(order), slowSeconds)] {
		row(i, i)
	}
	p.chart("operations in that second", 1, 1, 2)
}

// tenths returns the mean rate in each tenth of the time, which shows whether a server gets
// slower.
func tenths(seconds []int) string {
	var out []string
	for part := range slices.Chunk(seconds, max(1, len(seconds)/10)) {
		sum := 0
		for _, n := range part {
			sum += n
		}
		out = append(out, rounded(float64(sum)/float64(len(part))))
	}
	return strings.Join(out, ", ")
}

// slowest returns the seconds with the fewest operations, in their order, with the number of
// operations.
func slowest(seconds []int) string {
	limit := slices.Sorted(slices.Values(seconds))[min(len(seconds), slowSeconds)-1]
	var out []string
	for i, n := range seconds {
		if n <= limit {
			out = append(out, fmt.Sprintf("%d (%d)", i, n))
		}
	}
	return strings.Join(out, ", ")
}
