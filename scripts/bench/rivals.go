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
	rivalAims = []float64{1, 1.5, 2.4, 2.6, 2.7, 3.3, 1, 1.1}
)

const (
	firstShare  = 0.85 // of rivalAims, for the first settings
	ownWrites   = 100  // for each node, in each round
	ownWriteAim = 1.0  // ms that a follower may take longer than the leader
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

// The places of the contenders that startBesideEtcd starts.
const (
	plainAt = iota
	firstAt
	etcdAt
	pocketAt // added by measureRivals
)

// startBesideEtcd starts and fills quinto without plugins, quinto with the first settings, and etcd.
// The caller must stop what it returns, also after an error.
func startBesideEtcd(ctx context.Context, o options, etcd, dir string) (all []*contender, err error) {
	all = make([]*contender, pocketAt)
	records := rivalRecords(o)
	if all[plainAt], err = startFilled(ctx, o, dir, records); err != nil {
		return all, err
	}
	if all[firstAt], err = startFirst(ctx, o.quinto, filepath.Join(dir, "first")); err != nil {
		return all, err
	}
	if err := all[firstAt].put(ctx, 0, records, batchSize, seedRecord); err != nil {
		return all, err
	}
	c, err := startEtcd(ctx, etcd, dir)
	if err != nil {
		return all, err
	}
	all[etcdAt] = c
	return all, c.fill(ctx, records)
}

// measureRivals runs each workload on every server, with each number of connections, once per
// round.
func measureRivals(ctx context.Context, o options, dir string) (_ *part, err error) {
	etcd, err := servers.Tool(ctx, ".", "etcd")
	if err != nil {
		return nil, err
	}
	pocketBase, err := servers.Tool(ctx, ".", "pocketbase")
	if err != nil {
		return nil, err
	}
	all, err := startBesideEtcd(ctx, o, etcd, dir)
	defer func() { err = errors.Join(err, stopAll(all)) }()
	if err != nil {
		return nil, err
	}
	pocket, err := startPocketBase(ctx, pocketBase, dir)
	if err != nil {
		return nil, err
	}
	all = append(all, pocket)
	if err := pocket.fill(ctx, rivalRecords(o)); err != nil {
		return nil, err
	}
	rows, err := sideBySide(ctx, o, all, rivalWorkloads)
	if err != nil {
		return nil, err
	}
	p := &part{title: "Beside etcd and PocketBase", how: roundsOf(o) +
		fmt.Sprintf("etcd %s: three nodes that sync each commit, asked over gRPC by its own client; keys and values, without users, permissions, schemas, lists by time. "+
			"PocketBase %s: one server on SQLite, which does not sync each commit; its superuser asks. quinto: three nodes that sync each commit, over HTTP, with users and permissions.",
			moduleVersion(etcd, "go.etcd.io/etcd/server/v3"), moduleVersion(pocketBase, "github.com/pocketbase/pocketbase"))}
	p.besideEtcd(rows)
	p.table("workload", "connections", "PocketBase /s", "p99 ms", "ratio with the first settings", "without plugins")
	for i, r := range rows {
		first, plain, pocket := r.cells[firstAt], r.cells[plainAt], r.cells[pocketAt]
		p.row(r.what, r.conns, over(pocket, rate), rounded(over(pocket, p99).median), fmt.Sprintf("**%s**", ratio(first, pocket, rate)), ratio(plain, pocket, rate))
		times := ratio(plain, r.cells[etcdAt], rate)
		p.aim(times.median >= rivalAims[i], times, "%s, at %d: ≥ %v times etcd", r.what, r.conns, rivalAims[i])
		times = ratio(first, r.cells[etcdAt], rate)
		p.aim(times.median >= firstShare*rivalAims[i], times, "the same with the first settings: ≥ %.2f times", firstShare*rivalAims[i])
	}
	p.chart("times PocketBase", 2, 4, 5)
	return p, p.ownWrites(ctx, all[plainAt], o.rounds*ownWrites)
}

func roundsOf(o options) string {
	return fmt.Sprintf("%d interleaved rounds, cells of %s after a warm-up, %d records; medians (least..most). ", o.rounds, o.time, rivalRecords(o))
}

// besideEtcd adds the table for the contenders of startBesideEtcd.
func (p *part) besideEtcd(rows []sideRow) {
	p.table("workload", "connections", "etcd /s", "p99 ms", "quinto with the first settings /s", "p99 ms", "ratio with the first settings", "without plugins /s", "p99 ms", "ratio without plugins")
	for _, r := range rows {
		line := []any{r.what, r.conns}
		for _, at := range []int{etcdAt, firstAt, plainAt} {
			if line = append(line, over(r.cells[at], rate), rounded(over(r.cells[at], p99).median)); at != etcdAt {
				line = append(line, fmt.Sprintf("**%s**", ratio(r.cells[at], r.cells[etcdAt], rate)))
			}
		}
		p.row(line...)
	}
	p.chart("times etcd", 2, 6, 9)
}

// sideRow is one workload at one number of connections.
type sideRow struct {
	what  string
	conns int
	cells [][]cell // by contender, then by round
}

// sideBySide measures each workload on all contenders, with each of rivalConns. A request that
// fails is an error, because a server that refuses work would seem to be slow at it.
func sideBySide(ctx context.Context, o options, all []*contender, workloads []string) (rows []sideRow, err error) {
	var steps []step
	for _, name := range workloads {
		for _, conns := range rivalConns {
			w := workloadNamed(name)
			r := sideRow{w.what, conns, make([][]cell, len(all))}
			rows = append(rows, r)
			for i, c := range all {
				steps = append(steps, step{fmt.Sprintf("%s, %s at %d", c.Name, name, conns), func() (cell, error) {
					found, err := c.measure(ctx, w, conns, o.time, rivalRecords(o))
					return found, cmp.Or(err, found.clean())
				}, &r.cells[i]})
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
		through := c.through(node.HTTP)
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
	p.chart("p50, ms", 1, 1)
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
