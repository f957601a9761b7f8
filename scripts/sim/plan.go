package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// plan is everything that a seed determines: the cluster, and when each fault starts and how
// long it lasts. Which node is the leader is only known when the fault happens.
type plan struct {
	Seed    uint64
	Nodes   int
	Latency time.Duration // average latency of every link
	Sync    time.Duration // average time for a sync on every disk
	Slow    []float64     // by node: how slow its timers are
	Skew    []time.Duration
	Drift   []float64
	Replace bool // a node with an empty disk replaces the lost one; otherwise it is refused
	Events  []event
	Shop    bool // the clients are those of runShop
	Far     bool // see spread
	Calm    bool // the events do not happen
}

// event is one fault.
type event struct {
	At, Hold time.Duration // At counts from the start of the load
	Kind     string
	Leader   bool   // it hits the leader; otherwise another node
	Chance   uint64 // seed for random choices when it happens
}

const (
	calmBefore = 300 * time.Millisecond // load before the first fault
	calmAfter  = 500 * time.Millisecond // minimum load after the last fault
	minEvents  = 4
	maxEvents  = 8
)

// newPlan returns the plan for a seed. If only is not empty, it has the allowed kinds of faults.
func newPlan(seed uint64, only []string) *plan {
	r := rand.New(rand.NewPCG(seed, 3))
	p := &plan{Seed: seed, Nodes: 3, Replace: seed%2 == 0}
	if r.IntN(3) == 0 {
		p.Nodes = 5
	}
	if r.IntN(2) == 0 {
		p.Latency = time.Duration(r.IntN(3000)) * time.Microsecond
	}
	if r.IntN(2) == 0 {
		p.Sync = time.Duration(r.IntN(3000)) * time.Microsecond
	}
	for range p.Nodes + 1 { // including the one that may join
		slow, skew, drift := 1.0, time.Duration(0), 0.0
		if r.IntN(3) == 0 {
			slow = 1.5 + 3*r.Float64()
		}
		if r.IntN(3) == 0 {
			skew = time.Duration(r.IntN(8000)-4000) * time.Millisecond
		}
		if r.IntN(4) == 0 {
			drift = (r.Float64() - 0.5) / 5
		}
		p.Slow, p.Skew, p.Drift = append(p.Slow, slow), append(p.Skew, skew), append(p.Drift, drift)
	}
	at := calmBefore
	for range minEvents + r.IntN(maxEvents-minEvents+1) {
		k := draw(r, only)
		e := event{At: at, Kind: k.name, Leader: r.IntN(2) == 0, Chance: r.Uint64(), Hold: 150*time.Millisecond + time.Duration(r.Int64N(int64(k.hold)))}
		p.Events = append(p.Events, e)
		at += time.Duration(float64(e.Hold) * (0.2 + r.Float64())) // the next fault may start before this one ends
	}
	return p
}

func draw(r *rand.Rand, only []string) *kind {
	var all []*kind
	sum := 0
	for i := range kinds {
		if k := &kinds[i]; len(only) == 0 || slices.Contains(only, k.name) {
			all = append(all, k)
			sum += k.weight
		}
	}
	n := r.IntN(sum)
	for _, k := range all {
		if n -= k.weight; n < 0 {
			return k
		}
	}
	return all[0]
}

// disks reports whether the plan has a disk fault, after which a node may give up.
func (p *plan) disks() bool {
	for _, e := range p.Events {
		if strings.HasPrefix(e.Kind, "disk") || e.Kind == "pause" {
			return true
		}
	}
	return false
}

// String describes the plan.
func (p *plan) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d: %d nodes, links %s, syncs %s, timers × %.1f, clocks %s, drift %.2f, lost disks replaced: %t\n", p.Seed, p.Nodes, p.Latency, p.Sync, p.Slow, p.Skew, p.Drift, p.Replace)
	for _, e := range p.Events {
		who := "another"
		if e.Leader {
			who = "the leader"
		}
		fmt.Fprintf(&b, "  %5d ms, for %d ms: %s, %s\n", e.At.Milliseconds(), e.Hold.Milliseconds(), e.Kind, who)
	}
	return b.String()
}
