package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"quinto/scripts/internal/testcluster"
)

const (
	farMTU      = 9000
	farReplicas = 2
)

// roundTrips are those between three continents, in ms.
var roundTrips = [3][3]int{{2, 80, 150}, {80, 2, 220}, {150, 220, 2}}

// farFaults happen to nodes with TLS on three continents, two of which are replicas.
func farFaults() []*fault {
	down, slow := testcluster.Link{Down: true}, testcluster.Link{Delay: 110 * time.Millisecond, Mbit: 0.2}
	all := []*fault{
		{name: "far-no-fault", do: noElection(func(*run) string { return "nobody" }), hold: 30 * time.Second},
		{name: "far-isolate-replicas", do: noElection(around(replicas, bothPlanes, down, down)), hold: 10 * time.Second},
		{name: "far-slow-replicas", do: noElection(around(replicas, bothPlanes, slow, slow)), hold: 15 * time.Second},
		{name: "far-kill-leader", do: kill(leader), times: 2},
		{name: "far-pause-leader", do: freeze(leader), times: 2},
		{name: "far-isolate-leader", do: withRules(around(leader, bothPlanes, down, down)), times: 2},
	}
	for _, h := range all {
		h.network, h.far = true, true
	}
	return all
}

func replicas(r *run) []*testcluster.Node { return r.cluster.Nodes[len(r.cluster.Nodes)-farReplicas:] }

// spread puts a node on the next continent. Its links carry 20 Mbit/s, and lose 1 % of the packets.
func (r *run) spread(n *testcluster.Node) {
	place := slices.Index(r.cluster.Nodes, n) % len(roundTrips)
	n.Env = append(n.Env, fmt.Sprint("QUINTO_ZONE=z", place))
	for i, other := range r.cluster.Nodes {
		r.network.Connect(n, other, testcluster.Link{Delay: time.Duration(roundTrips[place][i%len(roundTrips)]) * time.Millisecond / 2, Loss: 0.01, Mbit: 20})
	}
}

// addReplicas starts the replicas, if the fault has some.
func (r *run) addReplicas(ctx context.Context) error {
	for i := 0; r.fault.far && i < farReplicas; i++ {
		n, err := r.cluster.Add(fmt.Sprint("r", i+1))
		if err != nil {
			return err
		}
		n.Env = append(n.Env, "QUINTO_REPLICA=true")
		if err := errors.Join(r.prepare(n), n.Start(), n.WaitReady(ctx)); err != nil {
			return err
		}
	}
	return nil
}

// noElection is withRules for rules that must leave the leader in its term.
func noElection(lay linkRules) injector {
	return func(ctx context.Context, r *run) (string, func() error, error) {
		before, err := r.leader.Status(ctx)
		return lay(r), func() error {
			r.network.Heal()
			after, err := r.leader.Status(ctx)
			if err == nil && after.Term != before.Term {
				err = fmt.Errorf("the term rose from %d to %d", before.Term, after.Term)
			}
			return err
		}, err
	}
}
