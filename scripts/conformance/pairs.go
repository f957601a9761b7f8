package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sort"
	"strconv"
	"strings"
	"sync"
	"time"

	"quinto/internal/servers"
)

// sequencesPerPair limits the generated sequences for one pair of servers. Kinto only uses one
// core, so several pairs can run at the same time.
const sequencesPerPair = 250

// group has the scenarios with the same settings. They share one pair of servers.
type group struct {
	settings  string
	scenarios []*Scenario
	sequences []sequence // generated ones, instead of scenarios
	outcomes  [][]Outcome
	findings  []Finding
	chance    []string // differences that did not occur again
}

// bySettings groups scenarios by the settings of their servers. The largest group comes first,
// because it takes longest. With apart, each scenario that is marked alone has a group of its own,
// and sees nothing that others have left; one that begins with a flush needs none.
func bySettings(scenarios []*Scenario, apart bool) []*group {
	groups := map[string]*group{}
	for _, sc := range scenarios {
		key := sc.Settings
		if apart && sc.Alone && sc.Requests[0].Target != "/__flush__" {
			key += "\n" + sc.Name
		}
		if groups[key] == nil {
			groups[key] = &group{settings: sc.Settings}
		}
		groups[key].scenarios = append(groups[key].scenarios, sc)
	}
	var all []*group
	for _, key := range sortedKeys(groups) {
		all = append(all, groups[key])
	}
	sort.SliceStable(all, func(i, j int) bool { return len(all[i].scenarios) > len(all[j].scenarios) })
	return all
}

// drawn generates the requested sequences, in one group for each pair of servers.
func drawn(o options) []*group {
	bySettings := map[string][]sequence{}
	for i := range o.generate {
		q := generate(o.seed+uint64(i), o.backend)
		bySettings[q.settings] = append(bySettings[q.settings], q)
	}
	var all []*group
	for _, settings := range sortedKeys(bySettings) {
		for some := range slices.Chunk(bySettings[settings], sequencesPerPair) {
			all = append(all, &group{settings: settings, sequences: some})
		}
	}
	return all
}

// runAll starts a pair of servers for each set of settings, o.pairs of them at a time, and runs
// their scenarios.
func runAll(ctx context.Context, o options, scenarios []*Scenario, deviations []*Deviation) (_ [][]Outcome, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if o.backend == "postgresql" && o.pg == nil && o.dsn == "" {
		if o.pg, err = startPostgres(ctx, o.root, o.venv); err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, o.pg.stop()) }()
	} else if o.dsn != "" {
		if err := servers.MigrateKinto(ctx, o.venv, os.TempDir(), o.dsn); err != nil {
			return nil, err
		}
	}
	groups := append(drawn(o), bySettings(scenarios, o.record || o.replay)...)
	runID := strconv.FormatInt(time.Now().UnixMilli()%(36*36*36*36*36), 36)
	slots := make(chan struct{}, o.pairs)
	var running sync.WaitGroup
	for i, g := range groups {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			failure := runGroup(ctx, o, fmt.Sprintf("%s%d", runID, i), g, deviations)
			if errors.Is(failure, errReferenceEnded) { // another program took its port, so try other ports
				failure = runGroup(ctx, o, fmt.Sprintf("%s%dr", runID, i), g, deviations)
			}
			if failure != nil {
				cancel(fmt.Errorf("settings %q: %w", g.settings, failure))
			}
		})
	}
	running.Wait()
	var outcomes [][]Outcome
	for _, g := range groups {
		outcomes = append(outcomes, g.outcomes...)
		printFindings(os.Stdout, g.findings)
		for _, text := range g.chance {
			fmt.Println("differed once, but not when it was repeated:", text)
		}
	}
	return outcomes, context.Cause(ctx)
}

func runGroup(ctx context.Context, o options, runID string, g *group, deviations []*Deviation) (err error) {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	p, err := startPair(ctx, o, runID, g.settings)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.stop()) }()
	suite := p.suite(o, runID)
	suite.Workers = workersFor(g.settings, o.workers, runtime.NumCPU())
	if o.target != "kinto" { // there are no intentional differences between Kinto and Kinto
		suite.Deviations = deviations
	}
	if g.sequences != nil {
		g.outcomes, g.findings = suite.runGenerated(ctx, g.sequences)
	} else {
		g.outcomes = suite.Run(ctx, g.scenarios)
	}
	g.chance = suite.Chance
	if !o.replay && !p.kinto.program.Running() {
		return errReferenceEnded
	}
	if o.record {
		for _, outcomes := range g.outcomes {
			err = errors.Join(err, p.keep(outcomes))
		}
	}
	return err
}

