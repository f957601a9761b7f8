package config

import (
	"regexp"
	"slices"
	"time"

	"quinto/internal/setting"
	"quinto/plugins"
)

const (
	kib = 1 << 10
	mib = 1 << 20
	gib = 1 << 30
)

// nodeName matches valid names of nodes. The names are used in URLs, files and logs.
var nodeName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)

// quintoSettings are the settings that Kinto does not have.
func quintoSettings() []Setting {
	return slices.Concat(clusterSettings(), zoneSettings(), tlsSettings(), limitSettings(), sessionSettings(), siteSettings(),
		healthSettings(), monitorSettings(), auditSettings(), timeoutSettings(), attachmentSettings(),
		needSettings(), raftSettings(), storeSettings(), backupSettings())
}

func clusterSettings() []Setting {
	return []Setting{
		{Name: "quinto.data_dir", Default: "data", check: notEmpty, Doc: "Folder for all data of the node.",
			field: func(c *Config) any { return &c.Cluster.DataDir }},
		{Name: "quinto.cluster", check: peerAddress, Doc: "HOST:PORT of the cluster port, as other nodes reach it. Required with `quinto.gossip`, `quinto.join` or `quinto.expect`. Without it, a single node does not open this port.",
			field: func(c *Config) any { return &c.Cluster.Address }},
		{Name: "quinto.gossip", check: peerAddress, Doc: "HOST:PORT of the gossip port, with which nodes find each other, as other nodes reach it. Required with `quinto.join` or `quinto.expect`.",
			field: func(c *Config) any { return &c.Cluster.Gossip }},
		{Name: "quinto.name", Doc: "The node's name, which can never change. Empty: the first start chooses one.",
			check: func(text string) (string, bool) {
				return "up to 63 letters, digits, `.`, `_` and `-`, the first a letter or digit", text == "" || nodeName.MatchString(text)
			}, field: func(c *Config) any { return &c.Cluster.Name }},
		{Name: "quinto.join", Doc: "Gossip addresses of nodes to join (HOST:PORT, separated by spaces or commas).", field: func(c *Config) any { return &c.Cluster.Join }},
		{Name: "quinto.expect", Default: "0", Optional: true, Max: 9, Doc: "How many empty nodes start a cluster together. 0: the node starts a cluster of its own.",
			field: func(c *Config) any { return &c.Cluster.Expect }},
		{Name: "quinto.feature_level", Default: "0", Optional: true, Max: 1000, Doc: "Highest feature level that this node accepts. 0: all that it knows. Set it before an upgrade if you may want to go back (see [Restart and upgrade](../how-to/restart-and-upgrade.md)).",
			field: func(c *Config) any { return &c.Cluster.FeatureLevel }},
		{Name: "quinto.compress_from_bytes", Default: "1400", Max: gib, Doc: "Compress answers of at least this size (gzip, zstd) for clients that accept it. 0: never. Streams are never compressed.",
			field: func(c *Config) any { return &c.HTTP.CompressFrom }},
		{Name: "quinto.expose_revision_header", Default: "false", Doc: "Let browsers read `Quinto-Revision`.", field: func(c *Config) any { return &c.ExposeRevision }},
		{Name: "quinto.version_needs_file", Default: "false", Doc: "Answer `__version__` with 500 if the file `version_json_path` does not exist, as Kinto does. By default the answer is then the program's own version.",
			field: func(c *Config) any { return &c.Project.VersionNeedsFile }},
		{Name: "quinto.schema_backtracking", Default: "false", Doc: "Allow lookaround and back references in the patterns of JSON schemas, as Kinto does. Each match can take 0.2 s. By default such schemas are refused while validation is on.",
			field: func(c *Config) any { return &c.SchemaBacktracking }},
		{Name: "quinto.last_modified_ahead_hours", Default: "24", Min: 1, Max: 1_000_000, Unit: time.Hour, Doc: "How far in the future a client's `last_modified` can be; above that, 400. Kinto has no limit, so one such write can stop a list's clock.",
			field: func(c *Config) any { return &c.Limits.Ahead }},
		{Name: plugins.AdminsSetting, check: notStrangers, Doc: "Administrators of the data. They can read, change, share and delete everything, and see all permissions and histories. quinto does not add them to the permissions of what they create or change. Empty: nobody.",
			field: func(c *Config) any { return &c.Admins }},
		{Name: "quinto.cluster_status_principals", Doc: "Who can read the status and hashes of the cluster (`/__cluster__`) and the state of event listeners (`/__hooks__`) over HTTP. Empty: nobody. `quinto cluster status` does not need this.",
			field: func(c *Config) any { return &c.StatusPrincipals }},
		{Name: "quinto.cluster_principals", Doc: "Who can read the status of the cluster, hand over leadership, change members, and see, make and check backups over HTTP and in the admin page. They also see the settings and logs of all nodes. Empty: nobody. The commands do not need this.",
			field: func(c *Config) any { return &c.ClusterPrincipals }},
		{Name: "quinto.trusted_proxies", Default: "127.0.0.0/8 ::1", check: proxies, field: func(c *Config) any { return &c.HTTP.TrustedProxies },
			Doc: "Addresses and networks (`10.0.0.0/8`) of your proxies. For requests from them, the client's address is taken from `X-Forwarded-For`. It decides who waits when there is much to do."},
		{Name: "quinto.hooks_principals", Doc: "Who can control event listeners over HTTP (`POST /__hooks__/NAME/pause` and others), and read their state.",
			field: func(c *Config) any { return &c.HooksPrincipals }},
		{Name: "quinto.admin_session_minutes", Default: "30", Min: 1, Max: 480, Unit: time.Minute, field: func(c *Config) any { return &c.SessionIdle },
			Doc: "Sign users of the [admin page](../how-to/use-the-admin-page.md) out after this time without use. Other short [sessions](http-api.md#sessions) end if they are not renewed for so long."},
	}
}

