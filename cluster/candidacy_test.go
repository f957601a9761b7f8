package cluster

import (
	"fmt"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// afterFirstEntries is a log that calls a function once it has stored something.
type afterFirstEntries struct {
	raft.LogStore
	do func()
}

func (l *afterFirstEntries) StoreLogs(logs []*raft.Log) error {
	defer l.do()
	return l.LogStore.StoreLogs(logs)
}

// grown returns a cluster of three voters, whose first one was alone for more than a message holds.
func grown(t *testing.T) (nodes []*testNode) {
	for i := range 3 {
		c := testConfig(t, fmt.Sprint("n", i))
		quickToReplace(&c)
		if c.GossipAddr = freeAddr(t); i > 0 {
			c.Join = []string{nodes[0].cfg.GossipAddr}
		}
		nodes = append(nodes, startNode(t, c))
		know(nodes)
		ready(t, nodes...)
		for j := 0; i == 0 && j < 8; j++ {
			txn := put(fmt.Sprint(j))
			txn.Ops[0].Data = fmt.Appendf(nil, `{"a":"%0*d"}`, MaxMessageBytes/4, j)
			if _, err := nodes[0].Propose(t.Context(), txn); err != nil {
				t.Fatal(err)
			}
		}
	}
	waitFor(t, "three voters", func() bool { return nodes[1].members.Voters() == 3 && nodes[2].members.Voters() == 3 })
	return nodes
}

// At the beginning of the log, such a node reads that it is the only voter.
func TestAnEmptiedFirstNodeDoesNotElectItself(t *testing.T) {
	t.Parallel()
	for name, empty := range map[string]func(*testing.T, *testNode){
		"lost": func(t *testing.T, n *testNode) { lose(t, n) },
		"rebuilt": func(t *testing.T, n *testNode) {
			n.stop(t)
			if err := Rebuild(n.cfg, filepath.Join(n.cfg.DataDir, "state")); err != nil {
				t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := grown(t)
			c, rest := nodes[0].cfg, nodes[1:]
			empty(t, nodes[0])
			know(rest)
			mustPut(t, leaderOf(t, rest...), "later")
			reach := func(can bool) {
				for _, n := range rest {
					n.net.block(c.ClusterAddr, !can)
				}
			}
			cut := sync.OnceFunc(func() { reach(false) })
			c.Join = []string{rest[0].cfg.GossipAddr}
			c.WrapLog = func(s raft.LogStore) raft.LogStore { return &afterFirstEntries{s, cut} }
			var n *testNode
			for _, when := range []string{"at once", "after a restart"} {
				if n != nil {
					n.stop(t)
				}
				n = startNode(t, c)
				waitFor(t, "the first configuration", func() bool { return len(n.members.Servers()) == 1 })
				if time.Sleep(5 * c.HeartbeatTimeout); n.raft.State() != raft.Follower {
					t.Fatalf("%s, it is the %v of a cluster of its own", when, n.raft.State())
				}
			}
			reach(true)
			ready(t, n)
			waitFor(t, "its vote", func() bool { return n.members.Voters() == 3 && !n.ident.Get().Rebuilding })
			sameState(t, append(rest, n)...)
			// It takes part in elections again.
			nodes = append(rest, n)
			gone := others(n, nodes)[0]
			if l := leaderOf(t, nodes...); l != n {
				gone = l
			}
			gone.crash(t)
			know(others(gone, nodes))
			mustPut(t, leaderOf(t, others(gone, nodes)...), "with two")
		})
	}
}
