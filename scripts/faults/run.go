package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"quinto/internal/servers"
	"quinto/scripts/internal/checker"
	"quinto/scripts/internal/clients"
	"quinto/scripts/internal/testcluster"
)

const (
	runLimit   = 5 * time.Minute  // for a run with all that belongs to it
	faultLimit = 2 * time.Minute  // for a fault, from its beginning until it is healed
	calmLimit  = 90 * time.Second // for all nodes to serve and to be at rest after a run
	restLooks  = 20               // how often late writes are waited for
)

// run is one fault in one cluster, with the clients and the history of what they saw.
type run struct {
	*world
	fault *fault
	load  *clients.Load
	files fileLoad // idle unless options.attach is set
	hook  *hook
	rec   *checker.Recorder
	start time.Time

	leader *testcluster.Node // when the fault starts
	others []*testcluster.Node
}

// loadOptions returns a load in which requests conflict often, and which porcupine can still
// checker.
func loadOptions(seed uint64, start time.Time, rec *checker.Recorder) clients.Options {
	return clients.Options{
		Seed: seed, Start: start, Add: rec.Add,
		Writers: 8, Pollers: 4, Hot: 10, Cold: 1000, PageEntries: 40,
		Pause:      40 * time.Millisecond, // 200 requests a second in all
		RetryPause: 30 * time.Millisecond, PollPause: 150 * time.Millisecond, KeyedLimit: 20 * time.Second,
		Impatient: 800 * time.Millisecond, Patient: 4 * time.Second,
	}
}

func (r *run) history() string { return filepath.Join(r.dir, "history.jsonl") }

// newRun starts a cluster with a webhook, for a load that does not write yet. The run has to
// be closed also after an error.
func (o *options) newRun(ctx context.Context, h *fault, size int, seed uint64) (*run, error) {
	w, err := o.newWorld(fmt.Sprintf("%s-%d-%d", h.name, size, seed), seed)
	r := &run{world: w, fault: h, start: time.Now()}
	if err != nil {
		return r, err
	}
	if r.rec, err = checker.NewRecorder(r.history()); err != nil {
		return r, err
	}
	r.ends = append(r.ends, r.rec.Close)
	r.rec.Add(&checker.Line{Run: &checker.Run{Name: h.name, Seed: seed, Nodes: size, RecoverWithin: int64(o.recover), Start: r.start.UnixMilli()}})
	r.load = clients.New(loadOptions(seed, r.start, r.rec))
	if r.hook, err = newHook("hook", nil, seed); err != nil {
		return r, err
	}
	r.ends = append(r.ends, r.hook.close)
	r.hook.note = func(k *checker.Hook) {
		k.At = r.load.Now()
		r.rec.Add(&checker.Line{Hook: k})
	}
	if o.noNetwork != "" {
		err = r.hook.open(net.Listen)
	} else if r.network, err = testcluster.NewNetwork(seed); err == nil {
		r.ends = append(r.ends, r.network.Close)
	}
	if err != nil {
		return r, err
	}
	if r.furnish = r.prepare; h.far {
		r.network.MTU = farMTU
	}
	settings := append(r.hook.settings(), "event_listeners = hook")
	if !h.measured {
		settings = append(settings, "quinto.snapshot_entries = 200", "quinto.trailing_entries = 50")
	}
	if o.attach {
		settings = append(settings, r.fileSettings()...)
	}
	if err := r.open(ctx, testcluster.Options{Nodes: size, Secure: h.far, Settings: settings, Env: []string{clockVariable + "=" + r.clocks()}}); err != nil {
		return r, err
	}
	if err := r.addReplicas(ctx); err != nil {
		return r, err
	}
	r.use(r.cluster.Nodes)
	for _, path := range []string{clients.BucketPath, clients.CollectionPath} {
		if _, err := r.put(ctx, path, ""); err != nil {
			return r, err
		}
	}
	return r, nil
}

// prepare gives a node its disk, and the webhook's receiver in its network.
func (r *run) prepare(n *testcluster.Node) error {
	if r.fault.far {
		r.spread(n)
	}
	if r.fault.disks {
		size := int64(smallDisk)
		if r.fault.measured {
			size = largeDisk
		}
		d, err := newDisk(r.dir, n, size)
		if err != nil {
			return err
		}
		r.disks = append(r.disks, d)
	}
	return r.listen(n)
}

func (r *run) listen(n *testcluster.Node) error {
	if r.network == nil {
		return nil
	}
	return r.hook.open(func(_, addr string) (net.Listener, error) { return n.Listen(addr) })
}

// use sends the clients to these nodes.
func (r *run) use(nodes []*testcluster.Node) {
	var all []clients.Node
	for _, n := range nodes {
		all = append(all, node{n})
	}
	r.load.Use(all)
	r.files.nodes.Store(&nodes)
}

// outcome is what became of a run.
type outcome struct {
	fault   *fault
	size    int
	seed    uint64
	report  *checker.Report // nil: there is no history
	times   []faultTimes
	err     error // the run itself failed
	skipped string
}

func (out *outcome) bad() bool {
	return out.err != nil || out.report != nil && !out.report.OK()
}

// verdict is a word or a line. That of a failed run also says what the checker found, because a
// node that crashed may have lost data too.
func (out *outcome) verdict() string {
	switch {
	case out.skipped != "":
		return "skipped: " + out.skipped
	case out.err != nil:
		return "FAILED: " + oneLine(out.err) + "; the history: " + out.verdictOfChecker()
	}
	return out.verdictOfChecker()
}

