package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sync/semaphore"

	"quinto/cluster/gossip"
	"quinto/cluster/health"
	"quinto/cluster/membership"
	"quinto/cluster/raftlog"
	"quinto/cluster/transport"
	"quinto/fsm"
	"quinto/fsm/store"
	"quinto/internal/logging"
)

const (
	shutdownWait  = 10 * time.Second // for Shutdown without a deadline
	closeWait     = 10 * time.Second // for Raft and its log to close after that: a disk may hang
	raftPoolConns = 6                // idle connections per peer on the raft channel: a new one takes three round trips
)

// Node is this process's part of the cluster. After Start, its methods can be called from any
// goroutine.
type Node struct {
	cfg   Config
	log   *slog.Logger
	fsm   *fsm.FSM
	timed *timedFSM // nil without traces
	store *store.Store
	ident *membership.Identity
	addr  string // of the cluster port, as others can reach it

	logs     *raftlog.Log
	stable   *raftlog.Stable
	mux      *transport.Mux
	client   *transport.Client
	server   *transport.Server
	trans    *raftTransport
	raft     *raft.Raft
	gossip   *gossip.Gossip
	members  *membership.Manager
	health   *health.State
	monitor  *health.Monitor
	watchdog *health.Watchdog

	lead        *leadership
	transfers   transfers
	prop        *proposer
	reads       rounds[uint64]
	confirms    rounds[confirmed]
	handler     Handler
	rpcHandler  RPCHandler
	guard       Guard
	files       FileStore           // nil: this node keeps no files
	gate        *semaphore.Weighted // keeps uploads and changes of voters apart
	differences differences
	renewed     chan struct{} // signals that new certificates are in use
	caughtUp    atomic.Bool
	stopping    atomic.Bool // see BeginStop
	candidacy   candidacy
	fresh       moment                        // the newest of which this node has all acknowledged writes
	replicated  moment                        // when Raft's replication last reached it, or it last led
	incoming    atomic.Pointer[watchedReader] // the last snapshot from a leader
	hold        logHold
	archived    atomic.Uint64          // see Archived
	archives    atomic.Bool            // this node archives the log
	lastSource  atomic.Pointer[string] // the member that last had entries for the archive
	started     time.Time

	removalsKept atomic.Uint64 // see health.Status

	ctx       context.Context
	cancel    context.CancelFunc
	wg        sync.WaitGroup
	runMu     sync.Mutex
	closed    bool
	closeOnce sync.Once
	closeErr  error
}

// Open opens the data directory, checks that it is complete, and listens on the cluster port.
// Nothing runs before Start. The caller still owns the state machine and its store, and closes them
// after Shutdown. Errors: ErrConfig, ErrPlaintext, membership.ErrOtherNode, membership.ErrFormat,
// ErrDamaged, or the system's.
func Open(cfg Config, f *fsm.FSM, st *store.Store) (*Node, error) {
	cfg = cfg.withDefaults()
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	n := &Node{cfg: cfg, log: logging.Named(cfg.Logger, "cluster"), fsm: f, store: st, lead: newLeadership(), renewed: make(chan struct{}, 1)}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	n.health = health.NewState(n.log, n.lead.poke)
	n.gate = semaphore.NewWeighted(wholeGate)
	n.prop = newProposer(n)
	n.reads.run, n.confirms.run = n.readRound, n.confirmRound
	n.reads.ctx, n.confirms.ctx = n.ctx, n.ctx
	var err error
	if n.ident, err = n.cfg.openIdentity(); err != nil {
		return nil, err
	}
	if err := n.openLogs(); err != nil {
		return nil, err
	}
	n.mux, err = transport.Listen(transport.Config{
		Addr: cfg.ClusterAddr, TLS: cfg.TLS, Secret: cfg.Secret, Listen: cfg.Listen, Dial: cfg.Dial, CheckAddr: n.cfg.checkAddr, Logger: cfg.Logger,
	})
	if err != nil {
		return nil, errors.Join(err, n.logs.Close())
	}
	n.addr = n.mux.Addr()
	n.makeParts()
	return n, nil
}

func (c *Config) openIdentity() (*membership.Identity, error) {
	if c.Memory {
		return membership.OpenIdentity("", c.Name)
	}
	return membership.OpenIdentity(c.DataDir, c.Name)
}

