package cluster

import (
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

	"quinto/cluster/gossip"
	"quinto/cluster/health"
	"quinto/cluster/membership"
	"quinto/cluster/transport"
	"quinto/cluster/wire"
	"quinto/fsm"
)

// The formats of messages. If a line here has to change, the format has changed and needs
// a new version.
func TestFormatsDoNotChange(t *testing.T) {
	lines := []struct {
		name string
		b    []byte
	}{
		{"hash", wire.Encode(&hashAnswer{Name: "n1", ClusterID: "c1", Revision: 300, Applied: 301, State: "0a", Full: "0b"})},
		{"metadata", wire.Encode(&gossip.Meta{ID: "u1", Addr: "a:1", HTTP: "h:1", Cluster: "c1", Expect: 3, Empty: true, Proposal: 9})},
		{"join", wire.Encode(&membership.JoinRequest{Name: "n1", ID: "u1", Addr: "a:1", Cluster: "c1", Level: 1, Empty: true})},
		{"join answer", wire.Encode(&membership.JoinAnswer{Cluster: "c1", Leader: "n1", LeaderAddr: "a:1", InitialMembers: []membership.InitialMember{{Name: "n1", ID: "u1", Addr: "a:1"}}, Term: 2})},
		{"status", wire.Encode(&health.Status{Name: "n1", ID: "u1", HTTP: "h:1", Addr: "a:1", Term: 2, Revision: 3, Applied: 4, Ready: true,
			Clock: 5, LastIndex: 6, Received: 7, Unpacking: true, Writable: true, Gossip: "g:1", Alarms: []health.Alarm{{Node: "n2", Text: "stuck"}}})},
		{"join answer index", wire.Encode(&membership.JoinAnswer{Cluster: "c1", Term: 2, Index: 300})},
		{"join answer hash", wire.Encode(&membership.JoinAnswer{Cluster: "c1", InitialHash: 300})},
		{"join answer recovered", wire.Encode(&membership.JoinAnswer{Cluster: "c1", Recovered: 300})},
		{"status abstains", wire.Encode(&health.Status{Name: "n1", Abstains: true})},
		{"status voters", wire.Encode(&health.Status{Name: "n1", Voters: []string{"n1", "n2"}})},
		{"status removals", wire.Encode(&health.Status{Name: "n1", RemovalsKept: 300})},
		{"status archives", wire.Encode(&health.Status{Name: "n1", Archived: 300, Archives: true})},
		{"status program", wire.Encode(&health.Status{Name: "n1", Level: 3, Program: "1.4.0", Disk: health.Disk{Free: 300, Size: 301, Data: 302}, Expires: 303, Elected: 304, Started: 305, URL: "u"})},
		{"status zone", wire.Encode(&health.Status{Name: "n1", Arriving: 300, Zone: "z", Priority: 2, Staleness: 301, Snapshot: 303, SnapshotRead: 302})},
		{"join replica", wire.Encode(&membership.JoinRequest{Name: "n1", Replica: true})},
		{"number", encodeNumber(300)},
		{"read index", wire.Encode(&readIndexRequest{applied: 300, term: 2})},
		{"outcome", wire.Encode(&Outcome{Revision: 300, Conflict: true})},
		{"entries request", wire.Encode(&entriesRequest{from: 300, to: 301})},
		{"state hashes", encodeStateCheckpoints([]fsm.Checkpoint{{Index: 256, Hash: [32]byte{1}}})},
		{"settings", encodeFingerprints(map[string][]byte{"a": {1}, "b": {2}})},
		{"differences", encodeDifferences(map[string][]string{"n1": {"a", "b"}})},
		{"change", wire.Encode(&membership.Change{Action: membership.ActionRemove, Name: "n3", Force: true})},
		{"entries", encodeEntries([]*raft.Log{{Index: 300, Term: 2, Type: raft.LogCommand, Data: []byte("x")}, {Index: 301, Term: 3, Type: raft.LogNoop}})},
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
		&membership.JoinRequest{Name: "n", ID: "i", Addr: "a", Cluster: "c", Level: 7, Empty: true},
		&membership.JoinAnswer{Cluster: "c", Leader: "l", LeaderAddr: "x", InitialMembers: []membership.InitialMember{{Name: "n", ID: "i", Addr: "a"}}},
		&health.Status{Name: "n", Ready: true, Clock: 5, Gossip: "g", Alarms: []health.Alarm{{Node: "a", Text: "b"}}, Archived: 9, Level: 3,
			URL: "https://n", Program: "1", Disk: health.Disk{Free: 2, Size: 3, Data: 4}, Expires: 5, Elected: 6, Started: 7},
		&membership.Change{Action: membership.ActionDemote, Name: "n", Force: true},
	} {
		got := reflect.New(reflect.TypeOf(m).Elem()).Interface().(wire.Message)
		if err := wire.Decode(wire.Encode(m), got); err != nil || !reflect.DeepEqual(got, m) {
			t.Errorf("%+v %v", got, err)
		}
	}
}

