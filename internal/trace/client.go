package trace

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	otlp "go.opentelemetry.io/proto/otlp/trace/v1"
	"golang.org/x/net/http/httpguts"
	"google.golang.org/protobuf/proto"
)

const (
	defaultTimeout = "10000"  // milliseconds, as OpenTelemetry specifies
	answerBytes    = 64 << 10 // that are read, to keep the connection

	maxBatchSetting = 10_000_000 // spans or ms
)

// client is an otlptrace.Client for OTLP/HTTP. It replaces otlptracehttp, which imports gRPC.
type client struct {
	url    string
	header http.Header
	http   *http.Client
	// abort ends the upload that runs, and all later ones.
	abort   context.CancelFunc
	aborted context.Context
}

// variable returns OTEL_EXPORTER_OTLP_TRACES_NAME, or else the variable for all signals.
func variable(name string) string {
	return cmp.Or(os.Getenv("OTEL_EXPORTER_OTLP_TRACES_"+name), os.Getenv("OTEL_EXPORTER_OTLP_"+name))
}

// endpoint returns the URL that the environment names for traces, or "".
func endpoint() string {
	base := os.Getenv("OTEL_EXPORTER_OTLP_ENDPOINT")
	if base != "" {
		base = strings.TrimSuffix(base, "/") + "/v1/traces"
	}
	return cmp.Or(os.Getenv("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"), base)
}

// checkSupport refuses variables that ask for what a client, or the SDK, cannot do.
func checkSupport() error {
	if v := os.Getenv("OTEL_TRACES_EXPORTER"); v != "" && v != "otlp" {
		return errors.New("OTEL_TRACES_EXPORTER must be otlp or none")
	}
	if v := variable("PROTOCOL"); v != "" && v != "http/protobuf" {
		return errors.New("OTEL_EXPORTER_OTLP_PROTOCOL must be http/protobuf")
	}
	if v := variable("COMPRESSION"); v != "" && v != "none" && v != "gzip" {
		return errors.New("OTEL_EXPORTER_OTLP_COMPRESSION must be gzip or none")
	}
	for _, name := range []string{"CERTIFICATE", "CLIENT_CERTIFICATE", "CLIENT_KEY"} {
		if variable(name) != "" {
			return fmt.Errorf("OTEL_EXPORTER_OTLP_%s is not supported: send through a local collector", name)
		}
	}
	// Without a delay the SDK spins, and with a huge size it panics.
	for _, name := range []string{"OTEL_BSP_SCHEDULE_DELAY", "OTEL_BSP_MAX_QUEUE_SIZE", "OTEL_BSP_MAX_EXPORT_BATCH_SIZE"} {
		if n, err := strconv.Atoi(cmp.Or(os.Getenv(name), "1")); err != nil || n < 1 || n > maxBatchSetting {
			return fmt.Errorf("%s must be a number from 1 to %d", name, maxBatchSetting)
		}
	}
	return nil
}

// newClient reads the variables OTEL_EXPORTER_OTLP_*. No error has their values, which can be secret.
func newClient(to string) (*client, error) {
	if err := checkSupport(); err != nil {
		return nil, err
	}
	if u, err := url.Parse(to); err != nil || u.Scheme != "http" && u.Scheme != "https" {
		return nil, errors.New("OTEL_EXPORTER_OTLP_ENDPOINT must be a URL with http or https")
	}
	ms, err := strconv.ParseUint(cmp.Or(variable("TIMEOUT"), defaultTimeout), 10, 32)
	if err != nil {
		return nil, errors.New("OTEL_EXPORTER_OTLP_TIMEOUT must be a number of milliseconds")
	}
	header := http.Header{}
	for pair := range strings.FieldsFuncSeq(variable("HEADERS"), func(r rune) bool { return r == ',' }) {
		name, escaped, found := strings.Cut(pair, "=")
		value, err := url.PathUnescape(escaped)
		name = strings.TrimSpace(name)
		if !found || err != nil || !httpguts.ValidHeaderFieldName(name) { // or an upload would log the name
			return nil, errors.New("OTEL_EXPORTER_OTLP_HEADERS must be like name=value,name=value")
		}
		header.Set(name, strings.TrimSpace(value))
	}
	header.Set("Content-Type", "application/x-protobuf")
	if variable("COMPRESSION") == "gzip" {
		header.Set("Content-Encoding", "gzip")
	}
	c := &client{url: to, header: header, http: &http.Client{
		Timeout:   time.Duration(ms) * time.Millisecond,
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment},
	}}
	c.aborted, c.abort = context.WithCancel(context.Background())
	return c, nil
}

// Start implements otlptrace.Client.
func (c *client) Start(context.Context) error { return nil }

// Stop implements otlptrace.Client.
func (c *client) Stop(context.Context) error {
	c.abort()
	c.http.CloseIdleConnections()
	return nil
}

// UploadTraces implements otlptrace.Client. It tries only once, because traces are samples anyway.
func (c *client) UploadTraces(ctx context.Context, spans []*otlp.ResourceSpans) error {
	// TracesData has the same encoding as ExportTraceServiceRequest, whose package imports gRPC.
	body, err := proto.Marshal(&otlp.TracesData{ResourceSpans: spans})
	if err != nil {
		return err
	}
	if c.header.Get("Content-Encoding") == "gzip" {
		body = compress(body)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.aborted, cancel)()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	r.Header = c.header.Clone()
	answer, err := c.http.Do(r)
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

func compress(body []byte) []byte {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = w.Write(body) // a buffer takes everything
	_ = w.Close()
	return packed.Bytes()
}
