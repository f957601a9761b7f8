// Package trace records where the time of a request goes, and sends that to an OpenTelemetry
// collector (docs/adr/0031-watching-and-reloading.md).
//
// All methods of a nil *Tracer and of a nil *Span do nothing: they neither allocate nor read the
// clock. So callers need not ask whether traces are on, or whether a request has one.
package trace

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"time"

	common "go.opentelemetry.io/proto/slim/otlp/common/v1"
	otlp "go.opentelemetry.io/proto/slim/otlp/trace/v1"
)

// Span is one step of a request. Only one goroutine may change it, and only until End.
type Span struct {
	tracer *Tracer
	data   *otlp.Span
}

type spanKey struct{}

// traceparent matches the header of W3C Trace Context. Later versions may append fields.
var traceparent = regexp.MustCompile(`^([0-9a-f]{2})-([0-9a-f]{32})-([0-9a-f]{16})-([0-9a-f]{2})(-|$)`)

// parse reads a traceparent. The ids are nil if it is not valid.
func parse(header string) (trace, parent []byte, sampled bool) {
	m := traceparent.FindStringSubmatch(header)
	if m == nil || m[1] == "ff" || m[1] == "00" && m[5] != "" || strings.Trim(m[2], "0") == "" || strings.Trim(m[3], "0") == "" {
		return nil, nil, false
	}
	b, _ := hex.DecodeString(m[2] + m[3] + m[4]) // the pattern has checked them
	return b[:16], b[16:24], b[24]&1 == 1
}

// Request begins the span of a client's request, or returns nil if it gets no trace. header is its
// traceparent, if any.
func (t *Tracer) Request(header []byte) *Span {
	if t == nil {
		return nil
	}
	trace, parent, sampled := parse(string(header))
	switch {
	case sampled && t.asked.Allow():
	case trace == nil && t.o.OneIn > 0 && rand.IntN(t.o.OneIn) == 0 && t.drawn.Allow():
		trace = append(newID(), newID()...)
	default:
		return nil
	}
	return t.begin("", otlp.Span_SPAN_KIND_SERVER, trace, parent)
}

// Continue begins a span below that of another node, which has sent its Span.Header.
func (t *Tracer) Continue(header, name string) *Span {
	if t == nil {
		return nil
	}
	trace, parent, sampled := parse(header)
	if !sampled {
		return nil
	}
	return t.begin(name, otlp.Span_SPAN_KIND_SERVER, trace, parent)
}

// Of returns the span that ctx carries, or nil.
func (t *Tracer) Of(ctx context.Context) *Span {
	if t == nil {
		return nil
	}
	s, _ := ctx.Value(spanKey{}).(*Span)
	return s
}

func (t *Tracer) begin(name string, kind otlp.Span_SpanKind, trace, parent []byte) *Span {
	return &Span{t, &otlp.Span{Name: name, Kind: kind, TraceId: trace, ParentSpanId: parent, SpanId: newID(),
		StartTimeUnixNano: uint64(time.Now().UnixNano())}}
}

func newID() []byte { return binary.BigEndian.AppendUint64(nil, max(1, rand.Uint64())) }

// In returns a context that carries s.
func (s *Span) In(ctx context.Context) context.Context {
	if s == nil {
		return ctx
	}
	return context.WithValue(ctx, spanKey{}, s)
}

// Child begins a span below s. Any goroutine may call it.
func (s *Span) Child(name string) *Span {
	if s == nil {
		return nil
	}
	return s.tracer.begin(name, otlp.Span_SPAN_KIND_INTERNAL, s.data.TraceId, s.data.SpanId)
}

// Past records a step below s that has ended already.
func (s *Span) Past(name string, begun, ended time.Time) {
	if c := s.Child(name); c != nil {
		c.data.StartTimeUnixNano = uint64(begun.UnixNano())
		c.endAt(ended)
	}
}

// Header marks s as a call of another node, and returns what that node needs for Continue.
func (s *Span) Header() string {
	if s == nil {
		return ""
	}
	s.data.Kind = otlp.Span_SPAN_KIND_CLIENT
	return fmt.Sprintf("00-%x-%x-01", s.data.TraceId, s.data.SpanId)
}

// TraceID returns the id of the whole trace, in hex.
func (s *Span) TraceID() string {
	if s == nil {
		return ""
	}
	return hex.EncodeToString(s.data.TraceId)
}

// Rename sets the name of s.
func (s *Span) Rename(name string) {
	if s != nil {
		s.data.Name = name
	}
}

// Text adds an attribute. It must not contain what a client has sent.
func (s *Span) Text(key, value string) {
	if s != nil {
		s.data.Attributes = append(s.data.Attributes, text(key, value))
	}
}

func text(key, value string) *common.KeyValue {
	return &common.KeyValue{Key: key, Value: &common.AnyValue{Value: &common.AnyValue_StringValue{StringValue: value}}}
}

// Number adds an attribute.
func (s *Span) Number(key string, value int64) {
	if s != nil {
		s.data.Attributes = append(s.data.Attributes, &common.KeyValue{Key: key, Value: &common.AnyValue{Value: &common.AnyValue_IntValue{IntValue: value}}})
	}
}

// End ends s, and queues it for the collector. It never waits.
func (s *Span) End(failed bool) {
	if s == nil {
		return
	}
	if failed {
		s.data.Status = &otlp.Status{Code: otlp.Status_STATUS_CODE_ERROR}
	}
	s.endAt(time.Now())
}

func (s *Span) endAt(at time.Time) {
	s.data.EndTimeUnixNano = max(s.data.StartTimeUnixNano, uint64(at.UnixNano()))
	select {
	case s.tracer.queue <- s.data:
	default:
		s.tracer.dropped.Add(1)
	}
}
