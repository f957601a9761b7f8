package openfiles

import (
	"net"
	"net/netip"
	"slices"
)

// Strangers are the connections of a port whose other side is not known yet. The zero value is
// empty. The caller needs a lock of its own.
type Strangers struct {
	open   []stranger // oldest first
	counts map[netip.Prefix]int
}

type stranger struct {
	conn net.Conn
	from netip.Prefix
}

// Add adds conn. If there are then more than most, it removes one and returns it, and the caller
// closes that. It is the oldest of those whose address has at least the average number. So a flood
// from few addresses only displaces itself, however long a far node takes to greet. Of IPv6, the
// first 64 bits count.
func (s *Strangers) Add(conn net.Conn, most int) (evicted net.Conn) {
	if s.counts == nil {
		s.counts = map[netip.Prefix]int{}
	}
	added := stranger{conn: conn}
	if tcp, ok := conn.RemoteAddr().(*net.TCPAddr); ok {
		ip := tcp.AddrPort().Addr().Unmap()
		added.from, _ = ip.Prefix(min(64, ip.BitLen())) // the length is valid
	}
	s.counts[added.from]++
	if s.open = append(s.open, added); len(s.open) <= most {
		return nil
	}
	i := slices.IndexFunc(s.open, func(one stranger) bool { return s.counts[one.from]*len(s.counts) >= len(s.open) })
	evicted = s.open[i].conn
	s.Remove(evicted)
	return evicted
}

// Remove removes conn, if it is there.
func (s *Strangers) Remove(conn net.Conn) {
	i := slices.IndexFunc(s.open, func(one stranger) bool { return one.conn == conn })
	if i < 0 {
		return
	}
	from := s.open[i].from
	if s.counts[from]--; s.counts[from] == 0 {
		delete(s.counts, from)
	}
	s.open = slices.Delete(s.open, i, i+1)
}

// Len returns the number of connections.
func (s *Strangers) Len() int { return len(s.open) }

// Close closes all connections.
func (s *Strangers) Close() {
	for _, one := range s.open {
		_ = one.conn.Close() // its reader gets the error
	}
}
