package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/transport"
	"quinto/cluster/wire"
	"quinto/fsm"
)

// promoteLag is how many log entries a new node may be behind and still count as keeping up.
const promoteLag = 64

// JoinRequest asks for admission, or reports a new address.
type JoinRequest struct {
	Name, ID, Addr string
	Cluster        string // the cluster that the node belongs to; empty when it is new
	Level          uint64 // the highest feature level that it knows
	Empty          bool   // has no Raft state
	Replica        bool   // an empty node wants no vote
}

// Fields is part of wire.Message.
func (r *JoinRequest) Fields() wire.Fields {
	return wire.Fields{1: &r.Name, 2: &r.ID, 3: &r.Addr, 4: &r.Cluster, 5: &r.Level, 6: &r.Empty, 7: &r.Replica}
}

// JoinAnswer has one of three forms: it admits the node (Cluster), shows the initial members to one
// of them, or names the leader to ask.
type JoinAnswer struct {
	Cluster            string
	Leader, LeaderAddr string
	InitialMembers     []InitialMember
	// Term is the term of the leader that admits the node. The new node does not vote in this term
	// or an earlier one.
	Term uint64
	// Index is that of a committed entry which is not before the admission.
	Index uint64
	// InitialHash identifies the initial members: see IdentityData.
	InitialHash uint64
	// Recovered is that of IdentityData.
	Recovered uint64
}

// Fields is part of wire.Message.
func (a *JoinAnswer) Fields() wire.Fields {
	return wire.Fields{
		1: &a.Cluster, 2: &a.Leader, 3: &a.LeaderAddr, 4: wire.List(&a.InitialMembers, wire.MaxMembers, (*InitialMember).fields),
		5: &a.Term, 6: &a.Index, 7: &a.InitialHash, 8: &a.Recovered,
	}
}

// ServeJoin answers a JoinRequest. Only the leader admits nodes.
func (m *Manager) ServeJoin(ctx context.Context, payload []byte) (transport.Status, []byte) {
	r := new(JoinRequest)
	err := wire.Decode(payload, r)
	if err == nil {
		err = errors.Join(checkCaller(ctx, r.Name), m.checkJoin(r))
	}
	if err != nil {
		return joinStatus(err)
	}
	d := m.ident.Get()
	if r.Empty && slices.ContainsFunc(d.Bootstrap, func(f InitialMember) bool { return f.Name == r.Name && f.ID == r.ID }) {
		return transport.StatusOK, wire.Encode(&JoinAnswer{InitialMembers: d.Bootstrap})
	}
	if !m.node.IsLeader() {
		l, _ := m.CurrentLeader()
		return transport.StatusNotLeader, wire.Encode(&JoinAnswer{Leader: l.Name, LeaderAddr: l.Addr})
	}
	m.joinMu.Lock()
	defer m.joinMu.Unlock()
	if err = m.checkJoin(r); err == nil { // it may have waited for its own removal
		err = m.admitNode(ctx, r)
	}
	if err != nil {
		m.logRefusedJoin(r.Name, err)
		return joinStatus(err)
	}
	return transport.StatusOK, wire.Encode(&JoinAnswer{Cluster: m.ClusterID(), Term: m.Raft().CurrentTerm(), Index: m.Raft().CommitIndex(),
		InitialHash: d.initialHash(), Recovered: d.Recovered})
}

// checkCaller refuses a call that is made in the name of another node than the one in the
// certificate.
func checkCaller(ctx context.Context, name string) error {
	if h := transport.Caller(ctx); h.Proven && h.From != name {
		return fmt.Errorf("%w: %q speaks for %q", transport.ErrRefused, h.From, name)
	}
	return nil
}

func joinStatus(err error) (transport.Status, []byte) {
	// The status says what kind of error it is, so the text leaves that out.
	text := func(kind error) []byte { return []byte(strings.TrimPrefix(err.Error(), kind.Error()+": ")) }
	switch {
	case errors.Is(err, ErrNameTaken):
		return transport.StatusNameTaken, text(ErrNameTaken)
	case errors.Is(err, transport.ErrForeignCluster):
		return transport.StatusForeign, text(transport.ErrForeignCluster)
	case errors.Is(err, transport.ErrRemoved):
		return transport.StatusRemoved, text(transport.ErrRemoved)
	default:
		return transport.StatusRefused, text(transport.ErrRefused)
	}
}