func zoneSettings() []Setting {
	const word = "up to 63 letters, digits, `.`, `_` and `-`"
	bad := func(zone string) bool { return !nodeName.MatchString(zone) }
	return []Setting{
		{Name: "quinto.replica", Default: "false", field: func(c *Config) any { return &c.Cluster.Replica },
			Doc: "Join as a [read replica](../how-to/regions.md), which never votes or leads. It counts when the node joins. Later, use `quinto cluster promote` and `demote`."},
		{Name: "quinto.zone", field: func(c *Config) any { return &c.Cluster.Zone },
			check: func(text string) (string, bool) { return word, text == "" || !bad(text) },
			Doc:   "Where the node is, such as `eu-west-1a`. A file enters each zone once."},
		{Name: "quinto.leader_zones", field: func(c *Config) any { return &c.Cluster.LeaderZones },
			check: func(text string) (string, bool) {
				return "zones, separated by spaces", !slices.ContainsFunc(setting.List(text), bad)
			},
			Doc: "Zones in which the leader should be, the best first. A leader hands over when a voter in a better zone has been ready for 30 s."},
		{Name: "quinto.anonymous_staleness_ms", Default: "0", Max: 3_600_000, Unit: time.Millisecond, field: func(c *Config) any { return &c.Cluster.AnonymousStaleness },
			Doc: "`Quinto-Max-Staleness` for anonymous reads of buckets and files that name no level. Data that is no longer public can then be read for so long. 0: they ask the leader."},
	}
}

// notStrangers refuses to give a right to anonymous clients.
func notStrangers(text string) (string, bool) {
	return "users and groups, such as account:admin", !slices.Contains(setting.List(text), "system.Everyone")
}

// MaxConnections is the highest value of quinto.limit_connections.
const MaxConnections = 1_000_000

