package fsm

import (
	"context"
	"fmt"
)

// Work bounds what is done for one request. Code that looks at bytes for the request spends
// them, and now and then Spend checks whether the request's time is over. Several goroutines
// must not use it at once.
type Work struct {
	// Yielder, if set, is called now and then during long work, with the context of the request.
	// Yield may wait, to let others go first. Its error ends the work.
	// If it has a method Spare() int, that says how many more processors the request may use now.
	Yielder interface{ Yield(context.Context) error }

	ctx     context.Context
	spent   int   // since the context was checked
	largest int   // see LargestRow
	err     error // that ended the work
}

const (
	// workStep is how many bytes are spent between two checks of the context: about 50 µs.
	workStep = 64 << 10
	// rowWork is the cost of reading a row, in addition to its bytes, and seekWork that of
	// finding it.
	rowWork  = 64
	seekWork = 512
)

// NewWork returns the work of a request that ends with ctx.
func NewWork(ctx context.Context) *Work { return &Work{ctx: ctx} }

// Spend counts n bytes that were read, or are about to be. It returns ErrTimeOver once the
// request has ended or Yielder has failed, and from then on. A nil Work has no limit.
func (w *Work) Spend(n int) error {
	if w == nil {
		return nil
	}
	if w.spent += n; w.err != nil || w.spent < workStep {
		return w.err
	}
	w.spent = 0
	err := w.ctx.Err()
	if err == nil && w.Yielder != nil {
		err = w.Yielder.Yield(w.ctx)
	}
	if err != nil {
		w.err = fmt.Errorf("%w: %w", ErrTimeOver, err)
	}
	return w.err
}

// spendRow is Spend for a row of n bytes that was read.
func (w *Work) spendRow(n int) error {
	if w != nil {
		w.largest = max(w.largest, n)
	}
	return w.Spend(rowWork + n)
}

// LargestRow returns the bytes of the largest row that the work has read from the store. It may
// still hold that much when it yields.
func (w *Work) LargestRow() int { return w.largest }

// spare returns how many processors the work may use besides its own.
func (w *Work) spare() int {
	if w == nil {
		return 0
	}
	if y, ok := w.Yielder.(interface{ Spare() int }); ok {
		return y.Spare()
	}
	return 0
}
