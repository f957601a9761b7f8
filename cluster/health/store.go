package health

import (
	"fmt"
	"sync/atomic"
	"time"

	"quinto/fsm"
	"quinto/fsm/store"
)

// The store retries a failed flush hundreds of times a second. If it has not failed for this long,
// it succeeded.
const storeHealed = 5 * time.Second

// StoreEvents passes the store's events to the node: use On as store.Options.OnEvent, and the
// StoreEvents as Config.Events. The zero value is ready to use. It only records what happened,
// because it is called with locks held.
type StoreEvents struct {
	last    atomic.Int64 // unix nanoseconds of the last background error; 0: none
	stalled atomic.Int64 // when writes began to stall; 0: they do not
	lastErr atomic.Pointer[error]
	fatal   atomic.Pointer[error]
}

// On records an event. It can be called from any goroutine and never blocks.
func (e *StoreEvents) On(ev store.Event) {
	switch ev.Kind {
	case store.EventBackgroundError:
		e.lastErr.Store(&ev.Err)
		e.last.Store(time.Now().UnixNano())
	case store.EventWriteStallBegin:
		e.stalled.CompareAndSwap(0, time.Now().UnixNano())
	case store.EventWriteStallEnd:
		e.stalled.Store(0)
	case store.EventCorruption, store.EventFatal:
		e.fatal.CompareAndSwap(nil, &ev.Err)
	}
}

// trouble returns why writes must be refused for now, or nil.
func (e *StoreEvents) trouble() error {
	at := e.last.Load()
	if at == 0 || time.Since(time.Unix(0, at)) > storeHealed {
		return nil
	}
	return fmt.Errorf("%w: %w", fsm.ErrNoSpace, *e.lastErr.Load())
}

func (e *StoreEvents) broken() error {
	if p := e.fatal.Load(); p != nil {
		return fmt.Errorf("%w: %w", fsm.ErrHalted, *p)
	}
	return nil
}
