package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"quinto/scripts/internal/testcluster"
)

// firstQuotas are the quotas of the first settings.
var firstQuotas = []string{"quinto.quota_user_buckets = 100", "quinto.quota_user_bytes = 1000000000", "quinto.quota_bucket_bytes = 10000000000"}

// measureBaseline shows what a change costs: it runs creates and reads on an earlier program and on
// this one, in turns.
func measureBaseline(ctx context.Context, o options, dir string) (_ *part, err error) {
	if o.baseline == "" {
		return nil, errors.New("--baseline has to name the earlier program")
	}
	records := rivalRecords(o)
	var all []*contender
	defer func() {
		for _, c := range all {
			err = errors.Join(err, c.stop())
		}
	}()
	for i, opt := range []testcluster.Options{{Binary: o.baseline}, {Binary: o.quinto}, {Binary: o.quinto, Settings: firstQuotas}} {
		opt.Dir, opt.Nodes = filepath.Join(dir, fmt.Sprint(i)), nodes
		c, err := startQuinto(ctx, opt)
		if err != nil {
			return nil, err
		}
		all = append(all, c)
		if err := c.put(ctx, 0, records, batchSize, seedRecord); err != nil {
			return nil, err
		}
	}
	workloads := []string{"create", "read"}
	var steps []step
	var rows [][][]cell // by workload and connections, then by program
	for _, name := range workloads {
		for _, conns := range rivalConns {
			row := make([][]cell, len(all))
			rows = append(rows, row)
			for i, c := range all {
				steps = append(steps, step{fmt.Sprintf("program %d, %s at %d", i, name, conns),
					func() (cell, error) { return c.measure(ctx, workloadNamed(name), conns, o.time, records) }, &row[i]})
			}
		}
	}
	if err := takeRounds(ctx, o.rounds, steps); err != nil {
		return nil, err
	}
	p := &part{title: "Beside an earlier program",
		how: fmt.Sprintf("%d interleaved rounds, cells of %s after a warm-up, three nodes each; medians (least..most).", o.rounds, o.time)}
	p.table("workload", "connections", "earlier /s", "ratio of this program", "with the quotas of the first settings")
	for i, row := range rows {
		p.row(workloadNamed(workloads[i/len(rivalConns)]).what, rivalConns[i%len(rivalConns)], over(row[0], rate), ratio(row[1], row[0], rate), ratio(row[2], row[0], rate))
	}
	return p, nil
}
