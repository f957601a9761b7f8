package config

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"quinto/internal/setting"
	"quinto/plugins"
)

const (
	// HostKey and PortKey are the names of [server:main]'s settings in Options.Flags.
	HostKey = serverPrefix + "host"
	// PortKey is the TCP port. As a flag, it also sets `%(http_port)s` in the file.
	PortKey = serverPrefix + "port"
	// DefaultPort is the value of `%(http_port)s` without a flag, as in `kinto start`.
	DefaultPort = "8888"
)

// Options say where Load gets the settings from.
type Options struct {
	// Path is the INI file; empty: none.
	Path string
	// Environ is the environment as os.Environ returns it.
	Environ []string
	// Flags are settings from the command line, by their names in the table (`quinto.data_dir`,
	// HostKey, PortKey). They win over everything else.
	Flags map[string]string
	// Modules are the plugins and the classes of authentication policies that the program has.
	Modules []plugins.Module
	// Beside is for a command that reads the settings of a node which may get other settings
	// from flags. The settings about the connections to other nodes may then be incomplete.
	Beside bool
}

// entry is a value and where it comes from, for errors.
type entry struct {
	text, source, section, key string
	file                       string // that text was read from, which makes it a secret; see readSecrets
}

// loader collects the values for one Load, by name without `kinto.`.
type loader struct {
	opts     Options
	declared declarations     // by opts.Modules
	env      map[string]entry // by variable
	values   map[string]entry
	logging  Logging

	ofWaitress []string // keys of [server:main] for Kinto's own HTTP server

	adopted       atomic.Pointer[Config] // see Config.Current
	formerSecrets []string               // from before reloads; kept lines of the log may have them

	mu       sync.Mutex
	lookedUp map[string]entry // what plugins have found in the environment
}

// Load reads the file, the environment and the flags. The error is one line and
// wraps ErrInvalid.
func Load(opts Options) (*Config, error) {
	l := &loader{opts: opts, declared: declaredBy(opts.Modules), env: environment(opts.Environ), values: map[string]entry{}, lookedUp: map[string]entry{}}
	if err := l.readFile(); err != nil {
		return nil, err
	}
	if err := l.readSecrets(); err != nil {
		return nil, err
	}
	for _, row := range l.table() {
		if !strings.HasPrefix(row.Name, serverPrefix) {
			l.fromEnv(row.Name)
		}
	}
	for _, name := range slices.AppendSeq(l.declared.patterns(), maps.Keys(l.values)) {
		if !strings.HasPrefix(name, serverPrefix) {
			l.fromEnv(name)
		}
	}
	for name, text := range opts.Flags {
		l.values[name] = entry{text: text, source: "command line", key: name}
	}
	return l.build()
}

// build checks the collected values, and makes a Config of them.
func (l *loader) build() (*Config, error) {
	c := &Config{Path: l.opts.Path, Principals: map[string][]string{}, from: l, Logging: l.logging,
		CacheExpires: map[string]int64{}, Disabled: map[string]bool{}, IDGenerators: map[string]string{}}
	for _, row := range l.table() {
		if err := l.assign(c, row); err != nil {
			return nil, err
		}
	}
	if slices.ContainsFunc(c.Includes, l.dangerousWithout) {
		return nil, l.value("includes").fail("this program has no such signer, so nothing would be reviewed or signed", "kinto_remote_settings, in a program with plugins/signer")
	}
	c.Includes = l.opts.withParts(c.Includes)
	c.Memory = setting.Text(l.values["storage_backend"].text) == memoryStorage
	c.Logging.JSON = c.Logging.JSON || c.LogFormat == "json"
	c.EOS.At, _ = parseDate(c.EOS.Date) // checked by its row
	if err := l.edgeFamilies(c); err != nil {
		return nil, err
	}
	if err := l.policies(c); err != nil {
		return nil, err
	}
	if err := l.listeners(c); err != nil {
		return nil, err
	}
	if c.Trial() {
		c.Principals["account_create"] = append(c.Principals["account_create"], everyone)
	}
	l.sortOut(c)
	c.Privileged = l.privileged()
	if c.Sessions.AdminSecondFactor {
		c.Sessions.Guarded = l.administrators()
	}
	c.answers = l.answering()
	return c, l.crossChecks(c)
}

