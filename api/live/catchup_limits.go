package live

import (
	"context"
	"time"

	"quinto/plugins/kit/fairqueue"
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

// End implements fairqueue.Use. The stream ends with errSlow, unless its write stays blocked.
func (w *catchUpWriter) End() bool {
	w.cancel()
	time.AfterFunc(endTimeout, func() {
		if _, blocked := w.st.hub.catchingUp.Load(w); blocked {
			w.abort()
		}
	})
	return true
}

// abort closes the connection, because nothing else ends a blocked write.
func (w *catchUpWriter) abort() {
	st := w.st
	if st.isList() {
		st = st.mux.carrier
	}
	go st.close()
}

// endLongCatchUps ends the streams that have been catching up for too long. now is a fairqueue.Nanos.
//
// A scan pins the memtables with which it began, long after they are flushed. So while too many
// bytes are pinned, the clients with at least their share of the catch-ups lose their long ones. If
// that does not help, because they are spread over many addresses, everybody does.
func (h *Hub) endLongCatchUps(now int64, pinnedBytes func() uint64) {
	var long []*catchUpWriter
	counts, all := map[fairqueue.Client]int{}, 0
	h.eachCatchUp(func(w *catchUpWriter) {
		begun := w.begun.Load()
		switch age := time.Duration(now - begun); {
		case begun == 0:
			return
		case age >= catchUpTimeout:
			w.End()
		case age >= pinnedTimeout:
			long = append(long, w)
		}
		counts[w.st.who]++
		all++
	})
	if len(long) == 0 {
		return
	}
	pinned := pinnedBytes()
	for _, w := range long {
		if pinned > 2*MaxPinnedBytes || pinned > MaxPinnedBytes && counts[w.st.who]*len(counts) >= all {
			w.End()
		}
	}
}

func (h *Hub) eachCatchUp(f func(*catchUpWriter)) {
	for w := range h.catchingUp.Range {
		f(w.(*catchUpWriter))
	}
}
