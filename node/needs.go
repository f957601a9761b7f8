package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"quinto/api/attach/links"
	"quinto/api/config"
	"quinto/fsm"
	"quinto/internal/wait"
)

// The state knows what it needs from the settings of a node, in replicated settings, so that this
// travels with a backup and reaches every member (docs/adr/0038-encrypted-archives-and-needs.md).
const (
	encryptedSetting = "need/encrypted-archives"
	ownerSetting     = "need/bucket-owner"

	// needsRetry is the pause after the needs could not be written.
	needsRetry = time.Second
	// needsLook is the pause while the node has no leader yet.
	needsLook = 50 * time.Millisecond
)

// needState is what a node knows about the needs of its state.
type needState struct {
	single   bool        // there were no other members at the start
	declared atomic.Bool // this process has written them
}

// unmet returns the error for a setting that the data does not allow.
func unmet(problem, remedy, setting string) error {
	return fmt.Errorf("%s: %s. If you mean the change, add %s = %s", problem, remedy, config.ForceSetting, setting)
}

func hasFiles(v *fsm.View) (bool, error) {
	l, err := v.List(links.Locations)
	return l.Count > 0, err
}

// mayPublish reports whether this node's settings end the privacy of files. Nothing can be given away
// while there are none, unless another member takes some.
func (n *Node) mayPublish(files bool) bool {
	return n.config.Forces(config.AccessSetting) || n.needs.single && !files
}

// fits returns why a node with these settings may not serve the state in v, or nil.
func (n *Node) fits(v *fsm.View) error {
	c := n.config
	files, err := hasFiles(v)
	if err != nil {
		return err
	}
	if files && !c.HasAttachments() && !c.Forces(config.IncludesSetting) {
		return unmet("the data has attachments, but the settings of this node lack their plugin", "add "+config.AttachmentPlugin+" to kinto.includes", config.IncludesSetting)
	}
	if !c.HasAttachments() || n.mayPublish(files) {
		return nil
	}
	return MayTakeFiles(c, v)
}

// MayTakeFiles returns an error if a node with the settings c would publish files that are private in
// the state of v.
func MayTakeFiles(c *config.Config, v *fsm.View) error {
	private, err := v.Setting(links.PrivateSetting)
	if private != nil && c.Attachments.Public() && !c.Forces(config.AccessSetting) {
		return unmet("the attachments of this data are private, but the settings of this node make them public", "set "+config.AccessSetting+" = record", config.AccessSetting)
	}
	return err
}

// checkNeeds is fits for the state on the disk, before the node starts.
func (n *Node) checkNeeds() error {
	members, err := n.cluster.StoredMembers()
	if err != nil {
		return err
	}
	n.needs.single = len(members) <= 1 && n.config.Cluster.Alone()
	v, err := n.state.View()
	if err != nil {
		return err
	}
	defer v.Close()
	return n.fits(v)
}

// settleNeeds checks again when the node has caught up, because its disk may have been empty or
// behind. Then it declares its own needs. Later changes stop no node, or the first member with new
// settings would take the majority away. The needs are also obeyed where they matter.
func (n *Node) settleNeeds() {
	v, err := n.freshView(n.ctx)
	for ; err != nil; v, err = n.freshView(n.ctx) {
		if !wait.Sleep(n.ctx, needsLook) {
			return
		}
	}
	err = n.fits(v)
	if v.Close(); err != nil {
		n.fail(err)
		return
	}
	for n.declareNeeds(n.ctx) != nil {
		if !wait.Sleep(n.ctx, needsRetry) {
			return
		}
	}
}

// freshView returns a linearizable view. A new member has one long before its vote, so it can still
// stop without harm to the majority.
func (n *Node) freshView(ctx context.Context) (*fsm.View, error) {
	ctx, cancel := context.WithTimeout(ctx, needsRetry)
	defer cancel()
	return n.cluster.View(ctx, fsm.Freshness{Level: fsm.Linearizable})
}

// declareNeeds writes what this node's settings ask for, and removes what they are allowed to end. It
// does so once, so that members with different settings do not take turns.
func (n *Node) declareNeeds(ctx context.Context) error {
	if n.needs.declared.Load() {
		return nil
	}
	v, err := n.state.View()
	if err != nil {
		return err
	}
	ops, err := n.needChanges(v)
	if v.Close(); err == nil && len(ops) > 0 { // most starts write nothing
		_, err = n.Write(ctx, n.needChanges)
	}
	if err == nil {
		n.needs.declared.Store(true)
	}
	return err
}

func (n *Node) needChanges(v *fsm.View) (ops []fsm.Op, err error) {
	c := n.config
	files, err := hasFiles(v)
	for _, need := range []struct {
		name         string
		wanted, ends bool
	}{
		{links.PrivateSetting, c.HasAttachments() && !c.Attachments.Public(), c.Attachments.Public() && n.mayPublish(files)},
		{encryptedSetting, len(c.Backup.Recipients) > 0, c.Forces(config.RecipientsSetting)},
	} {
		value, bad := v.Setting(need.name)
		switch err = errors.Join(err, bad); {
		case need.wanted && value == nil:
			ops = append(ops, fsm.Op{Type: fsm.OpSetSetting, Name: need.name, Value: []byte("true")})
		case !need.wanted && need.ends && value != nil:
			ops = append(ops, fsm.Op{Type: fsm.OpSetSetting, Name: need.name})
		}
	}
	return ops, err
}

// mayArchivePlain returns an error if this node has no recipients although the state needs some.
func (n *Node) mayArchivePlain() error {
	if len(n.config.Backup.Recipients) > 0 || n.config.Forces(config.RecipientsSetting) {
		return nil
	}
	v, err := n.state.View()
	if err != nil {
		return err
	}
	defer v.Close()
	needed, err := v.Setting(encryptedSetting)
	if needed != nil {
		return unmet("the archives of this data are encrypted, but this node has no key to encrypt them to", "set "+config.RecipientsSetting, config.RecipientsSetting)
	}
	return err
}

// ownerTokens implements files.Owner.
type ownerTokens struct{ n *Node }

// Tokens implements files.Owner.
func (o ownerTokens) Tokens(ctx context.Context) ([]string, error) {
	v, err := o.n.cluster.View(ctx, fsm.Freshness{Level: fsm.Linearizable})
	if err != nil {
		return nil, err
	}
	defer v.Close()
	value, err := v.Setting(ownerSetting)
	return strings.Fields(string(value)), err
}

// SetTokens implements files.Owner.
func (o ownerTokens) SetTokens(ctx context.Context, tokens []string) error {
	op := fsm.Op{Type: fsm.OpSetSetting, Name: ownerSetting, Value: []byte(strings.Join(tokens, " "))}
	_, err := o.n.cluster.Propose(ctx, fsm.Txn{Now: o.n.cluster.Now(), Ops: []fsm.Op{op}})
	return err
}
