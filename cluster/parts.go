package cluster

import (
	"context"
	"errors"
	"net"
	"os"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/gossip"
	"quinto/cluster/health"
	"quinto/cluster/membership"
	"quinto/cluster/transport"
	"quinto/internal/logging"
)

// makeParts makes the parts of a node whose identity, log and port are open. None of them runs yet.
func (n *Node) makeParts() {
	c, d := &n.cfg, n.ident.Get()
	n.client = transport.NewClient(func(ctx context.Context, name, addr string) (net.Conn, error) {
		return n.mux.Dial(ctx, transport.ChannelRPC, name, addr)
	})
	n.gossip = gossip.New(gossip.Meta{
		Name: c.Name, ID: d.ID, Addr: n.addr, HTTP: c.HTTPAddr, Cluster: d.Cluster, Expect: uint64(c.Expect), Empty: d.Stage == membership.StageNew,
	}, logging.Named(c.Logger, "gossip"))
	known := membership.NewCluster(n.ident, n.fsm, n.logs, n.mux, n.gossip)
	n.monitor = health.NewMonitor(n.ctx, health.Config{
		Name: c.Name, DataDir: c.DataDir, Memory: c.Memory, HeartbeatTimeout: c.HeartbeatTimeout, ElectionTimeout: c.ElectionTimeout,
		StallTimeout: c.StallTimeout, StallExit: c.StallExit, ExchangeInterval: c.ExchangeInterval, StuckAfter: c.StuckAfter,
		ClockWarn: c.ClockWarn, ClockMax: c.ClockMax, MinFreeBytes: c.MinFreeBytes, FreeBytes: c.FreeBytes, Events: c.Events,
	}, n.health, forParts{n}, known, n.client)
	n.watchdog = health.NewWatchdog(n.monitor, n.fsm, n.mux)
	n.members = membership.NewManager(n.ctx, membership.Config{
		Join: c.Join, Expect: c.Expect, Replica: c.Replica, Alone: c.alone(), GossipKeys: c.GossipKeys != nil, HeartbeatTimeout: c.HeartbeatTimeout,
		PromoteAfter: c.PromoteAfter, RemoveDead: c.RemoveDead, DeadAfter: c.DeadAfter, LostAfter: c.LostAfter, MinVoters: c.MinVoters,
		PublicURL: c.PublicURL, FeatureLevel: c.FeatureLevel, CheckAddr: c.checkAddr, OnChange: c.OnChange, Logger: n.log,
	}, known, forParts{n}, n.client, n.health, n.monitor)
	n.server = transport.NewServer(n.ctx, n.members, map[transport.Call]transport.Handler{
		transport.CallForward: n.serveForward, transport.CallReadIndex: n.serveReadIndex, transport.CallTerm: n.serveTerm, transport.CallPropose: n.servePropose,
		transport.CallJoin: n.members.ServeJoin, transport.CallMember: n.serveChange, transport.CallStatus: n.serveStatus,
		transport.CallSettings: n.serveSettings, transport.CallCheckpoints: n.serveCheckpoints, transport.CallHash: n.serveHash,
		transport.CallEntries: n.serveEntries, transport.CallRPC: n.serveRPC, transport.CallFiles: n.serveFiles, transport.CallBarrier: n.serveBarrier,
	}, map[transport.Call]transport.Shortcut{transport.CallTerm: n.termAtOnce, transport.CallReadIndex: n.readIndexAtOnce})
}

// forParts is a Node as a health.Node and a membership.Node, which describe these methods. The
// users of a Node must not call them.
type forParts struct{ *Node }

func (p forParts) Status() *health.Status         { return p.status() }
func (p forParts) OnStatus(s *health.Status)      { p.hearArchived(s) }
func (p forParts) ElectAtOnce()                   { p.electAtOnce() }
func (p forParts) TransferTo(s raft.Server) error { return p.transferTo(s) }
func (p forParts) ServesFiles() bool              { return p.servesFiles() }
func (p forParts) Go(f func())                    { p.goRun(f) }
func (p forParts) Silence() time.Duration         { return p.silence() }

func (p forParts) OnProgress(s raft.Server, st *health.Status) { p.noteProgress(s, st) }

func (forParts) Await(ctx context.Context, f raft.Future) error { return await(ctx, f) }

func (p forParts) Drain(ctx context.Context) error { return p.prop.drain(ctx) }

func (p forParts) ChangeVoters(ctx context.Context, c *membership.Change, change func() error) error {
	return p.changeVoters(ctx, c, change)
}

func (p forParts) Hanging() (appending, committing time.Duration) {
	return p.logs.Hanging(), p.prop.pending()
}

func (p forParts) DataBytes() uint64 {
	data := p.store.Stats().DiskBytes
	if log, err := os.Stat(p.cfg.logPath()); err == nil { // new writes are only there, and in memory
		data += uint64(log.Size())
	}
	return data
}

func (p forParts) StepDown(why string, err error) { p.goRun(func() { p.stepDown(why, err) }) }

func (p forParts) OnStuck(reconnect, handOver bool) {
	t := p.lead.now.Load()
	if reconnect {
		p.trans.CloseStreams()
	}
	if handOver && t != nil && t.handed.CompareAndSwap(false, true) {
		p.StepDown("replication is stuck", errStuck)
	}
}

var errStuck = errors.New("a follower gets no entries")