func (out *outcome) verdictOfChecker() string {
	switch {
	case out.report == nil:
		return "not checked"
	case !out.report.OK():
		return "VIOLATED: " + strings.Join(out.report.Violations, "; ")
	}
	return "no violation"
}

// play causes one fault in a new cluster and checks the history.
func (o *options) play(ctx context.Context, h *fault, size int, seed uint64) *outcome {
	out := &outcome{fault: h, size: size, seed: seed}
	if out.skipped = h.missing(o); out.skipped != "" {
		return out
	}
	ctx, cancel := context.WithTimeout(ctx, runLimit)
	defer cancel()
	r, err := o.newRun(ctx, h, size, seed)
	if err == nil {
		r.load.Run()
		pollers := r.load.NewPollers()
		r.load.Follow(pollers)
		err = r.inject(ctx)
		r.load.End()
		err = errors.Join(err, r.calm(ctx, pollers))
	}
	out.err = errors.Join(err, r.close())
	history, err := checker.LoadFile(r.history())
	if err != nil {
		out.err = errors.Join(out.err, err)
		return out
	}
	out.report, out.times = checker.Check(history), timesOf(history, runLimit)
	r.leave(!out.bad())
	return out
}

// inject causes the fault while the load runs, as often as it says.
func (r *run) inject(ctx context.Context) error {
	if err := servers.Sleep(ctx, r.o.before); err != nil {
		return err
	}
	for range max(r.fault.times, 1) {
		if err := r.once(ctx); err != nil {
			return fmt.Errorf("%s: %w", r.fault.name, err)
		}
		if err := servers.Sleep(ctx, r.o.after); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) once(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, faultLimit)
	defer cancel()
	f := checker.Fault{Name: r.fault.name, Begin: r.load.Now()}
	var err error
	if r.leader, err = r.cluster.Leader(ctx); err != nil {
		return err
	}
	r.others = slices.DeleteFunc(slices.Clone(r.cluster.Nodes), func(n *testcluster.Node) bool { return n == r.leader || !n.Running() })
	r.rand.Shuffle(len(r.others), func(i, j int) { r.others[i], r.others[j] = r.others[j], r.others[i] })
	var heal func() error
	if f.Target, heal, err = r.fault.do(ctx, r); err != nil {
		return err
	}
	if err := servers.Sleep(ctx, cmp.Or(r.fault.hold, r.o.hold)); err != nil {
		return err
	}
	if heal != nil {
		if err := heal(); err != nil {
			return fmt.Errorf("healing: %w", err)
		}
	}
	f.Healed = r.load.Now()
	r.rec.Add(&checker.Line{Fault: &f})
	return nil
}

// calm waits until the running nodes serve and are at rest, and records their data. If one node
// does not serve, the others are still checked for lost data.
func (r *run) calm(ctx context.Context, pollers []*clients.Poller) error {
	ctx, cancel := context.WithTimeout(ctx, calmLimit)
	defer cancel()
	ready, cancelReady := context.WithTimeout(ctx, calmLimit/2)
	defer cancelReady()
	var live []*testcluster.Node
	err := each(r.cluster.Nodes, func(n *testcluster.Node) error {
		if !n.Running() {
			return nil
		}
		if err := n.WaitReady(ready); err != nil {
			return fmt.Errorf("%s does not become ready: %w", n.Name, err)
		}
		live = append(live, n)
		return nil
	})
	if len(live) > 0 {
		err = errors.Join(err, r.rest(ctx, live, pollers))
	}
	return errors.Join(err, each(r.cluster.Nodes, noPanic))
}

// noPanic checks a node's log for what a process must never print.
func noPanic(n *testcluster.Node) error {
	for line := range strings.Lines(n.Log()) {
		if strings.HasPrefix(line, "panic:") || strings.HasPrefix(line, "fatal error:") || strings.Contains(line, "DATA RACE") {
			return fmt.Errorf("%s: %s", n.Name, strings.TrimSpace(line))
		}
	}
	return nil
}

// rest records what the nodes hold at rest. A write that its client gave up may still
// arrive after they were compared. Then they are compared again.
func (r *run) rest(ctx context.Context, live []*testcluster.Node, pollers []*clients.Poller) error {
	r.use(live)
	var hashes []testcluster.Hash
	var finals []*checker.Final
	var unequal error
	for looks := 0; looks == 0 || looks < restLooks && len(hashes) > 0 && finals[len(finals)-1].Revision > hashes[0].Revision; looks++ {
		short, cancel := context.WithTimeout(ctx, calmLimit/3)
		hashes, unequal = r.cluster.SameHashes(short)
		cancel()
		for _, p := range pollers {
			for tries := 0; !p.Poll() && tries < 200; tries++ {
				if err := ctx.Err(); err != nil {
					return errors.Join(unequal, fmt.Errorf("a poller does not come to an end: %w", err))
				}
			}
		}
		finals = nil
		for _, n := range live {
			f, err := r.load.Final(node{n})
			if err != nil {
				return errors.Join(unequal, err)
			}
			finals = append(finals, f)
		}
	}
	for _, h := range hashes {
		r.rec.Add(&checker.Line{Hash: &checker.Hash{Node: h.Name, Applied: h.Applied, Revision: h.Revision, State: h.State, Full: h.Full}})
	}
	for _, f := range finals {
		r.rec.Add(&checker.Line{Final: f})
	}
	last := finals[len(finals)-1].Revision
	if err := until(ctx, func() error { return r.hook.has(last) }); err != nil {
		r.o.say("  %v", err) // the checker finds what is missing
	}
	if len(hashes) >= 2 {
		unequal = nil // the checker compares them
	}
	return unequal
}
