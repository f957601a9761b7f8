package cluster

import (
	"io"

	"github.com/hashicorp/raft"

	"quinto/cluster/raftlog"
	"quinto/fsm"
)

// earlyWrites is a Node as a raftlog.Early, which describes these methods. The rest of this file is
// the node's side of that contract.
type earlyWrites struct{ *Node }

func (e earlyWrites) NeedsFollower() bool {
	return e.IsLeader() && e.raft.State() == raft.Leader && e.members.Voters() > 1
}

// WriteFailed gives Raft an empty command. Raft gives up leadership when an append fails, and this
// one does, unless the disk works again.
func (e earlyWrites) WriteFailed(err error) {
	e.log.Error("cannot write entries that were sent to the followers", "error", err)
	if t := e.lead.now.Load(); t != nil {
		e.raft.Apply(fsm.EncodeGroup(t.cluster, nil), enqueueTimeout)
	}
}

// AppendEntries is part of raft.Transport. Raft hears that a follower has entries only once they
// are on this node's disk too.
func (t *raftTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if err := t.NetworkTransport.AppendEntries(id, target, args, resp); err != nil || !resp.Success || len(args.Entries) == 0 {
		return err
	}
	return t.n.logs.Sync(args.Entries[len(args.Entries)-1].Index)
}

// refuseUnsynced waits until the disk has what this node has sent as a leader, because Raft would
// acknowledge those entries. If they cannot be written, it refuses the message and returns true.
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
