package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"quinto/internal/mutants"
	"quinto/internal/servers"
	"quinto/scripts/internal/planted"
	"quinto/scripts/internal/testcluster"
)

const mutantSeeds = 6 // runs, each with another seed, before a mutant counts as not found

// provocations are the faults that bring the mutants out.
var provocations = map[string]struct {
	fault string
	times int
	hold  time.Duration
}{
	"fsync-skipped":                {fault: "power-cut-all"},
	"acknowledged-before-commit":   {fault: "isolate-leader", times: 3, hold: 3 * time.Second},
	"stale-read-on-leader":         {fault: "pause-leader", times: 5, hold: 3500 * time.Millisecond},
	"412-of-a-deposed-leader":      {fault: "pause-leader", times: 5, hold: 3500 * time.Millisecond},
	"etag-and-list-from-two-views": {fault: "kill-follower"},
	"chance-in-apply":              {fault: "kill-follower"},
	"request-table-dropped":        {fault: "kill-leader"},
}

func (o *options) runMutants(ctx context.Context) error {
	if err := o.probe(); err != nil {
		return err
	}
	var rows [][]any
	var missed error
	for _, m := range planted.All() {
		if !o.only.MatchString(m.Name) {
			continue
		}
		out, tries, err := o.hunt(ctx, m)
		if err != nil {
			return fmt.Errorf("%s: %w", m.Name, err)
		}
		by := foundBy(out)
		o.say("%s: found in run %d by: %s", m.Name, tries, by)
		rows = append(rows, []any{m.What, out.fault.name, tries, by})
		if out.skipped == "" && !out.bad() {
			missed = errors.Join(missed, fmt.Errorf("%s was not found", m.Name))
		}
	}
	p := &page{"# The checker finds planted faults"}
	p.text("Made by `make soak ONLY=mutants`. Each bug is planted in a binary built aside, which then runs under the fault that brings it out; the checker is that of\n" +
		"`make soak ONLY=faults` ([how faults are tested](../docs/explanation/faults.md)).")
	p.table("planted | fault | found in run | by violations of", rows)
	return errors.Join(missed, o.write(p))
}

// foundBy says what gave the mutant away.
func foundBy(out *outcome) string {
	var parts []string
	switch {
	case out.skipped != "":
		return "skipped: " + out.skipped
	case !out.bad():
		return "nothing"
	case out.report == nil:
		return "a failed run: " + oneLine(out.err)
	case out.err != nil:
		parts = append(parts, "a cluster that does not come to rest")
	}
	for _, name := range slices.Sorted(maps.Keys(out.report.Counts)) {
		parts = append(parts, fmt.Sprintf("%s (%d)", name, out.report.Counts[name]))
	}
	return strings.Join(parts, ", ")
}

// hunt builds a mutant and runs it under its fault until it is found. It returns the last run.
func (o *options) hunt(ctx context.Context, m *mutants.Mutant) (out *outcome, tries int, err error) {
	own := *o
	own.folder, own.noSkewing = filepath.Join(o.folder, "mutant-"+m.Name), ""
	if err := errors.Join(os.RemoveAll(own.folder), os.MkdirAll(own.folder, 0o700)); err != nil {
		return nil, 0, err
	}
	root, err := servers.Root()
	if err != nil {
		return nil, 0, err
	}
	flags, err := m.Plant(root, ".", own.folder)
	if err != nil {
		return nil, 0, err
	}
	if own.quinto, err = testcluster.Build(ctx, own.folder, append(flags, "-tags", "faults")...); err != nil {
		return nil, 0, err
	}
	by := provocations[m.Name]
	h := *faultNamed(by.fault)
	h.times, h.hold = by.times, by.hold
	for tries < mutantSeeds && (out == nil || out.skipped == "" && !out.bad()) && ctx.Err() == nil {
		out = own.play(ctx, &h, 3, o.seed+uint64(tries))
		tries++
	}
	if out != nil && out.bad() && !o.keep {
		_ = os.RemoveAll(own.folder)
	}
	return out, tries, ctx.Err()
}
