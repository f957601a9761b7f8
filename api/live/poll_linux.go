package live

import (
	"errors"
	"net"
	"os"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// poller waits for the clients of all streams with one goroutine: for data, or for the end of a
// connection. With one goroutine for each stream, the garbage collector would have to scan all
// their stacks in each run, which slows down writes.
type poller struct {
	file *os.File // of epoll; the Go runtime waits for it as it does for a connection
	raw  syscall.RawConn

	mu    sync.Mutex
	last  uint64
	armed map[uint64]*Stream // by a number that epoll returns; unlike the numbers of sockets, these are never used again
}

// pollEvents is how many events are read at once.
const pollEvents = 64

// newPoller returns nil if the system has no epoll instance left. Each stream then has a goroutine
// that waits.
func newPoller() *poller {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil
	}
	err = unix.SetNonblock(fd, true)
	file := os.NewFile(uintptr(fd), "epoll")
	raw, err2 := file.SyscallConn()
	if errors.Join(err, err2) != nil {
		_ = file.Close()
		return nil
	}
	return &poller{file: file, raw: raw, armed: map[uint64]*Stream{}}
}

// add waits for the next event of the stream's connection. It returns false if that is not
// possible. With TLS it is not, because the TLS layer may have read data that the stream has not
// seen.
func (p *poller) add(st *Stream) bool {
	conn, ok := st.conn.(syscall.Conn)
	if p == nil || !ok {
		return false
	}
	raw, err := conn.SyscallConn()
	if err != nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.last++
	if p.arm(raw, unix.EPOLL_CTL_ADD, p.last) != nil {
		return false
	}
	st.polled = p.last
	p.armed[st.polled] = st
	return true
}

// again waits for one more event.
func (p *poller) again(st *Stream) error {
	conn, ok := st.conn.(syscall.Conn)
	if !ok {
		return net.ErrClosed
	}
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.arm(raw, unix.EPOLL_CTL_MOD, st.polled)
}

func (p *poller) arm(raw syscall.RawConn, how int, id uint64) error {
	event := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLRDHUP | unix.EPOLLONESHOT, Fd: int32(uint32(id)), Pad: int32(uint32(id >> 32))}
	var failed, closed error
	err := p.raw.Control(func(epoll uintptr) { // neither descriptor is closed inside Control
		closed = raw.Control(func(fd uintptr) { failed = unix.EpollCtl(int(epoll), how, int(fd), &event) })
	})
	return errors.Join(err, closed, failed)
}

// remove forgets a stream. The system removes its connection from epoll when that is closed.
func (p *poller) remove(st *Stream) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.armed, st.polled)
}

// run calls f for each event, until close.
func (p *poller) run(f func(*Stream)) {
	var events [pollEvents]unix.EpollEvent
	for {
		n := 0
		err := p.raw.Read(func(fd uintptr) bool {
			var err error
			n, err = unix.EpollWait(int(fd), events[:], 0)
			return n > 0 && err == nil
		})
		if err != nil {
			return // closed
		}
		for _, e := range events[:n] {
			p.mu.Lock()
			st := p.armed[uint64(uint32(e.Fd))|uint64(uint32(e.Pad))<<32]
			p.mu.Unlock()
			if st != nil { // nil: closed meanwhile
				f(st)
			}
		}
	}
}

// close ends run.
func (p *poller) close() { _ = p.file.Close() } // there is nothing to lose

// hasUnread reports whether the system holds data from the client. It looks below layers such as TLS.
func hasUnread(c net.Conn) bool {
	if layer, ok := c.(interface{ NetConn() net.Conn }); ok {
		return hasUnread(layer.NetConn())
	}
	socket, ok := c.(syscall.Conn)
	if !ok {
		return false
	}
	bytes := 0 // also after an error, which means that the connection is closed
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { bytes, _ = unix.IoctlGetInt(int(fd), unix.SIOCINQ) })
	}
	return bytes > 0
}
