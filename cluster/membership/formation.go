package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/gossip"
	"quinto/cluster/raftlog"
	"quinto/cluster/transport"
	"quinto/cluster/wire"
	"quinto/fsm"
)

// How a node without Raft state becomes a member.
//
// Without Join and Expect, it starts a cluster of its own.
//
// With Expect N, it starts a cluster together with N−1 others. For that, it must have seen all N
// nodes empty, and all of them must announce by gossip that they would start with the same initial
// members (names, node ids and addresses). Two different sets cannot both look complete to a node
// and to all of its initial members. If old gossip should still mislead one node, it stays alone:
// until the cluster has an id, initial members accept Raft messages only from the same set. A node
// that missed the moment takes over the initial members from a peer whose initial members include
// its node id.
//
// If any peer is not empty, there is already a cluster, and the node asks to join it.

// form makes this node a member. It also returns nil when the node is closed. An error is final:
// the node must not take part.
func (m *Manager) form() error {
	if m.cfg.Alone {
		return m.Bootstrap([]InitialMember{m.InitialMember()})
	}
	tick := time.NewTicker(formTick)
	defer tick.Stop()
	defer m.waits.Store(nil)
	var w waiting
	for {
		done, err := m.tryForm()
		if done {
			return err
		}
		w.tell(m, err)
		select {
		case <-tick.C:
		case <-m.ctx.Done():
			return nil
		}
	}
}

// InitialMember describes this node as one that starts a cluster.
func (m *Manager) InitialMember() InitialMember {
	d := m.ident.Get()
	return InitialMember{Name: d.Name, ID: d.ID, Addr: m.addr}
}

// tryForm makes one attempt. If done is true, there is nothing more to try.
func (m *Manager) tryForm() (done bool, err error) {
	peers := m.gossip.Peers()
	for _, p := range peers {
		if p.Empty {
			continue
		}
		if err = m.joinThrough(p); err == nil {
			return true, nil
		}
		if errors.Is(err, ErrNameTaken) || errors.Is(err, transport.ErrForeignCluster) || errors.Is(err, raftlog.ErrDamaged) || errors.Is(err, transport.ErrRemoved) {
			return true, err
		}
	}
	if err != nil {
		return false, err
	}
	if other := m.gossip.NameConflict(); other != "" { // if there is a cluster, its leader decides about names
		return true, fmt.Errorf("cluster: %w: %q is used by the node at %s", ErrNameTaken, m.name, other)
	}
	if m.cfg.Expect <= 1 {
		return false, nil
	}
	members, agreed, err := m.initialMembers(peers)
	if err != nil || members == nil {
		return false, err
	}
	m.gossip.Announce(func(meta *gossip.Meta) { meta.Proposal = membersHash(members) })
	if !agreed {
		return false, nil
	}
	return true, m.Bootstrap(members)
}

// initialMembers returns the set of nodes that this node sees, once it is complete, and whether all
// others propose the same set.
func (m *Manager) initialMembers(peers []gossip.Meta) (set []InitialMember, agreed bool, err error) {
	// Replicas, and others that only want to join, wait until there is a cluster.
	peers = slices.DeleteFunc(peers, func(p gossip.Meta) bool { return p.Expect == 0 })
	if got := len(peers) + 1; got != m.cfg.Expect {
		return nil, false, fmt.Errorf("%d of %d expected nodes seen", got, m.cfg.Expect)
	}
	set = append(set, m.InitialMember())
	for _, p := range peers {
		if p.Expect != uint64(m.cfg.Expect) {
			return nil, false, fmt.Errorf("node %q expects %d nodes, this one %d", p.Name, p.Expect, m.cfg.Expect)
		}
		set = append(set, InitialMember{Name: p.Name, ID: p.ID, Addr: p.Addr})
	}
	slices.SortFunc(set, func(a, b InitialMember) int { return cmp.Compare(a.Name, b.Name) })
	agreed = true
	for _, p := range peers {
		agreed = agreed && p.Proposal == membersHash(set)
	}
	return set, agreed, nil
}

// Bootstrap writes the initial members to the identity, then to the log. After a crash between the
// two, the second step is repeated with the same initial members.
func (m *Manager) Bootstrap(members []InitialMember) error {
	err := m.ident.Update(func(d *IdentityData) { d.Stage, d.Bootstrap = StageBootstrap, members })
	if err != nil {
		return err
	}
	var c raft.Configuration
	for _, f := range members {
		c.Servers = append(c.Servers, raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(f.Name), Address: raft.ServerAddress(f.Addr)})
	}
	if err := m.Raft().BootstrapCluster(c).Error(); err != nil && !errors.Is(err, raft.ErrCantBootstrap) {
		return fmt.Errorf("cluster: bootstrap: %w", err)
	}
	m.log.Info("cluster bootstrapped", "nodes", len(members))
	return m.becomeMember()
}

