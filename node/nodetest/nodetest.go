// Package nodetest starts nodes in the process of a test:
//
//	c := nodetest.Start(t, nodetest.Nodes(3), nodetest.Setting("includes", "example.mine"))
//	n := c.Nodes[0]
//	answer, err := n.Client("basicauth:ann").Get(n.URL() + "buckets")
//
// The nodes can use the plugins that the test imports.
//
// The API of this package is stable.
package nodetest

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"quinto/api/config"
	"quinto/internal/freeport"
	"quinto/node"
	"quinto/plugins"
)

// startTimeout limits how long nodes may take to become ready.
const startTimeout = time.Minute

// defaultINI makes every name and password a user, who may create buckets.
const defaultINI = "[app:main]\nmultiauth.policies = basicauth\nuserid_hmac_secret = secret of the test\n"

// Option changes what Start starts.
type Option func(*options)

type options struct {
	nodes          int
	ini, more, dir string
	logger         *slog.Logger
	requestLog     io.Writer
}

// Nodes sets the number of nodes. The default is one.
func Nodes(count int) Option { return func(o *options) { o.nodes = count } }

// INI sets the text of the settings file. The default only has the policy basicauth, with which
// "basicauth:" and any text is a user.
func INI(text string) Option { return func(o *options) { o.ini = text } }

// Setting adds a line to the end of the settings file, which must not have that name yet.
func Setting(name, value string) Option {
	return func(o *options) { o.more += "\n" + name + " = " + value }
}

// Dir sets the folder for quinto.ini and for the data folders data0, data1 and so on. The default
// is deleted after the test.
func Dir(dir string) Option { return func(o *options) { o.dir = dir } }

// Logger gets the log of all nodes. By default there is none.
func Logger(log *slog.Logger) Option { return func(o *options) { o.logger = log } }

// RequestLog gets the log of requests, if the settings have one.
func RequestLog(w io.Writer) Option { return func(o *options) { o.requestLog = w } }

// Cluster has the nodes of a test.
type Cluster struct {
	Nodes []*node.Node

	t      testing.TB
	setups []node.Setup
}

// Start returns a cluster whose nodes are ready, each on a port of its own. They are closed when
// the test ends. The test fails if a setting is unknown or has no effect.
func Start(t testing.TB, with ...Option) *Cluster {
	t.Helper()
	var o options
	for _, option := range with {
		option(&o)
	}
	if o.dir == "" {
		o.dir = t.TempDir()
	}
	ini := filepath.Join(o.dir, node.SettingsFile)
	if err := os.WriteFile(ini, []byte(cmp.Or(o.ini, defaultINI)+o.more), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	count, known := max(o.nodes, 1), plugins.Registered()
	peers := addresses(t, 2*count)
	c := &Cluster{Nodes: make([]*node.Node, count), t: t, setups: make([]node.Setup, count)}
	for i := range count {
		flags := map[string]string{"quinto.data_dir": filepath.Join(o.dir, fmt.Sprint("data", i)), config.HostKey: "127.0.0.1", config.PortKey: "0"}
		if count > 1 {
			flags["quinto.cluster"], flags["quinto.gossip"] = peers[2*i], peers[2*i+1]
			flags["quinto.expect"], flags["quinto.join"] = fmt.Sprint(count), peers[1]
		}
		settings, err := config.Load(config.Options{Path: ini, Flags: flags, Modules: known.Modules()})
		if err != nil {
			t.Fatal(err)
		}
		if len(settings.Unknown)+len(settings.NoEffect) > 0 {
			t.Errorf("settings that are unknown: %v, without effect: %v", settings.Unknown, settings.NoEffect)
		}
		c.setups[i] = node.Setup{Config: settings, Logger: o.logger, Stderr: o.requestLog}
		if c.Nodes[i], err = c.setups[i].Open(ctx); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Nodes[i].Close() })
	}
	for _, n := range c.Nodes {
		if err := n.WaitReady(ctx); err != nil {
			t.Fatal(err)
		}
	}
	return c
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
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	n, err := c.setups[i].Open(ctx)
	if err == nil {
		c.Nodes[i] = n
		err = n.WaitReady(ctx)
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

// Flags returns the flags with which a command of package cmd/command reaches the ith node.
func (c *Cluster) Flags(i int) []string {
	settings := c.setups[i].Config
	return []string{"--ini", settings.Path, "--data", settings.Cluster.DataDir}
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
