package index_test

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"quinto/api/auth"
	"quinto/api/config"
	"quinto/api/kinds"
	"quinto/api/protocol"
	"quinto/api/query/index"
	"quinto/api/resource"
	"quinto/fsm"
	"quinto/fsm/store"
	"quinto/plugins"
	"quinto/plugins/history"
)

// world is a log and a clock that some nodes share.
type world struct {
	t        testing.TB
	log      []*raft.Log
	now      fsm.Timestamp
	requests int
	random   *rand.Rand // nil: the thresholds are the real ones
	flags    map[string]string
	full     bool // the disk
}

func newWorld(t testing.TB) *world {
	w := &world{t: t, now: 1_800_000_000_000, flags: map[string]string{"userid_hmac_secret": "s3cr3t", "multiauth.policies": "basicauth",
		"multiauth.policy.basicauth.use": config.BasicAuthPolicy}}
	w.append(fsm.Op{Type: fsm.OpSetFeatureLevel, Level: fsm.FeatureCurrent})
	return w
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) append(ops ...fsm.Op) { w.appendTxn(&fsm.Txn{Now: w.now, Ops: ops}) }

func (w *world) appendTxn(t *fsm.Txn) {
	w.log = append(w.log, &raft.Log{Index: uint64(len(w.log) + 1), Term: 1, Type: raft.LogCommand, Data: fsm.EncodeGroup("test", [][]byte{fsm.EncodeTxn(t)})})
}

// request makes a request from "METHOD path?query".
func (w *world) request(user, line, body string) *protocol.Request {
	method, target, _ := strings.Cut(line, " ")
	path, query, _ := strings.Cut(target, "?")
	w.requests++
	return &protocol.Request{ID: fmt.Appendf(nil, "%016d", w.requests), Method: method, Path: path, Query: query, Body: []byte(body),
		Scheme: "http", Host: "example.org", Prefix: "/v1",
		Header: protocol.Header{"content-type": "application/json", "authorization": "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"))}}
}

// node answers requests from a real store. Each node takes itself for the leader.
type node struct {
	*world
	disk    vfs.FS
	store   *store.Store
	state   *fsm.FSM
	manager *index.Manager // nil: like a release without indexes
	workers *index.Workers
	service *resource.Service
}

func (w *world) newNode(indexes bool) *node {
	n := &node{world: w, disk: vfs.NewMem()}
	c, err := config.Load(config.Options{Flags: w.flags})
	w.must(err)
	h := new(history.History)
	w.must(h.Provision(context.Background(), plugins.Settings{Log: slog.New(slog.DiscardHandler), Lookup: func(string) (string, bool) { return "", false }}))
	n.service, err = resource.New(n, resource.Options{Config: c, Kinds: append(kinds.Core(), kinds.FromPlugin(&h.Kinds()[0])), Hooks: []plugins.BeforeCommit{h},
		Authenticators: []plugins.Authenticator{auth.NewBasic("basicauth", c.Auth.UserIDSecret)}})
	w.must(err)
	n.open(indexes)
	n.catchUp()
	w.t.Cleanup(n.crash)
	return n
}

func (n *node) open(indexes bool) {
	var err error
	n.store, err = store.Open(store.Options{FS: n.disk, Dir: "state", MemTableBytes: 4 << 20})
	n.must(err)
	n.state, err = fsm.Open(n.store)
	if n.must(err); !indexes {
		return
	}
	n.manager, err = index.Open(n.state, index.Options{HasRoom: func() bool { return !n.full }})
	if n.must(err); n.random != nil {
		n.manager.Shrink(n.random)
	}
	n.workers = n.manager.Workers()
}

// crash loses what was not flushed.
func (n *node) crash() {
	if n.manager != nil {
		n.workers.Stop()
	}
	n.manager = nil
	n.must(n.store.Close())
}

// catchUp applies the rest of the log in one batch, and returns the last result.
func (n *node) catchUp() (last fsm.Result) {
	if rest := n.log[n.state.Applied():]; len(rest) > 0 {
		out := n.state.ApplyBatch(rest)
		n.must(n.state.HaltError())
		last = out[len(out)-1].([]fsm.Result)[0]
	}
	return last
}

// settle lets the workers do all that there is to do.
func (n *node) settle() {
	n.catchUp()
	for steps := 0; n.manager != nil && (n.workers.Step(0) || n.workers.Step(1) || n.workers.Step(0)); steps++ {
		if steps > 1_000_000 {
			n.t.Fatal("the workers do not come to an end")
		}
	}
}

// install replaces the state by a snapshot of another node, as Raft does.
func (n *node) install(from *node) {
	create := func(of *node) raft.SnapshotSink {
		sink, err := of.store.Snapshots().Create(1, from.state.Applied(), 1, raft.Configuration{}, 0, nil)
		n.must(err)
		return sink
	}
	s, err := from.state.Snapshot()
	n.must(err)
	n.must(s.Persist(create(from)))
	s.Release()
	list, err := from.store.Snapshots().List()
	n.must(err)
	_, sent, err := from.store.Snapshots().Open(list[0].ID)
	n.must(err)
	defer sent.Close()
	sink := create(n)
	_, err = io.Copy(sink, sent)
	n.must(err)
	n.must(sink.Close())
	_, received, err := n.store.Snapshots().Open(sink.ID())
	n.must(err)
	n.must(n.state.Restore(received))
}

func (n *node) read(f func(v *fsm.View)) {
	v, err := n.state.View()
	n.must(err)
	defer v.Close()
	f(v)
}

func (n *node) do(r *protocol.Request) *protocol.Response {
	return n.service.Do(context.Background(), new(*r))
}

func header(r *protocol.Response, name string) string {
	for _, h := range r.Header {
		if h.Name == name {
			return h.Value
		}
	}
	return ""
}

func (n *node) View(context.Context, fsm.Freshness) (*fsm.View, error) { return n.state.View() }
func (n *node) Staleness() time.Duration                               { return 0 }
func (n *node) IsLeader() bool                                         { return true }
func (n *node) Now() fsm.Timestamp                                     { return n.now }
func (n *node) Confirm(context.Context, uint64) error                  { return nil }
func (n *node) Term() uint64                                           { return 1 }
func (n *node) Forward(context.Context, []byte) ([]byte, error)        { return nil, fsm.ErrNoLeader }

func (n *node) LeaderView() (*fsm.View, uint64, error) {
	v, err := n.state.View()
	return v, 1, err
}

// Propose appends t to the log, unless another node has answered the same request before. Then it
// must have decided the same.
func (n *node) Propose(_ context.Context, t fsm.Txn) (fsm.Result, error) {
	if n.state.Applied() == uint64(len(n.log)) {
		n.appendTxn(&t)
	}
	first, err := fsm.DecodeGroup(n.log[len(n.log)-1].Data)
	if got, want := deletions(&t), deletions(&first.Txns[0]); got != want {
		n.t.Errorf("differs from a scan: deletes %s, want %s", got, want)
		return fsm.Result{}, fsm.ErrClosed
	}
	return n.catchUp(), err
}

func deletions(t *fsm.Txn) (ids string) {
	for _, op := range t.Ops {
		if op.Type == fsm.OpDelete {
			ids += op.Path.ID() + " "
		}
	}
	return ids
}

func (n *node) ProposeExclusive(ctx context.Context, plan func(*fsm.View) (fsm.Txn, error)) (_ fsm.Result, err error) {
	var t fsm.Txn
	if n.read(func(v *fsm.View) { t, err = plan(v) }); err != nil || !t.Changes() {
		return fsm.Result{}, err
	}
	return n.Propose(ctx, t)
}

func (n *node) Revision() fsm.Revision { return n.state.Revision() }
