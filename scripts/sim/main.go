// Sim runs clusters of real nodes, each cluster in one process, with a simulated network, disks
// and clocks. It causes faults while clients write and poll, and scripts/internal/checker checks what
// the clients saw: docs/explanation/faults.md.
//
//	scripts/run sim --seeds 100 --from 1     many seeds
//	scripts/run sim --again 17               one seed, 20 times
//	scripts/run sim --plan 17                what a seed does
//	scripts/run sim --mutants                prove that planted faults are found
//
// The seed determines the cluster, the workload, the faults and their times, but not the order
// of goroutines. So the whole history of a failed run is kept in .cache/sim/SEED.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"
)

// options are the flags.
type options struct {
	shop, far, calm       bool
	seeds, times, workers int
	from                  uint64
	again, one, plan      string
	only, keep, out       string
	mutants               bool
	mutant, binary        string
	limit                 time.Duration
	begun                 time.Time
}

var errFailed = errors.New("there are violations or failed runs")

func main() {
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	if err := run(ctx, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "sim:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	o := &options{begun: time.Now()}
	f := flag.NewFlagSet("sim", flag.ContinueOnError)
	f.IntVar(&o.seeds, "seeds", 100, "number of seeds")
	f.Uint64Var(&o.from, "from", 1, "the first seed")
	f.StringVar(&o.again, "again", "", "run this seed --times times")
	f.IntVar(&o.times, "times", 20, "for --again")
	f.IntVar(&o.workers, "workers", 5*runtime.NumCPU(), "number of parallel runs, which mostly wait")
	f.StringVar(&o.plan, "plan", "", "print what this seed does")
	f.BoolVar(&o.shop, "shop", false, "let the clients race for unique values, stock, counters and references")
	f.BoolVar(&o.far, "far", false, "with TLS and a replica, on slow links of 2 to 220 ms that lose 1 %")
	f.BoolVar(&o.calm, "calm", false, "without faults, and an election is a failure")
	f.BoolVar(&o.mutants, "mutants", false, "prove that planted faults are found")
	f.StringVar(&o.mutant, "mutant", "", "for --mutants: only this one")
	f.StringVar(&o.only, "only", "", "kinds of faults to choose from, separated by commas")
	f.DurationVar(&o.limit, "limit", 2*time.Minute, "a run that takes longer has failed")
	f.StringVar(&o.keep, "keep", filepath.Join(".cache", "sim"), "folder for failing runs")
	f.StringVar(&o.out, "out", "", "write the results to this Markdown file")
	f.StringVar(&o.one, "one", "", "run this seed in this process (for internal use)")
	if err := f.Parse(args); err != nil {
		return err
	}
	if f.NArg() > 0 {
		return fmt.Errorf("unknown argument %q", f.Arg(0))
	}
	switch {
	case o.one != "":
		return o.runOne()
	case o.plan != "":
		seed, err := number(o.plan)
		if err == nil {
			fmt.Print(newPlan(seed, o.kinds()))
		}
		return err
	case o.mutants:
		return o.runMutants(ctx)
	case o.again != "":
		return o.runAgain(ctx)
	}
	return o.runSeeds(ctx)
}

func number(text string) (n uint64, err error) {
	if _, err = fmt.Sscan(text, &n); err != nil {
		err = fmt.Errorf("seed %q: %w", text, err)
	}
	return n, err
}

func (o *options) kinds() []string {
	if o.only == "" {
		return nil
	}
	return strings.Split(o.only, ",")
}

// shownLines of a failed run's log are printed, for machines whose files are gone afterwards.
const shownLines = 150

// runOne runs a seed in this process, and prints the outcome as JSON.
func (o *options) runOne() error {
	seed, err := number(o.one)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "quinto-sim-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	p := newPlan(seed, o.kinds())
	if p.Shop, p.Calm = o.shop, o.calm; o.far {
		p.spread()
	}
	out, w := play(p, dir)
	if out.bad() {
		err = w.keep(out, o.keep)
		out.Log = w.log.lines(shownLines)
	}
	return errors.Join(err, json.NewEncoder(os.Stdout).Encode(out))
}
