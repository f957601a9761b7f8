package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"quinto/fsm"
	"quinto/plugins"
)

// pluginCommand returns the command that a plugin of this node has under a name.
func (n *Node) pluginCommand(name string) (plugins.Command, bool) {
	if n.plugins == nil { // only the store is open
		return plugins.Command{}, false
	}
	for _, p := range n.plugins.Commands {
		for _, c := range p.Commands() {
			if c.Name == name && c.Plan != nil {
				return c, true
			}
		}
	}
	return plugins.Command{}, false
}

// commandRun is one run of the command of a plugin.
type commandRun struct {
	node    *Node
	command plugins.Command
	args    map[string]string
	output  string // of the last plan
}

func (r *commandRun) plan(v *fsm.View) (ops []fsm.Op, err error) {
	defer r.node.survive(&err)
	ops, r.output, err = r.command.Plan(r.args, v)
	return ops, err
}

// pluginCall returns the call for the command of a plugin.
func pluginCall(c plugins.Command) adminCall {
	return callWith(c.Name, func(ctx context.Context, n *Node, args map[string]string, out io.Writer) error {
		r := &commandRun{node: n, command: c, args: args}
		_, err := n.Write(ctx, r.plan)
		if errors.Is(err, errContended) {
			if err = r.exclusively(ctx); errors.Is(err, fsm.ErrNotLeader) {
				err = r.onLeader(ctx)
			}
		}
		if err != nil {
			return err
		}
		return json.NewEncoder(out).Encode(r.output)
	})
}

// exclusively plans while no other write is on its way, so that a user who keeps writing cannot hold
// off an operator. Only the leader can do that.
func (r *commandRun) exclusively(ctx context.Context) error {
	_, err := r.node.cluster.ProposeExclusive(ctx, func(v *fsm.View) (fsm.Txn, error) {
		ops, err := r.plan(v)
		if err == nil {
			err = v.CheckFrozen(ops)
		}
		return fsm.Txn{UserID: adminUser, Now: r.node.cluster.Now(), Ops: ops}, err
	})
	return err
}

// commandRPC asks the leader to run the command of a plugin exclusively. The answer is its output.
type commandRPC struct {
	Do      string            `json:"do"` // askCommand
	Command string            `json:"command"`
	Args    map[string]string `json:"args"`
}

// onLeader lets the leader call exclusively.
func (r *commandRun) onLeader(ctx context.Context) error {
	leader, ok := r.node.cluster.Leader()
	if !ok {
		return fsm.ErrNoLeader
	}
	request, err := json.Marshal(commandRPC{askCommand, r.command.Name, r.args})
	if err != nil {
		return err
	}
	output, err := r.node.cluster.Call(ctx, leader.Name, request)
	r.output = string(output)
	return err
}

// answerCommand answers a commandRPC.
func (n *Node) answerCommand(ctx context.Context, request []byte) ([]byte, error) {
	var q commandRPC
	if err := json.Unmarshal(request, &q); err != nil {
		return nil, err
	}
	c, ok := n.pluginCommand(q.Command)
	if !ok {
		return nil, fmt.Errorf("it was started without the plugin of %s", q.Command)
	}
	r := &commandRun{node: n, command: c, args: q.Args}
	if err := r.exclusively(ctx); err != nil { // after a timeout, the plan may still be running
		return nil, err
	}
	return []byte(r.output), nil
}
