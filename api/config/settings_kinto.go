package config

import (
	"slices"
	"strings"
	"time"
)

const maxSeconds = 10 * 365 * 24 * 3600 // ten years; nobody needs more

func serverSettings() []Setting {
	return []Setting{
		{Name: "server.host", Default: "127.0.0.1", Doc: "Address or host name to listen on.",
			check: notEmpty, field: func(c *Config) any { return &c.HTTP.Host }},
		{Name: "server.port", Default: "%(http_port)s", Max: 65535, Doc: "TCP port to listen on. `%(http_port)s` is 8888, unless a flag sets it. 0: any free port.",
			field: func(c *Config) any { return &c.HTTP.Port }},
	}
}

// kintoSettings are Kinto's settings that have an effect here, with Kinto's defaults
// (kinto/__init__.py over kinto/core/__init__.py). The exception is storage_backend: without a
// name, storage is durable.
func kintoSettings() []Setting {
	return slices.Concat(requestSettings(), edgeSettings(), backendSettings(), projectSettings(), observeSettings())
}

func requestSettings() []Setting {
	return []Setting{
		{Name: "readonly", Default: "false", Doc: "Refuse all writes with 405.",
			field: func(c *Config) any { return &c.ReadOnly }},
		{Name: "backoff", Optional: true, Min: 1, Max: maxSeconds, Doc: "Seconds that clients should wait between requests, sent in the header `Backoff`. Empty: the header is not sent.",
			field: func(c *Config) any { return &c.Backoff }},
		{Name: "backoff_percentage", Default: "100", Max: 100, Doc: "Percentage of answers, chosen at random, that have the header `Backoff`.",
			field: func(c *Config) any { return &c.BackoffPercentage }},
		{Name: "batch_max_requests", Default: "25", Min: 1, Max: 10000, Doc: "Maximum number of requests in a batch.",
			field: func(c *Config) any { return &c.Limits.BatchRequests }},
		{Name: "paginate_by", Optional: true, Max: 1_000_000, Doc: "Default and maximum number of objects in a page. Empty: no default.",
			field: func(c *Config) any { return &c.Limits.PaginateBy }},
		{Name: "storage_max_fetch_size", Default: "10000", Min: 1, Max: 1_000_000, Doc: "Maximum number of objects in a page, whatever `paginate_by` says.",
			field: func(c *Config) any { return &c.Limits.FetchSize }},
		{Name: "pagination_token_validity_seconds", Default: "600", Min: 1, Max: maxSeconds, Unit: time.Second, Doc: "How long the page token of a DELETE is valid.",
			field: func(c *Config) any { return &c.Timeouts.PageToken }},
		{Name: "explicit_permissions", Default: "true", Doc: "Give users the `write` permission on the objects that they create.",
			field: func(c *Config) any { return &c.ExplicitPermissions }},
		{Name: "experimental_collection_schema_validation", Default: "false", Doc: "Validate records, collections and groups with the JSON schemas of their collection and bucket.",
			field: func(c *Config) any { return &c.SchemaValidation }},
		{Name: "experimental_permissions_endpoint", Default: "false", Doc: "Serve `/permissions`, which lists what a user is allowed to do. The admin plugin needs it and turns it on.",
			field: func(c *Config) any { return &c.PermissionsEndpoint }},
		{Name: "heartbeat_timeout_seconds", Default: "10", Min: 1, Max: 3600, Unit: time.Second, Doc: "Timeout of each check in `__heartbeat__`.",
			field: func(c *Config) any { return &c.Timeouts.Heartbeat }},
		{Name: "retry_after_seconds", Default: "3", Min: 1, Max: maxSeconds, Unit: time.Second, Doc: "Value of `Retry-After` in answers that ask the client to try again.",
			field: func(c *Config) any { return &c.Timeouts.RetryAfter }},
		{Name: "http_scheme", Doc: "Scheme of the URLs in answers. Empty: the one that the client used.", check: oneOf("", "http", "https"),
			field: func(c *Config) any { return &c.HTTP.PublicScheme }},
		{Name: "http_host", Doc: "Host and port of the URLs in answers. Empty: the ones that the client used.", check: noSpace,
			field: func(c *Config) any { return &c.HTTP.PublicHost }},
	}
}

func backendSettings() []Setting {
	// The three backends are not stored. Only Config.Memory remains of them, which Load sets
	// from the name of the storage backend.
	ignored := func(*Config) any { return new(string) }
	return []Setting{
		{Name: "includes", Doc: "Plugins to load, with Kinto's names.", field: func(c *Config) any { return &c.Includes }},
		{Name: "userid_hmac_secret", Secret: true, Doc: "Secret from which the ids of Basic Auth users are made. Nodes without certificates also use it to recognise each other.",
			field: func(c *Config) any { return &c.Auth.UserIDSecret }},
		{Name: "multiauth.policies", Doc: "Names of the authentication policies, in the order in which they are tried. Empty: all users are anonymous.",
			field: func(*Config) any { return new([]string) }},
		{Name: "event_listeners", Doc: "Names of the event listeners.", field: func(*Config) any { return new([]string) }},
		{Name: "storage_backend", check: storageBackend, Doc: "Empty: durable and replicated. `" + memoryStorage + "`: everything is lost when the process ends, and the node must be the only one.", field: ignored},
		{Name: "permission_backend", check: permissionBackend, Doc: "Empty or `" + memoryPermission + "`. Both mean the same: permissions are stored with the objects.", field: ignored},
		{Name: "cache_backend", check: cacheBackend, Doc: "Empty or `" + memoryCache + "`. Both mean the same: what Kinto caches is in the replicated store.", field: ignored},
	}
}