// becomeMember notes that the node is a member. From now on, losing the log means losing votes, so
// the node refuses to start without it.
func (m *Manager) becomeMember() error {
	err := m.ident.Update(func(d *IdentityData) { d.Stage = StageMember })
	m.client.Reset()
	m.gossip.Announce(func(meta *gossip.Meta) { meta.Empty, meta.Proposal, meta.Cluster = false, 0, m.ClusterID() })
	return err
}

// joinThrough asks p for admission, or the leader that p names.
func (m *Manager) joinThrough(p gossip.Meta) error {
	name, addr := p.Name, p.Addr
	for range 2 {
		a, err := m.callJoin(name, addr)
		if err != nil {
			return err
		}
		switch {
		case slices.Contains(a.InitialMembers, m.InitialMember()):
			return m.Bootstrap(a.InitialMembers)
		case a.Cluster != "":
			return m.admitted(a)
		case a.Leader == "" || a.Leader == name:
			return fmt.Errorf("%w: node %q knows no leader", fsm.ErrNoLeader, name)
		}
		name, addr = a.Leader, a.LeaderAddr
	}
	return fsm.ErrNoLeader
}

func (m *Manager) admitted(a *JoinAnswer) error {
	err := m.ident.Update(func(d *IdentityData) {
		d.Stage, d.Cluster, d.NoVote, d.Admitted, d.InitialHash = StageAdmitted, a.Cluster, a.Term, a.Index, a.InitialHash
		d.Recovered = a.Recovered
	})
	if err == nil {
		m.log.Info("admitted", "cluster", a.Cluster)
		m.client.Reset() // peers allowed the old connections only to ask for admission
		m.gossip.Announce(func(meta *gossip.Meta) { meta.Empty, meta.Cluster = false, a.Cluster })
	}
	return err
}

func (m *Manager) callJoin(name, addr string) (*JoinAnswer, error) {
	d := m.ident.Get()
	ctx, cancel := context.WithTimeout(m.ctx, transport.CallTimeout)
	defer cancel()
	r := JoinRequest{
		Name: d.Name, ID: d.ID, Addr: m.addr, Cluster: m.ClusterID(), Level: uint64(fsm.FeatureCurrent),
		Empty: d.Stage == StageNew, Replica: m.cfg.Replica,
	}
	f, err := m.client.Call(ctx, name, addr, transport.CallJoin, wire.Encode(&r))
	if err != nil {
		return nil, err
	}
	switch f.Status {
	case transport.StatusOK, transport.StatusNotLeader:
		a := new(JoinAnswer)
		return a, wire.Decode(f.Payload, a)
	case transport.StatusNameTaken:
		return nil, fmt.Errorf("cluster: %w: %s", ErrNameTaken, f.Payload)
	case transport.StatusForeign:
		return nil, fmt.Errorf("cluster: %w: %s", transport.ErrForeignCluster, f.Payload)
	case transport.StatusRemoved:
		return nil, fmt.Errorf("cluster: %w: %s", transport.ErrRemoved, f.Payload)
	default:
		return nil, fmt.Errorf("%w: %s", transport.ErrRefused, f.Payload)
	}
}

// checkOwnEntry asks the leader to record this node's new address. It returns true when there is
// nothing to do.
func (m *Manager) checkOwnEntry() bool {
	for _, s := range m.Servers() {
		if string(s.ID) != m.name || withoutName(string(s.Address)) == m.addr {
			continue
		}
		if l, ok := m.CurrentLeader(); ok && !l.Self {
			if _, err := m.callJoin(l.Name, l.Addr); err != nil {
				m.log.Warn("the leader did not record the new address", "error", err)
			}
		}
		return false
	}
	return true
}

// CheckOrigin prevents a restored copy from running beside the original cluster with the same
// settings. Otherwise an empty node that is meant for the copy could join the original, and the
// copy would send the original's webhooks. Only the first start checks this. If the original comes
// back later, that is no reason to stop the cluster that took its place.
func (m *Manager) CheckOrigin() error {
	d := m.ident.Get()
	if d.Origin == "" {
		return nil
	}
	m.gossip.Join(m.cfg.Join)
	for _, p := range m.gossip.Peers() {
		if p.Cluster == d.Origin {
			return fmt.Errorf("cluster: %w: %s, at %s, is a member of it. To run a copy beside it, give all nodes of the copy settings of their own: "+
				"quinto.cluster_label, quinto.join, quinto.backup_to and event_listeners", ErrOriginAlive, p.Name, p.Addr)
		}
	}
	return m.ident.Update(func(d *IdentityData) { d.Origin = "" })
}
