package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"quinto/api/config"
	"quinto/cluster"
	"quinto/cluster/membership"
	"quinto/cluster/transport"
	"quinto/fsm/store"
	"quinto/internal/logging"
	"quinto/node"
	"quinto/plugins"
	"quinto/plugins/dispatch"
	"quinto/scripts/internal/clients"
)

const (
	heartbeat   = 250 * time.Millisecond // for a node whose timers are right
	snapshotAt  = 60                     // entries
	trailing    = 30
	identityDir = "node"
)

// machine is a simulated computer with a disk, a clock and addresses. It runs one node or none.
type machine struct {
	w       *world
	name    string
	addr    string
	gossip  string
	public  string // address of the HTTP port
	disk    *disk
	factor  float64      // how slow its timers are
	skew    atomic.Int64 // error of its clock, in nanoseconds
	drift   float64      // drift of its clock
	joining bool         // joins after the cluster was started
	replica bool
	folder  string      // begins the names of its folders, if another machine has the same name
	mute    atomic.Bool // it accepts connections from other nodes, but makes none, as behind a firewall
	heir    atomic.Bool // it has replaced the folder that was removed, so it must never be refused

	mu      sync.Mutex
	boots   int
	process *process      // nil: down
	thawed  chan struct{} // if not nil, the machine is frozen until this is closed
	removed bool          // the operator removed it from the cluster
	busy    bool          // a fault is using it
	crashAt string        // point in the store at which it will crash
}

// process is one run of a node, from its start to its end.
type process struct {
	m    *machine
	dead chan struct{} // closed when the process has ended; after that, nothing it does may have an effect
	node *node.Node
}

// now returns the time of the machine's clock.
func (m *machine) now() time.Time {
	gone := time.Since(m.w.start)
	return time.Now().Add(time.Duration(m.skew.Load()) + time.Duration(float64(gone)*m.drift))
}

// running returns the current process, or nil.
func (m *machine) running() *process {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.process
}

func (m *machine) dir() string {
	return filepath.Join(m.w.dir, fmt.Sprintf("%s%s.%d", m.folder, m.name, m.boots))
}

// boot starts a node with the data on the disk.
func (m *machine) boot() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.process != nil || m.removed {
		return nil
	}
	p := &process{m: m, dead: make(chan struct{})}
	if err := p.open(); err != nil {
		return fmt.Errorf("%s does not start: %w", m.name, err)
	}
	m.process = p
	go m.supervise(p)
	return nil
}

// open starts the complete node that quinto ships. Two things are not simulated: its timers, and
// the small files in its data folder, which are its identity and its admin socket. Its settings
// have no archives, and no plugin except the hook and those of the shop.
func (p *process) open() error {
	m := p.m
	known := plugins.NewRegistry()
	known.Add(plugins.Module{Name: "simulation.history", New: func() any { return &hook{p} }})
	settings := m.settings()
	if m.w.plan.Shop {
		addConstraints(known, settings)
	}
	if m.w.plan.Far {
		m.addFar(settings)
	}
	c, err := config.Load(config.Options{Flags: settings, Modules: known.Modules()})
	if err != nil {
		return err
	}
	gossip, err := m.w.net.gossip(m.name, m.gossip, p.dead)
	if err != nil {
		return err
	}
	log := logging.New(m.w.log, logging.Options{Name: m.name, Level: slog.LevelInfo, TimeFormat: "05.000"})
	p.node, err = node.Setup{Config: c, Plugins: known, Logger: log, Simulation: p.below(gossip)}.Open(context.Background())
	return err
}

// settings returns the node's settings. Its timeouts are a fifth of the defaults, or less.
func (m *machine) settings() map[string]string {
	beat := fmt.Sprint(int64(m.factor * float64(heartbeat.Milliseconds())))
	host, port, _ := strings.Cut(m.public, ":")
	expect, lostAfter := fmt.Sprint(m.w.plan.Nodes), "0"
	if m.joining {
		expect = "0"
	}
	if m.w.plan.Replace {
		lostAfter = "1"
	}
	return map[string]string{
		config.HostKey: host, config.PortKey: port, "quinto.data_dir": m.dir(), "quinto.cache_bytes": fmt.Sprint(2 << 20),
		"quinto.name": m.name, "quinto.cluster": m.addr, "quinto.gossip": m.gossip, "quinto.join": strings.Join(m.w.seeds(), " "), "quinto.expect": expect,
		"quinto.heartbeat_timeout_ms": beat, "quinto.election_timeout_ms": beat, "quinto.lease_timeout_ms": beat,
		"quinto.snapshot_entries": fmt.Sprint(snapshotAt), "quinto.trailing_entries": fmt.Sprint(trailing),
		"quinto.stall_timeout_seconds": "1", "quinto.stuck_after_seconds": "3", "quinto.replace_lost_after_seconds": lostAfter,
		"quinto.request_timeout_seconds": "10", "quinto.shutdown_timeout_seconds": "3",
		"multiauth.policies": "basicauth", "userid_hmac_secret": "secret of the simulation", "event_listeners": "simulation.history",
	}
}

