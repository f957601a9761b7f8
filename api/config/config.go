// Package config turns Kinto's INI file and environment into one typed Config.
//
// Names, syntax and precedence are the same as in Kinto. [server:main] says where to listen, and
// [app:main] has everything else, with `%(name)s` interpolation. A key can have the prefix
// `kinto.`. The environment (upper case, `.` and `-` as `_`, with or without KINTO_) wins over
// the file, and a flag on the command line wins over both. quinto's own keys start with
// `quinto.`. One table (settings.go, settings_kinto.go, settings_quinto.go) has each setting
// with its default, limits and meaning. The parser, the list of known names and
// docs/reference/settings.md all use it.
//
// Plugins declare their own settings in their plugins.Module. A Config is plain data that is created
// at the start and only read afterwards. A reload makes a new one: see Config.Current.
//
// The API of this package is not stable.
package config

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"quinto/plugins"
)

// ErrInvalid is wrapped by every error about a setting that cannot be used. The text of such an
// error is one line: where the setting is, its key, what is wrong, and what is allowed.
var ErrInvalid = errors.New("invalid setting")

// SettingError says which setting is wrong. It wraps ErrInvalid.
type SettingError struct {
	// Source is where the value comes from: a file's path, "environment" or "command line".
	Source string
	// Section is the INI section ("app:main"), empty outside a file.
	Section string
	// Key is the name as it was written there.
	Key string
	// Problem says what is wrong.
	Problem string
	// Allowed says what would be right. It may be empty.
	Allowed string
}

// Error returns one line that says where the setting is, its key, what is wrong, and what is
// allowed.
func (e *SettingError) Error() string {
	parts := []string{e.Source}
	if e.Section != "" {
		parts = append(parts, "["+e.Section+"]")
	}
	if e.Key != "" {
		parts = append(parts, e.Key)
	}
	parts = append(parts, e.Problem)
	text := strings.Join(parts, ": ")
	if e.Allowed != "" {
		text += " (allowed: " + e.Allowed + ")"
	}
	return strings.ReplaceAll(text, "\n", " ")
}

// Unwrap makes errors.Is(err, ErrInvalid) true.
func (e *SettingError) Unwrap() error { return ErrInvalid }

