// Package trace records where the time of a request goes, with the SDK of OpenTelemetry
// (docs/adr/0031-watching-and-reloading.md). It sets nothing global, so each node of a process has
// a Tracer of its own.
//
// All methods of a nil *Tracer and of a nil *Span do nothing: they neither allocate nor read the
// clock. So callers need not ask whether traces are on, or whether a request has one.
package trace

import (
	"context"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	oteltrace "go.opentelemetry.io/otel/trace"
)

// traceparent is the header of W3C Trace Context.
const traceparent = "traceparent"

// Span is one step of a request. It is safe for concurrent use.
type Span struct {
	tracer *Tracer
	span   oteltrace.Span
}

// spanKey is ours, and not OpenTelemetry's. So the spans of a program that embeds a node and those
// of the node never meet in a context.
type spanKey struct{}

// parentOf returns a context with the span that a traceparent names, if it is valid.
func parentOf(header string) (ctx context.Context, valid bool) {
	if header == "" {
		return context.Background(), false
	}
	ctx = propagation.TraceContext{}.Extract(context.Background(), propagation.MapCarrier{traceparent: header})
	return ctx, oteltrace.SpanContextFromContext(ctx).IsValid()
}

// Request begins the span of a client's request, or returns nil if it gets no trace. header is its
// traceparent, if any.
func (t *Tracer) Request(header []byte) *Span {
	if t == nil {
		return nil
	}
	parent, asked := parentOf(string(header))
	limit := t.drawn
	if asked {
		limit = t.asked
	}
	s := t.start(parent, "", oteltrace.WithSpanKind(oteltrace.SpanKindServer))
	if s == nil || !limit.Allow() {
		return nil // a span that never ends is not sent
	}
	return s
}

// Continue begins a span below that of another node, which has sent its Span.Header.
func (t *Tracer) Continue(header, name string) *Span {
	if t == nil {
		return nil
	}
	parent, valid := parentOf(header)
	if !valid {
		return nil
	}
	return t.start(parent, name, oteltrace.WithSpanKind(oteltrace.SpanKindServer))
}

// Of returns the span that ctx carries, or nil.
func (t *Tracer) Of(ctx context.Context) *Span {
	if t == nil {
		return nil
	}
	s, _ := ctx.Value(spanKey{}).(*Span)
	return s
}

func (t *Tracer) start(parent context.Context, name string, option oteltrace.SpanStartOption) *Span {
	_, span := t.tracer.Start(parent, name, option)
	if !span.SpanContext().IsSampled() {
		return nil
	}
	return &Span{t, span}
}

// In returns a context that carries s.
func (s *Span) In(ctx context.Context) context.Context {
	if s == nil {
		return ctx
	}
	return context.WithValue(ctx, spanKey{}, s)
}

// asParent returns a context in which the SDK finds s.
func (s *Span) asParent() context.Context {
	return oteltrace.ContextWithSpan(context.Background(), s.span)
}

// Child begins a span below s.
func (s *Span) Child(name string) *Span { return s.child(name, oteltrace.SpanKindInternal) }

// Call begins a span below s for a call of another node.
func (s *Span) Call(name string) *Span { return s.child(name, oteltrace.SpanKindClient) }

func (s *Span) child(name string, kind oteltrace.SpanKind) *Span {
	if s == nil {
		return nil
	}
	return s.tracer.start(s.asParent(), name, oteltrace.WithSpanKind(kind))
}

// Past records a step below s that has ended already.
func (s *Span) Past(name string, begun, ended time.Time) {
	if s == nil {
		return
	}
	if ended.Before(begun) {
		ended = begun
	}
	_, span := s.tracer.tracer.Start(s.asParent(), name, oteltrace.WithTimestamp(begun))
	span.End(oteltrace.WithTimestamp(ended))
}

// Header returns what another node needs for Continue.
func (s *Span) Header() string {
	if s == nil {
		return ""
	}
	headers := propagation.MapCarrier{}
	propagation.TraceContext{}.Inject(s.asParent(), headers)
	return headers[traceparent]
}

// TraceID returns the id of the whole trace, in hex.
func (s *Span) TraceID() string {
	if s == nil {
		return ""
	}
	return s.span.SpanContext().TraceID().String()
}

// Rename sets the name of s.
func (s *Span) Rename(name string) {
	if s != nil {
		s.span.SetName(name)
	}
}

// Text adds an attribute. It must not contain what a client has sent.
func (s *Span) Text(key, value string) {
	if s != nil {
		s.span.SetAttributes(attribute.String(key, value))
	}
}

// Number adds an attribute.
func (s *Span) Number(key string, value int64) {
	if s != nil {
		s.span.SetAttributes(attribute.Int64(key, value))
	}
}

// End ends s, and queues it for the collector. It never waits.
func (s *Span) End(failed bool) {
	if s == nil {
		return
	}
	if failed {
		s.span.SetStatus(codes.Error, "")
	}
	s.span.End()
}
