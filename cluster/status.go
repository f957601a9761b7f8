package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/health"
	"quinto/cluster/membership"
	"quinto/cluster/transport"
	"quinto/cluster/wire"
	"quinto/fsm"
)

func (n *Node) status() *health.Status {
	received, unpacking := n.store.Receiving()
	s := &health.Status{
		Name: n.cfg.Name, ID: n.ident.Get().ID, HTTP: n.cfg.HTTPAddr, Addr: n.addr,
		Term: n.raft.CurrentTerm(), Revision: n.fsm.Revision(), Applied: n.fsm.Applied(), Ready: n.Ready() == nil && !n.stopping.Load(),
		Clock: uint64(max(n.Now(), 0)), LastIndex: n.raft.LastIndex(), Received: received, Unpacking: unpacking,
		Writable: n.WriteError() == nil, Gossip: n.gossip.Addr(), Alarms: n.alarms(), FileReserve: uint64(max(0, n.cfg.FileReserveBytes)),
		Archived: n.archived.Load(), Archives: n.archives.Load(), Level: n.cfg.FeatureLevel,
		Program: n.cfg.Program, Disk: n.watchdog.Disk(), URL: n.cfg.PublicURL, Started: uint64(max(n.started.UnixMilli(), 0)),
		Arriving: n.mux.Arriving(), Zone: n.cfg.Zone, Priority: n.cfg.priority(), Staleness: n.knownStaleness(),
		Abstains: n.abstains(), RemovalsKept: n.removalsKept.Load(),
	}
	s.SnapshotRead, s.Snapshot = n.snapshotProgress()
	for _, m := range n.members.Servers() { // after Applied, so that they are not older
		if m.Suffrage == raft.Voter {
			s.Voters = append(s.Voters, string(m.ID))
		}
	}
	if ends := n.cfg.Expires(); !ends.IsZero() {
		s.Expires = uint64(max(ends.UnixMilli(), 1))
	}
	if t := n.lead.now.Load(); t != nil {
		s.Elected = uint64(t.since)
	}
	return s
}

func (n *Node) serveStatus(context.Context, []byte) (transport.Status, []byte) {
	return transport.StatusOK, wire.Encode(n.status())
}

// OutOfRotation returns why a load balancer should send no requests to this node, or nil. There are
// two reasons: this node cannot serve and another one can, or this node has heard no other voter for
// longer than an election takes. Two voters that hear each other but have no majority both stay in
// use. A node that waits to join a cluster has heard nobody.
func (n *Node) OutOfRotation() error {
	why := n.Ready()
	if why == nil || n.caughtUp.Load() && n.silence() < n.twoElections() && !n.tooStale() && n.getsEntries() {
		return nil
	}
	servers := n.members.Servers()
	if len(servers) == 1 && string(servers[0].ID) == n.cfg.Name && !n.abstains() {
		return nil
	}
	if n.IsReplica() && !n.monitor.HeardMajority() { // which may well serve without it
		return why
	}
	if n.cannotCallLeader() { // who can serve, for all that this node knows
		return fmt.Errorf("cluster: cannot call the leader, although it hears it: %w", why)
	}
	heard := false
	for _, s := range servers {
		st := n.monitor.Status(string(s.ID))
		if string(s.ID) == n.cfg.Name || st == nil {
			continue
		}
		if heard = heard || s.Suffrage == raft.Voter; st.Ready {
			return why
		}
	}
	if !heard {
		return fmt.Errorf("cluster: no other node answers: %w", why)
	}
	return nil
}

// cannotCallLeader reports whether the leader's messages arrive, but no answers to this node's calls.
func (n *Node) cannotCallLeader() bool {
	l, ok := n.members.CurrentLeader()
	return ok && !l.Self && n.leaderStatus() == nil
}

