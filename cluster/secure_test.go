package cluster

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"quinto/cluster/certs"
	"quinto/cluster/gossip"
	"quinto/cluster/membership"
	"quinto/cluster/transport"
	"quinto/cluster/wire"
	"quinto/fsm"
	"quinto/internal/logging"
)

const testPoll = 50 * time.Millisecond // how often changed files are looked for

// secret is a folder with an authority, certificates and a gossip key.
type secret struct {
	dir, gossip string
}

func newSecret(t testing.TB) *secret {
	t.Helper()
	s := &secret{dir: t.TempDir()}
	s.gossip = filepath.Join(s.dir, "gossip.key")
	if _, err := certs.InitCA(s.dir, 1); err != nil {
		t.Fatal(err)
	}
	if err := certs.InitKeys(s.gossip); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *secret) path(name string) string { return filepath.Join(s.dir, name) }

// issue creates or renews the certificate of name.
func (s *secret) issue(t testing.TB, name string) {
	t.Helper()
	if _, err := certs.IssueNode(s.dir, certs.NodeRequest{Name: name, Days: 1, Replace: true}); err != nil {
		t.Fatal(err)
	}
}

// store opens the certificate of name, and creates it if it does not exist.
func (s *secret) store(t testing.TB, name string, log *slog.Logger) *certs.Store {
	t.Helper()
	if _, err := os.Stat(s.path(name + ".pem")); err != nil {
		s.issue(t, name)
	}
	store, err := certs.Open(certs.Files{CA: s.path(certs.CAFile), Cert: s.path(name + ".pem"), Key: s.path(name + ".key")},
		certs.Options{Name: name, What: "test", Log: log, Poll: testPoll})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	return store
}

// protect gives c certificates and gossip keys. Its log messages also go to log.
func (s *secret) protect(t testing.TB, c *Config, log io.Writer) {
	t.Helper()
	c.Logger = logging.New(log, logging.Options{Name: c.Name, Level: slog.LevelInfo})
	c.TLS = s.store(t, c.Name, c.Logger)
	keys, err := certs.OpenKeys(s.gossip, testPoll, c.Logger)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = keys.Close() })
	c.GossipKeys, c.GossipLabel = keys, "test"
}

// lines is a log that a test can read.
type lines struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lines) has(text string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Contains(l.b.String(), text)
}

func (l *lines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

func secureTrio(t testing.TB, s *secret, log io.Writer) []*testNode {
	t.Helper()
	return trio(t, func(c *Config) { s.protect(t, c, log) })
}

// steadyTrio is like secureTrio, with keepLeader.
func steadyTrio(t testing.TB, s *secret) []*testNode {
	t.Helper()
	return trio(t, func(c *Config) {
		s.protect(t, c, io.Discard)
		keepLeader(c)
	})
}

// stranger connects to addr with the credentials in c, sends preamble, and returns the answer.
func stranger(t testing.TB, addr string, c *tls.Config, preamble []byte) ([]byte, error) {
	t.Helper()
	conn, err := net.DialTimeout("tcp", addr, 20*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(30 * time.Second))
	if c != nil {
		conn = tls.Client(conn, c)
	}
	if _, err := conn.Write(preamble); err != nil {
		return nil, err
	}
	answer := make([]byte, 1)
	n, err := io.ReadFull(conn, answer)
	return answer[:n], err
}

// A node with a valid certificate that is not a member gets nothing, and the log says why.
func TestStrangersAreRefusedByTheirCertificates(t *testing.T) {
	s, log := newSecret(t), &lines{}
	nodes := secureTrio(t, s, log)
	n := others(leaderOf(t, nodes...), nodes)[0]
	s.issue(t, "guest")
	pair, err := tls.LoadX509KeyPair(s.path("guest.pem"), s.path("guest.key"))
	if err != nil {
		t.Fatal(err)
	}
	guest := &tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true, NextProtos: []string{transport.ALPNProtocol}}
	from := &transport.Hello{Cluster: n.members.ClusterID(), From: "guest", ID: "x", To: n.cfg.Name}
	if got, err := stranger(t, n.ClusterAddr(), guest, transport.EncodePreamble(transport.ChannelRaft, from)); !bytes.Equal(got, []byte{transport.RefuseStranger}) {
		t.Errorf("answered %v, %v", got, err)
	}
	waitFor(t, "a line about it", func() bool { return log.has("not a member") })
	// A valid certificate of a node that is not a member only allows a request to join.
	g := transport.NewClient(func(ctx context.Context, name, addr string) (net.Conn, error) {
		conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", addr)
		if err != nil {
			return nil, err
		}
		c := tls.Client(conn, guest)
		if _, err = c.Write(transport.EncodePreamble(transport.ChannelRPC, from)); err == nil {
			_, err = io.ReadFull(c, make([]byte, 1))
		}
		if err == nil {
			_, err = transport.ReadPeerID(c)
		}
		return c, err
	})
	defer g.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for _, kind := range []transport.Call{transport.CallForward, transport.CallReadIndex, transport.CallStatus, transport.CallTerm, transport.CallPropose, transport.CallSettings, transport.CallMember, transport.CallCheckpoints, transport.CallEntries, transport.CallHash, transport.CallRPC} {
		if f, err := g.Call(ctx, n.cfg.Name, n.ClusterAddr(), kind, []byte("x")); err != nil || f.Status != transport.StatusUnknown {
			t.Errorf("call %d from a node that is not a member: %+v %v", kind, f, err)
		}
	}
	r := membership.JoinRequest{Name: "n1", ID: "x", Addr: "127.0.0.1:1", Level: 1, Empty: true}
	if f, err := g.Call(ctx, n.cfg.Name, n.ClusterAddr(), transport.CallJoin, wire.Encode(&r)); err != nil || f.Status != transport.StatusRefused || !strings.Contains(string(f.Payload), `"guest" speaks for "n1"`) {
		t.Errorf("a join in the name of another node: %+v %v", f, err)
	}
	waitFor(t, "a line about calls", func() bool { return log.has("calls from a node that is not a member") })
	mustPut(t, leaderOf(t, nodes...), "still")
}

