package resource

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"quinto/api/admission"
	"quinto/api/auth"
	"quinto/api/auth/session"
	"quinto/api/plan"
	"quinto/api/protocol"
	"quinto/api/protocol/reply"
	"quinto/fsm"
	"quinto/plugins"
)

const (
	// exclusiveEvery: every third plan for a request is made while no other transaction is on its
	// way, so that it cannot conflict.
	exclusiveEvery = 3
	// exclusiveTime is how long such a plan can keep others from writing. If it takes longer, it is
	// made again while others write.
	exclusiveTime = 20 * time.Millisecond
)

// decideLocked decides a request while it has its locks. If it loses to another write, it is
// decided again, from then on with the lock on the object that it lost to. It returns no answer if
// slow work has to be done first.
func (s *Service) decideLocked(ctx context.Context, w *write) (*protocol.Response, *plugins.Deferred) {
	if w.Upload != nil && w.Upload.File != "" && w.Upload.Content == nil {
		release, resp := s.holdFile(ctx, w)
		if resp != nil {
			return resp, nil
		}
		defer release()
	}
	keys := s.lockKeys(w)
	for try := 1; ; try++ {
		// If the request was sent before, its first attempt may still be on its way, and has to end
		// first.
		exclusive := try%exclusiveEvery == 0 || w.Retries > 0 && try == 1
		resp, work, lost := s.attempt(ctx, w, keys, exclusive)
		if lost == nil {
			return resp, work
		}
		if lost.Kind == fsm.CompareObject {
			keys = sortKeys(append(keys, lost.Key))
		}
	}
}

// lockKeys returns the locks that a request takes. The locks on the objects that it writes save
// conflicts. The lock on its id, or on its Idempotency-Key, is a promise: the second request with
// the same key waits for the answer of the first. That lock comes first, so that a request that
// waits for it holds no object.
func (s *Service) lockKeys(w *write) (keys []string) {
	switch {
	case w.Header["idempotency-key"] != "":
		keys = append(keys, "\x00key\x00"+w.Header["authorization"]+"\x00"+w.Header["idempotency-key"])
	case w.Hop > 0 || w.Retries > 0:
		keys = append(keys, "\x00id\x00"+string(w.ID))
	}
	w.eachWrite(func(method, path string) {
		if method != http.MethodPost { // nobody else writes a new object
			keys = append(keys, path)
		}
	})
	return sortKeys(keys)
}

// sortKeys sorts the keys of locks. All requests take their locks in this order, so that no two
// wait for each other.
func sortKeys(keys []string) []string {
	slices.Sort(keys)
	return slices.Compact(keys)
}

// eachWrite calls f for the request, or each part of the batch, if its method writes.
func (w *write) eachWrite(f func(method, path string)) {
	if w.batch == nil {
		if !w.Safe() {
			f(w.Method, w.Path)
		}
		return
	}
	for i := range w.batch.Parts {
		part := &w.batch.Parts[i]
		if !part.Reads() {
			path, _, _ := part.Target(w.Request)
			f(part.Method, path)
		}
	}
}

// needsLocks reports whether the request still has to have its locks when it is proposed.
func (s *Service) needsLocks(w *write) (needs bool) {
	w.eachWrite(func(method, path string) { needs = needs || s.ReadsUntracked(method, path) })
	return needs
}

// attempt decides and proposes once. lost is what others have changed in the meantime; nil:
// nothing.
func (s *Service) attempt(ctx context.Context, w *write, keys []string, exclusive bool) (_ *protocol.Response, _ *plugins.Deferred, lost *fsm.Compare) {
	held, err := s.locks.Hold(ctx, sender(w.Request), keys)
	defer held.Free()
	if err != nil {
		return s.notDone(ctx, w, err), nil, nil
	}
	if exclusive && (!s.needsLocks(w) || held.Keep()) {
		return s.proposeExclusive(ctx, w)
	}
	if exclusive && w.Retries > 0 { // it can still wait until its first attempt has ended
		if _, err := s.node.ProposeExclusive(ctx, func(*fsm.View) (fsm.Txn, error) { return fsm.Txn{}, nil }); err != nil {
			return s.proposalFailed(ctx, w, err), nil, nil
		}
	}
	return s.propose(ctx, w, held)
}

// decision is the result of a plan. It is one of these: slow work to be done first; an answer; or a
// transaction and its answer.
type decision struct {
	work *plugins.Deferred
	resp *protocol.Response
	txn  fsm.Txn
	out  *reply.Reply

	partUsers []string               // see protocol.Response
	history   []protocol.HeaderField // see historyFor; for the answer to the transaction
}

// decided keeps for the logs what a plan has found out about the senders.
func (s *Service) decided(p *plan.Plan, w *write, d *decision) {
	var events []plan.Event
	switch {
	case d.resp != nil:
		d.resp.UserID, d.resp.PartUsers = p.Sender(), p.PartUsers()
		events = p.Events(w.Request, d.resp.Status)
	case d.out != nil:
		d.partUsers, events = p.PartUsers(), p.Events(w.Request, d.out.Status)
	}
	if w.events.Store(nil); events != nil {
		kept := events // only now does it need the heap
		w.events.Store(&kept)
	}
}

