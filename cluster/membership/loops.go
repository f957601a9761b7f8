package membership

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/gossip"
	"quinto/cluster/transport"
	"quinto/fsm"
	"quinto/internal/wait"
)

// join makes a new node a member, and afterwards keeps its address up to date.
func (m *Manager) join(stage string) {
	started := time.Now()
	var err error
	switch stage {
	case StageNew:
		err = m.form()
	case StageBootstrap:
		err = m.Bootstrap(m.ident.Get().Bootstrap)
	}
	if err != nil {
		m.log.Error("cannot take part", "error", err)
		m.health.Fail(err)
		return
	}
	m.node.ElectAtOnce()
	for warned := false; m.ctx.Err() == nil; {
		if !warned && m.cfg.Alone && len(m.Servers()) > 1 {
			warned = true
			m.log.Warn("with an empty folder, this node would found a second cluster: give it --join with the other members")
		}
		m.askOldMembers(started)
		if m.checkOwnEntry() {
			wait.Sleep(m.ctx, rejoinInterval)
		} else {
			wait.Sleep(m.ctx, formTick)
		}
	}
}

// gossipLoop contacts the seeds again and again, because memberlist forgets dead nodes and does not
// heal a partition by itself.
func (m *Manager) gossipLoop() {
	tick := time.NewTicker(rejoinInterval)
	defer tick.Stop()
	quick := time.NewTicker(formTick)
	defer quick.Stop()
	foreign := ""
	for {
		foreign = m.logForeignNodes(foreign)
		if len(m.gossip.Peers())+1 < max(m.cfg.Expect, min(len(m.cfg.Join)+1, 2)) || m.gossipLacks() {
			m.gossip.Join(append(m.monitor.GossipAddrs(), m.cfg.Join...))
		}
		next := tick.C
		if m.ident.Get().Stage == StageNew {
			next = quick.C // still looking for the others
		}
		select {
		case <-next:
		case <-m.ctx.Done():
			return
		}
	}
}

// gossipLacks reports whether there is a member that gossip does not hear. Its gossip address may
// still be known, because members also give it on the cluster port.
func (m *Manager) gossipLacks() bool {
	for _, s := range m.Servers() {
		if _, ok := m.gossip.Peer(string(s.ID)); !ok && string(s.ID) != m.name {
			return true
		}
	}
	return false
}

// NoteCluster writes the cluster id to the identity and announces it by gossip.
func (m *Manager) NoteCluster(id string) {
	if m.ident.Get().Cluster != id {
		if err := m.ident.Update(func(d *IdentityData) { d.Cluster = id }); err != nil {
			m.log.Error("cannot note the cluster id", "error", err)
			return
		}
	}
	m.gossip.Announce(func(meta *gossip.Meta) { meta.Cluster, meta.Empty = id, false })
}

// identityLoop updates the identity: when the cluster id arrives through the log, and when an
// admitted node has received a log that it must not lose.
func (m *Manager) identityLoop() {
	for range wait.Ticks(m.ctx, identityTick) {
		d := m.ident.Get()
		id := m.fsm.ClusterID()
		if id != "" && d.Cluster == "" {
			m.NoteCluster(id)
		}
		if d.Stage == StageAdmitted && m.Raft().LastIndex() > 0 {
			if err := m.becomeMember(); err != nil {
				m.log.Error("cannot note the membership", "error", err)
			}
		}
		if d.Stage == StageMember && d.Cluster != "" {
			return
		}
	}
}

// leaderLoop does the regular work that only a leader may do: it records the ids and URLs of the
// nodes, raises the feature level, corrects its own address, gives votes to new nodes and removes
// dead ones.
func (m *Manager) leaderLoop() {
	kept := map[string]time.Time{} // non-voter → time since which it has kept up
	for range wait.Ticks(m.ctx, reconcileInterval) {
		m.checkRemoved()
		if !m.node.IsLeader() {
			clear(kept)
			continue
		}
		if err := m.reconcile(); err != nil {
			m.log.Debug("cannot reconcile the members", "error", err)
			continue
		}
		if err := m.RaiseLevel(); err != nil {
			m.log.Debug("feature level", "error", err)
		}
		if err := m.recordURLs(); err != nil {
			m.log.Debug("cannot record the public URLs", "error", err)
		}
		m.promote(kept)
		m.autopilot()
	}
}

// reconcile proposes the settings that a leader needs in the state and that are missing there.
func (m *Manager) reconcile() error {
	v, err := m.fsm.View()
	if err != nil {
		return err
	}
	defer v.Close()
	ctx, cancel := context.WithTimeout(m.ctx, transport.CallTimeout)
	defer cancel()
	if m.joinMu.TryLock() { // otherwise the next round does it
		err = m.endRemovals(ctx)
		m.joinMu.Unlock()
	}
	if err != nil {
		return err
	}
	var ops []fsm.Op
	d := m.ident.Get()
	for _, f := range append([]InitialMember{{Name: d.Name, ID: d.ID}}, d.Bootstrap...) {
		have, err := v.Setting(nodeSetting + f.Name)
		if err != nil {
			return err
		}
		if have == nil && m.IsMember(f.Name) {
			ops = append(ops, fsm.Op{Type: fsm.OpSetSetting, Name: nodeSetting + f.Name, Value: []byte(f.ID)})
		}
	}
	if err := m.checkOwnAddress(); err != nil || len(ops) == 0 {
		return err
	}
	_, err = m.node.Propose(ctx, fsm.Txn{Now: m.node.Now(), Ops: ops})
	return err
}

// checkOwnAddress corrects the configuration when the leader itself has a new address.
func (m *Manager) checkOwnAddress() error {
	for _, s := range m.Servers() {
		if string(s.ID) == m.name && withoutName(string(s.Address)) != m.addr && s.Suffrage == raft.Voter {
			return m.Raft().AddVoter(s.ID, m.entryAddr(m.name, m.addr), 0, transport.CallTimeout).Error()
		}
	}
	return nil
}