// Forwarding, reads on followers and a failover work over TLS as they do over plaintext.
func TestClusterOverTLS(t *testing.T) {
	t.Parallel()
	s := newSecret(t)
	nodes := secureTrio(t, s, io.Discard)
	l := leaderOf(t, nodes...)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for i, n := range nodes {
		if _, err := n.Forward(ctx, []byte("x")); err != nil {
			t.Fatal(err)
		}
		mustPut(t, l, fmt.Sprintf("b%d", i))
		if !has(t, n, fmt.Sprintf("b%d", i)) {
			t.Errorf("%s has not b%d", n.cfg.Name, i)
		}
	}
	rest := others(l, nodes)
	l.mux.Sever(true) // as if it were gone
	know(rest)
	mustPut(t, leaderOf(t, rest...), "after")
	sameState(t, rest...)
}

// A node with a certificate joins and gets its vote. A removed node is cut off.
func TestJoinAndRemovalUnderTLS(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("long")
	}
	s := newSecret(t)
	log := &lines{}
	nodes := secureTrio(t, s, log)
	c := testConfig(t, "n3")
	c.GossipAddr, c.Join = freeAddr(t), []string{nodes[0].cfg.GossipAddr}
	s.protect(t, &c, log)
	n := startNode(t, c)
	ready(t, n)
	nodes = append(nodes, n)
	waitFor(t, "a vote", func() bool { return leaderOf(t, nodes...).members.Voters() == 4 })
	l := leaderOf(t, nodes...)
	if l == n {
		t.Skip("the new node leads already")
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := n.monitor.Ask(ctx, l.cfg.Name, l.ClusterAddr()); err != nil {
		t.Fatal(err)
	}
	conn, err := n.mux.Dial(ctx, transport.ChannelRaft, l.cfg.Name, l.ClusterAddr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if err := l.raft.RemoveServer(raft.ServerID("n3"), 0, 5*time.Second).Error(); err != nil {
		t.Fatal(err)
	}
	// Its connection is still open, but useless.
	if st, err := n.monitor.Ask(ctx, l.cfg.Name, l.ClusterAddr()); err == nil {
		t.Errorf("a removed node gets an answer: %+v", st)
	}
	l.mux.Review(l.members.MayLead)
	_ = conn.SetReadDeadline(time.Now().Add(20 * time.Second))
	if _, err := conn.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a removed node can still send Raft messages: %v", err)
	}
}

// A node without a leader accepts one that it does not know. That must not let a removed node in,
// whichever id it names, nor give the log to a stranger.
func TestWithoutALeaderOnlyMembersGetData(t *testing.T) {
	t.Parallel()
	nodes := secureTrio(t, newSecret(t), io.Discard)
	l := leaderOf(t, nodes...)
	setSettings(t, l, "node/old", "1", "removed/1", "old",
		"node/replaced", "2", "removed/2", "replaced", "lost/replaced", "2")
	n := others(l, nodes)[0]
	waitFor(t, "the removal", func() bool { return n.members.Removed("2") })
	n.mux.Sever(true)
	waitFor(t, "no leader", func() bool { return n.members.MayLead("new") })
	for name, mayLead := range map[string]bool{"old": false, "new": true, "replaced": true} {
		h := &transport.Hello{Cluster: n.members.ClusterID(), From: name, ID: "x", Proven: true}
		if got := n.members.Admit(transport.ChannelRaft, h); (got == transport.Welcome) != mayLead || n.members.Allows(h, transport.CallTerm) != mayLead {
			t.Errorf("%s as a leader: %d", name, got)
		}
		for _, call := range []transport.Call{transport.CallEntries, transport.CallFiles, transport.CallRPC, transport.CallHash, transport.CallForward, transport.CallPropose, transport.CallSettings} {
			if n.members.Allows(h, call) {
				t.Errorf("%s can make call %d", name, call)
			}
		}
	}
}

