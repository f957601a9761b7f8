package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"quinto/fsm"
	"quinto/plugins"
	_ "quinto/plugins/standard"
	"quinto/scripts/internal/testcluster"
)

// This program is also a quinto with two plugins that do nothing, built as
// docs/how-to/write-a-plugin.md describes. This part of the benchmark measures how much they
// cost.
func init() {
	plugins.Register(plugins.Module{Name: "bench.hook", New: func() any { return new(hook) }})
	plugins.Register(plugins.Module{Name: "bench.notifier", New: func() any { return new(notifier) }})
}

// below returns the part of the path that all records in a listener's collection have.
func below(s plugins.Settings) string { return "/collections/" + s.Params["collection"] + "/records/" }

// hook allows all writes to its collection.
type hook struct{ below string }

// Provision reads the collection.
func (h *hook) Provision(_ context.Context, s plugins.Settings) error {
	h.below = below(s)
	return nil
}

// BeforeCommit reads the record, as any hook would, and allows the write.
func (h *hook) BeforeCommit(_ context.Context, c *plugins.Change) error {
	if c.New != nil && strings.Contains(string(c.Path), h.below) && len(c.New.Data) == 0 {
		return &plugins.Error{Message: "a record without data"}
	}
	return nil
}

// notifier accepts each record of its collection at once.
type notifier struct{ name, below string }

// Provision reads the name and the collection.
func (n *notifier) Provision(_ context.Context, s plugins.Settings) error {
	n.name, n.below = s.Name, below(s)
	return nil
}

func (n *notifier) Name() string                  { return n.name }
func (n *notifier) FilterHash() []byte            { return []byte(n.below) }
func (n *notifier) Match(e *fsm.Event) bool       { return strings.Contains(string(e.Path), n.below) }
func (n *notifier) Partition(e *fsm.Event) string { return plugins.CollectionPartition(e) }

func (n *notifier) Deliver(context.Context, plugins.Delivery) error { return nil }

const (
	hookConns = 64
	hookLimit = time.Minute // for delivering the changes of one cell
	hookPoll  = 300 * time.Millisecond
	// secret signs webhooks.
	secret = "whsec_YmVuY2htYXJrIHNlY3JldCBvZiBubyB3b3J0aA=="
)

// listeners returns the settings of event listeners. Each of all has the name of a listener and
// then its lines.
func listeners(all ...[]string) []string {
	var names, settings []string
	for _, l := range all {
		names = append(names, l[0])
		for _, line := range l[1:] {
			settings = append(settings, "kinto.event_listeners."+l[0]+"."+line)
		}
	}
	return append(settings, "kinto.event_listeners = "+strings.Join(names, " "))
}

// receive answers requests of the servers with f until stop is called.
func receive(f fasthttp.RequestHandler) (url string, stop func() error, err error) {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		return "", nil, err
	}
	go func() { _ = (&fasthttp.Server{Handler: f, NoDefaultDate: true}).Serve(l) }() // until stop
	return "http://" + l.Addr().String() + "/", l.Close, nil
}

// measureHooks creates records on three nodes, alternating between collections without and with
// a hook.
func measureHooks(ctx context.Context, o options, dir string) (_ *part, err error) {
	url, stop, err := receive(func(c *fasthttp.RequestCtx) { c.SetStatusCode(http.StatusNoContent) })
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, stop()) }()
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	kinds := []struct {
		what  string
		hook  []string // name of listener and collection, and what it uses
		cells []cell
	}{
		{what: "without a hook", hook: []string{"plain"}},
		{what: "a hook in Go (`BeforeCommit`) that lets it pass", hook: []string{"checked", "use = bench.hook"}},
		{what: "a gatekeeper that says yes at once", hook: []string{"gated", "use = quinto.gatekeeper", "url = " + url, "secret = " + secret}},
		{what: "a notifier in Go that does nothing", hook: []string{"noted", "use = bench.notifier"}},
		{what: "a webhook whose receiver answers at once", hook: []string{"told", "use = quinto.webhook", "url = " + url, "secret = " + secret}},
		{what: "a program for each change (`quinto.exec`, `/bin/true`)", hook: []string{"run", "use = quinto.exec", "command = /bin/true"}},
	}
	var hooks [][]string
	for _, k := range kinds[1:] {
		hooks = append(hooks, append(k.hook, "collection = "+k.hook[0], "resources = record"))
	}
	c, err := startQuinto(ctx, testcluster.Options{Binary: self, Dir: filepath.Join(dir, "quinto"), Nodes: nodes, Settings: listeners(hooks...)})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.stop()) }()
	var steps []step
	for i, k := range kinds {
		collection := bucketPath + "/collections/" + k.hook[0]
		if err := c.make(ctx, collection); err != nil {
			return nil, err
		}
		steps = append(steps, step{k.what, func() (cell, error) {
			one, err := load{on: c, conns: hookConns, time: o.time, op: createIn(collection)}.run(ctx)
			return one, errors.Join(err, c.delivered(ctx))
		}, &kinds[i].cells})
	}
	if err := takeRounds(ctx, o.rounds, steps); err != nil {
		return nil, err
	}
	p := &part{title: "What a trivial hook costs", how: fmt.Sprintf("Three nodes, %d interleaved rounds, cells of %s after a warm-up; medians (least..most). The receiver is in the client's program, on the same processors. "+
		"The nodes have two plugins more (`scripts/bench/hooks.go`).", o.rounds, o.time)}
	p.table(fmt.Sprintf("create one record, %d connections", hookConns), "/s", "p50 / p99 ms", "CPU ms", "errors", "ratio of each round")
	for _, k := range kinds {
		p.row(k.what, over(k.cells, rate), latencies(k.cells...), rounded(over(k.cells, processor).median), failures(k.cells), fmt.Sprintf("**%s**", ratio(k.cells, kinds[0].cells, rate)))
	}
	p.chart("creates a second", 1, 1)
	return p, nil
}

// delivered waits until all listeners have got everything.
func (c *contender) delivered(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, hookLimit)
	defer cancel()
	return c.Nodes[0].WaitFor(ctx, func(ctx context.Context) error {
		out, err := c.command(ctx, "hooks", "list", "--json")
		var list struct{ Listeners []struct{ Lag uint64 } }
		if err == nil {
			err = json.Unmarshal([]byte(out), &list)
		}
		for _, l := range list.Listeners {
			if l.Lag > 0 {
				time.Sleep(hookPoll)
				return fmt.Errorf("%d changes are not delivered", l.Lag)
			}
		}
		return err
	})
}
