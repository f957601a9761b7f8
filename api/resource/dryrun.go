package resource

import (
	"context"

	"quinto/api/plan"
	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/fsm"
	"quinto/plugins"
)

// DryRun answers a batch without credentials as plan.Plan.DecideDry does, on the newest state, and
// writes nothing. It is for commands: no client can reach it.
func (s *Service) DryRun(ctx context.Context, r *protocol.Request, d *plan.DryRun) *protocol.Response {
	b, err := s.ReadBatch(r)
	if err != nil {
		return s.refuse(ctx, err)
	}
	resp, err := s.withSlowWork(ctx, r.Client, func(ctx context.Context) (*protocol.Response, *plugins.Deferred) {
		v, err := s.node.View(ctx, fsm.Freshness{Level: fsm.Linearizable})
		if err != nil {
			return s.refuse(ctx, err), nil
		}
		defer v.Close()
		v.Record()
		var out *reply.Reply
		if late := s.Compute(ctx, r, func(ctx context.Context) { out, err = s.Writer(ctx, v, s.node.Now()).DecideDry(r, b, d) }); late != nil {
			err = late
		}
		if work := plan.SlowWork(err); work != nil {
			return nil, work
		}
		return s.answer(out, err, v.Revision()), nil
	})
	if err != nil {
		return s.refuse(ctx, err)
	}
	return resp
}
