package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"quinto/fsm"
	"quinto/internal/servers"
	"quinto/internal/testcluster"
)

const (
	referenceFile = "scripts/faults/REFERENCE" // the old program as long as there is no tag
	workers       = 4
	replacePause  = 1500 * time.Millisecond // of load, before a node is replaced
	upgradeLimit  = 10 * time.Minute
	// The longest time without an acknowledged write. The small form also runs on slow machines,
	// next to others.
	outageLimit, outageLimitSmall = 3 * time.Second, 10 * time.Second
	// levelHeld keeps a downgrade possible. The old program ignores it.
	levelHeld = "quinto.feature_level = 1"
)

// errNoReference means that the clone does not contain the commit of the old program.
var errNoReference = errors.New("not in this clone")

// upgrade is a cluster whose program is replaced. rows has what each step showed.
type upgrade struct {
	*world
	rows [][]any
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
	name, old, err := buildReference(ctx, w.dir)
	if o.small && errors.Is(err, errNoReference) {
		fmt.Println("SKIPPED:", err)
		return w.finish(nil)
	}
	u := &upgrade{world: w}
	if err == nil {
		err = u.play(ctx, old)
	}
	if err := u.finish(err); err != nil {
		return err
	}
	p := &page{"# Rolling upgrade"}
	p.text("Written by `make upgrade`: three nodes of %s are replaced by the present binary one by one, the leader last, then one goes back and\n"+
		"forth, which `quinto.feature_level = 1` allows, and all start again without that setting, while %d clients write. After each step, with both binaries in the cluster, all nodes have the same hashes and every acknowledged\n"+
		"record once. Another status than 201 or 503 (sent again with the same `Idempotency-Key`) fails the run, and %s without an acknowledgement.", name, workers, outageLimit)
	p.table("step | acknowledged | sent again | longest without an acknowledgement | hash", u.rows)
	return o.write(p)
}

// buildReference builds the last release, or the commit in referenceFile, into dir.
func buildReference(ctx context.Context, dir string) (name, binary string, err error) {
	if name, err = git(ctx, "describe", "--tags", "--abbrev=0", "--match=v[0-9]*", "HEAD^"); err != nil { // no earlier release
		text, err := os.ReadFile(referenceFile)
		if err != nil {
			return "", "", err
		}
		name = strings.TrimSpace(string(text))
	}
	binary, err = buildCommit(ctx, dir, name)
	return name[:min(len(name), 12)], binary, err
}

func git(ctx context.Context, args ...string) (string, error) {
	text, err := exec.CommandContext(ctx, "git", args...).Output()
	return strings.TrimSpace(string(text)), err
}

// buildCommit builds the program of a commit into dir.
func buildCommit(ctx context.Context, dir, name string) (binary string, err error) {
	if _, err := git(ctx, "cat-file", "-e", name+"^{commit}"); err != nil {
		return "", fmt.Errorf("the reference %s: %w (is it shallow?)", name, errNoReference)
	}
	tree := filepath.Join(dir, "reference")
	if _, err := git(ctx, "worktree", "add", "--force", "--detach", tree, name); err != nil {
		return "", fmt.Errorf("the reference %s: %w", name, err)
	}
	defer func() {
		_, removed := git(ctx, "worktree", "remove", "--force", tree)
		err = errors.Join(err, removed)
	}()
	binary = filepath.Join(dir, "quinto-old")
	build := exec.CommandContext(ctx, "go", "build", "-buildvcs=false", "-trimpath", "-o", binary, "./cmd/quinto")
	build.Dir = tree
	_, err = servers.Run(build)
	return binary, err
}

func (u *upgrade) play(ctx context.Context, old string) error {
	settings := []string{"quinto.snapshot_entries = 200", "quinto.trailing_entries = 50"}
	if !u.o.small {
		settings = append(settings, levelHeld)
	}
	if err := u.open(ctx, testcluster.Options{Binary: old, Settings: settings}); err != nil {
		return err
	}
	for range u.cluster.Nodes {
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
		if err := u.step(ctx, next, u.o.quinto, "the "+role+" gets the new binary"); err != nil {
			return err
		}
	}
	if !u.o.small {
		if err := u.back(ctx, old); err != nil {
			return err
		}
	}
	return until(ctx, func() error {
		s, err := u.cluster.Nodes[0].Status(ctx)
		if err == nil && s.FeatureLevel != fsm.FeatureCurrent {
			err = fmt.Errorf("the feature level stays at %d", s.FeatureLevel)
		}
		return err
	})
}

// back gives a follower the old program, which the held feature level allows, and then the new
// one again. Then all nodes start without the hold.
func (u *upgrade) back(ctx context.Context, old string) error {
	followers, err := u.cluster.Followers(ctx)
	if err != nil {
		return err
	}
	if err := u.step(ctx, followers[0], old, "a follower gets the old binary again"); err != nil {
		return err
	}
	if err := u.step(ctx, followers[0], u.o.quinto, "a follower gets the new binary again"); err != nil {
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
		if s, err := n.Status(ctx); err != nil || s.FeatureLevel != 1 {
			return fmt.Errorf("%s: feature level %d, held at 1: %w", n.Name, s.FeatureLevel, err)
		}
		if err := u.step(ctx, n, u.o.quinto, "starts again without the hold"); err != nil {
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
	err = errors.Join(pause(ctx, replacePause), n.Stop(), n.Start(), n.WaitReady(ctx), pause(ctx, replacePause/3))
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
