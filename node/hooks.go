package node

import (
	"context"
	"encoding/json"
	"io"

	"quinto/fsm"
	"quinto/plugins/dispatch"
)

var hooksCall = callWith(CallHooks, func(ctx context.Context, n *Node, o dispatch.Command, out io.Writer) error {
	answer, err := n.hooks(ctx, o)
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(answer)
})

// hooks carries out one command on this node.
func (n *Node) hooks(ctx context.Context, o dispatch.Command) (a dispatch.Answer, err error) {
	if o.Do == dispatch.CommandTest {
		return a, n.dispatcher.Test(ctx, o.Name)
	}
	if plan := n.dispatcher.Plan(o, &a); plan != nil {
		a.Revision, err = n.Write(ctx, plan)
		return a, err
	}
	v, err := n.cluster.View(ctx, fsm.Freshness{Level: fsm.Linearizable})
	if err != nil {
		return a, err
	}
	defer v.Close()
	a, err = n.dispatcher.Query(v, o)
	a.Leads = n.cluster.IsLeader()
	return a, err
}