// Config has all settings of a node.
type Config struct {
	// Path is the INI file that was read, empty if there was none.
	Path string

	// HTTP is where the node listens and how it names itself in URLs.
	HTTP HTTP
	// Project is what the hello view shows about the service.
	Project Project
	// CORS is what web pages from other sites may do.
	CORS CORS
	// EOS is the end of the service.
	EOS EOS
	// Redirects are the automatic redirects.
	Redirects Redirects
	// CacheExpires is for how many seconds answers to anonymous clients may be cached, by
	// resource ("record"). For records there are also "<bucket>.record",
	// "<bucket>.<collection>.record" and the older forms with `_` (conformance row 8.4).
	CacheExpires map[string]int64
	// Disabled has the endpoints that settings turn off. Use EndpointEnabled to read it.
	Disabled map[string]bool
	// IDGenerators are the names of Kinto's classes that generate ids, by resource.
	IDGenerators map[string]string
	// Auth is how users authenticate.
	Auth Auth
	// Principals are permissions granted by settings (conformance row 5.3), by
	// "<resource>_<permission>", for example "bucket_create". Use Granted to read it.
	Principals map[string][]string

	// Names are the names of the settings that are given, sorted.
	Names []string
	// Variables are the names of the environment's variables, without a leading KINTO_, sorted.
	Variables []string
	// Privileged are all principals to which a setting named …_principals gives rights, sorted.
	Privileged []string

	// Memory is true if the storage backend is named `…memory`. All data is then lost when the
	// process ends.
	Memory bool
	// ReadOnly refuses every write with 405 (conformance row 8.2).
	ReadOnly bool
	// Backoff asks clients to wait this many seconds between requests. 0: the header is not sent
	// (conformance row 8.3).
	Backoff int
	// BackoffPercentage is the percentage of answers that have the header Backoff.
	BackoffPercentage int
	// SchemaValidation validates writes with the JSON schemas of the collection and the bucket
	// (conformance row 4.9).
	SchemaValidation bool
	// SchemaBacktracking allows patterns in schemas that RE2 does not support, with a time limit
	// for each match.
	SchemaBacktracking bool
	// PermissionsEndpoint serves `/permissions` (conformance row 5.4).
	PermissionsEndpoint bool
	// ExplicitPermissions adds the creator to an object's `write` permission (conformance row 5.2).
	ExplicitPermissions bool
	// AsKinto turns off the protections that Kinto's own tests would notice.
	AsKinto bool
	// Includes are the plugins to load, by Kinto's module names, in order.
	Includes []string
	// Listeners are the configured notifiers (`event_listeners`), in order.
	Listeners []Listener

	// Limits are the limits for one request, one node and one queue.
	Limits Limits
	// Timeouts are the limits of time.
	Timeouts Timeouts
	// Cluster says where the node's data is, and how it finds other nodes.
	Cluster Cluster
	// Raft has the timing of the replicated log, and says when the log is cut.
	Raft Raft
	// Health says when the cluster raises an alarm or reacts to a fault.
	Health Health
	// Store has the sizes of the local store and of the event log.
	Store Store
	// Backup says when and where archives are made.
	Backup Backup
	// S3 has the credentials for S3.
	S3 S3Keys
	// Forced are the names in ForceSetting.
	Forced []string
	// Attachments are the limits of files on records.
	Attachments Attachments

	// ExposeRevision lets browsers read Quinto-Revision (Access-Control-Expose-Headers).
	ExposeRevision bool
	// MetricsFields are the ids of a URL that become labels of its measurements.
	MetricsFields []string
	// MetricsIDs puts the ids of objects and users into metrics.
	MetricsIDs bool
	// Logging says whether and how requests are logged.
	Logging Logging
	// LogLevel is "error", "warn", "info" or "debug", and LogFormat "text" or "json".
	LogLevel, LogFormat string
	// MetricsAddress is HOST:PORT for metrics and health. Empty: there is no such port.
	MetricsAddress string
	// TracesURL takes traces by OTLP/HTTP. Empty: the variables OTEL_* decide.
	TracesURL string
	// TracesOneIn says that one in so many requests gets a trace without asking. 0: none.
	TracesOneIn int
	Audit       Audit

	// Admins are the principals that may do everything with all data.
	Admins []string
	// StatusPrincipals may read the cluster's status over HTTP from other machines.
	StatusPrincipals []string
	// ClusterPrincipals may read the cluster's status, change its members, and see and make backups
	// over HTTP.
	ClusterPrincipals []string
	// HooksPrincipals may read the state of event listeners and control them over HTTP.
	HooksPrincipals []string

	// SessionIdle is how long a short session lasts that is not renewed.
	SessionIdle time.Duration
	Sessions    Sessions
	Quota       Quota
	// UserRate limits the requests of one user.
	UserRate plugins.Rate

	// Unknown are the keys in the file that neither quinto nor Kinto has, sorted.
	Unknown []string
	// NoEffect are keys, plugins and policies of Kinto that are accepted, but have no effect,
	// sorted.
	NoEffect []string
	advised  map[string][]string // the same, by what to do instead

	from    *loader           // nil unless Load has made this
	answers map[string]string // settings that change answers, for Fingerprints
}

// Lookup returns the text of any setting of [app:main] by its name without `kinto.`, with the
// usual precedence. ok is false if it is not set. It is for plugins, whose settings are not in
// the table.
func (c *Config) Lookup(name string) (text string, ok bool) {
	if c.from == nil {
		return "", false
	}
	return c.Current().from.lookup(name)
}

// HTTP is the public port.
type HTTP struct {
	// Host is the address or name to listen on.
	Host string
	// Port is the TCP port to listen on; 0: any free port.
	Port int
	// BoundPort is the port that the node has got. The node sets it before anybody reads it.
	BoundPort int
	// PublicScheme replaces the scheme in URLs in answers ("http" or "https"). Empty: the
	// request's.
	PublicScheme string
	// PublicHost replaces host and port in URLs in answers. Empty: the request's.
	PublicHost string
	// PublicURL is where clients reach this very node. Empty: they are not told.
	PublicURL string
	// AppDir is a folder whose files are served outside /v1, and AppPolicy replaces their
	// Content-Security-Policy. Both can be empty.
	AppDir, AppPolicy string
	// AdminHost is HOST or HOST:PORT of the admin page. It can be empty: see AdminOrigins.
	AdminHost string
	// HSTS is how long browsers keep to HTTPS, if the port has TLS. 0: they are not told.
	HSTS time.Duration
	// StreamUsers says that streams and feeds show who made a change.
	StreamUsers bool
	// TLSCert and TLSKey are PEM files. With them, the port only serves HTTPS.
	TLSCert, TLSKey string
	// ACME gets certificates instead of these files.
	ACME ACME
	// TrustedProxies are believed when they say in X-Forwarded-For where a request comes from.
	TrustedProxies []netip.Prefix
	// CompressFrom is the length from which answers are compressed. 0: never.
	CompressFrom int
}

