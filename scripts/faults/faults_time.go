package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"quinto/internal/servers"
	"quinto/scripts/internal/testcluster"
)

// clockVariable names a folder to a program built with -tags faults. A file there, of a
// node's name, says by how much the node's clock is wrong.
const clockVariable = "QUINTO_FAULTS_CLOCK"

func (w *world) clocks() string { return filepath.Join(w.dir, "clocks") }

// skew makes a node's clock wrong by d.
func (w *world) skew(n *testcluster.Node, d time.Duration) error {
	file := filepath.Join(w.clocks(), n.Name)
	return errors.Join(os.MkdirAll(w.clocks(), 0o700), os.WriteFile(file+".new", []byte(d.String()), 0o600), os.Rename(file+".new", file))
}

func clockFaults() []*fault {
	return []*fault{
		{name: "clock-ahead-then-failover", do: clockThenKill(time.Hour), skewing: true, weight: 1},
		{name: "clock-behind-then-failover", do: clockThenKill(-time.Hour), skewing: true, weight: 1},
		{name: "clock-jumps", do: clockJumps, skewing: true, weight: 1},
	}
}

// clockThenKill makes the leader's clock wrong, and kills it when it has written for a while.
// The clock of the next leader is right.
func clockThenKill(d time.Duration) injector {
	return func(ctx context.Context, r *run) (string, func() error, error) {
		n := r.leader
		if err := errors.Join(r.skew(n, d), servers.Sleep(ctx, 2*time.Second)); err != nil {
			return "", nil, err
		}
		hit, heal, err := kill(leader)(ctx, r)
		return hit, func() error { return errors.Join(r.skew(n, 0), heal()) }, err
	}
}

// clockJumps moves the leader's clock forwards and backwards.
func clockJumps(ctx context.Context, r *run) (string, func() error, error) {
	n := r.leader
	for i := range 6 {
		d := time.Duration(r.rand.IntN(60)) * time.Second
		if i%2 == 1 {
			d = -d
		}
		if err := errors.Join(r.skew(n, d), servers.Sleep(ctx, 400*time.Millisecond)); err != nil {
			return "", nil, err
		}
	}
	return n.Name, func() error { return r.skew(n, 0) }, nil
}

// aimLimit is how long killWhen tries. The file exists for one sync, so a busy machine can miss it, and
// there the next snapshot is ten seconds away.
const aimLimit = time.Minute

// killWhen kills a node at the moment when its store has a file whose name begins with prefix.
func killWhen(ctx context.Context, n *testcluster.Node, prefix string) error {
	ctx, cancel := context.WithTimeout(ctx, aimLimit)
	defer cancel()
	for {
		found, err := os.ReadDir(filepath.Join(n.Dir, "db"))
		if err != nil {
			return err
		}
		if slices.ContainsFunc(found, func(e os.DirEntry) bool { return strings.HasPrefix(e.Name(), prefix) }) {
			return n.Kill()
		}
		if servers.Sleep(ctx, 200*time.Microsecond) != nil {
			return fmt.Errorf("%s made no file %s… in time", n.Name, prefix)
		}
	}
}

// crashInSnapshot kills a node while it commits its own snapshot.
func crashInSnapshot(ctx context.Context, r *run) (string, func() error, error) {
	n := r.cluster.Nodes[r.rand.IntN(len(r.cluster.Nodes))]
	return n.Name, func() error { return start(n) }, killWhen(ctx, n, "CURRENT.tmp")
}

// crashInRestore kills a follower twice while it unpacks a snapshot from the leader. The
// third time it may finish.
func crashInRestore(ctx context.Context, r *run) (string, func() error, error) {
	n := r.others[0]
	err := errors.Join(n.Kill(), servers.Sleep(ctx, 10*time.Second)) // until the leader has cut its log
	for range 2 {
		if err == nil {
			err = errors.Join(n.Start(), killWhen(ctx, n, "incoming-"))
		}
	}
	return n.Name, func() error { return start(n) }, err
}
