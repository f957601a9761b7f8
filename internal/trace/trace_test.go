package trace

import (
	"compress/gzip"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/otel"
	oteltrace "go.opentelemetry.io/otel/trace"
	otlp "go.opentelemetry.io/proto/otlp/trace/v1"
	"golang.org/x/time/rate"
	"google.golang.org/protobuf/proto"

	"quinto/internal/logging"
)

const ids = "-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-"

// open returns a Tracer whose collector is handler. The environment names it.
func open(t *testing.T, oneIn int, handler http.HandlerFunc) *Tracer {
	collector := httptest.NewServer(handler)
	t.Cleanup(collector.Close)
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", collector.URL)
	tracer := Open(Options{OneIn: oneIn, Node: "node-one", Log: slog.New(slog.DiscardHandler)})
	t.Cleanup(tracer.Close)
	return tracer
}

func accept(http.ResponseWriter, *http.Request) {}

func TestWhichParentsAskForATrace(t *testing.T) {
	tracer := open(t, 0, accept)
	for header, want := range map[string]bool{"00" + ids + "01": true, "00" + ids + "03": true, "01" + ids + "01-more": true,
		"00" + ids + "00": false, "00" + ids + "01-more": false, "ff" + ids + "01": false, "00" + strings.ToUpper(ids) + "01": false,
		"00" + ids[:34] + "0000000000000000-01": false, "00" + ids: false, "": false} {
		if got := tracer.Request([]byte(header)) != nil; got != want {
			t.Errorf("%q: sampled is %v", header, got)
		}
	}
}

func TestVariablesOfOpenTelemetry(t *testing.T) {
	t.Setenv("OTEL_EXPORTER_OTLP_HEADERS", "api-key=not-for-traces")
	t.Setenv("OTEL_EXPORTER_OTLP_TRACES_HEADERS", "a=b, api-key = the%20key+=")
	t.Setenv("OTEL_EXPORTER_OTLP_COMPRESSION", "gzip")
	t.Setenv("OTEL_EXPORTER_OTLP_PROTOCOL", "http/protobuf")
	t.Setenv("OTEL_SERVICE_NAME", "the-service")
	t.Setenv("OTEL_RESOURCE_ATTRIBUTES", "region=the-region")
	t.Setenv("OTEL_TRACES_SAMPLER", "always_on")
	t.Setenv("OTEL_BSP_MAX_EXPORT_BATCH_SIZE", "1")
	t.Setenv("OTEL_BSP_SCHEDULE_DELAY", "3600000")
	requests := make(chan map[string]string, 1)
	tracer := open(t, 0, func(_ http.ResponseWriter, r *http.Request) {
		got := map[string]string{"path": r.URL.Path, "key": r.Header.Get("Api-Key")}
		maps.Copy(got, senderIn(t, r.Body))
		requests <- got
	})
	tracer.Request(nil).End(false)
	var got map[string]string
	select {
	case got = <-requests:
	case <-time.After(time.Minute):
		t.Fatal("no trace was sent")
	}
	for name, want := range map[string]string{"path": "/v1/traces", "key": "the key+=",
		"service.name": "the-service", "region": "the-region", "service.instance.id": "node-one"} {
		if got[name] != want {
			t.Errorf("%s is %q, want %q", name, got[name], want)
		}
	}
}

// senderIn returns the attributes of the resource in a compressed request.
func senderIn(t *testing.T, body io.Reader) map[string]string {
	unpacked, err := gzip.NewReader(body)
	if err != nil {
		t.Error(err)
		return nil
	}
	var data otlp.TracesData
	if b, err := io.ReadAll(unpacked); err != nil || proto.Unmarshal(b, &data) != nil {
		t.Error("that is no OTLP", err)
		return nil
	}
	attributes := map[string]string{}
	for _, a := range data.ResourceSpans[0].Resource.Attributes {
		attributes[a.Key] = a.Value.GetStringValue()
	}
	return attributes
}

