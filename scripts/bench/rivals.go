package main

import (
	"bytes"
	"cmp"
	"context"
	"debug/buildinfo"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"time"

	"quinto/internal/servers"
	"quinto/scripts/internal/testcluster"
)

// The workloads that all rivals support. There are so few records that they fit into the memory
// of each server.
var (
	rivalWorkloads = []string{"create", "mixed", "read", "batch"}
	rivalConns     = []int{1, 64}
	// rivalAims are the ratios to etcd, by workload and then by connections.
	rivalAims = []float64{1.3, 2.5, 3, 3, 3, 4, 2, 2}
)

const (
	ownWrites   = 100 // for each node, in each round
	ownWriteAim = 1.0 // ms that a follower may take longer than the leader
)

func rivalRecords(o options) int { return o.records / 10 }

// startFilled starts three nodes with records for reading.
func startFilled(ctx context.Context, o options, dir string, records int) (*contender, error) {
	c, err := startQuinto(ctx, testcluster.Options{Binary: o.quinto, Dir: filepath.Join(dir, "quinto"), Nodes: nodes})
	if err != nil {
		return nil, err
	}
	if err := c.put(ctx, 0, records, batchSize, seedRecord); err != nil {
		return nil, errors.Join(err, c.stop())
	}
	return c, nil
}

// measureRivals runs each workload on every server, with each number of connections, once per
// round.
func measureRivals(ctx context.Context, o options, dir string) (_ *part, err error) {
	records, versions := rivalRecords(o), []any{}
	var all []*contender
	defer func() { err = errors.Join(err, stopAll(all)) }()
	quinto, err := startFilled(ctx, o, dir, records)
	if err != nil {
		return nil, err
	}
	all = append(all, quinto)
	for _, rival := range []struct {
		tool, module string
		start        func(ctx context.Context, program, dir string) (*contender, error)
	}{{"etcd", "go.etcd.io/etcd/server/v3", startEtcd}, {"pocketbase", "github.com/pocketbase/pocketbase", startPocketBase}} {
		program, err := servers.Tool(ctx, ".", rival.tool)
		if err != nil {
			return nil, err
		}
		c, err := rival.start(ctx, program, dir)
		if err != nil {
			return nil, err
		}
		all = append(all, c)
		if err := c.fill(ctx, records); err != nil {
			return nil, err
		}
		versions = append(versions, moduleVersion(program, rival.module))
	}
	rows, err := sideBySide(ctx, o, all, rivalWorkloads)
	if err != nil {
		return nil, err
	}
	p := &part{title: "Beside etcd and PocketBase", how: fmt.Sprintf("%d interleaved rounds, cells of %s after a warm-up, %d records; medians (least..most). ", o.rounds, o.time, records) +
		fmt.Sprintf("etcd %s: three nodes that sync each commit, asked over gRPC by its own client; keys and values, without users, permissions, schemas, lists by time. "+
			"PocketBase %s: one server on SQLite, which does not sync each commit; its superuser asks. quinto: three nodes that sync each commit, over HTTP, with users and permissions.", versions...)}
	p.table("workload", "connections", "quinto /s", "p99 ms", "etcd /s", "p99 ms", "ratio", "PocketBase /s", "p99 ms", "ratio")
	for i, row := range rows {
		line := []any{workloadNamed(rivalWorkloads[i/len(rivalConns)]).what, rivalConns[i%len(rivalConns)]}
		times := ratio(row[0], row[1], rate)
		p.aim(times.median >= rivalAims[i], times, "%s, at %d: ≥ %v times etcd", line[0], line[1], rivalAims[i])
		for n, cells := range row {
			line = append(line, over(cells, rate), rounded(over(cells, p99).median))
			if n > 0 {
				line = append(line, fmt.Sprintf("**%s**", ratio(row[0], cells, rate)))
			}
		}
		p.row(line...)
	}
	return p, p.ownWrites(ctx, quinto, o.rounds*ownWrites)
}

// sideBySide measures each workload on all contenders, with each of rivalConns. The rows are by
// workload and connections, then by contender.
func sideBySide(ctx context.Context, o options, all []*contender, workloads []string) (rows [][][]cell, err error) {
	var steps []step
	for _, name := range workloads {
		for _, conns := range rivalConns {
			row := make([][]cell, len(all))
			rows = append(rows, row)
			for i, c := range all {
				steps = append(steps, step{fmt.Sprintf("%s, %s at %d", c.Name, name, conns),
					func() (cell, error) { return c.measure(ctx, workloadNamed(name), conns, o.time, rivalRecords(o)) }, &row[i]})
			}
		}
	}
	return rows, takeRounds(ctx, o.rounds, steps)
}

// ownWrites measures how long each node takes for a read right after the reader's own write.
func (p *part) ownWrites(ctx context.Context, c *contender, times int) error {
	leader, err := c.Leader(ctx)
	if err != nil {
		return err
	}
	took := map[bool][]time.Duration{} // by whether the node leads
	for i := range times * len(c.Nodes) {
		node, data := c.Nodes[i%len(c.Nodes)], fmt.Appendf(nil, `"n":%d`, i)
		through := *c
		through.Addrs = []string{node.HTTP}
		if _, _, err := through.call(ctx, http.MethodPut, loadPath+"/records/own", fmt.Appendf(nil, `{"data":{%s}}`, data)); err != nil {
			return err
		}
		begun := time.Now()
		_, body, err := through.call(ctx, http.MethodGet, loadPath+"/records/own", nil)
		if err != nil || !bytes.Contains(body, data) {
			return cmp.Or(err, wrong(http.StatusOK, body))
		}
		took[node == leader] = append(took[node == leader], time.Since(begun))
	}
	leads, follows := cellOf(took[true]), cellOf(took[false])
	p.table("a read behind one's own write", "p50 / p99 ms")
	p.row("on the leader", latencies(leads))
	p.row("on a follower", latencies(follows))
	more := p50(follows) - p50(leads)
	p.aim(more <= ownWriteAim, rounded(more)+" ms", "a read behind one's own write: a follower takes ≤ %v ms more than the leader", ownWriteAim)
	return nil
}

// moduleVersion returns the version of a module in a Go program.
func moduleVersion(program, module string) string {
	info, err := buildinfo.ReadFile(program)
	if err != nil {
		return err.Error()
	}
	for _, m := range append(info.Deps, &info.Main) {
		if m.Path == module {
			return m.Version
		}
	}
	return "(unknown version)"
}
