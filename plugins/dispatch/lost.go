package dispatch

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"time"

	"quinto/fsm"
	"quinto/plugins"
)

// controlLoss starts to tell a receiver which changes it has lost. It does nothing if that is
// already in progress, or if the pause after a failure is not over. The runner's goroutine calls
// it.
func (r *runner) controlLoss(ctx context.Context, v *fsm.View) error {
	n, ok := r.n.(plugins.LossNotifier)
	if !ok || r.held || r.stopped || time.Now().UnixNano() < r.lossDue.Load() {
		return nil
	}
	value, err := v.Setting(LaggedName(r.name))
	if err != nil || value == nil {
		return err
	}
	var mark Lagged
	if err := json.Unmarshal(value, &mark); err != nil || mark.Told || !r.telling.CompareAndSwap(false, true) {
		return err
	}
	r.side.Go(func() {
		defer r.telling.Store(false)
		err := r.tellLoss(ctx, n, mark, value)
		if err == nil || ctx.Err() != nil {
			r.lossFailures = 0
			return
		}
		r.lossFailures++
		pause := r.d.o.Retry.pause(r.lossFailures)
		if after, ok := errors.AsType[*plugins.RetryAfter](err); ok {
			pause = max(pause, min(after.After, r.d.o.Retry.Max))
		}
		r.lossDue.Store(time.Now().Add(pause).UnixNano())
		r.log.Warn("a receiver could not yet be told which changes it has lost", "pause", pause, "error", err)
	})
	return nil
}

// tellLoss sends the message once, and records that, unless more was lost meanwhile.
func (r *runner) tellLoss(ctx context.Context, n plugins.LossNotifier, mark Lagged, was []byte) (err error) {
	defer guard(&err)
	inner, cancel := context.WithTimeout(ctx, r.d.o.DeliverTimeout)
	defer cancel()
	// No notifier has a name with a slash, so this id is different from the id of every change.
	l := plugins.Loss{ID: plugins.DeliveryID(r.cluster, r.name+"/lost", mark.To), After: mark.From, UpTo: mark.To, Time: mark.Time}
	if err := n.Lost(inner, l); err != nil {
		return err
	}
	r.d.marks.Lock()
	defer r.d.marks.Unlock()
	v, err := r.d.view(r.term)
	if err != nil {
		return err
	}
	now, err := v.Setting(LaggedName(r.name))
	v.Close()
	if err != nil || !bytes.Equal(now, was) {
		return err
	}
	mark.Told = true
	value, err := json.Marshal(mark)
	if err != nil {
		return err
	}
	_, err = r.d.propose(ctx, r.term, fsm.Txn{Now: r.d.o.Leader.Now(), Ops: []fsm.Op{{Type: fsm.OpSetSetting, Name: LaggedName(r.name), Value: value}}})
	return err
}
