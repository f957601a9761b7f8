package node

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"os"
	"slices"
	"strings"

	"golang.org/x/sync/singleflight"

	"quinto/api"
	"quinto/api/attach/links"
	"quinto/api/plan/quotas"
	"quinto/api/protocol"
	"quinto/api/resource"
	"quinto/cluster"
	"quinto/cluster/health"
	"quinto/internal/logging"
	"quinto/plugins"
	"quinto/plugins/dispatch"
)

func (n *Node) clusterConfig(events *health.StoreEvents) cluster.Config {
	c := n.config
	settings := cluster.Config{
		Name: n.name, DataDir: c.Cluster.DataDir, Memory: c.Memory,
		ClusterAddr: c.Cluster.Address, GossipAddr: c.Cluster.Gossip, HTTPAddr: n.httpAddr(), PublicURL: c.HTTP.PublicURL,
		Join: c.Cluster.Join, Expect: c.Cluster.Expect, Replica: c.Cluster.Replica, Zone: c.Cluster.Zone, LeaderZones: c.Cluster.LeaderZones,
		HeartbeatTimeout: c.Raft.HeartbeatTimeout, ElectionTimeout: c.Raft.ElectionTimeout,
		LeaderLease: c.Raft.LeaseTimeout, CommitTimeout: c.Raft.CommitTimeout,
		SnapshotBytes: c.Raft.SnapshotLogBytes, TrailingBytes: c.Raft.TrailingLogBytes,
		SnapshotEntries: uint64(c.Raft.SnapshotEntries), TrailingEntries: uint64(c.Raft.TrailingEntries),
		PendingWrites: c.Limits.PendingWrites, Events: events, Logger: n.log, Now: nodeClock(n.name),
		TLS: n.tls.cluster, GossipKeys: n.tls.gossip, GossipLabel: c.Cluster.Transport.Label,
		InsecurePlaintext: c.Cluster.Transport.InsecurePlaintext, SettingFingerprints: c.Fingerprints, Tracer: n.tracer,
		StallTimeout: c.Health.StallTimeout, StallExit: c.Health.StallExit, StuckAfter: c.Health.StuckAfter,
		ClockWarn: c.Health.ClockWarn, ClockMax: c.Health.ClockMax, MinFreeBytes: c.Health.MinFreeBytes, FileReserveBytes: fileReserveBytes(c),
		RemoveDead: c.Health.RemoveDead, DeadAfter: c.Health.DeadAfter, MinVoters: c.Health.MinVoters, LostAfter: c.Health.LostAfter,
		ArchiveHoldBytes: holdBytes(c), FeatureLevel: uint32(c.Cluster.FeatureLevel),
		Secret: clusterSecret(c.Auth.UserIDSecret), Program: n.version.Version, Expires: n.tls.expires, Exit: n.exit,
	}
	settings.OnChange = func(how, name string, err error) { n.auditOwn("member."+how, name, err) }
	n.below.Cluster(&settings)
	return settings
}

// httpAddr returns the address of this node's API for other nodes. It is empty without a port.
func (n *Node) httpAddr() string {
	if n.listener == nil {
		return ""
	}
	return advertised(n.listener.Addr(), n.config.Cluster.Address)
}

func (n *Node) service() (*resource.Service, error) {
	kinds, err := n.kinds()
	if err != nil {
		return nil, err
	}
	if rules := included[links.Rules](n.plugins); rules != nil {
		rules.UseCopies(n.capabilities())
	}
	service, err := resource.New(n.cluster, resource.Options{
		Config: n.withGrants(kinds), Kinds: kinds,
		Authenticators: n.plugins.Authenticators,
		Announcer:      n.announcer(),
		Hooks:          n.plugins.BeforeCommit,
		Declarations:   n.plugins.Declarations,
		Meter:          n.meter,
		Audit:          n.audit,
		Providers:      n.plugins.Capabilities,
		Endpoints:      n.routes(),
		Aliases:        n.plugins.Aliases,
		Attachments:    included[links.Rules](n.plugins),
		Quotas:         included[quotas.Limits](n.plugins),
		Version:        n.version.Version,
		ConfigInfo:     configInfo(n.config.Path),
		Logger:         logging.Named(n.log, "resource"),
		Other: func(ctx context.Context, r *protocol.Request) *protocol.Response {
			return n.server.BatchPart(ctx, r) // exists before the first request arrives
		},
	})
	if err != nil {
		return nil, err
	}
	service.AfterCommit(n.dispatcher.Await)
	if n.files != nil {
		service.UseFiles(n.confirmFile)
	}
	for _, p := range n.plugins.LeaderTasks {
		p.Attach(host{service.Planner, n})
	}
	return service, nil
}

func (n *Node) capabilities() (all []plugins.Capability) {
	for _, p := range n.plugins.Capabilities {
		all = append(all, p.Capabilities()...)
	}
	return all
}

