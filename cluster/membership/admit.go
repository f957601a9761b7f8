package membership

import (
	"slices"

	"github.com/hashicorp/raft"

	"quinto/cluster/transport"
)

// Hello returns what this node says about itself when it connects to the node called to.
func (m *Manager) Hello(to string) *transport.Hello {
	own := m.ClusterID() // first: a node that is just being admitted must not look like one from before a recovery
	d := m.ident.Get()
	return &transport.Hello{Cluster: own, InitialMembers: d.initialHash(), From: d.Name, ID: d.ID, To: to, Recovered: d.Recovered}
}

// Admit decides on a connection by its hello. On the raft channel both sides must belong to the
// same cluster or, while the receiver does not know its cluster id yet, to the same initial
// members. A node that belongs to no cluster accepts no Raft messages at all: if it had lost its
// disk, it could vote a second time.
//
// A recovery removes all directories from before it, also those that the recovered node has never
// heard of. What they have removed in turn does not count for the recovered cluster.
func (m *Manager) Admit(ch transport.Channel, h *transport.Hello) byte {
	own := m.ClusterID() // first, as in Hello
	d := m.ident.Get()
	switch {
	case h.To != "" && h.To != d.Name:
		return transport.RefuseMisrouted
	case h.Cluster != "" && own != "" && (h.Cluster != own || h.Recovered > d.Recovered):
		return transport.RefuseCluster
	case m.Removed(h.ID), h.Cluster != "" && h.Recovered < d.Recovered:
		return transport.RefuseRemoved
	case ch == transport.ChannelRPC, ch == transport.ChannelFiles && m.node.ServesFiles(): // Allows is asked for each request
		return transport.Welcome
	case ch != transport.ChannelRaft:
		return transport.RefuseVersion
	case m.health.Out() && m.node.IsLeader():
		return transport.RefuseOutService
	case d.Stage == StageNew:
		return transport.RefuseNotMember
	case h.Proven && !m.MayLead(h.From):
		return transport.RefuseStranger
	case h.Cluster == own && own != "":
		return transport.Welcome
	case own != "": // the other side has no cluster id
		return transport.RefuseCluster
	case h.InitialMembers != d.initialHash():
		return transport.RefuseCluster
	default:
		return transport.Welcome
	}
}

// Allows reports whether a peer on the rpc channel belongs to this cluster. While there is no
// cluster id, having the same initial members is enough. With TLS, the peer must also be a member,
// except for the calls that tell no data and that a new leader needs. Only these are allowed during
// a rebuild: the node has kept its files and its audit log, but cannot tell who is a member now.
func (m *Manager) Allows(h *transport.Hello, call transport.Call) bool {
	known := m.knows
	if call == transport.CallStatus || call == transport.CallTerm {
		known = m.MayLead
	} else if h.Proven && m.ident.Get().Rebuilding {
		m.mux.LogRefusal("calls for data while this node is being rebuilt", h.From)
		return false
	}
	if h.Proven && !known(h.From) {
		m.mux.LogRefusal("calls from a node that is not a member", h.From)
		return false
	}
	own := m.ClusterID()
	return own == "" || h.Cluster == own || (h.InitialMembers != 0 && h.InitialMembers == m.ident.Get().initialHash())
}

// MayLead is like knows, for what a leader has to send. A node that hears no leader may have missed
// new members, and could shut out the very leader that would tell it about them. So it then trusts
// the certificate authority and Raft's own rules, except for names that it knows to be removed.
func (m *Manager) MayLead(name string) bool {
	if !m.Trusts(name) {
		m.mux.LogRefusal("it was removed, or has joined after this node's rebuild began", name)
		return false
	}
	if known := m.knows(name); known || len(m.Servers()) == 0 {
		return known || m.ident.Get().Rebuilding // it has no configuration yet
	}
	l, ok := m.CurrentLeader()
	return !m.node.IsLeader() && (!ok || l.Self || l.Name == name || m.node.Silence() > StaleLimit*m.cfg.HeartbeatTimeout) &&
		(!m.barred(name) || m.mayBeReadmitted(name))
}

// mayBeReadmitted reports whether this node may have missed that a removed name is in use again. It
// believes a member that has applied more than its own log holds. That goes for a node that is still
// filling its log too: it may already have what was written after the removal.
func (m *Manager) mayBeReadmitted(name string) bool {
	last := m.Raft().LastIndex()
	return slices.ContainsFunc(m.Servers(), func(s raft.Server) bool {
		st := m.monitor.Status(string(s.ID))
		return st != nil && !st.Abstains && st.Applied > last && slices.Contains(st.Voters, name)
	})
}
