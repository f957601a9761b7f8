package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"quinto/scripts/internal/testcluster"
)

const (
	startLimit = time.Minute
	swell      = time.Second // how long the abuse lasts before the measurement starts
)

// trial is one kind of abuse, with a number of logins and nodes.
type trial struct {
	kind          *kind
	nodes, logins int
}

// outcome is the result of one trial.
type outcome struct {
	trial
	quiet, beside *seen
	grown         usage // growth of the node that grew most
	sent          int64 // bytes sent by the attackers
	faults        []string
}

// check repeats a trial that exceeds the bounds. Other work on the machine only affects some
// measurements, but a bug affects all of them.
func (t trial) check(ctx context.Context, f *flags, dir string, b *bounds) (o *outcome, err error) {
	for range b.tries {
		if o, err = t.run(ctx, f, dir); err != nil {
			return nil, fmt.Errorf("%s: %w", t, err)
		}
		if o.faults = append(o.faults, b.check(o)...); len(o.faults) == 0 {
			break
		}
		fmt.Fprintf(os.Stderr, "%s: %q\n", t, o.faults)
	}
	return o, nil
}

// String returns the name of the trial.
func (t trial) String() string {
	return fmt.Sprintf("%s, %s, %d nodes", t.kind.name, t.who(), t.nodes)
}

func (t trial) who() string {
	switch {
	case t.kind.nobody:
		return "no login"
	case t.logins == 1:
		return "one login"
	default:
		return fmt.Sprintf("%d logins", t.logins)
	}
}

// control is not an abuse: next to each node, other programs compute, one for each processor. It
// shows how much a busy machine costs by itself. Other users may not notice more than that.
const control = "none, but other programs that compute"

// computeLimit ends such a program if nothing else does.
const computeLimit = time.Minute

// run runs the trial on a new cluster.
func (t trial) run(ctx context.Context, f *flags, dir string) (o *outcome, err error) {
	if dir, err = os.MkdirTemp(dir, "trial"); err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	c, err := testcluster.New(t.options(f.binary, dir))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	start, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	if err := c.Start(start); err != nil {
		return nil, err
	}
	others := &others{nodes: c.Nodes}
	if err := others.settle(ctx, t.kind.account); err != nil {
		return nil, err
	}
	before := measureAll(c.Nodes)
	watched, unwatch := context.WithCancel(ctx)
	defer unwatch()
	addPeaks := watchMemory(watched, c.Nodes)
	var sent atomic.Int64
	attackers, err := t.gather(ctx, others, &sent)
	if err != nil {
		return nil, err
	}
	o = &outcome{trial: t, quiet: others.measure(ctx, f.length)}
	abuse, end := context.WithCancel(ctx)
	defer end()
	var wg sync.WaitGroup
	if t.kind.act == nil {
		attackers = nil
		for range t.nodes * runtime.NumCPU() {
			wg.Go(func() { _ = exec.CommandContext(abuse, os.Args[0], "-compute").Run() }) // the error only says that it was killed
		}
	}
	for _, a := range attackers {
		wg.Go(func() { a.attack(abuse, t.kind) })
	}
	time.Sleep(swell)
	o.beside = others.measure(ctx, f.length)
	o.faults = others.claim(ctx, t.kind.places && t.logins > 1)
	end()
	wg.Wait()
	unwatch()
	after := measureAll(c.Nodes)
	addPeaks(after)
	o.sent, o.grown = sent.Load(), before.most(after)
	for _, n := range c.Nodes {
		if !n.Running() {
			o.faults = append(o.faults, fmt.Sprintf("%s ended: %.300s", n.Name, lastLine(n.Log())))
		}
	}
	return o, ctx.Err()
}

func (t trial) options(binary, dir string) testcluster.Options {
	o := testcluster.Options{Binary: binary, Dir: dir, Nodes: t.nodes, Settings: []string{
		"kinto.includes = kinto.plugins.history kinto_changes quinto.webhooks",
		"kinto.experimental_permissions_endpoint = true",
		"webhooks.ports = 9", // no server listens there
		"webhooks.allow_networks = 127.0.0.0/8",
	}}
	if t.kind.account {
		o.Policies = "account"
		o.Settings[0] += " kinto.plugins.accounts"
		o.Settings = append(o.Settings, "multiauth.policy.account.use = kinto.plugins.accounts.authentication.AccountsAuthenticationPolicy",
			"kinto.account_create_principals = system.Everyone")
	}
	return o
}

// gather prepares the abuse, and returns the attackers, one for each connection.
func (t trial) gather(ctx context.Context, o *others, sent *atomic.Int64) ([]*attacker, error) {
	all := make([]*attacker, connections)
	var names []string
	for i := range all {
		a := &attacker{caller: &caller{ctx: ctx, addr: o.nodes[i%len(o.nodes)].HTTP, sent: sent}, number: i, victims: o.principals}
		all[i] = a
		if t.kind.nobody {
			continue
		}
		a.user = fmt.Sprintf("mallory%d:secret", i%t.logins)
		name, err := a.whoami()
		if err != nil {
			return nil, err
		}
		names = append(names, name)
	}
	first := all[0]
	if !t.kind.nobody {
		if err := first.own(names); err != nil {
			return nil, err
		}
	}
	if t.kind.prepare == nil {
		return all, nil
	}
	err := t.kind.prepare(first)
	for _, a := range all {
		a.mark = first.mark
	}
	return all, err
}

// attack continues until its context ends.
func (a *attacker) attack(ctx context.Context, k *kind) {
	a.ctx = ctx
	defer a.drop()
	for i := 0; a.ctx.Err() == nil; i++ {
		k.act(a, i)
		if k.pause > 0 {
			time.Sleep(k.pause)
		}
		if a.conn == nil { // refused or closed; retrying at once would only load the attacker's machine
			time.Sleep(time.Millisecond)
		}
	}
}
