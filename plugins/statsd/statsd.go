// Package statsd is Kinto's plugin kinto.plugins.statsd: it sends measurements to a statsd
// server in UDP packets, with Kinto's names. Its API is not stable.
package statsd

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/DataDog/datadog-go/v5/statsd"

	"quinto/plugins"
)

func init() {
	plugins.Register(plugins.Module{Name: "kinto.plugins.statsd", New: func() any { return new(StatsD) },
		Settings: []plugins.Setting{{Name: "statsd_url statsd_prefix statsd_backend", PerNode: true,
			Doc: "`kinto.plugins.statsd`: names, labels and destination of [metrics](metrics.md)"}}})
}

const (
	// DefaultPort is used for a statsd_url without a port.
	DefaultPort = "8125"
	// metricsEvery is how often the node's own metrics are sent.
	metricsEvery = 10 * time.Second
	// packetBytes keeps packets small enough for any network to send them unfragmented.
	packetBytes = 1432
)

// backends are the values of statsd_backend that mean this client.
var backends = []string{"kinto.core.statsd", "kinto.plugins.statsd"}

// StatsD sends the measurements of one node.
type StatsD struct {
	address, prefix string
	client          *statsd.Client
	stop, done      chan struct{}
	last            map[string]float64 // last values of the metrics that are counters
}

// Provision reads the settings statsd_*. It looks up the address, but sends nothing.
func (s *StatsD) Provision(_ context.Context, c plugins.Settings) error {
	if backend := c.Text("statsd_backend", backends[0]); !slices.Contains(backends, backend) {
		return fmt.Errorf("statsd_backend: %q cannot be used (allowed: %s)", backend, strings.Join(backends, ", "))
	}
	// As in Kinto, project_name takes precedence over statsd_prefix.
	if s.prefix = c.Text("project_name", "kinto"); s.prefix == "" {
		s.prefix = c.Text("statsd_prefix", "kinto.core")
	}
	target := c.Text("statsd_url", "")
	u, err := url.Parse(target)
	if err != nil || u.Scheme != "udp" || u.Hostname() == "" {
		return fmt.Errorf("statsd_url: %q cannot be used (allowed: udp://HOST:PORT)", target)
	}
	s.address = net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), DefaultPort))
	prefix := s.prefix
	if prefix != "" {
		prefix += "."
	}
	s.client, err = statsd.New(s.address, statsd.WithNamespace(prefix), statsd.WithoutTelemetry(), statsd.WithoutClientSideAggregation(),
		statsd.WithoutOriginDetection(), statsd.WithMaxBytesPerPayload(packetBytes))
	if err != nil {
		return fmt.Errorf("statsd_url: %s: %w", target, err)
	}
	return nil
}

// clean removes characters that would end a name or a value. Kinto removes colons (telegraf
// issue 4495). Bars and line ends would start further measurements.
var clean = strings.NewReplacer(":", "", "|", "", "@", "", "\n", "", "\r", "", "#", "").Replace

// joined returns labels in Kinto's format: "method.get.endpoint.hello".
func joined(labels []plugins.Label) string {
	var b strings.Builder
	for i, l := range labels {
		if i > 0 {
			b.WriteByte('.')
		}
		b.WriteString(l.Name)
		b.WriteByte('.')
		b.WriteString(clean(l.Value))
	}
	return b.String()
}

// Count implements plugins.Metrics. With labels, it sends a set, as Kinto does. Errors mean that
// a buffer is full, and the measurement is dropped.
func (s *StatsD) Count(name string, n int, labels []plugins.Label) {
	if len(labels) > 0 {
		_ = s.client.Set(name, joined(labels), nil, 1)
		return
	}
	_ = s.client.Count(name, int64(n), nil, 1)
}

// Time implements plugins.Metrics.
func (s *StatsD) Time(name string, seconds float64, labels []plugins.Label) {
	if len(labels) > 0 {
		name += "." + joined(labels)
	}
	_ = s.client.TimeInMilliseconds(name, 1000*seconds, nil, 1)
}

// Observe implements plugins.Metrics. Kinto sends no labels here.
func (s *StatsD) Observe(name string, value float64, _ []plugins.Label) {
	_ = s.client.Gauge(name, value, nil, 1)
}

// Collect implements plugins.Metrics. The metrics are sent every ten seconds until Close.
func (s *StatsD) Collect(read func() []plugins.Metric) {
	s.stop, s.done, s.last = make(chan struct{}), make(chan struct{}), map[string]float64{}
	go func() {
		defer close(s.done)
		tick := time.NewTicker(metricsEvery)
		defer tick.Stop()
		for {
			s.send(read())
			select {
			case <-tick.C:
			case <-s.stop:
				return
			}
		}
	}()
}

// send sends metrics: gauges with their values, and counters with their increase.
func (s *StatsD) send(metrics []plugins.Metric) {
	for i := range metrics {
		f := &metrics[i]
		name := f.Name
		if len(f.Labels) > 0 {
			name += "." + joined(f.Labels)
		}
		if !f.Counter {
			_ = s.client.Gauge(name, f.Value, nil, 1)
			continue
		}
		if grown := int64(f.Value - s.last[name]); grown > 0 {
			_ = s.client.Count(name, grown, nil, 1)
		}
		s.last[name] = f.Value
	}
}

// Close sends what is buffered, and ends the client.
func (s *StatsD) Close() error {
	if s.stop != nil {
		close(s.stop)
		<-s.done
		s.stop = nil
	}
	if s.client == nil {
		return nil
	}
	return s.client.Close()
}

var (
	_ plugins.Provisioner = (*StatsD)(nil)
	_ plugins.Metrics     = (*StatsD)(nil)
)
