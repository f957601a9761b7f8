// Package resource answers requests on any node of a cluster.
//
// What a request means is decided by package plan, on one state. This package chooses the state:
// reads are answered here, as fresh as the client asks for (read.go). Everything that may write is
// decided on the leader (write.go, propose.go), and again if others changed what it depends on. A
// repeated request gets the answer of the first one. Its API is not stable.
package resource

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"strconv"
	"time"

	"quinto/api/admission"
	"quinto/api/audit"
	"quinto/api/auth/session"
	"quinto/api/auth/ticket"
	"quinto/api/config"
	"quinto/api/plan"
	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/fsm"
	"quinto/internal/trace"
	"quinto/plugins"
	"quinto/plugins/kit/fairqueue"
)

// Node is the node of the cluster on which a Service runs; *cluster.Node is one.
type Node interface {
	// View returns a state that is as fresh as f. It returns fsm.ErrNoLeader, fsm.ErrHalted,
	// fsm.ErrOverloaded or the context's error.
	View(ctx context.Context, f fsm.Freshness) (*fsm.View, error)
	// Staleness returns an age: a view that is opened after the call has every write that was
	// acknowledged longer ago than that.
	Staleness() time.Duration
	// LeaderView returns the state to decide a write on, and the term in which this node leads. It
	// returns fsm.ErrNotLeader on other nodes.
	LeaderView() (v *fsm.View, term uint64, err error)
	// Confirm succeeds if this node still leads in term, and has applied everything that was
	// committed at the time of the call. An answer that writes nothing is then a linearizable read,
	// if it was decided on a view as new as one that is opened now.
	Confirm(ctx context.Context, term uint64) error
	// Propose replicates a transaction, and only in its Term, if it has one. After fsm.ErrNotLeader,
	// ErrOverloaded, ErrTooLarge and ErrNoSpace, nothing was done. After any other error, the outcome
	// is unknown.
	Propose(ctx context.Context, t fsm.Txn) (fsm.Result, error)
	// ProposeExclusive calls plan while no other transaction is on its way, so that there can be no
	// conflict. A transaction without ops is not proposed. An error of plan is returned as it is.
	ProposeExclusive(ctx context.Context, plan func(*fsm.View) (fsm.Txn, error)) (fsm.Result, error)
	// Forward sends an encoded request to the leader's Service.Serve. After fsm.ErrNoLeader and
	// fsm.ErrOverloaded, nothing was done. After any other error, the outcome is unknown.
	Forward(ctx context.Context, request []byte) ([]byte, error)
	// IsLeader reports whether this node leads, as far as it knows.
	IsLeader() bool
	// Term returns the latest term that this node knows.
	Term() uint64
	// Revision returns that of this node's own state.
	Revision() fsm.Revision
	// Now returns the time in ms.
	Now() fsm.Timestamp
}

// Service answers requests. It is safe for concurrent use and need not be closed.
type Service struct {
	*plan.Planner
	node      Node
	cfg       *config.Config
	meter     *plugins.Meter
	log       *slog.Logger
	audit     *audit.Log
	admission *admission.Control
	locks     admission.Locks
	retries   retries
	deletions deletionLog
	hookWorks int // see withSlowWork
	tracer    *trace.Tracer

	confirmFile ConfirmFile // nil: no uploads
	afterCommit func(context.Context, fsm.Revision)
}

// Options say what the Service answers.
type Options = plan.Options

// New returns a Service on a node. The error is about the Options.
func New(node Node, o Options) (*Service, error) {
	o.Sessions = session.New(o.Authenticators, o.Config, node.Now)
	o.Sessions.Announcer = o.Announcer
	if len(o.Config.Sessions.PasskeyOrigins) > 0 {
		passkeys, err := session.NewPasskeys(o.Sessions, o.Config)
		if err != nil {
			return nil, err
		}
		o.Endpoints = append(passkeys.Routes(), o.Endpoints...)
		o.Capabilities = append(slices.Clip(o.Capabilities), passkeys.Capability())
	}
	o.Endpoints = append(append(ticket.New().Routes(), o.Sessions.Routes()...), o.Endpoints...)
	planner, err := plan.New(o)
	if err != nil {
		return nil, err
	}
	s := &Service{Planner: planner, node: node, cfg: o.Config, meter: o.Meter, log: o.Logger, audit: o.Audit, admission: admission.New(o.Meter),
		hookWorks: len(o.Hooks) * plugins.MaxWorks}
	if s.log == nil {
		s.log = slog.New(slog.DiscardHandler)
	}
	return s, nil
}

// UseTracer makes s add its steps to the traces of requests. Call it before the first request.
func (s *Service) UseTracer(t *trace.Tracer) { s.tracer = t }

// AfterCommit makes s call f on the leader, between the commit of a write and its answer. f must end with
// the context. Call it before the first request.
func (s *Service) AfterCommit(f func(context.Context, fsm.Revision)) { s.afterCommit = f }

