package trace

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	common "go.opentelemetry.io/proto/slim/otlp/common/v1"
	resource "go.opentelemetry.io/proto/slim/otlp/resource/v1"
	otlp "go.opentelemetry.io/proto/slim/otlp/trace/v1"
	"golang.org/x/time/rate"
	"google.golang.org/protobuf/proto"
)

const (
	// MaxPerSecond limits the traces that clients ask a node for. Those that it draws itself have
	// the same limit apart, so that no client can suppress them.
	MaxPerSecond = 100
	// MaxQueued limits the spans that wait for the collector.
	MaxQueued = 8192

	sendEvery   = time.Second
	sendTimeout = 5 * time.Second
	closeGrace  = 2 * time.Second
	answerBytes = 64 << 10 // that are read, to keep the connection
)

// Options are the options of Open.
type Options struct {
	// URL takes traces by OTLP/HTTP. Empty: there are no traces.
	URL string
	// OneIn says how many requests without a traceparent there are for each trace. 0: none gets one.
	OneIn int
	// Node and Version describe the sender.
	Node, Version string
	Log           *slog.Logger
}

// Tracer begins spans, and sends those that have ended. It is safe for concurrent use.
type Tracer struct {
	o             Options
	asked, drawn  *rate.Limiter
	queue         chan *otlp.Span
	client        *http.Client
	sent, dropped atomic.Int64
	failing       bool // only run uses it
	closing, done chan struct{}
	cancel        context.CancelFunc
}

// Open returns a Tracer that sends until Close, or nil without a URL.
func Open(o Options) *Tracer {
	if o.URL == "" {
		return nil
	}
	ctx, cancel := context.WithCancel(context.Background())
	t := &Tracer{o: o, asked: rate.NewLimiter(MaxPerSecond, MaxPerSecond), drawn: rate.NewLimiter(MaxPerSecond, MaxPerSecond),
		queue: make(chan *otlp.Span, MaxQueued), closing: make(chan struct{}), done: make(chan struct{}), cancel: cancel,
		client: &http.Client{Timeout: sendTimeout, Transport: &http.Transport{Proxy: http.ProxyFromEnvironment}}}
	go t.run(ctx)
	return t
}

// Close sends the last spans, if the collector takes them at once. Call it only once.
func (t *Tracer) Close() {
	if t == nil {
		return
	}
	defer t.cancel()
	close(t.closing)
	defer time.AfterFunc(closeGrace, t.cancel).Stop()
	<-t.done
	t.client.CloseIdleConnections()
}

// Counts returns how many spans the collector has taken, and how many are lost.
func (t *Tracer) Counts() (sent, dropped int64) {
	if t == nil {
		return 0, 0
	}
	return t.sent.Load(), t.dropped.Load()
}

func (t *Tracer) run(ctx context.Context) {
	defer close(t.done)
	tick := time.NewTicker(sendEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			t.flush(ctx)
		case <-t.closing:
			t.flush(ctx)
			return
		}
	}
}

// flush sends what waits. It tries only once, because traces are samples anyway.
func (t *Tracer) flush(ctx context.Context) {
	spans := make([]*otlp.Span, len(t.queue))
	if len(spans) == 0 {
		return
	}
	for i := range spans {
		spans[i] = <-t.queue
	}
	err := t.send(ctx, spans)
	if err != nil && !t.failing {
		t.o.Log.Warn("traces are dropped until the collector takes them again", "error", err)
	}
	if t.failing = err != nil; t.failing {
		t.dropped.Add(int64(len(spans)))
	} else {
		t.sent.Add(int64(len(spans)))
	}
}

func (t *Tracer) send(ctx context.Context, spans []*otlp.Span) error {
	// TracesData has the same encoding as ExportTraceServiceRequest.
	body, err := proto.Marshal(&otlp.TracesData{ResourceSpans: []*otlp.ResourceSpans{{
		Resource: &resource.Resource{Attributes: []*common.KeyValue{
			text("service.name", "quinto"), text("service.instance.id", t.o.Node), text("service.version", t.o.Version)}},
		ScopeSpans: []*otlp.ScopeSpans{{Scope: &common.InstrumentationScope{Name: "quinto"}, Spans: spans}},
	}}})
	if err != nil {
		return err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, t.o.URL, bytes.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/x-protobuf")
	answer, err := t.client.Do(r)
	if err != nil {
		return errors.Unwrap(err) // always a url.Error, whose text repeats the URL with its secrets
	}
	defer answer.Body.Close()
	_, _ = io.CopyN(io.Discard, answer.Body, answerBytes) // the status says it all
	if answer.StatusCode >= http.StatusMultipleChoices {
		return errors.New(answer.Status)
	}
	return nil
}
