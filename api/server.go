// Package api is the public HTTP port of a node.
//
// It only knows HTTP, not the meaning of requests. It checks each request, copies it out of the
// server's buffers, calls the Service, and sends the answer. It answers some requests itself,
// always in the form of Kinto's errors: bodies that are too large, invalid HTTP, unknown versions,
// and the utility endpoints such as the heartbeat.
//
// fasthttp reads the requests, and Fiber routes them. Be careful with two of their habits. All
// strings of a request point into a buffer that the next request overwrites, so they are copied
// before anything else happens. And helpers such as Ctx.Body decompress a body without a limit; use
// receive instead. Its API is not stable.
package api

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gofiber/fiber/v2"
	"github.com/valyala/fasthttp"

	"quinto/api/audit"
	"quinto/api/auth/session"
	"quinto/api/auth/ticket"
	"quinto/api/config"
	"quinto/api/live"
	"quinto/api/live/watch"
	"quinto/api/openapi"
	"quinto/api/plan"
	"quinto/api/protocol"
	"quinto/api/protocol/cors"
	"quinto/api/search"
	"quinto/fsm"
	"quinto/internal/openfiles"
	"quinto/internal/trace"
	"quinto/plugins"
	"quinto/plugins/kit/fairqueue"
)

// Service answers the requests that need to know the meaning of Kinto's API. *resource.Service
// implements it.
type Service interface {
	// Do answers any request, within the deadline of ctx. The answer is never nil and does not
	// change afterwards. Do can be called by several goroutines at once.
	Do(ctx context.Context, r *protocol.Request) *protocol.Response
	// Compute waits for the turn of the sender of r, and calls f. See resource.Service.
	Compute(ctx context.Context, r *protocol.Request, f func(ctx context.Context)) error
	// PaceBody is called after each admission.BodyPiece of a body of who. It may wait for a moment.
	PaceBody(ctx context.Context, who fairqueue.Client)
	// Serves reports whether a plugin has an endpoint at a path under /v1.
	Serves(path string) bool
	// Endpoint describes a path under /v1, for the metrics.
	Endpoint(path string) plan.Endpoint
	// Document describes the API.
	Document() openapi.Document
	// Search prepares a search for records, which the caller closes. If refusal is not nil, it is the
	// answer.
	Search(ctx context.Context, r *protocol.Request) (found *search.Search, refusal *protocol.Response)
	// Parts returns how the requests of a batch were answered; nil: r is not a batch.
	Parts(r *protocol.Request, answer *protocol.Response) []plan.Part
}

// Node is what the utility endpoints need to know of the cluster.
type Node interface {
	// View returns a state that is as fresh as asked for. The caller closes it.
	View(ctx context.Context, f fsm.Freshness) (*fsm.View, error)
	// Leader returns the leader, if this node knows it.
	Leader() (fsm.Member, bool)
	// Members returns all nodes. Nodes that do not answer in time have revision 0.
	Members(ctx context.Context) ([]fsm.Member, error)
	// PublicURLs returns where clients reach the nodes that say so, without asking them.
	// complete is false if the list might lack a member.
	PublicURLs() (all []string, complete bool)
	// HasReplicas reports whether some node is a read replica, without asking them.
	HasReplicas() bool
	// Term returns the current Raft term.
	Term() uint64
	// Ready returns why this node cannot serve linearizable reads now, or nil.
	Ready() error
	// OutOfRotation returns why a load balancer should not use this node, or nil.
	OutOfRotation() error
	// WriteError returns why this node refuses writes now, or nil.
	WriteError() error
	// Role returns the role of the node ("leader", "follower" or "nonvoter") and how many
	// revisions it is behind the leader.
	Role() (role string, lag uint64)
}

// State is this node's own state. *fsm.FSM implements it.
type State interface {
	// Revision returns the last revision that the node has applied.
	Revision() fsm.Revision
	// FeatureLevel returns the feature level of the cluster, or 0 in a new state.
	FeatureLevel() uint32
}

