package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"quinto/api"
	"quinto/api/attach/files"
	"quinto/api/audit"
	"quinto/api/auth"
	"quinto/api/config"
	"quinto/api/live"
	"quinto/api/query/index"
	"quinto/api/resource"
	"quinto/cluster"
	"quinto/cluster/health"
	"quinto/fsm"
	"quinto/fsm/store"
	"quinto/internal/logging"
	"quinto/internal/trace"
	"quinto/plugins"
	"quinto/plugins/dispatch"
)

// Setup describes a node whose settings are already loaded. It is for the command line and the
// simulation: other programs call Open.
type Setup struct {
	Config *config.Config
	// Version is the version of the program, for the hello view and archives.
	Version api.Version
	// Logger gets the log messages of all parts. nil: no log.
	Logger *slog.Logger
	// LogLevel is the level of Logger, which a reload sets to quinto.log_level. It can be nil.
	LogLevel *slog.LevelVar
	// Plugins are the plugins that the configuration can use. nil: plugins.Registered().
	Plugins *plugins.Registry
	// Stdout and Stderr get the log of requests. nil: it is dropped.
	Stdout, Stderr io.Writer
	// Exit ends the process if the store or Raft cannot go on: see store.Options. nil: a panic ends it.
	Exit func(error)
	// Simulation is for scripts/sim. nil: the node runs on this machine.
	Simulation *Simulation
}

// Node is a running node: its state, its part in the cluster, its plugins and its
// HTTP port.
type Node struct {
	config     *config.Config
	below      *Simulation
	version    api.Version
	known      *plugins.Registry
	name       string
	log        *slog.Logger
	logLevel   *slog.LevelVar // can be nil
	recent     *recentLog
	audit      *audit.Log  // nil: off
	stderr     io.Writer   // can be nil
	exit       func(error) // can be nil
	listener   net.Listener
	store      *store.Store
	state      *fsm.FSM
	indexes    *index.Manager
	cluster    *cluster.Node
	files      *files.Store // nil without attachments
	plugins    *plugins.Set
	listeners  eventListeners
	reloads    reloads
	meter      *plugins.Meter
	monitor    *monitor      // nil without quinto.metrics_address
	tracer     *trace.Tracer // nil without traces
	resources  *resource.Service
	hub        *live.Hub
	dispatcher *dispatch.Dispatcher
	server     *api.Server
	admin      *adminServer // nil with the memory backend
	tls        tlsKeys
	backups    *scheduler // nil without a schedule
	archive    *archiver  // nil unless the log is archived
	needs      needState
	erasures   []*erasureTask
	clients    clients

	failed    chan struct{}
	failOnce  sync.Once
	err       error           // set before failed is closed
	ctx       context.Context // ends when the node begins to stop
	stop      context.CancelFunc
	done      chan struct{} // closed by finish
	finish    func()
	wg        sync.WaitGroup
	closeOnce sync.Once
	closeErr  error
}

// Open opens a node and starts to serve. After an error, nothing is left open. The error is
// about a setting, a port or a folder. ctx only limits the start.
func (o Setup) Open(ctx context.Context) (*Node, error) {
	n := newNode(o)
	if err := n.open(ctx, o); err != nil {
		if n.listener != nil {
			err = errors.Join(err, n.listener.Close())
		}
		return nil, errors.Join(n.config.Hide(err), n.release())
	}
	n.indexes.Start()
	n.wg.Go(n.watch)
	n.wg.Go(n.settleNeeds)
	n.wg.Go(n.serveMonitor)
	n.wg.Go(n.sweepLinks)
	n.wg.Go(n.expireUploads)
	for _, c := range n.erasures {
		n.wg.Go(func() { n.runErasureTask(n.ctx, c) })
	}
	for _, p := range n.plugins.LeaderTasks {
		n.wg.Go(func() { n.runLeaderTask(p) })
	}
	n.wg.Go(func() {
		if err := n.server.Serve(n.tls.gated(n.listener)); err != nil {
			n.fail(fmt.Errorf("HTTP port: %w", err))
		}
	})
	if n.tls.acme != nil { // last, because the authority will call the port
		if err := n.tls.acme.Start(); err != nil {
			return nil, errors.Join(err, n.Close())
		}
	}
	return n, nil
}

func newNode(o Setup) *Node {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Plugins == nil {
		o.Plugins = plugins.Registered()
	}
	if o.Simulation == nil {
		o.Simulation = &noSimulation
	}
	log, recent := keepLog(o.Logger)
	done := make(chan struct{})
	ctx, stop := context.WithCancel(context.Background())
	return &Node{config: o.Config, below: o.Simulation, version: o.Version, known: o.Plugins, stderr: o.Stderr, exit: o.Exit,
		log: log, logLevel: o.LogLevel, recent: recent, failed: make(chan struct{}), ctx: ctx, stop: stop,
		done: done, finish: sync.OnceFunc(func() { close(done) })}
}

