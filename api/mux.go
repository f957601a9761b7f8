package api

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"runtime/debug"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/valyala/fasthttp"

	"quinto/api/live"
	"quinto/api/protocol"
	"quinto/api/protocol/cors"
	"quinto/api/query"
)

// LivePath is where one connection carries many lists, without the version prefix.
const LivePath = "/live"

// Limits of a POST to LivePath. Its lists beyond live.MaxLists are refused one by one.
const (
	maxPostedLists = 10 * live.MaxLists
	maxPostedBytes = 1 << 20 // live.MaxLists with the longest URLs fit
)

var liveMethods = []string{fasthttp.MethodGet, fasthttp.MethodPost}

// mux answers LivePath.
func (s *Server) mux(ctx *fasthttp.RequestCtx, work context.Context, r *protocol.Request) {
	switch answer := s.cors.Intercept(r, liveMethods); {
	case answer != nil:
		answer.Header = s.cors.Append(answer.Header, cors.Nothing, r.Header["origin"])
		s.render(ctx, answer)
	case r.Method == fasthttp.MethodPost:
		s.postedMux(ctx, work, r)
	case wantsSocket(ctx):
		s.socketMux(ctx, r)
	default:
		s.render(ctx, s.badStream(r, "Open a WebSocket here, or send a POST."))
	}
}

func (s *Server) socketMux(ctx *fasthttp.RequestCtx, r *protocol.Request) {
	var m *live.Mux
	head, refusal := s.streamHead(ctx, r, true)
	if refusal == nil {
		m, refusal = s.options.Live.OpenMux(r, s.opener(r))
	}
	if refusal != nil {
		s.render(ctx, refusal)
		return
	}
	s.handOver(ctx, &protocol.Response{Status: fasthttp.StatusSwitchingProtocols}, head, m.Start)
}

// postedMux answers with an event stream or a long poll. Both take over the connection, so that the
// hub sees at once when the client leaves.
func (s *Server) postedMux(ctx *fasthttp.RequestCtx, work context.Context, r *protocol.Request) {
	post, bad := readPost(r)
	if bad != nil {
		s.render(ctx, s.unrouted(r, bad.Response()))
		return
	}
	m, refusal := s.options.Live.OpenPost(work, r, s.opener(r), post)
	if refusal != nil {
		s.render(ctx, refusal)
		return
	}
	media := eventStreamType
	if post.Poll {
		media = protocol.JSON
	}
	s.handOver(ctx, &protocol.Response{Status: fasthttp.StatusOK}, s.openEndedHead(r, media), m.Start)
}

// readPost reads a POST to LivePath.
func readPost(r *protocol.Request) (live.Post, *protocol.Error) {
	bad := func(name, why string) (live.Post, *protocol.Error) {
		return live.Post{}, protocol.Invalid(protocol.FieldError{Location: "body", Name: name, Description: why})
	}
	if !protocol.IsJSON(strings.ToLower(protocol.MediaType(r.Header["content-type"]))) {
		return live.Post{}, invalid(fasthttp.StatusUnsupportedMediaType, "Content-Type in header: application/json is needed.")
	}
	if len(r.Body) > maxPostedBytes {
		return live.Post{}, protocol.TooLarge(fmt.Sprintf("The request body can have %d bytes here.", maxPostedBytes))
	}
	var body struct {
		Streams []live.List `json:"streams"`
		Wait    float64     `json:"wait"`
	}
	decoder := json.NewDecoder(bytes.NewReader(r.Body))
	decoder.DisallowUnknownFields()
	err := decoder.Decode(&body)
	var mistyped *json.UnmarshalTypeError
	switch {
	case !json.Valid(r.Body):
		return bad("", "Invalid JSON")
	case errors.As(err, &mistyped):
		return bad(mistyped.Field, "this "+mistyped.Value+" does not fit")
	case err != nil:
		return bad("", strings.TrimPrefix(err.Error(), "json: "))
	case body.Streams == nil || len(body.Streams) > maxPostedLists:
		return bad("streams", fmt.Sprintf("a list of up to %d streams is needed", maxPostedLists))
	case body.Wait < 0:
		return bad("wait", "a number of seconds is needed")
	}
	taken := map[int32]bool{}
	for i, l := range body.Streams {
		switch {
		case l.N <= 0 || taken[l.N]:
			return bad(fmt.Sprintf("streams.%d.n", i), "a number above 0 is needed that no other stream has")
		case l.Get == "":
			return bad(fmt.Sprintf("streams.%d.get", i), "a path is needed")
		}
		taken[l.N] = true
	}
	return live.Post{Authorization: r.Header["authorization"], Lists: body.Streams, Poll: !wantsEvents(r),
		Wait: time.Duration(min(body.Wait, live.MaxPollTime.Seconds()) * float64(time.Second))}, nil
}

// opener returns what opens the lists of a connection. No header of its request counts for them:
// each list is given its credentials.
func (s *Server) opener(handshake *protocol.Request) live.Opener {
	get := protocol.Request{Method: fasthttp.MethodGet, Scheme: handshake.Scheme, Host: handshake.Host, Prefix: prefix, Client: handshake.Client}
	return func(ctx context.Context, authorization, target string) (st *live.Stream, refusal *protocol.Response) {
		r := get
		r.ID, r.Header = make([]byte, requestIDBytes), protocol.Header{"authorization": authorization}
		rand.Read(r.ID) // never fails: crypto/rand ends the program instead
		r.Path, r.Query, _ = strings.Cut(r.WithoutPrefix(target), "?")
		r.Path = query.Unescape(r.Path)
		defer func() { // as survive does for a request
			if p := recover(); p != nil {
				s.logger.Error("request failed", "method", r.Method, "path", r.Path, "panic", p, "stack", string(debug.Stack()))
				st, refusal = nil, s.problem(errInternal)
			}
		}()
		return s.openList(ctx, &r)
	}
}

func (s *Server) openList(ctx context.Context, r *protocol.Request) (*live.Stream, *protocol.Response) {
	switch {
	case !utf8.ValidString(r.Path) || !strings.HasPrefix(r.Path, "/"):
		return nil, s.problem(errPath)
	case !s.options.Live.Watches(r.Path):
		return nil, s.problem(errNotFound)
	}
	ctx, cancel := context.WithTimeout(ctx, s.options.Config.Timeouts.Request)
	defer cancel()
	asked, refusal := s.streamRequest(ctx, r, true)
	if refusal != nil {
		return nil, refusal
	}
	asked.InMux = true
	return s.options.Live.Open(ctx, asked)
}