func TestGossipMetadataFitsItsLimit(t *testing.T) {
	long := func(n int) string { return strings.Repeat("x", n) }
	p := gossip.Meta{ID: long(36), Addr: long(MaxAddrBytes), HTTP: long(MaxAddrBytes), Cluster: long(36), Expect: 1 << 40, Proposal: 1<<64 - 1}
	if n := len(wire.Encode(&p)); n > 512 {
		t.Errorf("%d bytes", n)
	}
}

func TestStrangersOnTheClusterPortAreRefused(t *testing.T) {
	n := startNode(t, testConfig(t, "solo"))
	ready(t, n)
	own := n.members.ClusterID()
	self := transport.Hello{Cluster: own, InitialMembers: 0, From: "x", ID: "x", To: "solo"}
	foreign, misrouted := self, self
	foreign.Cluster, misrouted.To = "other", "else"
	noise := make([]byte, 64<<10)
	for i := range noise {
		noise[i] = byte(rand.Uint32())
	}
	huge := append(transport.EncodePreamble(transport.ChannelRPC, &self), bytes.Repeat([]byte{0xff}, 100)...)
	badPreamble := transport.EncodePreamble(transport.ChannelRaft, &self)
	badPreamble[len(badPreamble)-1] ^= 1
	for name, tc := range map[string]struct {
		send   []byte
		answer []byte
	}{
		"http":            {[]byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"), nil},
		"tls":             {[]byte("\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03"), nil},
		"noise":           {noise, nil},
		"half a preamble": {transport.EncodePreamble(transport.ChannelRaft, &self)[:9], nil},
		"bad checksum":    {badPreamble, nil},
		"foreign raft":    {transport.EncodePreamble(transport.ChannelRaft, &foreign), []byte{transport.RefuseCluster}},
		"foreign rpc":     {transport.EncodePreamble(transport.ChannelRPC, &foreign), []byte{transport.RefuseCluster}},
		"misrouted":       {transport.EncodePreamble(transport.ChannelRPC, &misrouted), []byte{transport.RefuseMisrouted}},
		"unknown channel": {transport.EncodePreamble(9, &self), []byte{transport.RefuseVersion}},
		"noise in rpc":    {huge, []byte{transport.Welcome}},
		"noise in raft":   {append(transport.EncodePreamble(transport.ChannelRaft, &self), noise[:1000]...), []byte{transport.Welcome}},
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
		known, _ := n.mux.Accepted()
		return known <= 1 // its own connection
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
	if _, err := n.client.Call(ctx, l.cfg.Name, l.ClusterAddr(), transport.CallStatus, nil); !errors.Is(err, transport.ErrForeignCluster) {
		t.Errorf("a call to another cluster: %v", err)
	}
	r := membership.JoinRequest{Name: "lone", ID: "x", Addr: c.ClusterAddr, Cluster: n.members.ClusterID(), Level: uint64(fsm.FeatureCurrent)}
	if status, text := l.members.ServeJoin(ctx, wire.Encode(&r)); status != transport.StatusForeign {
		t.Errorf("a node from another cluster joined: %d %s", status, text)
	}
	r.Cluster = ""
	if status, text := l.members.ServeJoin(ctx, wire.Encode(&r)); status != transport.StatusForeign {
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
	if status, text := l.members.ServeJoin(ctx, wire.Encode(&r)); status != transport.StatusRefused {
		t.Errorf("a node with an old program joined: %d %s", status, text)
	}
	if l.members.Voters() != 3 || len(l.members.Servers()) != 3 {
		t.Errorf("the configuration changed: %v", l.members.Servers())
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
	if err := n.WaitReady(ctx); !errors.Is(err, membership.ErrNameTaken) {
		t.Errorf("the second node: %v", err)
	}
	ready(t, nodes...)
	mustPut(t, leaderOf(t, nodes...), "a")
}

func FuzzMessages(f *testing.F) {
	f.Add(wire.Encode(&membership.JoinAnswer{Cluster: "c", InitialMembers: []membership.InitialMember{{Name: "a", ID: "b", Addr: "c"}}}))
	f.Add([]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01})
	f.Fuzz(func(_ *testing.T, b []byte) {
		for _, m := range []wire.Message{new(membership.JoinRequest), new(membership.JoinAnswer), new(health.Status), new(membership.Change), new(gossip.Meta)} {
			_ = wire.Decode(b, m)
		}
		_, _ = decodeEntries(b, 1, 9)
	})
}