// healthChecks returns what the store of files and the plugins add to the heartbeat.
func (n *Node) healthChecks() map[string]func(context.Context) error {
	checks := map[string]func(context.Context) error{}
	if n.files != nil {
		checks["attachments"] = n.files.Health
	}
	var calls singleflight.Group
	for _, c := range n.capabilities() {
		if c.Health == nil {
			continue
		}
		checks[c.Name] = func(context.Context) error {
			_, err, _ := calls.Do(c.Name, func() (_ any, err error) {
				defer n.survive(&err)
				ctx, cancel := context.WithTimeout(n.ctx, n.config.Timeouts.Heartbeat) // a client that leaves must not fail the others
				defer cancel()
				return nil, c.Health(ctx)
			})
			return err
		}
	}
	return checks
}

// announcer returns the plugin that tells users of new credentials, or nil.
func (n *Node) announcer() plugins.Announcer {
	for _, p := range n.plugins.Routes {
		if a, ok := p.(plugins.Announcer); ok {
			return a
		}
	}
	return nil
}

// included returns the settings of a part of the server that `includes` switches on, or nil if it is off.
func included[T any](set *plugins.Set) *T {
	for _, p := range set.Capabilities {
		if settings, ok := any(p).(*T); ok {
			return settings
		}
	}
	return nil
}

func (n *Node) pluginSettings() []plugins.Settings {
	var all []plugins.Settings
	for _, name := range n.config.Includes {
		private := name == plugins.PrometheusModule && n.config.MetricsAddress != "" // openMonitor loads it
		if slices.Contains(n.known.Plugins(), name) && !private {
			all = append(all, n.settings(name, name))
		}
	}
	for _, m := range n.known.Modules() {
		if s := n.settings(m.Name, m.Name); m.Auto != nil && m.Auto(&s) && !slices.Contains(n.config.Includes, m.Name) {
			all = append(all, s)
		}
	}
	return all
}

// settings returns what every plugin gets.
func (n *Node) settings(name, use string) plugins.Settings {
	return plugins.Settings{Name: name, Use: use, Log: logging.Named(n.log, "plugins"), Lookup: n.config.Lookup, Names: n.config.Names, Principals: n.config.Privileged,
		Variables: n.config.Variables, AdminOrigins: n.config.HTTP.AdminOrigins(), ReadOnly: n.config.ReadOnly, Trial: n.config.Trial(), Local: n.config.Reachable() == ""}
}

// PluginSettings returns what a module gets from a node with these options. It is for commands.
func PluginSettings(o Setup, module string) plugins.Settings {
	return newNode(o).settings(module, module)
}

// requestLog returns the log of requests according to the settings, or nil.
func requestLog(o *Setup) *api.RequestLog {
	to := o.Stderr
	if o.Config.Logging.Stdout {
		to = o.Stdout
	}
	if to == nil {
		return nil
	}
	return api.NewRequestLog(o.Config, to)
}

func (n *Node) newDispatcher() (*dispatch.Dispatcher, error) {
	s := n.config.Store
	hidden := map[string][]string{}
	for _, k := range n.pluginKinds() {
		hidden[k.Plural] = k.Hidden
	}
	testers := map[string]plugins.Tester{}
	for _, h := range n.plugins.BeforeCommit {
		if t, ok := h.(interface {
			plugins.Tester
			Name() string
		}); ok {
			testers[t.Name()] = t
		}
	}
	options := dispatch.Options{
		Testers: testers, Watchers: n.config.StatusPrincipals, Operators: n.config.HooksPrincipals,
		Hidden: hidden,
		Leader: n.cluster, State: n.state, Notifiers: n.notifiers(n.listeners), Declarers: n.plugins.Declarers, Observers: n.plugins.Observers,
		Log: logging.Named(n.log, "dispatch"), Meter: n.meter,
		Retention: dispatch.Retention{Keep: uint64(s.EventsRetained), HardCap: uint64(s.EventsMaximum), Bytes: uint64(s.EventsMaxBytes), Age: s.EventsAge},
		HandOver:  func(reason string) error { return n.cluster.TransferLeadership(reason) },
	}
	n.below.Dispatch(&options)
	return dispatch.New(options)
}

func (n *Node) routes() []plugins.Route {
	all := append(n.dispatcher.Routes(), n.operatorRoutes()...)
	for _, p := range n.plugins.Routes {
		all = append(all, p.Routes()...)
	}
	return all
}

// configInfo returns what Kinto's hello view shows about the settings file: path, SHA-256 and
// time. It is nil without a file.
func configInfo(path string) []byte {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil
	}
	sum := sha256.Sum256(text)
	b, err := json.Marshal(struct {
		Path     string `json:"path"`
		Hash     string `json:"hash"`
		Modified string `json:"modified"`
	}{path, hex.EncodeToString(sum[:]), info.ModTime().Format("2006-01-02T15:04:05.000000")})
	if err != nil {
		return nil
	}
	return b
}

// OneLine returns the text of err in one line. The text of errors.Join has several.
func OneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }
