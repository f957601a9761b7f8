package resource

import (
	"context"
	"net/http"

	"quinto/api/audit"
	"quinto/api/auth"
	"quinto/api/plan"
	"quinto/api/protocol"
	"quinto/fsm"
)

// The node that decides a request records its events, once the decision is final. So a write that
// was forwarded, or decided several times, has one line, on the leader.

// record records the events of a plan. written is the result of its transaction: audit.OK,
// audit.Unknown, or "" if it was not applied.
func (s *Service) record(events []plan.Event, written string) {
	for _, e := range events {
		if e.Writes && written != audit.OK {
			e.Result = written
		}
		if e.Result != "" {
			s.audit.Record(e.Event)
		}
	}
}

// recordWrite records the events of the last plan for a request that the leader has answered.
func (s *Service) recordWrite(w *write, resp *protocol.Response) {
	events := w.events.Swap(nil)
	switch {
	case events == nil:
	case w.applied:
		s.record(*events, audit.OK)
	case resp.Outcome == protocol.Unknown: // also if the client has hung up, to get no line
		s.record(*events, audit.Unknown)
	case resp.Outcome == protocol.Done:
		s.record(*events, "")
	}
}

// RecordRefusal records that the caller has refused a request, whatever its credentials.
func (s *Service) RecordRefusal(r *protocol.Request, refusal error) {
	s.recordUnplanned(context.Background(), &protocol.Request{Method: r.Method, Path: r.Path, Client: r.Client}, nil, refusal)
}

// recordUnplanned records the events of a request that has ended with err, or nil, outside a plan.
// who is its sender; nil: not known.
func (s *Service) recordUnplanned(ctx context.Context, r *protocol.Request, who *auth.Identity, err error) {
	if s.audit == nil {
		return
	}
	ctx = context.WithoutCancel(ctx)
	v, failed := s.node.View(ctx, fsm.Freshness{Level: fsm.Stale}) // does not wait
	if failed != nil {
		return // the node has stopped
	}
	defer v.Close()
	status := http.StatusOK
	if err != nil {
		status = s.Error(err).Status
	}
	s.record(s.Within(ctx, v).EventsOf(r, who, status), "")
}
