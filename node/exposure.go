package node

import (
	"context"
	"fmt"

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
	names, err := n.examples.Left(v)
	if err != nil {
		return append(lines, "the accounts could not be checked: "+OneLine(err))
	}
	for _, name := range names {
		lines = append(lines, fmt.Sprintf("strangers can sign in as %s, who has the password of the documentation (quinto create-user -u %[1]s sets another)", name))
	}
	return lines
}
