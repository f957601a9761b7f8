package node

import (
	"context"
	"sync"

	"quinto/api/auth/session"
	"quinto/api/plan"
	"quinto/fsm"
	"quinto/plugins"
)

// host implements plugins.Host.
type host struct {
	*plan.Planner
	node *Node
}

// Now implements plugins.Host.
func (h host) Now() fsm.Timestamp { return h.node.cluster.Now() }

// Session implements plugins.Host.
func (host) Session(authorization string, r fsm.Reader) (string, error) {
	return session.Of(authorization, r)
}

// Read implements plugins.Host.
func (h host) Read(f func(*fsm.View) error) error {
	v, _, err := h.node.cluster.LeaderView()
	if err != nil {
		return err
	}
	defer v.Close()
	return f(v)
}

// Write implements plugins.Host.
func (h host) Write(ctx context.Context, f func(*fsm.View) ([]fsm.Op, error)) error {
	_, err := h.node.Write(ctx, f)
	return err
}

// runLeaderTask lets a plugin work whenever this node leads, until the node stops.
func (n *Node) runLeaderTask(p plugins.LeaderTask) {
	for stopped := false; !stopped; {
		var work sync.WaitGroup
		ctx, cancel := context.WithCancel(context.Background())
		over := n.cluster.LeadershipChanged()
		if _, lost, leads := n.cluster.Leading(); leads {
			over = lost
			work.Go(func() { p.Lead(ctx) })
		}
		select {
		case <-over:
		case <-n.stopped:
			stopped = true
		}
		cancel()
		work.Wait()
	}
}
