package cluster

import (
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"quinto/cluster/transport"
	"quinto/cluster/wire"
)

// Attacks by strangers on the ports between nodes. On plaintext ports they can send whatever a node
// can send. On protected ports nothing that they send is read. In both cases the node must keep
// working and must not use much memory.

// maxGrowth limits what the process may allocate during one attack, including its own work.
const maxGrowth = 64 << 20

func noise(seed uint64, n int) []byte {
	r := rand.New(rand.NewPCG(seed, 0))
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(r.Uint32())
	}
	return b
}

// giantFrame returns the header of a call with a payload of n bytes, which are never sent.
func giantFrame(n uint32) []byte {
	b := transport.EncodeFrame(&transport.Frame{Kind: transport.CallForward})
	binary.BigEndian.PutUint32(b, n)
	return b
}

// hostileStreams returns the data to send on one connection each, by name.
func hostileStreams(h *transport.Hello) map[string][]byte {
	raft, rpc := transport.EncodePreamble(transport.ChannelRaft, h), transport.EncodePreamble(transport.ChannelRPC, h)
	join := func(parts ...[]byte) []byte { return bytes.Join(parts, nil) }
	streams := map[string][]byte{
		"http on raft":          []byte("POST /v1/batch HTTP/1.1\r\nHost: x\r\nContent-Length: 99999999999\r\n\r\n"),
		"http after preamble":   join(raft, []byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n")),
		"preamble of 64 KiB":    []byte("QNTO\x01\x01\xff\xff"),
		"preamble twice":        join(rpc, rpc),
		"half a frame":          join(rpc, giantFrame(100)[:10]),
		"frame of 4 GiB":        join(rpc, giantFrame(1<<32-1)),
		"frame never sent":      join(rpc, giantFrame(transport.MaxCallBytes)),
		"frame beyond limit":    join(rpc, giantFrame(transport.MaxCallBytes+1)),
		"unknown call":          join(rpc, transport.EncodeFrame(&transport.Frame{Kind: 250, ID: 1, Deadline: 1, Payload: []byte("x")})),
		"answer as a call":      join(rpc, transport.EncodeFrame(&transport.Frame{Kind: transport.CallStatus, Status: transport.StatusFailed, ID: 1})),
		"garbage calls":         rpc,
		"raft: unknown command": join(raft, []byte{0xff, 1, 2, 3}),
		// In msgpack: a map that claims to have 2^32-1 members, and bytes and text of 4 GiB.
		"raft: giant map":   join(raft, []byte{0, 0xdf, 0xff, 0xff, 0xff, 0xff}),
		"raft: giant bytes": join(raft, []byte{0, 0x81, 0xa4}, []byte("Term"), []byte{0xc6, 0xff, 0xff, 0xff, 0xff}),
		"raft: giant text":  join(raft, []byte{1, 0xdb, 0xff, 0xff, 0xff, 0xff}),
		"raft: giant list":  join(raft, []byte{0, 0x81, 0xa7}, []byte("Entries"), []byte{0xdd, 0xff, 0xff, 0xff, 0xff}),
		"raft: deep":        join(raft, []byte{0}, bytes.Repeat([]byte{0x91}, 100_000)),
		"raft: snapshot":    join(raft, []byte{2, 0x81, 0xa4}, []byte("Size"), []byte{0xcf, 0x7f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff}),
	}
	for kind := range transport.Call(20) {
		streams["garbage calls"] = append(streams["garbage calls"], transport.EncodeFrame(&transport.Frame{Kind: kind, ID: uint64(kind), Deadline: 100, Payload: noise(uint64(kind), 500)})...)
	}
	for i := range uint64(10) {
		streams[fmt.Sprintf("noise %d", i)] = noise(i, 4096)
		streams[fmt.Sprintf("noise in raft %d", i)] = join(raft, []byte{byte(i % 5)}, noise(i, 4096))
		streams[fmt.Sprintf("noise in rpc %d", i)] = join(rpc, noise(i, 4096))
	}
	return streams
}

// assault sends b, closes its side of the connection, and then reads to the end.
func assault(t *testing.T, addr string, b []byte, secure *tls.Config) {
	t.Helper()
	conn, err := net.DialTimeout("tcp", addr, 20*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(20 * time.Second))
	if secure != nil {
		c := tls.Client(conn, secure)
		_, _ = c.Write(b)
		_ = c.CloseWrite()
		_, _ = io.Copy(io.Discard, c)
		return
	}
	_, _ = conn.Write(b) // the other side may close the connection early
	_ = conn.(*net.TCPConn).CloseWrite()
	_, _ = io.Copy(io.Discard, conn)
}

// allocated returns how many bytes the process has allocated since it started.
func allocated() uint64 {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.TotalAlloc
}

func TestHostileBytesOnTheClusterPort(t *testing.T) {
	for name, secure := range map[string]bool{"plaintext": false, "TLS": true, "TLS of a member": true} {
		t.Run(name, func(t *testing.T) {
			c := testConfig(t, "solo")
			var dial *tls.Config
			if secure {
				s := newSecret(t)
				s.protect(t, &c, io.Discard)
				if name != "TLS" { // then everything that follows is really read
					pair, err := tls.LoadX509KeyPair(s.path("solo.pem"), s.path("solo.key"))
					if err != nil {
						t.Fatal(err)
					}
					dial = &tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true, NextProtos: []string{transport.ALPNProtocol}}
				}
			}
			n := startNode(t, c)
			ready(t, n)
			term := n.raft.CurrentTerm()
			before := allocated()
			h := &transport.Hello{Cluster: n.members.ClusterID(), From: "solo", ID: "x", To: "solo"}
			for what, b := range hostileStreams(h) {
				total := allocated()
				assault(t, n.ClusterAddr(), b, dial)
				if grown := allocated() - total; grown > maxGrowth {
					t.Errorf("%s: %d MiB allocated", what, grown>>20)
				}
			}
			t.Logf("%d MiB allocated in total", (allocated()-before)>>20)
			mustPut(t, n, "still")
			if secure && dial == nil && n.raft.CurrentTerm() != term {
				t.Error("a stranger has changed the term")
			}
			waitFor(t, "the connections to close", func() bool {
				known, greeting := n.mux.Accepted()
				return known <= 1 && greeting == 0 // its own connection
			})
		})
	}
}

