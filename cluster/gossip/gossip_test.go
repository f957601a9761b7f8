package gossip

import (
	"bytes"
	"encoding/hex"
	"log/slog"
	"net"
	"testing"

	"quinto/cluster/certs"
)

// Keys can be rotated in any order, several at a time. A key that is not in the file is removed.
func TestGossipKeysAreRotated(t *testing.T) {
	g := New(Meta{Name: "solo", ID: "x"}, slog.New(slog.DiscardHandler))
	if err := g.Listen(Config{IP: &net.IPAddr{IP: net.IPv4(127, 0, 0, 1)}, Keys: [][]byte{make([]byte, certs.GossipKeyBytes)}}); err != nil {
		t.Fatal(err)
	}
	defer g.Leave()
	key := func(b byte) []byte { return bytes.Repeat([]byte{b}, certs.GossipKeyBytes) }
	for _, keys := range [][][]byte{{key(1)}, {key(1), key(2)}, {key(2), key(1)}, {key(3), key(2), key(1)}, {key(3), key(1)}, {key(4)}, {key(1), key(2), key(3), key(4)}, {key(4), key(1)}} {
		g.SetKeys(keys)
		got := g.Keys()
		if len(got) != len(keys) {
			t.Fatalf("%d keys, want %d", len(got), len(keys))
		}
		for i := range keys {
			if !bytes.Equal(got[i], keys[i]) {
				t.Errorf("key %d: %x, want %x", i, got[i][0], keys[i][0])
			}
		}
	}
}

func TestMetadataOfAnOlderFormatIsRefused(t *testing.T) {
	for _, old := range []string{"0102753103613a3103683a31026331030109", "0202753103613a3103683a31026331030109"} {
		meta, _ := hex.DecodeString(old)
		if _, ok := decodeMeta("n1", meta); ok {
			t.Errorf("gossip takes %s for a peer", old)
		}
	}
}