// Project is what the hello view and error messages say about the service.
type Project struct {
	// Name is `project_name` in the hello view.
	Name string
	// Version is `project_version`; empty: the program's own version.
	Version string
	// Docs is `url` in the hello view.
	Docs string
	// ErrorInfoLink is `info` in the body of an error.
	ErrorInfoLink string
	// VersionJSONPath is the file that `__version__` returns.
	VersionJSONPath string
	// VersionNeedsFile makes `__version__` answer 500 if the file does not exist, as Kinto does.
	VersionNeedsFile bool
	// RootCacheExpires is how long the hello view may be cached.
	RootCacheExpires time.Duration
}

// Auth has the authentication policies, in the order in which they are tried.
type Auth struct {
	// UserIDSecret is the key of the HMAC that makes the ids of basic auth users (conformance
	// row 6.2).
	UserIDSecret string
	// Policies are tried in order. The first one that recognises the user wins (conformance row
	// 6.1). Policies with an unsupported class are left out, and listed in Config.NoEffect.
	Policies []Policy
}

// Policy is one entry of `multiauth.policies`.
type Policy struct {
	// Name is the prefix of the policy's user ids.
	Name string
	// Use is Kinto's dotted name of the class.
	Use string
	// Params are the other `multiauth.policy.<name>.*` settings.
	Params map[string]string
}

// Listener is one entry of `event_listeners` (conformance row 12.4).
type Listener struct {
	// Name is unique among the listeners.
	Name string
	// Use names the module, for example `quinto.webhook`.
	Use string
	// Actions are the actions that are notified: create, update, delete, read.
	Actions []string
	// Resources are the kinds that are notified (record, collection, …). Empty: all.
	Resources []string
	// URL is the URL of the receiver.
	URL string
	// Secret signs the messages.
	Secret string
	// Params are all other `event_listeners.<name>.*` settings.
	Params map[string]string
}

// Limits are the limits of what is accepted and kept.
type Limits struct {
	// BodyBytes limits the body of a request, after decompression.
	BodyBytes int
	// Ahead is how far in the future a client's last_modified may be.
	Ahead time.Duration
	// RecordBytes limits the compact JSON of one stored object.
	RecordBytes int
	// QueryBytes limits path and query string together.
	QueryBytes int
	// HeaderBytes limits all header lines together, without the request line.
	HeaderBytes int
	// JSONDepth limits the nesting of arrays and objects in a body.
	JSONDepth int
	// JSONMembers limits the members and elements of all objects and arrays in a body together.
	JSONMembers int
	// JSONKeyBytes limits one key of an object.
	JSONKeyBytes int
	// BatchRequests limits the requests in one batch.
	BatchRequests int
	// PaginateBy is the default and maximum size of a page. 0: none, so only FetchSize counts.
	PaginateBy int
	// FetchSize is the maximum size of a page, whatever the client asks for.
	FetchSize int
	// PageBytes is the size at which a page ends, however few objects it has.
	PageBytes int
	// Connections limits the open client connections of one node.
	Connections int
	// Streams limits the live streams of the node, and UserStreams those of one user.
	Streams, UserStreams int
	// Indexes limits the indexes that a collection can declare.
	Indexes int
	// PendingWrites limits the writes that wait for the log on the leader. Above it, writes get
	// 503.
	PendingWrites int
	// Listeners limits the number of event listeners.
	Listeners int
}

// Timeouts are the limits of time.
type Timeouts struct {
	// Read limits the time to receive one request.
	Read time.Duration
	// Write limits the time to send one answer.
	Write time.Duration
	// Idle is the time after which a connection without requests is closed.
	Idle time.Duration
	// Request limits the work on one request, on all nodes together.
	Request time.Duration
	// LeaderWait is how long a request waits for the election of a leader before it gets 503.
	LeaderWait time.Duration
	// SessionWait is how long a session read waits until the node has what the client has seen.
	// After that, the leader is asked.
	SessionWait time.Duration
	// Shutdown is how long running requests and commands may continue after SIGTERM.
	Shutdown time.Duration
	// Heartbeat limits the time for each check of `__heartbeat__`.
	Heartbeat time.Duration
	// RetryAfter is the Retry-After in answers with 503 and 409.
	RetryAfter time.Duration
	// PageToken is how long the `_token` of a paginated DELETE is valid.
	PageToken time.Duration
}