// A connection can carry many calls at once, answered in any order. If the caller closes its side,
// it still gets the answers to its earlier calls.
func TestPipelinedCallsAndHalfClose(t *testing.T) {
	n := startNode(t, testConfig(t, "solo"))
	ready(t, n)
	conn, err := net.Dial("tcp", n.ClusterAddr())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(20 * time.Second))
	b := transport.EncodePreamble(transport.ChannelRPC, &transport.Hello{Cluster: n.members.ClusterID(), From: "solo", ID: "x", To: "solo"})
	const calls = 200
	for i := range calls {
		b = append(b, transport.EncodeFrame(&transport.Frame{Kind: transport.CallStatus, ID: uint64(i), Deadline: 5000})...)
	}
	if _, err := conn.Write(b); err != nil {
		t.Fatal(err)
	}
	got, want := 0, 1+calls*len(transport.EncodeFrame(&transport.Frame{Payload: wire.Encode(n.status())}))
	buffer := make([]byte, 64<<10)
	for got < want-calls { // variable-length numbers in the answers can differ by a byte
		k, err := conn.Read(buffer)
		if err != nil {
			t.Fatalf("%d of about %d bytes: %v", got, want, err)
		}
		got += k
	}
	_ = conn.(*net.TCPConn).CloseWrite()
	if _, err := io.Copy(io.Discard, conn); err != nil {
		t.Errorf("after the half-close: %v", err)
	}
}

