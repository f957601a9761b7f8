package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"time"

	"quinto/cluster/certs"
)

const (
	// farFactor makes the timers of far nodes those that users get, and faults longer by as much.
	farFactor = 3
	// calmTime is how long a run without faults takes.
	calmTime = 20 * time.Second
)

// spread turns a plan into one for far nodes, with one more that is a replica.
func (p *plan) spread() {
	p.Far, p.Slow, p.Skew, p.Drift = true, append(p.Slow, 0), append(p.Skew, time.Hour), append(p.Drift, 0)
	for i := range p.Slow {
		p.Slow[i] = farFactor
	}
	for i := range p.Events {
		p.Events[i].At *= farFactor
		p.Events[i].Hold *= farFactor
	}
}

// spread gives each node a certificate, and each pair a round trip of 2 to 220 ms and 2 to 100 Mbit/s.
func (w *world) spread() error {
	r, links := rand.New(rand.NewPCG(w.plan.Seed, 9)), map[route]effect{}
	_, err := certs.InitCA(w.dir, 1)
	for a := range w.plan.Slow {
		name := fmt.Sprint("n", a+1)
		_, failed := certs.IssueNode(w.dir, certs.NodeRequest{Name: name, Days: 1})
		err = errors.Join(err, failed)
		for b := range a {
			other := fmt.Sprint("n", b+1)
			e := effect{delay: time.Duration(1+r.IntN(110)) * time.Millisecond, resent: 0.01, perByte: []time.Duration{4000, 400, 80}[r.IntN(3)]}
			links[route{from: name, to: other}], links[route{from: other, to: name}] = e, e
		}
	}
	w.net.impose(func(r route) effect { return links[route{from: r.from, to: r.to}] })
	return errors.Join(err, certs.InitKeys(filepath.Join(w.dir, "gossip.key")))
}

// addFar changes the settings to those of a far node.
func (m *machine) addFar(settings map[string]string) {
	for name, file := range map[string]string{"cluster_tls_ca": certs.CAFile, "cluster_tls_cert": m.name + ".pem", "cluster_tls_key": m.name + ".key", "gossip_key_file": "gossip.key"} {
		settings["quinto."+name] = filepath.Join(m.w.dir, file)
	}
	for _, name := range []string{"lease_timeout_ms", "stall_timeout_seconds", "stuck_after_seconds"} {
		delete(settings, "quinto."+name)
	}
	settings["quinto.replica"] = fmt.Sprint(m.replica)
}

// stayCalm fails the run if there is an election while nothing happens.
func (w *world) stayCalm() {
	node := w.machines[0].running().node.Cluster()
	before := node.Term()
	if w.wait(calmTime); node.Term() != before {
		w.fail(fmt.Errorf("without a fault, the term rose from %d to %d", before, node.Term()))
	}
	w.plan.Events = nil
}