func limitSettings() []Setting {
	limit := func(name, initial string, least, most int64, doc string, field func(c *Config) any) Setting {
		return Setting{Name: "quinto.limit_" + name, Default: initial, Min: least, Max: most, Doc: doc, field: field}
	}
	return []Setting{
		limit("page_bytes", "16777216", kib, 16*mib, "Size at which a page of a list ends, however few objects it has.", func(c *Config) any { return &c.Limits.PageBytes }),
		limit("body_bytes", "4194304", kib, 64*mib, "Maximum size of a request body, also after decompression.", func(c *Config) any { return &c.Limits.BodyBytes }),
		limit("record_bytes", "1048576", kib, 4*mib, "Maximum size of an object, as compact JSON.", func(c *Config) any { return &c.Limits.RecordBytes }),
		limit("query_bytes", "8192", 256, mib, "Maximum length of path and query.", func(c *Config) any { return &c.Limits.QueryBytes }),
		limit("header_bytes", "16384", kib, mib, "Maximum length of all header lines together.", func(c *Config) any { return &c.Limits.HeaderBytes }),
		limit("depth", "500", 8, 10000, "Maximum nesting of arrays and objects in a body.", func(c *Config) any { return &c.Limits.JSONDepth }),
		limit("members", "100000", 100, 10_000_000, "Maximum number of members and elements of all objects and arrays in a body.", func(c *Config) any { return &c.Limits.JSONMembers }),
		limit("key_bytes", "1024", 64, mib, "Maximum length of a key in an object.", func(c *Config) any { return &c.Limits.JSONKeyBytes }),
		limit("connections", "10000", 1, MaxConnections, "Maximum number of client connections of a node. When it is reached, idle ones are closed for new ones.", func(c *Config) any { return &c.Limits.Connections }),
		limit("streams", "100000", 0, 1_000_000, "Maximum number of live clients of a node, if it may open so many files. Those at `/live` can have three times as many lists together. They do not count as connections.", func(c *Config) any { return &c.Limits.Streams }),
		limit("indexes", "10", 0, 10, "Maximum number of indexes that a collection can declare. Those that exist stay.", func(c *Config) any { return &c.Limits.Indexes }),
		limit("user_streams", "1000", 0, 1_000_000, "Maximum number of live streams of one user on a node.", func(c *Config) any { return &c.Limits.UserStreams }),
		limit("pending_writes", "8192", 1, 1_000_000, "Maximum number of writes that wait for the log on the leader.", func(c *Config) any { return &c.Limits.PendingWrites }),
		limit("listeners", "64", 1, 256, "Maximum number of event listeners in the settings.", func(c *Config) any { return &c.Limits.Listeners }),
	}
}

func timeoutSettings() []Setting {
	timeout := func(name, initial string, unit time.Duration, doc string, field func(c *Config) any) Setting {
		return Setting{Name: "quinto." + name, Default: initial, Min: 1, Max: int64(time.Hour / unit), Unit: unit, Doc: doc, field: field}
	}
	return []Setting{
		timeout("read_timeout_seconds", "10", time.Second, "How long a client can pause while it sends a request; after that, 408. Slow clients have more time, as long as they go on.", func(c *Config) any { return &c.Timeouts.Read }),
		timeout("write_timeout_seconds", "60", time.Second, "How long a client can pause while it reads an answer. After that the connection is closed.", func(c *Config) any { return &c.Timeouts.Write }),
		timeout("idle_timeout_seconds", "180", time.Second, "How long a connection without requests stays open. Must be longer than the same timeout of a proxy in front.", func(c *Config) any { return &c.Timeouts.Idle }),
		timeout("request_timeout_seconds", "30", time.Second, "How long the work on one request can take, on all nodes together.", func(c *Config) any { return &c.Timeouts.Request }),
		timeout("leader_wait_ms", "2000", time.Millisecond, "How long a request waits for a leader; after that, 503.", func(c *Config) any { return &c.Timeouts.LeaderWait }),
		timeout("session_wait_ms", "500", time.Millisecond, "How long a `session` read waits until the node has what the client has seen. After that the leader is asked.", func(c *Config) any { return &c.Timeouts.SessionWait }),
		timeout("shutdown_timeout_seconds", "15", time.Second, "How long running requests and commands can take after SIGTERM.", func(c *Config) any { return &c.Timeouts.Shutdown }),
	}
}

