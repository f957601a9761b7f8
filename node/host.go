package node

import (
	"context"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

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

// Meter implements plugins.Host.
func (h host) Meter() *plugins.Meter { return h.node.meter }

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

// sharedAttempts is how often the transaction of a task can lose to others before they have to wait.
const sharedAttempts = 2

// How long a task can take to decide: while others write, and while they wait.
const sharedTime, exclusiveTime = time.Second, 50 * time.Millisecond

// Transact implements plugins.Host.
func (h host) Transact(ctx context.Context, f func(plugins.Tx) error) error {
	var running sync.Mutex // an exclusive plan can outlast its caller
	ended, limit := false, sharedTime
	defer func() {
		running.Lock()
		defer running.Unlock()
		ended = true
	}()
	decide := func(v *fsm.View) (t fsm.Txn, err error) {
		running.Lock()
		defer running.Unlock()
		defer h.node.survive(&err)
		if ended {
			return t, fsm.ErrTimeOver
		}
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		return h.Task(ctx, v, h.Now(), f)
	}
	for range sharedAttempts {
		var t fsm.Txn
		if err := h.Read(func(v *fsm.View) (err error) { t, err = decide(v); return err }); err != nil || !t.Changes() {
			return err
		}
		if res, err := h.node.cluster.Propose(ctx, t); err != nil || res.Conflict == nil {
			return err
		}
	}
	limit = exclusiveTime
	res, err := h.node.cluster.ProposeExclusive(ctx, decide)
	if err == nil && res.Conflict != nil {
		return fsm.ErrNotLeader
	}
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
			work.Go(func() { n.lead(ctx, p) })
		}
		select {
		case <-over:
		case <-n.ctx.Done():
			stopped = true
		}
		cancel()
		work.Wait()
	}
}

// panicPause is how long a LeaderTask waits after a panic, before it begins again.
const panicPause = 10 * time.Second

// lead calls p.Lead, and again after a panic. That would otherwise end one leader after the other.
func (n *Node) lead(ctx context.Context, p plugins.LeaderTask) {
	attempt := func() (err error) {
		defer n.survive(&err)
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		p.Lead(ctx)
		return nil
	}
	for attempt() != nil {
		select {
		case <-time.After(panicPause):
		case <-ctx.Done():
			return
		}
	}
}

// survive, if deferred, logs the panic of a plugin and turns it into an error.
func (n *Node) survive(err *error) {
	if p := recover(); p != nil {
		n.log.Error("a plugin panicked", "panic", p, "stack", string(debug.Stack()))
		*err = fmt.Errorf("a plugin panicked: %v", p)
	}
}
