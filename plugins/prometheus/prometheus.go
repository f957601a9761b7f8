// Package prometheus is Kinto's plugin kinto.plugins.prometheus: GET /__metrics__ returns
// measurements in Prometheus' text format, without authentication. They have Kinto's names. The
// node's own metrics are added. Its API is not stable.
package prometheus

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"quinto/plugins"
)

func init() {
	plugins.Register(plugins.Module{Name: Name, New: func() any { return new(Prometheus) },
		Settings: []plugins.Setting{{PerNode: true,
			Name: "prometheus_prefix prometheus_disabled_metrics prometheus_histogram_buckets prometheus_created_metrics_enabled",
			Doc:  "`kinto.plugins.prometheus`: names and labels of [metrics](metrics.md)"}},
		Exposure: func(s *plugins.Settings) plugins.Exposure {
			if s.Text("quinto.metrics_address", "") != "" {
				return plugins.Exposure{} // the public port has no metrics then
			}
			return plugins.Exposure{Warnings: []string{"strangers can read the metrics if they reach " + Path + " (quinto.metrics_address)"}}
		}})
}

// Name is the name of the plugin in includes.
const Name = plugins.PrometheusModule

// Path is the endpoint, below the version prefix.
const Path = "/__metrics__"

// defaultBuckets are the upper bounds of Kinto's histograms, in seconds.
const defaultBuckets = "0.01 0.05 0.1 0.5 1.0 3.0 6.0 Inf"

// maxBuckets limits prometheus_histogram_buckets, because each bucket is a series for each
// endpoint.
const maxBuckets = 64

// Prometheus keeps the measurements of one node.
type Prometheus struct {
	prefix   string
	disabled []string // as in the setting
	off      map[string]bool
	buckets  []float64
	created  bool

	registry *prometheus.Registry
	series   vectors
	writing  sync.Mutex // held while the text is made, because it may be large
	metrics  func() []plugins.Metric
}

// fixName replaces characters that Prometheus does not allow in a name, as Kinto does.
var fixName = strings.NewReplacer("-", "_", ".", "_", " ", "_").Replace

// Provision reads the settings prometheus_*.
func (p *Prometheus) Provision(_ context.Context, s plugins.Settings) error {
	// Some consoles group metrics by the first word of their name, so a prefix is one word:
	// "remote-settings" becomes remotesettings_.
	if prefix := s.Text("prometheus_prefix", s.Text("project_name", "kinto")); prefix != "" {
		p.prefix = strings.ToLower(strings.ReplaceAll(fixName(prefix), "_", "")) + "_"
	}
	p.disabled, p.off = s.List("prometheus_disabled_metrics"), map[string]bool{}
	for _, name := range p.disabled {
		p.off[strings.ReplaceAll(name, p.prefix, "")] = true
	}
	var err error
	if p.created, err = s.Flag("prometheus_created_metrics_enabled", true); err != nil {
		return err
	}
	if p.buckets, err = bounds(s.Text("prometheus_histogram_buckets", defaultBuckets)); err != nil {
		return fmt.Errorf("prometheus_histogram_buckets: %w", err)
	}
	p.registry = prometheus.NewRegistry()
	p.series = newVectors(p.registry)
	if err := p.registry.Register(collectors.NewGoCollector()); err != nil {
		return err
	}
	return cmp.Or(p.checkPrefix(), p.registry.Register(collectors.NewProcessCollector(collectors.ProcessCollectorOpts{})))
}

// checkPrefix refuses a prefix that cannot begin the name of a metric.
func (p *Prometheus) checkPrefix() error {
	for i, c := range p.prefix {
		letter := c >= 'a' && c <= 'z' || c == '_'
		if !letter && (i == 0 || c < '0' || c > '9') {
			return fmt.Errorf("prometheus_prefix: %q cannot begin a metric's name (allowed: letters, digits, underscores)", p.prefix)
		}
	}
	return nil
}

// bounds parses the upper bounds of the buckets. The last one is always infinity.
func bounds(text string) (list []float64, err error) {
	for word := range strings.FieldsSeq(text) {
		bound, err := strconv.ParseFloat(word, 64)
		if err != nil || math.IsNaN(bound) {
			return nil, fmt.Errorf("%q is not a number (allowed: numbers, rising)", word)
		}
		if !math.IsInf(bound, 1) {
			list = append(list, bound)
		}
	}
	if !slices.IsSorted(list) || len(slices.Compact(slices.Clone(list))) != len(list) || len(list) > maxBuckets || len(list) == 0 {
		return nil, fmt.Errorf("%q cannot be used (allowed: 1 to %d numbers, rising)", text, maxBuckets)
	}
	return list, nil
}

// name returns the full name of a metric, and false if it is disabled.
func (p *Prometheus) name(name string) (string, bool) {
	name = fixName(name)
	return p.prefix + name, !p.off[name]
}

// Count implements plugins.Metrics.
func (p *Prometheus) Count(name string, n int, labels []plugins.Label) {
	if name, on := p.name(name); on {
		if c := p.series.counter(name, labels); c != nil {
			c.Add(float64(n))
		}
	}
}

// Time implements plugins.Metrics.
func (p *Prometheus) Time(name string, seconds float64, labels []plugins.Label) {
	if name, on := p.name(name); on {
		if h := p.series.histogram(name, labels, p.buckets); h != nil {
			h.Observe(seconds)
		}
	}
}

// Observe implements plugins.Metrics.
func (p *Prometheus) Observe(name string, value float64, labels []plugins.Label) {
	if name, on := p.name(name); on {
		if s := p.series.summary(name, labels); s != nil {
			s.Observe(value)
		}
	}
}

// Collect implements plugins.Metrics.
func (p *Prometheus) Collect(read func() []plugins.Metric) { p.metrics = read }

// Capabilities implements plugins.CapabilityProvider, with Kinto's text.
func (p *Prometheus) Capabilities() []plugins.Capability {
	disabled := p.disabled
	if disabled == nil {
		disabled = []string{}
	}
	body, err := json.Marshal(struct {
		Description string   `json:"description"`
		URL         string   `json:"url"`
		Prefix      string   `json:"prefix"`
		Disabled    []string `json:"disabled_metrics"`
	}{"Prometheus metrics.", "https://github.com/Kinto/kinto/", p.prefix, disabled})
	if err != nil {
		return nil
	}
	return []plugins.Capability{{Name: "prometheus", Body: string(body)}}
}

// Routes implements plugins.RouteProvider. Each node returns its own measurements, even if there
// is no leader.
func (p *Prometheus) Routes() []plugins.Route {
	return []plugins.Route{{Method: http.MethodGet, Path: Path, Name: "prometheus_metrics", Local: true,
		Handle: func(context.Context, *plugins.RouteRequest) *plugins.RouteResponse {
			text, err := p.text()
			if err != nil {
				return &plugins.RouteResponse{Status: http.StatusInternalServerError, Header: map[string]string{"Content-Type": "text/plain"},
					Body: []byte(err.Error())}
			}
			return &plugins.RouteResponse{Status: http.StatusOK, Header: map[string]string{"Content-Type": contentType}, Body: text}
		}}}
}

// ServeHTTP answers with all measurements, for a port of their own.
func (p *Prometheus) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	text, err := p.text()
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	_, _ = w.Write(text) // the client may be gone
}

var (
	_ plugins.Provisioner        = (*Prometheus)(nil)
	_ plugins.Metrics            = (*Prometheus)(nil)
	_ plugins.CapabilityProvider = (*Prometheus)(nil)
	_ plugins.RouteProvider      = (*Prometheus)(nil)
)
