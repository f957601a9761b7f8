package gossip

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"

	"github.com/hashicorp/go-msgpack/v2/codec"
)

// memberlist also believes everybody who has the key, such as a removed node: an empty message or
// a short list of versions makes it panic, and it allocates and unpacks what a message says. So it
// gets only messages of the forms that our nodes send.

// memberlist's types of messages.
const (
	gossipPing, gossipIndirect, gossipAck, gossipSuspect, gossipAlive, gossipDead = 0, 1, 2, 3, 4, 5
	gossipPushPull, gossipCompound, gossipSealed, gossipNack, gossipCRC           = 6, 7, 10, 11, 12
	gossipError                                                                   = 13
)

// maxGossipNodes limits the nodes in one message, including those that have gone.
const maxGossipNodes = 1024

// unseal decrypts a message behind its version byte. ok is false if no key fits.
func unseal(keys [][]byte, sealed, authenticated []byte) (plain []byte, ok bool) {
	for _, key := range keys {
		block, err := aes.NewCipher(key)
		if err != nil {
			continue
		}
		gcm, err := cipher.NewGCMWithRandomNonce(block) // the nonce stands before the text
		if err != nil {
			continue
		}
		if plain, err = gcm.Open(nil, nil, sealed, authenticated); err == nil {
			return plain, true
		}
	}
	return nil, false
}

// validNode reads what a message says of a node, and reports whether it has all six versions.
func validNode(d *codec.Decoder) bool {
	var node struct{ Vsn []uint8 }
	return d.Decode(&node) == nil && len(node.Vsn) == 6
}

// validPacket reports whether a node could have sent a decrypted packet.
func validPacket(b []byte) bool {
	if len(b) >= 5 && b[0] == gossipCRC {
		b = b[5:]
	}
	if len(b) < 2 || b[0] != gossipCompound {
		return validPart(b)
	}
	count := int(b[1])
	if len(b) < 2+2*count {
		return false
	}
	lengths, rest := b[2:], b[2+2*count:]
	for i := range count {
		n := int(binary.BigEndian.Uint16(lengths[2*i:]))
		if n > len(rest) || !validPart(rest[:n]) {
			return false
		}
		rest = rest[n:]
	}
	return true
}

func validPart(b []byte) bool {
	if len(b) == 0 {
		return false
	}
	switch b[0] {
	case gossipPing, gossipIndirect, gossipAck, gossipNack, gossipSuspect, gossipDead:
		return true
	case gossipAlive:
		return validNode(codec.NewDecoderBytes(b[1:], new(codec.MsgpackHandle)))
	}
	return false
}

// validStream reports whether a node could have sent the decrypted message of a connection.
func validStream(b []byte) bool {
	if len(b) == 0 {
		return false
	}
	if b[0] != gossipPushPull {
		return b[0] == gossipPing || b[0] == gossipAck || b[0] == gossipError
	}
	var head struct{ Nodes, UserStateLen int }
	d := codec.NewDecoderBytes(b[1:], new(codec.MsgpackHandle))
	if d.Decode(&head) != nil || head.Nodes > maxGossipNodes || head.UserStateLen != 0 {
		return false
	}
	for range head.Nodes {
		if !validNode(d) {
			return false
		}
	}
	return true
}
