package cluster

import (
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// raftTransport is Raft's own network transport, with some messages answered or refused by this node
// before Raft sees them.
//
// When the node stops, raftTransport also waits for heartbeats that are still being handled. Raft
// handles a heartbeat in the goroutine of its connection, and writes down the term in it if that is
// new. If the log is already closed, the library panics, because its own shutdown does not wait for
// these goroutines.
type raftTransport struct {
	*raft.NetworkTransport
	n     *Node
	rpc   chan raft.RPC             // messages for Raft
	raft  atomic.Pointer[raft.Raft] // nil while it starts
	heard heardCommit               // only for listen

	mu     sync.RWMutex // each heartbeat holds it for reading
	closed bool
	handle func(raft.RPC)
}

var (
	// errYields means that this node lets others lead.
	errYields   = errors.New("cluster: no space on the disk, so another node should lead")
	errAbstains = errors.New("cluster: this node is filling an empty log, so it neither votes nor stands for election")
)

// Consumer is part of raft.Transport.
func (t *raftTransport) Consumer() <-chan raft.RPC { return t.rpc }

// listen passes messages to Raft, except those that answer handles.
func (t *raftTransport) listen() {
	for {
		select {
		case rpc := <-t.NetworkTransport.Consumer():
			if !t.answer(&rpc) {
				t.toMainLoop(rpc)
			}
		case <-t.n.ctx.Done():
			return
		}
	}
}

func (t *raftTransport) toMainLoop(rpc raft.RPC) {
	select {
	case t.rpc <- rpc:
	case <-t.n.ctx.Done():
		rpc.Respond(nil, raft.ErrRaftShutdown)
	}
}

func (t *raftTransport) answer(rpc *raft.RPC) bool {
	abstains := t.n.abstains() // before any entry or snapshot can bring a configuration
	switch r := rpc.Command.(type) {
	case *raft.RequestVoteRequest, *raft.RequestPreVoteRequest, *raft.TimeoutNowRequest:
		if abstains {
			rpc.Respond(nil, errAbstains)
			return true
		}
		t.n.hearCandidate(r)
	case *raft.AppendEntriesRequest:
		if t.refuseUnsynced(rpc) {
			return true
		}
		if len(r.Leader) > 0 { //nolint:staticcheck // only Raft's replication sets it, and tellCommit does not
			t.n.replicated.advance(time.Now())
		}
		t.heard.raise(r)
		t.skipCovered(r)
	case *raft.InstallSnapshotRequest:
		watched := &watchedReader{Reader: rpc.Reader, limit: t.n.cfg.StallTimeout, cut: t.n.mux.CloseConns, size: uint64(r.Size)}
		rpc.Reader = watched
		t.n.incoming.Store(watched)
		return t.refuseUnsynced(rpc) || t.answerSnapshot(rpc, r)
	}
	return false
}

// heardCommit is the highest commit index that the leader of a term has sent to this node.
type heardCommit struct{ term, index uint64 }

// raise gives a message the highest commit index that its sender has named so far, because the
// message of tellCommit can overtake the entries that it is about. It stops at the message's last
// entry: only up to there does Raft compare this node's log with the leader's (Raft paper, figure 2).
func (h *heardCommit) raise(r *raft.AppendEntriesRequest) {
	if r.Term != h.term {
		*h = heardCommit{term: r.Term}
	}
	h.index = max(h.index, r.LeaderCommitIndex)
	r.LeaderCommitIndex = max(r.LeaderCommitIndex, min(h.index, r.PrevLogEntry+uint64(len(r.Entries))))
}

// skipCovered takes out of a message what this node's snapshot covers: it is committed, so the
// leader has the same. Raft would look for it in the log, where it no longer is, and refuse the
// message. The leader would then send its snapshot, hear that this node has it, and send the same
// message again, forever.
func (t *raftTransport) skipCovered(r *raft.AppendEntriesRequest) {
	if r.PrevLogEntry == 0 || !t.n.logs.Covers(r.PrevLogEntry) {
		return
	}
	// Only Raft changes the log, and after this it has nothing else to do.
	if t.waitForRaft(); !t.n.logs.Covers(r.PrevLogEntry) {
		return
	}
	covered := 0
	for covered < len(r.Entries) && t.n.logs.Covers(r.Entries[covered].Index) {
		covered++
	}
	r.PrevLogEntry, r.PrevLogTerm, r.Entries = 0, 0, r.Entries[covered:]
}

// watchedReader reads a snapshot from a leader. While Raft reads, it neither votes nor answers. So
// if nothing arrives for limit, because the leader's machine is gone, cut has to end the connection.
// The operating system would notice only after minutes.
type watchedReader struct {
	io.Reader
	limit time.Duration
	cut   func()
	size  uint64 // bytes
	read  atomic.Uint64
	ended atomic.Bool
}

// Read is part of io.Reader.
func (w *watchedReader) Read(p []byte) (int, error) {
	defer time.AfterFunc(w.limit, w.cut).Stop()
	n, err := w.Reader.Read(p)
	w.read.Add(uint64(n))
	w.ended.Store(err != nil)
	return n, err
}

// snapshotProgress returns the bytes that have come of the snapshot that this node is getting or
// unpacking, and its size. Both are 0 if there is none.
func (n *Node) snapshotProgress() (read, size uint64) {
	w := n.incoming.Load()
	if _, unpacking := n.store.Receiving(); w == nil || w.ended.Load() && !unpacking {
		return 0, 0
	}
	return w.read.Load(), w.size
}

// answerSnapshot reports a snapshot as installed, without installing it, if this node already has
// its content (Raft paper, figure 13). A leader sends a snapshot twice if it gets no answer to the
// first one, or if it sends one for the old member and one for the new member with this name. Raft
// would install it again: it would return to the earlier state and members, drop the entries behind
// the snapshot, and still acknowledge them.
func (t *raftTransport) answerSnapshot(rpc *raft.RPC, r *raft.InstallSnapshotRequest) bool {
	made := t.n.members.Raft()
	if made == nil {
		return false
	}
	if t.waitForRaft(); r.Term != made.CurrentTerm() || !t.n.logs.Continues(r.LastLogIndex, r.LastLogTerm) {
		return false
	}
	_, err := io.Copy(io.Discard, rpc.Reader)
	rpc.Respond(&raft.InstallSnapshotResponse{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(t.n.cfg.Name), Addr: []byte(t.n.addr)},
		Term:      r.Term, Success: err == nil,
	}, err)
	return true
}

