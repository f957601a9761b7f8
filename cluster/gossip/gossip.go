// Package gossip finds other nodes, with hashicorp/memberlist behind a port that checks what
// strangers send. All that it says is a hint. Its API is not stable.
package gossip

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"quinto/cluster/wire"
	"quinto/internal/logging"
)

// Meta is what a node says about itself by gossip. It is only a hint and may be old. Who is a
// member and who leads is decided by Raft.
type Meta struct {
	Name     string // from memberlist; not part of the encoding
	ID       string
	Addr     string // cluster port
	HTTP     string
	Cluster  string // empty until known
	Expect   uint64
	Empty    bool   // has no Raft state
	Proposal uint64 // hash of the initial members with which this node would start a cluster
}

// Fields is part of wire.Message.
func (p *Meta) Fields() wire.Fields {
	return wire.Fields{1: &p.ID, 2: &p.Addr, 3: &p.HTTP, 4: &p.Cluster, 5: &p.Expect, 6: &p.Empty, 7: &p.Proposal}
}

func decodeMeta(name string, b []byte) (Meta, bool) {
	p := Meta{Name: name}
	err := wire.Decode(b, &p)
	return p, err == nil && p.ID != "" && len(name) <= wire.MaxNameBytes
}

// Gossip finds peers. Without Listen it knows none.
type Gossip struct {
	log  *slog.Logger
	name string // of this node
	id   string // of this node
	list *memberlist.Memberlist
	addr string              // address at which others can join; empty without gossip
	ring *memberlist.Keyring // nil: plaintext

	meta     atomic.Pointer[Meta] // of this node
	mu       sync.Mutex
	alive    map[string]Meta   // updated by events, because memberlist's own list must not be read while it runs
	seen     map[string]string // name → gossip address, including nodes that have gone
	conflict string            // address of another node that uses our name; empty if there is none

	joinError string // from the last attempt to contact the seeds
}

const leaveTimeout = 500 * time.Millisecond // for telling the others of a change

// Config says where and how a node gossips.
type Config struct {
	IP   *net.IPAddr
	Port int // 0: a free one
	// Label keeps the gossip of different clusters apart.
	Label string
	// Keys decrypt gossip, and the first one encrypts it. nil: plaintext.
	Keys [][]byte
	// Transport carries gossip in a simulation. nil: the network.
	Transport memberlist.Transport
}

// New returns the Gossip of the node that own describes.
func New(own Meta, log *slog.Logger) *Gossip {
	g := &Gossip{log: log, name: own.Name, id: own.ID, alive: map[string]Meta{}, seen: map[string]string{}}
	g.meta.Store(&own)
	return g
}

// Listen opens the port. It does not contact anyone yet. Call it before g is shared, or never.
// Errors are those of the system, and of keys with a wrong length.
func (g *Gossip) Listen(c Config) error {
	mc, err := g.config(&c)
	if err != nil {
		return err
	}
	if mc.Transport == nil {
		if mc.Transport, err = listenForGossip(mc); err != nil {
			return err
		}
	}
	if g.list, err = memberlist.Create(mc); err != nil {
		return errors.Join(err, mc.Transport.Shutdown())
	}
	g.addr = net.JoinHostPort(mc.BindAddr, strconv.Itoa(mc.BindPort)) // the port may have been 0
	return nil
}

// Addr returns the host:port at which other nodes can join, or "" without Listen.
func (g *Gossip) Addr() string { return g.addr }

func (g *Gossip) config(c *Config) (_ *memberlist.Config, err error) {
	host := c.IP.String()
	mc := memberlist.DefaultLANConfig()
	if c.IP.IP.IsLoopback() {
		mc = memberlist.DefaultLocalConfig()
	}
	mc.Name, mc.BindAddr, mc.BindPort = g.name, host, c.Port
	mc.AdvertiseAddr, mc.AdvertisePort = host, c.Port
	mc.Transport = c.Transport
	mc.Label = c.Label // also without keys, so that clusters that meet by accident stay apart
	if c.Keys != nil {
		if g.ring, err = memberlist.NewKeyring(c.Keys, c.Keys[0]); err != nil {
			return nil, fmt.Errorf("keys: %w", err)
		}
		mc.Keyring = g.ring
		mc.GossipVerifyIncoming, mc.GossipVerifyOutgoing = true, true // unencrypted messages are dropped unread
	}
	// Lets a node come back under its name with another address.
	mc.DeadNodeReclaimTime = 5 * time.Second
	mc.Delegate, mc.Conflict, mc.Events, mc.Alive = g, g, g, g
	mc.LogOutput = nil
	mc.Logger = logging.ForMemberlist(g.log)
	return mc, nil
}

