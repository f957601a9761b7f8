package cluster

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/raft"

	"quinto/cluster/certs"
	"quinto/cluster/health"
	"quinto/cluster/membership"
	"quinto/cluster/transport"
	"quinto/cluster/wire"
	"quinto/fsm"
	"quinto/internal/trace"
)

// Limits on what a node keeps or accepts. Beyond a limit the caller gets an error that names it, so
// memory use stays bounded.
const (
	MaxAddrBytes     = 128  // of an address, so that the gossip metadata fits
	MaxQueued        = 8192 // transactions that wait for the proposer, unless configured
	MaxQueuedBytes   = 64 << 20
	MaxWaitingReads  = 16384 // reads of this node that wait for the leader's answer
	MaxAppendEntries = 32    // that Raft reads for a message, before MaxMessageBytes decides
)

// Timeouts and intervals that are not settings.
const (
	enqueueTimeout = 2 * time.Second        // for Raft to accept a proposal
	retryMin       = 10 * time.Millisecond  // first pause before the leader is tried again
	retryMax       = 150 * time.Millisecond // longest such pause
)

// leastVoters is the lowest possible Config.MinVoters. With fewer than three voters no node may
// fail, and that should only happen when an operator decides it.
const leastVoters = 3

// Config is the identity and the settings of a node. Only Name is required, and DataDir unless
// Memory is set.
type Config struct {
	// Name identifies the node in the cluster. It can never change.
	Name string
	// DataDir has the node's identity and its Raft log.
	DataDir string
	// Memory keeps the log in memory. Only a single node can do that.
	Memory bool
	// ClusterAddr is host:port of the cluster port. If it is empty, no port is opened, which works
	// only for a single node.
	ClusterAddr string
	// GossipAddr is host:port of gossip (UDP and TCP). If it is empty, there is no gossip.
	GossipAddr string
	// HTTPAddr is host:port of the public API, as other nodes show it.
	HTTPAddr string
	// PublicURL is where clients reach this node. It can be empty.
	PublicURL string
	// Join lists the gossip addresses of nodes through which this node looks for the cluster.
	Join []string
	// Expect is how many empty nodes start a new cluster together. Without Expect and Join, the
	// node starts a cluster of its own.
	Expect int
	// Replica makes an empty node join without ever getting a vote, unless an operator promotes it.
	Replica bool
	// Zone names the place of this node. Nodes of one zone are near each other, and may fail together.
	Zone string
	// LeaderZones are the zones in which the leader should be, the best first. A leader hands over once
	// a voter in a better one has been ready for PreferAfter.
	LeaderZones []string
	PreferAfter time.Duration

	// TLS is the certificate with which this node proves its identity on the cluster port. The
	// certificate must be for Name, and all other nodes must then use TLS too. nil: plaintext.
	TLS *certs.Store
	// Secret is what nodes without TLS use to prove that they belong together. It is the same on
	// all nodes. nil: they prove nothing.
	Secret []byte
	// GossipKeys encrypt gossip. nil: plaintext.
	GossipKeys *certs.KeyStore
	// GossipLabel keeps the gossip of different clusters apart. It is the same on all nodes.
	GossipLabel string
	// Tracer gets the steps of proposals whose context has a trace. It can be nil.
	Tracer *trace.Tracer
	// SettingFingerprints returns a keyed hash of each setting that changes answers, by name. The
	// key is the cluster id. With TLS, the hashes are compared with the leader's. nil: nothing is
	// compared.
	SettingFingerprints func(key []byte) map[string][]byte
	// InsecurePlaintext allows addresses outside loopback without TLS and GossipKeys.
	InsecurePlaintext bool
	// Listen and Dial make the connections that TLS runs on. nil: plain TCP.
	Listen func(addr string) (net.Listener, error)
	Dial   func(ctx context.Context, addr string) (net.Conn, error)

	// Raft's timeouts; see raft.Config. When nothing else is written, a follower learns of a commit
	// after at most two CommitTimeouts.
	HeartbeatTimeout, ElectionTimeout, LeaderLease, CommitTimeout time.Duration
	// RaftTimeout is how long a Raft message can go without progress.
	RaftTimeout time.Duration
	// ForwardTimeout limits a forwarded request, ApplyTimeout a proposal.
	ForwardTimeout, ApplyTimeout time.Duration
	// PromoteAfter is how long a new node must keep up before it gets a vote.
	PromoteAfter time.Duration
	// CompareInterval is the time between comparisons of this node's state with the other voters'.
	// 0: DefaultCompareInterval.
	CompareInterval time.Duration
	// StallTimeout is how long an append to the log or a commit may hang on the leader before it
	// closes its connections, so that the others elect a new leader. A follower also gives up a
	// snapshot if nothing arrives for so long. After StallExit the node goes out of service for
	// good.
	StallTimeout, StallExit time.Duration

	// ExchangeInterval is how often nodes ask each other for their status.
	ExchangeInterval time.Duration
	// StuckAfter is how long a follower that answers may go without receiving a log entry that it
	// lacks. Then the leader raises an alarm and makes new connections.
	StuckAfter time.Duration
	// ClockWarn is the difference between two clocks that is logged and shown. A node whose clock
	// differs by more than ClockMax from the clocks of a majority does not lead.
	ClockWarn, ClockMax time.Duration
	// RemoveDead allows the leader to remove members that have not answered for DeadAfter, one at a
	// time, as long as MinVoters voters are left.
	RemoveDead bool
	DeadAfter  time.Duration
	MinVoters  int
	// LostAfter is how long a member must have been silent before an empty node can take its name.
	// 0: an operator has to allow it (membership.ActionReplace).
	LostAfter time.Duration
	// FeatureLevel is the highest feature level that this node agrees to. The cluster stays at or
	// below it, so that older programs can still come back. 0: the highest that this program knows.
	FeatureLevel uint32
	// Program is the version of the program, as other nodes show it. Empty: "unknown".
	Program string
	// Expires returns when the first of the node's certificates ends, as other nodes show it. The
	// zero time, and nil, mean that it has none.
	Expires func() time.Time
	// Recover opens a data directory whose recovery was started; see Node.Recover.
	Recover bool

	// A snapshot is taken after SnapshotBytes or SnapshotEntries of log. Behind it, at most
	// TrailingEntries entries, or about TrailingBytes, are kept for followers.
	SnapshotBytes, TrailingBytes     int64
	SnapshotEntries, TrailingEntries uint64
	SnapshotInterval                 time.Duration // between tries after a failure, and looks at a full disk

	// ArchiveHoldBytes is about how much of the log is kept for an archive that lags. 0: the log is
	// not archived.
	ArchiveHoldBytes int64

	// PendingWrites limits the transactions that wait for the log. Any more get fsm.ErrOverloaded.
	// 0: MaxQueued.
	PendingWrites int
	// InFlight is how many proposals can be in flight at the same time.
	InFlight int
	// MinFreeBytes is the disk space that must stay free. With less, writes are refused. Negative:
	// no check.
	MinFreeBytes int64
	// FileReserveBytes is the free space below which files are refused. Small ones are in the log and
	// the store, so these give space back from there on. 0 or less: there is no such limit.
	FileReserveBytes int64
	// FreeBytes measures free space. nil: the space on the file system of DataDir.
	FreeBytes func() (uint64, error)
	// Events passes the store's events to the node's watchdog. nil: none.
	Events *health.StoreEvents

	// Now is the clock whose time goes into log entries. nil: time.Now.
	Now func() time.Time
	// Logger receives the log messages. nil: none are written.
	Logger *slog.Logger
	// OnChange is told on the leader how it has changed a member ("add", "promote", "demote" or
	// "remove"), whoever asked for that. With an error the change may still be made. nil: nobody is.
	OnChange func(how, name string, err error)
	// Exit ends the process when a term cannot be stored. It is called in any goroutine. If it is nil
	// or returns, the Raft library panics.
	Exit func(error)
	// WrapLog lets a test inject faults below the log. nil: none.
	WrapLog func(raft.LogStore) raft.LogStore
	// OpenLog returns the log and the stable store of a simulation, and a function that closes
	// them. nil: files in DataDir.
	OpenLog func() (raft.LogStore, raft.StableStore, func() error, error)
	// GossipTransport carries gossip in a simulation. nil: the network.
	GossipTransport memberlist.Transport

	noPort bool // there is no cluster port
}

