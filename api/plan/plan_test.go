package plan

import (
	"errors"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"quinto/api/auth"
	"quinto/api/config"
	"quinto/api/protocol"
	"quinto/fsm"
	"quinto/fsm/store"
)

// newPlanner returns a Planner and a state with these objects. Most tests of this package send
// whole requests instead, with package apitest.
func newPlanner(t *testing.T, objects ...fsm.Op) (*Planner, *fsm.View) {
	t.Helper()
	st, err := store.Open(store.Options{FS: vfs.NewMem(), Dir: "state", MemTableBytes: 4 << 20})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	machine, err := fsm.Open(st)
	if err != nil {
		t.Fatal(err)
	}
	machine.ApplyBatch([]*raft.Log{{Index: 1, Term: 1, Type: raft.LogCommand, Data: fsm.EncodeGroup("test", [][]byte{fsm.EncodeTxn(&fsm.Txn{Now: 1, Ops: objects})})}})
	v, err := machine.View()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(v.Close)
	c, err := config.Load(config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	p, err := New(Options{Config: c})
	if err != nil {
		t.Fatal(err)
	}
	return p, v
}

// groupless is a state in which groups cannot be read.
type groupless struct{ fsm.Reader }

func (g groupless) Get(p fsm.Path) (fsm.Object, error) {
	if strings.Contains(string(p), "/groups/") {
		return fsm.Object{}, fsm.ErrCorrupt
	}
	return g.Reader.Get(p)
}

// If a group that matters cannot be read, the request is neither refused nor answered.
func TestGroupThatCannotBeReadIsAnError(t *testing.T) {
	put := func(path fsm.Path, writers ...string) fsm.Op {
		return fsm.Op{Type: fsm.OpPut, Path: path, Data: []byte("{}"), ACL: fsm.NewACL(map[string][]string{"write": writers})}
	}
	planner, v := newPlanner(t, put("/buckets/b", "basicauth:alice"), put("/buckets/b/collections/c", "basicauth:alice", "/buckets/b/groups/g"),
		put("/buckets/b/collections/c/records/r1", "basicauth:alice"))
	for _, path := range []string{"/buckets/b/collections/c/records/r1", "/buckets/b/collections/c/records", "/buckets/b/collections"} {
		for user, want := range map[string]error{"basicauth:bob": fsm.ErrCorrupt, "basicauth:alice": nil} {
			p := planner.Reader(t.Context(), v, 1)
			p.state = groupless{v}
			p.SetIdentity(auth.NewIdentity(user, p.state), "")
			if _, err := p.Decide(&protocol.Request{Method: "GET", Path: path}, nil); !errors.Is(err, want) {
				t.Errorf("%s %s: %v", user, path, err)
			}
		}
	}
}
