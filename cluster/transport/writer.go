package transport

import (
	"bufio"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	writerQueue = 1024 // frames that wait for the writer of a connection
	// directBytes is the largest frame that its sender writes itself. Any empty socket has room for it.
	directBytes = 4 << 10
)

// writer writes the frames of one connection. After an error it closes the connection, so that the
// reader notices and fails the pending calls.
type writer struct {
	conn  net.Conn
	queue chan []byte
	mu    sync.Mutex // is held while frames are written
}

func newWriter(conn net.Conn) *writer {
	return &writer{conn: conn, queue: make(chan []byte, writerQueue)}
}

// run writes the frames of the queue until done is closed or a write fails.
func (w *writer) run(done <-chan struct{}) {
	buffer := bufio.NewWriterSize(w.conn, 64<<10)
	for {
		select {
		case b := <-w.queue:
			if w.writeQueued(buffer, b) != nil {
				_ = w.conn.Close()
				return
			}
		case <-done:
			return
		}
	}
}

// writeQueued writes b and all frames that wait behind it, so that one system call sends many.
func (w *writer) writeQueued(buffer *bufio.Writer, b []byte) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.conn.SetWriteDeadline(time.Now().Add(frameTimeout)); err != nil {
		return err
	}
	for {
		if _, err := buffer.Write(b); err != nil {
			return err
		}
		select {
		case b = <-w.queue:
		default:
			return buffer.Flush()
		}
	}
}

// writeDirect writes a small frame in the caller's goroutine, which saves waking run. It returns
// false if the frame has to go through the queue, as it does while more than one call is open. If
// the peer does not read, it can block for frameTimeout.
func (w *writer) writeDirect(b []byte, open *atomic.Int64) bool {
	if len(b) > directBytes || !w.mu.TryLock() {
		return false
	}
	defer w.mu.Unlock()
	if open.Load() > 1 { // under the lock, so that no later call fills the socket first
		return false
	}
	err := w.conn.SetWriteDeadline(time.Now().Add(frameTimeout))
	if err == nil {
		_, err = w.conn.Write(b)
	}
	if err != nil {
		_ = w.conn.Close()
	}
	return true
}
