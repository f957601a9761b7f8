package cluster

import (
	"io"

	"github.com/hashicorp/raft"

	"quinto/cluster/raftlog"
)

// writesEarly is raftlog.Options.Early, and this file is the node's side of that contract. A leader
// without space must be able to fail an entry that does not fit, so that deletions still pass.
func (n *Node) writesEarly() bool {
	return n.IsLeader() && n.raft.State() == raft.Leader && n.members.Voters() > 1 && n.health.WriteError() == nil
}

// AppendEntriesPipeline is part of raft.Transport. There is none: its answers would not wait for
// this node's disk. With one, a follower can also get stuck, so that it hears heartbeats but never
// receives an entry again.
func (t *raftTransport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// AppendEntries is part of raft.Transport. Raft hears that a follower has entries only once they
// are on this node's disk too.
func (t *raftTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	last := fill(args, t.n.logs)
	if err := t.NetworkTransport.AppendEntries(id, target, args, resp); err != nil || !resp.Success {
		return err
	}
	if t.n.transfers.accepted(id, args, last); len(args.Entries) == 0 {
		return nil
	}
	return t.n.logs.Sync(args.Entries[len(args.Entries)-1].Index)
}

// refuseUnsynced waits until the disk has what this node has sent as a leader, because Raft would
// acknowledge those entries. If the node stops first, it refuses the message and returns true.
func (t *raftTransport) refuseUnsynced(rpc *raft.RPC) bool {
	err := t.n.logs.Sync(raftlog.All)
	if err == nil {
		return false
	}
	if rpc.Reader != nil { // the rest of a snapshot would be read as the next message
		_, _ = io.Copy(io.Discard, rpc.Reader) // after an error the connection ends
	}
	rpc.Respond(nil, err)
	return true
}