// logPath returns the file of the Raft log.
func (c *Config) logPath() string { return filepath.Join(c.DataDir, raftlog.FileName) }

func (c *Config) logOptions() raftlog.Options {
	return raftlog.Options{Dir: c.DataDir, Memory: c.Memory, Open: c.OpenLog, Wrap: c.WrapLog, Exit: c.Exit}
}

// openLog opens the Raft log of a node that does not run.
func (c *Config) openLog() (*raftlog.Log, *raftlog.Stable, error) {
	logs, stable, err := raftlog.Open(c.logOptions())
	if err != nil {
		return nil, nil, fmt.Errorf("cluster: %w", err)
	}
	return logs, stable, nil
}

// openLogs opens the Raft log and checks it together with the rest of the directory.
func (n *Node) openLogs() (err error) {
	o := n.cfg.logOptions()
	o.Snapshot, o.Early, o.Postpone = n.store.SnapshotMeta, n.writesEarly, n.hold.active
	o.Failed = func(err error) { n.health.Halt(err) }
	o.NoVote = func() uint64 { return n.ident.Get().NoVote }
	if n.cfg.ArchiveHoldBytes > 0 {
		o.Needed, o.HeldBytes = n.neededByArchive, n.cfg.ArchiveHoldBytes
	}
	if n.logs, n.stable, err = raftlog.Open(o); err != nil {
		return fmt.Errorf("cluster: %w", err)
	}
	if err := n.checkState(); err != nil {
		return errors.Join(err, n.logs.Close())
	}
	return nil
}

// checkState refuses a directory whose parts do not belong together. Each part can be lost or
// restored separately, and Raft would not notice.
func (n *Node) checkState() error {
	meta, _ := n.store.SnapshotMeta()
	if err := n.logs.Verify(meta.Index); err != nil {
		return fmt.Errorf("cluster: %w", err)
	}
	existing, err := raft.HasExistingState(n.logs, n.stable, n.store.Snapshots())
	if err != nil {
		return fmt.Errorf("cluster: %w: %w", ErrDamaged, err)
	}
	d := n.ident.Get()
	if d.Damaged != "" {
		return fmt.Errorf("cluster: %w: %s; `quinto cluster rebuild` gets it from the others", ErrDamaged, d.Damaged)
	}
	if !existing && d.Stage == membership.StageMember {
		return fmt.Errorf("cluster: %w: the Raft log of a member is gone; empty the directory and join under a new name", ErrDamaged)
	}
	if err := n.checkTerm(&d); err != nil {
		return err
	}
	if err := n.logs.DropStale(meta); err != nil {
		return fmt.Errorf("cluster: %w: %w", ErrDamaged, err)
	}
	if d.Removed || membership.IsRemoved(n.fsm, d.ID) {
		return fmt.Errorf("cluster: %w; empty the folder and join under a new name", transport.ErrRemoved)
	}
	if d.Recovering && !n.cfg.Recover {
		return fmt.Errorf("cluster: %w: run `quinto cluster recover` again", ErrRecovering)
	}
	last, err := n.logs.LastIndex()
	if err != nil {
		return err
	}
	received, err := n.store.ReceivedUpTo()
	if err != nil {
		return fmt.Errorf("cluster: %w: %w", ErrDamaged, err)
	}
	// Entries that came with a snapshot are committed, whether or not this node's log has them.
	if applied := n.store.Applied(); applied > max(last, meta.Index, received) {
		return fmt.Errorf("cluster: %w: the state is at entry %d, the Raft log ends at %d", ErrDamaged, applied, last)
	}
	if existing && d.Stage == membership.StageNew {
		return fmt.Errorf("cluster: %w: a Raft log without an identity", ErrDamaged)
	}
	logged, err := n.loggedClusterID()
	if err != nil {
		return fmt.Errorf("cluster: %w: %w", ErrDamaged, err)
	}
	for _, id := range []string{n.fsm.ClusterID(), logged} {
		if id == "" || id == d.Cluster {
			continue
		}
		if d.Cluster != "" {
			return fmt.Errorf("cluster: %w: identity of %s, state or log of %s", transport.ErrForeignCluster, d.Cluster, id)
		}
		d.Cluster = id
	}
	if existing {
		d.Stage = membership.StageMember
	}
	if now := n.ident.Get(); now.Stage == d.Stage && now.Cluster == d.Cluster {
		return nil
	}
	return n.ident.Update(func(now *membership.IdentityData) { *now = d })
}