// workersFor returns how many scenarios with these settings run at a time. A node hashes one
// password for every two cores. On a busy machine, more scenarios than that would wait for each
// other until their requests run out of time.
func workersFor(settings string, most, cores int) int {
	if strings.Contains(settings, "kinto.plugins.accounts") {
		return min(most, max(1, cores/2))
	}
	return most
}

// errReferenceEnded means that Kinto ended before its scenarios did, so its answers are useless.
var errReferenceEnded = errors.New("the reference ended by itself")

// pair is a reference and a target with the same settings.
type pair struct {
	kinto  *process
	target *Server // nil: there is only the reference
	quinto bool
	stops  []func() error

	dir      string // working folder of both
	provider string // URL of their OpenID provider, if they have one
}

// startPair starts both servers in their own folder. name is used for their databases.
func startPair(ctx context.Context, o options, name, settings string) (_ *pair, err error) {
	dir, err := os.MkdirTemp("", "conformance-")
	if err != nil {
		return nil, err
	}
	p := &pair{dir: dir, stops: []func() error{func() error { return os.RemoveAll(dir) }}}
	defer func() {
		if err != nil {
			err = errors.Join(err, p.stop())
		}
	}()
	if err := os.WriteFile(filepath.Join(dir, "published.json"), []byte(versionFile), 0o600); err != nil {
		return nil, err
	}
	if strings.Contains(settings, providerMark) {
		url, end := startProvider()
		settings = strings.ReplaceAll(settings, providerMark, url)
		p.provider, p.stops = url, append(p.stops, func() error { end(); return nil })
	}
	if o.replay {
		p.kinto = &process{Server: Server{Name: "recording", Base: recordedKinto}}
		return p, p.startTarget(ctx, o, dir, settings)
	}
	dsn := ""
	if o.backend == "postgresql" {
		dsn = o.dsn
	}
	if o.pg != nil {
		if dsn, err = o.pg.database(ctx, name); err != nil {
			return nil, err
		}
	}
	kinto, err := startKinto(ctx, o.venv, dir, "kinto", settings, dsn)
	if err != nil {
		return nil, err
	}
	p.kinto, p.stops = kinto, append(p.stops, kinto.stop)
	return p, p.startTarget(ctx, o, dir, settings)
}

func (p *pair) startTarget(ctx context.Context, o options, dir, settings string) error {
	var server *process
	var err error
	switch {
	case o.onlyKinto:
		return nil
	case o.target == "kinto":
		server, err = startKinto(ctx, o.venv, dir, "kinto-2", settings, "")
	case o.quinto != "":
		p.quinto = true
		server, err = startQuinto(ctx, o, dir, settings)
	default:
		p.target = &Server{Name: "target", Base: o.target}
		p.quinto = carriesRevision(*p.target)
		return nil
	}
	if err != nil {
		return err
	}
	p.target, p.stops = &server.Server, append(p.stops, server.stop)
	return nil
}

// suite returns a runner for this pair.
func (p *pair) suite(o options, runID string) *Suite {
	return &Suite{
		Kinto: p.kinto.Server, Target: p.target, IsQuinto: p.quinto, Workers: o.workers, RunID: runID, Backend: o.backend,
		provider: p.provider,
	}
}

// stop ends everything that was started, in reverse order, and removes the folder.
func (p *pair) stop() error {
	var errs []error
	for i := len(p.stops) - 1; i >= 0; i-- {
		errs = append(errs, p.stops[i]())
	}
	return errors.Join(errs...)
}

// carriesRevision tells quinto from a second Kinto by the header that all of quinto's answers
// have.
func carriesRevision(s Server) bool {
	answer := s.do(context.Background(), newHTTPClient(), Sent{Method: http.MethodGet, Target: "/"})
	return answer.Header.Get("Quinto-Revision") != ""
}
