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
	var all []*contender
	defer func() { err = errors.Join(err, stopAll(all)) }()
	for i, opt := range []testcluster.Options{{Binary: o.baseline}, {Binary: o.quinto}, {Binary: o.quinto, Settings: firstQuotas}} {
		opt.Dir, opt.Nodes = filepath.Join(dir, fmt.Sprint(i)), nodes
		c, err := startQuinto(ctx, opt)
		if err != nil {
			return nil, err
		}
		c.Name, all = fmt.Sprint("program ", i), append(all, c)
		if err := c.put(ctx, 0, rivalRecords(o), batchSize, seedRecord); err != nil {
			return nil, err
		}
	}
	workloads := []string{"create", "read"}
	rows, err := sideBySide(ctx, o, all, workloads)
	if err != nil {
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
