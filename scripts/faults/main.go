// Faults runs clusters of real processes, damages them while clients write, and checks
// what the clients and the receivers of changes saw. Each part writes its own report, to
// docs/results/faults.md or reports/.
//
//	scripts/run faults                            every fault, on three and on five nodes
//	scripts/run faults --only '^isolate-leader$'  one fault
//	scripts/run faults --small                    a selection that differs by --seed
//	scripts/run faults check FILE...              check recorded histories again
//	scripts/run faults mutants                    prove that the checker finds planted bugs
//	scripts/run faults failover                   how long nothing is acknowledged when the leader changes
//	scripts/run faults notify                     kill leaders before they note what they delivered
//	scripts/run faults files                      faults while attachments are uploaded, swept and backed up
//	scripts/run faults corruption                 damage the files of a node
//	scripts/run faults upgrade                    replace the program by one with a higher feature level
//	scripts/run faults production                 bad days behind a load balancer, with alerts
//
// All faults are possible as root on Linux, where each node has its own network namespace.
// Elsewhere the output says which faults are skipped, and why. A failed run keeps its folder
// with the nodes' logs.
package main

import (
	"context"
	"debug/buildinfo"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"quinto/scripts/internal/testcluster"
)

// isolated is set in the environment when this program has its own mounts and processes.
const isolated = "QUINTO_FAULTS_ISOLATED"

// options are the flags, and what this machine cannot do.
type options struct {
	quinto, out         string
	only                *regexp.Regexp
	files               []string // arguments behind the flags
	sizes               []int
	seed                uint64
	count               int
	small, keep, list   bool
	recover, budget     time.Duration
	before, hold, after time.Duration // the load before a fault, during it and after it

	folder                        string // of everything that a run writes
	attach                        bool   // the nodes keep attachments
	begun                         time.Time
	noNetwork, noDisks, noSkewing string // why there are no faults of this kind; empty: there are
}

var parts = map[string]func(*options, context.Context) error{
	"faults":     (*options).runFaults,
	"check":      (*options).runCheck,
	"mutants":    (*options).runMutants,
	"failover":   (*options).runFailover,
	"files":      (*options).runFiles,
	"notify":     (*options).runNotify,
	"corruption": (*options).runCorruption,
	"upgrade":    (*options).runUpgrade,
	"production": (*options).runProduction,
}

func main() {
	if code, done := isolate(); done {
		os.Exit(code)
	}
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	if err := runPart(ctx, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "faults:", err)
		os.Exit(1)
	}
}

func runPart(ctx context.Context, args []string) error {
	part := "faults"
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		part, args = args[0], args[1:]
	}
	do := parts[part]
	if do == nil {
		return fmt.Errorf("unknown part %q", part)
	}
	o, err := parseFlags(args)
	if err != nil {
		return err
	}
	if len(o.files) > 0 && part != "check" {
		return fmt.Errorf("unknown argument %q", o.files[0])
	}
	return do(o, ctx)
}

func parseFlags(args []string) (*options, error) {
	o := &options{begun: time.Now(), before: 3 * time.Second, hold: 5 * time.Second, after: 4 * time.Second}
	f := flag.NewFlagSet("faults", flag.ExitOnError)
	f.StringVar(&o.quinto, "quinto", "", "the program to test (default: built with -tags faults)")
	f.StringVar(&o.out, "out", "", "write the result to this Markdown `file`")
	only := f.String("only", "", "regular expression for the names of faults, days, mutants or kinds of files")
	sizes := f.String("nodes", "3,5", "sizes of the clusters that get the faults")
	f.Uint64Var(&o.seed, "seed", 1, "decides all random choices")
	f.IntVar(&o.count, "count", 0, "number of faults with --small, of killed leaders, or of mutations for each kind of file")
	f.BoolVar(&o.small, "small", false, "a short run for CI")
	f.DurationVar(&o.budget, "budget", 100*time.Second, "with --small: begin nothing new after this time")
	f.DurationVar(&o.recover, "recover", 10*time.Second, "a write must be acknowledged within this time after a fault")
	f.BoolVar(&o.keep, "keep", false, "keep the folders of good runs too")
	f.BoolVar(&o.list, "list", false, "list the faults, and why one cannot be done here")
	if err := f.Parse(args); err != nil {
		return nil, err
	}
	o.files = f.Args()
	for s := range strings.SplitSeq(*sizes, ",") {
		n, err := strconv.Atoi(s)
		if err != nil || n < 3 || n > 7 {
			return nil, fmt.Errorf("--nodes %q: numbers from 3 to 7", *sizes)
		}
		o.sizes = append(o.sizes, n)
	}
	var err error
	if o.only, err = regexp.Compile(*only); err != nil {
		return nil, err
	}
	if o.folder, err = filepath.Abs(filepath.Join(".cache", "faults")); err != nil {
		return nil, err
	}
	return o, os.MkdirAll(o.folder, 0o755)
}

