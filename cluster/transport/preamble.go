package transport

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"quinto/cluster/wire"
	"quinto/fsm"
)

// A connection on the cluster port begins with these parts, with their sizes in bytes: magic (4),
// version (1), channel (1), length of the hello (2), hello, CRC-32C of everything before (4). The
// other side answers with one byte, welcome or the reason for refusing, before anything else is
// read. After a welcome come the length (1) and the text of its own node id.
const (
	preambleMagic   = "QNTO"
	preambleVersion = 5
	preambleHead    = 4 + 1 + 1 + 2
	maxHelloBytes   = 1024
)

// Channel says what a connection is for. The numbers are permanent.
type Channel byte

// The channels.
const (
	ChannelRaft  Channel = 1
	ChannelRPC   Channel = 2
	ChannelFiles Channel = 3 // see blocks.go
)

// Answers to a preamble. The numbers are permanent.
const (
	Welcome          byte = 0
	RefuseVersion    byte = 1
	RefuseCluster    byte = 2 // another cluster, or other initial members
	RefuseMisrouted  byte = 3 // the address now belongs to another node
	RefuseNotMember  byte = 4 // the receiver does not belong to a cluster yet
	RefuseOutService byte = 5
	RefuseName       byte = 6 // the certificate is for another node than the hello says
	RefuseStranger   byte = 7 // the certificate is valid, but the node is not a member
	RefuseRemoved    byte = 8 // the node that connects was removed from the cluster
	proveIt          byte = 9 // not the final answer: see secret.go
)

var refusals = map[byte]error{
	RefuseVersion:    errors.New("peer speaks another version"),
	RefuseCluster:    ErrForeignCluster,
	RefuseMisrouted:  errors.New("address belongs to another node"),
	RefuseNotMember:  errors.New("peer has not joined yet"),
	RefuseOutService: errors.New("peer is out of service"),
	RefuseName:       errors.New("certificate of another node"),
	RefuseStranger:   errors.New("not a member"),
	RefuseRemoved:    ErrRemoved,
}

// Hello says who opens a connection, and whom it wants to reach.
type Hello struct {
	Cluster        string // empty until known
	InitialMembers uint64 // hash of the configuration with which its cluster began; 0: none
	From, ID       string // name and node id of the node that connects
	To             string // name of the node that it wants to reach
	Nonce          string // set if the node can prove the cluster's secret
	Recovered      uint64 // when its cluster was last recovered, in Unix ms; 0: never
	Proven         bool   // a certificate proves that the node is From; not part of the encoding
}

// Fields is part of wire.Message.
func (h *Hello) Fields() wire.Fields {
	return wire.Fields{1: &h.Cluster, 2: &h.InitialMembers, 3: &h.From, 4: &h.ID, 5: &h.To, 6: &h.Nonce, 8: &h.Recovered} // 7 is no longer used
}

// errRemovedPeer means that a folder answers which was removed, such as a disk that was found again.
var errRemovedPeer = errors.New("its folder was removed from the cluster")

// errSpeaksTLS means that a TLS handshake came instead of a preamble.
var errSpeaksTLS = errors.New("the other side speaks TLS")

// tlsRecord is the first byte of a TLS handshake.
const tlsRecord = 0x16

// EncodePreamble returns the bytes with which a connection begins.
func EncodePreamble(ch Channel, h *Hello) []byte {
	body := wire.Encode(h)
	b := append([]byte(preambleMagic), preambleVersion, byte(ch))
	b = append(binary.BigEndian.AppendUint16(b, uint16(len(body))), body...)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// encodeAnswer returns the answer to a preamble. id is that of the node that answers, and has at
// most 255 bytes.
func encodeAnswer(answer byte, id string) []byte {
	if answer != Welcome {
		return []byte{answer}
	}
	return append([]byte{answer, byte(len(id))}, id...)
}

// ReadPeerID reads exactly the node id that follows Welcome. The error is that of r.
func ReadPeerID(r io.Reader) (string, error) {
	var size [1]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		return "", err
	}
	id := make([]byte, size[0])
	_, err := io.ReadFull(r, id)
	return string(id), err
}

// readPreamble reads exactly the preamble. It checks the magic before it reads more, so HTTP, TLS
// and noise are refused early.
func readPreamble(r io.Reader) (Channel, *Hello, error) {
	head := make([]byte, preambleHead, preambleHead+maxHelloBytes+4)
	if _, err := io.ReadFull(r, head[:4]); err != nil {
		return 0, nil, err
	}
	if head[0] == tlsRecord {
		return 0, nil, errSpeaksTLS
	}
	if string(head[:4]) != preambleMagic {
		return 0, nil, fmt.Errorf("%w: no preamble", fsm.ErrCorrupt)
	}
	if _, err := io.ReadFull(r, head[4:]); err != nil {
		return 0, nil, err
	}
	n := int(binary.BigEndian.Uint16(head[6:]))
	if n > maxHelloBytes {
		return 0, nil, fmt.Errorf("%w: preamble of %d bytes", fsm.ErrCorrupt, n)
	}
	all := head[:preambleHead+n+4]
	if _, err := io.ReadFull(r, all[preambleHead:]); err != nil {
		return 0, nil, err
	}
	body := all[:len(all)-4]
	if crc32.Checksum(body, castagnoli) != binary.BigEndian.Uint32(all[len(body):]) {
		return 0, nil, fmt.Errorf("%w: checksum of a preamble", fsm.ErrCorrupt)
	}
	if all[4] != preambleVersion {
		return 0, nil, fmt.Errorf("%w: preamble %d", fsm.ErrUnknownType, all[4])
	}
	h := new(Hello)
	return Channel(all[5]), h, wire.Decode(body[preambleHead:], h)
}
