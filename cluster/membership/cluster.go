package membership

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"quinto/cluster/gossip"
	"quinto/cluster/transport"
	"quinto/fsm"
)

// Cluster is what this node knows of the members: Raft's configuration, the replicated settings
// about them, and their addresses. It only reads, and can be used from any goroutine.
type Cluster struct {
	name, addr string // of this node
	ident      *Identity
	fsm        *fsm.FSM
	logged     *loggedRemovals
	mux        *transport.Mux
	gossip     *gossip.Gossip
	raft       atomic.Pointer[raft.Raft] // Raft's own goroutines ask for addresses before it is set
}

// NewCluster returns the Cluster of the node that has these parts.
func NewCluster(ident *Identity, f *fsm.FSM, log Log, mux *transport.Mux, g *gossip.Gossip) *Cluster {
	logged := &loggedRemovals{log: log, ids: map[string]bool{}}
	return &Cluster{name: ident.Get().Name, addr: mux.Addr(), ident: ident, fsm: f, logged: logged, mux: mux, gossip: g}
}

// SetRaft gives c the node's Raft. Call it before Servers, and before all that lists members.
func (c *Cluster) SetRaft(r *raft.Raft) { c.raft.Store(r) }

// Raft returns the node's Raft, or nil before SetRaft.
func (c *Cluster) Raft() *raft.Raft { return c.raft.Load() }

// ClusterID returns the id of the cluster, or "" while it is not known.
func (c *Cluster) ClusterID() string {
	if id := c.fsm.ClusterID(); id != "" {
		return id
	}
	return c.ident.Get().Cluster
}

// Servers returns Raft's newest configuration, committed or not. The caller must not change it.
func (c *Cluster) Servers() []raft.Server { return c.Raft().GetConfiguration().Configuration().Servers }

// IsMember reports whether Servers has name.
func (c *Cluster) IsMember(name string) bool {
	return slices.ContainsFunc(c.Servers(), func(s raft.Server) bool { return string(s.ID) == name })
}

// Voters counts the members that have a vote.
func (c *Cluster) Voters() int {
	count := 0
	for _, s := range c.Servers() {
		if s.Suffrage == raft.Voter {
			count++
		}
	}
	return count
}

// Find returns the member called name, or ErrNoMember.
func (c *Cluster) Find(name string) (raft.Server, error) {
	servers := c.Servers()
	i := slices.IndexFunc(servers, func(s raft.Server) bool { return string(s.ID) == name })
	if i < 0 {
		return raft.Server{}, fmt.Errorf("%w: %q; the members are %s", ErrNoMember, name, Names(servers))
	}
	return servers[i], nil
}

// Names lists the names of servers, for a message.
func Names(servers []raft.Server) string {
	names := make([]string, len(servers))
	for i, s := range servers {
		names[i] = string(s.ID)
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

// The words for a member with a vote and without.
const (
	Voter    = "voter"
	Nonvoter = "nonvoter"
)

// Suffrage returns Voter or Nonvoter.
func Suffrage(s raft.Server) string {
	if s.Suffrage == raft.Voter {
		return Voter
	}
	return Nonvoter
}

// ServerAddr is part of raft.ServerAddressProvider.
func (c *Cluster) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	addr := ""
	if r := c.Raft(); r != nil && string(id) != c.name {
		for _, s := range r.GetConfiguration().Configuration().Servers {
			if s.ID == id {
				addr = string(s.Address)
			}
		}
	}
	if addr = c.PeerAddr(string(id), addr); addr == "" {
		return "", fmt.Errorf("cluster: no address of %q", id)
	}
	return transport.RaftAddress(string(id), addr), nil
}

// PeerAddr returns the cluster address of the node called name: the one in gossip, or else fallback,
// without the name that may stand before an "@". With certificates, gossip only counts for a while
// after fallback has failed, because a removed node can still forge it.
func (c *Cluster) PeerAddr(name, fallback string) string {
	if name == c.name {
		return c.addr
	}
	addr := withoutName(fallback)
	if p, ok := c.gossip.Peer(name); ok && (!c.mux.Secure() || addr == "" || c.mux.HasFailed(name, addr)) {
		return p.Addr
	}
	return addr
}

// entryAddr returns what Raft's configuration should have as the address of a member. Raft refuses an
// address twice, so the name stands before it if another member is still listed there.
func (c *Cluster) entryAddr(name, addr string) raft.ServerAddress {
	if slices.ContainsFunc(c.Servers(), func(s raft.Server) bool { return string(s.Address) == addr && string(s.ID) != name }) {
		return transport.RaftAddress(name, addr)
	}
	return raft.ServerAddress(addr)
}

// withoutName returns an address without the name that may stand before an "@".
func withoutName(addr string) string { return addr[strings.IndexByte(addr, '@')+1:] }

// knows reports whether the node called name, as proved by a certificate, belongs to the cluster,
// as far as this node can tell. A new node without members has nothing to give away yet.
func (c *Cluster) knows(name string) bool {
	servers := c.Servers()
	if len(servers) == 0 {
		initial := c.ident.Get().Bootstrap
		return len(initial) == 0 || slices.ContainsFunc(initial, func(f InitialMember) bool { return f.Name == name })
	}
	return slices.ContainsFunc(servers, func(s raft.Server) bool { return string(s.ID) == name })
}
