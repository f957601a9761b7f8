package cluster

import (
	"context"

	"github.com/hashicorp/raft"

	"quinto/fsm"
)

// As soon as all members, including those without a vote, support a higher feature level, the
// leader raises the replicated level (docs/adr/0011). It holds joinMu while it does so. Otherwise a
// node that supports less could be admitted between the check and the log entry.

// agreedLevel returns the highest feature level that every member has recently said it supports.
func (n *Node) agreedLevel() uint32 {
	level := n.cfg.FeatureLevel
	for _, s := range n.servers() {
		if string(s.ID) == n.cfg.Name {
			continue
		}
		st := n.table.status(string(s.ID), n.freshAge())
		if st == nil {
			return fsm.FeatureLevel1 // it does not answer, and may come back with any program
		}
		level = min(level, st.Level)
	}
	return level
}

// raise returns the transaction that raises the level to what all members support, or false if
// there is nothing to raise.
func (n *Node) raise() (fsm.Txn, bool) {
	level, now := n.agreedLevel(), n.fsm.FeatureLevel()
	if level <= now {
		return fsm.Txn{}, false
	}
	n.log.Info("raising the feature level", "from", now, "to", level)
	return fsm.Txn{Now: n.Now(), Ops: []fsm.Op{{Type: fsm.OpSetFeatureLevel, Level: level}}}, true
}

// raiseLevel raises the level if possible. While members change, it leaves that to its next call.
func (n *Node) raiseLevel() error {
	if !n.joinMu.TryLock() {
		return nil
	}
	defer n.joinMu.Unlock()
	t, ok := n.raise()
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(n.ctx, callTimeout)
	defer cancel()
	_, err := n.Propose(ctx, t)
	return err
}

// applyFirst applies the first command of a term of this node. If all members already support a
// higher feature level, as in a new cluster, the command raises the level too, so that nothing is
// written at a lower one.
func (n *Node) applyFirst(cluster string) raft.ApplyFuture {
	var txns [][]byte
	if n.joinMu.TryLock() {
		defer n.joinMu.Unlock()
		if t, ok := n.raise(); ok {
			txns = append(txns, fsm.EncodeTxn(&t))
		}
	}
	f := n.raft.Apply(fsm.EncodeGroup(cluster, txns), enqueueTimeout)
	_ = f.Error() // the caller reads the error; this waits until the command is applied
	return f
}
