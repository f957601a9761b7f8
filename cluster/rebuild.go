package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"quinto/cluster/membership"
	"quinto/cluster/raftlog"
	"quinto/fsm"
	"quinto/fsm/store"
	"quinto/internal/wait"
)

const rebuildFolder = "rebuild" // in the data directory, for the new log

// Rebuild empties a stopped member, so that it gets its state and log from the leader at its next
// start. Its identity, term and vote stay. The node has then forgotten entries that it had
// acknowledged. One of them may exist only here and on one other node, so until it has caught up
// with a leader, this node neither votes nor stands for election. The caller must make sure that
// the other nodes have everything.
//
// Rebuild uses Name and DataDir of cfg. stateDir is the directory of the store. members are the
// present members, as another node knows them. After a crash, call it again.
// ErrDamaged means that the vote cannot be read, so the node has to be replaced.
func Rebuild(cfg Config, stateDir string, members []fsm.Member) error {
	cfg = cfg.withDefaults()
	id, err := cfg.openIdentity()
	if err != nil {
		return err
	}
	if d := id.Get(); d.Stage != membership.StageMember {
		return fmt.Errorf("cluster: %w: the directory does not belong to a member", ErrDamaged)
	}
	fresh := cfg
	fresh.DataDir = filepath.Join(cfg.DataDir, rebuildFolder)
	if err := errors.Join(os.RemoveAll(fresh.DataDir), os.MkdirAll(fresh.DataDir, 0o700)); err != nil {
		return err
	}
	if err := copyVote(&cfg, &fresh); err != nil {
		return err
	}
	// From here on, the directory must not be started in its old state.
	if err := id.Update(func(d *membership.IdentityData) { d.BeginRebuild(members) }); err != nil {
		return err
	}
	if err := store.Discard(stateDir); err != nil {
		return err
	}
	if err := os.Rename(fresh.logPath(), cfg.logPath()); err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(fresh.DataDir), id.Update(func(d *membership.IdentityData) { d.Damaged = "" }))
}

// copyVote creates an empty log with the term and the vote of another one.
func copyVote(from, to *Config) error {
	old, oldVote, err := from.openLog()
	if err != nil {
		return err
	}
	made, vote, err := to.openLog()
	if err != nil {
		return errors.Join(err, old.Close())
	}
	return errors.Join(raftlog.CopyVote(oldVote, vote), made.Close(), old.Close())
}

// endRebuild lets the node vote again as soon as it has caught up.
func (n *Node) endRebuild() {
	// A state that came with a snapshot can be ahead of the log.
	for !n.caughtUp.Load() || n.raft.LastIndex() < n.store.Applied() {
		if n.ctx.Err() != nil {
			return
		}
		wait.Sleep(n.ctx, retryMin)
	}
	for {
		err := n.store.Flush() // from now on only the state says who was removed
		if err == nil {
			err = n.ident.Update((*membership.IdentityData).EndRebuild)
		}
		if err == nil {
			break
		}
		n.log.Error("cannot note that the rebuild is done", "error", err)
		if wait.Sleep(n.ctx, time.Second); n.ctx.Err() != nil {
			return
		}
	}
	n.abstains() // starts its election timeout, even if no message comes any more
	n.log.Info("rebuilt: this node votes again")
}
