package live

import (
	"bufio"
	"time"
)

// event returns an event in the format of the stream.
func (st *Stream) event(name, id string, data []byte) []byte {
	if st.socket {
		return socketEvent(name, id, data)
	}
	return sseEvent(name, id, data)
}

// framed reports whether the queue of the stream holds frames of a WebSocket.
func (st *Stream) framed() bool { return st.socket || st.mux != nil }

// queued is a frame in a queue. In that of a Mux, list says whose it is.
type queued struct {
	*frame
	list int32
}

// send queues a frame for the client.
func (st *Stream) send(f *frame) {
	if st.isList() {
		st.mux.carrier.enqueue(queued{f, st.number})
		return
	}
	st.enqueue(queued{frame: f})
}

// hasEnded reports whether nothing more may be sent.
func (st *Stream) hasEnded() bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	return st.ended
}

// enqueue adds a frame to the stream's own queue. If the client has not read the last ones and the
// queue gets too long, the stream ends.
func (st *Stream) enqueue(f queued) {
	st.mu.Lock()
	defer st.mu.Unlock()
	if st.ended {
		return
	}
	waiting := len(st.queue) > 0
	if waiting && (len(st.queue) >= MaxQueuedFrames || st.bytes+len(f.b) > MaxQueuedBytes || st.isCrowding(len(f.b))) {
		for _, old := range st.queue {
			st.hub.unqueue(old)
		}
		st.queue, st.bytes = nil, 0
		st.finish(ending{reason: "slow"})
		return
	}
	st.push(f)
}

// isCrowding reports whether the queues of the node are too long together, and this one, with n
// more bytes, has at least its share of that. So clients that do read keep their streams.
func (st *Stream) isCrowding(n int) bool {
	all := st.hub.queued.Load()
	return all > MaxNodeBytes && int64(st.bytes+n)*int64(st.hub.Streams()) >= all
}

// push adds a frame to the queue and starts a goroutine that writes it. The caller holds the lock
// of the queue.
func (st *Stream) push(f queued) {
	if f.queues.Add(1) == 1 {
		st.hub.queued.Add(int64(len(f.b)))
	}
	st.queue = append(st.queue, f)
	st.bytes += len(f.b)
	if !st.draining {
		st.draining = true
		st.hub.drains.start(st.drain) // ends after WriteTimeout at the latest
	}
}

func (h *Hub) unqueue(f queued) {
	if f.queues.Add(-1) == 0 {
		h.queued.Add(int64(-len(f.b)))
	}
}

// take empties the queue and returns its frames.
func (st *Stream) take() []queued {
	st.mu.Lock()
	defer st.mu.Unlock()
	queue := st.queue
	st.queue, st.bytes = nil, 0
	return queue
}

// drain writes the queue until it is empty.
func (st *Stream) drain() {
	for {
		st.writing.Lock()
		err := st.writeQueue()
		st.writing.Unlock()
		st.mu.Lock()
		if err == nil && len(st.queue) > 0 {
			st.mu.Unlock()
			continue
		}
		st.draining = false
		last := st.ended || err != nil
		st.mu.Unlock()
		if last {
			st.close()
		}
		return
	}
}

// writeQueue writes what is queued now. The caller holds the lock for writing.
func (st *Stream) writeQueue() error {
	queue := st.take()
	err := st.write(queue)
	for _, f := range queue {
		st.hub.unqueue(f)
	}
	return err
}

// write writes frames. Small ones are copied into one piece, and a large one is not copied, so that
// clients that read slowly do not each hold a copy.
func (st *Stream) write(queue []queued) error {
	if len(queue) == 1 && st.mux == nil {
		return st.writeAll(queue[0].b)
	}
	out := writers.Get().(*bufio.Writer)
	out.Reset(connWriter{st})
	defer writers.Put(out)
	defer out.Reset(nil)
	if st.mux != nil {
		return st.mux.writeFrames(out, queue)
	}
	for _, f := range queue {
		_, _ = out.Write(f.b) // out keeps its first error for Flush
	}
	return out.Flush()
}

// writeAll writes b in pieces, each within WriteTimeout.
func (st *Stream) writeAll(b []byte) error {
	for len(b) > 0 {
		piece := b[:min(len(b), pieceBytes)]
		if err := st.conn.SetWriteDeadline(time.Now().Add(WriteTimeout)); err != nil {
			return err
		}
		if _, err := st.conn.Write(piece); err != nil {
			return err
		}
		b = b[len(piece):]
	}
	return nil
}
