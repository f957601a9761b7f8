package testcluster

import (
	"context"
	"os"
	"testing"
	"time"

	"quinto/scripts/internal/clients"
)

type shopNode struct{ *Node }

func (n shopNode) Name() string { return n.Node.Name }

func (n shopNode) Send(ctx context.Context, r *clients.Request) clients.Answer {
	return clients.SendHTTP(ctx, n.Client(), n.URL(r.Path), r)
}

func TestConstraintsHoldWhileLeadersAreKilled(t *testing.T) {
	t.Parallel()
	c, ctx := start(t, 3, "kinto.experimental_collection_schema_validation = true")
	nodes := []clients.Node{shopNode{c.Nodes[0]}, shopNode{c.Nodes[1]}, shopNode{c.Nodes[2]}}
	shop := &clients.Shop{Nodes: func() []clients.Node { return nodes }, Writers: 64, Buyers: 200, Mugs: 100, Additions: 200}
	kills := []int{20, 300} // ms after the start of each round, so that they hit different races
	if os.Getenv("FULL") != "" {
		shop.Additions, kills = 1000, append(kills, 5, 10, 50, 100, 200, 500, 1000, 2000)
	}
	shop.Open(ctx)
	for _, after := range kills {
		leader := must(c.Leader(ctx))(t)
		killed := make(chan error)
		time.AfterFunc(time.Duration(after)*time.Millisecond, func() { killed <- leader.Kill() })
		shop.Round(ctx)
		check(t, <-killed)
		check(t, leader.Start())
		check(t, c.WaitReady(ctx, leader))
	}
	report := shop.Check(ctx)
	t.Logf("%d leaders killed, %d writes acknowledged", len(kills), report.Acked)
	for _, violation := range report.Violations {
		t.Error(violation)
	}
	must(c.SameState(ctx))(t)
}
