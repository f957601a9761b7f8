package gossip

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"quinto/internal/openfiles"
)

// memberlist 0.6 trusts two things that a stranger chooses. It reads up to 20 MiB from any number of
// connections before it checks a key. And the byte with the version of the encryption is not
// authenticated: a recorded message with a 0 there makes it panic.

const (
	// MaxGossipStreams limits the accepted connections of the gossip port. Beyond it one is
	// closed, as with MaxGreeting.
	MaxGossipStreams = 256
	// MaxGossipBytes limits what is read from one of its connections. A node takes less than 1 KiB.
	MaxGossipBytes = 128 << 10
	// gossipBinds is how often a free port is looked for: TCP and UDP need the same one.
	gossipBinds = 10
)

// Of memberlist's wire format.
const (
	gossipLabel      = 244 // begins a label, followed by its length
	gossipStreamHead = 5   // type and length of a message in a stream
	gossipVersion    = 1   // of the encryption: AES-GCM without padding
)

var (
	errGossipVersion = errors.New("gossip with another version of the encryption")
	errGossipForm    = errors.New("gossip that no node would send")
	errGossipBytes   = errors.New("too much gossip in one connection")
)

// gossipPort is memberlist's transport, with checks of what it receives.
type gossipPort struct {
	*memberlist.NetTransport
	ring     *memberlist.Keyring // nil: plaintext
	label    string
	packets  chan *memberlist.Packet
	streams  chan net.Conn
	stopping chan struct{} // nobody may read packets and streams any more
	stopped  chan struct{} // NetTransport sends nothing any more
	stop     sync.Once

	mu   sync.Mutex
	open openfiles.Strangers // the accepted connections
}

// listenForGossip opens the port of mc, and writes its number into mc.
func listenForGossip(mc *memberlist.Config) (*gossipPort, error) {
	config := &memberlist.NetTransportConfig{BindAddrs: []string{mc.BindAddr}, BindPort: mc.BindPort, Logger: mc.Logger}
	inner, err := memberlist.NewNetTransport(config)
	for try := 1; err != nil && mc.BindPort == 0 && try < gossipBinds; try++ {
		inner, err = memberlist.NewNetTransport(config)
	}
	if err != nil {
		return nil, err
	}
	mc.EnableCompression = false // a small message can unpack to gigabytes
	mc.BindPort, mc.AdvertisePort = inner.GetAutoBindPort(), inner.GetAutoBindPort()
	p := &gossipPort{NetTransport: inner, ring: mc.Keyring, label: mc.Label, packets: make(chan *memberlist.Packet), streams: make(chan net.Conn),
		stopping: make(chan struct{}), stopped: make(chan struct{})}
	go relay(p, inner.PacketCh(), p.packets, p.checkPacket)
	go relay(p, inner.StreamCh(), p.streams, p.accept)
	return p, nil
}

// relay passes on what check lets through, until the port has stopped.
func relay[T any](p *gossipPort, from <-chan T, to chan<- T, check func(T) (T, bool)) {
	for {
		select {
		case received := <-from:
			if checked, ok := check(received); ok {
				select {
				case to <- checked:
				case <-p.stopping:
				}
			}
		case <-p.stopped:
			return
		}
	}
}

func (p *gossipPort) checkPacket(packet *memberlist.Packet) (*memberlist.Packet, bool) {
	b := packet.Buf
	if len(b) > 1 && b[0] == gossipLabel {
		b = b[min(2+int(b[1]), len(b)):]
	}
	return packet, p.ring == nil || p.check(b, nil, validPacket) == nil
}

// check returns why memberlist must not get an encrypted message. head is authenticated with it.
func (p *gossipPort) check(sealed, head []byte, valid func(plain []byte) bool) error {
	if len(sealed) == 0 || sealed[0] != gossipVersion {
		return errGossipVersion
	}
	// If no key fits, memberlist says so.
	if plain, ok := unseal(p.ring.GetKeys(), sealed[1:], slices.Concat(head, []byte(p.label))); ok && !valid(plain) {
		return errGossipForm
	}
	return nil
}

func (p *gossipPort) accept(conn net.Conn) (net.Conn, bool) {
	s := &gossipStream{Conn: conn, port: p}
	p.mu.Lock()
	defer p.mu.Unlock()
	if evicted := p.open.Add(conn, openfiles.Process().Strangers(MaxGossipStreams)); evicted != nil {
		_ = evicted.Close() // its reader gets the error
	}
	return s, true
}

// PacketCh is part of memberlist.Transport.
func (p *gossipPort) PacketCh() <-chan *memberlist.Packet { return p.packets }

// StreamCh is part of memberlist.Transport.
func (p *gossipPort) StreamCh() <-chan net.Conn { return p.streams }

// DialTimeout is part of memberlist.Transport.
func (p *gossipPort) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return p.DialAddressTimeout(memberlist.Address{Addr: addr}, timeout)
}

// DialAddressTimeout is part of memberlist.NodeAwareTransport. A stranger can answer at an address
// that a node has left.
func (p *gossipPort) DialAddressTimeout(to memberlist.Address, timeout time.Duration) (net.Conn, error) {
	conn, err := p.NetTransport.DialAddressTimeout(to, timeout)
	if err != nil {
		return nil, err
	}
	return &gossipStream{Conn: conn, port: p}, nil
}

// Shutdown is part of memberlist.Transport. It can be called more than once.
func (p *gossipPort) Shutdown() (err error) {
	p.stop.Do(func() {
		close(p.stopping)
		err = p.NetTransport.Shutdown()
		close(p.stopped)
		p.mu.Lock()
		defer p.mu.Unlock()
		p.open.Close()
	})
	return err
}

// gossipStream is a connection of the gossip port. It carries one message in each direction.
type gossipStream struct {
	net.Conn
	port    *gossipPort
	checked io.Reader // nil before the first Read
}

// Read is part of net.Conn.
func (s *gossipStream) Read(b []byte) (int, error) {
	if s.checked == nil {
		if s.checked = io.LimitReader(s.Conn, MaxGossipBytes); s.port.ring != nil {
			message := new(bytes.Buffer)
			err := s.receive(io.TeeReader(s.checked, message))
			if s.checked = message; err != nil {
				message.Reset()
				return 0, err
			}
		}
	}
	return s.checked.Read(b)
}

// receive reads and checks the whole message. Of one in plaintext it reads only the type, for which
// memberlist refuses it.
func (s *gossipStream) receive(from io.Reader) error {
	head := make([]byte, gossipStreamHead)
	_, err := io.ReadFull(from, head[:1])
	if err == nil && head[0] == gossipLabel {
		if _, err = io.ReadFull(from, head[:1]); err == nil {
			_, _ = io.CopyN(io.Discard, from, int64(head[0])) // the next read fails too
			_, err = io.ReadFull(from, head[:1])
		}
	}
	if err != nil || head[0] != gossipSealed {
		return err
	}
	if _, err := io.ReadFull(from, head[1:]); err != nil {
		return err
	}
	size := binary.BigEndian.Uint32(head[1:])
	if size > MaxGossipBytes {
		return errGossipBytes
	}
	sealed := make([]byte, size)
	if _, err := io.ReadFull(from, sealed); err != nil {
		return err
	}
	return s.port.check(sealed, head, validStream)
}

// Close is part of net.Conn.
func (s *gossipStream) Close() error {
	s.port.mu.Lock()
	s.port.open.Remove(s.Conn)
	s.port.mu.Unlock()
	return s.Conn.Close()
}
