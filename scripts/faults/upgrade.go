package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"quinto/fsm"
	"quinto/internal/servers"
	"quinto/scripts/internal/testcluster"
)

const (
	workers      = 4
	replacePause = 1500 * time.Millisecond // of load, before a node is replaced
	upgradeLimit = 10 * time.Minute
	// The longest time without an acknowledged write. The small form also runs on slow machines,
	// next to others.
	outageLimit, outageLimitSmall = 3 * time.Second, 10 * time.Second
	// levelHeld keeps a downgrade possible.
	levelHeld = "quinto.feature_level = 1"
)

// upgrade is a cluster whose program is replaced. rows has what each step showed.
type upgrade struct {
	*world
	old, next string // the programs
	rows      [][]any
}

// runUpgrade replaces the program of a running cluster, one node after another and the leader
// last, while clients write. The small form leaves out the downgrade.
func (o *options) runUpgrade(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, upgradeLimit)
	defer cancel()
	if err := o.build(ctx); err != nil {
		return err
	}
	w, err := o.newWorld("upgrade", o.seed)
	if err != nil {
		return err
	}
	u := &upgrade{world: w, old: o.quinto}
	if u.next, err = buildNext(ctx, w.dir); err == nil {
		err = u.play(ctx)
	}
	if err := u.finish(err); err != nil {
		return err
	}
	p := &page{"# Rolling upgrade"}
	p.text("Written by `scripts/run faults upgrade`. The new binary is the same source with a second feature level, which only tests\n"+
		"have, and which changes a rule of Apply. Three nodes get it one by one, the leader last, then one goes back and forth, which\n"+
		"`quinto.feature_level = 1` allows, and all start again without that setting, while %d clients write. After each step, with both\n"+
		"binaries in the cluster, all nodes have the same hashes and every acknowledged record once. Another status than 201 or 503 (sent\n"+
		"again with the same `Idempotency-Key`) fails the run, and %s without an acknowledgement. The level must stay at 1 until the last\n"+
		"node allows 2. After that, the old binary must refuse a node's folder, and the new one must go on with it.", workers, outageLimit)
	p.table("step | acknowledged | sent again | longest without an acknowledgement | hash", u.rows)
	return o.write(p)
}

// buildNext builds into dir the program that plays the next release: this source with
// fsm.FeatureLevelTest.
func buildNext(ctx context.Context, dir string) (string, error) {
	return testcluster.Build(ctx, filepath.Join(dir, "next"), "-tags", "faults,testlevel")
}

func (u *upgrade) play(ctx context.Context) error {
	settings := []string{"quinto.snapshot_entries = 200", "quinto.trailing_entries = 50"}
	if !u.o.small {
		settings = append(settings, levelHeld)
	}
	if err := u.open(ctx, testcluster.Options{Binary: u.old, Settings: settings}); err != nil {
		return err
	}
	for range u.cluster.Nodes {
		if err := until(ctx, func() error { return u.atLevel(ctx, fsm.FeatureCurrent) }); err != nil {
			return err
		}
		leader, err := u.cluster.Leader(ctx)
		if err != nil {
			return err
		}
		next, role := leader, "leader"
		for _, n := range u.cluster.Nodes {
			if n != leader && n.Binary == "" {
				next, role = n, "follower"
			}
		}
		if err := u.step(ctx, next, u.next, "the "+role+" gets the new binary"); err != nil {
			return err
		}
	}
	if !u.o.small {
		if err := u.back(ctx); err != nil {
			return err
		}
	}
	if err := until(ctx, func() error { return u.atLevel(ctx, fsm.FeatureLevelTest) }); err != nil {
		return err
	}
	return u.noWayBack(ctx)
}

// atLevel returns an error unless all nodes are at this feature level.
func (u *upgrade) atLevel(ctx context.Context, level uint32) error {
	for _, n := range u.cluster.Nodes {
		s, err := n.Status(ctx)
		if err != nil {
			return err
		}
		if s.FeatureLevel != level {
			return fmt.Errorf("%s: feature level %d, want %d", n.Name, s.FeatureLevel, level)
		}
	}
	return nil
}

// noWayBack gives a follower the old program after the level has risen. It must refuse the folder,
// and leave it so that the new program can go on.
func (u *upgrade) noWayBack(ctx context.Context) error {
	followers, err := u.cluster.Followers(ctx)
	if err != nil {
		return err
	}
	n := followers[0]
	n.Binary = u.old
	if err := errors.Join(n.Stop(), n.Start()); err != nil {
		return err
	}
	why := fmt.Sprintf("feature level %d, this", fsm.FeatureLevelTest)
	err = until(ctx, func() error {
		if n.Running() || !strings.Contains(n.Log(), why) {
			return fmt.Errorf("%s: the old binary does not refuse the folder", n.Name)
		}
		return nil
	})
	if err != nil {
		return err
	}
	n.Binary = u.next
	if err := errors.Join(n.Start(), n.WaitReady(ctx)); err != nil {
		return err
	}
	return u.step(ctx, n, u.next, "the old binary has refused level 2; starts again with the new one")
}

// back gives a follower the old program, which the held feature level allows, and then the new
// one again. Then all nodes start without the hold.
func (u *upgrade) back(ctx context.Context) error {
	followers, err := u.cluster.Followers(ctx)
	if err != nil {
		return err
	}
	if err := u.step(ctx, followers[0], u.old, "a follower gets the old binary again"); err != nil {
		return err
	}
	if err := u.step(ctx, followers[0], u.next, "a follower gets the new binary again"); err != nil {
		return err
	}
	ini, err := os.ReadFile(u.cluster.INI)
	if err != nil {
		return err
	}
	if err := os.WriteFile(u.cluster.INI, bytes.Replace(ini, []byte(levelHeld+"\n"), nil, 1), 0o600); err != nil {
		return err
	}
	for _, n := range u.cluster.Nodes {
		if err := u.atLevel(ctx, fsm.FeatureCurrent); err != nil {
			return err
		}
		if err := u.step(ctx, n, u.next, "starts again without the hold"); err != nil {
			return err
		}
	}
	return nil
}

// step starts a node with a program while a load of its own writes, and compares all nodes.
func (u *upgrade) step(ctx context.Context, n *testcluster.Node, binary, what string) error {
	load, err := u.cluster.StartLoad(ctx, fmt.Sprint("step", len(u.rows)), workers)
	if err != nil {
		return err
	}
	n.Binary = binary
	err = errors.Join(servers.Sleep(ctx, replacePause), n.Stop(), n.Start(), n.WaitReady(ctx), servers.Sleep(ctx, replacePause/3))
	load.Stop()
	var hash testcluster.Hash
	if err == nil {
		hash, err = u.cluster.SameState(ctx)
	}
	var r testcluster.Report
	if err == nil {
		r, err = load.Verify(ctx)
	}
	limit := outageLimit
	if u.o.small {
		limit = outageLimitSmall
	}
	if err == nil && (r.Acked == 0 || r.Outage > limit) {
		err = fmt.Errorf("%d acknowledged, nothing for %s", r.Acked, r.Outage)
	}
	if err != nil {
		return fmt.Errorf("%s: %s: %w", n.Name, what, err)
	}
	u.rows = append(u.rows, []any{n.Name + ": " + what, r.Acked, r.Retries, r.Outage, fmt.Sprintf("%.12s", hash.Full)})
	u.o.say("%s: %s: %d acknowledged, nothing for %s", n.Name, what, r.Acked, r.Outage.Round(time.Millisecond))
	return nil
}