// Peers returns the living nodes except this one.
func (g *Gossip) Peers() []Meta {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Collect(maps.Values(g.alive))
}

// Peer returns what gossip knows about name.
func (g *Gossip) Peer(name string) (Meta, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	p, ok := g.alive[name]
	return p, ok
}

// NotifyJoin is part of memberlist.EventDelegate.
func (g *Gossip) NotifyJoin(m *memberlist.Node) {
	p, ok := decodeMeta(m.Name, m.Meta)
	if !ok || m.Name == g.name {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if _, known := g.seen[m.Name]; known || len(g.seen) < maxGossipPeers {
		g.alive[m.Name], g.seen[m.Name] = p, m.Address()
	}
}

// NotifyAlive is part of memberlist.AliveDelegate. It bounds the nodes that memberlist itself keeps.
func (g *Gossip) NotifyAlive(m *memberlist.Node) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if _, known := g.seen[m.Name]; !known && m.Name != g.name && len(g.seen) >= maxGossipPeers {
		return errors.New("too many names")
	}
	if _, ok := decodeMeta(m.Name, m.Meta); !ok {
		return errGossipForm
	}
	return nil
}

// NotifyUpdate is part of memberlist.EventDelegate.
func (g *Gossip) NotifyUpdate(m *memberlist.Node) { g.NotifyJoin(m) }

// NotifyLeave is part of memberlist.EventDelegate. It removes a hint, never a member.
func (g *Gossip) NotifyLeave(m *memberlist.Node) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.alive, m.Name)
}

// maxGossipPeers limits how many names strangers can make this node remember.
const maxGossipPeers = 4 * wire.MaxMembers

// Announce changes what this node says about itself.
func (g *Gossip) Announce(change func(*Meta)) {
	next := *g.meta.Load()
	change(&next)
	if next == *g.meta.Load() {
		return
	}
	g.meta.Store(&next)
	if g.list != nil {
		if err := g.list.UpdateNode(leaveTimeout); err != nil {
			g.log.Debug("metadata not sent yet", "error", err)
		}
	}
}

// Join contacts the seeds and all nodes ever seen. It is normal that some do not answer.
func (g *Gossip) Join(seeds []string) {
	if g.list == nil {
		return
	}
	g.mu.Lock()
	addrs := slices.AppendSeq(slices.Clone(seeds), maps.Values(g.seen))
	g.mu.Unlock()
	_, err := g.list.Join(addrs)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.joinError = ""
	if err != nil {
		g.log.Debug("join", "error", err)
		g.joinError = strings.Join(strings.Fields(err.Error()), " ") // one line
	}
}

// JoinFailure returns why the last attempt to contact the seeds failed, or "".
func (g *Gossip) JoinFailure() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.joinError
}

// Leave tells the others that this node goes, and stops.
func (g *Gossip) Leave() error {
	if g.list == nil {
		return nil
	}
	if err := g.list.Leave(leaveTimeout); err != nil {
		g.log.Debug("leave", "error", err)
	}
	return g.list.Shutdown()
}

// NodeMeta is part of memberlist.Delegate.
func (g *Gossip) NodeMeta(limit int) []byte {
	b := wire.Encode(g.meta.Load())
	if len(b) > limit { // unexpected: the lengths were checked when the node was opened
		g.log.Error("the metadata is too long", "bytes", len(b), "limit", limit)
		return nil
	}
	return b
}

// NotifyMsg is part of memberlist.Delegate. Nothing is sent this way.
func (g *Gossip) NotifyMsg([]byte) {}

// GetBroadcasts is part of memberlist.Delegate. Nothing is sent this way.
func (g *Gossip) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState is part of memberlist.Delegate. Nothing is sent this way.
func (g *Gossip) LocalState(bool) []byte { return nil }

// MergeRemoteState is part of memberlist.Delegate. Nothing is sent this way.
func (g *Gossip) MergeRemoteState([]byte, bool) {}

// NotifyConflict is part of memberlist.ConflictDelegate. It is called when two living nodes use the
// same name.
func (g *Gossip) NotifyConflict(existing, other *memberlist.Node) {
	p, ok := decodeMeta(other.Name, other.Meta)
	if !ok || p.ID == g.id {
		return
	}
	if known, ok := decodeMeta(existing.Name, existing.Meta); ok && known.ID == p.ID {
		g.NotifyJoin(other) // the same node with a new address; its departure is not known yet
		return
	}
	g.log.Error("two nodes use the same name", "name", other.Name, "known", existing.Address(), "refused", other.Address())
	if existing.Name == g.name {
		g.mu.Lock()
		g.conflict = other.Address()
		g.mu.Unlock()
	}
}

// NameConflict returns the address of another node that uses our name, or "".
func (g *Gossip) NameConflict() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.conflict
}