// decideOn decides a request on v, which has to be new. If the request was done before, it returns
// the answer of the first time, before anything else is checked: otherwise the request could be
// refused because of its own effect.
func (s *Service) decideOn(ctx context.Context, v *fsm.View, w *write) (d decision) {
	defer s.survive(func(resp *protocol.Response) { d = decision{resp: resp} })
	defer s.tracer.Of(ctx).Child("plan").End(false)
	v.Record()
	p := s.Writer(ctx, v, s.node.Now())
	defer s.decided(p, w, &d)
	failed := func(err error) decision {
		if work := plan.SlowWork(err); work != nil {
			return decision{work: work}
		}
		return decision{resp: s.answer(nil, err, v.Revision())}
	}
	history, err := historyFor(w.Request, v)
	if err != nil {
		return failed(err)
	}
	defer func() {
		if d.history = history; d.resp != nil {
			d.resp.Header = append(d.resp.Header, history...)
		}
	}()
	who, refusal := p.Identify(w.Request)
	if refusal != nil {
		if !errors.As(refusal, new(*session.PasswordAlone)) {
			return failed(refusal)
		}
		who = auth.Anonymous() // this very request may have added the second factor
	}
	ids := s.idsOf(w, who, v)
	stored, err := s.firstAttempt(&ids, v, who) // also a first attempt, which may arrive after its own retry
	if stored != nil && err == nil {
		d.resp, d.work = s.repeat(ctx, v, w, stored, ids.hash)
		if ids.byAlias && d.resp != nil {
			p.NoteRetry(w.Request, stored.User, d.resp.Status)
		}
		return d
	}
	if err = cmp.Or(refusal, err); err != nil {
		return failed(err)
	}
	out, err := p.Decide(w.Request, w.batch)
	if err != nil {
		return failed(err)
	}
	txn, err := p.Transaction()
	if err != nil {
		return failed(err)
	}
	if len(txn.Ops) == 0 {
		return decision{resp: s.answer(out, nil, v.Revision())}
	}
	ids.addTo(&txn)
	txn.UserID, txn.ReadAt, txn.Term = who.User, v.Revision(), w.Term
	if w.batch != nil {
		txn.Reply = out.EncodeShort(func(part int) bool { return w.batch.Parts[part].Reads() })
	} else {
		txn.Reply = out.Encode()
	}
	return decision{out: out, txn: txn}
}

// conflict is what a request lost to, if that is no object.
var conflict = &fsm.Compare{}

// propose decides a request and proposes its transaction.
func (s *Service) propose(ctx context.Context, w *write, held admission.Held) (_ *protocol.Response, _ *plugins.Deferred, lost *fsm.Compare) {
	d, err := s.decideOnLeader(ctx, w)
	if err != nil {
		return s.proposalFailed(ctx, w, err), nil, nil
	}
	if d.work != nil || d.resp != nil {
		return d.resp, d.work, nil
	}
	begun := s.meter.Now()
	w.size = max(w.size, admission.SizeOf(&d.txn))
	var res fsm.Result
	unlocked := false
	err = s.admission.EnterLog(ctx, sender(w.Request), w.size, func() (err error) {
		// Until now the locks could end, so that a request that waits for its slot keeps nobody
		// from an object.
		if unlocked = !held.Keep() && s.needsLocks(w); unlocked {
			return nil
		}
		if err = s.checkFence(w); err == nil {
			res, err = s.node.Propose(ctx, d.txn)
		}
		return err
	})
	if unlocked {
		return nil, nil, conflict
	}
	s.MeasureStorage(begun, w.Request)
	if err != nil {
		return s.proposalFailed(ctx, w, err), nil, nil
	}
	if res.Conflict != nil {
		return nil, nil, res.Conflict
	}
	s.admission.Charge(sender(w.Request), &d.txn)
	return s.committed(ctx, w, &d, &res), nil, nil
}

// decideOnLeader decides a request on the leader's state, when it is the sender's turn.
func (s *Service) decideOnLeader(ctx context.Context, w *write) (d decision, err error) {
	var term, applied uint64
	late := s.Compute(ctx, w.Request, func(ctx context.Context) {
		var v *fsm.View
		if v, term, err = s.node.LeaderView(); err != nil {
			return
		}
		defer v.Close()
		d, applied = s.decideOn(ctx, v, w), v.Applied()
	})
	if late != nil {
		return d, late
	}
	if err == nil {
		err = plan.InTime(ctx)
	}
	if err == nil && d.resp != nil {
		d, err = s.confirm(ctx, w, term, applied, d)
	}
	return d, err
}

