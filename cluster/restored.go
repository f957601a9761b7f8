package cluster

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"quinto/cluster/raftlog"
	"quinto/fsm/store"
)

// The place that a restored state takes in the log of its new cluster: an entry that no node has,
// in a term that has passed.
const (
	RestoredIndex uint64 = 1
	RestoredTerm  uint64 = 1
)

// MembershipSettings returns the prefixes of the replicated settings that belong to particular
// nodes: which folder a name has, who was removed, who has no vote. A restored cluster has other
// nodes, so it deletes these settings.
func MembershipSettings() []string {
	return []string{nodeSetting, removedSetting, noVoteSetting, lostSetting}
}

// RestoredMeta describes the snapshot for a restored state, in a cluster whose only member is name.
// addr is the cluster address of that node, which corrects it when it starts.
func RestoredMeta(name, addr string) raft.SnapshotMeta {
	return raft.SnapshotMeta{
		Version: raft.SnapshotVersionMax, ID: "restored", Index: RestoredIndex, Term: RestoredTerm, ConfigurationIndex: RestoredIndex,
		Configuration: raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: raft.ServerID(name), Address: raft.ServerAddress(addr)}}},
	}
}

// FoundRestored completes a data directory whose store was restored with RestoredMeta. It adds an
// empty log, and an identity as the founder of cluster. The identity comes last, because the
// directory does not start without it. FoundRestored uses Name and DataDir of cfg.
//
// origin is the cluster from which the state comes. If that cluster is still running at the first
// start, the node refuses to start: see checkOrigin.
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
	id, err := openIdentity(&cfg)
	if err != nil {
		return err
	}
	return id.update(func(d *identityData) { d.Stage, d.Cluster, d.Origin = stageMember, cluster, origin })
}

// checkOrigin prevents a restored copy from running beside the original cluster with the same
// settings. Otherwise an empty node that is meant for the copy could join the original, and the
// copy would send the original's webhooks. Only the first start checks this. If the original comes
// back later, that is no reason to stop the cluster that took its place.
func (n *Node) checkOrigin() error {
	d := n.ident.get()
	if d.Origin == "" {
		return nil
	}
	n.gossip.join(n.cfg.Join)
	for _, p := range n.gossip.peers() {
		if p.Cluster == d.Origin {
			return fmt.Errorf("cluster: %w: %s, at %s, is a member of it. To run a copy beside it, give all nodes of the copy settings of their own: "+
				"quinto.cluster_label, quinto.join, quinto.backup_to and event_listeners", ErrOriginLives, p.Name, p.Addr)
		}
	}
	return n.ident.update(func(d *identityData) { d.Origin = "" })
}