// load writes through every node until it is stopped. Every error fails the test.
func load(t *testing.T, nodes []*testNode) (stop func() int64) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var done atomic.Int64
	var wg sync.WaitGroup
	for i, n := range nodes {
		n.Handle(nil)
		wg.Go(func() {
			for j := 0; ctx.Err() == nil; j++ {
				// Not ctx, because a write that has begun should end normally.
				if _, err := n.ProposeAnywhere(context.Background(), put(fmt.Sprintf("w%d-%d", i, j%50))); err != nil {
					t.Errorf("write through %s: %v", n.cfg.Name, err)
					return
				}
				done.Add(1)
			}
		})
	}
	return func() int64 { cancel(); wg.Wait(); return done.Load() }
}

// awaitHandshakes lets the handshakes end that have begun with the files of the last step. An operator's
// steps are far enough apart for that. A certificate from two steps ago is rightly refused.
func awaitHandshakes(t *testing.T, nodes []*testNode) {
	time.Sleep(transport.RetireGrace / 2) // for connections that are not accepted yet
	for _, n := range nodes {
		waitFor(t, "handshakes", func() bool { _, greeting := n.mux.Accepted(); return greeting == 0 })
	}
}

// All certificates, the certificate authority (through a bundle of two) and the gossip key are
// replaced while clients write through all nodes. No write may fail.
func TestRotationUnderLoad(t *testing.T) {
	t.Parallel()
	s := newSecret(t)
	log := &lines{}
	nodes := trio(t, func(c *Config) {
		s.protect(t, c, log)
		// No write may fail, so a busy machine must not lead to an election.
		c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLease, c.RaftTimeout = 2*time.Second, 2*time.Second, 1800*time.Millisecond, 4*time.Second
	})
	stop := load(t, nodes)
	serials := func() (all []string) {
		for _, n := range nodes {
			all = append(all, n.cfg.TLS.Current().Leaf.SerialNumber.String())
		}
		return all
	}
	step := func(what string, f func()) {
		before := serials()
		f()
		waitFor(t, what, func() bool {
			return !slices.ContainsFunc(serials(), func(n string) bool { return slices.Contains(before, n) })
		})
		awaitHandshakes(t, nodes)
	}
	renew := func() {
		for _, n := range nodes {
			s.issue(t, n.cfg.Name)
		}
	}
	step("new certificates", renew)
	// The authority: first trust both, then show certificates from the new one, then trust only the
	// new one.
	next := &secret{dir: t.TempDir()}
	if _, err := certs.InitCA(next.dir, 1); err != nil {
		t.Fatal(err)
	}
	oldCA, newCA := read(t, s.path(certs.CAFile)), read(t, next.path(certs.CAFile))
	setCA := func(text []byte) {
		was := make([]*x509.CertPool, len(nodes))
		for i, n := range nodes {
			was[i] = n.cfg.TLS.Current().Authorities
		}
		write(t, s.path(certs.CAFile), text)
		waitFor(t, "new authorities", func() bool {
			for i, n := range nodes {
				if n.cfg.TLS.Current().Authorities == was[i] {
					return false
				}
			}
			return true
		})
		awaitHandshakes(t, nodes)
	}
	setCA(append(newCA, oldCA...))
	write(t, s.path(certs.CAKeyFile), read(t, next.path(certs.CAKeyFile)))
	step("certificates of the new authority", renew)
	setCA(newCA)
	// The gossip key.
	for _, rotation := range []struct {
		step string
		keys int
	}{{certs.KeysAdd, 2}, {certs.KeysUse, 2}, {certs.KeysDrop, 1}} {
		if err := certs.RotateKeys(s.gossip, rotation.step); err != nil {
			t.Fatal(err)
		}
		want, err := certs.ReadKeys(s.gossip)
		if err != nil {
			t.Fatal(err)
		}
		waitFor(t, "keys: "+rotation.step, func() bool {
			for _, n := range nodes {
				if got := n.gossip.Keys(); len(got) != rotation.keys || !bytes.Equal(got[0], want[0]) {
					return false
				}
			}
			return true
		})
	}
	time.Sleep(transport.RetireGrace + 500*time.Millisecond) // by then the old connections have ended
	if n := stop(); n < 50 {
		t.Errorf("only %d writes", n)
	}
	sameState(t, nodes...)
	for _, n := range nodes {
		if got := len(n.gossip.Peers()); got != 2 {
			t.Errorf("%s sees %d others", n.cfg.Name, got)
		}
	}
	if log.has("port refused") {
		t.Errorf("a member was refused:\n%s", log)
	}
}

