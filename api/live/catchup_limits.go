package live

import (
	"context"
	"sync"
	"time"
)

// Turns limit how many streams work. But any number of them can wait in mid-work, for their client or
// for their next turn, and keep what they have read. This file limits that memory.

// errSlow ends a stream for which there is no memory.
var errSlow = &endedError{ending{reason: "slow"}}

// reserve reports whether the client may have the memory with which the stream is about to wait: its
// buffer, or a row that may be much larger than what the client wants of it.
func (w *catchUpWriter) reserve() bool {
	size := min(max(len(w.b), w.work.LargestRow()), MaxQueuedBytes) // so that any object fits, whatever the settings
	switch {
	case size < catchUpBytes || size <= w.reserved:
		return true
	case w.memory == nil:
		if w.memory = w.st.hub.buffers.Take(w.st.who, size, w); w.memory == nil {
			return false
		}
	case !w.memory.More(size - w.reserved):
		return false
	}
	w.reserved = size
	return true
}

// Yield implements fsm.Work.Yielder.
func (w *catchUpWriter) Yield(ctx context.Context) error {
	switch {
	case !w.reserve():
		return errSlow
	case w.turn == nil:
		return nil
	}
	return w.turn.Yield(ctx)
}

// Idle implements fairqueue.Use. If a client has to give up memory, it is that of his oldest stream.
func (w *catchUpWriter) Idle() int64 { return w.st.opened }

// End implements fairqueue.Use. It closes the connection, because nothing else ends a blocked write.
func (w *catchUpWriter) End() bool {
	st := w.st
	if st.isList() {
		st = st.mux.carrier
	}
	w.cancel()
	go st.close()
	return true
}

// closeLongCatchUps closes the streams that have been catching up for too long. A scan pins the
// memtables with which it began, long after they are flushed. So while too many bytes are pinned,
// all streams get less time.
func (h *Hub) closeLongCatchUps(now time.Time, pinnedBytes func() uint64) {
	crowded := sync.OnceValue(func() bool { return pinnedBytes() > MaxPinnedBytes })
	h.eachCatchUp(func(w *catchUpWriter) {
		if age := now.Sub(w.begun); age >= catchUpTimeout || age >= pinnedTimeout && crowded() {
			w.End()
		}
	})
}

func (h *Hub) eachCatchUp(f func(*catchUpWriter)) {
	for w := range h.catchingUp.Range {
		f(w.(*catchUpWriter))
	}
}
