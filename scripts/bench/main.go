// Bench measures quinto in several parts, which the table below lists: compared with Kinto, etcd
// and PocketBase, under a long load, with hooks, many records, files, live streams, webhooks and
// slow connections.
//
//	scripts/run bench                        the parts of docs/results/bench.md, but not `big`; and queries-1
//	scripts/run bench --only 'live|notify'   other parts, by name
//	scripts/run bench --only baseline --baseline PROGRAM    what has changed since an earlier program
//	scripts/run bench --small                little of everything: seconds, and no numbers to rely on
//	scripts/run bench --out docs/results     write the pages too
//
// Only the ratios within one round are meaningful, because absolute numbers depend on the
// machine. All servers have their data in one temporary folder on one disk, and only listen on
// 127.0.0.1.
//
// With a command of quinto instead of flags, the program runs as quinto: see hooks.go.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"quinto/cmd/command"
	"quinto/scripts/internal/testcluster"
)

// parts are all parts, in the order of their pages.
var parts = []struct {
	name, page string
	measure    func(ctx context.Context, o options, dir string) (*part, error)
}{
	{"versus", "bench.md", measureVersus},
	{"rivals", "bench.md", measureRivals},
	{"cloud-disk", "bench.md", measureCloudDisk},
	{"baseline", "bench.md", measureBaseline},
	{"profile", "bench.md", measureProfile},
	{"steady", "bench.md", measureSteady},
	{"hooks", "bench.md", measureHooks},
	{"rules", "bench.md", measureRules},
	{"big", "bench.md", measureBig},
	{"queries-1", "queries.md", measureQueries(10, 0)},
	{"queries-10", "queries.md", measureQueries(100, 1)},
	{"files", "files.md", measureFiles},
	{"regions", "regions.md", measureRegions},
	{"clients", "regions.md", measureClients},
	{"live", "live.md", measureLive},
	{"notify", "notify.md", measureNotify},
	{"slow", "slow.md", measureSlow},
}

// options are the flags.
type options struct {
	rounds int
	time   time.Duration
	// records is the number of records in the largest collection. The numbers of other things
	// depend on it.
	records              int
	only, workloads      *regexp.Regexp
	quinto, dir, results string
	baseline, profiles   string
	small                bool
}

// chosen returns those of the workloads that the flags ask for.
func (o options) chosen(workloads []string) []string {
	return slices.DeleteFunc(slices.Clone(workloads), func(name string) bool { return !o.workloads.MatchString(name) })
}

func main() {
	if len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-") {
		os.Exit(command.Main(context.Background(), os.Args[1:], os.Stdout, os.Stderr))
	}
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	context.AfterFunc(ctx, cancel) // a second Ctrl-C ends the program at once
	o, err := parseFlags(os.Args[1:])
	if err == nil {
		err = run(ctx, o)
	}
	if err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func parseFlags(args []string) (options, error) {
	o := options{only: regexp.MustCompile("^(versus|rivals|cloud-disk|profile|steady|hooks|rules|queries-1)$"), workloads: regexp.MustCompile("")}
	f := flag.NewFlagSet("bench", flag.ContinueOnError)
	f.IntVar(&o.rounds, "rounds", 3, "how often each cell is measured, alternating with the others")
	f.DurationVar(&o.time, "time", 5*time.Second, "duration of one cell, after its warm-up")
	f.IntVar(&o.records, "records", 100_000, "number of records in the comparison with Kinto; the numbers of records, streams, events and connections in other parts depend on it")
	f.BoolVar(&o.small, "small", false, "the same as --rounds 1 --time 1s --records 2000, and a short long load")
	f.TextVar(o.only, "only", o.only, "only the parts whose names match this `expression`")
	f.TextVar(o.workloads, "workloads", o.workloads, "in the parts versus, baseline, profile, regions and clients, only the workloads whose names match this `expression`")
	f.StringVar(&o.quinto, "quinto", "", "the quinto binary (default: built from this checkout)")
	f.StringVar(&o.baseline, "baseline", "", "the absolute path of an earlier quinto binary, for the part baseline")
	f.StringVar(&o.dir, "dir", "/var/tmp", "folder on the disk to measure; a temporary folder in it is created and removed")
	f.StringVar(&o.results, "out", "", "write the pages to this `folder`")
	f.StringVar(&o.profiles, "profiles", "", "keep the processor profiles in this empty `folder`, for go tool pprof")
	if err := f.Parse(args); err != nil {
		return o, err
	}
	known := false
	for _, p := range parts {
		known = known || o.only.MatchString(p.name)
	}
	if !known {
		return o, fmt.Errorf("no part is called %s", o.only)
	}
	if o.small {
		o.rounds, o.time, o.records = 1, time.Second, 2000
	}
	if o.rounds < 1 || o.time < 100*time.Millisecond || o.records < 1000 {
		return o, errors.New("at least --rounds 1 --time 100ms --records 1000")
	}
	return o, nil
}

// run measures what the flags ask for, prints the results, and writes the pages.
func run(ctx context.Context, o options) (err error) {
	dir, err := os.MkdirTemp(o.dir, "quinto-bench-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if err := os.Chmod(dir, 0o711); err != nil { // PostgreSQL runs as its own user and must reach its folder in this one
		return err
	}
	if o.quinto == "" {
		o.quinto, err = testcluster.Build(ctx, dir)
	} else {
		o.quinto, err = filepath.Abs(o.quinto)
	}
	if err != nil {
		return err
	}
	where, found, missed := conditions(ctx, o.quinto, dir), map[string]string{}, false
	for _, p := range parts {
		if !o.only.MatchString(p.name) {
			continue
		}
		progress("%s", p.name)
		own := filepath.Join(dir, p.name)
		if err := os.Mkdir(own, 0o711); err != nil {
			return err
		}
		result, err := p.measure(ctx, o, own)
		if err = errors.Join(err, os.RemoveAll(own)); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
		found[p.name], missed = result.markdown(p.name, where), missed || result.missed && (p.name == "slow" || p.name == "regions") && !o.small
		fmt.Println(found[p.name])
		if o.results != "" {
			if err := errors.Join(writePage(filepath.Join(o.results, p.page), found), result.drawCharts(o.results, p.name)); err != nil {
				return err
			}
		}
	}
	if missed {
		return errors.New("a target of the part slow or regions is missed")
	}
	return nil
}

// progress writes one line to stderr, where it does not disturb the pages.
func progress(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "%s  %s\n", time.Now().Format("15:04:05"), fmt.Sprintf(format, args...))
}
