package gossip

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"io"
	"net"
	"testing"
	"testing/iotest"

	"github.com/hashicorp/memberlist"

	"quinto/internal/openfiles"
)

// sent is a connection that has received some bytes.
type sent struct {
	net.Conn
	from   io.Reader
	closed bool
}

func (s *sent) Read(b []byte) (int, error) { return s.from.Read(b) }
func (s *sent) RemoteAddr() net.Addr       { return &net.TCPAddr{} }
func (s *sent) Close() error               { s.closed = true; return nil }

// memberlist would panic at each of the refused messages, or allocate what they say.
func TestOnlyValidGossipIsPassedOn(t *testing.T) {
	const six, one = "\x81\xa3Vsn\xa6\x01\x05\x02\x00\x00\x00", "\x81\xa3Vsn\xa1\x01"
	key := make([]byte, 32)
	ring, _ := memberlist.NewKeyring(nil, key)
	block, _ := aes.NewCipher(key)
	gcm, _ := cipher.NewGCMWithRandomNonce(block)
	for label, begin := range map[string]string{"": "", "prod": "\xf4\x04prod"} {
		p := &gossipPort{ring: ring, label: label}
		for _, c := range []struct {
			version, plain string
			packet, stream bool
		}{
			{"\x01", "\x00\x80", true, true},
			{"\x00", "\x00\x80", false, false},
			{"\x01", "", false, false},
			{"\x01", "\x08\x80", false, false},
			{"\x01", "\x09\x80", false, false},
			{"\x01", "\x04" + six, true, false},
			{"\x01", "\x0ccrc!\x07\x01\x00\x08\x04" + one, false, false},
			{"\x01", "\x06\x81\xa5Nodes\x01" + six, false, true},
			{"\x01", "\x06\x81\xa5Nodes\x01" + one, false, false},
		} {
			packet := gcm.Seal([]byte(begin+c.version), nil, []byte(c.plain), []byte(label))
			if _, ok := p.checkPacket(&memberlist.Packet{Buf: packet}); ok != c.packet {
				t.Errorf("%q, %+v: as a packet: %v", label, c, ok)
			}
			head := string([]byte{gossipSealed, 0, 0, 0, byte(len(packet) - len(begin))})
			stream := gcm.Seal([]byte(begin+head+c.version), nil, []byte(c.plain), []byte(head+label))
			s, _ := p.accept(&sent{from: iotest.OneByteReader(bytes.NewReader(stream))})
			if got, err := io.ReadAll(s); bytes.Equal(got, stream) != c.stream || !c.stream && len(got) > 0 {
				t.Errorf("%q, %+v: as a stream: %q %v", label, c, got, err)
			}
		}
	}
}

func TestGossipOfStrangersHasABound(t *testing.T) {
	p, first := &gossipPort{}, &sent{from: bytes.NewReader(make([]byte, 1<<20))}
	s, _ := p.accept(first)
	if got, err := io.ReadAll(s); len(got) > MaxGossipBytes {
		t.Errorf("read %d bytes: %v", len(got), err)
	}
	for range MaxGossipStreams {
		p.accept(&sent{})
	}
	if !first.closed || p.open.Len() != openfiles.Process().Strangers(MaxGossipStreams) {
		t.Errorf("%d connections are open; the oldest is closed: %v", p.open.Len(), first.closed)
	}
}
