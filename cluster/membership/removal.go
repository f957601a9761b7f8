package membership

import (
	"context"
	"fmt"
	"slices"

	"quinto/cluster/transport"
	"quinto/fsm"
)

// checkRemoved takes this node out of service once its own state says that it was removed.
func (m *Manager) checkRemoved() {
	if m.Removed(m.ident.Get().ID) {
		m.leaveCluster("its own state says so")
	}
}

// ToldRemoved is called when a peer refuses this node because it was removed.
func (m *Manager) ToldRemoved(peer string) {
	if m.ClusterID() != "" {
		m.leaveCluster(fmt.Sprintf("%q says so", peer))
	}
}

func (m *Manager) leaveCluster(why string) {
	err := fmt.Errorf("%w: %s; to use this machine again, empty the folder and join under a new name", transport.ErrRemoved, why)
	if !m.health.Halt(err) {
		return
	}
	// The state that says so may not be flushed yet, and the log may not be kept.
	if err := m.ident.Update(func(d *IdentityData) { d.Removed = true }); err != nil {
		m.log.Error("cannot note the removal", "error", err)
	}
}

// settle finishes the removals that earlier commands have begun. Such a node may still answer, but its
// folder is refused forever, so no change may count on it. The caller holds joinMu.
func (m *Manager) settle(ctx context.Context) error {
	// Not always: the writes of clients may be waiting for the very voter that is to be removed.
	if m.unsettled.Swap(false) {
		if err := m.node.Drain(ctx); err != nil {
			m.unsettled.Store(true)
			return err
		}
	}
	if m.Removed(m.ident.Get().ID) {
		return fsm.ErrNotLeader
	}
	return m.endRemovals(ctx)
}

// endRemovals finishes removals that were recorded but not completed: it removes the nodes from
// Raft's configuration. The caller holds joinMu.
func (m *Manager) endRemovals(ctx context.Context) error {
	for _, s := range m.Servers() {
		if id, _ := m.KnownID(string(s.ID)); string(s.ID) != m.name && m.Removed(id) {
			if err := m.dropServer(ctx, s.ID); err != nil {
				return err
			}
		}
	}
	return nil
}

// keyAdvice says what a removal does not take away. With the gossip key, a node can keep new ones
// out.
func (m *Manager) keyAdvice() string {
	if !m.cfg.GossipKeys {
		return ""
	}
	return "; it still has the gossip key: replace that unless you trust its machine"
}

// RemoveOthers records the directories of all other nodes as removed, after a recovery, and returns
// their names. This node must lead. Errors are those of a proposal.
func (m *Manager) RemoveOthers(ctx context.Context) ([]string, error) {
	v, err := m.fsm.View()
	if err != nil {
		return nil, err
	}
	ids := map[string]string{}
	for _, f := range m.ident.Get().Bootstrap {
		ids[f.Name] = f.ID
	}
	err = v.Settings(nodeSetting, func(name string, id []byte) bool {
		ids[name[len(nodeSetting):]] = string(id)
		return true
	})
	v.Close()
	if err != nil {
		return nil, err
	}
	delete(ids, m.name)
	var gone []string
	var ops []fsm.Op
	for name, id := range ids {
		if m.Removed(id) { // removed earlier; the name may have been forgotten
			continue
		}
		gone = append(gone, name)
		ops = append(ops, setting(removedSetting+id, name), setting(nodeSetting+name, id), setting(lostSetting+name, id))
	}
	slices.Sort(gone)
	for some := range slices.Chunk(ops, recoverOps) {
		if err := m.setSettings(ctx, some...); err != nil {
			return nil, err
		}
	}
	return gone, nil
}

// recoverOps limits the operations in one transaction of RemoveOthers.
const recoverOps = 1000