func (l *loader) readFile() error {
	if l.opts.Path == "" {
		return nil
	}
	f, err := readFile(l.opts.Path, map[string]string{"http_port": l.httpPort()})
	if err != nil {
		return err
	}
	l.logging = f.logging
	for _, key := range slices.Sorted(maps.Keys(f.app)) {
		name := strings.TrimPrefix(key, kintoPrefix)
		if other, twice := l.values[name]; twice && other.text != f.app[key] {
			return &SettingError{Source: f.path, Section: appSection, Key: key, Problem: "is in conflict with " + other.key, Allowed: "one of the two, or the same value"}
		}
		l.values[name] = entry{text: f.app[key], source: f.path, section: appSection, key: key}
	}
	if use := l.values["use"]; strings.HasPrefix(use.text, "config:") {
		return &SettingError{Source: f.path, Section: appSection, Key: use.key, Problem: "other files cannot be included", Allowed: "egg:kinto"}
	}
	for key, text := range f.server {
		if key == "host" || key == "port" {
			l.values[serverPrefix+key] = entry{text: text, source: f.path, section: serverSection, key: key}
		} else if key != "use" && text != "" {
			l.ofWaitress = append(l.ofWaitress, key)
		}
	}
	return nil
}

func (l *loader) httpPort() string {
	if port := l.opts.Flags[PortKey]; port != "" {
		return port
	}
	return DefaultPort
}

func environment(environ []string) map[string]entry {
	env := make(map[string]entry, len(environ))
	for _, pair := range environ {
		if name, value, ok := strings.Cut(pair, "="); ok {
			env[name] = entry{text: value, source: "environment", key: name}
		}
	}
	return env
}

// lookup finds a setting that has no row.
func (l *loader) lookup(name string) (string, bool) {
	if from, ok := l.environ(name); ok {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.lookedUp[name] = from
		return from.text, true
	}
	from, ok := l.values[name]
	return from.text, ok
}

// fromEnv replaces a setting with the value from the environment. The name with the prefix wins.
func (l *loader) fromEnv(name string) {
	if from, ok := l.environ(name); ok {
		l.values[name] = from
	}
}

var underscores = strings.NewReplacer(".", "_", "-", "_")

// kintoVariable may stand before the name of a variable.
const kintoVariable = "KINTO_"

// variableOf returns the name of a setting in the environment, without kintoVariable.
func variableOf(name string) string { return strings.ToUpper(underscores.Replace(name)) }

func (l *loader) environ(name string) (entry, bool) {
	variable := variableOf(name)
	for _, variable := range []string{kintoVariable + variable, variable} {
		if from, ok := l.env[variable]; ok {
			return from, true
		}
	}
	return entry{}, false
}

func (l *loader) assign(c *Config, row Setting) error {
	from, given := l.values[row.Name]
	if !given {
		from = entry{text: row.Default, source: "default", key: row.Name}
		if row.Name == PortKey {
			from.text = l.httpPort()
		}
	}
	row.Secret = row.Secret || from.file != ""
	if problem := row.assign(c, from.text); problem != nil {
		return from.fail(problem.Problem, problem.Allowed)
	}
	return nil
}

// fail returns an error about a value, and says where it comes from.
func (e entry) fail(problem, allowed string) error {
	return &SettingError{Source: e.source, Section: e.section, Key: e.key, Problem: problem, Allowed: allowed}
}

// sortOut lists settings from the file and the environment that have no effect.
func (l *loader) sortOut(c *Config) {
	knows := knowledge(l.declared)
	for name, from := range l.values {
		if strings.HasPrefix(name, serverPrefix) {
			continue
		}
		c.Names = append(c.Names, name)
		switch known, effect := knows(name); {
		case !known:
			c.Unknown = append(c.Unknown, from.key)
		case !effect && from.text != "":
			c.noteNoEffect(from.key, cmp.Or(adviceFor(name), noPlugin))
		}
	}
	l.sortOutEnvironment(c)
	for _, key := range l.ofWaitress {
		c.noteNoEffect("["+serverSection+"] "+key, adviceForServer(key))
	}
	for _, plugin := range c.Includes {
		if l.opts.plugin(plugin) == nil {
			c.noteNoEffect("includes "+plugin, noSuchPlugin)
		}
	}
	if from, given := l.values["signer.resources"]; given && !slices.Contains(c.Includes, signerPlugin) {
		c.noteNoEffect(from.key, "add kinto_remote_settings to includes, or nothing is reviewed or signed")
	}
	slices.Sort(c.Names)
	slices.Sort(c.Variables)
	slices.Sort(c.Unknown)
	slices.Sort(c.NoEffect)
}

const signerPlugin = "kinto_remote_settings.signer"

