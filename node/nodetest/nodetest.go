// Package nodetest opens nodes in the process of a test.
package nodetest

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"quinto/internal/config"
	"quinto/internal/freeport"
	"quinto/node"
	"quinto/plugins"
)

// Options are the options of Open.
type Options struct {
	INI    string       // text of the settings file
	Nodes  int          // nodes in the cluster; 0: one node
	Dir    string       // for all files; empty: a folder that is deleted after the test
	Logger *slog.Logger // nil: silent
	Stderr io.Writer    // gets the log of requests; nil: dropped
}

// Open returns nodes that serve on their own ports. They are closed when the test ends. The test
// fails if a setting has no effect.
func Open(t testing.TB, o Options) []*node.Node {
	t.Helper()
	return OpenCluster(t, o).Nodes
}

// Cluster has nodes that a test can stop and start again.
type Cluster struct {
	Nodes []*node.Node

	t       testing.TB
	options []node.Options
}

// Stop closes the ith node.
func (c *Cluster) Stop(i int) {
	c.t.Helper()
	if err := c.Nodes[i].Close(); err != nil {
		c.t.Fatal(err)
	}
}

// Start opens the ith node again, with another HTTP port, and waits until it is ready.
func (c *Cluster) Start(i int) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	n, err := node.Open(ctx, c.options[i])
	if err == nil {
		c.Nodes[i] = n
		err = n.WaitReady(ctx)
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

// OpenCluster is Open for a test that stops nodes.
func OpenCluster(t testing.TB, o Options) *Cluster {
	t.Helper()
	if o.Dir == "" {
		o.Dir = t.TempDir()
	}
	ini := filepath.Join(o.Dir, "quinto.ini")
	if err := os.WriteFile(ini, []byte(o.INI), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	count := max(o.Nodes, 1)
	peers := addresses(t, 2*count)
	nodes, options := make([]*node.Node, count), make([]node.Options, count)
	for i := range nodes {
		flags := map[string]string{"quinto.data_dir": filepath.Join(o.Dir, fmt.Sprint("data", i)), config.HostKey: "127.0.0.1", config.PortKey: "0"}
		if count > 1 {
			flags["quinto.cluster"], flags["quinto.gossip"] = peers[2*i], peers[2*i+1]
			flags["quinto.expect"], flags["quinto.join"] = fmt.Sprint(count), peers[1]
		}
		known := plugins.Registered()
		c, err := config.Load(config.Options{Path: ini, Flags: flags, Policies: known.Policies(), Plugins: known.Plugins(), Effective: known.SettingPatterns()})
		if err != nil {
			t.Fatal(err)
		}
		if len(c.Unknown)+len(c.NoEffect) > 0 {
			t.Errorf("settings that are unknown: %v, without effect: %v", c.Unknown, c.NoEffect)
		}
		options[i] = node.Options{Config: c, Logger: o.Logger, Stderr: o.Stderr}
		if nodes[i], err = node.Open(ctx, options[i]); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = nodes[i].Close() })
	}
	for _, n := range nodes {
		if err := n.WaitReady(ctx); err != nil {
			t.Fatal(err)
		}
	}
	return &Cluster{Nodes: nodes, t: t, options: options}
}

// addresses returns free addresses.
func addresses(t testing.TB, n int) (all []string) {
	t.Helper()
	for range n {
		addr, err := freeport.Addr()
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, addr)
	}
	return all
}
