package prometheus

import (
	"bytes"
	"cmp"
	"regexp"
	"slices"
	"strings"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"

	"quinto/plugins"
)

// contentType is the one of Kinto's Python library. All names are plain, so the text is the same
// as in version 0.0.4.
const contentType = "text/plain; version=1.0.0; charset=utf-8"

// wholeBound finds the bound of a bucket without a decimal point. Kinto writes le="1.0", and
// queries use that. The value of a label cannot look like this, because quotes in it are
// escaped.
var wholeBound = regexp.MustCompile(`([{,]le="[0-9]+)"`)

// text returns all measurements.
func (p *Prometheus) text() ([]byte, error) {
	p.writing.Lock()
	defer p.writing.Unlock()
	families, err := p.registry.Gather()
	if err != nil {
		return nil, err
	}
	families = append(families, p.nodeFamilies()...)
	var b bytes.Buffer
	for _, f := range families {
		if _, err := expfmt.MetricFamilyToText(&b, f); err != nil {
			return nil, err
		}
		if p.created && strings.HasPrefix(f.GetName(), p.prefix) {
			if created := createdFamily(f); created != nil {
				if _, err := expfmt.MetricFamilyToText(&b, created); err != nil {
					return nil, err
				}
			}
		}
	}
	return wholeBound.ReplaceAll(b.Bytes(), []byte(`$1.0"`)), nil
}

// createdFamily returns the family X_created, which Kinto's library has. It has the time at
// which each series of X was created. It returns nil for families without one.
func createdFamily(f *dto.MetricFamily) *dto.MetricFamily {
	out := &dto.MetricFamily{Name: new(strings.TrimSuffix(f.GetName(), "_total") + "_created"), Help: f.Help, Type: dto.MetricType_GAUGE.Enum()}
	for _, m := range f.GetMetric() {
		since := cmp.Or(m.GetCounter().GetCreatedTimestamp(), m.GetHistogram().GetCreatedTimestamp(),
			m.GetSummary().GetCreatedTimestamp())
		if since == nil {
			return nil
		}
		seconds := float64(since.AsTime().UnixMicro()) / 1e6
		out.Metric = append(out.Metric, &dto.Metric{Label: m.GetLabel(), Gauge: &dto.Gauge{Value: &seconds}})
	}
	return out
}

// nodeFamilies returns the node's own metrics.
func (p *Prometheus) nodeFamilies() []*dto.MetricFamily {
	if p.metrics == nil {
		return nil
	}
	byName := map[string]*dto.MetricFamily{}
	var all []*dto.MetricFamily
	for _, metric := range p.metrics() {
		name, on := p.name(metric.Name)
		if !on {
			continue
		}
		if metric.Counter {
			name += "_total"
		}
		f := byName[name]
		if f == nil {
			f = &dto.MetricFamily{Name: &name, Help: new(metric.Help), Type: dto.MetricType_GAUGE.Enum()}
			if metric.Counter {
				f.Type = dto.MetricType_COUNTER.Enum()
			}
			byName[name], all = f, append(all, f)
		}
		f.Metric = append(f.Metric, toDTO(&metric))
	}
	slices.SortFunc(all, func(a, b *dto.MetricFamily) int { return strings.Compare(a.GetName(), b.GetName()) })
	return all
}

func toDTO(metric *plugins.Metric) *dto.Metric {
	m := &dto.Metric{}
	for _, l := range metric.Labels {
		m.Label = append(m.Label, &dto.LabelPair{Name: new(fixName(l.Name)), Value: new(l.Value)})
	}
	if metric.Counter {
		m.Counter = &dto.Counter{Value: &metric.Value}
	} else {
		m.Gauge = &dto.Gauge{Value: &metric.Value}
	}
	return m
}