func (c Config) withDefaults() Config {
	c.HeartbeatTimeout = cmp.Or(c.HeartbeatTimeout, 600*time.Millisecond)
	c.ElectionTimeout = cmp.Or(c.ElectionTimeout, c.HeartbeatTimeout)
	c.LeaderLease = cmp.Or(c.LeaderLease, c.HeartbeatTimeout/2)
	c.CommitTimeout = cmp.Or(c.CommitTimeout, 10*time.Millisecond)
	c.RaftTimeout = cmp.Or(c.RaftTimeout, 5*time.Second)
	c.ForwardTimeout = cmp.Or(c.ForwardTimeout, 10*time.Second)
	c.ApplyTimeout = cmp.Or(c.ApplyTimeout, 8*time.Second)
	c.PromoteAfter = cmp.Or(c.PromoteAfter, 5*time.Second)
	c.StallTimeout = cmp.Or(c.StallTimeout, 4*time.Second) // the others notice one tick and one election later
	c.PreferAfter = cmp.Or(c.PreferAfter, 30*time.Second)
	c.StallExit = cmp.Or(c.StallExit, time.Minute)
	c.ExchangeInterval = cmp.Or(c.ExchangeInterval, time.Second)
	c.StuckAfter = cmp.Or(c.StuckAfter, 10*time.Second)
	c.ClockWarn = cmp.Or(c.ClockWarn, 5*time.Second)
	c.ClockMax = cmp.Or(c.ClockMax, time.Minute)
	c.DeadAfter = cmp.Or(c.DeadAfter, 24*time.Hour)
	c.MinVoters = max(c.MinVoters, leastVoters)
	c.CompareInterval = cmp.Or(c.CompareInterval, DefaultCompareInterval)
	c.SnapshotInterval = cmp.Or(c.SnapshotInterval, time.Second)
	c.SnapshotBytes = cmp.Or(max(c.SnapshotBytes, 0), 16<<20)
	c.TrailingBytes = cmp.Or(c.TrailingBytes, 96<<20)
	c.SnapshotEntries = cmp.Or(c.SnapshotEntries, 32768)
	c.TrailingEntries = cmp.Or(c.TrailingEntries, 16384)
	c.MinFreeBytes = cmp.Or(c.MinFreeBytes, 64<<20)
	if c.FeatureLevel == 0 || c.FeatureLevel > fsm.FeatureCurrent {
		c.FeatureLevel = fsm.FeatureCurrent
	}
	c.Program = cmp.Or(c.Program, "unknown")
	c.InFlight = max(c.InFlight, 1)
	c.PendingWrites = cmp.Or(c.PendingWrites, MaxQueued)
	return c.withFunctions()
}

