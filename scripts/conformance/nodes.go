package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"quinto/internal/servers"
	"quinto/scripts/internal/testcluster"
)

// Limits for a run on several nodes.
const (
	nodesTimeout  = 60 * time.Second       // for all nodes to serve
	resendTimeout = 30 * time.Second       // how long a request is repeated while there is no leader
	resendPause   = 100 * time.Millisecond // between two attempts
	maxStatusRead = 5 * time.Second        // how long to look for the leader before killing it
)

// spread sends requests to the nodes in turn.
type spread struct {
	bases  []string
	next   atomic.Uint64
	kills  atomic.Uint64 // number of leaders killed
	resent atomic.Uint64 // number of requests sent again
}

// startQuinto starts one node or, with o.nodes, several that answer as one server. With
// o.killEvery, it kills their leader at intervals.
func startQuinto(ctx context.Context, o options, dir, settings string) (*process, error) {
	c, err := testcluster.New(testcluster.Options{Binary: o.quinto, Dir: dir, WorkDir: dir, Nodes: o.nodes})
	if err != nil {
		return nil, err
	}
	if err := os.WriteFile(c.INI, []byte(iniText(settings, "")), 0o600); err != nil {
		return nil, err
	}
	ready, cancel := context.WithTimeout(ctx, nodesTimeout)
	defer cancel()
	for _, n := range c.Nodes {
		err = errors.Join(err, n.Start())
	}
	for _, n := range c.Nodes { // only ask for the heartbeat, as for Kinto, because scenarios count requests
		if err == nil {
			err = n.WaitFor(ready, servers.Healthy(n.HTTP))
		}
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	p := &process{Server{Name: "quinto", Base: "http://" + c.Nodes[0].HTTP}, c.Nodes[0], c.Close}
	if o.nodes > 1 {
		p.spread = o.spread.add(c)
	}
	if o.killEvery > 0 {
		ctx, cancel := context.WithCancel(ctx)
		killer := make(chan error, 1)
		go func() { killer <- p.spread.killLeaders(ctx, c, o.killEvery) }()
		p.stop = func() error {
			cancel()
			return errors.Join(<-killer, c.Close())
		}
	}
	return p, nil
}

// killLeaders kills the leader with SIGKILL at intervals, and starts it again, until ctx ends.
// The first interval is short, because many settings only have a few scenarios, which end within
// seconds.
func (s *spread) killLeaders(ctx context.Context, c *testcluster.Cluster, every time.Duration) error {
	for wait := every / 5; servers.Sleep(ctx, wait) == nil; wait = every {
		i := slices.IndexFunc(c.Nodes, func(n *testcluster.Node) bool { return leads(ctx, n) })
		if i < 0 { // during an election, or with settings that end the service
			continue
		}
		leader := c.Nodes[i]
		if err := leader.Kill(); err != nil {
			return err
		}
		s.kills.Add(1)
		if err := leader.Start(); err != nil {
			return err
		}
		ready, cancel := context.WithTimeout(ctx, nodesTimeout)
		err := leader.WaitFor(ready, servers.Healthy(leader.HTTP))
		cancel()
		if err != nil && ctx.Err() == nil {
			return err
		}
	}
	return nil
}

// leads asks for the heartbeat, because the settings under test let nobody read /__cluster__.
func leads(ctx context.Context, n *testcluster.Node) bool {
	ctx, cancel := context.WithTimeout(ctx, maxStatusRead)
	defer cancel()
	_, body, err := n.Do(ctx, http.MethodGet, "/__heartbeat__", nil, nil)
	var heartbeat struct{ Role string }
	return err == nil && json.Unmarshal(body, &heartbeat) == nil && heartbeat.Role == "leader"
}

// totals collects the figures of all clusters in a run.
type totals struct {
	mu  sync.Mutex
	all []*spread
}

func (t *totals) add(c *testcluster.Cluster) *spread {
	s := &spread{}
	for _, node := range c.Nodes {
		s.bases = append(s.bases, "http://"+node.HTTP)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.all = append(t.all, s)
	return s
}

// String returns one line for the report.
func (t *totals) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	var kills, resent uint64
	for _, s := range t.all {
		kills += s.kills.Load()
		resent += s.resent.Load()
	}
	return fmt.Sprintf("clusters %d, leaders killed %d, requests sent again %d", len(t.all), kills, resent)
}

// doAnywhere sends a request to the next node. If the connection is cut or the answer is 503, it
// tries the node after that, with the same Idempotency-Key. So the request is carried out at
// most once.
func (s Server) doAnywhere(ctx context.Context, client *http.Client, sent Sent) Answer {
	for _, base := range s.spread.bases { // a Next-Page contains the address of its node, which may be down
		if rest, ok := strings.CutPrefix(sent.Target, base); ok {
			sent.Target = "root:" + rest
		}
	}
	if isWrite(sent.Method) && !hasHeader(sent, "Idempotency-Key") {
		sent.Header = append(sent.Header, [2]string{"Idempotency-Key", rand.Text()})
	}
	for deadline := time.Now().Add(resendTimeout); ; {
		node := s
		node.Base = s.spread.bases[s.spread.next.Add(1)%uint64(len(s.spread.bases))]
		node.spread = nil
		answer := node.do(ctx, client, sent)
		down := answer.Err != nil || answer.Status == http.StatusServiceUnavailable
		if !down || ctx.Err() != nil || time.Now().After(deadline) {
			return answer
		}
		s.spread.resent.Add(1)
		time.Sleep(resendPause)
	}
}

func isWrite(method string) bool {
	switch method {
	case http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete:
		return true
	}
	return false
}

func hasHeader(sent Sent, name string) bool {
	return slices.ContainsFunc(sent.Header, func(h [2]string) bool { return strings.EqualFold(h[0], name) })
}
