//go:build !linux

package live

import "net"

// poller only works on Linux. On other systems each stream has a goroutine that waits.
type poller struct {
	armed map[uint64]*Stream // always empty
}

func newPoller() *poller { return nil }

func (*poller) add(*Stream) bool { return false }

func (*poller) again(*Stream) error { return nil }

func (*poller) remove(*Stream) {}

func (*poller) run(func(*Stream)) {}

func (*poller) close() {}

func hasUnread(net.Conn) bool { return false }