// Ready returns nil when this node can serve linearizable reads now. Otherwise it says why not.
func (n *Node) Ready() error {
	switch {
	case n.ctx.Err() != nil:
		return fsm.ErrClosed
	case n.health.Err() != nil:
		return n.health.Err()
	case n.fsm.HaltError() != nil:
		return n.fsm.HaltError()
	case !n.caughtUp.Load():
		return errors.New("cluster: has not caught up since its start")
	case n.awaitsVote() || n.abstains():
		// Otherwise an operator who replaces machines one by one, and waits for this, could lose
		// the majority.
		return errors.New("cluster: has no vote yet")
	case n.IsLeader():
		return nil
	}
	if l, ok := n.members.CurrentLeader(); !ok || l.Self {
		return fsm.ErrNoLeader
	}
	if behind := n.behind(); behind > readyLag {
		return fmt.Errorf("cluster: catching up, %d entries of the log behind the leader", behind)
	}
	if s := n.silence(); s > membership.StaleLimit*n.cfg.HeartbeatTimeout {
		return fmt.Errorf("%w: no contact for %s", fsm.ErrNoLeader, s)
	}
	if n.tooStale() {
		return fmt.Errorf("cluster: catching up, its data is %s old", n.Staleness().Round(time.Second))
	}
	if !n.getsEntries() {
		return errors.New("cluster: the leader does not send it entries yet")
	}
	return nil
}

func (n *Node) twoElections() time.Duration {
	return 2 * (n.cfg.HeartbeatTimeout + n.cfg.ElectionTimeout)
}

func (n *Node) tooStale() bool { return n.Staleness() > max(readyStaleness, n.twoElections()) }

// getsEntries reports whether a new entry would reach this node at once. After failures, Raft pauses its
// replication for up to 10 s, but not its heartbeats. A node that lacks nothing would not notice.
func (n *Node) getsEntries() bool {
	at := n.replicated.at.Load()
	return n.IsLeader() || at != nil && time.Since(*at) <= max(readyStaleness, n.twoElections())+2*n.cfg.CommitTimeout
}

// isReplica reports whether a member has no vote, and is not going to get one.
func (n *Node) isReplica(s raft.Server) bool {
	return s.Suffrage != raft.Voter && n.members.Demoted(string(s.ID))
}

// awaitsVote reports whether this node is a member without a vote that will be promoted.
func (n *Node) awaitsVote() bool {
	return slices.ContainsFunc(n.members.Servers(), func(s raft.Server) bool {
		return string(s.ID) == n.cfg.Name && s.Suffrage != raft.Voter && !n.members.Demoted(n.cfg.Name)
	})
}

// readyLag is how many log entries a node may lack of those that the leader had applied a moment
// ago, and still be ready.
const readyLag = 1024

// Members returns the members as Raft knows them. It asks each of them for its status and waits for
// at most a second. A member that does not answer has revision 0 and is not ready.
func (n *Node) Members(ctx context.Context) ([]fsm.Member, error) {
	servers := n.members.Servers()
	if len(servers) == 0 {
		servers = []raft.Server{{ID: raft.ServerID(n.cfg.Name), Address: raft.ServerAddress(n.addr), Suffrage: raft.Nonvoter}}
	}
	_, leaderID := n.raft.LeaderWithID()
	out := make([]fsm.Member, len(servers))
	alarms, silent := make([][]health.Alarm, len(servers)), make([]bool, len(servers))
	var wg sync.WaitGroup
	for i, s := range servers {
		wg.Go(func() {
			st := n.member(ctx, s, leaderID, &out[i])
			if silent[i] = st == nil; st != nil {
				alarms[i] = st.Alarms
			}
		})
	}
	wg.Wait()
	for i := range out {
		for _, a := range slices.Concat(alarms...) {
			if a.Node == out[i].Name && !slices.Contains(out[i].Alarms, a.Text) {
				out[i].Alarms = append(out[i].Alarms, a.Text)
			}
		}
		if silent[i] && len(out[i].Alarms) == 0 { // the leader knows since when
			out[i].Alarms = []string{"does not answer"}
		}
	}
	var top fsm.Revision
	for _, m := range out {
		top = max(top, m.Revision)
		if m.Role == roleLeader && m.Revision > 0 {
			top = m.Revision
			break
		}
	}
	for i := range out {
		if out[i].Revision < top {
			out[i].Lag = uint64(top - out[i].Revision)
		}
	}
	return out, ctx.Err()
}