// listen opens the HTTP port. The server's origins need its number.
func (n *Node) listen() (err error) {
	c := &n.config.HTTP
	address := net.JoinHostPort(c.Host, strconv.Itoa(c.Port))
	if n.listener, err = n.below.Listen(address); err != nil {
		return fmt.Errorf("HTTP address %s: %w", address, err)
	}
	if bound, ok := n.listener.Addr().(*net.TCPAddr); ok {
		c.BoundPort = bound.Port
	}
	return nil
}

func (n *Node) open(ctx context.Context, o Setup) error {
	c := n.config
	err := n.listen() // first, because it is the most frequent problem, and easy to close again
	if err != nil {
		return err
	}
	if err = cmp.Or(c.CheckAppDir(), checkRecipients(c)); err != nil {
		return err
	}
	if n.name, err = NameOf(c); err != nil {
		return err
	}
	if n.tls, err = openTLS(c, n.name, n.listener.Addr(), n.log); err != nil {
		return err
	}
	if err := n.openPlugins(ctx); err != nil {
		return err
	}
	n.tracer = trace.Open(trace.Options{URL: c.TracesURL, OneIn: c.TracesOneIn, Node: n.name, Version: n.version.Version, Log: logging.Named(n.log, "traces")})
	events := new(health.StoreEvents)
	if err := n.openState(events); err != nil {
		return err
	}
	if n.cluster, err = cluster.Open(n.clusterConfig(events), n.state, n.store); err != nil {
		return err
	}
	if err := cmp.Or(n.checkNeeds(), n.openFiles()); err != nil {
		return err
	}
	var service *resource.Service
	if n.dispatcher, err = n.newDispatcher(); err == nil {
		service, err = n.service()
	}
	if err == nil {
		n.backups, err = newScheduler(n, logging.Named(n.log, "backup"))
		n.archive = newArchiver(n.backups, logging.Named(n.log, "archive"))
	}
	if err != nil { // not because of a setting: openPlugins has checked them
		return errors.Join(err, n.cluster.Start())
	}
	service.UseTracer(n.tracer)
	n.hub = live.New(live.Options{Service: service, State: n.state, Streams: c.Limits.Streams, PerUser: c.Limits.UserStreams, Log: logging.Named(n.log, "live")})
	n.server = api.New(api.Options{Service: service, Node: n.cluster, State: n.state, Config: c, Name: n.name, Live: n.hub, Tracer: n.tracer, Audit: n.audit,
		Version: n.version, Meter: n.meter, RequestLog: requestLog(&o), Logger: logging.Named(n.log, "api"),
		TLS: n.tls.serverTLS(), SettingsDiffer: n.cluster.SettingsDiffer, Files: n.transfers(service), Health: n.healthChecks()})
	n.cluster.Handle(service.Serve)
	n.cluster.HandleRPC(n.answer)
	n.cluster.GuardProposals(n.confirmFiles)
	n.resources = service
	if err := n.cluster.Start(); err != nil {
		n.cluster = nil // it closes itself if it does not start
		n.hub.Close(ctx)
		return err
	}
	n.dispatcher.Start()
	if n.files != nil {
		n.files.Start()
	}
	if !c.Memory {
		if n.admin, err = serveAdmin(n, c.Cluster.DataDir, logging.Named(n.log, "admin")); err != nil { // the file system may not support sockets
			n.log.Error("no admin channel: commands on this node will not work", "error", err)
		}
	}
	n.backups.start()
	n.archive.start()
	n.erasures = n.newErasureTasks()
	n.meter.Collect(n.metrics)
	return nil
}

// openPlugins loads the plugins in the settings, and checks everything that depends on nothing
// else, so that an invalid setting is found before anything is written.
func (n *Node) openPlugins(ctx context.Context) error {
	if err := n.loadPlugins(ctx); err != nil {
		return err
	}
	if err := n.openMonitor(ctx); err != nil {
		return err
	}
	n.meter = plugins.NewMeter(n.plugins.Metrics)
	if err := n.addPolicies(ctx); err != nil {
		return err
	}
	if _, err := n.kinds(); err != nil {
		return err
	}
	_, err := n.newDispatcher()
	return err
}

// addPolicies creates the authentication policies, in their order.
func (n *Node) addPolicies(ctx context.Context) error {
	reserved, _, _ := strings.Cut(plugins.LocalAdministrator, ":")
	for _, p := range n.config.Auth.Policies {
		if strings.EqualFold(p.Name, reserved) {
			return fmt.Errorf("multiauth.policies: no policy can be called %s, because %s is whoever runs commands on the node's machine", p.Name, plugins.LocalAdministrator)
		}
		if p.Use == config.BasicAuthPolicy {
			n.plugins.Add(auth.NewBasic(p.Name, n.config.Auth.UserIDSecret))
			continue
		}
		s := n.settings(p.Name, p.Use)
		s.Params = p.Params
		policy, err := n.known.Load(ctx, s)
		if err != nil {
			return err
		}
		n.plugins.Add(policy)
		if _, ok := policy.(plugins.Authenticator); !ok {
			return fmt.Errorf("multiauth.policies: %s lacks a method of plugins.Authenticator", p.Use)
		}
	}
	return nil
}

