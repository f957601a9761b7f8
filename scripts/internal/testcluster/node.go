package testcluster

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"quinto/internal/servers"
	"quinto/scripts/internal/clients"
)

// Node is one quinto process.
type Node struct {
	Name    string
	Dir     string
	HTTP    string   // host:port of the public API
	Peer    string   // host:port of the cluster port
	Gossip  string   // host:port of gossip
	Binary  string   // the program for the next start of this node; empty: the cluster's
	Env     []string // its own environment, as NAME=value
	cluster *Cluster
	host    host // nil: loopback
	place   atomic.Pointer[place]
	process atomic.Pointer[servers.Process] // the last process; nil before the first start; atomic, because others read it while it is replaced
	paused  atomic.Bool
}

// Status is what tests need of the output of `quinto cluster status --json`.
type Status struct {
	Leader   string   `json:"leader"`
	Revision uint64   `json:"revision"`
	Term     uint64   `json:"term"`
	Members  []Member `json:"members"`
	// FeatureLevel is that of the cluster's state.
	FeatureLevel uint32 `json:"feature_level"`
}

// Member is one row of Status.
type Member struct {
	Name     string `json:"name"`
	Suffrage string `json:"suffrage"`
	Ready    bool   `json:"ready"`
	// SnapshotReceived is how many bytes have come of a snapshot that it is getting.
	SnapshotReceived uint64 `json:"snapshot_received_bytes"`
}

// Start starts the process. It returns before the node serves.
func (n *Node) Start() error {
	if n.Running() {
		return fmt.Errorf("testcluster: %s is running", n.Name)
	}
	args := []string{"start", "--ini", n.cluster.INI, "--data", n.Dir, "--http", n.HTTP}
	if len(n.cluster.Nodes) > 1 {
		args = append(args, "--cluster", n.Peer, "--gossip", n.Gossip, "--name", n.Name, "--join", n.seeds())
		if n.cluster.opt.Nodes > 1 && n.original() {
			args = append(args, "--expect", strconv.Itoa(n.cluster.opt.Nodes))
		}
	}
	args = append(args, n.cluster.opt.Flags...)
	if n.cluster.opt.NodeFlags != nil {
		args = append(args, n.cluster.opt.NodeFlags(n)...)
	}
	cmd := exec.Command(cmp.Or(n.Binary, n.cluster.opt.Binary), args...)
	cmd.Dir = n.cluster.opt.WorkDir
	cmd.Env = slices.Concat(os.Environ(), n.cluster.opt.Env, n.Env)
	p, err := n.start(cmd)
	if err != nil {
		return err
	}
	n.paused.Store(false)
	n.process.Store(p)
	return nil
}

// original reports whether the node is one of those that start the cluster.
func (n *Node) original() bool { return slices.Index(n.cluster.Nodes, n) < n.cluster.opt.Nodes }

func (n *Node) seeds() string {
	var out []string
	for _, o := range n.cluster.Nodes {
		if o != n {
			out = append(out, o.Gossip)
		}
	}
	return strings.Join(out, ",")
}

// LogFile is where the process writes its standard output and error.
func (n *Node) LogFile() string { return filepath.Join(n.cluster.opt.Dir, n.Name+".log") }

// Log returns what the process has written so far.
func (n *Node) Log() string {
	b, _ := os.ReadFile(n.LogFile())
	return string(b)
}

// PID returns the id of the process, for measurements.
func (n *Node) PID() int { return n.process.Load().PID() }

// Running reports whether the process is alive, even if it is paused.
func (n *Node) Running() bool { return n.process.Load().Running() }

// ExitCode returns the exit code of a process that has ended. It is -1 while it runs, before the
// first start, and if a signal ended it.
func (n *Node) ExitCode() int { return n.process.Load().ExitCode() }

// Kill ends the process with SIGKILL, and waits until it has ended.
func (n *Node) Kill() error { return n.process.Load().Kill() }

// Stop ends the process with SIGTERM, like an operator.
func (n *Node) Stop() error {
	if n.paused.Load() {
		_ = n.Resume()
	}
	return n.process.Load().End(syscall.SIGTERM, time.Minute)
}

// Pause stops the process with SIGSTOP. Its connections stay open, but it does not answer.
func (n *Node) Pause() error {
	n.paused.Store(true)
	return n.process.Load().Signal(syscall.SIGSTOP)
}

// Resume continues a paused process.
func (n *Node) Resume() error {
	n.paused.Store(false)
	return n.process.Load().Signal(syscall.SIGCONT)
}

// URL returns the URL for a path below the version prefix, such as "/buckets".
func (n *Node) URL(path string) string {
	scheme := "http://"
	if n.cluster.opt.HTTPS {
		scheme = "https://"
	}
	return scheme + n.place.Load().http + "/v1" + path
}

// WaitReady waits until the node answers a linearizable read.
func (n *Node) WaitReady(ctx context.Context) error {
	return n.WaitFor(ctx, func(ctx context.Context) error {
		code, _, err := n.Do(ctx, http.MethodHead, "/buckets/testcluster-ready", nil, nil)
		if err == nil && code >= http.StatusInternalServerError {
			err = fmt.Errorf("status %d", code)
		}
		return err
	})
}

// WaitFor calls ready until it returns no error, the process has ended, or ctx is over.
func (n *Node) WaitFor(ctx context.Context, ready func(context.Context) error) error {
	return n.process.Load().Wait(ctx, ready)
}

// Do sends one request as clients.Owner, and returns the status and the body.
func (n *Node) Do(ctx context.Context, method, path string, body []byte, header map[string]string) (int, []byte, error) {
	a := clients.SendHTTP(ctx, n.Client(), n.URL(path), &clients.Request{Method: method, Body: body, Header: header, User: clients.Owner})
	return a.Status, a.Body, a.Err
}

// askLimit is how long Ask tries.
const askLimit = 30 * time.Second

// Ask is like Do, but repeats the request while the answer is 503, as Retry-After asks clients
// to do. A cluster on a busy machine may elect another leader at any moment. It returns the last
// answer after half a minute, or when ctx ends.
func (n *Node) Ask(ctx context.Context, method, path string, body []byte, header map[string]string) (int, []byte, error) {
	for end := time.Now().Add(askLimit); ; {
		code, answer, err := n.Do(ctx, method, path, body, header)
		if err != nil || code != http.StatusServiceUnavailable || time.Now().After(end) || servers.Sleep(ctx, 100*time.Millisecond) != nil {
			return code, answer, err
		}
	}
}

// Status asks the node for the state of the cluster.
func (n *Node) Status(ctx context.Context) (Status, error) {
	var s Status
	return s, n.get(ctx, "/__cluster__", &s)
}

// Hash has the two digests of a node's data that /__cluster__/hash returns.
type Hash struct {
	Name     string `json:"name"`
	Revision uint64 `json:"revision"`
	Applied  uint64 `json:"applied"` // index of the last applied log entry
	State    string `json:"state"`
	Full     string `json:"full"`
}

// Hash asks the node for the digests of its own state, after it has applied revision.
func (n *Node) Hash(ctx context.Context, revision uint64) (Hash, error) {
	var h Hash
	return h, n.get(ctx, "/__cluster__/hash?revision="+strconv.FormatUint(revision, 10), &h)
}

func (n *Node) get(ctx context.Context, path string, into any) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	code, body, err := n.Ask(ctx, http.MethodGet, path, nil, nil)
	if err == nil && code != http.StatusOK {
		err = fmt.Errorf("%s: %d %s", path, code, body)
	}
	if err != nil {
		return err
	}
	return json.Unmarshal(body, into)
}
