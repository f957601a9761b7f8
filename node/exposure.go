package node

import (
	"context"

	"quinto/fsm"
)

// Exposure says what strangers can do on this node, in a sentence for each thing. It is empty if others
// cannot reach the node. The first call can take a second.
func (n *Node) Exposure(ctx context.Context) []string {
	if n.config.Reachable() == "" {
		return nil
	}
	lines := n.config.Current().Exposure()
	v, err := n.cluster.View(ctx, fsm.Freshness{Level: fsm.Stale})
	if err != nil {
		return lines // the node is closing
	}
	defer v.Close()
	for _, k := range n.pluginKinds() {
		if k.Exposure == nil {
			continue
		}
		more, err := k.Exposure(v)
		if lines = append(lines, more...); err != nil {
			lines = append(lines, "the "+k.Plural+" could not be checked: "+OneLine(err))
		}
	}
	return lines
}
