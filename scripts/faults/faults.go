package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"quinto/scripts/internal/testcluster"
)

// fault is one thing that can go wrong.
type fault struct {
	name  string
	do    injector
	times int           // in one run; 0: once
	hold  time.Duration // until it is healed; 0: as options say
	// What it needs of the machine, and of the program.
	network, disks, skewing bool
	far                     bool // the nodes are on three continents: see spread
	weight                  int  // chance to be in the small selection
	// measured runs have the log that users get. In the others it is so short that a node which is a
	// moment behind needs a snapshot.
	measured bool
}

// injector starts a fault. It returns which nodes it hit, and how to heal it. If heal is nil, the
// fault is already over.
type injector func(ctx context.Context, r *run) (hit string, heal func() error, err error)

// whom chooses the nodes to hit.
type whom func(r *run) []*testcluster.Node

func leader(r *run) []*testcluster.Node   { return []*testcluster.Node{r.leader} }
func follower(r *run) []*testcluster.Node { return r.others[:1] }
func everyone(r *run) []*testcluster.Node { return r.cluster.Nodes }
func majority(r *run) []*testcluster.Node {
	return append(leader(r), r.others[:len(r.cluster.Nodes)/2]...)
}

// missing says why the fault cannot be done here; empty: it can.
func (h *fault) missing(o *options) string {
	switch {
	case h.network && o.noNetwork != "":
		return "needs network namespaces: " + o.noNetwork
	case h.disks && o.noDisks != "":
		return "needs file systems of its own: " + o.noDisks
	case h.skewing && o.noSkewing != "":
		return "needs a clock that can be set: " + o.noSkewing
	}
	return ""
}

func faults() []*fault {
	return slices.Concat([]*fault{
		{name: "kill-leader", do: kill(leader), times: 2, weight: 3},
		{name: "kill-follower", do: kill(follower), weight: 1},
		{name: "kill-majority", do: kill(majority), weight: 2},
		{name: "kill-all", do: kill(everyone), weight: 2},
		{name: "pause-leader", do: freeze(leader), times: 2, weight: 3},
		{name: "pause-follower", do: freeze(follower), weight: 1},
		{name: "pause-majority", do: freeze(majority), weight: 1},
		{name: "stop-leader", do: ended(leader, (*testcluster.Node).Stop), times: 2, weight: 1},
		{name: "restart-all-in-turn", do: restartInTurn, weight: 1},
		{name: "wiped-disk-same-name", do: wipedDisk, weight: 1},
		{name: "new-node-replaces-dead-one", do: replaceNode, weight: 1},
		{name: "add-voter", do: addVoter, weight: 1},
		{name: "address-change", do: addressChange, weight: 1},
		{name: "crash-in-snapshot", do: crashInSnapshot, times: 2, weight: 1},
		{name: "crash-in-restore", do: crashInRestore, hold: time.Second, weight: 1},
		{name: "webhook-down", do: whileHook(failing, kill(leader)), weight: 1},
		{name: "webhook-slow", do: whileHook(slow, kill(leader)), weight: 1},
	}, memberFaults(), clockFaults(), networkFaults(), farFaults(), diskFaults())
}

func faultNamed(name string) *fault {
	all := faults()
	i := slices.IndexFunc(all, func(h *fault) bool { return h.name == name })
	return all[i] // a test checks the names
}

func names(nodes []*testcluster.Node) string {
	var out []string
	for _, n := range nodes {
		out = append(out, n.Name)
	}
	return strings.Join(out, ", ")
}

// ended ends processes in some way. Healing starts them again.
func ended(who whom, end func(*testcluster.Node) error) injector {
	return func(_ context.Context, r *run) (string, func() error, error) {
		hit := who(r)
		return names(hit), func() error { return each(hit, start) }, each(hit, end)
	}
}

func kill(who whom) injector { return ended(who, (*testcluster.Node).Kill) }

func freeze(who whom) injector {
	return func(_ context.Context, r *run) (string, func() error, error) {
		hit := who(r)
		return names(hit), func() error { return each(hit, (*testcluster.Node).Resume) }, each(hit, (*testcluster.Node).Pause)
	}
}

func restartInTurn(ctx context.Context, r *run) (string, func() error, error) {
	return "each", nil, each(r.cluster.Nodes, func(n *testcluster.Node) error {
		return errors.Join(n.Stop(), n.Start(), n.WaitReady(ctx))
	})
}

// wipedDisk starts a node with an empty folder under its old name. The cluster must refuse
// it. Then the node gets its folder back.
func wipedDisk(ctx context.Context, r *run) (string, func() error, error) {
	n := r.others[0]
	kept := n.Dir + ".kept"
	return n.Name, func() error {
		ready, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		if n.Running() && n.WaitReady(ready) == nil {
			return fmt.Errorf("%s serves with a wiped disk under its old name", n.Name)
		}
		return errors.Join(n.Kill(), os.RemoveAll(n.Dir), os.Rename(kept, n.Dir), n.Start())
	}, errors.Join(n.Kill(), os.Rename(n.Dir, kept), os.MkdirAll(n.Dir, 0o700), n.Start())
}

// launch starts one more node. The clients use it from then on.
func (r *run) launch(name string) (*testcluster.Node, error) {
	n, err := r.cluster.Add(name)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(r.prepare(n), n.Start()); err != nil {
		return nil, err
	}
	r.use(r.cluster.Nodes)
	return n, nil
}

// join starts one more node and waits until it votes.
func (r *run) join(ctx context.Context, name string) error {
	if _, err := r.launch(name); err != nil {
		return err
	}
	return r.cluster.WaitVoter(ctx, name)
}

func addVoter(ctx context.Context, r *run) (string, func() error, error) {
	return "late", nil, r.join(ctx, "late")
}

// replaceNode kills a node for good, and an empty one joins under another name. The dead
// one stays a member, because nothing removes it.
func replaceNode(ctx context.Context, r *run) (string, func() error, error) {
	n := r.others[0]
	return n.Name, nil, errors.Join(n.Kill(), r.join(ctx, "fresh"))
}

// addressChange gives a node another IP address. It keeps its folder.
func addressChange(_ context.Context, r *run) (string, func() error, error) {
	n := r.others[0]
	return n.Name, func() error {
		if err := n.Move(); err != nil {
			return err
		}
		return errors.Join(r.listen(n), n.Start())
	}, n.Kill()
}

// whileHook causes a fault while the webhook's receiver is in a bad mood.
func whileHook(m mood, do injector) injector {
	return func(ctx context.Context, r *run) (string, func() error, error) {
		r.hook.feel(func() mood { return m })
		hit, heal, err := do(ctx, r)
		return hit, func() error {
			r.hook.feel(func() mood { return well })
			return heal()
		}, err
	}
}