func projectSettings() []Setting {
	return []Setting{
		{Name: "project_name", Default: "kinto", Doc: "Name in the hello view.", field: func(c *Config) any { return &c.Project.Name }},
		{Name: "project_version", Doc: "Version in the hello view. Empty: the program's version.", field: func(c *Config) any { return &c.Project.Version }},
		{Name: "project_docs", Default: "https://kinto.readthedocs.io/", Doc: "The `url` in the hello view.", field: func(c *Config) any { return &c.Project.Docs }},
		{Name: "error_info_link", Default: "https://github.com/Kinto/kinto/issues/", Doc: "The `info` in the body of an error.",
			field: func(c *Config) any { return &c.Project.ErrorInfoLink }},
		{Name: "version_json_path", Default: "version.json", Doc: "File that `__version__` returns.", field: func(c *Config) any { return &c.Project.VersionJSONPath }},
		{Name: "root_cache_expires_seconds", Default: "86400", Max: maxSeconds, Unit: time.Second, Doc: "How long clients can cache the hello view.",
			field: func(c *Config) any { return &c.Project.RootCacheExpires }},
	}
}

// principalSettings are the permissions that settings give (conformance row 5.3), one row for
// each resource and permission.
func principalSettings() []Setting {
	var rows []Setting
	for _, resource := range []string{"account", "bucket", "collection", "group", "record"} {
		for _, permission := range []string{"create", "read", "write"} {
			key := resource + "_" + permission
			row := Setting{Name: key + "_principals", Doc: "Who can " + permission + " " + resource + "s, besides those with a permission.",
				field: func(c *Config) any { return grant{c.Principals, key} }}
			if key == "bucket_create" {
				row.Default = "system.Authenticated"
			}
			rows = append(rows, row)
		}
	}
	return append(rows,
		Setting{Name: "permissions_read_principals", Default: "system.Everyone", Doc: "Who can read `/permissions`. Users only see their own.",
			field: func(c *Config) any { return grant{c.Principals, "permissions_read"} }},
		Setting{Name: "user-data_delete_principals", Doc: "Who can delete all data of a user, with `DELETE /__user_data__/{principal}`.",
			field: func(c *Config) any { return grant{c.Principals, "user-data_delete"} }})
}

// nameGroup lists names of Kinto that have no row, and a text about them.
type nameGroup struct{ names, what string }

// kintoWithoutEffect must have every name that Kinto documents and that has no row, so that none
// is called unknown. Each group says what to do instead. `*` stands for any text. A specific name
// must come before the patterns that match it too.
func kintoWithoutEffect() []nameGroup {
	return []nameGroup{
		{"storage_url permission_url", "quinto has its own store; bring the data over with `quinto import --from URL`, then remove the setting"},
		{"attachment.*", "files are kept on the nodes, or where `quinto.attachments_store` says; remove the setting"},
		{"cache_url cache_prefix cache_hosts cache_max_size_bytes", "what Kinto caches is in the store of quinto; remove the setting"},
		{"*_pool_size *_max_overflow *_pool_recycle *_pool_timeout *_max_backlog *_poolclass *_max_size_bytes sqlalchemy.*",
			"quinto connects to no database; remove the setting"},
		{"account_password_*", "set `quinto.password_min_length` instead"},
		{"*_principals", "settings give permissions only on accounts, buckets, collections, groups, records and the kinds of plugins; check the name, or use `quinto.admin_principals`"},
		{"multiauth.authorization_policy multiauth.groupfinder", "quinto always has Kinto's rules; use groups, and a gatekeeper for rules of your own"},
		{"id_generator *_id_generator", "set the generator of a bucket, collection, group or record instead, such as `record_id_generator`"},
		{"cornice.*", "set `cors_origins` and `cors_max_age_seconds` instead"},
		{"kinto-emailer.*", "use the settings `mail.*` instead"},
		{"openid.*", "use the settings `multiauth.policy.NAME.*` instead"},
		{"changes.*", noPlugin},
		{"sentry_* newrelic_* profiler_enabled profiler_dir", "errors are in the log; for traces, set `quinto.traces_url`, and for metrics include `kinto.plugins.prometheus`"},
		{"logging_renderer", "set `quinto.log_format` instead"},
		{"transaction_per_request", "each request is one transaction; remove the setting"},
		{"settings_prefix http_api_version initialization_sequence json_renderer tm.* retry.* pyramid.* " +
			"debugtoolbar.* handle_exceptions available_languages swagger_file cornice_swagger.*", "only a server in Python needs that; remove the setting"},
	}
}

func notEmpty(text string) (string, bool) { return "a text that is not empty", text != "" }

func noSpace(text string) (string, bool) {
	return "HOST or HOST:PORT", !strings.ContainsAny(text, " \t\r\n/")
}

func oneOf(values ...string) func(string) (string, bool) {
	return func(text string) (string, bool) {
		return strings.Join(values[1:], ", ") + ", or empty", slices.Contains(values, text)
	}
}
