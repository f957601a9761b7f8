package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"quinto/cluster/certs"
	"quinto/internal/servers"
	"quinto/scripts/internal/testcluster"
)

const (
	corrupted  = "/buckets/corruption/collections/c"
	versioned  = 200 // records, each of which is written again and again
	writePause = 25 * time.Millisecond
	caseLimit  = 2 * time.Minute // for one mutation, also on a slow machine
	// One in this many mutations of certificates and keys happens while the node runs. It takes
	// ten seconds, because nodes check these files every five.
	hotOneIn = 12
	// After a mutation that ended the victim, the next one hits the state before it. One in so
	// many hits a later state.
	laterOneIn = 5
)

// dataFiles and certFiles are all kinds of persistent files of a node.
var (
	dataFiles = map[string]string{
		"raft.db": "raft.db", "node": "node", "db/CURRENT": "db/CURRENT",
		"MANIFEST": "db/*/MANIFEST-*", "OPTIONS": "db/*/OPTIONS-*", "marker": "db/*/marker.*", "sst": "db/*/*.sst",
	}
	certFiles = map[string]string{"ca.pem": "ca.pem", "certificate": "n*.pem", "private key": "n*.key", "gossip.key": "gossip.key"}
)

// damaged is a cluster of three nodes. Files of one of them, the victim, are damaged while a
// client writes through the others.
type damaged struct {
	*world
	job
	folder string // of the files to damage
	saved  string // its copy

	pen   sync.Mutex        // is held during a write, and while nothing may be written
	acked map[string]string // the content of each record
	sent  sync.Map          // all contents
}

// mutation is a change of a file, and its result.
type mutation struct {
	kind, file, damage, outcome, line string
	err                               error // something that must not happen
	took                              time.Duration
}

// job is a number of mutations on one cluster, of data files or of certificates.
type job struct {
	certified bool
	files     map[string]string
	kinds     []string
	count     int
	seed      uint64
}

// corruptionJobs has a cluster for each kind of file, or one for all in the small form. In a
// quarter of the small runs it is about certificates.
func (o *options) corruptionJobs() (jobs []job) {
	for i, files := range []map[string]string{dataFiles, certFiles} {
		kinds := slices.DeleteFunc(slices.Sorted(maps.Keys(files)), func(kind string) bool { return !o.only.MatchString(kind) })
		if o.small {
			if len(kinds) > 0 && (i == 1) == (o.seed%4 == 3) {
				jobs = append(jobs, job{i == 1, files, kinds, cmp.Or(o.count, 10), o.seed})
			}
			continue
		}
		for j, kind := range kinds {
			jobs = append(jobs, job{i == 1, files, []string{kind}, cmp.Or(o.count, 200), o.seed + uint64(100*i+j)})
		}
	}
	return jobs
}

// runCorruption damages files of nodes. Then the node must refuse to start, or halt and say
// so, or serve the same as the others.
func (o *options) runCorruption(ctx context.Context) error {
	if err := o.build(ctx); err != nil {
		return err
	}
	var mu sync.Mutex
	var all []mutation
	var group errgroup.Group
	group.SetLimit(4)
	jobs := o.corruptionJobs()
	if len(jobs) == 0 {
		return fmt.Errorf("no kind of file is called %q", o.only)
	}
	for _, j := range jobs {
		group.Go(func() error {
			done, err := o.damage(ctx, j)
			mu.Lock()
			defer mu.Unlock()
			all = append(all, done...)
			return err
		})
	}
	failed := group.Wait()
	return errors.Join(failed, o.write(o.corruptionPage(all)))
}

// damage makes the mutations of a job. The error has everything that must not happen.
func (o *options) damage(ctx context.Context, j job) (done []mutation, err error) {
	w, err := o.newWorld(fmt.Sprint("corruption-", j.seed), j.seed)
	if err != nil {
		return nil, err
	}
	d := &damaged{world: w, job: j, saved: filepath.Join(w.dir, "saved"), acked: map[string]string{}}
	defer func() { err = d.finish(err) }()
	if err := d.prepare(ctx); err != nil {
		return nil, err
	}
	writing, stop := context.WithCancel(ctx)
	written := make(chan error, 1)
	go func() { written <- d.writeOn(writing) }()
	defer func() {
		stop()
		err = errors.Join(err, <-written)
	}()
	var faults error
	for i := range j.count {
		if ctx.Err() != nil || o.small && time.Since(o.begun) > o.budget {
			break
		}
		m := mutation{kind: j.kinds[(i+d.rand.IntN(len(j.kinds)))%len(j.kinds)]}
		if err := d.mutate(ctx, &m); errors.Is(err, errNoFile) {
			continue
		} else if err != nil {
			return done, err
		}
		done = append(done, m)
		o.say("%-12s %-28s %-26s %-8s %4d ms  %.150s", m.kind, m.file, m.damage, m.outcome, m.took.Milliseconds(), m.line)
		if m.err != nil {
			faults = errors.Join(faults, fmt.Errorf("%s, %s: %w", m.file, m.damage, m.err))
		}
	}
	d.pen.Lock()
	defer d.pen.Unlock()
	return done, errors.Join(faults, each(d.healthy(), func(n *testcluster.Node) error { return d.same(ctx, n) }))
}