func (n *Node) openState(events *health.StoreEvents) error {
	options := store.Options{Dir: StoreFolder, FS: vfs.NewMem(), CacheBytes: n.config.Store.CacheBytes,
		OnEvent: events.On, Exit: n.exit, Prepare: fsm.CheckReceived}
	if !n.config.Memory {
		if err := cmp.Or(checkRoom(n.config.Cluster.DataDir), CheckRestored(n.config.Cluster.DataDir)); err != nil {
			return err
		}
		options.FS, options.Dir = nil, filepath.Join(n.config.Cluster.DataDir, StoreFolder)
	}
	n.below.Store(&options)
	var err error
	if n.store, err = store.Open(options); err != nil {
		return fmt.Errorf("data folder %q: %w", n.config.Cluster.DataDir, err)
	}
	if n.state, err = fsm.Open(n.store); err != nil {
		return err
	}
	if err := n.openAudit(); err != nil { // only now does the folder belong to this process
		return err
	}
	n.indexes, err = index.Open(n.state, index.Options{Log: logging.Named(n.log, "index"), HasRoom: n.hasRoomForIndexes})
	return err
}

// watch waits until the node's part in the cluster, or its state, fails.
func (n *Node) watch() {
	select {
	case <-n.cluster.Failed():
		n.fail(n.cluster.Err())
	case <-n.state.Halted():
		n.fail(n.state.HaltError())
	case <-n.ctx.Done():
	}
}

func (n *Node) fail(err error) {
	n.failOnce.Do(func() {
		n.err = err
		close(n.failed)
		n.finish()
	})
}

// Done returns a channel that is closed when the node no longer serves: it has failed for good, or
// Close has ended. A node that has failed must still be closed.
func (n *Node) Done() <-chan struct{} { return n.done }

// Err returns why the node has failed, or nil if it has not.
func (n *Node) Err() error {
	select {
	case <-n.failed:
		return n.err
	default:
		return nil
	}
}

// Name returns the node's name in the cluster.
func (n *Node) Name() string { return n.name }

// URL returns the root of the API for clients on this machine, such as
// "http://127.0.0.1:8888/v1/".
func (n *Node) URL() string {
	if domains := n.config.HTTP.ACME.Domains; len(domains) > 0 { // the certificate fits no other name
		_, port, _ := net.SplitHostPort(n.listener.Addr().String())
		return "https://" + strings.TrimSuffix(net.JoinHostPort(domains[0], port), ":443") + "/v1/"
	}
	scheme := "http://"
	if n.tls.public != nil {
		scheme = "https://"
	}
	return scheme + reachable(n.listener.Addr()) + "/v1/"
}

// WaitReady waits until the node serves linearizable reads. The error is that of ctx, or says that
// the node has failed or is closed.
func (n *Node) WaitReady(ctx context.Context) error { return n.cluster.WaitReady(ctx) }

// Close stops the node. It hands leadership over, waits for running requests within the
// configured time, and releases the port and the folder. It may be called more than once.
func (n *Node) Close() error {
	n.closeOnce.Do(func() { n.closeErr = n.close() })
	n.finish()
	return n.closeErr
}

// failedGrace is how long a node that has failed for good, for example because it was removed,
// waits for running requests. They cannot succeed here, and their clients can ask another node.
const failedGrace = 2 * time.Second

func (n *Node) close() error {
	n.stop()
	n.store.BeginStop()
	n.cluster.BeginStop()
	limit := n.config.Timeouts.Shutdown
	select {
	case <-n.cluster.Failed():
		limit = min(limit, failedGrace)
	default:
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	n.archive.close()
	n.backups.close()
	commands := make(chan error, 1) // they end beside the requests, so as not to use up their time
	go func() { commands <- n.admin.close(ctx, n.log) }()
	n.dispatcher.Close() // first, while this node may still lead and can log its cursors
	if n.cluster.IsLeader() {
		if err := n.cluster.TransferLeadership("shutdown"); err != nil {
			n.log.Debug("no other node takes over leadership", "error", err)
		}
	}
	n.clients.closeIdle()
	err := n.server.Shutdown(ctx) // running writes go to the new leader
	if err != nil {
		n.log.Warn("some requests were cut off", "error", err)
	}
	closing := <-commands
	n.indexes.Close(ctx)
	n.monitor.close()
	n.wg.Wait()
	return errors.Join(closing, n.release())
}

// release closes everything that is open, in the right order.
func (n *Node) release() error {
	var errs []error
	n.monitor.close()
	if n.files != nil {
		n.files.Close()
	}
	if n.cluster != nil {
		ctx, cancel := context.WithTimeout(context.Background(), n.config.Timeouts.Shutdown)
		defer cancel()
		errs = append(errs, n.cluster.Shutdown(ctx))
	}
	n.tracer.Close()
	n.audit.Close()
	errs = append(errs, n.closePlugins())
	if n.store != nil {
		select {
		case <-n.failed: // the reason may be a disk that is full or hangs
		default: // orderly: the next start continues where this one ended
			errs = append(errs, n.store.Flush())
		}
		errs = append(errs, n.store.Close())
	}
	return errors.Join(append(errs, n.tls.close())...)
}