// Do answers any request for a resource, for an endpoint of a plugin, for /batch and for /. Errors
// are answers too.
func (s *Service) Do(ctx context.Context, r *protocol.Request) *protocol.Response {
	s.admission.Received(sender(r), len(r.Body))
	resp := s.do(ctx, r)
	s.AppendCORS(r, resp)
	return resp
}

// do is Do without the headers of CORS.
func (s *Service) do(ctx context.Context, r *protocol.Request) *protocol.Response {
	if resp := s.Preflight(r); resp != nil {
		return withRevision(resp, s.localRevision(ctx))
	}
	if f := s.Refuse(r); f != nil {
		return s.refuse(ctx, f)
	}
	if get := ticket.Stream(r); get != nil { // a browser does not tell a page why a stream was refused
		_, v, err := s.watch(ctx, get, "", 0)
		if err != nil {
			return s.refuse(ctx, err)
		}
		v.Close()
	}
	var b *protocol.Batch
	if plan.IsBatch(r) && !namesWrite(r.Body) {
		var err error
		if b, err = s.readBatch(ctx, r); err != nil {
			return s.refuse(ctx, err)
		}
	}
	// A batch that only reads must not have the key of another request either. So a client can ask
	// whether a key was used, without using it.
	if s.Reads(r, b) && (b == nil || r.Header["idempotency-key"] == "") {
		return s.read(ctx, r, b)
	}
	if r.Query != "" { // a DELETE is refused where its GET is
		if _, err := demandOf(r); err != nil {
			return s.refuse(ctx, err)
		}
	}
	return s.submit(ctx, r)
}

// readBatch parses a batch when it is the sender's turn: that can take longer than deciding it.
func (s *Service) readBatch(ctx context.Context, r *protocol.Request) (b *protocol.Batch, err error) {
	if late := s.Compute(ctx, r, func(context.Context) { b, err = s.ReadBatch(r) }); late != nil {
		return nil, late
	}
	return b, err
}

// namesWrite reports whether a batch contains the name of a method that writes. The leader then
// reads the batch, and this node need not parse it. If the name is only part of some text, the
// answer is the same.
func namesWrite(body []byte) bool {
	return slices.ContainsFunc([]string{`"PUT"`, `"POST"`, `"PATCH"`, `"DELETE"`}, func(method string) bool { return bytes.Contains(body, []byte(method)) })
}

// sender is who a request is charged to.
func sender(r *protocol.Request) fairqueue.Client {
	return fairqueue.By(r.Client, r.Header["authorization"])
}

// answer renders the answer of a plan that wrote nothing, or that of its error.
func (s *Service) answer(out *reply.Reply, err error, revision fsm.Revision) *protocol.Response {
	return withRevision(s.Answer(out, err, reply.Applied(nil)), revision)
}

// refuse answers with an error that was found without a state.
func (s *Service) refuse(ctx context.Context, err error) *protocol.Response {
	return s.answer(nil, err, s.localRevision(ctx))
}

// withRevision adds the revision to an answer, whose headers may be shared.
func withRevision(resp *protocol.Response, revision fsm.Revision) *protocol.Response {
	resp.Header = append(slices.Clip(resp.Header), protocol.Field(protocol.RevisionHeader, strconv.FormatUint(uint64(revision), 10)))
	return resp
}

// historyFor returns the header that says which history v is of, if r asks for it.
func historyFor(r *protocol.Request, v *fsm.View) ([]protocol.HeaderField, error) {
	if !r.WantsSync() {
		return nil, nil
	}
	h, err := protocol.HistoryOf(v)
	if err != nil {
		return nil, err
	}
	return []protocol.HeaderField{protocol.Field(protocol.HistoryHeader, h.String())}, nil
}

// localRevision is the revision of this node's own state.
func (s *Service) localRevision(ctx context.Context) fsm.Revision {
	v, err := s.node.View(context.WithoutCancel(ctx), fsm.Freshness{Level: fsm.Stale}) // does not wait
	if err != nil {
		return 0
	}
	defer v.Close()
	return v.Revision()
}

// Compute calls f when it is the turn of the sender of r. It is for answers that are made outside
// this package. If f reads from a view for admission.Work(ctx), others get their turns in between.
// If there is an error, f had no effect.
func (s *Service) Compute(ctx context.Context, r *protocol.Request, f func(ctx context.Context)) error {
	return s.admission.Compute(ctx, sender(r), f)
}

// PaceBody waits until more of a large body of who may be read. See admission.Control.PaceBody.
func (s *Service) PaceBody(ctx context.Context, who fairqueue.Client) { s.admission.PaceBody(ctx, who) }

// Turns returns how many requests wait, by what they wait for, and how many each limit has refused
// since the start.
func (s *Service) Turns() (waiting, refused map[string]int) { return s.admission.Counts() }