// prepare starts the cluster, and writes each record twice.
func (d *damaged) prepare(ctx context.Context) error {
	opt := testcluster.Options{Settings: []string{"quinto.snapshot_entries = 60", "quinto.trailing_entries = 20"}}
	if d.certified {
		opt.NodeFlags = d.tlsFlags
		if err := d.certify(); err != nil {
			return err
		}
	}
	if err := d.open(ctx, opt); err != nil {
		return err
	}
	d.victim = d.cluster.Nodes[d.rand.IntN(len(d.cluster.Nodes))]
	if d.folder = d.victim.Dir; d.certified {
		d.folder = d.certs(d.victim)
	}
	for _, path := range []string{filepath.Dir(filepath.Dir(corrupted)), corrupted} {
		if _, err := d.put(ctx, path, ""); err != nil {
			return err
		}
	}
	for i := range 2 * versioned {
		if err := d.write(ctx, i); err != nil {
			return err
		}
	}
	return nil
}

// certs is the folder of a node's certificates and keys.
func (d *damaged) certs(n *testcluster.Node) string { return filepath.Join(d.dir, "certs", n.Name) }

// certify makes an authority, and lets each node have what it needs before it starts.
func (d *damaged) certify() error {
	authority := filepath.Join(d.dir, "authority")
	d.furnish = func(n *testcluster.Node) error {
		if _, err := certs.IssueNode(authority, certs.NodeRequest{Name: n.Name, Days: certs.NodeDays}); err != nil {
			return err
		}
		args := []string{"-p"}
		for _, name := range []string{"ca.pem", "gossip.key", n.Name + ".pem", n.Name + ".key"} {
			args = append(args, filepath.Join(authority, name))
		}
		return errors.Join(os.MkdirAll(d.certs(n), 0o700), tool("cp", append(args, d.certs(n))...))
	}
	_, err := certs.InitCA(authority, certs.CADays)
	return errors.Join(err, certs.InitKeys(filepath.Join(authority, "gossip.key")))
}

func (d *damaged) tlsFlags(n *testcluster.Node) []string {
	file := func(name string) string { return filepath.Join(d.certs(n), name) }
	return []string{"-v", "--cluster-tls-ca", file("ca.pem"), "--cluster-tls-cert", file(n.Name + ".pem"),
		"--cluster-tls-key", file(n.Name + ".key"), "--gossip-key-file", file("gossip.key")}
}

// write writes the next version of a record.
func (d *damaged) write(ctx context.Context, i int) error {
	d.pen.Lock()
	defer d.pen.Unlock()
	id := fmt.Sprint("r", i%versioned)
	content := fmt.Sprintf("%s-%0200d", id, i)
	d.sent.Store(content, id)
	_, err := d.put(ctx, corrupted+"/records/"+id, fmt.Sprintf(`{"data":{"content":%q}}`, content))
	if err == nil {
		d.acked[id] = content
	}
	return err
}

func (d *damaged) writeOn(ctx context.Context) error {
	for i := 2 * versioned; servers.Sleep(ctx, writePause) == nil; i++ {
		if err := d.write(ctx, i); err != nil && ctx.Err() == nil {
			return err
		}
	}
	return nil
}

// same compares the whole list of a node with what was acknowledged. Nothing may be written
// meanwhile.
func (d *damaged) same(ctx context.Context, n *testcluster.Node) error {
	got, err := n.Records(ctx, corrupted+"/records")
	if err != nil {
		return err
	}
	for id, content := range d.acked {
		if got[id] != content {
			return fmt.Errorf("%s has %s as %.40q, acknowledged was %.40q", n.Name, id, got[id], content)
		}
	}
	if len(got) != len(d.acked) {
		return fmt.Errorf("%s has %d records of %d", n.Name, len(got), len(d.acked))
	}
	return nil
}

var errNoFile = errors.New("the node has no file of this kind")

// mutate damages a file of the victim, and checks what the victim does.
func (d *damaged) mutate(ctx context.Context, m *mutation) error {
	ctx, cancel := context.WithTimeout(ctx, caseLimit)
	defer cancel()
	hot := d.certified && d.rand.IntN(hotOneIn) == 0
	if !d.victim.Running() && (hot || d.rand.IntN(laterOneIn) == 0) {
		if err := errors.Join(d.victim.Start(), d.victim.WaitReady(ctx)); err != nil {
			return err
		}
	}
	if d.victim.Running() {
		end := d.victim.Kill
		if hot {
			end = func() error { return nil }
		} else if d.rand.IntN(4) == 0 {
			end = d.victim.Stop
		}
		if err := errors.Join(end(), copyDir(d.folder, d.saved)); err != nil {
			return err
		}
	}
	files, err := filepath.Glob(filepath.Join(d.folder, d.files[m.kind]))
	if err != nil || len(files) == 0 {
		return cmp.Or(err, errNoFile)
	}
	file := files[d.rand.IntN(len(files))]
	m.file = strings.TrimPrefix(file, d.folder+"/")
	begun := time.Now()
	logged := len(d.victim.Log())
	log := func() string { return d.victim.Log()[logged:] }
	if m.damage, err = spoil(d.rand, file); err != nil {
		return err
	}
	if hot {
		m.damage = "running: " + m.damage
		d.checkHot(ctx, m, log)
	} else {
		d.check(ctx, m, log)
	}
	m.took = time.Since(begun)
	if m.err != nil {
		m.outcome = faulty
	}
	switch {
	case m.outcome == equal && !d.certified:
		return nil // the next mutation hits this state
	case m.outcome != faulty && hot:
		logged = len(d.victim.Log())
		if err := copyDir(d.saved, d.folder); err != nil {
			return err
		}
		if !said(ctx, log, takenLine) { // the whole file is another change
			m.outcome, m.err = faulty, errors.New("the whole file is not read again")
		}
		return nil
	}
	return errors.Join(d.victim.Kill(), copyDir(d.saved, d.folder))
}

func copyDir(from, to string) error {
	return errors.Join(os.RemoveAll(to), tool("cp", "-a", "--sparse=always", from, to))
}