// Options configure a Server.
type Options struct {
	Service Service
	Node    Node
	State   State
	// Config is not changed.
	Config *config.Config
	// Name is the name of the node.
	Name string
	// Version is what __version__ shows if there is no version.json.
	Version Version
	// Meter records the metrics of requests. It can be nil.
	Meter *plugins.Meter
	// Tracer records traces of requests. It can be nil.
	Tracer *trace.Tracer
	// TLS makes the port use HTTPS. It can be nil.
	TLS *tls.Config
	// SettingsDiffer returns the names of the settings that differ from the leader's, by node. It
	// can be nil.
	SettingsDiffer func() map[string][]string
	// RequestLog gets a line for each request. It can be nil.
	RequestLog *RequestLog
	// Audit gets the decisions about access that this package makes itself. It can be nil.
	Audit *audit.Log
	// Live has the streams of the node. Shutdown closes it. If it is nil, there are no streams and
	// no feeds.
	Live *live.Hub
	// Files answers uploads and downloads. If it is nil, there are none.
	Files Files
	// Health has further checks for the heartbeat, by the names of their members.
	Health map[string]func(context.Context) error
	// Logger gets the errors of this package. It can be nil.
	Logger *slog.Logger
}

// Server is the HTTP port of a node.
type Server struct {
	options         Options
	app             *fiber.App
	routed          fasthttp.RequestHandler // the handler of Fiber
	connections     *fairqueue.Limiter
	openFiles       openfiles.Limit
	searches        *fairqueue.Limiter
	bodies, answers *fairqueue.Limiter // memory in bytes
	compressing     *fairqueue.Queue   // for large answers
	utility         map[string]utility
	cors            *cors.Policy
	trial           bool // see config.Config.Trial
	alerts          alert
	base            context.Context // ends when Shutdown stops waiting
	cancel          context.CancelFunc
	logger          *slog.Logger

	mu       sync.Mutex
	listener net.Listener
	stopped  bool
}

// spareBuffer is the size of the head of a request without its target and its header lines: the
// method, the version and line ends.
const spareBuffer = 8 << 10

// New returns a Server. Serve starts it.
func New(o Options) *Server {
	s := &Server{options: o, logger: o.Logger, openFiles: openfiles.Process(),
		bodies: fairqueue.NewLimiter(bodiesLimit, bodiesInFlight*o.Config.Limits.BodyBytes, idleLimit), answers: fairqueue.NewLimiter(answersLimit, answerBytes, idleAnswerLimit),
		searches:    fairqueue.NewLimiter(searchesLimit, MaxSearches, 0),
		compressing: fairqueue.New(max(1, fairqueue.Processors()/2)),
		connections: fairqueue.NewLimiter(connectionsLimit, o.Config.Limits.Connections, idleLimit),
		cors:        cors.New(o.Config), trial: o.Config.Trial(), alerts: newAlerts(o.Config)}
	if s.logger == nil {
		s.logger = slog.New(slog.DiscardHandler)
	}
	s.base, s.cancel = context.WithCancel(context.Background())
	s.utility = s.utilities()
	s.app = fiber.New(fiber.Config{
		AppName:                      "quinto",
		Immutable:                    true, // a second protection, see the comment on the package
		StrictRouting:                true,
		CaseSensitive:                true,
		DisableStartupMessage:        true,
		DisableDefaultContentType:    true,
		DisablePreParseMultipartForm: true,
		EnableTrustedProxyCheck:      true, // because no proxy is trusted
		BodyLimit:                    s.limits().BodyBytes,
		ReadBufferSize:               s.limits().QueryBytes + s.limits().HeaderBytes + spareBuffer,
		Concurrency:                  2 * config.MaxConnections, // the limit of the listener is lower
		ReadTimeout:                  o.Config.Timeouts.Read,
		WriteTimeout:                 o.Config.Timeouts.Write,
		IdleTimeout:                  o.Config.Timeouts.Idle,
		ErrorHandler:                 s.fiberError,
	})
	s.app.Use(func(c *fiber.Ctx) error { s.route(c.Context()); return nil })
	s.routed = s.app.Handler()
	server := s.app.Server()
	server.Handler = s.handle
	server.ErrorHandler = s.parseError
	server.StreamRequestBody = true // receive reads the body, as far as there is memory
	server.HeaderReceived = s.received
	server.ExpectHandler = s.expect
	server.CloseOnShutdown = true
	server.KeepHijackedConns = true // because streams need them
	server.SecureErrorLogMessage = true
	return s
}

