package node

import (
	"context"
	"encoding/json"
	"io"

	"quinto/api/cells"
	"quinto/api/protocol"
	"quinto/fsm"
)

var freezeCall = callWith(CallFreeze, func(ctx context.Context, n *Node, f cells.Freeze, _ io.Writer) error {
	if err := n.writeInHistory(ctx, f.Begin); err != nil {
		return err
	}
	return n.writeInHistory(ctx, f.NoteDeparture)
})

var unfreezeCall = callWith(CallUnfreeze, func(ctx context.Context, n *Node, f cells.Freeze, _ io.Writer) error {
	return n.writeInHistory(ctx, f.End)
})

var frozenCall = adminCall{name: CallFrozen, run: func(ctx context.Context, n *Node, _ io.Reader, out io.Writer) error {
	v, err := n.cluster.View(ctx, fsm.Freshness{Level: fsm.Linearizable})
	if err != nil {
		return err
	}
	defer v.Close()
	all, err := cells.All(v)
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(all)
}}

// writeInHistory is Write for a plan that needs the fingerprint of the history. It is quiet, because a
// webhook would take a move for a deletion.
func (n *Node) writeInHistory(ctx context.Context, plan func(v *fsm.View, history string) ([]fsm.Op, error)) error {
	_, err := n.adminPropose(ctx, true, func(v *fsm.View) ([]fsm.Op, error) { return plan(v, protocol.HistoryFingerprint(v)) })
	return err
}
