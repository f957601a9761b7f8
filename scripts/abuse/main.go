// Command abuse measures how much abusive users harm all others. For each kind of abuse, it
// measures how fast other users write and read with and without it, and how much memory and disk
// each node needs. The attack comes from one login or from twenty, on one node or on three.
//
//	scripts/run abuse [-only EXPRESSION] [-out FILE]
//	scripts/run abuse -small [-seed N]
//
// The exit code is 1 if a result exceeds a bound in bounds.go.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"regexp"
	"syscall"
	"time"

	"quinto/internal/servers"
	"quinto/scripts/internal/testcluster"
)

type flags struct {
	binary, out, only string
	small             bool
	seed              uint64
	length, budget    time.Duration
}

func main() {
	var f flags
	flag.StringVar(&f.binary, "quinto", os.Getenv("QUINTO_BIN"), "the binary; empty: build it")
	flag.StringVar(&f.out, "out", "", "write a page of Markdown to `FILE`")
	flag.StringVar(&f.only, "only", "", "kinds of abuse whose names match this expression")
	flag.BoolVar(&f.small, "small", false, "a sample that the seed chooses, with wide bounds")
	flag.Uint64Var(&f.seed, "seed", 1, "seed of the sample")
	flag.DurationVar(&f.length, "length", 5*time.Second, "duration of a measurement")
	flag.DurationVar(&f.budget, "budget", 40*time.Second, "start no trial of a sample after this time")
	compute := flag.Bool("compute", false, "only keep a processor busy (for internal use)")
	flag.Parse()
	if *compute {
		for begun := time.Now(); time.Since(begun) < computeLimit; {
			continue
		}
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, &f); err != nil {
		fmt.Fprintln(os.Stderr, "abuse:", err)
		stop()
		os.Exit(1)
	}
}

// trials returns the trials that f asks for, in the order in which they run.
func trials(f *flags) ([]trial, error) {
	only, err := regexp.Compile(f.only)
	if err != nil {
		return nil, err
	}
	var all []trial
	for i := range kinds {
		if isControl := kinds[i].name == control; isControl && f.small || !isControl && !only.MatchString(kinds[i].name) {
			continue
		}
		for _, nodes := range []int{1, 3} {
			for _, logins := range []int{1, connections} {
				if logins == 1 || !kinds[i].nobody {
					all = append(all, trial{&kinds[i], nodes, logins})
				}
			}
		}
	}
	if f.small {
		r := rand.New(rand.NewPCG(f.seed, 0))
		r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	}
	return all, nil
}

func run(ctx context.Context, f *flags) error {
	all, err := trials(f)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "quinto-abuse")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if f.binary == "" {
		if f.binary, err = testcluster.Build(ctx, dir); err != nil {
			return err
		}
	}
	b := &strict
	if f.small {
		b = &wide
	}
	b.busy = map[int]*seen{}
	var done []*outcome
	failed := 0
	load := servers.LoadAverage()
	for begun := time.Now(); len(done) < len(all) && !(f.small && time.Since(begun) > f.budget); {
		o, err := all[len(done)].check(ctx, f, dir, b)
		if err != nil {
			return errors.Join(err, ctx.Err())
		}
		if o.kind.name == control {
			b.busy[o.nodes] = o.beside
		}
		fmt.Println(o.line())
		if len(o.faults) > 0 {
			failed++
		}
		done = append(done, o)
	}
	if f.out != "" {
		if err := os.WriteFile(f.out, []byte(page(f, done, load)), 0o644); err != nil {
			return err
		}
	}
	fmt.Printf("%d trials, seed %d: %d beyond the bounds\n", len(done), f.seed, failed)
	if failed > 0 {
		return errors.New("the abuse affects other users")
	}
	return nil
}
