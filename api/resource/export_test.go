package resource

import (
	"context"

	"quinto/api/admission"
	"quinto/api/config"
	"quinto/api/protocol"
	"quinto/fsm"
)

const (
	ExclusiveTime  = exclusiveTime
	ExclusiveEvery = exclusiveEvery
)

func (s *Service) Config() *config.Config                 { return s.cfg }
func (s *Service) Admission() *admission.Control          { return s.admission }
func (s *Service) Locks() *admission.Locks                { return &s.locks }
func (s *Service) RequestHash(r *protocol.Request) []byte { return s.requestHash(r) }
func (s *Service) AnswerTo(err error) *protocol.Response  { return s.answer(nil, err, 0) }

func (s *Service) LockKeys(r *protocol.Request, b *protocol.Batch) []string {
	return s.lockKeys(&write{Request: r, batch: b})
}

func (s *Service) DecideOn(ctx context.Context, v *fsm.View, r *protocol.Request) fsm.Txn {
	return s.decideOn(ctx, v, &write{Request: r}).txn
}
