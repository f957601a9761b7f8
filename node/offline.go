package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"quinto/cluster"
	"quinto/cluster/health"
	"quinto/fsm"
	"quinto/node/backup"
)

// aloneWait is how long a single node may take to become leader.
const aloneWait = 30 * time.Second

// listWait is how long a recovery waits for the names of the archives.
const listWait = time.Minute

// ErrSeveral means that a stopped node has other members in its cluster, so a command cannot
// open it alone.
var ErrSeveral = errors.New("one of several")

// OpenAlone opens the node of a data folder in this process, for a command. The node has no HTTP
// port, does not look for other nodes, and delivers nothing. An empty folder becomes a cluster
// of one node, as with `quinto start`. There is an error if another process serves the folder,
// and ErrSeveral if the cluster has several members, because a write then needs the others.
func OpenAlone(ctx context.Context, o Setup) (Conn, error) {
	n := newNode(o)
	mayFound := n.config.Cluster.Alone()
	n.isolate()
	if err := n.openAlone(ctx, mayFound); err != nil {
		return nil, errors.Join(n.config.Hide(err), n.release())
	}
	return &ownConn{n}, nil
}

// isolate removes the settings that lead to other nodes.
func (n *Node) isolate() {
	alone := *n.config
	alone.Cluster.Join, alone.Cluster.Expect, alone.Cluster.Gossip, alone.Cluster.Address = nil, 0, "", ""
	n.config = &alone
}

// openAlone opens n. mayFound says whether an empty folder may become a cluster.
func (n *Node) openAlone(ctx context.Context, mayFound bool) error {
	dir := n.config.Cluster.DataDir
	if _, err := os.Stat(filepath.Join(dir, StoreFolder)); errors.Is(err, fs.ErrNotExist) && !mayFound {
		return fmt.Errorf("data folder %q is empty, and according to its settings it belongs to a cluster of several nodes: start the node first", dir)
	}
	if err := n.loadPlugins(ctx); err != nil {
		return err
	}
	if err := n.openStored(false); err != nil {
		return err
	}
	members, err := n.cluster.StoredMembers()
	if err != nil {
		return err
	}
	if len(members) > 1 || len(members) == 1 && members[0] != n.name {
		slices.Sort(members)
		return fmt.Errorf("no process serves data folder %q, and its node is %w (%s): run the command on a machine where a node runs", dir, ErrSeveral, strings.Join(members, ", "))
	}
	if err := n.openFiles(); err != nil {
		return err
	}
	return n.startAlone(ctx)
}

// openStored opens the data in the folder, and the node's part in the cluster.
func (n *Node) openStored(recovers bool) error {
	var err error
	if n.name, err = NameOf(n.config); err != nil {
		return err
	}
	events := new(health.StoreEvents)
	if err := n.openState(events); err != nil {
		return err
	}
	settings := n.clusterConfig(events)
	settings.Recover = recovers
	n.cluster, err = cluster.Open(settings, n.state, n.store)
	return err
}

// startAlone waits until the node, which is the only one, leads.
func (n *Node) startAlone(ctx context.Context) error {
	if err := n.cluster.Start(); err != nil {
		n.cluster = nil // it closes itself if it does not start
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, aloneWait)
	defer cancel()
	return n.cluster.WaitReady(ctx)
}

// OpenDisk opens the store of a stopped member of a cluster with several nodes, only to read it.
func OpenDisk(o Setup) (Conn, error) {
	n := newNode(o)
	var err error
	if n.name, err = NameOf(n.config); err == nil {
		err = n.openState(new(health.StoreEvents))
	}
	if err != nil {
		return nil, errors.Join(err, n.release())
	}
	return &ownConn{n}, nil
}

// Recovery is what `quinto cluster recover --json` prints. Its format is stable.
type Recovery struct {
	cluster.RecoveryStatus
	Recovered bool     `json:"recovered"`
	Removed   []string `json:"removed"` // names of the nodes that must not come back
	// Next is the first revision after the recovery. 0: nothing was recovered.
	Next fsm.Revision `json:"next_revision"`
	// NoArchivesIn is the place in the settings, if the recovery has found nothing there.
	NoArchivesIn string `json:"no_archives_in"`
}

// Recover examines the node of a data folder that no process serves. With yes, it makes the node
// the only member of its cluster. Revisions then go on above its own, above those in the place of
// its archives, and above the given one.
func Recover(ctx context.Context, o Setup, yes bool, above fsm.Revision) (r Recovery, err error) {
	r.Removed = []string{}
	n := newNode(o)
	dir := n.config.Cluster.DataDir
	if n.config.Memory {
		return r, errors.New("storage_backend is memory: there is nothing to recover")
	}
	if Served(dir) {
		return r, fmt.Errorf("a process serves data folder %q: stop it first", dir)
	}
	if _, err := os.Stat(filepath.Join(dir, StoreFolder)); errors.Is(err, fs.ErrNotExist) {
		return r, fmt.Errorf("data folder %q is empty", dir)
	}
	n.isolate()
	defer func() { err = errors.Join(err, n.release()) }()
	if err = n.openStored(true); err != nil {
		return r, err
	}
	if r.RecoveryStatus, err = n.cluster.RecoveryStatus(); err != nil || !yes {
		return r, err
	}
	defer func() { n.auditCommand(ctx, "recover", strings.Join(r.Removed, " "), err) }()
	archived, err := n.highestArchived(ctx, &r)
	if err != nil {
		return r, fmt.Errorf("nothing was changed, because the archives cannot be listed, and they show if a copy of this folder was recovered before: %w. "+
			"To go on anyway, run the command without quinto.backup_to and quinto.archive_log, and after such a recovery with --revisions-above", n.config.Hide(err))
	}
	above = max(above, archived)
	if _, err := max(above, r.Revision).NextEpoch(); err != nil {
		return r, err
	}
	if err := n.cluster.Recover(); err != nil {
		return r, err
	}
	if err := n.startAlone(ctx); err != nil {
		return r, err
	}
	removed, err := n.cluster.EndRecovery(ctx, above)
	if err == nil {
		r.Recovered, r.Removed, r.Next = true, append(r.Removed, removed...), n.state.Revision()
	}
	return r, err
}

// highestArchived returns backup.Highest of the place in the settings, or 0 if there is none.
// It notes in r if the place is empty.
func (n *Node) highestArchived(ctx context.Context, r *Recovery) (fsm.Revision, error) {
	c := n.config.Backup
	if c.To == "" {
		return 0, nil
	}
	place, err := backup.OpenStorage(c.To, S3Options(n.config, c.S3Endpoint, c.S3Region))
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, listWait)
	defer cancel()
	if names, err := place.List(ctx); err != nil {
		return 0, err
	} else if len(names) == 0 {
		r.NoArchivesIn = place.String()
	}
	return backup.Highest(ctx, place, "") // a restored cluster has another id, but the same clients
}