// Cluster says where the node's data is, and which nodes it belongs to.
type Cluster struct {
	// DataDir is the folder for all data that must survive a restart.
	DataDir string
	// Address is HOST:PORT of the cluster port (Raft, forwarding, cluster calls); empty: a single
	// node.
	Address string
	// Gossip is HOST:PORT of discovery; empty: a single node.
	Gossip string
	// Name identifies the node and can never change. Empty: the name in the data folder, or a
	// new one at the first start.
	Name string
	// Join are gossip addresses of nodes to join.
	Join []string
	// Expect is how many empty nodes start a cluster together. 0: do not wait for others.
	Expect int
	// Replica makes an empty node join without a vote.
	Replica bool
	// Zone is the place of the node. LeaderZones are those for the leader, the best first.
	Zone        string
	LeaderZones []string
	// AnonymousStaleness is how old the answer to an anonymous read of data can be.
	AnonymousStaleness time.Duration
	// FeatureLevel is the highest feature level that this node accepts. 0: all that it knows.
	FeatureLevel int
	// Transport says how the traffic between nodes is protected.
	Transport Transport
}

// Alone reports whether the node starts a cluster of its own.
func (c Cluster) Alone() bool { return len(c.Join) == 0 && c.Expect <= 1 }

// Raft has the timing of the replicated log, and the sizes at which it is cut.
type Raft struct {
	// CommitTimeout limits how long a follower waits to learn about the last commit of an idle
	// leader.
	CommitTimeout time.Duration
	// HeartbeatTimeout is how long a follower waits for its leader before it starts an election.
	HeartbeatTimeout time.Duration
	// ElectionTimeout is how long a candidate waits for votes.
	ElectionTimeout time.Duration
	// LeaseTimeout is how long a leader without a majority stays leader.
	LeaseTimeout time.Duration
	// SnapshotLogBytes is how much new log leads to a snapshot.
	SnapshotLogBytes int64
	// SnapshotEntries is how many new entries lead to a snapshot.
	SnapshotEntries int
	// TrailingEntries are kept after a snapshot, for followers that are behind.
	TrailingEntries int
	// TrailingLogBytes limits the size of these entries.
	TrailingLogBytes int64
}

// Store has the sizes of the local store.
type Store struct {
	// CacheBytes is the size of the block cache.
	CacheBytes int64
	// EventsRetained is the minimum number of events that are kept for notifiers and feeds.
	EventsRetained int
	// EventsMaximum is the maximum number of events that are kept for a notifier that is behind.
	EventsMaximum int
	// EventsMaxBytes is how much of the disk events may take, whatever the two numbers say.
	EventsMaxBytes int64
	// EventsAge is the age at which delivered events are deleted, even if there are fewer than
	// EventsRetained. 0: only their number counts.
	EventsAge time.Duration
	// Erasure is the time within which the data of an erased user are gone from every node.
	Erasure time.Duration
}

// Granted returns the principals to which a setting gives a permission on every object of a
// resource (`bucket_create_principals`, conformance row 5.3). The result may be nil. The caller
// must not change it.
func (c *Config) Granted(resource, permission string) []string {
	return c.Principals[resource+"_"+permission]
}

// Warnings returns lines for the log at the start, without line ends: one for unknown keys, one for
// each kind of setting without effect, and one for each risky setting.
func (c *Config) Warnings() []string {
	var lines []string
	if len(c.Unknown) > 0 {
		lines = append(lines, "unknown settings ignored: "+strings.Join(c.Unknown, ", "))
	}
	lines = append(lines, c.noEffectWarnings()...)
	for _, policy := range c.Auth.Policies {
		if policy.Use == BasicAuthPolicy && c.Auth.UserIDSecret == "" {
			lines = append(lines, fmt.Sprintf("policy %s: userid_hmac_secret is empty, so anybody can compute user ids", policy.Name))
		}
	}
	if len(c.Forced) > 0 {
		lines = append(lines, ForceSetting+": what the data needs of "+strings.Join(c.Forced, ", ")+" is ignored; remove the line when all nodes have the new settings")
	}
	if c.Cluster.Transport.InsecurePlaintext {
		lines = append(lines, insecureWarning)
	}
	if c.flag(FirstUseSetting) && !c.Trial() {
		lines = append(lines, FirstUseSetting+" has no effect, because others can reach this node (see "+c.Reachable()+"): create accounts with quinto create-user")
	}
	if len(c.Auth.Policies) == 0 {
		lines = append(lines, "there is no authentication policy, so all users are anonymous")
	}
	return lines
}
