package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
)

// measureBaseline shows what a change costs: it runs the rivals' workloads on an earlier program and
// on this one, in turns, with the first settings.
func measureBaseline(ctx context.Context, o options, dir string) (_ *part, err error) {
	if o.baseline == "" {
		return nil, errors.New("--baseline has to name the earlier program")
	}
	var all []*contender
	defer func() { err = errors.Join(err, stopAll(all)) }()
	for i, binary := range []string{o.baseline, o.quinto} {
		c, err := startFirst(ctx, binary, filepath.Join(dir, fmt.Sprint(i)))
		if err != nil {
			return nil, err
		}
		c.Name, all = fmt.Sprint("program ", i), append(all, c)
		if err := c.put(ctx, 0, rivalRecords(o), batchSize, seedRecord); err != nil {
			return nil, err
		}
	}
	rows, err := sideBySide(ctx, o, all, o.chosen(rivalWorkloads))
	if err != nil {
		return nil, err
	}
	p := &part{title: "Beside an earlier program", how: roundsOf(o) + "Three nodes each, with the first settings."}
	p.table("workload", "connections", "earlier /s", "ratio of this program", "its processor time, as a ratio")
	for _, r := range rows {
		p.row(r.what, r.conns, over(r.cells[0], rate), ratio(r.cells[1], r.cells[0], rate), ratio(r.cells[1], r.cells[0], processor))
	}
	p.chart("times the earlier program", 2, 3, 4)
	return p, nil
}
