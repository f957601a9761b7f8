package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"time"

	"quinto/internal/servers"
	"quinto/scripts/internal/testcluster"
)

// Exit codes of quinto.
const (
	exitFailure = 1 // it was running and could not go on
	exitRefused = 2 // it refused to start
	exitUnknown = 4 // of `quinto cluster …`: the change was perhaps made, ask again
)

// memberFaults change the members with quinto's own commands while clients write.
func memberFaults() []*fault {
	return []*fault{
		{name: "remove-follower", do: removed(false), weight: 1},
		{name: "remove-leader", do: removed(true), weight: 2},
		{name: "remove-dead-and-replace", do: removeDead, weight: 2},
		{name: "replaced-disk-found-again", do: foundDisk, weight: 2},
		{name: "add-and-promote", do: addAndPromote, weight: 1},
		{name: "demote-and-promote", do: demoteAndPromote, weight: 1},
		{name: "transfer", do: transfer, times: 4, hold: time.Second, weight: 2},
		{name: "transfer-while-joining", do: transferWhileJoining, weight: 1},
	}
}

// change runs `quinto cluster ACTION NAME` at a node until the outcome is known. With retry
// it also repeats what was refused.
func (r *run) change(ctx context.Context, at *testcluster.Node, retry bool, action, name string) error {
	for {
		_, err := r.command(ctx, at, "cluster", action, name)
		var exit *exec.ExitError
		if err == nil || !errors.As(err, &exit) || exit.ExitCode() != exitUnknown && !retry {
			return err
		}
		if servers.Sleep(ctx, 200*time.Millisecond) != nil {
			return err
		}
	}
}

// remove takes a member out through another one. If its process runs, it must end by itself,
// and must be refused when it is started again.
func (r *run) remove(ctx context.Context, n, through *testcluster.Node) error {
	running := n.Running()
	if err := r.change(ctx, through, false, "remove", n.Name); err != nil || !running {
		return err
	}
	if err := ends(ctx, n, exitFailure); err != nil {
		return err
	}
	return errors.Join(n.Start(), ends(ctx, n, exitRefused))
}

// ends waits for the end of a removed node's process.
func ends(ctx context.Context, n *testcluster.Node, want int) error {
	for n.Running() {
		if servers.Sleep(ctx, 50*time.Millisecond) != nil {
			return fmt.Errorf("%s was removed and still runs", n.Name)
		}
	}
	if code := n.ExitCode(); code != want {
		return fmt.Errorf("%s was removed and ended with exit code %d", n.Name, code)
	}
	return nil
}

// replace joins a node under a name that no other node had.
func (r *run) replace(ctx context.Context) error {
	return r.join(ctx, fmt.Sprintf("fresh%d", len(r.cluster.Nodes)))
}

// removed takes out the leader or a follower. Then another node joins.
func removed(leads bool) injector {
	return func(ctx context.Context, r *run) (string, func() error, error) {
		n, through := r.others[0], r.leader
		if leads {
			n, through = through, n
		}
		return n.Name, func() error { return r.replace(ctx) }, r.remove(ctx, n, through)
	}
}

// removeDead kills a node for good and takes it out. Then another node joins.
func removeDead(ctx context.Context, r *run) (string, func() error, error) {
	n := r.others[0]
	return n.Name, func() error { return errors.Join(r.remove(ctx, n, r.others[1]), r.replace(ctx)) }, n.Kill()
}

// foundDisk replaces a follower's folder by an empty one. Some nodes are killed and miss writes, then
// the rest. The first come back with the old folder, and would be a majority if that counted.
func foundDisk(ctx context.Context, r *run) (string, func() error, error) {
	n, half := r.others[0], len(r.cluster.Nodes)/2
	behind, ahead := r.others[1:1+half], slices.Concat(leader(r), r.others[1+half:])
	old, successor := n.Dir+".old", n.Dir+".successor"
	err := inTurn(n.Kill,
		func() error { return errors.Join(os.Rename(n.Dir, old), os.MkdirAll(n.Dir, 0o700)) },
		func() error { return r.change(ctx, r.leader, true, "replace", n.Name) },
		n.Start,
		func() error { return r.change(ctx, r.leader, true, "promote", n.Name) }, // refused until it has caught up
		func() error { return each(behind, (*testcluster.Node).Kill) },
		func() error { return servers.Sleep(ctx, time.Second) },
		func() error { return errors.Join(each(ahead, (*testcluster.Node).Kill), n.Kill()) },
		func() error { return errors.Join(os.Rename(n.Dir, successor), os.Rename(old, n.Dir)) },
		// They must ask for votes already, because the old folder soon learns of its removal.
		func() error { return errors.Join(each(behind, start), servers.Sleep(ctx, 2*time.Second)) },
		n.Start)
	return n.Name, func() error {
		return inTurn(
			func() error { return errors.Join(each(ahead, start), ends(ctx, n, exitFailure)) },
			func() error { return errors.Join(os.Rename(n.Dir, old), os.Rename(successor, n.Dir)) },
			n.Start)
	}, err
}

// inTurn takes the steps until one fails.
func inTurn(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// addAndPromote joins a node and gives it its vote at once. Then an old one is removed.
func addAndPromote(ctx context.Context, r *run) (string, func() error, error) {
	old := r.others[1]
	n, err := r.launch("late")
	if err == nil {
		err = r.change(ctx, r.others[0], true, "promote", n.Name) // refused until it has caught up
	}
	if err == nil {
		err = r.cluster.WaitVoter(ctx, n.Name)
	}
	return "late, " + old.Name, func() error { return r.remove(ctx, old, n) }, err
}

// demoteAndPromote takes a follower's vote and gives it back.
func demoteAndPromote(ctx context.Context, r *run) (string, func() error, error) {
	n := r.others[0]
	return n.Name, func() error { return r.change(ctx, n, true, "promote", n.Name) }, r.change(ctx, n, false, "demote", n.Name)
}

// transfer hands leadership to a follower, which must then lead.
func transfer(ctx context.Context, r *run) (string, func() error, error) {
	next := r.others[0]
	if err := r.change(ctx, r.leader, false, "transfer", next.Name); err != nil {
		return "", nil, err
	}
	now, err := r.cluster.Leader(ctx)
	if err == nil && now != next {
		err = fmt.Errorf("%s leads after a transfer to %s", now.Name, next.Name)
	}
	return r.leader.Name + " to " + next.Name, nil, err
}

// transferWhileJoining hands leadership around while a node joins.
func transferWhileJoining(ctx context.Context, r *run) (string, func() error, error) {
	n, err := r.launch("late")
	for i := range 6 {
		if err != nil {
			return "late", nil, err
		}
		// Refused while another change is made, and if this node leads already.
		to := r.others[i%2]
		err = errors.Join(r.change(ctx, to, true, "transfer", to.Name), servers.Sleep(ctx, 500*time.Millisecond))
	}
	return "late", func() error { return r.cluster.WaitVoter(ctx, n.Name) }, err
}
