package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
)

const (
	steadyConns = 16  // connections that create, and as many that read
	steadyCells = 180 // multiple of the time of other cells
	slowSeconds = 8   // that are listed
	// steadyAim is the maximum ratio of the time for an operation in the worst second to that in
	// the median second.
	steadyAim = 2.0
)

// measureSteady puts a long load on three nodes, and looks at each second. It includes flushes,
// compactions, snapshots, and trimming, which starts when requests are ten minutes old.
func measureSteady(ctx context.Context, o options, dir string) (_ *part, err error) {
	c, err := startFilled(ctx, o, dir, o.records)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.stop()) }()
	span := steadyCells * o.time
	if o.small {
		span = 5 * o.time
	}
	p := &part{title: "A long load", how: fmt.Sprintf("%s of creates and reads on three nodes, %d connections each, at the same time. The middle second is the median of all seconds' operations, the worst one has fewest.", span, steadyConns)}
	p.table("", "/s", "p50 / p99 ms", "middle second", "worst second", "errors", "a second, by tenths of the time", "the slowest seconds (operations)")
	group, ctx := errgroup.WithContext(ctx)
	cells := make([]cell, 2)
	names := []string{"create", "read"}
	for i, name := range names {
		group.Go(func() (err error) {
			cells[i], err = c.measure(ctx, workloadNamed(name), steadyConns, span, o.records)
			return err
		})
	}
	machine := c.watch(ctx, span)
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
	p.explain(cells[0].Seconds, cells[1].Seconds, machine)
	return p, nil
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