// checkTerm refuses a member that does not know its term. Such a member has also forgotten its
// votes, and perhaps the end of its log, even if its newest snapshot hides that.
func (n *Node) checkTerm(d *membership.IdentityData) error {
	if d.Stage != membership.StageMember || n.cfg.Memory {
		return nil
	}
	_, err := n.stable.GetUint64([]byte(raftlog.TermKey))
	if errors.Is(err, raftlog.ErrNotSet) {
		err = errors.New("the Raft log of a member has no term; empty the directory and join under a new name")
	}
	if err != nil {
		return fmt.Errorf("cluster: %w: %w", ErrDamaged, err)
	}
	return nil
}

// Start runs Raft, gossip and the background work of the node. Things that take time, such as
// finding the other nodes, continue after it returns; see WaitReady and Failed.
func (n *Node) Start() error {
	n.started = time.Now()
	stage := n.ident.Get().Stage
	if err := n.listenForGossip(); err != nil {
		return errors.Join(err, n.abandon())
	}
	if err := n.members.CheckOrigin(); err != nil {
		return errors.Join(err, n.gossip.Leave(), n.abandon())
	}
	// Raft connects as soon as it is created.
	n.mux.Serve(n.members, n.server, n.files)
	notify := make(chan bool, 16)
	if err := n.startRaft(notify); err != nil {
		return errors.Join(err, n.gossip.Leave(), n.abandon())
	}
	if err := n.checkAlone(); err != nil {
		return errors.Join(err, n.raft.Shutdown().Error(), n.gossip.Leave(), n.abandon())
	}
	n.followFiles()
	n.keepRemovals()
	n.mux.Start()
	n.watchLeadership(notify)
	for _, loop := range []func(){
		n.prop.run, n.observeLeader, n.snapshotLoop, n.reclaimLoop, n.watchdog.Run, n.catchUp, n.compareSettings,
		n.exchangeLoop, n.monitor.WatchHeartbeats, n.compareLoop, n.watchdog.MeasureDisk, n.probeLoop, n.preferLoop,
	} {
		n.goRun(loop)
	}
	n.members.Start(stage)
	return nil
}

// abandon undoes Open after a failed Start.
func (n *Node) abandon() error {
	n.cancel()
	n.closeOnce.Do(func() { n.closeErr = errors.Join(n.mux.Close(), n.logs.Close()) })
	return n.closeErr
}

func (n *Node) startRaft(notify chan<- bool) error {
	logger := logging.ForRaft(logging.Named(n.cfg.Logger, "raft"), isBenign)
	n.trans = &raftTransport{n: n, rpc: make(chan raft.RPC), NetworkTransport: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:                n.mux.RaftLayer(),
		ServerAddressProvider: n.members,
		MaxPool:               raftPoolConns,
		Timeout:               n.cfg.RaftTimeout,
		Logger:                logger,
	})}
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(n.cfg.Name)
	c.HeartbeatTimeout, c.ElectionTimeout = n.timeouts(n.inThePast(n.ident.Get()))
	c.LeaderLeaseTimeout, c.CommitTimeout = n.cfg.LeaderLease, n.cfg.CommitTimeout
	c.MaxAppendEntries = MaxAppendEntries
	c.SnapshotThreshold, c.TrailingLogs = n.cfg.SnapshotEntries, n.cfg.TrailingEntries
	c.NoSnapshotRestoreOnStart = true // the store already has the state of the newest snapshot
	c.NoLegacyTelemetry = true
	c.NotifyCh = notify
	c.Logger = logger
	n.goRun(n.trans.listen)
	r, err := raft.NewRaft(c, n.stateMachine(), n.logs, n.stable, heldSnapshots{n.store.Snapshots(), &n.hold}, n.trans)
	if err != nil {
		return errors.Join(fmt.Errorf("cluster: raft: %w", err), n.trans.Close())
	}
	n.raft = r
	n.trans.raft.Store(r)
	n.members.SetRaft(r)
	if n.ident.Get().Rebuilding {
		n.goRun(n.endRebuild)
	}
	return nil
}

