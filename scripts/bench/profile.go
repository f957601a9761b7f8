package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/google/pprof/profile"
	"golang.org/x/sync/errgroup"

	"quinto/internal/servers"
)

const (
	profileWarmUp = 2 * time.Second // load before and after the recording
	// kernelLeaf begins the names of functions in which a goroutine is in the kernel.
	kernelLeaf = "internal/runtime/syscall"
)

// duties say what processor time is used for, by a function in the stack. The first match
// counts, so work that one part does for another counts for the other.
var duties = []struct {
	name string
	via  []string // prefixes of function names
}{
	{"garbage collection", []string{"runtime.gcBgMarkWorker", "runtime.gcAssist", "runtime.bgsweep", "runtime.bgscavenge", "runtime.(*mheap)"}},
	{"flushes and compactions", []string{"github.com/cockroachdb/pebble/v2.(*DB).compact", "github.com/cockroachdb/pebble/v2.(*DB).flush", "github.com/cockroachdb/pebble/v2/sstable.(*RawColumnWriter).drainWriteQueue"}},
	{"applying entries to the state", []string{"quinto/fsm.(*FSM).Apply"}},
	{"reading from the store", []string{"github.com/cockroachdb/pebble/v2."}},
	{"writing Raft's log", []string{"github.com/hashicorp/raft-boltdb/v2."}},
	{"Raft", []string{"github.com/hashicorp/raft.(*raftState)", "github.com/hashicorp/raft.(*Raft)", "github.com/hashicorp/raft.(*NetworkTransport)", "github.com/hashicorp/raft.(*netPipeline)"}},
	{"deciding writes, on the leader", []string{"quinto/api/resource.(*Service).onLeader"}},
	{"between the nodes", []string{"quinto/cluster"}},
	{"the request: identity, permissions, answer", []string{"quinto/api"}},
	{"HTTP", []string{"github.com/valyala/fasthttp", "github.com/gofiber/fiber"}},
	{"switching between goroutines", []string{"runtime."}},
	{"other", []string{""}},
}

// profiled says where the processor time of one workload went, on all three nodes.
type profiled struct {
	what   string
	cell   cell
	spent  []time.Duration // for one operation, by duty
	kernel []time.Duration // the part of it in the kernel
	disk   float64         // bytes that one operation read from the disk, not from the system's cache
}

// measureProfile records the processor time of all nodes while each workload runs.
func measureProfile(ctx context.Context, o options, dir string) (_ *part, err error) {
	c, err := startFirst(ctx, o.quinto, filepath.Join(dir, "first"))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.stop()) }()
	if err := c.put(ctx, 0, rivalRecords(o), batchSize, seedRecord); err != nil {
		return nil, err
	}
	var all []profiled
	for _, conns := range rivalConns {
		for _, name := range o.chosen(rivalWorkloads) {
			p, err := c.profile(ctx, o, workloadNamed(name), conns, rivalRecords(o))
			if err != nil {
				return nil, err
			}
			p.what += fmt.Sprintf(", %d connections", conns)
			all = append(all, p)
			progress("%s: %s/s", p.what, rounded(p.cell.Rate))
		}
	}
	p := &part{title: "Where the processor time goes", how: "Microseconds of processor time for one operation, of all three nodes together, with the first settings, from profiles of each (`quinto profile`); in brackets what the kernel took of it. " +
		"A profile misses some of the kernel's time: see \"as the system counts it\"."}
	p.profiles(all)
	return p, nil
}

// profile measures a workload, and records the processor time of all nodes meanwhile.
func (c *contender) profile(ctx context.Context, o options, w workload, conns, records int) (profiled, error) {
	p := profiled{what: w.what}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() (err error) {
		before, begun := c.diskBytes("read_bytes"), time.Now()
		p.cell, err = c.measure(ctx, w, conns, o.time+2*profileWarmUp, records)
		p.disk = (c.diskBytes("read_bytes") - before) / time.Since(begun).Seconds() / max(p.cell.Rate, 1)
		return err
	})
	files := make([]string, len(c.Nodes))
	for i, n := range c.Nodes {
		files[i] = filepath.Join(cmp.Or(o.profiles, filepath.Dir(n.Dir)), fmt.Sprintf("%s-%d-%d-%s.pprof", w.name, conns, records, n.Name))
		group.Go(func() error {
			time.Sleep(profileWarmUp)
			_, err := servers.Run(exec.CommandContext(ctx, c.binary, "profile", "cpu", "--data", n.Dir, "--ini", c.INI, "--time", o.time.String(), "--out", files[i]))
			return err
		})
	}
	err := errors.Join(group.Wait(), p.read(files, o.time))
	return p, err
}

// read adds up the profiles of the nodes.
func (p *profiled) read(files []string, span time.Duration) error {
	p.spent, p.kernel = make([]time.Duration, len(duties)), make([]time.Duration, len(duties))
	operations := p.cell.Rate * span.Seconds()
	for _, name := range files {
		file, err := os.Open(name)
		if err != nil {
			return err
		}
		found, err := profile.Parse(file)
		if err = errors.Join(err, file.Close()); err != nil {
			return err
		}
		for _, s := range found.Sample {
			i, kernel := dutyOf(s)
			took := time.Duration(float64(s.Value[1]) / max(operations, 1))
			p.spent[i] += took
			if kernel {
				p.kernel[i] += took
			}
		}
	}
	return nil
}

// dutyOf returns the duty of a sample, and whether it was in the kernel.
func dutyOf(s *profile.Sample) (duty int, kernel bool) {
	var names []string
	for _, l := range s.Location {
		for _, line := range l.Line {
			names = append(names, line.Function.Name)
		}
	}
	kernel = len(names) > 0 && strings.HasPrefix(names[0], kernelLeaf)
	for i, d := range duties {
		for _, via := range d.via {
			if slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, via) }) {
				return i, kernel
			}
		}
	}
	return len(duties) - 1, kernel
}

// profiles adds a table with a column for each workload.
func (p *part) profiles(all []profiled) {
	micros := func(d time.Duration) string { return rounded(float64(d) / float64(time.Microsecond)) }
	row := func(write func(cells ...any), name string, of func(profiled) string) {
		cells := []any{name}
		for _, column := range all {
			cells = append(cells, of(column))
		}
		write(cells...)
	}
	row(p.table, "µs for one operation", func(c profiled) string { return c.what })
	for i, d := range duties {
		row(p.row, d.name, func(c profiled) string { return micros(c.spent[i]) + " (" + micros(c.kernel[i]) + ")" })
	}
	parts, columns := p.cells, make([]int, len(all))
	for i := range columns {
		columns[i] = i + 1
	}
	defer func() { // of the parts, without the sums
		p.cells = parts
		p.chart("µs for one operation", 1, columns...)
	}()
	row(p.row, "**all**", func(c profiled) string {
		var all, kernel time.Duration
		for i := range duties {
			all, kernel = all+c.spent[i], kernel+c.kernel[i]
		}
		return "**" + micros(all) + "** (" + micros(kernel) + ")"
	})
	row(p.row, "as the system counts it", func(c profiled) string { return micros(c.cell.ServerCPU) })
	row(p.row, "the client", func(c profiled) string {
		return micros(time.Duration(c.cell.ClientCPU / c.cell.Rate * float64(time.Second)))
	})
	row(p.row, "KB read from the disk", func(c profiled) string { return rounded(c.disk / 1000) })
	row(p.row, "operations a second", func(c profiled) string { return rounded(c.cell.Rate) })
}
