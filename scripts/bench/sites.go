package main

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"sync"
	"time"

	"quinto/internal/servers"
	"quinto/scripts/internal/clients"
	"quinto/scripts/internal/testcluster"
)

// sites is a cluster with TLS, of which some nodes are at the far end of a link.
type sites struct {
	*testcluster.Cluster
	o       options
	network *testcluster.Network
	link    testcluster.Link
	leader  *testcluster.Node
	far     []*testcluster.Node
}

// start starts three voters at home. The first leads, and has the collection of package clients.
func (s *sites) start(ctx context.Context, dir string) (err error) {
	if s.network, err = testcluster.NewNetwork(1); err != nil {
		return err
	}
	s.network.MTU = 9000
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	s.Cluster, err = testcluster.New(testcluster.Options{Binary: s.o.quinto, Dir: dir, Nodes: 3, Network: s.network, Secure: true,
		Env: []string{"QUINTO_ZONE=home"}, Settings: []string{"kinto.includes = kinto_attachment"}})
	if err == nil {
		s.leader, err = s.Nodes[0], s.Start(ctx)
	}
	if err != nil {
		return err
	}
	_, err = servers.Run(exec.CommandContext(ctx, s.o.quinto, "cluster", "transfer", s.leader.Name, "--data", s.leader.Dir, "--ini", s.INI))
	for _, path := range []string{clients.BucketPath, clients.CollectionPath} {
		_, _, failed := s.leader.Ask(ctx, http.MethodPut, path, nil, nil)
		err = errors.Join(err, failed)
	}
	return err
}

func (s *sites) close() (err error) {
	if s.Cluster != nil {
		err = s.Close()
	}
	if s.network != nil {
		err = errors.Join(err, s.network.Close())
	}
	return err
}

// moveAway puts a node at the far end.
func (s *sites) moveAway(n *testcluster.Node) {
	s.far = append(s.far, n)
	for _, other := range s.Nodes {
		if !slices.Contains(s.far, other) {
			s.network.Connect(n, other, s.link)
		}
	}
}

// startReplica starts one at the far end, and does not wait for it.
func (s *sites) startReplica() (*testcluster.Node, error) {
	n, err := s.Add(fmt.Sprint("r", len(s.far)+1))
	if err != nil {
		return nil, err
	}
	n.Env = append(n.Env, "QUINTO_REPLICA=true", "QUINTO_ZONE=far")
	s.moveAway(n)
	return n, n.Start()
}

// crossed returns the bytes that have crossed the link, in both directions.
func (s *sites) crossed() (bytes float64) {
	for _, far := range s.far {
		for _, n := range s.Nodes {
			if !slices.Contains(s.far, n) {
				bytes += float64(s.network.Sent(n, far) + s.network.Sent(far, n))
			}
		}
	}
	return bytes
}

// ask sends a request as the owner. header has names and values in turn.
func ask(ctx context.Context, n *testcluster.Node, method, path string, body []byte, header ...string) clients.Answer {
	r := &clients.Request{Method: method, Body: body, User: clients.Owner, Header: map[string]string{}}
	for pair := range slices.Chunk(header, 2) {
		r.Header[pair[0]] = pair[1]
	}
	a := clients.SendHTTP(ctx, n.Client(), n.URL(path), r)
	if a.Err == nil && a.Status >= http.StatusMultipleChoices {
		a.Err = fmt.Errorf("%s %s at %s: %d %.200s", method, path, n.Name, a.Status, a.Body)
	}
	return a
}

func askStale(ctx context.Context, n *testcluster.Node) clients.Answer {
	return ask(ctx, n, http.MethodGet, clients.BucketPath+"?_consistency=stale", nil)
}

func randomBytes(size int) []byte {
	b := make([]byte, size)
	rand.Read(b)
	return b
}

// create writes a record of about that size, which hardly compresses.
func create(ctx context.Context, n *testcluster.Node, size int) clients.Answer {
	body := fmt.Appendf(nil, `{"data":{"x":"%s"}}`, base64.StdEncoding.EncodeToString(randomBytes(size*3/4)))
	return ask(ctx, n, http.MethodPost, clients.RecordsPath, body)
}

// writers create records at a steady rate, and note when each was acknowledged.
type writers struct {
	stop  func()
	begun time.Time

	mu     sync.Mutex
	acks   []ack
	failed int
}

type ack struct {
	at       time.Time
	revision uint64
}

func startWriters(ctx context.Context, n *testcluster.Node, perSecond, size int) *writers {
	const connections = 32
	running, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	w := &writers{begun: time.Now(), stop: func() { cancel(); wg.Wait() }}
	gap := time.Second / time.Duration(perSecond)
	for i := range connections {
		wg.Go(func() {
			for due := w.begun.Add(time.Duration(i) * gap); running.Err() == nil && servers.Sleep(running, time.Until(due)) == nil; due = due.Add(connections * gap) {
				a := create(ctx, n, size)
				w.mu.Lock()
				if a.Err == nil {
					w.acks = append(w.acks, ack{time.Now(), a.Revision})
				} else {
					w.failed++
				}
				w.mu.Unlock()
			}
		})
	}
	return w
}

// lag returns how long before a moment the first write beyond a revision was acknowledged.
func (w *writers) lag(revision uint64, at time.Time) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if i := slices.IndexFunc(w.acks, func(a ack) bool { return a.revision > revision }); i >= 0 {
		return max(at.Sub(w.acks[i].at), 0)
	}
	return 0
}

// end stops the writers. It returns their rate, and the longest time without an acknowledgement.
func (w *writers) end() (perSecond float64, pause time.Duration) {
	w.stop()
	last := w.begun
	for _, a := range append(w.acks, ack{at: time.Now()}) {
		pause, last = max(pause, a.at.Sub(last)), a.at
	}
	return float64(len(w.acks)) / time.Since(w.begun).Seconds(), pause
}

// timeUntil returns how long it takes until ok, or the error of ctx.
func timeUntil(ctx context.Context, ok func() bool) (time.Duration, error) {
	begun := time.Now()
	for !ok() {
		if err := servers.Sleep(ctx, 50*time.Millisecond); err != nil {
			return 0, err
		}
	}
	return time.Since(begun).Round(10 * time.Millisecond), nil
}