func gossipPackets() map[string][]byte {
	packets := map[string][]byte{
		"empty":      {},
		"http":       []byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"),
		"label":      append([]byte{244, 255}, bytes.Repeat([]byte("x"), 300)...),
		"nested":     bytes.Repeat([]byte{7, 1, 0, 200}, 200), // compound in compound
		"compressed": append([]byte{9}, noise(1, 1000)...),
		"crc":        append([]byte{12}, noise(2, 1000)...),
		// An encrypted stream of 4 GiB, and a push/pull that claims to have 2^31 nodes.
		"giant": append([]byte{10, 0xff, 0xff, 0xff, 0xff}, noise(3, 1000)...),
		"nodes": append([]byte{6, 0x83, 0xa5}, "Nodes\xce\x7f\xff\xff\xff\xacUserStateLen\xce\x7f\xff\xff\xff\xa4Join\xc3"...),
		"user":  append([]byte{8, 0x81, 0xac}, "UserMsgLen00\xce\x7f\xff\xff\xff"...),
	}
	for kind := range 20 {
		packets[fmt.Sprintf("type %d", kind)] = append([]byte{byte(kind)}, noise(uint64(kind), 800)...)
	}
	return packets
}

func TestHostileBytesOnTheGossipPort(t *testing.T) {
	t.Parallel()
	for name, secure := range map[string]bool{"plaintext": false, "encrypted": true} {
		t.Run(name, func(t *testing.T) {
			var s *secret
			if secure {
				s = newSecret(t)
			}
			nodes := trio(t, func(c *Config) {
				if secure {
					s.protect(t, c, io.Discard)
				}
			})
			n := nodes[0]
			udp, err := net.Dial("udp", n.cfg.GossipAddr)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = udp.Close() }()
			for what, b := range gossipPackets() {
				total := allocated()
				assault(t, n.cfg.GossipAddr, b, nil)
				for range 5 {
					_, _ = udp.Write(b)
				}
				if grown := allocated() - total; grown > maxGrowth {
					t.Errorf("%s: %d MiB allocated", what, grown>>20)
				}
			}
			// Connections that send nothing.
			for range 300 {
				c, err := net.Dial("tcp", n.cfg.GossipAddr)
				if err != nil {
					t.Fatal(err)
				}
				defer func() { _ = c.Close() }()
			}
			mustPut(t, leaderOf(t, nodes...), "still")
			n.gossip.Join([]string{nodes[1].cfg.GossipAddr})
			waitFor(t, "all to see each other", func() bool { return len(n.gossip.Peers()) == 2 && len(nodes[1].gossip.Peers()) == 2 })
		})
	}
}

// A node without the key, with an old key or with another label does not learn of any node, and no
// node learns of it.
func TestGossipWithoutTheKey(t *testing.T) {
	t.Parallel()
	s, foreign := newSecret(t), newSecret(t)
	log := &lines{}
	member := testConfig(t, "member")
	member.GossipAddr, member.Expect = freeAddr(t), 2
	s.protect(t, &member, log)
	n := startNode(t, member)
	for name, change := range map[string]func(c *Config){
		"no key":        func(c *Config) { s.protect(t, c, log); c.GossipKeys = nil },
		"another key":   func(c *Config) { s.protect(t, c, log); foreign.protect(t, c, log) },
		"another label": func(c *Config) { s.protect(t, c, log); c.GossipLabel = "other" },
	} {
		c := testConfig(t, strings.ReplaceAll(name, " ", "-"))
		c.GossipAddr, c.Join, c.Expect = freeAddr(t), []string{member.GossipAddr}, 2
		change(&c)
		g, err := tryNode(t, c)
		if err != nil {
			t.Fatal(err)
		}
		g.gossip.Join(c.Join)
		n.gossip.Join([]string{c.GossipAddr})
		if a, b := g.gossip.Peers(), n.gossip.Peers(); len(a) > 0 || len(b) > 0 {
			t.Errorf("%s: it sees %v, the member sees %v", name, a, b)
		}
		g.stop(t)
	}
	c := testConfig(t, "friend") // the same node with the key
	c.GossipAddr, c.Join, c.Expect = freeAddr(t), []string{member.GossipAddr}, 2
	s.protect(t, &c, log)
	friend := startNode(t, c)
	ready(t, n, friend)
}
