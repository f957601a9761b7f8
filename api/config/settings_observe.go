package config

import (
	"net"
	"net/url"
	"slices"
	"strings"
)

// observeSettings are the settings about metrics that do not belong to a single plugin.
func observeSettings() []Setting {
	return []Setting{
		{Name: "metrics_matchdict_fields", Default: "bucket_id collection_id group_id record_id",
			Doc:   "Ids in the URL that become labels in the metrics of requests. For a plugin's endpoint, the parameters of its path work too.",
			field: func(c *Config) any { return &c.MetricsFields }},
		{Name: "quinto.metrics_ids", Default: "false", field: func(c *Config) any { return &c.MetricsIDs },
			Doc: "Put ids of objects and users into the labels of metrics, as Kinto does. By default these labels are empty, because everybody can read `/__metrics__`."},
	}
}

// LogLevelKey is the setting that -q and -v stand for.
const LogLevelKey = "quinto.log_level"

// monitorSettings are quinto's own settings for logs, metrics and traces.
func monitorSettings() []Setting {
	return []Setting{
		{Name: LogLevelKey, Default: "warn", check: oneOf("error", "warn", "info", "debug"), field: func(c *Config) any { return &c.LogLevel },
			Doc: "Level of the log: `error`, `warn`, `info` or `debug`. The flags `-q` and `-v` stand for the first and the last."},
		{Name: "quinto.log_format", Default: "text", check: oneOf("text", "json"), field: func(c *Config) any { return &c.LogFormat },
			Doc: "`text`, or `json` for one object on each line."},
		{Name: "quinto.metrics_address", check: listenAddress, field: func(c *Config) any { return &c.MetricsAddress },
			Doc: "HOST:PORT for [metrics and health](../how-to/monitor.md), such as `127.0.0.1:9888`. It has neither TLS nor passwords. The public port then has no metrics. Empty: no such port."},
		{Name: "quinto.traces_url", Secret: true, check: urlWith("http", "https"), field: func(c *Config) any { return &c.TracesURL },
			Doc: "Where to send [traces](../how-to/monitor.md#traces) by OTLP/HTTP, such as `http://127.0.0.1:4318/v1/traces`. Empty: where `OTEL_EXPORTER_OTLP_ENDPOINT` says, or no traces."},
		{Name: "quinto.traces_one_in", Default: "100", Max: 1_000_000_000, field: func(c *Config) any { return &c.TracesOneIn },
			Doc: "Trace one in so many of the requests that have no header `traceparent`. 0: none of them. `OTEL_TRACES_SAMPLER` replaces it."},
	}
}

// listenAddress wants a host, so that nobody opens a port to the world without saying so.
func listenAddress(text string) (string, bool) {
	host, port, err := net.SplitHostPort(text)
	return "HOST:PORT, with 0.0.0.0 for all addresses", text == "" || err == nil && host != "" && port != ""
}

func urlWith(schemes ...string) func(string) (string, bool) {
	return func(text string) (string, bool) {
		u, err := url.Parse(text)
		return "a URL with " + strings.Join(schemes, " or "), text == "" || err == nil && u.Host != "" && slices.Contains(schemes, u.Scheme)
	}
}
