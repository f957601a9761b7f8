package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"quinto/cluster/membership"
	"quinto/cluster/raftlog"
	"quinto/cluster/transport"
	"quinto/fsm"
)

// Recovery when a majority is lost. It works offline, on the data directory of one surviving node.
//
// It does the same as raft.RecoverCluster, but in place, because that function would write the
// state a second time. It appends a configuration with only this node to the log, in a term above
// all terms that the directory knows, so that an entry of a lost leader cannot be confused with a
// new one. As the only voter, the node then commits its whole log. Entries that the others had
// acknowledged but this node never received are lost, and nobody can know whether there were any.
// All other directories from before the recovery count as removed: if one comes back, it is refused
// and stops.

// RecoveryStatus describes a data directory, so that the remaining ones can be compared.
type RecoveryStatus struct {
	Name     string       `json:"name"`
	Cluster  string       `json:"cluster_id"`
	Term     uint64       `json:"term"`       // of the last entry of its log
	Index    uint64       `json:"last_index"` // of its log; with equal terms, the higher index is better
	Applied  uint64       `json:"applied"`
	Revision fsm.Revision `json:"revision"` // of its state; the log may contain more
	Members  []string     `json:"members"`
	// Incomplete says that the node began with an empty log, and has not caught up since.
	Incomplete bool `json:"incomplete"`
}

// RecoveryStatus describes this data directory. Call it between Open and Start.
func (n *Node) RecoveryStatus() (RecoveryStatus, error) {
	members, err := n.StoredMembers()
	if err != nil {
		return RecoveryStatus{}, err
	}
	slices.Sort(members)
	s := RecoveryStatus{Name: n.cfg.Name, Cluster: n.members.ClusterID(), Applied: n.fsm.Applied(), Revision: n.fsm.Revision(), Members: members}
	s.Incomplete = n.inThePast(n.ident.Get())
	s.Index, s.Term, err = n.logEnd()
	return s, err
}

// logEnd returns the index and the term of the last entry, in the log or in the snapshot.
func (n *Node) logEnd() (index, term uint64, err error) {
	if index, err = n.logs.LastIndex(); err != nil {
		return 0, 0, err
	}
	if meta, ok := n.store.SnapshotMeta(); ok && meta.Index >= index {
		return meta.Index, meta.Term, nil
	}
	if index == 0 {
		return 0, 0, nil
	}
	var l raft.Log
	err = n.logs.GetLog(index, &l)
	return index, l.Term, err
}

// Recover makes this node the only voter of its cluster. The node must be opened with
// Config.Recover, and started alone afterwards. Call Recover between Open and Start, and
// EndRecovery after Start. After a crash in between, the directory can only be opened for another
// recovery (ErrRecovering). transport.ErrRefused means that there is nothing to recover.
func (n *Node) Recover() error {
	d := n.ident.Get()
	if d.Stage != membership.StageMember || n.members.ClusterID() == "" {
		return fmt.Errorf("cluster: %w: the folder has never been a member of a cluster with data", transport.ErrRefused)
	}
	if err := n.ident.Update(func(d *membership.IdentityData) {
		d.EndRebuild()
		d.Recovering, d.Admitted, d.Recovered = true, 0, max(d.Recovered+1, uint64(n.Now()))
	}); err != nil {
		return err
	}
	index, term, err := n.logEnd()
	if err != nil {
		return err
	}
	current, err := n.stable.GetUint64([]byte(raftlog.TermKey))
	if err != nil && !errors.Is(err, raftlog.ErrNotSet) {
		return err
	}
	term = max(term, current) + 1
	if err := n.stable.SetUint64([]byte(raftlog.TermKey), term); err != nil {
		return err
	}
	var logs []*raft.Log
	// If the state came from another node, it may be ahead of the log. New entries with indexes
	// that the state already has would be skipped, so fill the gap.
	for ; index < n.store.Applied(); index++ {
		logs = append(logs, &raft.Log{Index: index + 1, Term: term, Type: raft.LogNoop})
	}
	only := raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: raft.ServerID(n.cfg.Name), Address: raft.ServerAddress(n.addr)}}}
	logs = append(logs, &raft.Log{Index: index + 1, Term: term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(only)})
	if err := n.dropOldLog(logs[0].Index); err != nil {
		return err
	}
	return n.logs.StoreLogs(logs)
}

// dropOldLog removes the log if it ends before the entries that the snapshot covers. Raft does the
// same after it has installed a snapshot.
func (n *Node) dropOldLog(next uint64) error {
	last, err := n.logs.LastIndex()
	if err != nil || last == 0 || last+1 >= next {
		return err
	}
	return n.logs.Clear()
}

// EndRecovery begins a new epoch of revisions, records the directories of all other nodes as
// removed, and returns the names of those nodes. Call it once the recovered node leads.
//
// Revisions that the lost nodes had given out, and that this node never received, are in the gap
// before the new epoch. So are all up to above, which an earlier recovery of a copy of this
// directory may have given out. Repeating a recovery begins another epoch.
func (n *Node) EndRecovery(ctx context.Context, above fsm.Revision) ([]string, error) {
	if _, err := n.Propose(ctx, fsm.Txn{Now: n.Now(), Ops: []fsm.Op{{Type: fsm.OpBeginEpoch, Revision: above}}}); err != nil {
		return nil, err
	}
	epoch := n.fsm.Revision().Epoch()
	gone, err := n.members.RemoveOthers(ctx)
	if err != nil {
		return nil, err
	}
	return gone, n.ident.Update(func(d *membership.IdentityData) { d.Recovering, d.Epoch = false, uint64(epoch) })
}