// below returns the machine's simulated disk, network and clock, and the times that have no
// setting.
func (p *process) below(gossip *gossipTransport) *node.Simulation {
	m, log := p.m, raftLog{p.m.disk, p.m.disk.log}
	return &node.Simulation{
		Listen: m.w.web.Listen,
		Store: func(o *store.Options) {
			o.FS, o.Dir, o.Crash = m.disk.files(p.dead), "db", p.crashPoint
			o.MemTableBytes, o.FlushTimeout = 256<<10, 2*time.Second
		},
		Cluster: func(c *cluster.Config) {
			c.Now, c.FreeBytes, c.GossipTransport, c.Listen = m.now, m.disk.free, gossip, m.w.net.Listen
			c.OpenLog = func() (raft.LogStore, raft.StableStore, func() error, error) {
				return log, log, func() error { return nil }, nil
			}
			c.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				if m.mute.Load() {
					return nil, syscall.ENETUNREACH
				}
				c, err := m.w.net.dial(ctx, m.name, addr, false)
				return ifAlive(c, err, p.dead)
			}
			if !m.w.plan.Far {
				c.RaftTimeout, c.ForwardTimeout, c.ApplyTimeout = time.Second, 4*time.Second, 3*time.Second
			}
			c.PromoteAfter, c.ExchangeInterval, c.SnapshotInterval = 200*time.Millisecond, 300*time.Millisecond, 100*time.Millisecond
		},
		Dispatch: func(o *dispatch.Options) { o.CursorInterval, o.Grace = 200*time.Millisecond, 200*time.Millisecond },
	}
}

// crashPoint ends the process if a fault has chosen this point.
func (p *process) crashPoint(point string) {
	m := p.m
	m.mu.Lock()
	meant := m.process == p && m.crashAt == point
	if meant {
		m.crashAt = ""
		m.w.say("%s crashes at %s", m.name, point)
		m.die(p)
	}
	m.mu.Unlock()
}

// supervise restarts a node that has given up, like a service manager.
func (m *machine) supervise(p *process) {
	var err error
	select {
	case <-p.dead:
		return
	case <-p.node.Done():
		if err = p.node.Err(); err == nil { // it was stopped
			return
		}
	}
	m.w.say("%s is out of service: %v", m.name, err)
	refused := errors.Is(err, transport.ErrRemoved) || errors.Is(err, membership.ErrNameTaken) && !m.w.plan.Replace
	if refused && m.heir.Load() {
		m.w.fail(fmt.Errorf("the successor of %s is refused: %w", m.name, err))
	}
	if refused && m.w.mayLose(m.name) {
		m.retire()
		return
	}
	if !m.w.plan.disks() {
		m.w.fail(fmt.Errorf("%s is out of service: %w", m.name, err))
	}
	m.crash()
	if !m.w.wait(300 * time.Millisecond) {
		return
	}
	if err := m.boot(); err != nil {
		m.w.fail(err)
	}
}

// crash ends the process, and loses data that was not synced.
func (m *machine) crash() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.process != nil {
		m.die(m.process)
	}
}

// die ends process p for all others at once. What is left of it is cleaned up in the background.
// The caller holds mu.
func (m *machine) die(p *process) {
	m.process = nil
	close(p.dead)
	m.w.fell(m)
	m.disk.crash()
	m.thaw()
	m.nextDir()
	go func() { _ = p.node.Close() }() // it no longer has any effect, so an error does not matter
}

// nextDir gives the next boot a copy of the identity, because the old process may still write to
// the original. The file is synced and renamed, so it is complete.
func (m *machine) nextDir() {
	old := m.dir()
	m.boots++
	raw, err := os.ReadFile(filepath.Join(old, identityDir))
	if errors.Is(err, os.ErrNotExist) {
		return
	}
	if err == nil {
		err = os.MkdirAll(m.dir(), 0o700)
	}
	if err == nil {
		err = os.WriteFile(filepath.Join(m.dir(), identityDir), raw, 0o600)
	}
	if err != nil {
		m.w.fail(err)
	}
}

// stop ends the node properly, like SIGTERM, so nothing is lost. The caller must not hold mu,
// because the node needs it while it stops.
func (m *machine) stop() error {
	p := m.running()
	if p == nil {
		return nil
	}
	err := p.node.Close()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.process != p { // it has given up meanwhile
		return err
	}
	m.process = nil
	close(p.dead)
	m.w.fell(m)
	return err
}

// wipe gives the stopped machine a new disk.
func (m *machine) wipe() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.disk = newDisk(m.w.plan.Seed, uint64(len(m.name)+1000*m.boots), m.w.plan.Sync)
	m.boots++
}

// retire stops a node that was removed from the cluster.
func (m *machine) retire() {
	m.mu.Lock()
	m.removed = true
	m.mu.Unlock()
	m.crash()
}

// freeze stops a node like SIGSTOP, as far as that is possible within one process. It sends and
// receives nothing, its disk stops, and clients get no answers.
func (m *machine) freeze() (thaw func()) {
	release := m.disk.hangs()
	m.w.freeze(m, true)
	m.mu.Lock()
	m.thawed = make(chan struct{})
	m.mu.Unlock()
	return func() {
		release()
		m.w.freeze(m, false)
		m.mu.Lock()
		m.thaw()
		m.mu.Unlock()
	}
}

// thaw lets clients continue. The caller holds mu.
func (m *machine) thaw() {
	if m.thawed != nil {
		close(m.thawed)
		m.thawed = nil
	}
}

// awake waits while the machine is frozen. It returns an error if its process or ctx has ended.
func (p *process) awake(ctx context.Context) error {
	p.m.mu.Lock()
	thawed := p.m.thawed
	p.m.mu.Unlock()
	if thawed == nil {
		thawed = closed
	}
	select {
	case <-p.dead:
		return errDead
	default:
	}
	select {
	case <-thawed:
		return nil
	case <-p.dead:
		return errDead
	case <-ctx.Done():
		return ctx.Err()
	}
}

var closed = func() chan struct{} { c := make(chan struct{}); close(c); return c }()

// Name implements clients.Node.
func (m *machine) Name() string { return m.name }

// Send implements clients.Node.
func (m *machine) Send(ctx context.Context, r *clients.Request) clients.Answer {
	return clients.SendHTTP(ctx, m.w.browser, "http://"+m.public+"/v1"+r.Path, r)
}
