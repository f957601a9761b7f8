package admission

import (
	"context"
	"fmt"

	"quinto/fsm"
	"quinto/plugins/kit/fairqueue"
)

// LargeAnswer is the size in bytes from which on an answer needs a slot. There is one for each
// processor, and at least two. If none is free, the answer is thrown away, and made again once
// there is a slot. So thousands of requests can wait, and none of them holds a part of its answer
// or a view of the store.
const LargeAnswer = 128 << 10

type turnKey struct{}

// turn is the right of one request to compute, and the context of what it computes.
type turn struct {
	context.Context
	fairqueue.Permit
	control *Control
	who     fairqueue.Client
	large   *fairqueue.Permit // the slot of a large answer; nil: it has none
	seen    int64             // Control.begun at the last look
	again   bool              // the answer became a large one, and no slot was free
}

// Value implements context.Context.
func (t *turn) Value(key any) any {
	if key == (turnKey{}) {
		return t
	}
	return t.Context.Value(key)
}

// Spare returns how many more processors the request may use: all others if it has been the only one
// on this node since it last asked, and else none. So it never takes what somebody else would miss.
func (t *turn) Spare() int {
	last := t.seen
	if t.seen = t.control.begun.Load(); t.seen != last || t.seen-t.control.ended.Load() > 1 {
		return 0
	}
	return fairqueue.Processors() - 1
}

// turnOf returns the turn that ctx belongs to; nil: none.
func turnOf(ctx context.Context) *turn {
	t, _ := ctx.Value(turnKey{}).(*turn)
	return t
}

// Compute calls f when it is the turn of who, and once more if f makes a large answer. f must wait
// for nothing: it has Rest for that. If Compute returns an error, f had no effect. Inside a turn, f
// is called at once.
func (c *Control) Compute(ctx context.Context, who fairqueue.Client, f func(ctx context.Context)) error {
	if turnOf(ctx) != nil { // a part of a batch that sends a request itself
		f(ctx)
		return nil
	}
	t := &turn{Context: ctx, control: c, who: who, seen: c.begun.Add(1)}
	defer func() {
		c.ended.Add(1)
		t.Leave()
		if t.large != nil {
			t.large.Leave()
		}
	}()
	for {
		if c.enter(ctx, t) != nil {
			return c.late()
		}
		f(t)
		if !t.again {
			return nil
		}
		t.Leave()
	}
}

// enter waits for a turn, and before that for the slot of a large answer, if it needs one.
func (c *Control) enter(ctx context.Context, t *turn) (err error) {
	begun := c.meter.Now()
	defer c.meter.Since(begun, "turn.wait.seconds")
	if t.again {
		t.again = false
		if t.large, err = c.LargeAnswers.Enter(ctx, t.who); err != nil {
			return err
		}
	}
	return t.Begin(ctx, c.Processors, t.who)
}

// Grow has to be called before an answer grows to so many bytes. An error ends the answer: see
// LargeAnswer.
func Grow(ctx context.Context, bytes int) error {
	t := turnOf(ctx)
	if bytes < LargeAnswer || t == nil || t.large != nil {
		return nil
	}
	if t.large = t.control.LargeAnswers.Try(t.who); t.large != nil {
		return nil
	}
	t.again = true
	return fmt.Errorf("%w: no slot for a large answer", fsm.ErrTimeOver)
}

// Rest calls f, which waits for something, and lets others compute in the meantime.
func Rest(ctx context.Context, f func()) error {
	if t := turnOf(ctx); t != nil {
		return t.Rest(ctx, f)
	}
	f()
	return nil
}

// Work returns what counts the work for the request that ctx belongs to. Long work lets others go
// first from time to time, and ends with the request.
func Work(ctx context.Context) *fsm.Work {
	w := fsm.NewWork(ctx)
	if t := turnOf(ctx); t != nil {
		w.Yielder = t
	}
	return w
}