func (c Config) withFunctions() Config {
	if c.Listen == nil {
		c.Listen = func(addr string) (net.Listener, error) { return net.Listen("tcp", addr) }
	}
	if c.Dial == nil {
		var d net.Dialer
		c.Dial = func(ctx context.Context, addr string) (net.Conn, error) { return d.DialContext(ctx, "tcp", addr) }
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Expires == nil {
		c.Expires = func() time.Time { return time.Time{} }
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Events == nil {
		c.Events = new(health.StoreEvents)
	}
	if c.ClusterAddr == "" {
		in := transport.NewPipeListener()
		c.ClusterAddr, c.noPort = transport.NoPort, true
		c.Listen, c.Dial = func(string) (net.Listener, error) { return in, nil }, in.Dial
	}
	return c
}

// alone reports whether the node starts a cluster without asking other nodes.
func (c *Config) alone() bool { return len(c.Join) == 0 && c.Expect <= 1 }

func (c *Config) validate() error {
	if !membership.ValidName(c.Name) {
		return fmt.Errorf("%w: node name %q: use letters, digits, '.', '_' and '-', at most %d characters", ErrConfig, c.Name, wire.MaxNameBytes)
	}
	if c.Expect > wire.MaxMembers || c.Expect < 0 {
		return fmt.Errorf("%w: expect %d: at most %d nodes", ErrConfig, c.Expect, wire.MaxMembers)
	}
	if c.Memory && !c.alone() {
		return fmt.Errorf("%w: the memory backend works only for a single node, because it forgets its vote when it restarts", ErrConfig)
	}
	if !c.Memory && c.DataDir == "" {
		return fmt.Errorf("%w: no data directory", ErrConfig)
	}
	if !c.alone() && c.GossipAddr == "" {
		return fmt.Errorf("%w: join and expect need a gossip address", ErrConfig)
	}
	if c.noPort && (!c.alone() || c.GossipAddr != "") {
		return fmt.Errorf("%w: gossip, join and expect need a cluster address, where others reach this node", ErrConfig)
	}
	for _, a := range append([]string{c.ClusterAddr, c.GossipAddr}, c.Join...) {
		if a == "" {
			continue
		}
		if err := c.checkAddr(a); err != nil {
			return err
		}
	}
	if n := max(len(c.HTTPAddr), len(c.PublicURL)); n > MaxAddrBytes {
		return fmt.Errorf("%w: address of %d bytes", ErrConfig, n)
	}
	return nil
}

// checkAddr refuses an address that is not host:port, or that other nodes cannot reach. Without
// certificates and gossip keys it also refuses addresses outside loopback, because the ports then
// trust everyone who can reach them.
func (c *Config) checkAddr(addr string) error {
	host, _, err := net.SplitHostPort(addr)
	if err != nil || len(addr) > MaxAddrBytes {
		return fmt.Errorf("%w: address %q is not host:port", ErrConfig, addr)
	}
	ip := net.ParseIP(host)
	if host == "localhost" || ip != nil && ip.IsLoopback() {
		return nil
	}
	if !c.InsecurePlaintext && (c.TLS == nil || c.GossipAddr != "" && c.GossipKeys == nil) {
		return fmt.Errorf("%w: %q", ErrPlaintext, addr)
	}
	if host == "" || ip != nil && ip.IsUnspecified() {
		return fmt.Errorf("%w: address %q: other nodes cannot reach it", ErrConfig, addr)
	}
	return nil
}