// confirm makes sure that an answer without a transaction was decided on a state with everything
// that was committed when the request came. The leader is the first to know that an entry is
// committed, but may be the last to apply it, so a follower may have shown it already. applied is
// the last entry in the state of d. If there are more by now, the request is decided again, and may
// now write.
func (s *Service) confirm(ctx context.Context, w *write, term, applied uint64, d decision) (decision, error) {
	if err := s.node.Confirm(ctx, term); err != nil {
		return d, err
	}
	v, err := s.node.View(ctx, fsm.Freshness{Level: fsm.Stale}) // as new as Confirm has made sure
	if err != nil {
		return d, err
	}
	defer v.Close()
	if v.Applied() == applied {
		return d, nil
	}
	err = s.Compute(ctx, w.Request, func(ctx context.Context) { d = s.decideOn(ctx, v, w) })
	return d, err
}

// proposeExclusive decides a request while no other transaction is on its way, so it cannot
// conflict. If that takes longer than exclusiveTime, nothing is done, and lost is not nil. The plan
// takes no turn, because all others wait for it, but the sender is charged for its time.
func (s *Service) proposeExclusive(ctx context.Context, w *write) (_ *protocol.Response, _ *plugins.Deferred, lost *fsm.Compare) {
	v, term, err := s.node.LeaderView()
	if err != nil {
		return s.proposalFailed(ctx, w, err), nil, nil
	}
	v.Close()
	var d decision
	var res fsm.Result
	late := false
	decide := func(v *fsm.View) (fsm.Txn, error) {
		begun := time.Now()
		brief, cancel := context.WithTimeout(ctx, exclusiveTime)
		defer cancel()
		d = s.decideOn(brief, v, w)
		s.admission.Processors.Charge(sender(w.Request), time.Since(begun))
		// A transaction is valid however long it took. An answer may only say that there was no
		// time.
		late = d.resp != nil && brief.Err() != nil && ctx.Err() == nil
		return d.txn, cmp.Or(plan.InTime(ctx), s.checkFence(w))
	}
	err = s.admission.EnterLog(ctx, sender(w.Request), w.size, func() (err error) {
		res, err = s.node.ProposeExclusive(ctx, decide)
		return err
	})
	switch {
	case err != nil:
		return s.proposalFailed(ctx, w, err), nil, nil
	case late:
		return nil, nil, conflict
	case d.work != nil:
		return nil, d.work, nil
	case d.resp != nil:
		if err := s.node.Confirm(ctx, term); err != nil {
			return s.proposalFailed(ctx, w, err), nil, nil
		}
		return d.resp, nil, nil
	case res.Conflict != nil: // the leader changed in the meantime
		return &protocol.Response{Outcome: protocol.NotLeader}, nil, nil
	}
	return s.committed(ctx, w, &d, &res), nil, nil
}

// committed returns the answer after the transaction was applied. If Apply finds that the request
// was done before, that is the answer of the first time.
func (s *Service) committed(ctx context.Context, w *write, d *decision, res *fsm.Result) *protocol.Response {
	if res.Replayed == nil {
		w.applied = true
		s.logDeletions(&d.txn)
		if s.afterCommit != nil {
			s.afterCommit(ctx, res.Revision)
		}
		out := d.out
		if out.Unstored != nil {
			out = out.Unstored
		}
		resp := withRevision(s.Answer(out, nil, reply.Applied(res.Objects)), res.Revision)
		resp.Header = append(resp.Header, d.history...)
		resp.UserID, resp.PartUsers = d.txn.UserID, d.partUsers
		return resp
	}
	v, _, err := s.node.LeaderView()
	if err != nil {
		return &protocol.Response{Outcome: protocol.Unknown} // it was done: another attempt gets its answer
	}
	defer v.Close()
	resp, work := s.repeat(ctx, v, w, res.Replayed, d.txn.RequestHash)
	if work != nil {
		return &protocol.Response{Outcome: protocol.Unknown} // as above
	}
	resp.Header = append(resp.Header, d.history...)
	return resp
}

// proposalFailed answers an error of the node on the leader.
func (s *Service) proposalFailed(ctx context.Context, w *write, err error) *protocol.Response {
	harmless := []error{fsm.ErrOverloaded, fsm.ErrTooLarge, fsm.ErrNoSpace, fsm.ErrTimeOver, fsm.ErrHalted, fsm.ErrClosed}
	if !isAny(err, harmless...) && !isAny(err, fsm.ErrNotLeader, fsm.ErrNoLeader, fsm.ErrUnknownOutcome, context.DeadlineExceeded, context.Canceled) {
		s.log.Error("write", "error", err)
	}
	if !errors.Is(err, fsm.ErrUnknownOutcome) { // no retry mends a wrong operation of a plugin
		harmless = append(harmless, fsm.ErrBadPath, fsm.ErrUnknownType, fsm.ErrCorrupt, fsm.ErrFeatureLevel)
	}
	return s.failed(ctx, w, err, harmless...)
}
