package plugins

import "time"

// Label is one dimension of a measurement.
type Label struct{ Name, Value string }

// Metrics is a plugin that collects measurements, with Kinto's names: words separated by dots,
// such as "backend.storage.seconds". Many goroutines call its methods while requests are
// answered, so they must be quick.
type Metrics interface {
	// Count adds n to a counter.
	Count(name string, n int, labels []Label)
	// Time adds a duration to a histogram, in seconds.
	Time(name string, seconds float64, labels []Label)
	// Observe adds a value to a summary.
	Observe(name string, value float64, labels []Label)
	// Collect passes a function that reads the node's own metrics. It is called once, before the
	// first request is answered. read is cheap enough for one call per second, and returns
	// nothing after the node is closed.
	Collect(read func() []Metric)
}

// Metric is a number of a node that is read on demand, such as the term or the size of the
// store.
type Metric struct {
	Name    string // for example "raft.term"
	Help    string // one sentence
	Counter bool   // it only grows while the node runs
	Labels  []Label
	Value   float64
}

// Meter passes measurements on to every Metrics. The methods of a nil Meter do nothing, so that
// measuring costs almost nothing if there is no Metrics.
type Meter struct{ to []Metrics }

// NewMeter returns a Meter for to, or nil when that is empty.
func NewMeter(to []Metrics) *Meter {
	if len(to) == 0 {
		return nil
	}
	return &Meter{to}
}

// Count calls Count of every Metrics.
func (m *Meter) Count(name string, n int, labels ...Label) {
	if m == nil {
		return
	}
	for _, x := range m.to {
		x.Count(name, n, labels)
	}
}

// Time calls Time of every Metrics.
func (m *Meter) Time(name string, seconds float64, labels ...Label) {
	if m == nil {
		return
	}
	for _, x := range m.to {
		x.Time(name, seconds, labels)
	}
}

// Observe calls Observe of every Metrics.
func (m *Meter) Observe(name string, value float64, labels ...Label) {
	if m == nil {
		return
	}
	for _, x := range m.to {
		x.Observe(name, value, labels)
	}
}

// Collect calls Collect of every Metrics.
func (m *Meter) Collect(read func() []Metric) {
	if m == nil {
		return
	}
	for _, x := range m.to {
		x.Collect(read)
	}
}

// Now returns the time for Since. A nil Meter returns the zero time without reading the clock.
func (m *Meter) Now() time.Time {
	if m == nil {
		return time.Time{}
	}
	return time.Now()
}

// Since measures the time since begun, which is a result of Now.
func (m *Meter) Since(begun time.Time, name string, labels ...Label) {
	if m == nil {
		return
	}
	m.Time(name, time.Since(begun).Seconds(), labels...)
}
