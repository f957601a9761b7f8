package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"quinto/internal/servers"
	"quinto/scripts/internal/clients"
	"quinto/scripts/internal/testcluster"
)

const (
	startLimit = 2 * time.Minute // for a cluster to serve
	untilLimit = 2 * time.Minute // for everything that should happen soon, even on a slow machine
	tryLimit   = 5 * time.Second // for one request
)

// world is one cluster and everything that belongs to it. Every part of the program damages one.
type world struct {
	o       *options
	dir     string
	rand    *rand.Rand
	cluster *testcluster.Cluster
	network *testcluster.Network            // nil: all nodes are on loopback
	furnish func(n *testcluster.Node) error // prepares a node before its first start; nil: nothing to do
	disks   []*disk
	victim  *testcluster.Node // its files are damaged, and put avoids it; nil: no node
	puts    int
	ends    []func() error // close what belongs to the cluster, the last one first
}

// newWorld returns a world with an empty folder.
func (o *options) newWorld(name string, seed uint64) (*world, error) {
	w := &world{o: o, dir: filepath.Join(o.folder, name), rand: rand.New(rand.NewPCG(seed, 7))}
	return w, errors.Join(os.RemoveAll(w.dir), os.MkdirAll(w.dir, 0o700))
}

// open starts a cluster, of three nodes unless options say otherwise, and waits until all
// nodes serve.
func (w *world) open(ctx context.Context, opt testcluster.Options) (err error) {
	opt.Binary, opt.Nodes, opt.Dir, opt.Network = cmp.Or(opt.Binary, w.o.quinto), cmp.Or(opt.Nodes, 3), w.dir, w.network
	if w.cluster, err = testcluster.New(opt); err != nil {
		return err
	}
	if w.furnish != nil {
		if err := each(w.cluster.Nodes, w.furnish); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	return w.cluster.Start(ctx)
}

func (w *world) close() error {
	var errs []error
	for _, d := range w.disks {
		errs = append(errs, d.thaw())
	}
	if w.cluster != nil {
		errs = append(errs, w.cluster.Close())
	}
	for _, d := range w.disks {
		errs = append(errs, d.close())
	}
	for _, end := range slices.Backward(w.ends) {
		errs = append(errs, end())
	}
	return errors.Join(errs...)
}

// leave removes the folder of a good run, unless it is to be kept.
func (w *world) leave(good bool) {
	if good && !w.o.keep {
		_ = os.RemoveAll(w.dir)
		return
	}
	w.o.say("kept: %s", w.dir)
}

// finish closes the world after a run that ended with err. If it failed, it prints the ends
// of the nodes' logs.
func (w *world) finish(err error) error {
	if err != nil && w.cluster != nil {
		for _, n := range w.cluster.Nodes {
			log := n.Log()
			w.o.say("%s:\n%s", n.Name, log[max(0, len(log)-2000):])
		}
	}
	err = errors.Join(err, w.close())
	w.leave(err == nil)
	return err
}

// each does something to all nodes and joins the errors.
func each(nodes []*testcluster.Node, do func(*testcluster.Node) error) error {
	var errs []error
	for _, n := range nodes {
		errs = append(errs, do(n))
	}
	return errors.Join(errs...)
}

// start starts a node that does not run.
func start(n *testcluster.Node) error {
	if n.Running() {
		return nil
	}
	return n.Start()
}

// command runs quinto with the data folder and the settings of a node, and returns what it
// prints.
func (w *world) command(ctx context.Context, at *testcluster.Node, args ...string) ([]byte, error) {
	out, err := exec.CommandContext(ctx, w.o.quinto, append(args, "--data", at.Dir, "--ini", w.cluster.INI)...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("quinto %s at %s: %w: %s", strings.Join(args, " "), at.Name, exit, exit.Stderr)
	}
	return out, err
}

// healthy returns all nodes but the victim.
func (w *world) healthy() []*testcluster.Node {
	return slices.DeleteFunc(slices.Clone(w.cluster.Nodes), func(n *testcluster.Node) bool { return n == w.victim })
}

// put writes through one node after another until the write is acknowledged, and returns its
// revision.
func (w *world) put(ctx context.Context, path, body string) (revision uint64, err error) {
	w.puts++
	r := &clients.Request{Method: http.MethodPut, Path: path, Body: []byte(body), User: clients.Owner, Header: map[string]string{"Idempotency-Key": fmt.Sprint("put-", w.puts)}}
	nodes, try := w.healthy(), w.puts
	err = until(ctx, func() error {
		try++
		n := nodes[try%len(nodes)]
		a := send(ctx, n, r, tryLimit)
		if !a.Decided() || a.Status >= 300 {
			return errors.Join(fmt.Errorf("PUT %s through %s: %d %.200s", path, n.Name, a.Status, a.Body), a.Err)
		}
		revision = a.Revision
		return nil
	})
	return revision, err
}

// until repeats what fails until it succeeds, or returns its last error.
func until(ctx context.Context, do func() error) error {
	for end := time.Now().Add(untilLimit); ; {
		err := do()
		if err == nil || time.Now().After(end) {
			return err
		}
		if servers.Sleep(ctx, 30*time.Millisecond) != nil {
			return errors.Join(ctx.Err(), err)
		}
	}
}

// node is a process as the clients reach it.
type node struct{ *testcluster.Node }

// Name implements clients.Node.
func (n node) Name() string { return n.Node.Name }

// Send implements clients.Node.
func (n node) Send(ctx context.Context, r *clients.Request) clients.Answer {
	return clients.SendHTTP(ctx, n.Client(), n.URL(r.Path), r)
}

// send makes one try at one node.
func send(ctx context.Context, n *testcluster.Node, r *clients.Request, limit time.Duration) clients.Answer {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return node{n}.Send(ctx, r)
}