func read(t testing.TB, path string) []byte {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func write(t testing.TB, path string, text []byte) {
	t.Helper()
	if err := certs.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

// Settings that change answers are compared with the leader's. Only keyed hashes of them are sent.
func TestDifferingSettingsAreReported(t *testing.T) {
	t.Parallel()
	s := newSecret(t)
	log := &lines{}
	nodes := trio(t, func(c *Config) {
		s.protect(t, c, log)
		name := c.Name
		c.SettingFingerprints = func(key []byte) map[string][]byte {
			if len(key) == 0 {
				t.Error("fingerprints without the key")
			}
			fingerprints := map[string][]byte{"paginate_by": []byte("1"), "secret": []byte("same")}
			if name == "n2" {
				fingerprints["paginate_by"] = []byte("2")
			}
			return fingerprints
		}
	})
	want := func(n *testNode) bool {
		d := n.SettingsDiffer()
		if leaderOf(t, nodes...).cfg.Name == "n2" { // then the others differ from it
			return slices.Equal(d["n0"], []string{"paginate_by"}) && slices.Equal(d["n1"], []string{"paginate_by"})
		}
		return len(d) == 1 && slices.Equal(d["n2"], []string{"paginate_by"})
	}
	waitFor(t, "the leader to know", func() bool { return want(leaderOf(t, nodes...)) })
	if !log.has("settings that change answers differ from the leader's") {
		t.Error("the difference was not logged")
	}
	l := leaderOf(t, nodes...)
	for _, n := range others(l, nodes) { // they learn it with their next comparison
		if err := n.sendSettings(); err != nil && !errors.Is(err, fsm.ErrNoLeader) {
			t.Error(err)
		}
		if leaderOf(t, nodes...) == l && !want(n) {
			t.Errorf("%s knows %v", n.cfg.Name, n.SettingsDiffer())
		}
	}
	// Settings are not compared over plaintext.
	if status, _ := l.serveSettings(t.Context(), encodeFingerprints(nil)); status != transport.StatusRefused {
		t.Errorf("settings from an unknown node: %d", status)
	}
}

func TestPlaintextStaysOnTheMachine(t *testing.T) {
	s := newSecret(t)
	for name, tc := range map[string]struct {
		change func(c *Config)
		want   error
	}{
		"plaintext":       {func(*Config) {}, ErrPlaintext},
		"without gossip":  {func(c *Config) { c.GossipKeys = nil }, ErrPlaintext},
		"protected":       {func(c *Config) { s.protect(t, c, io.Discard) }, nil},
		"only TLS":        {func(c *Config) { s.protect(t, c, io.Discard); c.GossipKeys = nil }, ErrPlaintext},
		"TLS, no gossip":  {func(c *Config) { s.protect(t, c, io.Discard); c.GossipKeys, c.GossipAddr = nil, "" }, nil},
		"allowed":         {func(c *Config) { c.InsecurePlaintext = true }, nil},
		"no real address": {func(c *Config) { c.InsecurePlaintext, c.ClusterAddr = true, "0.0.0.0:7000" }, ErrConfig},
	} {
		c := testConfig(t, "n0")
		c.ClusterAddr, c.GossipAddr = "192.0.2.1:7000", "192.0.2.1:7001"
		tc.change(&c)
		if err := c.validate(); !errors.Is(err, tc.want) || tc.want == nil && err != nil {
			t.Errorf("%s: %v, want %v", name, err, tc.want)
		}
	}
}

// With certificates, a forged address does not replace the one that Raft has.
func TestGossipCannotMoveAMember(t *testing.T) {
	t.Parallel()
	nodes := secureTrio(t, newSecret(t), io.Discard)
	n, peer := nodes[0], nodes[1]
	const forged = "127.0.0.1:1"
	// The peer itself tells the lie, because its next message would replace that of anyone else.
	waitFor(t, "the forged address", func() bool {
		peer.gossip.Announce(func(m *gossip.Meta) { m.Addr = forged })
		heard, _ := n.gossip.Peer(peer.cfg.Name)
		return heard.Addr == forged
	})
	for i, want := range []string{"127.0.0.1:2", forged, "127.0.0.1:2"} { // none of them answers
		got := n.members.PeerAddr(peer.cfg.Name, "127.0.0.1:2")
		if _, err := n.mux.Dial(t.Context(), transport.ChannelRPC, peer.cfg.Name, got); got != want || err == nil {
			t.Errorf("try %d: %s, want %s: %v", i, got, want, err)
		}
	}
}
