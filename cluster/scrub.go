package cluster

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"quinto/cluster/membership"
)

// ErrLogNeeded means that a member or the archive of the log still needs entries that have to go.
var ErrLogNeeded = errors.New("cluster: a member or the archive of the log still needs old entries")

// ScrubbedLog returns the mark of the last ScrubLog on this node; 0: there was none.
func (n *Node) ScrubbedLog() uint64 { return n.ident.Get().Scrubbed }

// ScrubLog removes the entries before index, which the state must have applied, and rewrites the
// file of the log without its free pages, which still have them. At the end it stores mark. With
// force it does not spare a member that lacks these entries: that one gets a snapshot instead.
// Errors: ErrLogNeeded, and those of Raft and of the disk.
func (n *Node) ScrubLog(index, mark uint64, force bool) error {
	least := max(index, n.heldBefore()) // a log that is held for a follower is too long to copy
	if !force && n.appliedByOthers(0) < least {
		return ErrLogNeeded
	}
	if err := n.raft.Snapshot().Error(); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return fmt.Errorf("cluster: snapshot: %w", err)
	}
	// Cut as much as the members allow, because appends wait while the rest is copied.
	if err := n.truncateLog(n.appliedByOthers(least)); err != nil {
		return err
	}
	first, err := n.logs.FirstIndex()
	if err != nil {
		return err
	}
	if first != 0 && first < index {
		return ErrLogNeeded
	}
	if err := n.logs.Rewrite(); err != nil {
		return err
	}
	return n.ident.Update(func(d *membership.IdentityData) { d.Scrubbed = mark })
}
