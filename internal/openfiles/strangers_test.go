package openfiles

import (
	"net"
	"net/netip"
	"testing"
)

type from struct {
	net.Conn
	address netip.Addr
}

func (f *from) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(f.address, 1))
}

// A flood once closed the connections of a far member before its greeting had arrived.
func TestAFloodOnlyDisplacesItself(t *testing.T) {
	const most = 16
	for flood, next := range map[string]bool{"192.0.2.9": false, "2001:db8::1": true} {
		var s Strangers
		member, address := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr(flood)
		var flooding []net.Conn
		for i := range 1000 {
			conn := &from{address: address}
			if i%100 == 0 && i < 500 {
				conn.address = member
			} else if flooding = append(flooding, conn); next {
				address = address.Next()
			}
			if evicted := s.Add(conn, most); i >= most {
				if evicted != flooding[0] || s.Len() != most {
					t.Fatalf("%s, connection %d: %d are left, and not the oldest of the flood is evicted", flood, i, s.Len())
				}
				flooding = flooding[1:]
			}
		}
		for _, conn := range flooding {
			s.Remove(conn)
		}
		if s.Len() != 5 || len(s.counts) != 1 {
			t.Errorf("%s: %d connections of %d addresses are left", flood, s.Len(), len(s.counts))
		}
	}
}
