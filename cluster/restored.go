package cluster

import (
	"errors"

	"github.com/hashicorp/raft"

	"quinto/cluster/membership"
	"quinto/cluster/raftlog"
	"quinto/fsm/store"
)

// The place that a restored state takes in the log of its new cluster: an entry that no node has,
// in a term that has passed.
const (
	RestoredIndex uint64 = 1
	RestoredTerm  uint64 = 1
)

// RestoredMeta describes the snapshot for a restored state, in a cluster whose only member is name.
// addr is the cluster address of that node, which corrects it when it starts.
func RestoredMeta(name, addr string) raft.SnapshotMeta {
	return raft.SnapshotMeta{
		Version: raft.SnapshotVersionMax, ID: "restored", Index: RestoredIndex, Term: RestoredTerm, ConfigurationIndex: RestoredIndex,
		Configuration: raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: raft.ServerID(name), Address: raft.ServerAddress(addr)}}},
	}
}

// FoundRestored completes a data directory whose store was restored with RestoredMeta. It adds an
// empty log, and an identity as the initial member of cluster. The identity comes last, because the
// directory does not start without it. FoundRestored uses Name and DataDir of cfg.
//
// origin is the cluster from which the state comes. If that cluster is still running at the first
// start, the node refuses to start: see membership.Manager.CheckOrigin.
func FoundRestored(cfg Config, cluster, origin string, st *store.Store) error {
	cfg = cfg.withDefaults()
	if meta, ok := st.SnapshotMeta(); !ok || meta.Index != RestoredIndex {
		return errors.New("cluster: the store was not restored")
	}
	logs, stable, err := cfg.openLog()
	if err != nil {
		return err
	}
	// Without this, the first election would have the same term as the snapshot.
	err = stable.SetUint64([]byte(raftlog.TermKey), RestoredTerm)
	if err = errors.Join(err, logs.Close()); err != nil {
		return err
	}
	id, err := cfg.openIdentity()
	if err != nil {
		return err
	}
	return id.Update(func(d *membership.IdentityData) {
		d.Stage, d.Cluster, d.Origin = membership.StageMember, cluster, origin
	})
}
