package main

import (
	"context"
	"sync"
	"time"

	"quinto/internal/servers"
	"quinto/scripts/internal/testcluster"
)

var bothPlanes = []testcluster.Plane{testcluster.RaftPlane, testcluster.GossipPlane}

// linkRules lays rules over the network until it is healed, and returns whom they hit.
type linkRules func(r *run) (hit string)

func networkFaults() []*fault {
	down, whole := testcluster.Link{Down: true}, testcluster.Link{}
	all := []*fault{
		{name: "isolate-leader", do: withRules(around(leader, bothPlanes, down, down)), times: 2, weight: 3},
		{name: "isolate-follower", do: withRules(around(follower, bothPlanes, down, down)), weight: 1},
		{name: "leader-hears-nobody", do: withRules(around(leader, bothPlanes, down, whole)), weight: 1},
		{name: "nobody-hears-leader", do: withRules(around(leader, bothPlanes, whole, down)), weight: 1},
		{name: "raft-cut-gossip-whole", do: withRules(around(leader, bothPlanes[:1], down, down)), weight: 1},
		{name: "gossip-cut-raft-whole", do: withRules(around(leader, bothPlanes[1:], down, down)), weight: 1},
		{name: "bridge", do: withRules(bridge), weight: 1},
		{name: "flapping", do: flapping, weight: 1},
		{name: "loss-5", do: withRules(everywhere(testcluster.Link{Loss: 0.05})), weight: 1},
		{name: "loss-30", do: withRules(everywhere(testcluster.Link{Loss: 0.3})), weight: 1},
		{name: "delay-100", do: withRules(everywhere(testcluster.Link{Delay: 100 * time.Millisecond, Jitter: 50 * time.Millisecond})), weight: 1},
	}
	for _, h := range all {
		h.network = true
	}
	return all
}

func withRules(lay linkRules) injector {
	return func(_ context.Context, r *run) (string, func() error, error) {
		return lay(r), func() error { r.network.Heal(); return nil }, nil
	}
}

// around rules what nodes hear (in), and what others hear of them (out).
func around(who whom, planes []testcluster.Plane, in, out testcluster.Link) linkRules {
	return func(r *run) string {
		hit := who(r)
		for _, p := range planes {
			for _, n := range hit {
				for _, o := range r.cluster.Nodes {
					r.network.Set(p, o, n, in)
					r.network.Set(p, n, o, out)
				}
			}
		}
		return names(hit)
	}
}

func everywhere(l testcluster.Link) linkRules { return around(everyone, bothPlanes, l, l) }

// bridge divides the cluster into two halves. One node reaches both.
func bridge(r *run) string {
	half := len(r.others) / 2
	left, right := append(leader(r), r.others[:half-1]...), r.others[half:]
	for _, p := range bothPlanes {
		for _, a := range left {
			for _, b := range right[1:] {
				r.network.Set(p, a, b, testcluster.Link{Down: true})
				r.network.Set(p, b, a, testcluster.Link{Down: true})
			}
		}
	}
	return "between " + names(left) + " and " + names(right[1:]) + ", over " + right[0].Name
}

// flapping isolates the leader for half a second, again and again.
func flapping(ctx context.Context, r *run) (string, func() error, error) {
	ctx, cancel := context.WithCancel(ctx)
	cut := around(leader, bothPlanes, testcluster.Link{Down: true}, testcluster.Link{Down: true})
	var wg sync.WaitGroup
	wg.Go(func() {
		for servers.Sleep(ctx, 500*time.Millisecond) == nil {
			r.network.Heal()
			if servers.Sleep(ctx, 500*time.Millisecond) == nil {
				cut(r)
			}
		}
	})
	return cut(r), func() error {
		cancel()
		wg.Wait()
		r.network.Heal()
		return nil
	}, nil
}