func raftSettings() []Setting {
	millis := func(name, initial string, most int64, doc string, field func(c *Config) any) Setting {
		return Setting{Name: "quinto." + name, Default: initial, Min: 5, Max: most, Unit: time.Millisecond, Doc: doc, field: field}
	}
	return []Setting{
		millis("commit_timeout_ms", "10", 1000, "A follower learns of an idle leader's last commit after 1 to 2 times this.", func(c *Config) any { return &c.Raft.CommitTimeout }),
		millis("heartbeat_timeout_ms", "600", 60000, "A follower starts an election when the leader has been silent for 1 to 3 times this.", func(c *Config) any { return &c.Raft.HeartbeatTimeout }),
		millis("election_timeout_ms", "600", 60000, "How long a candidate waits for votes. At least `quinto.heartbeat_timeout_ms`.", func(c *Config) any { return &c.Raft.ElectionTimeout }),
		millis("lease_timeout_ms", "500", 60000, "How long a leader without a majority stays leader. At most `quinto.heartbeat_timeout_ms`.", func(c *Config) any { return &c.Raft.LeaseTimeout }),
		{Name: "quinto.snapshot_log_bytes", Default: "16777216", Min: kib, Max: 16 * gib, Doc: "A node makes a snapshot when the log has grown by this much, or by half of it. Each node chooses its own moment.", field: func(c *Config) any { return &c.Raft.SnapshotLogBytes }},
		{Name: "quinto.snapshot_entries", Default: "100000", Min: 16, Max: 100_000_000, Doc: "The same, by number of new entries.", field: func(c *Config) any { return &c.Raft.SnapshotEntries }},
		{Name: "quinto.trailing_entries", Default: "10240", Min: 16, Max: 100_000_000, Doc: "Entries of the log that are kept after a snapshot, for followers that are behind.", field: func(c *Config) any { return &c.Raft.TrailingEntries }},
		{Name: "quinto.trailing_log_bytes", Default: "100663296", Min: kib, Max: 16 * gib, Doc: "Maximum size of these entries. While a follower catches up after a snapshot, the leader keeps [more](limits.md).", field: func(c *Config) any { return &c.Raft.TrailingLogBytes }},
	}
}

func storeSettings() []Setting {
	return []Setting{
		{Name: "quinto.cache_bytes", Default: "134217728", Min: mib, Max: 1024 * gib, Doc: "Size of the block cache of the store.", field: func(c *Config) any { return &c.Store.CacheBytes }},
		{Name: "quinto.events_retained", Default: "100000", Min: 1000, Max: 1_000_000_000, Doc: "Minimum number of events kept for event listeners and feeds.", field: func(c *Config) any { return &c.Store.EventsRetained }},
		{Name: "quinto.events_maximum", Default: "1000000", Min: 1000, Max: 1_000_000_000, Doc: "Maximum number of events kept for an event listener that is behind. If it needs older ones, it is told that it missed some.", field: func(c *Config) any { return &c.Store.EventsMaximum }},
		{Name: "quinto.events_max_bytes", Default: "1073741824", Min: 1 << 20, Max: 1 << 50, Doc: "How many bytes events can take, each with its old or its new body, whichever is larger. Beyond it the oldest are deleted until a sixteenth is free, even if there are fewer than `quinto.events_retained` or an event listener still needs them.", field: func(c *Config) any { return &c.Store.EventsMaxBytes }},
		{Name: "quinto.events_retained_hours", Default: "0", Max: 24 * 365 * 10, Unit: time.Hour, Doc: "Delete delivered events at this age, even if there are fewer than `quinto.events_retained`. 0: only their number counts.", field: func(c *Config) any { return &c.Store.EventsAge }},
		{Name: "quinto.erasure_seconds", Default: "86400", Min: 10, Max: 366 * 24 * 3600, Unit: time.Second, Doc: "Time within which the data of an erased user are gone from the disks of all running nodes. A small database takes seconds in any case.", field: func(c *Config) any { return &c.Store.Erasure }},
	}
}
