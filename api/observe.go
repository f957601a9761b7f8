package api

import (
	"bytes"
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"quinto/api/plan"
	"quinto/api/protocol"
	"quinto/internal/trace"
	"quinto/plugins"
)

// exchange is a request with its answer, for the log, the metrics and traces. It only exists if
// one of them is on.
type exchange struct {
	begun   time.Time
	took    time.Duration
	request *protocol.Request  // nil: the request could not be parsed
	answer  *protocol.Response // the answer that was sent
	name    string             // of the endpoint, if it does not follow from the path
	span    *trace.Span        // nil: the request has no trace
}

// exchangeKey is the key of the exchange in the values of a fasthttp request.
type exchangeKey struct{}

// observes reports whether requests are measured, logged or traced.
func (s *Server) observes() bool {
	return s.options.Meter != nil || s.options.RequestLog != nil || s.options.Tracer != nil
}

// exchange returns the exchange of a request; nil: requests are not observed.
func (s *Server) exchange(ctx *fasthttp.RequestCtx) *exchange {
	if !s.observes() {
		return nil
	}
	x, _ := ctx.UserValue(exchangeKey{}).(*exchange)
	return x
}

// begin starts to observe a request. The returned function ends it.
func (s *Server) begin(ctx *fasthttp.RequestCtx) (end func()) {
	if !s.observes() {
		return func() {}
	}
	x := &exchange{begun: time.Now()}
	if head := s.exchange(ctx); head != nil && head.took == 0 { // an upload, after "100 Continue"
		x.span = head.span
	} else if s.options.Tracer != nil {
		x.span = s.options.Tracer.Request(ctx.Request.Header.Peek("Traceparent"))
	}
	ctx.SetUserValue(exchangeKey{}, x)
	return func() {
		if x.answer == nil {
			return
		}
		x.took = max(1, time.Since(x.begun))
		var parts []plan.Part
		if x.request != nil {
			parts = s.options.Service.Parts(x.request, x.answer)
		}
		if s.options.Meter != nil {
			if x.name == "" && x.request != nil && x.request.Path == "" && x.answer.Status < fasthttp.StatusBadRequest && string(ctx.Path()) != prefix {
				x.name = "redirect_to_version"
			}
			s.measure(x, string(ctx.Method()), parts)
		}
		if s.options.RequestLog != nil {
			s.logRequest(x, string(ctx.Method()), string(ctx.Path()), parts)
		}
		if x.span != nil {
			s.endSpan(x, ctx.Method())
		}
		x.request, x.answer = nil, nil // they would stay in memory while the client reads the answer
	}
}

// traced returns the context from which the work on a request starts.
func (s *Server) traced(ctx *fasthttp.RequestCtx) context.Context {
	if x := s.exchange(ctx); x != nil {
		return x.span.In(s.base)
	}
	return s.base
}

// endSpan describes a request without ids or data, and ends its span.
func (s *Server) endSpan(x *exchange, method []byte) {
	if !knownToFiber(method) {
		method = []byte("_OTHER")
	}
	endpoint := x.name
	if endpoint == "" && x.request != nil {
		endpoint = s.endpoint(x.request.Path).Name
	}
	x.span.Rename(strings.TrimSpace(string(method) + " " + endpoint))
	x.span.Text("http.request.method", string(method))
	x.span.Text("http.route", endpoint)
	x.span.Number("http.response.status_code", int64(x.answer.Status))
	x.span.End(x.answer.Status >= fasthttp.StatusInternalServerError)
}

// errno returns the errno in the body of an error, or 0 for other answers.
func errno(r *protocol.Response) int {
	if r.Status < fasthttp.StatusBadRequest {
		return 0
	}
	head := r.Body[:min(len(r.Body), len(`{"code":400,"errno":12345`))]
	_, digits, found := bytes.Cut(head, []byte(`"errno":`))
	if !found {
		return 0
	}
	n := 0
	for _, c := range digits {
		if c < '0' || c > '9' {
			break
		}
		n = 10*n + int(c-'0')
	}
	return n
}

// measure records the same metrics as Kinto does for a request (kinto.core.initialization,
// setup_metrics) and for the parts of a batch, which Kinto counts as requests.
func (s *Server) measure(x *exchange, method string, parts []plan.Part) {
	user := x.answer.UserID
	s.countUser(user)
	endpoint := plan.Endpoint{Name: x.name}
	if endpoint.Name == "" && x.request != nil {
		endpoint = s.endpoint(x.request.Path)
	}
	labels := s.requestLabels(method, x.answer.Status, endpoint)
	s.options.Meter.Count("request_summary", 1, append(labels[:len(labels):len(labels)], plugins.Label{Name: "status", Value: strconv.Itoa(x.answer.Status)})...)
	s.options.Meter.Time("request_duration_seconds", x.took.Seconds(), labels...)
	s.options.Meter.Observe("request_size", float64(len(x.answer.Body)), labels...)
	for _, p := range parts {
		if !p.Counted {
			continue
		}
		if p.Inherits {
			s.countUser(user)
		}
		labels := s.requestLabels(p.Method, p.Status, s.endpoint(p.Path))
		s.options.Meter.Count("request_summary", 1, append(labels[:len(labels):len(labels)], plugins.Label{Name: "status", Value: strconv.Itoa(p.Status)})...)
		// How long a part took is not known, so each gets an equal share of the time.
		s.options.Meter.Time("request_duration_seconds", x.took.Seconds()/float64(len(parts)), labels...)
		s.options.Meter.Observe("request_size", float64(p.Bytes), labels...)
	}
}

// countUser counts a request of a user. The id must not have colons, because statsd would end the
// name there.
func (s *Server) countUser(user string) {
	policy, id, known := strings.Cut(user, ":")
	if !known {
		return
	}
	if !s.options.Config.MetricsIDs {
		id = ""
	}
	s.options.Meter.Count("users", 1, plugins.Label{Name: "auth", Value: policy}, plugins.Label{Name: "userid", Value: strings.ReplaceAll(id, ":", ".")})
	s.options.Meter.Count("authentication", 1, plugins.Label{Name: "type", Value: policy})
}

// endpoint returns the endpoint of a path.
func (s *Server) endpoint(path string) plan.Endpoint {
	if u, ok := s.utility[path]; ok {
		return plan.Endpoint{Name: u.name}
	}
	if path == LivePath {
		return plan.Endpoint{Name: "live"}
	}
	return s.options.Service.Endpoint(path)
}

// requestLabels returns Kinto's labels of a request. Ids are left out unless the settings ask for
// them, because anybody can read the metrics. They are always left out for errors, because a client
// could make up any number of ids.
func (s *Server) requestLabels(method string, status int, e plan.Endpoint) []plugins.Label {
	if e.Name == "" {
		e.Name = "unnamed"
		if status == fasthttp.StatusNotFound {
			e.Name = "unknown"
		}
	}
	if !knownToFiber([]byte(method)) {
		method = "other"
	}
	fields := s.options.Config.MetricsFields
	labels := make([]plugins.Label, 0, len(fields)+3)
	labels = append(labels, plugins.Label{Name: "method", Value: strings.ToLower(method)}, plugins.Label{Name: "endpoint", Value: e.Name})
	for _, field := range fields {
		value := e.IDs[field]
		if !s.options.Config.MetricsIDs || status >= fasthttp.StatusBadRequest {
			value = ""
		}
		labels = append(labels, plugins.Label{Name: field, Value: value})
	}
	return labels
}