func (o *options) say(format string, args ...any) {
	fmt.Printf("[%5.1f s] %s\n", time.Since(o.begun).Seconds(), fmt.Sprintf(format, args...))
}

// probe finds out which faults this machine allows. In `make e2e`, which sets QUINTO_E2E, it must
// allow all of them.
func (o *options) probe() error {
	w, err := testcluster.NewNetwork(o.seed)
	if err == nil {
		err = w.Close()
	}
	if err != nil {
		o.noNetwork = oneLine(err)
		o.say("nodes stay on loopback: %s", o.noNetwork)
	}
	if err := tryDisk(o.folder); err != nil {
		o.noDisks = oneLine(err)
	}
	if lacks := strings.TrimSpace(o.noNetwork + " " + o.noDisks); lacks != "" && os.Getenv("QUINTO_E2E") != "" {
		return fmt.Errorf("this needs root, network namespaces and loop devices: %s", lacks)
	}
	return nil
}

// oneLine is an error without the log that may follow it.
func oneLine(err error) string {
	s := strings.Join(strings.Fields(err.Error()), " ")
	return s[:min(len(s), 300)]
}

// build makes the program, unless one was given, and finds out whether its clock can be set
// wrong.
func (o *options) build(ctx context.Context) (err error) {
	if o.quinto == "" {
		o.quinto, err = testcluster.Build(ctx, o.folder, "-tags", "faults")
		return err
	}
	if o.quinto, err = filepath.Abs(o.quinto); err != nil {
		return err
	}
	info, err := buildinfo.ReadFile(o.quinto)
	if err != nil {
		return fmt.Errorf("--quinto: %w", err)
	}
	if !slices.Contains(info.Settings, debug.BuildSetting{Key: "-tags", Value: "faults"}) {
		o.noSkewing = "the program was not built with -tags faults"
	}
	return nil
}

// page is a result in Markdown: paragraphs and tables.
type page []string

func (p *page) text(format string, args ...any) { *p = append(*p, fmt.Sprintf(format, args...)) }

// table adds a table. Its columns are written as "a | b".
func (p *page) table(columns string, rows [][]any) {
	lines := []string{"| " + columns + " |", strings.Repeat("| --- ", strings.Count(columns, " | ")+1) + "|"}
	for _, row := range rows {
		line := "|"
		for _, cell := range row {
			if d, ok := cell.(time.Duration); ok {
				cell = fmt.Sprintf("%d ms", d.Milliseconds())
			}
			line += strings.TrimRight(fmt.Sprint(" ", cell), " ") + " |"
		}
		lines = append(lines, line)
	}
	*p = append(*p, strings.Join(lines, "\n"))
}

func (p *page) String() string { return strings.Join(*p, "\n\n") + "\n" }

// write makes the file that --out asks for.
func (o *options) write(p *page) error {
	if o.out == "" {
		return nil
	}
	return os.WriteFile(o.out, []byte(p.String()), 0o644)
}

var errViolations = errors.New("there are violations or failed runs")
