package membership

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/health"
	"quinto/cluster/transport"
	"quinto/fsm"
)

// Timeouts and intervals that are not settings.
const (
	LeaderWait        = 2 * time.Second        // how long reads and forwarded requests wait for a leader
	QuorumTimeout     = 3 * time.Second        // for a majority to answer before a voter is removed or demoted
	ChangeTimeout     = 30 * time.Second       // for a change of membership, including a handover before it
	formTick          = 150 * time.Millisecond // between attempts to bootstrap or join
	rejoinInterval    = 5 * time.Second        // between joins of the gossip seeds: memberlist does not heal a partition by itself
	reconcileInterval = 200 * time.Millisecond // between rounds of leaderLoop
	identityTick      = 200 * time.Millisecond // between checks whether the identity is up to date
	leaderPoll        = 10 * time.Millisecond  // between checks whether there is a new leader
	askAgain          = 150 * time.Millisecond // before a member that did not answer is asked again
)

// StaleLimit is how many heartbeat timeouts can pass without contact to the leader before a
// follower is no longer ready.
const StaleLimit = 2

// Config has the settings of a Manager. cluster.Config describes them.
type Config struct {
	Join                           []string
	Expect                         int
	PublicURL                      string
	Replica                        bool
	Alone                          bool // the node starts a cluster without asking others
	GossipKeys                     bool // the operator has given keys for gossip
	HeartbeatTimeout, PromoteAfter time.Duration
	RemoveDead                     bool
	DeadAfter, LostAfter           time.Duration
	MinVoters                      int
	FeatureLevel                   uint32
	CheckAddr                      func(addr string) error // refuses the address of a new node
	OnChange                       func(how, name string, err error)
	Logger                         *slog.Logger
}

// Node is the replicating node on which a Manager runs. Errors are those of cluster.Node.
type Node interface {
	// IsLeader reports whether it leads and can decide.
	IsLeader() bool
	// Silence returns how long ago it last heard from the leader.
	Silence() time.Duration
	// Now returns the time that it puts into log entries.
	Now() fsm.Timestamp
	// Propose replicates t, on the leader.
	Propose(ctx context.Context, t fsm.Txn) (fsm.Result, error)
	// Drain waits until all earlier proposals have ended, on the leader.
	Drain(ctx context.Context) error
	// Await waits for a change of Raft's configuration, but only until ctx ends.
	Await(ctx context.Context, f raft.Future) error
	// ElectAtOnce makes it stand for election, if it is the only member.
	ElectAtOnce()
	// TransferLeadership hands leadership to the best follower.
	TransferLeadership(reason string) error
	// TransferTo hands leadership to s.
	TransferTo(s raft.Server) error
	// ServesFiles reports whether other members can ask it for files.
	ServesFiles() bool
	// ChangeVoters calls change, unless that could leave a file on less than a majority.
	ChangeVoters(ctx context.Context, c *Change, change func() error) error
	// Go runs f in a goroutine that the node waits for when it stops.
	Go(f func())
}

// Manager makes this node a member and decides who can connect to it. On the leader it also admits,
// promotes and removes members, one at a time. It is the transport.Host of the node.
type Manager struct {
	*Cluster
	ctx     context.Context
	cfg     Config
	log     *slog.Logger
	node    Node
	client  *transport.Client
	health  *health.State
	monitor *health.Monitor

	joinMu      sync.Mutex             // held for each change; taken before Node.ChangeVoters
	refused     refusedJoin            // under joinMu
	unsettled   atomic.Bool            // a write of settings has failed, and may still be committed
	lastRemoval time.Time              // by the autopilot; only leaderLoop uses it
	waits       atomic.Pointer[string] // why this node is not a member yet; nil: it is not waiting
}

// NewManager returns the Manager of the node that has these parts. Its work ends with ctx.
func NewManager(ctx context.Context, cfg Config, c *Cluster, node Node, client *transport.Client, state *health.State, monitor *health.Monitor) *Manager {
	return &Manager{Cluster: c, ctx: ctx, cfg: cfg, log: cfg.Logger, node: node, client: client, health: state, monitor: monitor}
}

// Start begins the background work, once Raft runs. stage is that of the identity before Raft began.
func (m *Manager) Start(stage string) {
	for _, loop := range []func(){m.leaderLoop, m.gossipLoop, m.identityLoop, func() { m.join(stage) }} {
		m.node.Go(loop)
	}
}

// Leader is the node that leads, and how to reach it.
type Leader struct {
	Name, Addr string
	Self       bool
}

// CurrentLeader returns the leader that Raft knows, or false during an election.
func (m *Manager) CurrentLeader() (Leader, bool) {
	addr, id := m.Raft().LeaderWithID()
	if id == "" {
		return Leader{}, false
	}
	if string(id) == m.name {
		return Leader{Name: m.name, Self: true}, m.node.IsLeader()
	}
	return Leader{Name: string(id), Addr: m.PeerAddr(string(id), string(addr))}, true
}
