// Package testcluster runs real quinto processes on loopback, for fault tests, the conformance
// run on three nodes, and benchmarks. It ends every process by its own id.
package testcluster

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"quinto/cluster/certs"
	"quinto/internal/servers"
)

// Options of a cluster. The zero value is a single node without further settings.
type Options struct {
	Binary   string   // path of quinto; empty: $QUINTO_BIN
	Dir      string   // data of all nodes and their logs; must exist
	WorkDir  string   // working folder of the processes; empty: that of this process
	Nodes    int      // 1 when 0
	Settings []string // further lines of [app:main]
	Policies string   // names for multiauth.policies, tried before basic authentication; Settings must define them
	Flags    []string // further flags for `quinto start`
	Env      []string // further environment, as NAME=value
	Network  *Network // a namespace for each node; nil: all on loopback
	HTTPS    bool     // set it if Flags or NodeFlags make the public port HTTPS
	Secure   bool     // the nodes have certificates and a gossip key for each other
	// TLS is for the clients of nodes on a Network. nil: the defaults.
	TLS *tls.Config
	// NodeFlags returns further flags for one node. nil: none.
	NodeFlags func(n *Node) []string
	// LoadPause is how long a worker of a Load waits after each write. 0: it does not.
	LoadPause time.Duration
}

// Cluster is a set of nodes that share an INI file.
type Cluster struct {
	Nodes []*Node // Add appends to it while a load may read it
	INI   string
	opt   Options
	mu    sync.Mutex
}

// all returns the nodes. Other goroutines than that of the test can call it.
func (c *Cluster) all() []*Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.Nodes
}

// New writes the INI file and prepares the nodes, but starts none.
func New(opt Options) (*Cluster, error) {
	if opt.Binary == "" {
		opt.Binary = os.Getenv("QUINTO_BIN")
	}
	if opt.Binary == "" {
		return nil, errors.New("testcluster: no binary: set Options.Binary or QUINTO_BIN")
	}
	opt.Nodes = max(opt.Nodes, 1)
	c := &Cluster{opt: opt, INI: filepath.Join(opt.Dir, "quinto.ini")}
	ini := servers.INI(opt.Policies+" basicauth", append([]string{"quinto.cluster_status_principals = system.Everyone"}, opt.Settings...)...)
	if err := os.WriteFile(c.INI, []byte(ini), 0o600); err != nil {
		return nil, err
	}
	if opt.Secure {
		_, err := certs.InitCA(opt.Dir, 1)
		if err = errors.Join(err, certs.InitKeys(filepath.Join(opt.Dir, "gossip.key"))); err != nil {
			return nil, err
		}
	}
	for i := 1; i <= opt.Nodes; i++ {
		if _, err := c.Add(fmt.Sprintf("n%d", i)); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// Add prepares one more node with this name and its own empty folder.
func (c *Cluster) Add(name string) (*Node, error) {
	n := &Node{Name: name, cluster: c}
	if err := n.settle(); err != nil {
		return nil, err
	}
	if dir := c.opt.Dir + "/"; c.opt.Secure {
		if _, err := certs.IssueNode(dir, certs.NodeRequest{Name: name, Days: 1, Replace: true}); err != nil {
			return nil, err
		}
		n.Env = []string{"QUINTO_CLUSTER_TLS_CA=" + dir + certs.CAFile, "QUINTO_CLUSTER_TLS_CERT=" + dir + name + ".pem",
			"QUINTO_CLUSTER_TLS_KEY=" + dir + name + ".key", "QUINTO_GOSSIP_KEY_FILE=" + dir + "gossip.key"}
	}
	n.Dir = filepath.Join(c.opt.Dir, fmt.Sprintf("%s-%d", name, len(c.Nodes)))
	c.mu.Lock()
	c.Nodes = append(c.Nodes, n)
	c.mu.Unlock()
	return n, os.MkdirAll(n.Dir, 0o700)
}

// Start starts all nodes, and waits until they serve.
func (c *Cluster) Start(ctx context.Context) error {
	for _, n := range c.Nodes {
		if err := n.Start(); err != nil {
			return err
		}
	}
	return c.WaitReady(ctx, c.Nodes...)
}

// WaitReady waits until each of these nodes answers a linearizable read.
func (c *Cluster) WaitReady(ctx context.Context, nodes ...*Node) error {
	for _, n := range nodes {
		if err := n.WaitReady(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Leader asks the running nodes and returns the one that leads. If there is none, it waits for
// one until ctx ends.
func (c *Cluster) Leader(ctx context.Context) (*Node, error) {
	for {
		for _, n := range c.Nodes {
			if !n.Running() || n.paused.Load() {
				continue
			}
			s, err := n.Status(ctx)
			if err != nil {
				continue
			}
			for _, l := range c.Nodes {
				if l.Name == s.Leader && l.Running() && !l.paused.Load() {
					return l, nil
				}
			}
		}
		if err := servers.Sleep(ctx, 20*time.Millisecond); err != nil {
			return nil, errors.New("testcluster: no leader in time")
		}
	}
}

// WaitVoter waits until a member has a vote and serves.
func (c *Cluster) WaitVoter(ctx context.Context, name string) error {
	for {
		for _, n := range c.Nodes {
			if !n.Running() || n.paused.Load() {
				continue
			}
			s, err := n.Status(ctx)
			if err == nil && slices.ContainsFunc(s.Members, func(m Member) bool { return m.Name == name && m.Suffrage == "voter" && m.Ready }) {
				return nil
			}
		}
		if servers.Sleep(ctx, 100*time.Millisecond) != nil {
			return fmt.Errorf("testcluster: %s has no vote in time", name)
		}
	}
}

// Followers returns the running nodes without the leader.
func (c *Cluster) Followers(ctx context.Context) ([]*Node, error) {
	l, err := c.Leader(ctx)
	if err != nil {
		return nil, err
	}
	var out []*Node
	for _, n := range c.Nodes {
		if n != l && n.Running() {
			out = append(out, n)
		}
	}
	return out, nil
}

// Close ends every process.
func (c *Cluster) Close() error {
	var wg sync.WaitGroup
	errs := make([]error, len(c.Nodes))
	for i, n := range c.Nodes {
		wg.Go(func() { errs[i] = n.Kill() })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// Build compiles quinto into dir, with further flags of go build, and returns the path of the
// binary. It builds in the program's own module, so paths in flags start at the project's root.
func Build(ctx context.Context, dir string, flags ...string) (string, error) {
	root, err := servers.Root()
	if err != nil {
		return "", err
	}
	out, err := filepath.Abs(filepath.Join(dir, "quinto"))
	if err != nil {
		return "", err
	}
	args := append(append([]string{"build", "-C", root}, flags...), "-o", out, "./cmd/quinto")
	_, err = servers.Run(exec.CommandContext(ctx, "go", args...))
	return out, err
}