// waitForRaft returns once Raft has handled all messages that it received before. Raft handles one
// message after another, and answers a message with an old term at once.
func (t *raftTransport) waitForRaft() {
	done := make(chan raft.RPCResponse, 1)
	request := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	select {
	case t.rpc <- raft.RPC{Command: request, RespChan: done}:
	case <-t.n.ctx.Done():
		return
	}
	select {
	case <-done:
	case <-t.n.ctx.Done():
	}
}

// InstallSnapshot is part of raft.Transport.
func (t *raftTransport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest,
	resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	t.n.hold.followers.Store(string(id), t.n.hold.decisions.Load())
	err := t.NetworkTransport.InstallSnapshot(id, target, args, resp, data)
	if err != nil {
		t.n.hold.followers.Delete(string(id))
	}
	return err
}

// RequestVote is part of raft.Transport.
func (t *raftTransport) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if t.n.abstains() {
		return errAbstains
	}
	t.n.mux.CutPeers(t.n.members.Removed) // a connection can be older than the replacement of its folder
	return t.NetworkTransport.RequestVote(id, target, args, resp)
}

// RequestPreVote is part of raft.WithPreVote. Every attempt to become the leader begins with it.
func (t *raftTransport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	switch {
	case t.n.abstains():
		return errAbstains
	case !t.n.watchdog.StandsForElection():
		return errYields
	}
	return t.NetworkTransport.RequestPreVote(id, target, args, resp)
}

// SetHeartbeatHandler is part of raft.Transport.
func (t *raftTransport) SetHeartbeatHandler(handle func(raft.RPC)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.handle = handle
	t.NetworkTransport.SetHeartbeatHandler(t.heartbeat)
}

// changesRole reports whether a heartbeat would change this node's term or role. Raft does that beside
// its main loop. A leader's loop would then store one more command, with the new leader's term, and
// take it for that leader's entry at the same index.
func (t *raftTransport) changesRole(beat *raft.AppendEntriesRequest) bool {
	r := t.raft.Load()
	return r == nil || beat.Term > r.CurrentTerm() || r.State() != raft.Follower
}

// heartbeat passes a heartbeat to Raft, unless the node is stopping.
func (t *raftTransport) heartbeat(rpc raft.RPC) {
	if beat, ok := rpc.Command.(*raft.AppendEntriesRequest); ok && t.changesRole(beat) {
		t.toMainLoop(rpc)
		return
	}
	t.mu.RLock()
	defer t.mu.RUnlock()
	if t.closed {
		rpc.Respond(nil, raft.ErrRaftShutdown)
		return
	}
	t.handle(rpc)
}

// refuseHeartbeats waits for the heartbeats that are being handled. After it returns, no more are.
func (t *raftTransport) refuseHeartbeats() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closed = true
}