const (
	roleLeader   = "leader"
	roleFollower = "follower"
)

// member fills in m and returns the status of the node, or nil if it does not answer.
func (n *Node) member(ctx context.Context, s raft.Server, leaderID raft.ServerID, m *fsm.Member) *health.Status {
	name := string(s.ID)
	*m = fsm.Member{Name: name, Role: roleFollower, Suffrage: membership.Suffrage(s), Cluster: transport.ShownAddr(n.members.PeerAddr(name, string(s.Address)))}
	if s.ID == leaderID {
		m.Role = roleLeader
	}
	if p, ok := n.gossip.Peer(name); ok {
		m.HTTP = p.HTTP
	}
	if last := n.monitor.LastStatus(name); last != nil {
		m.Zone = last.Zone
	}
	m.Replica = n.isReplica(s)
	m.ID, _ = n.members.KnownID(name) // a status is also needed when the state cannot be read
	st, err := n.monitor.Ask(ctx, name, m.Cluster)
	if err != nil {
		n.log.Debug("no status", "node", name, "error", err)
		return nil
	}
	m.HTTP, m.Revision, m.Ready = st.HTTP, st.Revision, st.Ready
	m.Zone, m.Staleness, m.SnapshotBytes, m.SnapshotReceived = st.Zone, st.Staleness, st.Snapshot, st.SnapshotRead
	m.FeatureLevel, m.Version = st.Level, st.Program
	m.FreeBytes, m.DiskBytes, m.DataBytes = st.Disk.Free, st.Disk.Size, st.Disk.Data
	m.Gossip, m.Started = st.Gossip, fsm.Timestamp(st.Started)
	m.CertificateEnds, m.LeaderSince = fsm.Timestamp(st.Expires), fsm.Timestamp(st.Elected)
	return st
}

// PublicURLs returns the Config.PublicURL of each member that has one: see membership.Manager.URLs.
func (n *Node) PublicURLs() (all []string, complete bool) { return n.members.URLs(n.caughtUp.Load()) }

// Role returns the role of this node ("leader", "follower", or "nonvoter" while it has no
// vote), and how many revisions it is behind what the leader had a moment ago. It does not ask
// other nodes.
func (n *Node) Role() (role string, lag uint64) {
	if n.IsLeader() {
		return roleLeader, 0
	}
	role = membership.Nonvoter
	for _, s := range n.members.Servers() {
		if string(s.ID) == n.cfg.Name && s.Suffrage == raft.Voter {
			role = roleFollower
		}
	}
	if st := n.leaderStatus(); st != nil {
		lag = uint64(max(st.Revision, n.fsm.Revision()) - n.fsm.Revision())
	}
	return role, lag
}

// Leader returns the leader that this node knows, without asking it. Revision, Lag and Ready are
// set only if this node is the leader.
func (n *Node) Leader() (fsm.Member, bool) {
	addr, id := n.raft.LeaderWithID()
	if id == "" {
		return fsm.Member{}, false
	}
	m := fsm.Member{Name: string(id), Role: roleLeader, Suffrage: membership.Voter}
	if m.Name == n.cfg.Name && n.health.Out() {
		return fsm.Member{}, false // Raft does not notice when a disk hangs
	}
	if m.Name == n.cfg.Name {
		m.HTTP, m.Cluster, m.Revision, m.Ready = n.cfg.HTTPAddr, n.ClusterAddr(), n.fsm.Revision(), n.Ready() == nil
		return m, true
	}
	m.Cluster = n.members.PeerAddr(m.Name, string(addr))
	if p, ok := n.gossip.Peer(m.Name); ok {
		m.HTTP = p.HTTP
	}
	return m, true
}