// Serve answers the connections of ln until Shutdown, or until ln fails. It closes ln. Call it only
// once.
func (s *Server) Serve(ln net.Listener) error {
	excuse := refusal(s.options.Config.Timeouts.RetryAfter)
	if s.options.TLS != nil {
		excuse = nil // a client that expects TLS cannot read it
	}
	s.capClients()
	if ln = limitConnections(ln, s.connections, s.connectionRoom, s.connectionOwner, excuse); s.options.TLS != nil {
		ln = tls.NewListener(ln, s.options.TLS) // the handshake is part of reading the first request, and of its deadline
	}
	s.mu.Lock()
	s.listener = ln
	stopped := s.stopped
	s.mu.Unlock()
	if stopped {
		return ln.Close()
	}
	err := s.app.Server().Serve(ln)
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

func (s *Server) limits() *config.Limits { return &s.options.Config.Current().Limits }

// Resize applies the limits in force to connections, bodies and streams. Call it after a reload.
func (s *Server) Resize() {
	limits := s.limits()
	s.connections.Resize(limits.Connections)
	s.bodies.Resize(bodiesInFlight * limits.BodyBytes)
	if s.options.Live != nil {
		s.options.Live.Resize(limits.Streams, limits.UserStreams)
	}
	s.capClients()
}

// Limiters returns the limits of this port, for the metrics.
func (s *Server) Limiters() []*fairqueue.Limiter {
	all := []*fairqueue.Limiter{s.connections, s.bodies, s.answers, s.searches}
	if s.options.Live != nil {
		all = append(all, s.options.Live.Limiters()...)
	}
	return append(all, s.transfers()...)
}

// Shutdown stops accepting connections and waits for running requests. When ctx ends, it cancels
// them. It can be called at any time, and more than once.
func (s *Server) Shutdown(ctx context.Context) error {
	defer s.cancel()
	s.mu.Lock()
	s.stopped = true
	ln := s.listener
	s.mu.Unlock()
	if ln != nil { // first, because fasthttp forgets a shutdown that comes before it has a listener
		if err := ln.Close(); err != nil {
			return fmt.Errorf("api: %w", err)
		}
	}
	if s.options.Live != nil {
		s.options.Live.Close(ctx)
	}
	if err := s.app.ShutdownWithContext(ctx); err != nil {
		return fmt.Errorf("api: requests still running: %w", err)
	}
	return nil
}

// handle is the handler of fasthttp. It is called when the head of a request has arrived, and
// perhaps a part of the body.
func (s *Server) handle(ctx *fasthttp.RequestCtx) {
	counted(ctx.Conn()).freeMemory() // the answer to the previous request is sent
	defer s.begin(ctx)()
	defer s.survive(ctx)
	if e := s.checkHead(&ctx.Request.Header); e != nil {
		s.fail(ctx, e)
		return
	}
	if endpoint := s.fileEndpoint(&ctx.Request.Header); endpoint != "" {
		s.transfer(ctx, endpoint)
		return
	}
	body, e := s.receive(ctx)
	if e != nil {
		s.fail(ctx, e)
		return
	}
	ctx.Request.SetBodyRaw(body)
	if e := s.barred(ctx); e != nil {
		s.fail(ctx, e)
		return
	}
	if knownToFiber(ctx.Method()) {
		s.routed(ctx)
	} else { // Fiber's own answer would be plain text
		s.route(ctx)
	}
	s.finish(ctx)
}

// survive, if deferred, answers a panic with a 500. fasthttp would end the process.
func (s *Server) survive(ctx *fasthttp.RequestCtx) {
	if p := recover(); p != nil {
		s.logger.Error("request failed", "method", string(ctx.Method()), "path", string(ctx.Path()),
			"panic", p, "stack", string(debug.Stack()))
		ctx.Response.Reset()
		s.fail(ctx, errInternal)
	}
}

// barred returns the answer of a service that has ended or is read-only, if it refuses the request.
func (s *Server) barred(ctx *fasthttp.RequestCtx) *edgeError {
	if s.alerts.over(time.Now()) && !clusterPath(ctx.Path()) {
		return errGone
	}
	if s.options.Config.ReadOnly && !ctx.IsGet() && !ctx.IsHead() && !ctx.IsOptions() && !isLogin(ctx) { // for all paths
		return errMethod
	}
	return nil
}

// isLogin reports whether a request is about a session, or asks for a ticket or for streams. Users
// of a read-only server sign in and follow changes too, so it allows these requests.
func isLogin(ctx *fasthttp.RequestCtx) bool {
	path, below := strings.CutPrefix(string(ctx.Path()), prefix)
	return below && (ctx.IsPost() && (path == ticket.Path || path == LivePath) || session.IsPath(path))
}

func knownToFiber(method []byte) bool {
	return slices.Contains(fiber.DefaultMethods, string(method))
}

// route answers a request after its body has arrived.
func (s *Server) route(ctx *fasthttp.RequestCtx) {
	r, e := s.request(ctx)
	if e != nil {
		s.fail(ctx, e)
		return
	}
	r.Body = ctx.Request.Body() // from receive; Ctx.Body would decompress it without a limit
	if r.Path == "" {           // not under /v1
		if !s.serveApp(ctx, r) {
			s.render(ctx, s.outside(ctx, r))
		}
		return
	}
	if r.Path == "/" && s.browsed(r) {
		s.render(ctx, s.home(plugins.AdminPath[1:]))
		return
	}
	work, cancel := context.WithTimeout(s.traced(ctx), s.options.Config.Timeouts.Request)
	defer cancel()
	work = withClient(work, cancel, counted(ctx.Conn()).Conn)
	if answer, ok := s.utility[r.Path]; ok {
		s.render(ctx, s.answerUtility(work, r, answer.answer))
		return
	}
	if location, ok := slashRedirect(r); ok && s.options.Config.Redirects.Slash && !s.options.Service.Serves(r.Path) {
		s.render(ctx, s.redirect(r, location, s.options.Config.Redirects.SlashSeconds))
		return
	}
	if r.Path == LivePath && s.options.Live != nil {
		s.mux(ctx, work, r)
		return
	}
	if socket, ok := s.wantsStream(ctx, r); ok {
		s.stream(ctx, work, r, socket)
		return
	}
	if r.Path == search.Path {
		s.search(ctx, r)
		return
	}
	if s.options.Live != nil && watch.IsFeed(r.Path) {
		s.render(ctx, s.feed(work, r))
		return
	}
	s.render(ctx, s.options.Service.Do(work, r))
}

// received is the hook of fasthttp between head and body. To refuse a body that is too long before
// it is read, it pretends that the client has sent "Expect: 100-continue", so that fasthttp calls
// expect.
func (s *Server) received(h *fasthttp.RequestHeader) fasthttp.RequestConfig {
	if h.ContentLength() > s.limits().BodyBytes && s.fileEndpoint(h) == "" {
		h.Set(fasthttp.HeaderExpect, "100-continue")
	}
	return fasthttp.RequestConfig{}
}

// expect answers "Expect: 100-continue", before the client sends its body.
func (s *Server) expect(ctx *fasthttp.RequestCtx) int {
	if !s.wantsBody(ctx) {
		return ctx.Response.StatusCode()
	}
	s.renewWrite(ctx)
	return fasthttp.StatusContinue
}

// renewWrite gives time for what fasthttp sends outside a handler. It would use an old deadline.
func (s *Server) renewWrite(ctx *fasthttp.RequestCtx) {
	if wait := s.options.Config.Timeouts.Write; wait > 0 {
		_ = ctx.Conn().SetWriteDeadline(time.Now().Add(wait)) // fails only if the connection is closed
	}
}

// wantsBody decides by the head of a request. If it returns false, it has answered.
func (s *Server) wantsBody(ctx *fasthttp.RequestCtx) bool {
	h := &ctx.Request.Header
	e := s.checkHead(h)
	if endpoint := s.fileEndpoint(h); e == nil && endpoint != "" {
		defer s.begin(ctx)()
		defer s.survive(ctx)
		return s.admit(ctx, endpoint) != nil
	}
	if e == nil && h.ContentLength() > s.limits().BodyBytes {
		e = errBodyTooLarge
	}
	if e != nil {
		s.fail(ctx, e)
	}
	return e == nil
}