// refusedJoin is the last refusal that was logged. A node that waits for admission asks again and
// again.
type refusedJoin struct {
	text string
	next time.Time
}

// logRefusedJoin logs a refusal. It repeats the same one only after a while. The caller holds
// joinMu.
func (m *Manager) logRefusedJoin(name string, err error) {
	text := name + err.Error()
	if now := time.Now(); text != m.refused.text || now.After(m.refused.next) {
		m.refused = refusedJoin{text, now.Add(waitAgain)}
		m.log.Warn("join refused", "node", name, "error", err)
	}
}

// checkJoin refuses requests that no leader would accept.
func (m *Manager) checkJoin(r *JoinRequest) error {
	if !ValidName(r.Name) || r.ID == "" || len(r.ID) > wire.MaxNameBytes {
		return fmt.Errorf("%w: bad name or id of a joining node", fsm.ErrCorrupt)
	}
	if err := m.cfg.CheckAddr(r.Addr); err != nil {
		return err
	}
	if m.Removed(r.ID) {
		return fmt.Errorf("%w: empty the folder and join under a new name", transport.ErrRemoved)
	}
	if own := m.ClusterID(); r.Cluster != "" && own != "" && r.Cluster != own {
		return fmt.Errorf("%w: it belongs to cluster %s, this is cluster %s", transport.ErrForeignCluster, r.Cluster, own)
	}
	return nil
}

// admitNode adds a node without a vote, or corrects the address of a known node. Before the node is
// added, its id is replicated together with its name. Every later leader then refuses an empty
// folder under a known name, because a voter that has forgotten its vote could vote twice. The
// exception is a name whose old folder is lost and was removed from the cluster.
func (m *Manager) admitNode(ctx context.Context, r *JoinRequest) error {
	v, err := m.fsm.View()
	if err != nil {
		return err
	}
	known, err := v.Setting(nodeSetting + r.Name)
	// The first leader of a new cluster writes the feature level a moment after it begins to lead.
	level := max(v.FeatureLevel(), fsm.FeatureLevel1)
	v.Close()
	if err != nil {
		return err
	}
	if r.Level < uint64(level) {
		return fmt.Errorf("%w: it supports feature level %d, but the cluster is at %d", transport.ErrRefused, r.Level, level)
	}
	if r.Empty && string(known) != r.ID {
		free, err := m.replaceLost(ctx, r)
		if err != nil {
			return err
		}
		if free {
			known = nil
		}
	}
	switch {
	case known != nil && string(known) != r.ID:
		return fmt.Errorf("%w: %q was removed; `quinto cluster forget %s` frees the name", ErrNameTaken, r.Name, r.Name)
	case known == nil && m.IsMember(r.Name):
		return fmt.Errorf("%w: the id behind %q is not known yet, try again", transport.ErrRefused, r.Name)
	case known == nil && !r.Empty:
		return fmt.Errorf("%w: %q already has data of its own", transport.ErrForeignCluster, r.Name)
	case len(m.Servers()) >= wire.MaxMembers && !m.IsMember(r.Name):
		return fmt.Errorf("%w: the cluster has %d members", transport.ErrRefused, wire.MaxMembers)
	}
	if known == nil {
		ops := []fsm.Op{setting(nodeSetting+r.Name, r.ID), setting(lostSetting+r.Name, "")}
		if r.Replica { // before it is a member, so that no leader can promote it
			ops = append(ops, setting(noVoteSetting+r.Name, "1"))
		}
		if err := m.setSettings(ctx, ops...); err != nil {
			return err
		}
	}
	return m.addServer(r)
}

// addServer returns nil once a configuration with the node is committed. If the current
// configuration already has the node, it may never be committed, because the leader that wrote it
// was cut off or could not store it. So it is written again. That is rare: only a node that got no
// answer asks twice.
func (m *Manager) addServer(r *JoinRequest) error {
	id, addr := raft.ServerID(r.Name), m.entryAddr(r.Name, r.Addr)
	for _, s := range m.Servers() {
		if s.ID == id && s.Suffrage == raft.Voter {
			return m.Raft().AddVoter(id, addr, 0, transport.CallTimeout).Error()
		}
	}
	m.log.Info("admitting", "node", r.Name, "address", r.Addr)
	return m.changed("add", id, m.Raft().AddNonvoter(id, addr, 0, transport.CallTimeout).Error())
}
