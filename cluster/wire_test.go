package cluster

import (
	"bufio"
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/wire"
	"quinto/fsm"
)

// The formats of messages and files. If a line here has to change, the format has changed and needs
// a new version.
func TestFormatsDoNotChange(t *testing.T) {
	id, err := encodeIdentity(identityData{Format: identityFormat, Name: "n1", ID: "u1", Cluster: "c1", Stage: stageMember, Bootstrap: []founder{{"n1", "u1", "a1"}}})
	if err != nil {
		t.Fatal(err)
	}
	lines := []struct {
		name string
		b    []byte
	}{
		{"preamble", encodePreamble(channelRPC, &hello{Cluster: "c1", Founders: 9, From: "n1", ID: "u1", To: "n2"})},
		{"preamble with a nonce", encodePreamble(channelRPC, &hello{Cluster: "c1", From: "n1", ID: "u1", To: "n2", Nonce: "0123456789abcdef"})},
		{"hash", wire.Encode(&hashAnswer{Name: "n1", ClusterID: "c1", Revision: 300, Applied: 301, State: "0a", Full: "0b"})},
		{"frame", encodeFrame(&frame{kind: callForward, status: statusNotLeader, id: 5, deadline: 1000, payload: []byte("hello")})},
		{"metadata", wire.Encode(&peerMeta{ID: "u1", Addr: "a:1", HTTP: "h:1", Cluster: "c1", Expect: 3, Empty: true, Proposal: 9})},
		{"join", wire.Encode(&joinRequest{Name: "n1", ID: "u1", Addr: "a:1", Cluster: "c1", Level: 1, Empty: true})},
		{"join answer", wire.Encode(&joinAnswer{Cluster: "c1", Leader: "n1", LeaderAddr: "a:1", Founders: []founder{{Name: "n1", ID: "u1", Addr: "a:1"}}, Term: 2})},
		{"status", wire.Encode(&nodeStatus{Name: "n1", ID: "u1", HTTP: "h:1", Addr: "a:1", Term: 2, Revision: 3, Applied: 4, Ready: true,
			Clock: 5, LastIndex: 6, Received: 7, Unpacking: true, Writable: true, Gossip: "g:1", Alarms: []alarm{{Node: "n2", Text: "stuck"}}})},
		{"status archives", wire.Encode(&nodeStatus{Name: "n1", Archived: 300, Archives: true})},
		{"status program", wire.Encode(&nodeStatus{Name: "n1", Level: 3, Program: "1.4.0", Disk: Disk{Free: 300, Size: 301, Data: 302}, Expires: 303, Elected: 304, Started: 305, URL: "u"})},
		{"number", encodeNumber(300)},
		{"read index", wire.Encode(&readIndexRequest{applied: 300, term: 2})},
		{"outcome", wire.Encode(&Outcome{Revision: 300, Conflict: true})},
		{"entries request", wire.Encode(&entriesRequest{from: 300, to: 301})},
		{"state hashes", encodeStateCheckpoints([]fsm.Checkpoint{{Index: 256, Hash: [32]byte{1}}})},
		{"settings", encodeFingerprints(map[string][]byte{"a": {1}, "b": {2}})},
		{"differences", encodeDifferences(map[string][]string{"n1": {"a", "b"}})},
		{"change", wire.Encode(&Change{Action: ActionRemove, Name: "n3", Force: true})},
		{"entries", encodeEntries([]*raft.Log{{Index: 300, Term: 2, Type: raft.LogCommand, Data: []byte("x")}, {Index: 301, Term: 3, Type: raft.LogNoop}})},
		{"identity", id},
		{"block request", encodeBlockRequest([]byte("x"), 300)},
		{"block", sealBlock([]byte("head:x"), true)},
		{"no block", sealBlock([]byte("head:x"), false)},
		{"numbers of files", []byte{byte(channelFiles), byte(callFiles), byte(callSettle)}},
	}
	var got strings.Builder
	for _, e := range lines {
		got.WriteString(e.name + " " + hex.EncodeToString(e.b) + "\n")
	}
	golden := filepath.Join("testdata", "formats.golden")
	if os.Getenv("REWRITE_GOLDEN") != "" {
		if err := os.WriteFile(golden, []byte(got.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	if got.String() != string(want) {
		t.Errorf("got\n%swant\n%s", got.String(), want)
	}
}

func TestMessagesSurviveTheWire(t *testing.T) {
	for _, m := range []wire.Message{
		&joinRequest{Name: "n", ID: "i", Addr: "a", Cluster: "c", Level: 7, Empty: true},
		&joinAnswer{Cluster: "c", Leader: "l", LeaderAddr: "x", Founders: []founder{{Name: "n", ID: "i", Addr: "a"}}},
		&nodeStatus{Name: "n", Ready: true, Clock: 5, Gossip: "g", Alarms: []alarm{{Node: "a", Text: "b"}}, Archived: 9, Level: 3,
			URL: "https://n", Program: "1", Disk: Disk{Free: 2, Size: 3, Data: 4}, Expires: 5, Elected: 6, Started: 7},
		&Change{Action: ActionDemote, Name: "n", Force: true},
	} {
		got := reflect.New(reflect.TypeOf(m).Elem()).Interface().(wire.Message)
		if err := wire.Decode(wire.Encode(m), got); err != nil || !reflect.DeepEqual(got, m) {
			t.Errorf("%+v %v", got, err)
		}
	}
}

func TestGossipMetadataFitsItsLimit(t *testing.T) {
	long := func(n int) string { return strings.Repeat("x", n) }
	p := peerMeta{ID: long(36), Addr: long(MaxAddrBytes), HTTP: long(MaxAddrBytes), Cluster: long(36), Expect: 1 << 40, Proposal: 1<<64 - 1}
	if n := len(wire.Encode(&p)); n > 512 {
		t.Errorf("%d bytes", n)
	}
}

func TestPublicURLsSpreadAndOutliveTheirNode(t *testing.T) {
	nodes := trio(t, func(c *Config) { c.PublicURL = "https://" + c.Name })
	waitFor(t, "all URLs", func() bool { return len(nodes[0].PublicURLs()) == len(nodes) })
	nodes[2].stop(t)
	waitFor(t, "gossip to miss the node", func() bool { return len(nodes[0].gossip.peers()) < 2 })
	if all := strings.Join(nodes[0].PublicURLs(), " "); !strings.Contains(all, "https://"+nodes[2].gossip.name) {
		t.Error(all)
	}
}

func TestStrangersOnTheClusterPortDoNoHarm(t *testing.T) {
	n := startNode(t, testConfig(t, "solo"))
	ready(t, n)
	own := n.clusterID()
	self := hello{Cluster: own, Founders: 0, From: "x", ID: "x", To: "solo"}
	foreign, misrouted := self, self
	foreign.Cluster, misrouted.To = "other", "else"
	noise := make([]byte, 64<<10)
	for i := range noise {
		noise[i] = byte(rand.Uint32())
	}
	huge := append(encodePreamble(channelRPC, &self), bytes.Repeat([]byte{0xff}, 100)...)
	badPreamble := encodePreamble(channelRaft, &self)
	badPreamble[len(badPreamble)-1] ^= 1
	for name, tc := range map[string]struct {
		send   []byte
		answer []byte
	}{
		"http":            {[]byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"), nil},
		"tls":             {[]byte("\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03"), nil},
		"noise":           {noise, nil},
		"half a preamble": {encodePreamble(channelRaft, &self)[:9], nil},
		"bad checksum":    {badPreamble, nil},
		"foreign raft":    {encodePreamble(channelRaft, &foreign), []byte{refuseCluster}},
		"foreign rpc":     {encodePreamble(channelRPC, &foreign), []byte{refuseCluster}},
		"misrouted":       {encodePreamble(channelRPC, &misrouted), []byte{refuseMisrouted}},
		"unknown channel": {encodePreamble(9, &self), []byte{refuseVersion}},
		"noise in rpc":    {huge, []byte{welcome}},
		"noise in raft":   {append(encodePreamble(channelRaft, &self), noise[:1000]...), []byte{welcome}},
	} {
		conn, err := net.Dial("tcp", n.ClusterAddr())
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.SetDeadline(time.Now().Add(30 * time.Second))
		_, _ = conn.Write(tc.send)
		_ = conn.(*net.TCPConn).CloseWrite()
		got, _ := io.ReadAll(conn)
		if len(got) > 0 && len(tc.answer) == 0 || len(tc.answer) > 0 && (len(got) == 0 || got[0] != tc.answer[0]) {
			t.Errorf("%s: answered %q", name, got)
		}
		_ = conn.Close()
	}
	mustPut(t, n, "still")
	waitFor(t, "the connections to be closed", func() bool {
		n.mux.mu.Lock()
		defer n.mux.mu.Unlock()
		return n.mux.inbound <= 1 // its own connection
	})
}

func TestClustersDoNotMix(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	c := testConfig(t, "lone")
	n := startNode(t, c)
	ready(t, n)
	mustPut(t, n, "own")
	n.stop(t)
	// Started again, as if it should join the others.
	c.GossipAddr, c.Join = freeAddr(t), []string{nodes[0].cfg.GossipAddr}
	n = startNode(t, c)
	ready(t, n)
	tellsOf(t, n, "gossip finds nodes of another cluster", "n0, n1, n2")
	tellsOf(t, nodes[0], "gossip finds nodes of another cluster", "lone")
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	l := leaderOf(t, nodes...)
	if _, err := n.client.call(ctx, l.cfg.Name, l.ClusterAddr(), callStatus, nil); !errors.Is(err, ErrForeignCluster) {
		t.Errorf("a call to another cluster: %v", err)
	}
	r := joinRequest{Name: "lone", ID: "x", Addr: c.ClusterAddr, Cluster: n.clusterID(), Level: uint64(fsm.FeatureCurrent)}
	if status, text := l.serveJoin(ctx, wire.Encode(&r)); status != statusForeign {
		t.Errorf("a node from another cluster joined: %d %s", status, text)
	}
	r.Cluster = ""
	if status, text := l.serveJoin(ctx, wire.Encode(&r)); status != statusForeign {
		t.Errorf("a node with data of its own joined: %d %s", status, text)
	}
	waitFor(t, "the feature level", func() bool { // a new leader raises it
		v, err := l.fsm.View()
		if err != nil {
			t.Fatal(err)
		}
		defer v.Close()
		return v.FeatureLevel() > 0
	})
	r.Empty, r.Level = true, 0
	if status, text := l.serveJoin(ctx, wire.Encode(&r)); status != statusRefused {
		t.Errorf("a node with an old program joined: %d %s", status, text)
	}
	if l.voters() != 3 || len(l.servers()) != 3 {
		t.Errorf("the configuration changed: %v", l.servers())
	}
}

func TestSecondNodeWithTheSameNameIsRefused(t *testing.T) {
	t.Parallel()
	nodes := trio(t, nil)
	c := nodes[1].cfg
	c.DataDir = filepath.Join(t.TempDir(), "twin")
	c.ClusterAddr, c.GossipAddr = freeAddr(t), freeAddr(t)
	n, err := tryNode(t, c)
	if err != nil {
		t.Fatal(err)
	}
	defer n.stop(t)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := n.WaitReady(ctx); !errors.Is(err, ErrNameTaken) {
		t.Errorf("the second node: %v", err)
	}
	ready(t, nodes...)
	mustPut(t, leaderOf(t, nodes...), "a")
}

func TestOverloadIsAnAnswer(t *testing.T) {
	block := make(chan struct{})
	s := &server{ctx: t.Context()}
	h := func(context.Context, []byte) (callStatusCode, []byte) { <-block; return statusOK, nil }
	out := make(chan []byte, 3*MaxCalls)
	done := make(chan struct{})
	for i := range MaxCalls + 10 {
		s.accept(s.ctx, h, &frame{kind: callForward, id: uint64(i), deadline: 1000}, out, done)
	}
	s.accept(s.ctx, nil, &frame{kind: 77}, out, done)
	refused := 0
	for len(out) > 0 {
		switch b := <-out; callStatusCode(b[5]) {
		case statusOverloaded:
			refused++
		case statusUnknown:
		default:
			t.Errorf("answer %d", b[5])
		}
	}
	if refused != 10 {
		t.Errorf("%d calls refused, want 10", refused)
	}
	close(block)
	s.wg.Wait()
	if s.calls.Load() != 0 || s.bytes.Load() != 0 {
		t.Error("the counters are not reset")
	}
}

func FuzzPreamble(f *testing.F) {
	f.Add(encodePreamble(channelRaft, &hello{Cluster: "c", From: "a", ID: "b", To: "d"}))
	f.Add([]byte("QNTO\x01\x01\xff\xff"))
	f.Fuzz(func(t *testing.T, b []byte) {
		r := bytes.NewReader(b)
		ch, h, err := readPreamble(r)
		if err != nil {
			return
		}
		read := b[:len(b)-r.Len()]
		if len(read) > preambleHead+maxHelloBytes+4 {
			t.Fatal("it read too much")
		}
		if _, h2, err := readPreamble(bytes.NewReader(encodePreamble(ch, h))); err != nil || *h2 != *h {
			t.Fatalf("%+v %+v %v", h, h2, err)
		}
	})
}

func FuzzFrame(f *testing.F) {
	f.Add(encodeFrame(&frame{kind: callForward, id: 1, payload: []byte("x")}))
	f.Fuzz(func(t *testing.T, b []byte) {
		local, remote := net.Pipe()
		defer func() { _ = local.Close(); _ = remote.Close() }()
		got, err := readFrame(bufio.NewReader(bytes.NewReader(b)), local)
		if err == nil && !bytes.Equal(encodeFrame(got)[:6], b[:6]) {
			t.Fatal("the frame has changed")
		}
	})
}

func FuzzMessages(f *testing.F) {
	f.Add(wire.Encode(&joinAnswer{Cluster: "c", Founders: []founder{{Name: "a", ID: "b", Addr: "c"}}}))
	f.Add([]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01})
	f.Fuzz(func(_ *testing.T, b []byte) {
		for _, m := range []wire.Message{new(joinRequest), new(joinAnswer), new(nodeStatus), new(Change), new(peerMeta)} {
			_ = wire.Decode(b, m)
		}
		_, _ = decodeEntries(b, 1, 9)
		_, _ = decodeIdentity(b)
	})
}
