package membership

import (
	"bytes"
	"cmp"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"quinto/cluster/gossip"
	"quinto/cluster/transport"
	"quinto/internal/logging"
)

func TestInitialMembersMustAllProposeTheSame(t *testing.T) {
	ident, err := OpenIdentity("", "a")
	if err != nil {
		t.Fatal(err)
	}
	n := &Manager{cfg: Config{Expect: 3}, Cluster: &Cluster{ident: ident, addr: "a:1"}}
	b := gossip.Meta{Name: "b", ID: "ib", Addr: "b:1", Expect: 3, Empty: true}
	c := gossip.Meta{Name: "c", ID: "ic", Addr: "c:1", Expect: 3, Empty: true}
	x := gossip.Meta{Name: "x", ID: "ix", Addr: "x:1", Expect: 3, Empty: true}
	set, agreed, err := n.initialMembers([]gossip.Meta{c, b})
	if err != nil || agreed || len(set) != 3 || !slices.IsSortedFunc(set, func(p, q InitialMember) int { return cmp.Compare(p.Name, q.Name) }) {
		t.Fatalf("before any proposal: %v %v %v", set, agreed, err)
	}
	hash := membersHash(set)
	with := func(p gossip.Meta, proposal uint64) gossip.Meta { p.Proposal = proposal; return p }
	other := b
	other.Expect = 5
	for _, tc := range []struct {
		name  string
		peers []gossip.Meta
		agree bool
		err   string
	}{
		{"all propose it", []gossip.Meta{with(b, hash), with(c, hash)}, true, ""},
		{"one has not proposed yet", []gossip.Meta{with(b, hash), c}, false, ""},
		{"one proposes another set", []gossip.Meta{with(b, hash), with(c, 7)}, false, ""},
		{"another set is complete here", []gossip.Meta{with(b, hash), with(x, hash)}, false, ""},
		{"too few", []gossip.Meta{with(b, hash)}, false, "2 of 3"},
		{"too many", []gossip.Meta{with(b, hash), with(c, hash), x}, false, "4 of 3"},
		{"another size", []gossip.Meta{with(other, hash), with(c, hash)}, false, "expects 5"},
	} {
		_, agreed, err := n.initialMembers(tc.peers)
		if agreed != tc.agree || (tc.err == "") != (err == nil) || (err != nil && !strings.Contains(err.Error(), tc.err)) {
			t.Errorf("%s: %v %v", tc.name, agreed, err)
		}
	}
}

// A node that waits says why, but not at once, and not again and again.
func TestWaitingIsLoggedSeldom(t *testing.T) {
	var log bytes.Buffer
	logger := logging.New(&log, logging.Options{Level: slog.LevelWarn})
	m := &Manager{log: logger, Cluster: &Cluster{gossip: gossip.New(gossip.Meta{}, logger), mux: new(transport.Mux)}}
	w := waiting{}
	w.tell(m, nil)
	if log.Len() > 0 {
		t.Errorf("logged too early, while other nodes may still be starting: %s", &log)
	}
	w.next = time.Now().Add(-time.Millisecond)
	w.tell(m, errors.New("1 of 3 expected nodes seen"))
	w.tell(m, nil)
	if text := log.String(); strings.Count(text, "[WARN]") != 1 || !strings.Contains(text, "1 of 3 expected nodes seen; no node answers") {
		t.Errorf("log %s", text)
	}
}
