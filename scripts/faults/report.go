package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"time"

	"quinto/scripts/internal/checker"
)

// runFaults causes all faults, those that are named, or a selection.
func (o *options) runFaults(ctx context.Context) error {
	chosen := slices.DeleteFunc(faults(), func(h *fault) bool { return !o.only.MatchString(h.name) })
	if len(chosen) == 0 {
		return fmt.Errorf("no fault is called %q", o.only)
	}
	if err := o.probe(); err != nil {
		return err
	}
	if o.list {
		for _, h := range chosen {
			fmt.Printf("%-28s %s\n", h.name, h.missing(o))
		}
		return nil
	}
	if err := o.build(ctx); err != nil {
		return err
	}
	if o.small {
		chosen, o.sizes = o.sample(chosen), o.sizes[:1]
	}
	var all []*outcome
	for _, size := range o.sizes {
		for i, h := range chosen {
			if o.small && i > 0 && time.Since(o.begun) > o.budget {
				o.say("%s are over: %d faults are left out", o.budget, len(chosen)-i)
				break
			}
			all = append(all, o.play(ctx, h, size, o.seed+uint64(i)))
			o.say("%d of %d", len(all), len(o.sizes)*len(chosen))
			o.tell(all[len(all)-1])
			if ctx.Err() != nil { // what was done is reported
				return errors.Join(ctx.Err(), o.report(all))
			}
		}
	}
	return o.report(all)
}

// sample draws some of the faults that can be done here, by their weights.
func (o *options) sample(all []*fault) (out []*fault) {
	var pool []*fault
	for _, h := range all {
		if why := h.missing(o); why != "" {
			o.say("SKIPPED %s: %s", h.name, why)
			continue
		}
		pool = append(pool, slices.Repeat([]*fault{h}, h.weight)...)
	}
	r := rand.New(rand.NewPCG(o.seed, 3))
	r.Shuffle(len(pool), func(i, j int) { pool[i], pool[j] = pool[j], pool[i] })
	for _, h := range pool {
		if !slices.Contains(out, h) && len(out) < cmp.Or(o.count, 4) {
			out = append(out, h)
		}
	}
	return out
}

// runCheck checks recorded histories and prints the verdicts.
func (o *options) runCheck(context.Context) error {
	var failed error
	for _, path := range o.files {
		h, err := checker.LoadFile(path)
		if err != nil {
			return err
		}
		r := checker.Check(h)
		fmt.Printf("%s: %s\n", path, r.Summary())
		for _, v := range r.Violations {
			fmt.Println("  " + v)
		}
		if !r.OK() {
			failed = errViolations
		}
	}
	return failed
}

// tell prints an outcome.
func (o *options) tell(out *outcome) {
	name := fmt.Sprintf("%s on %d nodes, seed %d", out.fault.name, out.size, out.seed)
	switch {
	case out.skipped != "":
		o.say("SKIPPED %s: %s", name, out.skipped)
		return
	case out.err != nil:
		o.say("FAILED %s: %s", name, oneLine(out.err))
	}
	if out.report != nil {
		o.say("%s: %s", name, out.report.Summary())
		for _, v := range out.report.Violations {
			o.say("  %s", v)
		}
	}
}

// faultTimes says what a fault cost the writers.
type faultTimes struct {
	fault    *checker.Fault
	outage   time.Duration // the longest time without an acknowledged write
	recovery time.Duration // from the end of the fault to the next acknowledged write
}

// timesOf counts outages that begin within a time after the beginning of a fault.
func timesOf(h *checker.History, within time.Duration) (all []faultTimes) {
	var acks []int64
	for _, op := range h.Ops {
		if op.Acked() {
			acks = append(acks, op.Return)
		}
	}
	slices.Sort(acks)
	for _, f := range h.Faults {
		t, last := faultTimes{fault: f}, f.Begin
		next, _ := slices.BinarySearch(acks, f.Begin)
		for ; next < len(acks) && last <= f.Begin+int64(within); next++ {
			t.outage, last = max(t.outage, time.Duration(acks[next]-last)), acks[next]
		}
		if next, _ = slices.BinarySearch(acks, f.Healed); next < len(acks) {
			t.recovery = time.Duration(acks[next] - f.Healed)
		}
		all = append(all, t)
	}
	return all
}

// report prints the summary and writes the page.
func (o *options) report(all []*outcome) error {
	var bad, skipped int
	var sum checker.Report
	var rows [][]any
	for _, out := range all {
		if out.skipped != "" {
			skipped++
		}
		if out.bad() {
			bad++
		}
		r := out.report
		if r == nil {
			rows = append(rows, []any{out.fault.name, out.size, "", "", "", "", out.verdict()})
			continue
		}
		sum.Acked, sum.Retried, sum.Replayed, sum.Unknown = sum.Acked+r.Acked, sum.Retried+r.Retried, sum.Replayed+r.Replayed, sum.Unknown+r.Unknown
		sum.Reads, sum.Polls, sum.Deliveries = sum.Reads+r.Reads, sum.Polls+r.Polls, sum.Deliveries+r.Deliveries
		var outage, recovery time.Duration
		for _, t := range out.times {
			outage, recovery = max(outage, t.outage), max(recovery, t.recovery)
		}
		rows = append(rows, []any{out.fault.name, out.size, r.Acked, r.Unknown, outage, recovery, out.verdict()})
	}
	o.say("%d runs, %d bad, %d skipped", len(all)-skipped, bad, skipped)
	p, load := &page{"# Faults"}, loadOptions(0, time.Time{}, nil)
	p.text("Made by `make soak ONLY=faults` on %s/%s with %d processors. %d writers, %d pollers that change the node at each request, a webhook; each run has its own\n"+
		"cluster, of which every node is a process in its own network namespace. After the run the history is held against the invariants: durability, order,\n"+
		"linearizability of each object (porcupine), compare and set, changes since, atomic batches, equal states, exactly once on retry, webhooks, liveness,\n"+
		"authorization. An outage is the longest time without an acknowledged write from the begin of the fault on, and so at least as long as a fault that takes\n"+
		"the majority; recovery is from the end of the fault to the next acknowledged write.", runtime.GOOS, runtime.GOARCH, runtime.NumCPU(), load.Writers, load.Pollers)
	p.text("In all: %d writes acknowledged (%d after retries, %d sent again once more to compare the answer), %d of unknown outcome, %d reads, %d polls,\n%d deliveries.",
		sum.Acked, sum.Retried, sum.Replayed, sum.Unknown, sum.Reads, sum.Polls, sum.Deliveries)
	p.table("fault | nodes | acknowledged | unknown | longest outage | recovery | verdict", rows)
	if err := o.write(p); err != nil || bad == 0 {
		return err
	}
	return errViolations
}