// goRun runs f in a goroutine that Shutdown waits for.
func (n *Node) goRun(f func()) {
	n.runMu.Lock()
	defer n.runMu.Unlock()
	if !n.closed {
		n.wg.Go(f)
	}
}

// Name returns the node's name.
func (n *Node) Name() string { return n.cfg.Name }

// ClusterAddr returns host:port of the cluster port, or "" if there is none.
func (n *Node) ClusterAddr() string { return transport.ShownAddr(n.addr) }

// GossipAddr returns the host:port at which other nodes can join, or "" without gossip.
func (n *Node) GossipAddr() string { return n.gossip.Addr() }

// Now returns the time that this node puts into log entries, in ms since 1970.
func (n *Node) Now() fsm.Timestamp { return fsm.Timestamp(n.cfg.Now().UnixMilli()) }

// WaitReady waits until this node serves linearizable reads, and then returns nil. Otherwise it
// returns ctx's error, or the reason why the node never will (membership.ErrNameTaken,
// transport.ErrForeignCluster, …).
func (n *Node) WaitReady(ctx context.Context) error {
	tick := time.NewTicker(retryMin)
	defer tick.Stop()
	for {
		err := n.Ready()
		if err == nil {
			return nil
		}
		select {
		case <-tick.C:
		case <-n.health.Failed():
			return n.health.Err()
		case <-n.ctx.Done():
			return fsm.ErrClosed
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", ctx.Err(), err)
		}
	}
}

// Shutdown hands leadership over, lets running calls end, leaves gossip, and stops. ctx limits the
// time for an orderly end. Afterwards the caller can close the store and the state machine. A
// second call returns the same as the first. For a node that was never started, it only closes the
// files and the port.
func (n *Node) Shutdown(ctx context.Context) error {
	if n.raft == nil {
		return n.abandon()
	}
	n.closeOnce.Do(func() { n.closeErr = n.shutdown(ctx) })
	return n.closeErr
}

// BeginStop says that Shutdown will follow. The node goes on working, but tells the other members that
// it is not ready, so that a leader prefers another successor.
func (n *Node) BeginStop() { n.stopping.Store(true) }

func (n *Node) shutdown(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, shutdownWait)
	defer cancel()
	if err := n.TransferLeadership("shutdown"); err != nil && !errors.Is(err, fsm.ErrNotLeader) && !errors.Is(err, fsm.ErrNoLeader) {
		n.log.Warn("stopping as leader", "error", err)
	}
	n.prop.close()
	n.server.Drain(ctx)
	errs := []error{n.gossip.Leave()}
	n.runMu.Lock()
	n.closed = true
	n.runMu.Unlock()
	n.cancel()
	n.client.Close()
	n.mux.Sever(true) // Raft's own goroutines wait on these connections
	n.logs.Stop()
	// Wait before Raft stops, because then it leaves some futures without an answer.
	n.await(ctx, func() {
		n.wg.Wait()
		n.prop.wg.Wait()
		n.reads.close()
		n.confirms.close()
	})
	stopped := make(chan error, 1)
	closing, end := context.WithTimeout(context.Background(), closeWait)
	defer end()
	n.await(closing, func() {
		errs := []error{n.raft.Shutdown().Error(), n.mux.Close()}
		n.server.Wait()
		n.trans.refuseHeartbeats()
		stopped <- errors.Join(append(errs, n.logs.Close())...)
	})
	select {
	case err := <-stopped:
		errs = append(errs, err)
	default: // a disk hangs: the rest is closed when the process ends
		errs = append(errs, errHung)
	}
	return errors.Join(errs...)
}

var errHung = errors.New("cluster: stopped without closing the log: the disk does not answer")

// await runs f, but returns when ctx ends, so that a disk that hangs cannot stop the process from
// ending.
func (n *Node) await(ctx context.Context, f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	select {
	case <-done:
	case <-ctx.Done():
		n.log.Warn("stopped before all work had ended")
	}
}

// checkAlone refuses to run without a port when the cluster has several members, because no other
// node could reach this one.
func (n *Node) checkAlone() error {
	if s := n.members.Servers(); n.cfg.noPort && len(s) > 1 {
		return fmt.Errorf("%w: this node belongs to a cluster of several nodes (%s): start it with its cluster address", ErrConfig, membership.Names(s))
	}
	return nil
}
