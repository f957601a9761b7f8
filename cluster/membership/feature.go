package membership

import (
	"context"

	"quinto/cluster/transport"
	"quinto/fsm"
)

// As soon as all members, including those without a vote, support a higher feature level, the
// leader raises the replicated level (docs/adr/0011). It holds joinMu while it does so. Otherwise a
// node that supports less could be admitted between the check and the log entry.

// agreedLevel returns the highest feature level that every member has recently said it supports.
func (m *Manager) agreedLevel() uint32 {
	level := m.cfg.FeatureLevel
	for _, s := range m.Servers() {
		if string(s.ID) == m.name {
			continue
		}
		st := m.monitor.Status(string(s.ID))
		if st == nil {
			return fsm.FeatureLevel1 // it does not answer, and may come back with any program
		}
		level = min(level, st.Level)
	}
	return level
}

// raise returns the transaction that raises the level to what all members support, or false if
// there is nothing to raise.
func (m *Manager) raise() (fsm.Txn, bool) {
	level, now := m.agreedLevel(), m.fsm.FeatureLevel()
	if level <= now {
		return fsm.Txn{}, false
	}
	m.log.Info("raising the feature level", "from", now, "to", level)
	return fsm.Txn{Now: m.node.Now(), Ops: []fsm.Op{{Type: fsm.OpSetFeatureLevel, Level: level}}}, true
}

// RaiseLevel raises the level if possible. While members change, it leaves that to its next call.
func (m *Manager) RaiseLevel() error {
	if !m.joinMu.TryLock() {
		return nil
	}
	defer m.joinMu.Unlock()
	t, ok := m.raise()
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(m.ctx, transport.CallTimeout)
	defer cancel()
	_, err := m.node.Propose(ctx, t)
	return err
}

// WithRaise calls apply for the first command of a term. If all members already support a higher
// feature level, as in a new cluster, txns has the encoded transaction that raises it. apply must
// wait until the command is applied.
func (m *Manager) WithRaise(apply func(txns [][]byte)) {
	var txns [][]byte
	if m.joinMu.TryLock() {
		defer m.joinMu.Unlock()
		if t, ok := m.raise(); ok {
			txns = append(txns, fsm.EncodeTxn(&t))
		}
	}
	apply(txns)
}