// dangerousWithout reports whether a missing plugin would protect data from other users. A
// warning would not be enough then.
func (l *loader) dangerousWithout(plugin string) bool {
	if plugin == "kinto_remote_settings" {
		plugin = signerPlugin
	}
	return l.opts.plugin(plugin) == nil && (plugin == signerPlugin || plugin == "kinto_signer")
}

// crossChecks checks rules that involve more than one setting.
func (l *loader) crossChecks(c *Config) error {
	c.Cluster.Join = splitCommas(c.Cluster.Join)
	if !l.opts.Beside {
		if err := l.transportChecks(c); err != nil {
			return err
		}
	}
	if err := l.adminHostChecks(&c.HTTP); err != nil {
		return err
	}
	many, name := len(c.Cluster.Join) > 0, "quinto.join"
	if !many && c.Cluster.Expect > 0 {
		many, name = true, "quinto.expect"
	}
	switch {
	case c.Cluster.Replica && c.Cluster.Expect > 0:
		return l.value("quinto.replica").fail("is given together with quinto.expect, but a replica does not start a cluster", "one of the two")
	case c.Cluster.Replica && !many && !l.opts.Beside:
		return l.value("quinto.replica").fail("quinto.join is missing", "the gossip addresses of the voters there")
	case len(c.Cluster.LeaderZones) > 0 && c.Cluster.Zone == "" && !l.opts.Beside:
		return l.value("quinto.leader_zones").fail("quinto.zone is missing", "a zone for each node")
	case many && c.Memory:
		return l.values[name].fail("a node whose storage backend is memory cannot be one of several", "a single node, or the durable storage backend")
	case many && !l.opts.Beside && (c.Cluster.Address == "" || c.Cluster.Gossip == ""):
		return l.values[name].fail("quinto.cluster or quinto.gossip is missing", "HOST:PORT for both")
	case len(c.HTTP.ACME.Domains) > 0 && (!c.Cluster.Alone() || c.Cluster.Gossip != ""):
		return l.value("quinto.acme_domains").fail("the authority's challenge could reach another node", "a single node without quinto.gossip; for several, quinto.http_tls_cert or a proxy")
	case len(c.HTTP.ACME.Domains) > 0 && c.HTTP.TLSCert != "":
		return l.value("quinto.acme_domains").fail("is given together with quinto.http_tls_cert", "one of the two")
	case c.Raft.ElectionTimeout < c.Raft.HeartbeatTimeout:
		return l.value("quinto.election_timeout_ms").fail("is less than quinto.heartbeat_timeout_ms", "at least that")
	case c.Raft.LeaseTimeout > c.Raft.HeartbeatTimeout:
		return l.value("quinto.lease_timeout_ms").fail("is more than quinto.heartbeat_timeout_ms", "at most that")
	case c.Health.StallExit <= c.Health.StallTimeout:
		return l.value("quinto.stall_exit_seconds").fail("is not more than quinto.stall_timeout_seconds", "more than that")
	case c.Health.ClockMax < c.Health.ClockWarn:
		return l.value("quinto.clock_max_seconds").fail("is less than quinto.clock_warn_seconds", "at least that")
	case c.Limits.RecordBytes > c.Limits.BodyBytes:
		return l.value("quinto.limit_record_bytes").fail("is more than quinto.limit_body_bytes", "at most that")
	case c.Backup.ArchiveLog && c.Backup.To == "":
		return l.value("quinto.archive_log").fail("quinto.backup_to is empty", "a place for the archives that the log goes with")
	case c.Store.EventsMaximum < c.Store.EventsRetained:
		return l.value("quinto.events_maximum").fail("is less than quinto.events_retained", "at least that")
	}
	return nil
}

// privileged collects the principals of all settings that give rights, including those of plugins.
func (l *loader) privileged() (all []string) {
	for name, from := range l.values {
		if strings.HasSuffix(name, "_principals") {
			all = append(all, setting.List(from.text)...)
		}
	}
	for variable, from := range l.env { // plugins look up settings that have no row
		if strings.HasSuffix(variable, "_PRINCIPALS") {
			all = append(all, setting.List(from.text)...)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// value returns a setting and where it comes from, even if it has its default value.
func (l *loader) value(name string) entry {
	if from, given := l.values[name]; given {
		return from
	}
	return entry{source: "default", key: name}
}

func splitCommas(list []string) []string {
	return strings.FieldsFunc(strings.Join(list, ","), func(r rune) bool { return r == ',' })
}
