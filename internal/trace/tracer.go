package trace

import (
	"cmp"
	"context"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	oteltrace "go.opentelemetry.io/otel/trace"
	"golang.org/x/time/rate"
)

const (
	// MaxPerSecond limits the traces that clients ask a node for. Those that it draws itself have
	// the same limit apart, so that no client can suppress them.
	MaxPerSecond = 100

	closeGrace = 2 * time.Second
)

// Options are the options of Open. All else comes from the variables OTEL_*.
type Options struct {
	// URL takes traces by OTLP/HTTP. Empty: the endpoint that the environment names, if any.
	URL string
	// OneIn says how many requests without a traceparent there are for each trace. 0: none gets one.
	// OTEL_TRACES_SAMPLER replaces it.
	OneIn int
	// Node and Version describe the sender.
	Node, Version string
	Log           *slog.Logger
}

// Tracer begins spans, and sends those that have ended. It is safe for concurrent use.
type Tracer struct {
	provider     *sdk.TracerProvider
	tracer       oteltrace.Tracer
	client       *client
	exporter     *exporter
	asked, drawn *rate.Limiter
}

// Open returns a Tracer that sends until Close, or nil if traces are off. A variable that cannot be
// used is logged, and does not keep the node from starting: it may be meant for another program.
func Open(o Options) *Tracer {
	// The SDK for Go leaves these variables to its user.
	off := strings.EqualFold(os.Getenv("OTEL_SDK_DISABLED"), "true") || os.Getenv("OTEL_TRACES_EXPORTER") == "none"
	to := cmp.Or(o.URL, endpoint())
	if off || to == "" {
		return nil
	}
	c, err := newClient(to)
	if err != nil {
		o.Log.Error("no traces are sent", "error", err)
		return nil
	}
	otlp, _ := otlptrace.New(context.Background(), c) // it only fails if c.Start does
	t := &Tracer{client: c, exporter: &exporter{SpanExporter: otlp, log: o.Log},
		asked: rate.NewLimiter(MaxPerSecond, MaxPerSecond), drawn: rate.NewLimiter(MaxPerSecond, MaxPerSecond)}
	options := []sdk.TracerProviderOption{sdk.WithBatcher(t.exporter), sdk.WithResource(o.resource())}
	if os.Getenv("OTEL_TRACES_SAMPLER") == "" {
		options = append(options, sdk.WithSampler(sdk.ParentBased(o.sampler())))
	}
	t.provider = sdk.NewTracerProvider(options...)
	t.tracer = t.provider.Tracer("quinto")
	return t
}

// resource describes the sender. What the environment says wins.
func (o Options) resource() *resource.Resource {
	r, err := resource.New(context.Background(),
		resource.WithAttributes(attribute.String("service.name", "quinto"),
			attribute.String("service.instance.id", o.Node), attribute.String("service.version", o.Version)),
		resource.WithTelemetrySDK(),
		resource.WithFromEnv())
	if err != nil {
		o.Log.Warn("a part of OTEL_RESOURCE_ATTRIBUTES is left out", "error", err)
	}
	return r
}

func (o Options) sampler() sdk.Sampler {
	if o.OneIn == 0 {
		return sdk.NeverSample()
	}
	return sdk.TraceIDRatioBased(1 / float64(o.OneIn))
}

// Close sends the last spans, if the collector takes them at once.
func (t *Tracer) Close() {
	if t == nil {
		return
	}
	// With a deadline, Shutdown would return and leave the SDK's goroutine behind.
	defer time.AfterFunc(closeGrace, t.client.abort).Stop()
	_ = t.provider.Shutdown(context.Background()) // the exporter logs what fails
}

// Counts returns how many spans the collector has taken, and how many it has not. Spans that found
// the SDK's queue full are in neither.
func (t *Tracer) Counts() (sent, dropped int64) {
	if t == nil {
		return 0, 0
	}
	return t.exporter.sent.Load(), t.exporter.dropped.Load()
}

// exporter counts spans, and logs failures itself: the SDK would pass each to a global handler.
type exporter struct {
	sdk.SpanExporter
	log           *slog.Logger
	sent, dropped atomic.Int64
	failing       bool // the SDK makes one call at a time
}

// ExportSpans implements sdk.SpanExporter.
func (e *exporter) ExportSpans(ctx context.Context, spans []sdk.ReadOnlySpan) error {
	err := e.SpanExporter.ExportSpans(ctx, spans)
	if err != nil && !e.failing {
		e.log.Warn("traces are dropped until the collector takes them again", "error", err)
	}
	if e.failing = err != nil; e.failing {
		e.dropped.Add(int64(len(spans)))
	} else {
		e.sent.Add(int64(len(spans)))
	}
	return nil
}