func TestVariablesThatSwitchTracesOff(t *testing.T) {
	for _, c := range []struct {
		name, value string
		refused     bool
	}{
		{"OTEL_SDK_DISABLED", "TRUE", false},
		{"OTEL_TRACES_EXPORTER", "none", false},
		{"OTEL_TRACES_EXPORTER", "zipkin", true},
		{"OTEL_EXPORTER_OTLP_PROTOCOL", "grpc", true},
		{"OTEL_EXPORTER_OTLP_COMPRESSION", "zstd", true},
		{"OTEL_EXPORTER_OTLP_CLIENT_KEY", "secret.pem", true},
		{"OTEL_EXPORTER_OTLP_ENDPOINT", "secret:4317", true},
		{"OTEL_EXPORTER_OTLP_TIMEOUT", "5s", true},
		{"OTEL_BSP_SCHEDULE_DELAY", "0", true},
		{"OTEL_BSP_MAX_QUEUE_SIZE", "9000000000000000000", true},
		{"OTEL_EXPORTER_OTLP_HEADERS", "secret", true},
		{"OTEL_EXPORTER_OTLP_HEADERS", "Authorization: Basic secret=", true},
		{"OTEL_EXPORTER_OTLP_HEADERS", "a=b,Bearer secret==", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", "http://127.0.0.1:1")
			t.Setenv(c.name, c.value)
			var log strings.Builder
			tracer := Open(Options{Log: logging.New(&log, logging.Options{})})
			defer tracer.Close()
			if got := log.String(); tracer != nil || strings.Contains(got, c.name) != c.refused || strings.Contains(got, "secret") {
				t.Errorf("traces are on: %v; log: %s", tracer != nil, got)
			}
		})
	}
}

func TestNothingLeaksIntoTheProgram(t *testing.T) {
	before := otel.GetTracerProvider()
	tracer := open(t, 1, accept)
	span := tracer.Request(nil)
	ctx := span.In(t.Context())
	if tracer.Of(ctx) != span || oteltrace.SpanContextFromContext(ctx).IsValid() || otel.GetTracerProvider() != before {
		t.Error("the program can see the node's traces")
	}
	if tracer.Of(span.asParent()) != nil {
		t.Error("the node takes a span of the program for its own")
	}
}

func TestOffAllocatesNothing(t *testing.T) {
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", "")
	t.Setenv("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "")
	off, header, ctx := Open(Options{}), []byte("00"+ids+"01"), t.Context()
	if n := testing.AllocsPerRun(100, func() {
		s := off.Of(off.Request(header).In(ctx)).Child("step")
		s.Number("n", 1)
		s.End(false)
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// A client that asks for a trace of everything gets few, and a collector that hangs delays nobody.
func TestFloodIsBounded(t *testing.T) {
	t.Setenv("OTEL_BSP_MAX_QUEUE_SIZE", "2")
	t.Setenv("OTEL_BSP_EXPORT_TIMEOUT", "3600000")
	t.Setenv("OTEL_EXPORTER_OTLP_TIMEOUT", "3600000")
	ended := make(chan struct{})
	defer close(ended)
	tracer := open(t, 1, func(http.ResponseWriter, *http.Request) { <-ended })
	tracer.asked = rate.NewLimiter(rate.Every(time.Hour), 10)
	traces := 0
	for range 1000 {
		if s := tracer.Request([]byte("00" + ids + "01")); s != nil {
			traces++
			s.End(false)
		}
	}
	if traces != 10 || tracer.Request(nil) == nil {
		t.Errorf("%d traces, or others get none", traces)
	}
	tracer.Close()
}

func TestLogHasNoSecretOfTheCollector(t *testing.T) {
	var log strings.Builder
	tracer := Open(Options{URL: "http://secret@127.0.0.1:1/secret?key=secret", OneIn: 1, Log: logging.New(&log, logging.Options{})})
	tracer.Request(nil).End(false)
	tracer.Close()
	if _, dropped := tracer.Counts(); dropped != 1 || !strings.Contains(log.String(), "dropped") || strings.Contains(log.String(), "secret") {
		t.Error(dropped, &log)
	}
}
